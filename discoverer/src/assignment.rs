//! The targets of one ingester, sent as a full set first and as changes afterwards.
//!
//! No target is removed before the provider that has found it has reported to this leader. A new leader, or a Kubernetes API
//! server that does not respond, therefore never empties an ingester. No target waits for another provider.
//!
//! A change costs one comparison for each shard of the ingester that has targets, and one for each target of a changed shard.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use coverage::ShardSet;
use hashring::{MIN_SHARED_INTERVAL, RELAY_RANK, Replicas};
use model::{GroupKey, NodeId, Shard, Target, Timestamp};
use proto::v1;

use crate::{
    chunk::take_chunk,
    targets::{ActiveTarget, ShardTargets, Targets},
};

/// The targets that one ingester has been sent, from which the next [`Delta`] follows.
#[derive(Debug, Default)]
pub struct SentAssignments {
    node: NodeId,
    /// See [`SentAssignments::resume_at`]; `None` after the first delta.
    resumed_at: Option<Timestamp>,
    /// The targets that have moved away. The ingester may learn that late, and then has rows after the end that the new replicas write.
    moved: BTreeSet<GroupKey>,
    /// The time of the last removal that was looked up in `moved`.
    last_removal: Timestamp,
    /// Whether a full set was sent.
    full: bool,
    /// The jobs whose complete targets were sent.
    whole_jobs: BTreeSet<String>,
    /// The targets that the ingester has, and its rank if it is still a replica.
    targets: BTreeMap<Shard, (Option<u8>, ShardTargets)>,
    /// The replicas of the last delta.
    replicas: Arc<Replicas>,
    /// The shards of the ingester according to `replicas`.
    shards: ShardSet,
    /// The shards for which it is the relay of its zone.
    relayed: ShardSet,
    /// See [`SentAssignments::allow_shards`].
    sends_shards: bool,
    sent_shards: Option<ShardSet>,
    /// The targets that the ingester had before this stream, by job and section, until that section has reported.
    inherited: BTreeMap<(String, u32), Vec<GroupKey>>,
}

/// A target of one ingester.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignedTarget {
    /// What to scrape.
    pub target: Arc<Target>,
    /// The rank of the ingester among the replicas, or [`RELAY_RANK`].
    pub rank: u8,
    /// No replica scrapes earlier slots: see [`ActiveTarget::from`].
    pub from: Timestamp,
    /// The topology zone, if it is known.
    pub zone: Option<Arc<str>>,
}

/// A change to the targets of one ingester.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Delta {
    /// Whether `upserts` is the full set: the ingester drops every other target.
    pub full: bool,
    /// Jobs whose complete targets are in `upserts`: the ingester drops their other targets.
    pub whole_jobs: Vec<String>,
    /// If `whole_jobs` is not empty, the names of all jobs: the ingester drops the targets of every other job.
    pub all_jobs: Vec<String>,
    /// New or changed targets.
    pub upserts: Vec<(GroupKey, AssignedTarget)>,
    /// Targets that the ingester no longer scrapes.
    pub removes: Vec<(GroupKey, Reason)>,
    /// When the last of the targets was removed.
    pub removed_at: Timestamp,
    /// The shards whose targets the ingester scrapes, if they are new to it.
    pub shards: Option<ShardSet>,
}

/// Why an ingester no longer scrapes a target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// Other ingesters scrape it now.
    Moved,
    /// It is no longer discovered.
    Removed,
}

impl SentAssignments {
    /// Returns the state of `node` before its first message.
    pub fn new(node: NodeId) -> Self {
        Self {
            node,
            ..Self::default()
        }
    }

    /// Records targets of `job` that the ingester has already, each with its section. It is told which of them were removed, since a complete set alone does
    /// not tell those from targets that have moved.
    pub fn inherit(&mut self, job: &str, keys: impl IntoIterator<Item = (GroupKey, u32)>) {
        for (key, section) in keys {
            self.inherited
                .entry((job.to_owned(), section))
                .or_default()
                .push(key);
        }
    }

