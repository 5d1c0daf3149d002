//! What the receiver of a queue has got.
use std::collections::BTreeMap;

use coverage::{ShardSet, ShardTimes};
use model::{GroupKey, Millis, TimeRange, Timestamp, protocol::MAX_CLOCK_STEP};
use proto::v1;

/// The first scrapes may be dated a moment before a queue learns of its configuration, or of a step of the clock.
pub(super) const HEAD_START: Millis = Millis::from_seconds(2);
/// Records of late samples reach this far ahead, so that few pushes change them.
const RESERVE: Millis = Millis::from_seconds(60);

/// The position of a queue.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Position {
    /// When the queue was first configured. Earlier rows are not sent.
    pub(super) since: Timestamp,
    pub(super) sent: ShardTimes,
    /// The time that was sent before the clock was set back, and has not passed again.
    repeated: Option<TimeRange>,
    /// At most two records for each group: the first one expires while the second one grows.
    late: BTreeMap<GroupKey, Vec<LateSamples>>,
}

/// Samples that a sender does not find by their timestamps: pushed ones when it takes over, and the last rows of a removed target.
#[derive(Clone, Copy, Debug, PartialEq)]
struct LateSamples {
    arrived_before: Timestamp,
    sampled: TimeRange,
}

impl LateSamples {
    fn union(self, other: Self) -> Self {
        Self {
            arrived_before: self.arrived_before.max(other.arrived_before),
            sampled: self.sampled.union(other.sampled),
        }
    }

    fn add_to(self, records: &mut Vec<Self>) {
        let second = records
            .drain(records.len().min(1)..)
            .fold(self, Self::union);
        records.push(second);
    }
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

    /// Records that everything of `pairs` was sent.
    pub(super) fn add_sent(&mut self, pairs: &ShardTimes) {
        self.sent = self.sent.union(pairs);
        self.late.retain(|group, records| {
            records.retain(|late| !self.sent.at(late.arrived_before).contains(group.shard()));
            !records.is_empty()
        });
    }

    /// Returns true if this position was reached by a clock that is ahead of `now`.
    fn is_ahead_of(&self, now: Timestamp) -> bool {
        let last = self.sent.pieces().next_back();
        last.map_or(self.since, |(time, _)| time.end.max(self.since))
            .is_ahead_of(now)
    }

    /// Returns to `now` if the clock was set back, so that new rows are sent. If it jumps forward again, what lies between is not sent
    /// twice. Must be called every second. Returns true if the position has changed.
    pub(super) fn follow_clock(&mut self, now: Timestamp) -> bool {
        let end = match self.repeated.take() {
            repeated if self.is_ahead_of(now) => {
                let end = repeated.map_or(self.first_unsent(), TimeRange::end);
                self.since = self.since.min(now - HEAD_START);
                self.sent
                    .remove(&ShardSet::ALL, now - HEAD_START..Timestamp::MAX);
                end
            }
            Some(skipped) if skipped.end() <= now => {
                self.add_sent(&ShardTimes::of(
                    ShardSet::ALL,
                    skipped.start()..skipped.end(),
                ));
                return true;
            }
            Some(repeated) => repeated.end(),
            None => return false,
        };
        self.repeated = TimeRange::new(now + MAX_CLOCK_STEP, end).ok();
        true
    }

    /// Adds what another ingester knows, unless its clock is ahead of `now`.
    pub(super) fn merge(&mut self, other: &Self, now: Timestamp) {
        if other.is_ahead_of(now) {
            return;
        }
        if other.repeated.is_none() {
            self.since = self.since.min(other.since);
        }
        self.add_sent(&other.sent);
        // Any replica may have copied the last rows of a target, whereas each gets the pushes itself.
        for (group, late) in other.records().filter(|(group, _)| !group.is_pushed()) {
            self.add_record(group, *late);
        }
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
        let arrived_before = now + RESERVE;
        LateSamples {
            arrived_before,
            sampled,
        }
        .add_to(records);
        true
    }

    /// Adds the records of another ingester. Returns true if the position has changed.
    pub(super) fn add_late_messages(&mut self, messages: &[v1::LateSamples]) -> bool {
        let mut is_changed = false;
        for late in messages {
            if let Some(Ok(sampled)) = late.sampled.map(TimeRange::try_from) {
                let new = LateSamples {
                    arrived_before: Timestamp::from_millis(late.arrived_millis),
                    sampled,
                };
                is_changed |= self.add_record(GroupKey(late.group), new);
            }
        }
        is_changed
    }

    /// Returns false if `new` is known or has expired.
    fn add_record(&mut self, group: GroupKey, new: LateSamples) -> bool {
        if self.sent.at(new.arrived_before).contains(group.shard()) {
            return false;
        }
        let records = self.late.entry(group).or_default();
        let is_new = !records.iter().any(|known| known.union(new) == *known);
        if is_new {
            new.add_to(records);
        }
        is_new
    }

    /// Returns the time of the late samples of `group` that belong to this queue.
    pub(super) fn noted(&self, group: GroupKey) -> Option<TimeRange> {
        let records = self.late.get(&group)?.iter();
        let all = records.map(|late| late.sampled).reduce(TimeRange::union)?;
        all.intersection(TimeRange::between(self.since, Timestamp::MAX))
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
            repeated: self.repeated.map(Into::into),
        }
    }

    pub(super) fn of_message(message: &v1::QueuePosition) -> Option<Self> {
        let mut position = Self::new(Timestamp::from_millis(message.since_millis));
        position.sent = ShardTimes::decode(&message.sent).ok()?;
        position.repeated = message.repeated.and_then(|time| time.try_into().ok());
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
        old.merge(&new, Timestamp::MAX);
        new.merge(&old, Timestamp::MAX);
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

    #[test]
    fn a_time_is_sent_again_only_if_it_passes_again() {
        let second = |n: i64| Timestamp::from_millis(n * 1000);
        let mut ahead = Position::new(second(0));
        ahead.add_sent(&ShardTimes::of(ShardSet::ALL, second(0)..second(900)));
        let mut returned = ahead.clone();
        assert!(!returned.follow_clock(second(901)) && returned.follow_clock(second(100)));
        returned.merge(&ahead, second(100));
        assert_eq!(returned.first_unsent(), second(98));

        let mut behind = Position::of_message(&returned.message("queue")).unwrap();
        behind.follow_clock(second(905));
        behind.add_sent(&ShardTimes::of(ShardSet::ALL, second(98)..second(110)));
        assert_eq!(behind.first_unsent(), second(900));

        for now in 101..1000 {
            returned.follow_clock(second(now));
        }
        assert_eq!(
            returned.sent,
            ShardTimes::of(ShardSet::ALL, second(0)..second(98))
        );
    }
}
