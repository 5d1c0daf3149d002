//! What the receiver of a queue has got.
use std::collections::BTreeMap;

use coverage::{ShardSet, ShardTimes};
use model::{GroupKey, Millis, TimeRange, Timestamp, protocol::MAX_CLOCK_STEP};
use proto::v1;

use super::MARK_LIFETIME;

/// The first scrapes may be dated a moment before a queue learns of its configuration, or of a step of the clock.
pub(crate) const HEAD_START: Millis = Millis::from_seconds(2);
/// Notes reach this far ahead, so that few pushes change them.
const RESERVE: Millis = Millis::from_seconds(60);
/// A queue that has begun within this time may repeat all that it has sent.
const MAX_NEW_AGE: Millis = Millis::from_seconds(300);

/// The position of a queue.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Position {
    /// When the queue was first configured. Earlier rows are not sent.
    pub(crate) since: Timestamp,
    pub(crate) sent: ShardTimes,
    /// The time that was sent before the clock was set back, and has not passed again.
    repeated: Option<TimeRange>,
    /// At most two notes for each group: the first one expires while the second one grows.
    pub(super) late: BTreeMap<GroupKey, Vec<LateSamples>>,
}

/// A **note** of pushed samples that were older than the lookback or the queue when they arrived, so that a search would miss them.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct LateSamples {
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

    fn add_to(self, notes: &mut Vec<Self>) {
        let second = notes.drain(notes.len().min(1)..).fold(self, Self::union);
        notes.push(second);
    }

    fn is_sent(self, group: GroupKey, sent: &ShardTimes) -> bool {
        let arrivals = self.arrived_before - RESERVE..self.arrived_before;
        let pairs = ShardTimes::of(group.shard().into(), arrivals);
        pairs.difference(sent).is_empty()
    }
}

impl Position {
    pub(crate) fn new(since: Timestamp) -> Self {
        Self {
            since,
            ..Self::default()
        }
    }

    /// Returns the earliest time that was not sent for all shards.
    pub(crate) fn first_unsent(&self) -> Timestamp {
        let first = self.unsent().pieces().next().map(|(time, _)| time.start);
        first.unwrap_or(self.since)
    }

    pub(crate) fn unsent(&self) -> ShardTimes {
        ShardTimes::of(ShardSet::ALL, self.since..Timestamp::MAX).difference(&self.sent)
    }

    /// Returns true if this queue has just begun without knowing that `other` was running, as in a new ingester whose discoverers have lost
    /// their disks. What it counts as sent lacks the samples of the other ingesters.
    pub(crate) fn has_begun_beside(&self, other: &Self, now: Timestamp) -> bool {
        let is_older = other.since < self.since && other.repeated.is_none();
        is_older && !other.sent.is_empty() && now - self.since < MAX_NEW_AGE
    }

    /// Records that everything of `pairs` was sent.
    pub(crate) fn add_sent(&mut self, pairs: &ShardTimes) {
        self.sent = self.sent.union(pairs);
        self.late.retain(|group, notes| {
            notes.retain(|note| !note.is_sent(*group, &self.sent));
            !notes.is_empty()
        });
    }

    /// Returns true if this position was reached by a clock that is ahead of `now`.
    fn is_ahead_of(&self, now: Timestamp) -> bool {
        let last = self.sent.pieces().next_back();
        last.map_or(self.since, |(time, _)| time.end.max(self.since))
            .is_ahead_of(now)
    }

