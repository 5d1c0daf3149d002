//! What the receiver of a queue has got.
use std::collections::BTreeMap;

use coverage::{ShardSet, ShardTimes};
use model::{GroupKey, Millis, TimeRange, Timestamp};
use proto::v1;

/// Records of late samples reach this far ahead, so that few pushes change them.
const RESERVE: Millis = Millis::from_seconds(60);

/// The position of a queue.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Position {
    /// When the queue was first configured. Earlier rows are not sent.
    pub(super) since: Timestamp,
    pub(super) sent: ShardTimes,
    /// At most two records for each group: the first one expires while the second one grows.
    late: BTreeMap<GroupKey, Vec<LateSamples>>,
}

/// Pushed samples that a sender does not find by their timestamps when it takes over.
#[derive(Clone, Copy, Debug, PartialEq)]
struct LateSamples {
    arrived_before: Timestamp,
    sampled: TimeRange,
}

impl Position {
    pub(super) fn new(since: Timestamp) -> Self {
        Self {
            since,
            ..Self::default()
        }
    }

    /// Returns the earliest time that was not sent for all shards.
    pub(super) fn first_unsent(&self) -> Timestamp {
        let unsent =
            ShardTimes::of(ShardSet::ALL, self.since..Timestamp::MAX).difference(&self.sent);
        unsent
            .pieces()
            .next()
            .map_or(self.since, |(range, _)| range.start)
    }

    pub(super) fn add_sent(&mut self, pairs: &ShardTimes) {
        self.sent = self.sent.union(pairs);
        self.late.retain(|group, records| {
            records.retain(|late| !self.sent.at(late.arrived_before).contains(group.shard()));
            !records.is_empty()
        });
    }

    /// Adds what another ingester knows.
    pub(super) fn merge(&mut self, other: &Self) {
        self.since = self.since.min(other.since);
        self.add_sent(&other.sent);
    }

    /// Records that old samples have arrived `now`. Returns true if the position has changed.
    pub(super) fn add_late(&mut self, group: GroupKey, sampled: TimeRange, now: Timestamp) -> bool {
        let records = self.late.entry(group).or_default();
        if records
            .iter()
            .any(|late| now < late.arrived_before && late.sampled.union(sampled) == late.sampled)
        {
            return false;
        }
        let sampled = sampled.union(TimeRange::at(sampled.end() + RESERVE));
        let sampled = records
            .get(1)
            .map_or(sampled, |second| second.sampled.union(sampled));
        records.truncate(1);
        records.push(LateSamples {
            arrived_before: now + RESERVE,
            sampled,
        });
        true
    }

    /// Returns the times of the late samples that may not have been sent.
    pub(super) fn late(&self) -> impl Iterator<Item = (GroupKey, TimeRange)> {
        self.records().map(|(group, late)| (group, late.sampled))
    }

    fn records(&self) -> impl Iterator<Item = (GroupKey, &LateSamples)> {
        self.late
            .iter()
            .flat_map(|(group, records)| records.iter().map(|late| (*group, late)))
    }

    pub(super) fn message(&self, name: &str) -> v1::QueuePosition {
        let late = self.records().map(|(group, late)| v1::LateSamples {
            group: group.0,
            arrived_millis: late.arrived_before.as_millis(),
            sampled: Some(late.sampled.into()),
        });
        v1::QueuePosition {
            name: name.to_owned(),
            since_millis: self.since.as_millis(),
            sent: self.sent.encode(),
            late: late.collect(),
        }
    }

    pub(super) fn of_message(message: &v1::QueuePosition) -> Option<Self> {
        let mut position = Self::new(Timestamp::from_millis(message.since_millis));
        position.sent = ShardTimes::decode(&message.sent).ok()?;
        for late in &message.late {
            position
                .late
                .entry(GroupKey(late.group))
                .or_default()
                .push(LateSamples {
                    arrived_before: Timestamp::from_millis(late.arrived_millis),
                    sampled: late.sampled?.try_into().ok()?,
                });
        }
        Some(position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_millis(seconds * 1000)
    }

    #[test]
    fn a_new_member_does_not_erase_the_backlog() {
        let (mut old, mut new) = (Position::new(at(10)), Position::new(at(500)));
        old.add_sent(&ShardTimes::of(ShardSet::ALL, at(10)..at(20)));
        old.merge(&new);
        new.merge(&old);
        assert_eq!([old.first_unsent(), new.first_unsent()], [at(20); 2]);
    }

    #[test]
    fn the_records_of_a_sender_that_is_always_late_stay_short_and_rarely_change() {
        let (mut position, mut n_changes) = (Position::new(at(0)), 0);
        for now in 1000..1600 {
            n_changes +=
                u32::from(position.add_late(GroupKey(1), TimeRange::at(at(now - 900)), at(now)));
            position.add_sent(&ShardTimes::of(ShardSet::ALL, at(0)..at(now - 10)));
        }
        let oldest = position.late().map(|(_, range)| range.start()).min();
        assert_eq!((n_changes, oldest), (10, Some(at(640))));
        assert_eq!(Position::of_message(&position.message("a")), Some(position));
    }
}
