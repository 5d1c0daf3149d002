//! Damaged data, which is copied again from other ingesters.
//!
//! It leaves the coverage, so that the repair finds it like any other hole. If nobody else has it, it stays damaged.
use coverage::{ShardSet, ShardTimes};
use model::{Millis, Timestamp};
use tsdb::DamagedRange;

/// The damage that was found since the start and not replaced yet.
#[derive(Default)]
pub(crate) struct DamageTracker(Vec<Damage>);

struct Damage {
    range: DamagedRange,
    /// What is not copied yet. Other ingesters have the rows of shards that have moved to them.
    missing: ShardTimes,
}

impl DamageTracker {
    /// Adds damage that was found at `now` by an ingester that owns the shards `owned`, in a cluster whose first ingester joined at
    /// `first_join`. Returns the shards and times of which rows may be damaged.
    pub(crate) fn add(
        &mut self,
        found: Vec<DamagedRange>,
        owned: &ShardSet,
        first_join: Timestamp,
        now: Timestamp,
    ) -> ShardTimes {
        let mut all = ShardTimes::new();
        let owned = ShardTimes::of(owned.clone(), first_join..Timestamp::MAX);
        for range in found {
            let shards = range.group.map_or(ShardSet::ALL, |g| g.shard().into());
            // Later rows are stored elsewhere.
            let end = range.range.end().min(now) + Millis::new(1);
            let damaged = ShardTimes::of(shards, range.range.start()..end);
            all = all.union(&damaged);
            let missing = damaged.intersection(&owned);
            self.0.push(Damage { range, missing });
        }
        all
    }

    /// Removes and returns the damage that is replaced, now that all rows of `copied` were copied.
    pub(crate) fn replace(&mut self, copied: &ShardTimes) -> Vec<DamagedRange> {
        for damage in &mut self.0 {
            damage.missing = damage.missing.difference(copied);
        }
        let replaced = self.0.extract_if(.., |damage| damage.missing.is_empty());
        replaced.map(|damage| damage.range).collect()
    }
}
