//! The discovered targets of all jobs.
mod update;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use config::ResolvedTargets;
use model::{GroupKey, Shard, Target, Timestamp};
use proto::v1;

use crate::{discovery::kube::WatchRegistry, zones::NodeZones};

/// A target to scrape.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActiveTarget {
    /// What to scrape.
    pub target: Arc<Target>,
    /// No replica scrapes earlier slots. 0 if an earlier leader may have discovered the target.
    pub from: Timestamp,
    /// The topology zone, if it is known.
    pub zone: Option<Arc<str>>,
}

/// The targets of one shard. Successive [`Targets`] share them while they do not change, so that comparing pointers finds changes.
pub type ShardTargets = Arc<BTreeMap<GroupKey, ActiveTarget>>;

/// The result of discovery and relabeling.
#[derive(Clone, Debug, Default)]
pub struct ResolvedJobs {
    /// The version of the configuration.
    pub config_version: u64,
    /// The jobs with providers that have not reported yet, each with the [`Target::section`] of those.
    pub pending: BTreeMap<String, Vec<u32>>,
    /// The name and the targets of each job. A job with the same `Arc` as before is not indexed again.
    pub jobs: Vec<(String, Arc<ResolvedTargets>)>,
    /// The zones of the nodes.
    pub zones: Arc<NodeZones>,
}

/// The targets that were discovered under one version of the configuration.
#[derive(Clone, Debug, Default)]
pub struct Targets {
    resolved: ResolvedJobs,
    /// For each job, the keys of its active targets.
    keys: Vec<Arc<[GroupKey]>>,
    shards: BTreeMap<Shard, ShardTargets>,
    /// The jobs of which an earlier leader may have discovered targets that this one has not.
    inherited_jobs: BTreeSet<String>,
    /// The keys that were removed in the last hour, by the time of their removal.
    removed: Vec<(Timestamp, Arc<[GroupKey]>)>,
    /// The Alertmanagers of each `alertmanagers` section.
    pub(crate) alertmanagers: Vec<v1::AlertmanagerSection>,
    /// The watches through which targets are discovered in Kubernetes.
    pub(crate) kubernetes: Arc<WatchRegistry>,
}

impl Targets {
    /// Returns the version of the configuration that the targets belong to, or 0 before the first.
    pub fn config_version(&self) -> u64 {
        self.resolved.config_version
    }

    /// Returns whether every provider has reported once.
    pub fn is_complete(&self) -> bool {
        self.resolved.config_version > 0 && self.resolved.pending.is_empty()
    }

    /// Returns whether every provider of `job` has reported once. Also true for a job that no longer exists.
    pub fn is_job_complete(&self, job: &str) -> bool {
        self.resolved.config_version > 0 && !self.resolved.pending.contains_key(job)
    }

    /// Returns whether a target of `job` that an earlier leader has found by `section` may exist although this leader lacks it.
    pub fn is_pending(&self, job: &str, section: u32) -> bool {
        let pending = self.resolved.pending.get(job);
        self.config_version() == 0
            || pending.is_some_and(|all| section == 0 || all.contains(&section))
    }

    /// Returns the resolved targets of each job, in the order of the configuration.
    pub fn jobs(&self) -> &[(String, Arc<ResolvedTargets>)] {
        &self.resolved.jobs
    }

    /// Returns the number of targets to scrape.
    pub fn n_active(&self) -> usize {
        self.shards.values().map(|targets| targets.len()).sum()
    }

    /// Returns the targets of `shard`; `None` if it has none.
    pub fn shard(&self, shard: Shard) -> Option<&ShardTargets> {
        self.shards.get(&shard)
    }

    /// Returns the targets that this leader has removed from `since` on. Some may have returned.
    pub fn removed_since(&self, since: Timestamp) -> impl Iterator<Item = GroupKey> {
        let later = self.removed.iter().filter(move |(at, _)| *at >= since);
        later.flat_map(|(_, keys)| keys.iter().copied())
    }

    /// Returns when this leader last removed a target.
    pub fn last_removal(&self) -> Option<Timestamp> {
        self.removed.last().map(|(at, _)| *at)
    }

    /// Returns the target with `key`.
    pub fn get(&self, key: GroupKey) -> Option<&ActiveTarget> {
        self.shard(key.shard())?.get(&key)
    }
}
