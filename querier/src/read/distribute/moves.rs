//! Cuts a range query at the times at which groups have moved to other ingesters.
//!
//! History stays where it was written, so no replica has all of a range across a move. Before and after it, one has.
use std::{collections::BTreeSet, iter::once, ops::Range, sync::Arc};

use coverage::{Coverage, ShardSet, ShardTimes};
use model::{
    Millis, NodeId, Steps, TimeRange, Timestamp,
    protocol::{DIGEST_BUCKET, MAX_VOLUME_DAYS},
};

use super::assign::{CALL_COST, Group, SEND_COST};
use crate::read::{Reach, explain::Handling};

/// How far the rows of an ingester reach beyond its coverage: by a handover, a last scrape, or the delay of pushes.
const MARGIN: Millis = Millis::from_seconds(75);
/// The steps between two moves are a **calm** run. Each run that becomes a piece looks up all series again, so only this many do: the longest.
const MAX_CALM_RUNS: usize = 8;
/// Merging a shorter run in the querier takes less time than a piece of its own.
const MIN_CALM: Millis = Millis::from_seconds(15 * 60);
/// The same with pushed groups, whose replicas are compared once more for each piece.
const MIN_PUSHED_CALM: Millis = Millis::from_seconds(45 * 60);
/// The lengths of volumes in days. Replicas of a pushed group are compared by whole blocks, which end with their volume at the latest.
const VOLUME_DAYS: [i64; 3] = [1, 4, MAX_VOLUME_DAYS];

/// The moves that keep the replicas of many groups apart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Moves {
    /// When an ingester has begun or ceased to cover some of them.
    times: BTreeSet<Timestamp>,
    /// Whether some are pushed.
    has_pushed: bool,
}

impl Moves {
    /// Returns the moves in `range` of those `groups` whose replicas differ. `None` if there are none, or if sending these groups is
    /// cheaper than reading all of them and `n_picked` more series once more.
    pub(super) fn of(
        groups: &[Group],
        n_picked: u64,
        range: TimeRange,
        coverages: &[(NodeId, Arc<Coverage>)],
    ) -> Option<Self> {
        let mut differing = groups
            .iter()
            .filter(|group| group.handling == Handling::ReplicasDiffer);
        let n_differing: u64 = differing.clone().map(|group| group.n_series).sum();
        let n_series: u64 = groups.iter().map(|group| group.n_series).sum();
        // Reading a series takes about as long again for each hour.
        let n_hours = (range.end() - range.start()).as_millis().unsigned_abs() / 3_600_000;
        if (n_differing * SEND_COST).saturating_mul(n_hours + 1) <= n_series + n_picked + CALL_COST
        {
            return None;
        }

        let shards: ShardSet = differing.clone().map(|group| group.key.shard()).collect();
        let wanted = ShardTimes::of(shards, Timestamp::MIN..Timestamp::MAX);
        let mut times = BTreeSet::new();
        for (_, coverage) in coverages {
            let covered = coverage.rows.intersection(&wanted);
            times.extend(
                covered
                    .pieces()
                    .flat_map(|(time, _)| [time.start, time.end])
                    .filter(|at| range.contains(*at)),
            );
        }
        let has_pushed = differing.any(|group| group.key.is_pushed());
        (!times.is_empty()).then_some(Self { times, has_pushed })
    }

    /// Returns the time around a move in which the former and the new owners do not pass as equal.
    fn troubled(&self, at: Timestamp) -> Range<Timestamp> {
        let (start, end) = (at - MARGIN, at + MARGIN);
        if self.has_pushed {
            start.floor(DIGEST_BUCKET)..end.floor(DIGEST_BUCKET) + DIGEST_BUCKET
        } else {
            start..end
        }
    }

    /// Divides the steps of a query, so that only those whose input crosses a move need a merge.
    pub(super) fn divide(&self, reach: Reach) -> Vec<Steps> {
        let (before, after) = (reach.before + MARGIN, reach.after + MARGIN);
        let (first, end) = (reach.steps.start(), reach.steps.last() + Millis::new(1));
        let troubled = self.times.iter().map(|at| self.troubled(*at));
        let starts = once(first).chain(
            troubled
                .clone()
                .map(|time| first.max(time.end + reach.before)),
        );
        let ends = troubled
            .map(|time| end.min(time.start - reach.after))
            .chain([end]);
        let min_calm = if self.has_pushed {
            MIN_PUSHED_CALM
        } else {
            MIN_CALM
        };
        // Each piece reads its whole window, which must not outweigh its steps.
        let mut calm = Vec::from_iter(
            starts
                .zip(ends)
                .filter(|(start, end)| *end - *start > min_calm.max(before + after)),
        );
        calm.sort_by_key(|(start, end)| *start - *end);
        calm.truncate(MAX_CALM_RUNS);

        let mut borders = BTreeSet::new();
        for (from, until) in calm {
            borders.extend([from, until]);
            for days in VOLUME_DAYS.into_iter().filter(|_| self.has_pushed) {
                let length = Millis::from_seconds(days * 86_400);
                let after_volume =
                    (from > first).then(|| (from - reach.before).floor(length) + length + before);
                let before_volume =
                    (until < end).then(|| (until + reach.after).floor(length) - after);
                borders.extend(
                    after_volume
                        .into_iter()
                        .chain(before_volume)
                        .filter(|at| (from..until).contains(at)),
                );
            }
        }
        reach.pieces(|at| borders.range(..=at).count())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the first minute of each piece of a graph of `n_minutes`.
    fn starts(query: &str, n_minutes: i64, moves: &[i64], has_pushed: bool) -> Vec<i64> {
        let at = |minute: &i64| Timestamp::from_millis(minute * 60_000);
        let steps = Steps::Range {
            range: TimeRange::between(at(&0), at(&n_minutes)),
            step: 60_000.try_into().unwrap(),
        };
        let plan =
            promql::plan(&promql::parse(query).unwrap(), steps, &Default::default()).unwrap();
        let pieces = Moves {
            times: moves.iter().map(at).collect(),
            has_pushed,
        }
        .divide(Reach::of(&plan).unwrap());
        assert!(
            pieces
                .iter()
                .flat_map(|piece| piece.iter())
                .eq(steps.iter())
        );
        pieces
            .iter()
            .map(|piece| piece.start().as_millis() / 60_000)
            .collect()
    }

    #[test]
    fn only_the_steps_around_moves_are_set_apart() {
        assert_eq!(
            starts("sum(x)", 600, &[100, 110, 300], false),
            [0, 97, 117, 297, 307]
        );
        assert_eq!(starts("sum(x)", 30, &[15], false), [0]);
        assert_eq!(starts("sum(rate(x[1d]))", 600, &[100], false), [0]);
    }

    #[test]
    fn pushed_groups_are_also_cut_at_the_volume_of_a_move() {
        assert_eq!(
            starts("sum(x)", 4000, &[2000], true),
            [0, 1437, 1988, 2015, 2887]
        );
        assert_eq!(starts("sum(x)", 60, &[30], true), [0]);
    }

    #[test]
    fn many_moves_give_few_pieces() {
        let moves = Vec::from_iter((1..100).map(|hour| 60 * hour));
        assert!(starts("sum(x)", 6000, &moves, false).len() <= 2 * MAX_CALM_RUNS + 1);
    }
}
