//! The timestamps of pushed samples that a queue has yet to read. The storage orders samples by their timestamps, not by their arrival.
use std::{collections::BTreeMap, ops::Range};

use coverage::ShardSet;
use model::{GroupKey, Millis, Timestamp};

/// Ranges that are closer than this are read together.
const MAX_GAP: Millis = Millis::from_seconds(600);

/// For each pushed group, ascending ranges.
#[derive(Default)]
pub(super) struct Unread(BTreeMap<GroupKey, Vec<Range<Timestamp>>>);

impl Unread {
    pub(super) fn add(&mut self, group: GroupKey, time: Range<Timestamp>) {
        let ranges = self.0.entry(group).or_default();
        ranges.insert(ranges.partition_point(|one| one.start < time.start), time);
        ranges.dedup_by(|next, united| {
            let is_near = next.start <= united.end + MAX_GAP;
            if is_near {
                united.end = united.end.max(next.end);
            }
            is_near
        });
    }

    pub(super) fn take(&mut self, group: GroupKey) -> Vec<Range<Timestamp>> {
        self.0.remove(&group).unwrap_or_default()
    }

    /// Returns the earliest unread time of `group`.
    pub(super) fn first(&self, group: GroupKey) -> Option<Timestamp> {
        Some(self.0.get(&group)?.first()?.start)
    }

    pub(super) fn groups(&self) -> impl Iterator<Item = GroupKey> {
        self.0.keys().copied()
    }

    pub(super) fn keep(&mut self, shards: &ShardSet) {
        self.0.retain(|group, _| shards.contains(group.shard()));
    }
}