    /// Returns to `now` if the clock was set back, so that new rows are sent. If it jumps forward again, what lies between is not sent
    /// twice. Returns true if the position has changed.
    ///
    /// `elapsed` is the time since the last call. The clock may have been set back just after that call, so the position goes back that much further.
    pub(crate) fn follow_clock(&mut self, now: Timestamp, elapsed: Millis) -> bool {
        let end = match self.repeated.take() {
            repeated if self.is_ahead_of(now) => {
                let end = repeated.map_or(self.first_unsent(), TimeRange::end);
                let first_new = now - elapsed - HEAD_START;
                self.since = self.since.min(first_new);
                self.sent.remove(&ShardSet::ALL, first_new..Timestamp::MAX);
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
    pub(crate) fn merge(&mut self, other: &Self, now: Timestamp) {
        if other.is_ahead_of(now) || other.has_begun_beside(self, now) {
            return;
        }
        if other.repeated.is_none() {
            self.since = self.since.min(other.since);
        }
        self.add_sent(&other.sent);
    }

    /// Notes that old samples have arrived `now`. Returns true if the position has changed.
    pub(crate) fn add_late(&mut self, group: GroupKey, sampled: TimeRange, now: Timestamp) -> bool {
        let notes = self.late.entry(group).or_default();
        let mut open = notes.iter().filter(|note| now < note.arrived_before);
        let is_new = !open.any(|note| note.sampled.union(sampled) == note.sampled);
        if is_new {
            let note = LateSamples {
                arrived_before: now + RESERVE,
                sampled: TimeRange::between(sampled.start(), sampled.end() + RESERVE),
            };
            note.add_to(notes);
        }
        is_new
    }

    /// Adds the notes of another ingester.
    pub(crate) fn add_late_messages(&mut self, messages: &[v1::LateSamples]) {
        for late in messages {
            let group = GroupKey(late.group);
            if let Some(Ok(sampled)) = late.sampled.map(TimeRange::try_from) {
                let new = LateSamples {
                    arrived_before: Timestamp::from_millis(late.arrived_millis),
                    sampled,
                };
                let notes = self.late.entry(group).or_default();
                if !new.is_sent(group, &self.sent) && notes.iter().all(|one| one.union(new) != *one)
                {
                    new.add_to(notes);
                }
            }
        }
    }

    /// Returns the timestamps of the late samples of `group` that may be unsent.
    pub(crate) fn noted(&self, group: GroupKey) -> impl Iterator<Item = TimeRange> {
        let notes = self.late.get(&group).into_iter().flatten();
        notes.map(|note| note.sampled)
    }

    /// Returns the time from which the marks decide about the samples of `group`. A release without a journal has noted samples of any age.
    pub(super) fn oldest_marked(&self, group: GroupKey, position: Timestamp) -> Timestamp {
        let starts = self.noted(group).map(TimeRange::start);
        starts.fold(position - MARK_LIFETIME, Timestamp::min)
    }

    /// Returns the position without notes, and without the progress of other shards than `held` beyond that of the slowest.
    pub(crate) fn brief(&self, held: &ShardSet) -> Self {
        let mut sent = self.sent.clone();
        sent.remove(
            &ShardSet::ALL.difference(held),
            self.first_unsent()..Timestamp::MAX,
        );
        Self {
            sent,
            late: BTreeMap::new(),
            ..*self
        }
    }

    pub(crate) fn message(&self, name: &str) -> v1::QueuePosition {
        let notes = (self.late.iter()).flat_map(|(group, all)| std::iter::repeat(group).zip(all));
        let late = notes.map(|(group, late)| v1::LateSamples {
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
            ..Default::default()
        }
    }

    pub(crate) fn of_message(message: &v1::QueuePosition) -> Option<Self> {
        let mut position = Self::new(Timestamp::from_millis(message.since_millis));
        position.sent = ShardTimes::decode(&message.sent).ok()?;
        position.repeated = message.repeated.and_then(|time| time.try_into().ok());
        position.add_late_messages(&message.late);
        Some(position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::forward::decide::at;

    #[test]
    fn a_new_member_does_not_erase_the_backlog() {
        let mut old = Position::new(at(10));
        let mut new = Position::new(at(500));
        old.add_sent(&ShardTimes::of(ShardSet::ALL, at(10)..at(20)));
        old.merge(&new, Timestamp::MAX);
        new.merge(&old, Timestamp::MAX);
        assert_eq!([old.first_unsent(), new.first_unsent()], [at(20); 2]);
    }

    #[test]
    fn the_records_of_a_sender_that_is_always_late_stay_short_and_rarely_change() {
        let mut position = Position::new(at(0));
        let mut n_changes = 0;
        for now in 1000..1600 {
            n_changes +=
                u32::from(position.add_late(GroupKey(1), TimeRange::at(at(now - 900)), at(now)));
            position.add_sent(&ShardTimes::of(ShardSet::ALL, at(0)..at(now - 10)));
        }
        let oldest = position.noted(GroupKey(1)).map(TimeRange::start).min();
        assert_eq!((n_changes, oldest), (10, Some(at(640))));
        assert_eq!(Position::of_message(&position.message("a")), Some(position));
    }

    #[test]
    fn a_step_back_that_is_noticed_late_skips_no_row() {
        let second = |n: i64| Timestamp::from_millis(n * 1000);
        let mut prompt = Position::new(second(0));
        prompt.add_sent(&ShardTimes::of(ShardSet::ALL, second(0)..second(900)));
        let mut stalled = prompt.clone();
        prompt.follow_clock(second(100), Millis::from_seconds(1));
        stalled.follow_clock(second(108), Millis::from_seconds(9));
        prompt.merge(&stalled, second(108));
        assert_eq!(prompt.first_unsent(), second(97));
    }

    #[test]
    fn a_time_is_sent_again_only_if_it_passes_again() {
        let second = |n: i64| Timestamp::from_millis(n * 1000);
        let mut ahead = Position::new(second(0));
        ahead.add_sent(&ShardTimes::of(ShardSet::ALL, second(0)..second(900)));
        let mut returned = ahead.clone();
        assert!(
            !returned.follow_clock(second(901), Millis::ZERO)
                && returned.follow_clock(second(100), Millis::ZERO)
        );
        returned.merge(&ahead, second(100));
        assert_eq!(returned.first_unsent(), second(98));

        let mut behind = Position::of_message(&returned.message("queue")).unwrap();
        behind.follow_clock(second(905), Millis::ZERO);
        behind.add_sent(&ShardTimes::of(ShardSet::ALL, second(98)..second(110)));
        assert_eq!(behind.first_unsent(), second(900));

        for now in 101..1000 {
            returned.follow_clock(second(now), Millis::ZERO);
        }
        assert_eq!(
            returned.sent,
            ShardTimes::of(ShardSet::ALL, second(0)..second(98))
        );
    }
}
