//! A set of pairs of shard and time.
use std::{fmt, ops::Range};

use model::{Millis, Timestamp};

use crate::ShardSet;

/// A set of pairs of shard and time. It may be open towards the future, and cloning is cheap.
///
/// It is a step function from time to a set of shards: `steps` has the times at which the set changes.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct ShardTimes {
    /// Ascending by time; neighbors differ, and the first set is not empty.
    steps: Vec<(Timestamp, ShardSet)>,
}

impl ShardTimes {
    /// Returns the set without pairs.
    pub const fn new() -> Self {
        Self { steps: Vec::new() }
    }

    /// Returns the pairs of `shards` and the times of `range`, whose end is excluded. An end of [`Timestamp::MAX`] means that
    /// the set is open.
    pub fn of(shards: ShardSet, range: Range<Timestamp>) -> Self {
        let mut times = Self::new();
        if range.start < range.end {
            times.push(range.start, shards);
            if range.end < Timestamp::MAX {
                times.push(range.end, ShardSet::EMPTY);
            }
        }
        times
    }

    /// Returns true if the set has no pair.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// Returns the shards at `at`.
    pub fn at(&self, at: Timestamp) -> ShardSet {
        let after = self.steps.partition_point(|(from, _)| *from <= at);
        match after.checked_sub(1) {
            Some(last) => self.steps[last].1.clone(),
            None => ShardSet::EMPTY,
        }
    }

    /// Returns the shards that are in the set during all of `range`.
    pub(crate) fn throughout(&self, range: &Range<Timestamp>) -> ShardSet {
        let inside = self.steps.iter().filter(|(from, _)| range.contains(from));
        inside.fold(self.at(range.start), |all, (_, shards)| {
            all.intersection(shards)
        })
    }

    /// Returns the ranges of time in which the set of shards stays the same and is not empty, in ascending order.
    pub fn pieces(&self) -> impl DoubleEndedIterator<Item = (Range<Timestamp>, &ShardSet)> {
        let steps = self.steps.iter().enumerate();
        let pieces = steps.map(|(i, (from, shards))| {
            let next = self.steps.get(i + 1);
            (*from..next.map_or(Timestamp::MAX, |next| next.0), shards)
        });
        pieces.filter(|(_, shards)| !shards.is_empty())
    }

    /// Adds the pairs of `shards` and the times of `range`.
    pub fn insert(&mut self, shards: &ShardSet, range: Range<Timestamp>) {
        *self = self.union(&Self::of(shards.clone(), range));
    }

    /// Removes the pairs of `shards` and the times of `range`.
    pub fn remove(&mut self, shards: &ShardSet, range: Range<Timestamp>) {
        *self = self.difference(&Self::of(shards.clone(), range));
    }

    /// Returns the pairs that are in either set.
    #[must_use]
    pub fn union(&self, other: &Self) -> Self {
        self.combine(other, ShardSet::union)
    }

    /// Returns the pairs that are in both sets.
    #[must_use]
    pub fn intersection(&self, other: &Self) -> Self {
        self.combine(other, ShardSet::intersection)
    }

    /// Returns the pairs that are in this set and not in `other`.
    #[must_use]
    pub fn difference(&self, other: &Self) -> Self {
        self.combine(other, ShardSet::difference)
    }

    /// Returns the pairs with a time in `range`.
    #[must_use]
    pub fn within(&self, range: Range<Timestamp>) -> Self {
        self.intersection(&Self::of(ShardSet::ALL, range))
    }

    /// Returns the pairs that are in at least `n` of `sets`; none if `n` is 0.
    #[must_use]
    pub(crate) fn at_least(n: usize, sets: impl IntoIterator<Item = Self>) -> Self {
        // The pairs that are in at least 1, 2, … of the sets so far.
        let mut counted = vec![Self::new(); n];
        for set in sets {
            for i in (1..n).rev() {
                counted[i] = counted[i].union(&counted[i - 1].intersection(&set));
            }
            if let Some(once) = counted.first_mut() {
                *once = once.union(&set);
            }
        }
        counted.pop().unwrap_or_default()
    }

    /// Returns a subset with at most `max_steps` changes in `range`, which must be 4 or more. Holes that are close to each other become one.
    #[must_use]
    pub(crate) fn coarsened(&self, range: &Range<Timestamp>, max_steps: usize) -> Self {
        let (mut coarse, mut width) = (self.clone(), Millis::from_seconds(1));
        while coarse.n_steps_in(range) > max_steps {
            let cell = |from: Timestamp| range.contains(&from).then(|| from.floor(width));
            let fine = std::mem::take(&mut coarse);
            for close in fine
                .steps
                .chunk_by(|a, b| cell(a.0).is_some() && cell(a.0) == cell(b.0))
            {
                let ((end, after), between) = close.split_last().expect("a chunk is not empty");
                if let Some((start, _)) = between.first() {
                    coarse.push(
                        *start,
                        between.iter().fold(ShardSet::ALL, |common, (_, shards)| {
                            common.intersection(shards)
                        }),
                    );
                }
                coarse.push(*end, after.clone());
            }
            width = width + width;
        }
        coarse
    }

    pub(crate) fn n_steps_in(&self, range: &Range<Timestamp>) -> usize {
        self.steps
            .iter()
            .filter(|(from, _)| range.contains(from))
            .count()
    }

