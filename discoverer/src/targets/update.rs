//! Indexes targets by shard. Only shards in which a target has changed are built again.
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use model::{GroupKey, Millis, Shard, Target, Timestamp};

use super::{ActiveTarget, ResolvedJobs, Targets};
use crate::{state::UNHEALTHY_TIMEOUT, zones::zone_of};

/// The time between the discovery of a target and its first slot, in which all its replicas receive it.
const LEAD_TIME: Millis = Millis::from_seconds(2);

impl Targets {
    /// Returns the targets that follow these when the same leader has discovered `resolved` at `now`.
    ///
    /// Targets with the same key get their [distinct keys](Target::distinct_key), whatever the order of discovery.
    #[must_use]
    pub fn updated(&self, resolved: ResolvedJobs, now: Timestamp) -> Self {
        let is_inherited = |job: &&String| {
            self.config_version() == 0
                || self.inherited_jobs.contains(*job) && !self.is_job_complete(job)
        };
        let names = resolved.jobs.iter().map(|(name, _)| name);
        let mut next = Self {
            inherited_jobs: names.filter(is_inherited).cloned().collect(),
            keys: self.keys_of(&resolved),
            shards: self.shards.clone(),
            resolved,
            ..Self::default()
        };
        let changed = self.changed_shards(&next);
        for (shard, targets) in next.index(&changed, self, now) {
            if targets.is_empty() {
                next.shards.remove(&shard);
            } else if self.shard(shard).is_none_or(|before| **before != targets) {
                next.shards.insert(shard, Arc::new(targets));
            }
        }
        let known = changed.iter().filter_map(|shard| self.shard(*shard));
        let known = known.flat_map(|targets| targets.keys().copied());
        let absent: Arc<[GroupKey]> = known.filter(|key| next.get(*key).is_none()).collect();
        // An ingester that is cut off for longer is no longer a member.
        let recent = self
            .removed
            .iter()
            .filter(|(at, _)| now < *at + UNHEALTHY_TIMEOUT);
        next.removed = recent.cloned().collect();
        if !absent.is_empty() {
            next.removed.push((now, absent));
        }
        next
    }

    /// Returns the keys of the targets of each job. Those of unchanged jobs are shared.
    fn keys_of(&self, resolved: &ResolvedJobs) -> Vec<Arc<[GroupKey]>> {
        let jobs = resolved.jobs.iter().enumerate();
        jobs.map(|(i, (_, job))| match self.jobs().get(i) {
            Some((_, before)) if Arc::ptr_eq(before, job) => Arc::clone(&self.keys[i]),
            _ => job.active.iter().map(|target| target.key()).collect(),
        })
        .collect()
    }

    /// Returns the active targets of the job at `index`, if there is one.
    fn of_job(&self, index: usize) -> impl Iterator<Item = (GroupKey, &Arc<Target>)> {
        let job = self.keys.get(index).zip(self.jobs().get(index));
        job.into_iter()
            .flat_map(|(keys, (_, job))| keys.iter().copied().zip(&job.active))
    }

    /// Returns the shards whose targets may differ in `next`.
    fn changed_shards(&self, next: &Self) -> BTreeSet<Shard> {
        let mut changed = BTreeSet::new();
        if self.resolved.zones != next.resolved.zones {
            changed.extend(self.shards.keys());
        }
        for i in 0..self.keys.len().max(next.keys.len()) {
            let keys = self.keys.get(i).zip(next.keys.get(i));
            if keys.is_some_and(|(before, after)| Arc::ptr_eq(before, after)) {
                continue;
            }
            let [before, after] = [self, next].map(|targets| by_key(targets.of_job(i)));
            let removed = before.keys().filter(|key| !after.contains_key(key));
            let replaced = after.keys().filter(|key| before.get(key) != after.get(key));
            changed.extend(removed.chain(replaced).map(|key| key.shard()));
        }
        changed
    }

    /// Collects the targets of `shards` from all jobs. Those that `before` does not know were discovered at `now`.
    fn index(
        &self,
        shards: &BTreeSet<Shard>,
        before: &Self,
        now: Timestamp,
    ) -> BTreeMap<Shard, BTreeMap<GroupKey, ActiveTarget>> {
        let mut index: BTreeMap<_, _> = shards.iter().map(|s| (*s, BTreeMap::new())).collect();
        let all = (0..self.keys.len()).flat_map(|i| self.of_job(i));
        for (key, targets) in by_key(all.filter(|(key, _)| shards.contains(&key.shard()))) {
            let collides = targets.len() > 1;
            for target in targets {
                let key = if collides { target.distinct_key() } else { key };
                let from = if let Some(known) = before.get(key) {
                    known.from
                } else if self.inherited_jobs.contains(&target.job) {
                    Timestamp::from_millis(0)
                } else {
                    now + LEAD_TIME
                };
                let active = ActiveTarget {
                    target: Arc::clone(target),
                    from,
                    zone: zone_of(&target.discovered, &self.resolved.zones),
                };
                index.entry(key.shard()).or_default().insert(key, active);
            }
        }
        index
    }
}

fn by_key<'t>(
    targets: impl Iterator<Item = (GroupKey, &'t Arc<Target>)>,
) -> HashMap<GroupKey, Vec<&'t Arc<Target>>> {
    let mut by_key: HashMap<_, Vec<_>> = HashMap::new();
    for (key, target) in targets {
        by_key.entry(key).or_default().push(target);
    }
    by_key
}