    /// Makes the first delta name the targets that were removed `since` the last stream. The ingester may never have heard of them,
    /// and then lacks rows that other replicas have.
    pub fn resume_at(&mut self, since: Option<Timestamp>) {
        self.resumed_at = since;
    }

    /// Sends the shards from the next delta on, even if a provider has not reported. By default they wait for the full set.
    ///
    /// The ingester claims coverage of its shards, so the caller must know that nobody scrapes targets that it has not discovered.
    pub fn allow_shards(&mut self) {
        self.sends_shards = true;
    }

    /// Returns whether deltas include the shards of the ingester.
    pub fn sends_shards(&self) -> bool {
        self.sends_shards
    }

    /// Returns the change to send next and records it as sent. `None` if the ingester is up to date.
    pub fn delta(&mut self, targets: &Targets, replicas: &Arc<Replicas>) -> Option<Delta> {
        let mut delta = Delta {
            full: targets.is_complete() && !self.full,
            ..Delta::default()
        };
        if !delta.full && !self.full {
            let jobs = || targets.jobs().iter().map(|(job, _)| job);
            let is_new =
                |job: &&String| targets.is_job_complete(job) && !self.whole_jobs.contains(*job);
            delta.whole_jobs = jobs().filter(is_new).cloned().collect();
            if !delta.whole_jobs.is_empty() {
                delta.all_jobs = jobs().cloned().collect();
            }
        }
        if !Arc::ptr_eq(&self.replicas, replicas) {
            self.replicas = Arc::clone(replicas);
            self.shards = replicas.shards_of(self.node).collect();
            self.relayed = replicas.relayed_by(self.node).collect();
        }
        let scraped = self.shards.union(&self.relayed);
        let with_targets = scraped.iter().filter(|s| targets.shard(*s).is_some());
        let shards: BTreeSet<Shard> = with_targets.chain(self.targets.keys().copied()).collect();
        for shard in shards {
            self.update_shard(shard, targets, &mut delta);
        }
        let complete =
            (self.inherited).extract_if(.., |(job, section), _| !targets.is_pending(job, *section));
        let mut gone: BTreeSet<GroupKey> = complete.flat_map(|(_, keys)| keys).collect();
        if let Some(since) = self.resumed_at.take() {
            let removed = targets.removed_since(since);
            gone.extend(removed.filter(|key| self.shards.contains(key.shard())));
        }
        let removed = targets.removed_since(self.last_removal);
        gone.extend(removed.filter(|key| self.moved.contains(key)));
        self.last_removal = targets.last_removal().unwrap_or_default();
        for key in gone {
            if targets.get(key).is_none() {
                self.moved.remove(&key);
                delta.removes.push((key, Reason::Removed));
            } else if !(self.targets.get(&key.shard()))
                .is_some_and(|(_, own)| own.contains_key(&key))
            {
                self.moved.insert(key);
            }
        }
        if !delta.removes.is_empty() {
            delta.removed_at = self.last_removal;
        }
        self.full |= delta.full;
        self.sends_shards |= delta.full;
        if delta.full || self.sends_shards && self.sent_shards.as_ref() != Some(&self.shards) {
            self.sent_shards = Some(self.shards.clone());
            delta.shards = Some(self.shards.clone());
        }
        self.whole_jobs.extend(delta.whole_jobs.iter().cloned());
        (!delta.is_empty()).then_some(delta)
    }