    /// Returns the shards that occur at any time.
    pub fn shards(&self) -> ShardSet {
        let sets = self.steps.iter().map(|(_, shards)| shards);
        sets.fold(ShardSet::EMPTY, |all, shards| all.union(shards))
    }

    /// Returns the times at which the set changes, and the shards from then on.
    pub(crate) fn steps(&self) -> &[(Timestamp, ShardSet)] {
        &self.steps
    }

    /// Appends a step, unless it changes nothing. `from` must be later than all steps before.
    pub(crate) fn push(&mut self, from: Timestamp, shards: ShardSet) {
        let last = self.steps.last().map(|(_, last)| last);
        if *last.unwrap_or(&ShardSet::EMPTY) != shards {
            self.steps.push((from, shards));
        }
    }

    fn combine(&self, other: &Self, op: impl Fn(&ShardSet, &ShardSet) -> ShardSet) -> Self {
        let mut combined = Self::new();
        let (mut a, mut b) = (self.steps.iter().peekable(), other.steps.iter().peekable());
        let (mut in_a, mut in_b) = (&ShardSet::EMPTY, &ShardSet::EMPTY);
        loop {
            let next = [a.peek(), b.peek()].into_iter().flatten();
            let Some(from) = next.map(|(from, _)| *from).min() else {
                return combined;
            };
            if let Some((_, shards)) = a.next_if(|step| step.0 == from) {
                in_a = shards;
            }
            if let Some((_, shards)) = b.next_if(|step| step.0 == from) {
                in_b = shards;
            }
            combined.push(from, op(in_a, in_b));
        }
    }
}

impl fmt::Debug for ShardTimes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let millis = |at: Timestamp| match at {
            Timestamp::MIN | Timestamp::MAX => String::new(),
            at => at.as_millis().to_string(),
        };
        let pieces = self.pieces().map(|(range, shards)| {
            let (from, to) = (millis(range.start), millis(range.end));
            (format!("{from}..{to}"), shards)
        });
        f.debug_map().entries(pieces).finish()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::collections::BTreeSet;

    use model::Shard;
    use proptest::prelude::*;

    use super::*;

    pub(crate) fn at(millis: i64) -> Timestamp {
        Timestamp::from_millis(millis)
    }

    /// Returns the pairs of the shards and times below 8.
    fn pairs(times: &ShardTimes) -> BTreeSet<(u16, i64)> {
        let all = (0..8).flat_map(|shard| (0..8).map(move |time| (shard, time)));
        all.filter(|(shard, time)| times.at(at(*time)).contains(Shard(*shard)))
            .collect()
    }

    pub(crate) fn shard_times() -> impl Strategy<Value = ShardTimes> {
        let ranges = (0..8_u16, 0..8_i64, 0..9_i64);
        proptest::collection::vec(ranges, 0..6).prop_map(|ranges| {
            let mut times = ShardTimes::new();
            for (shard, from, to) in ranges {
                let to = if to == 8 { Timestamp::MAX } else { at(to) };
                times.insert(&Shard(shard).into(), at(from)..to);
            }
            times
        })
    }

    proptest! {
        #[test]
        fn operations_equal_those_of_a_set_of_pairs(a in shard_times(), b in shard_times()) {
            let (in_a, in_b) = (pairs(&a), pairs(&b));
            prop_assert_eq!(pairs(&a.union(&b)), &in_a | &in_b);
            prop_assert_eq!(pairs(&a.intersection(&b)), &in_a & &in_b);
            prop_assert_eq!(pairs(&a.difference(&b)), &in_a - &in_b);
            prop_assert_eq!(a.union(&b).difference(&b).union(&b), b.union(&a));
            let within: BTreeSet<_> = in_a.into_iter().filter(|(_, time)| (2..5).contains(time)).collect();
            prop_assert_eq!(pairs(&a.within(at(2)..at(5))), within);
        }
    }

    proptest! {
        #[test]
        fn coarsening_adds_nothing_and_keeps_to_its_range(fine in shard_times()) {
            let coarse = fine.coarsened(&(at(1)..at(7)), 4);
            prop_assert!(coarse.difference(&fine).is_empty() && coarse.n_steps_in(&(at(1)..at(7))) <= 4);
            prop_assert_eq!([coarse.at(at(0)), coarse.at(at(7))], [fine.at(at(0)), fine.at(at(7))]);
        }

        #[test]
        fn pairs_are_counted(sets in proptest::collection::vec(shard_times(), 0..5), n in 1..4_usize) {
            let in_enough = |pair: &(u16, i64)| sets.iter().filter(|set| pairs(set).contains(pair)).count() >= n;
            let all = sets.iter().flat_map(pairs).collect::<BTreeSet<_>>();
            let expected: BTreeSet<_> = all.into_iter().filter(in_enough).collect();
            prop_assert_eq!(pairs(&ShardTimes::at_least(n, sets.clone())), expected);
        }
    }

    #[test]
    fn pieces_are_not_empty_and_the_last_may_be_open() {
        let mut times = ShardTimes::of(ShardSet::ALL, at(1)..at(3));
        times.insert(&Shard(5).into(), at(7)..Timestamp::MAX);
        assert_eq!(format!("{times:?}"), r#"{"1..3": all shards, "7..": {5}}"#);
        times.remove(&ShardSet::ALL, at(2)..Timestamp::MAX);
        assert_eq!(times, ShardTimes::of(ShardSet::ALL, at(1)..at(2)));
        times.remove(&ShardSet::ALL, Timestamp::MIN..at(2));
        assert!(times.is_empty());
    }
}
