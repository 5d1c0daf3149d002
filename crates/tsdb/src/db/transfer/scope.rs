//! Decides which stored rows belong to an export.
//!
//! A repair asks for what arrived while an ingester was away. For scraped groups, these are the rows with slots in that time. Pushed samples
//! can be much older than their arrival, so pushed groups get the wider ranges that the recorded arrivals name.
use std::collections::BTreeSet;

use model::{DynSort as _, GroupKey, Millis, N_SHARDS, Shard, TimeRange};

use crate::{
    db::{
        read::store_reader::StoreReader,
        state::arrivals::{Arrival, sampled_ranges, with_spread},
    },
    error::TsdbError,
};

/// The shards and times of an export.
#[derive(Debug)]
pub(super) struct Scope {
    pub(super) shards: BTreeSet<Shard>,
    /// The slots of scraped rows.
    pub(super) range: TimeRange,
    /// The timestamps of pushed samples: disjoint ranges that ascend and include `range`.
    sampled: Vec<TimeRange>,
}

impl Scope {
    /// Returns the scope of all rows with slots in `range`.
    pub(super) fn of_slots(shards: impl IntoIterator<Item = Shard>, range: TimeRange) -> Self {
        Self {
            shards: shards.into_iter().collect(),
            range,
            sampled: vec![range],
        }
    }

    /// Returns the scope of all that arrived in `range` at a database with these `arrivals`.
    pub(super) fn of_arrivals(
        shards: impl IntoIterator<Item = Shard>,
        range: TimeRange,
        arrivals: &[Arrival],
    ) -> Self {
        let sampled = sampled_ranges(with_spread(range), arrivals);
        Self {
            sampled: merged(sampled, Millis::new(1)),
            ..Self::of_slots(shards, range)
        }
    }

    pub(super) fn ranges_of(&self, group: GroupKey) -> &[TimeRange] {
        if group.is_pushed() {
            &self.sampled
        } else {
            std::slice::from_ref(&self.range)
        }
    }

    /// Returns the groups that may have such rows, each with the days of these rows.
    pub(super) fn group_days(
        &self,
        reader: &StoreReader<'_>,
    ) -> Result<BTreeSet<(GroupKey, i64)>, TsdbError> {
        // The reader tests every shard for each column family.
        let mut is_wanted = vec![false; N_SHARDS];
        for shard in &self.shards {
            is_wanted[shard.index()] = true;
        }

        let mut found = BTreeSet::new();
        for range in &self.sampled {
            found.extend(reader.group_days(|shard| is_wanted[shard.index()], *range)?);
        }
        Ok(found)
    }
}

/// Sorts `ranges`, and unites each with the next one if that begins at most `distance` after its end.
pub(super) fn merged(mut ranges: Vec<TimeRange>, distance: Millis) -> Vec<TimeRange> {
    ranges.dyn_sort_by_key(|range| range.start());
    ranges.dedup_by(|next, united| {
        let is_near = next.start() <= united.end() + distance;
        if is_near {
            *united = united.union(*next);
        }
        is_near
    });
    ranges
}

/// Returns the parts of `range` outside of the ascending `holes`.
pub(super) fn without(mut range: TimeRange, holes: &[TimeRange]) -> Vec<TimeRange> {
    let mut parts = Vec::new();
    for hole in holes {
        if hole.overlaps(range) {
            if range.start() < hole.start() {
                parts.push(TimeRange::between(
                    range.start(),
                    hole.start() - Millis::new(1),
                ));
            }
            if range.end() <= hole.end() {
                return parts;
            }
            range = TimeRange::between(hole.end() + Millis::new(1), range.end());
        }
    }
    parts.push(range);
    parts
}