    /// Returns the rank of the ingester in `shard`, and its targets there.
    fn assigned(&self, shard: Shard, targets: &Targets) -> (Option<u8>, ShardTargets) {
        let all = targets.shard(shard);
        if !self.relayed.contains(shard) {
            let rank = self.replicas.rank(shard, self.node);
            return (rank, rank.and(all).cloned().unwrap_or_default());
        }
        let zone = Some(self.replicas.zone(self.node));
        let mut relayed = all.cloned().unwrap_or_default();
        Arc::make_mut(&mut relayed).retain(|_, active| {
            active.zone.as_deref() == zone && active.target.settings.interval >= MIN_SHARED_INTERVAL
        });
        (Some(RELAY_RANK), relayed)
    }

    /// Adds the changes of `shard` to `delta` and records them as sent.
    fn update_shard(&mut self, shard: Shard, targets: &Targets, delta: &mut Delta) {
        let (rank, assigned) = self.assigned(shard, targets);
        let (sent_rank, sent) = self.targets.get(&shard).cloned().unwrap_or_default();
        let resends = delta.full || !delta.whole_jobs.is_empty();
        if !resends && rank == sent_rank && Arc::ptr_eq(&assigned, &sent) {
            return;
        }
        for key in sent.keys() {
            if assigned.contains_key(key) {
                continue;
            }
            if targets.get(*key).is_some() {
                self.moved.insert(*key);
                delta.removes.push((*key, Reason::Moved));
            } else {
                delta.removes.push((*key, Reason::Removed));
            }
        }
        for (key, active) in assigned.iter() {
            let is_resent = delta.full || delta.whole_jobs.contains(&active.target.job);
            let is_due = is_resent || rank != sent_rank || sent.get(key) != Some(active);
            if is_due && let Some(rank) = rank {
                self.moved.remove(key);
                let ActiveTarget { target, from, zone } = active.clone();
                delta.upserts.push((
                    *key,
                    AssignedTarget {
                        target,
                        rank,
                        from,
                        zone,
                    },
                ));
            }
        }
        if assigned.is_empty() {
            self.targets.remove(&shard);
        } else {
            self.targets.insert(shard, (rank, assigned));
        }
    }
}

impl Delta {
    fn is_empty(&self) -> bool {
        !self.full
            && self.whole_jobs.is_empty()
            && self.upserts.is_empty()
            && self.removes.is_empty()
            && self.shards.is_none()
    }

    /// Converts the change to its chunks, of which there is at least one.
    pub fn into_messages(
        self,
        epoch: u64,
        config_version: u64,
    ) -> impl Iterator<Item = v1::AssignmentDelta> {
        let upsert = |(key, assigned): (GroupKey, AssignedTarget)| v1::Assignment {
            target: Some((&*assigned.target).into()),
            key: key.0,
            rank: u32::from(assigned.rank),
            from_millis: assigned.from.as_millis(),
            zone: assigned.zone.as_deref().unwrap_or_default().to_owned(),
        };
        let remove = |(key, reason): (GroupKey, Reason)| v1::Unassignment {
            key: key.0,
            reason: match reason {
                Reason::Moved => v1::unassignment::Reason::Moved.into(),
                Reason::Removed => v1::unassignment::Reason::Removed.into(),
            },
        };
        let mut upserts = self.upserts.into_iter().map(upsert);
        let mut removes = self.removes.into_iter().map(remove);
        let last = v1::AssignmentDelta {
            epoch,
            config_version,
            full: self.full,
            removed_millis: self.removed_at.as_millis(),
            whole_jobs: self.whole_jobs,
            all_jobs: self.all_jobs,
            shards: self.shards.as_ref().map(ShardSet::encode),
            ..Default::default()
        };
        let mut last = Some(last);
        std::iter::from_fn(move || {
            let chunk = (take_chunk(&mut upserts), take_chunk(&mut removes));
            let has_more = upserts.len() + removes.len() > 0;
            let rest = if has_more {
                v1::AssignmentDelta::default()
            } else {
                last.take()?
            };
            Some(v1::AssignmentDelta {
                upserts: chunk.0,
                removes: chunk.1,
                has_more,
                ..rest
            })
        })
    }
}

#[cfg(test)]
mod tests;
