//! The timestamps of pushed samples that a queue has yet to read. The storage orders samples by their timestamps, not by their arrival.
use std::{collections::BTreeMap, ops::Range};

use coverage::ShardSet;
use model::{GroupKey, Millis, Timestamp};

/// Ranges that are closer than this are read together.
const MAX_GAP: Millis = Millis::from_seconds(600);

/// Ascending ranges of timestamps.
type Ranges = Vec<Range<Timestamp>>;

#[derive(Default)]
pub(super) struct Unread {
    /// What no reader has taken.
    waiting: BTreeMap<GroupKey, Ranges>,
    /// What the last loan of each group has taken, with its receipt. The ranges are unread until the marks have that receipt.
    lent: BTreeMap<GroupKey, (u64, Ranges)>,
}

impl Unread {
    pub(super) fn add(&mut self, group: GroupKey, time: Range<Timestamp>) {
        insert(self.waiting.entry(group).or_default(), time);
    }

    /// Returns all unread timestamps of `group`.
    pub(super) fn of(&self, group: GroupKey) -> Ranges {
        let mut all = self.waiting.get(&group).cloned().unwrap_or_default();
        for time in self.lent.get(&group).into_iter().flat_map(|(_, lent)| lent) {
            insert(&mut all, time.clone());
        }
        all
    }

    /// Gives all unread timestamps of `group` to a reader. With a `receipt`, they also stay unread until that loan is settled.
    pub(super) fn take(&mut self, group: GroupKey, receipt: Option<u64>) -> Ranges {
        let all = self.of(group);
        self.waiting.remove(&group);
        match receipt.filter(|_| !all.is_empty()) {
            Some(receipt) => self.lent.insert(group, (receipt, all.clone())),
            None => self.lent.remove(&group),
        };
        all
    }

    /// Returns the earliest unread time of `group` that the reader with `receipt` has not taken.
    pub(super) fn first(&self, group: GroupKey, receipt: Option<u64>) -> Option<Timestamp> {
        let lent = self.lent.get(&group);
        let of_other = lent.filter(|(other, _)| Some(*other) != receipt);
        let both = [self.waiting.get(&group), of_other.map(|(_, all)| all)];
        let starts = both.into_iter().filter_map(|all| Some(all?.first()?.start));
        starts.min()
    }

    /// Returns the receipt of the last loan of `group`, unless that loan is known to be sent.
    pub(super) fn receipt(&self, group: GroupKey) -> Option<u64> {
        self.lent.get(&group).map(|(receipt, _)| *receipt)
    }

    /// Records that the loan of `group` with `receipt` was sent.
    pub(super) fn settle(&mut self, group: GroupKey, receipt: u64) {
        if self.receipt(group) == Some(receipt) {
            self.lent.remove(&group);
        }
    }

    pub(super) fn lent_groups(&self) -> Vec<GroupKey> {
        self.lent.keys().copied().collect()
    }

    /// Iterates over the groups with unread timestamps. A group may occur twice.
    pub(super) fn groups(&self) -> impl Iterator<Item = GroupKey> {
        self.waiting.keys().chain(self.lent.keys()).copied()
    }

    pub(super) fn keep(&mut self, shards: &ShardSet) {
        (self.waiting).retain(|group, _| shards.contains(group.shard()));
        self.lent.retain(|group, _| shards.contains(group.shard()));
    }
}

fn insert(ranges: &mut Ranges, time: Range<Timestamp>) {
    ranges.insert(ranges.partition_point(|one| one.start < time.start), time);
    ranges.dedup_by(|next, united| {
        let is_near = next.start <= united.end + MAX_GAP;
        if is_near {
            united.end = united.end.max(next.end);
        }
        is_near
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lent_timestamps_are_unread_until_their_own_receipt_comes() {
        let (at, group, mut unread) = (Timestamp::from_millis, GroupKey(1), Unread::default());
        unread.add(group, at(10)..at(20));
        unread.take(group, Some(1));
        unread.add(group, at(30)..at(40));
        assert_eq!(unread.first(group, Some(1)), Some(at(30)));
        assert_eq!(unread.take(group, Some(2))[0], at(10)..at(40));
        assert_eq!(unread.first(group, Some(1)), Some(at(10)));
        unread.settle(group, 1);
        assert_eq!(unread.of(group)[0], at(10)..at(40));
        unread.settle(group, 2);
        assert_eq!(unread.groups().count(), 0);
    }
}
