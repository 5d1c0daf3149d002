//! What a queue has sent beyond its position.
use std::{collections::BTreeMap, ops::Range};

use coverage::ShardSet;
use foldhash::HashMap;
use model::{Exemplar, GroupKey, Labels, Millis, Timestamp, protocol::PUSH_SPREAD};
use proto::v1;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// How long marks are kept after the position has passed them. Older pushed samples are sent only by the journal.
pub(crate) const MARK_LIFETIME: Millis = Millis::from_seconds(3600);
/// How far the position advances before old marks are looked for again.
const SWEEP_PERIOD: Millis = Millis::from_seconds(600);
/// A page of marks ends after this many series.
const PAGE_SERIES: usize = 1 << 18;

/// Returns the number by which all ingesters know the series with `labels`.
pub(crate) fn series_hash(labels: &Labels) -> u64 {
    labels.fingerprint().0[0]
}

/// Gives each key of `new` the later of its two times in `all`.
pub(super) fn raise(all: &mut HashMap<u64, Timestamp>, new: &HashMap<u64, Timestamp>) {
    for (key, at) in new {
        let known = all.entry(*key).or_insert(*at);
        *known = (*known).max(*at);
    }
}

/// Something that has left out of the order of its series, so that neither a range of slots nor the newest time of the series tells of it.
#[derive(Clone, Copy)]
pub(crate) enum Single {
    /// The sample or staleness marker of this time.
    Sample(Timestamp),
    /// The exemplar with this hash.
    Exemplar(u64),
}

impl Single {
    pub(crate) fn exemplar(one: &Exemplar) -> Self {
        let numbers = [one.at.as_millis().to_le_bytes(), one.value.to_le_bytes()];
        let hash = xxh3_64_with_seed(numbers.as_flattened(), series_hash(&one.labels));
        Self::Exemplar(hash)
    }

    /// Returns its key in [`Mark::records`]. `series` is the hash of its series.
    pub(crate) fn key(self, series: u64) -> u64 {
        let numbers = match self {
            Self::Sample(at) => [1, at.as_millis() as u64],
            Self::Exemplar(hash) => [2, hash],
        };
        xxh3_64_with_seed(numbers.map(u64::to_le_bytes).as_flattened(), series)
    }
}

/// What was sent of one group.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Mark {
    /// The rows of a target were sent from this slot on. For a pushed group, `series` says nothing about a gap in the position before it.
    pub(crate) since: Timestamp,
    /// The end of these slots, exclusive.
    pub(crate) until: Timestamp,
    /// The newest sample of each pushed series. For a target, the last slot of each series that a bundle or an unfinished round has sent.
    pub(crate) series: HashMap<u64, Timestamp>,
    /// The records of the journal and the keys of [`Single`]s, each with the time that the position must pass before it can be forgotten.
    pub(crate) records: HashMap<u64, Timestamp>,
}

#[derive(Default)]
pub(crate) struct Marks {
    groups: BTreeMap<GroupKey, Mark>,
    swept_at: Timestamp,
}

impl Mark {
    pub(crate) fn of(time: Range<Timestamp>) -> Self {
        Self {
            since: time.start,
            until: time.end,
            ..Self::default()
        }
    }

    /// Returns true if `single` of `series` was sent.
    pub(crate) fn has(&self, series: &Labels, single: Single) -> bool {
        !self.records.is_empty() && self.records.contains_key(&single.key(series_hash(series)))
    }

    fn merge(&mut self, other: Self) {
        if other.since <= self.until && self.since <= other.until {
            self.since = self.since.min(other.since);
        } else if other.until > self.until {
            self.since = other.since;
        }
        self.until = self.until.max(other.until);
        raise(&mut self.series, &other.series);
        raise(&mut self.records, &other.records);
    }

    pub(crate) fn message(&self, group: GroupKey) -> v1::Mark {
        let times = |all: &HashMap<u64, Timestamp>| {
            let aged = all
                .iter()
                .map(|(key, at)| (*key, (self.until - *at).as_millis()));
            let (keys, ages) = aged.unzip();
            Some(v1::Times { keys, ages })
        };
        v1::Mark {
            group: group.0,
            since_millis: self.since.as_millis(),
            until_millis: self.until.as_millis(),
            series: times(&self.series),
            records: times(&self.records),
        }
    }

