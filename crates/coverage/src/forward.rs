//! Which ingester sends which rows to a receiver of remote write.
//!
//! The pairs that were sent are a set that only grows, so ingesters can merge what they know of it in any order. Of those that have a
//! pair, the first by rank sends it, after all earlier pairs of its shard.
use std::ops::Range;

use model::{Millis, NodeId, Timestamp};

use crate::{Coverage, Lifetime, ShardSet, ShardTimes, missing};

/// What an ingester knows when it chooses the next rows to send.
#[derive(Clone, Copy, Debug)]
pub struct Forward<'a> {
    /// The ingester that chooses.
    pub me: NodeId,
    /// The times that the receiver should get by now.
    pub wanted: &'a Range<Timestamp>,
    /// What it has got.
    pub sent: &'a ShardTimes,
    /// The [parts](Coverage::part) that the reachable ingesters have of `wanted`, including `me`, sorted by number.
    pub answers: &'a [(NodeId, &'a Coverage)],
    /// The shards of which each ingester is the first replica, then the second, and so on.
    pub ranks: &'a [(NodeId, ShardSet)],
    /// When each ingester was a member.
    pub lifetimes: &'a [Lifetime],
    /// Whether later rows go ahead of those that only unreachable ingesters may have.
    pub skips_silent: bool,
}

impl Forward<'_> {
    /// How far any shard may be ahead of the slowest one. Prometheus refuses samples that are an hour older than its newest.
    pub const MAX_LEAD: Millis = Millis::from_seconds(30 * 60);

    /// Returns the pairs that `me` may send now, in the order of their pieces, and the earliest time that anybody has left to send.
    /// Rows that are more than [`Self::MAX_LEAD`] after that time must wait.
    pub fn turn(&self) -> (ShardTimes, Timestamp) {
        let lacking = |answers: &[_]| missing(self.wanted.clone(), answers, self.lifetimes).silent;
        let mut pending = ShardTimes::of(ShardSet::ALL, self.wanted.clone()).difference(self.sent);
        if self.skips_silent {
            pending = pending.difference(&lacking(self.answers));
        }
        let held = Vec::from_iter(
            self.answers
                .iter()
                .map(|answer| (answer.0, pending.difference(&lacking(&[*answer])))),
        );
        // Former replicas keep their rows, which the new ones need not copy.
        let anybody = self.answers.iter().map(|(node, _)| (*node, ShardSet::ALL));
        let (mut free, mut own) = (pending.clone(), ShardTimes::new());
        for (node, shards) in self.ranks.iter().cloned().chain(anybody) {
            let Some((_, held)) = held.iter().find(|(other, _)| *other == node) else {
                continue;
            };
            let taken = free
                .intersection(held)
                .intersection(&ShardTimes::of(shards, self.wanted.clone()));
            free = free.difference(&taken);
            if node == self.me {
                own = own.union(&taken);
            }
        }
        for (range, shards) in pending.difference(&own).pieces() {
            own.remove(shards, range.start..Timestamp::MAX);
        }
        let first = pending
            .pieces()
            .next()
            .map_or(self.wanted.end, |(range, _)| range.start);
        (own, first)
    }
}

#[cfg(test)]
mod tests {
    use model::Shard;
    use proptest::prelude::*;

    use super::*;
    use crate::shard_times::tests::{at, shard_times};

    /// Returns the turn of each of three members that has `rows`. The others are unreachable.
    fn turns(
        rows: &[ShardTimes],
        sent: &ShardTimes,
        end: i64,
        skips_silent: bool,
    ) -> Vec<ShardTimes> {
        let coverages = Vec::from_iter(rows.iter().map(|rows| Coverage {
            rows: rows.clone(),
            ..Coverage::default()
        }));
        let answers = Vec::from_iter((0..).map(NodeId).zip(&coverages));
        let turn = |(me, _): &(NodeId, _)| {
            let (own, first) = Forward {
                me: *me,
                wanted: &(at(0)..at(end)),
                sent,
                answers: &answers,
                ranks: &[(NodeId(1), (0..4).map(Shard).collect())],
                lifetimes: &[0, 1, 2].map(|node| Lifetime {
                    node: NodeId(node),
                    joined: at(0),
                    ended: None,
                    is_lost: false,
                }),
                skips_silent,
            }
            .turn();
            own.within(first..first + Forward::MAX_LEAD)
        };
        answers.iter().map(turn).collect()
    }

    proptest! {
        #[test]
        fn each_pair_is_sent_once_in_order_by_one_that_has_it(a in shard_times(), b in shard_times()) {
            let all = ShardTimes::of(ShardSet::ALL, at(0)..at(8));
            let (rows, mut sent) = ([all.difference(&a), a, b], ShardTimes::new());
            for _ in 0..8 {
                for (turn, rows) in turns(&rows, &sent, 8, false).iter().zip(&rows) {
                    prop_assert!(turn.difference(rows).is_empty() && turn.intersection(&sent).is_empty());
                    sent = sent.union(turn);
                    prop_assert!((1..8).all(|time| sent.at(at(time)).is_subset(&sent.at(at(time - 1)))));
                }
            }
            prop_assert_eq!(sent, all);
        }
    }

    #[test]
    fn rows_of_an_unreachable_member_are_awaited_or_sent_when_it_is_back() {
        let [early, late] =
            [at(0)..at(2), at(2)..at(8)].map(|range| ShardTimes::of(ShardSet::ALL, range));
        let (none, own) = (ShardTimes::new(), [late.clone()]);
        assert!(turns(&own, &none, 8, false)[0].is_empty());
        assert_eq!(turns(&own, &none, 8, true), own);
        assert_eq!(
            turns(&[late.clone(), early.clone()], &late, 8, true),
            [none, early]
        );
    }

    #[test]
    fn nobody_runs_far_ahead() {
        let all = ShardTimes::of(ShardSet::ALL, at(0)..Timestamp::MAX);
        let rows = [all.clone(), all];
        let first = turns(&rows, &ShardTimes::new(), 86_400_000, false).remove(1);
        assert_eq!(format!("{first:?}"), r#"{"0..1800000": {0, 1, 2, 3}}"#);
        assert!(turns(&rows, &first, 86_400_000, false)[1].is_empty());
    }
}
