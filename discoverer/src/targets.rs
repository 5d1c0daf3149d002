//! The discovered targets of all jobs.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use config::ResolvedTargets;
use model::{GroupKey, Millis, Shard, Target, Timestamp};

use crate::{
    discovery::kube::WatchRegistry,
    zones::{NodeZones, zone_of},
};

/// The time between the discovery of a target and its first slot, in which all its replicas receive it.
const LEAD_TIME: Millis = Millis::from_seconds(2);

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

/// The targets that were discovered under one version of the configuration.
#[derive(Clone, Debug, Default)]
pub struct Targets {
    config_version: u64,
    pending_jobs: BTreeSet<String>,
    jobs: Vec<(String, Arc<ResolvedTargets>)>,
    shards: BTreeMap<Shard, ShardTargets>,
    /// The jobs of which an earlier leader may have discovered targets that this one has not.
    inherited_jobs: BTreeSet<String>,
    /// The first slots of known targets that are absent while a provider has not reported.
    absent: BTreeMap<GroupKey, Timestamp>,
    alertmanagers: Option<Arc<Vec<Vec<String>>>>,
    kubernetes: Arc<WatchRegistry>,
}

impl Targets {
    /// Returns the targets of `jobs`, which are pairs of name and resolved targets. `pending_jobs` have a provider that
    /// has not reported yet.
    ///
    /// If several targets have the same key, the first one counts, since they would write the same series.
    pub fn new(
        config_version: u64,
        pending_jobs: BTreeSet<String>,
        jobs: Vec<(String, Arc<ResolvedTargets>)>,
    ) -> Self {
        let mut shards = BTreeMap::<Shard, ShardTargets>::new();
        for target in jobs.iter().flat_map(|(_, resolved)| &resolved.active) {
            let key = target.key();
            let shard = Arc::make_mut(shards.entry(key.shard()).or_default());
            shard.entry(key).or_insert_with(|| ActiveTarget {
                target: Arc::new(target.clone()),
                from: Timestamp::from_millis(0),
                zone: None,
            });
        }
        Self {
            config_version,
            pending_jobs,
            jobs,
            shards,
            ..Self::default()
        }
    }

    /// Sets the zones of the targets, from their labels and the zones of `nodes`.
    #[must_use]
    pub fn with_zones(mut self, nodes: &NodeZones) -> Self {
        for targets in self.shards.values_mut() {
            for active in Arc::make_mut(targets).values_mut() {
                active.zone = zone_of(&active.target.discovered, nodes);
            }
        }
        self
    }

    /// Sets the first slots of the targets that were discovered at `now`, since the set `before` of the same leader.
    #[must_use]
    pub fn discovered_after(mut self, before: &Self, now: Timestamp) -> Self {
        let is_inherited = |job: &String| {
            before.config_version == 0
                || before.inherited_jobs.contains(job) && !before.is_job_complete(job)
        };
        let jobs = self.jobs.iter().map(|(job, _)| job);
        let inherited_jobs: BTreeSet<String> = jobs.filter(|j| is_inherited(j)).cloned().collect();
        for (shard, targets) in &mut self.shards {
            let previous = before.shard(*shard);
            for (key, ActiveTarget { target, from, .. }) in Arc::make_mut(targets) {
                let known = previous.and_then(|previous| Some(&previous.get(key)?.from));
                *from = if let Some(known) = known.or_else(|| before.absent.get(key)) {
                    *known
                } else if inherited_jobs.contains(&target.job) {
                    Timestamp::from_millis(0)
                } else {
                    now + LEAD_TIME
                };
            }
            if let Some(unchanged) = previous.filter(|previous| *previous == targets) {
                *targets = Arc::clone(unchanged);
            }
        }
        if !self.is_complete() {
            let known = before.shards.values().flat_map(|targets| targets.iter());
            let known = known.map(|(key, target)| (*key, target.from));
            let known = known.chain(before.absent.clone());
            self.absent = known.filter(|(key, _)| self.get(*key).is_none()).collect();
        }
        Self {
            inherited_jobs,
            ..self
        }
    }

    /// Sets the Alertmanager addresses of each `alertmanagers` section. `None` if they are not known yet.
    pub(crate) fn with_alertmanagers(self, sections: Option<Vec<Vec<String>>>) -> Self {
        Self {
            alertmanagers: sections.map(Arc::new),
            ..self
        }
    }

    /// Returns the Alertmanager addresses of each `alertmanagers` section. `None` before every provider has reported
    /// once.
    pub(crate) fn alertmanagers(&self) -> Option<&Arc<Vec<Vec<String>>>> {
        self.alertmanagers.as_ref()
    }

    /// Sets the watches through which targets are discovered in Kubernetes.
    pub(crate) fn with_kubernetes(self, kubernetes: Arc<WatchRegistry>) -> Self {
        Self { kubernetes, ..self }
    }

    /// Returns the watches through which targets are discovered in Kubernetes.
    pub(crate) fn kubernetes(&self) -> &WatchRegistry {
        &self.kubernetes
    }

    /// Returns the version of the configuration that the targets belong to, or 0 before the first.
    pub fn config_version(&self) -> u64 {
        self.config_version
    }

    /// Returns whether every provider has reported once.
    pub fn is_complete(&self) -> bool {
        self.config_version > 0 && self.pending_jobs.is_empty()
    }

    /// Returns whether every provider of `job` has reported once. Also true for a job that no longer exists.
    pub fn is_job_complete(&self, job: &str) -> bool {
        self.config_version > 0 && !self.pending_jobs.contains(job)
    }

    /// Returns the resolved targets of each job, in the order of the configuration.
    pub fn jobs(&self) -> &[(String, Arc<ResolvedTargets>)] {
        &self.jobs
    }

    /// Returns the number of targets to scrape.
    pub fn n_active(&self) -> usize {
        self.shards.values().map(|targets| targets.len()).sum()
    }

    /// Returns the targets of `shard`; `None` if it has none.
    pub fn shard(&self, shard: Shard) -> Option<&ShardTargets> {
        self.shards.get(&shard)
    }

    /// Returns the target with `key`.
    pub fn get(&self, key: GroupKey) -> Option<&ActiveTarget> {
        self.shard(key.shard())?.get(&key)
    }
}