    pub(crate) fn of_message(message: v1::Mark) -> Self {
        let until = Timestamp::from_millis(message.until_millis);
        let times = |all: Option<v1::Times>| {
            let v1::Times { keys, ages } = all.unwrap_or_default();
            let times = ages.into_iter().map(|age| until - Millis::new(age));
            keys.into_iter().zip(times).collect()
        };
        Self {
            since: Timestamp::from_millis(message.since_millis),
            until,
            series: times(message.series),
            records: times(message.records),
        }
    }
}

impl Marks {
    pub(crate) fn get(&self, group: GroupKey) -> Option<&Mark> {
        self.groups.get(&group)
    }

    /// Adds `mark`, unless it was reached by a clock that is ahead of `now`.
    pub(crate) fn add(&mut self, group: GroupKey, mark: Mark, now: Timestamp) {
        if mark.until.is_ahead_of(now) {
            return;
        }
        match self.groups.get_mut(&group) {
            Some(known) => known.merge(mark),
            None => drop(self.groups.insert(group, mark)),
        }
    }

    pub(crate) fn add_messages(&mut self, messages: Vec<v1::Mark>, now: Timestamp) {
        for message in messages {
            self.add(GroupKey(message.group), Mark::of_message(message), now);
        }
    }

    /// Returns some marks of `shards`, from the group `first` on.
    pub(crate) fn page(&self, shards: &ShardSet, first: GroupKey) -> Vec<v1::Mark> {
        let mut n_series = 0;
        let wanted = self
            .groups
            .range(first..)
            .filter(|(group, _)| shards.contains(group.shard()));
        let fitting = wanted.take_while(|(_, mark)| {
            let has_room = n_series < PAGE_SERIES;
            n_series += 1 + mark.series.len() + mark.records.len();
            has_room
        });
        fitting.map(|(group, mark)| mark.message(*group)).collect()
    }

    /// Lets the samples from `now` on pass, if the clock was set back.
    pub(crate) fn follow_clock(&mut self, now: Timestamp) {
        self.swept_at = self.swept_at.min(now);
        self.groups.retain(|group, mark| {
            if !mark.until.is_ahead_of(now) {
                return true;
            }
            (mark.since, mark.until) = (Timestamp::MIN, now);
            mark.series.retain(|_, at| *at <= now);
            group.is_pushed()
        });
    }

    /// Forgets what is no longer needed if everything before `sent_until` was sent.
    pub(crate) fn expire(&mut self, sent_until: Timestamp) {
        let oldest = sent_until - MARK_LIFETIME;
        let sweeps = self.swept_at + SWEEP_PERIOD < sent_until;
        if sweeps {
            self.swept_at = sent_until;
        }
        self.groups.retain(|_, mark| {
            // Another replica may have got the record later, and may know an older position.
            mark.records
                .retain(|_, due| *due + PUSH_SPREAD + PUSH_SPREAD >= sent_until);
            if sweeps {
                mark.series.retain(|_, at| *at >= oldest);
            }
            mark.until >= oldest || !mark.records.is_empty()
        });
    }
}

/// Returns the group at which the page after `page` begins, unless there is none.
pub(crate) fn next_page(page: &[v1::Mark]) -> Option<GroupKey> {
    page.last()?.group.checked_add(1).map(GroupKey)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::forward::decide::at;

    fn mark(since: i64, until: i64, series: &[(u64, i64)]) -> Mark {
        Mark {
            since: at(since),
            until: at(until),
            series: series.iter().map(|(key, time)| (*key, at(*time))).collect(),
            ..Mark::default()
        }
    }

    #[test]
    fn marks_merge_in_any_order_and_claim_no_time_between_them() {
        let merged = |a: &Mark, b: &Mark| {
            let mut marks = Marks::default();
            let mut copy = Marks::default();
            marks.add(GroupKey(1), a.clone(), at(100));
            copy.add(GroupKey(1), b.clone(), at(100));
            marks.add_messages(copy.page(&ShardSet::ALL, GroupKey(0)), at(100));
            marks.get(GroupKey(1)).cloned()
        };
        let early = mark(0, 10, &[(1, 9), (2, 5)]);
        for (other, both) in [
            (mark(10, 20, &[(2, 19)]), mark(0, 20, &[(1, 9), (2, 19)])),
            (mark(11, 20, &[(1, 3)]), mark(11, 20, &[(1, 9), (2, 5)])),
            (mark(0, 900, &[(1, 899)]), early.clone()),
        ] {
            assert_eq!(merged(&early, &other), Some(both.clone()));
            assert_eq!(merged(&other, &early), Some(both));
        }
    }
}
