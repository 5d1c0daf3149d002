//! Which ingester sends which shards to a receiver of remote write.
//!
//! The pairs that were sent are a set that only grows, so ingesters can merge what they know of it in any order.
//! `docs/internals/replication/sending.md` has the rules.
use std::ops::Range;

use model::{NodeId, Timestamp};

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
    /// The shards that stay with `me` whatever its rank, as long as it has their next rows.
    pub kept: &'a ShardSet,
    /// Whether later rows go ahead of those that only unreachable ingesters may have.
    pub skips_silent: bool,
}

/// What one ingester has to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Turn {
    /// No shard is in two of them.
    pub backlogs: Vec<Backlog>,
    /// The earliest time that anybody has left to send.
    pub first: Timestamp,
}

/// The first unsent time of some shards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backlog {
    /// The shards.
    pub shards: ShardSet,
    /// It ends at the present, or where later rows have gone ahead.
    pub time: Range<Timestamp>,
    /// The ingester has all rows from the start of `time` to before this time.
    pub covered_until: Timestamp,
}

impl Forward<'_> {
    /// Returns what `me` has to send.
    pub fn turn(&self) -> Turn {
        let lacking = |answers: &[_]| missing(self.wanted.clone(), answers, self.lifetimes).silent;
        let mut pending = ShardTimes::of(ShardSet::ALL, self.wanted.clone()).difference(self.sent);
        if self.skips_silent {
            pending = pending.difference(&lacking(self.answers));
        }
        let starts = first_times(&pending, pending.shards());
        let candidates: Vec<_> = (self.answers.iter())
            .map(|answer| {
                let mut lacking = lacking(&[*answer]);
                // Queries do not wait for the first rows of a target, but their successors must.
                if self.answers.len() > 1 && !self.skips_silent {
                    lacking = lacking.union(&answer.1.late_targets);
                }
                Candidate::new(answer.0, &pending, &lacking, &starts)
            })
            .collect();
        let own = self.own_shards(&candidates, pending.shards());
        let mut backlogs = Vec::new();
        for me in candidates.iter().filter(|one| one.node == self.me) {
            for (start, shards) in &starts {
                for (end, shards) in ends(&pending, *start, shards.intersection(&own)) {
                    let covered = ends(&me.has, *start, shards).into_iter();
                    backlogs.extend(covered.map(|(covered_until, shards)| Backlog {
                        shards,
                        time: *start..end,
                        covered_until,
                    }));
                }
            }
        }
        let first = starts.first().map_or(self.wanted.end, |(start, _)| *start);
        Turn { backlogs, first }
    }

    /// Divides the shards `free` among the `candidates`, and returns those of `me`.
    fn own_shards(&self, candidates: &[Candidate], mut free: ShardSet) -> ShardSet {
        let mut own = ShardSet::EMPTY;
        let mut offer = |node, shards: &ShardSet, can: fn(&Candidate) -> &ShardSet| {
            if let Some(candidate) = candidates.iter().find(|one| one.node == node) {
                let taken = free.intersection(shards).intersection(can(candidate));
                free = free.difference(&taken);
                if node == self.me {
                    own = own.union(&taken);
                }
            }
        };
        offer(self.me, self.kept, |one| &one.has_start);
        let abilities: [fn(&Candidate) -> &ShardSet; 2] =
            [|one| &one.has_all, |one| &one.has_start];
        for can in abilities {
            for (node, shards) in self.ranks {
                offer(*node, shards, can);
            }
            // Former replicas keep their rows, which the new ones need not copy.
            for one in candidates {
                offer(one.node, &ShardSet::ALL, can);
            }
        }
        for (node, shards) in self.ranks {
            offer(*node, shards, |_| &ShardSet::ALL);
        }
        own
    }
}

/// What one ingester could send.
struct Candidate {
    node: NodeId,
    /// The unsent pairs that it has.
    has: ShardTimes,
    /// The shards of which it has all unsent time.
    has_all: ShardSet,
    /// The shards of which it has the first unsent time.
    has_start: ShardSet,
}

impl Candidate {
    fn new(
        node: NodeId,
        pending: &ShardTimes,
        lacking: &ShardTimes,
        starts: &[(Timestamp, ShardSet)],
    ) -> Self {
        let has = pending.difference(lacking);
        let at_start = starts
            .iter()
            .map(|(start, shards)| has.at(*start).intersection(shards));
        Self {
            node,
            has_all: (pending.shards()).difference(&pending.intersection(lacking).shards()),
            has_start: at_start.fold(ShardSet::EMPTY, |all, some| all.union(&some)),
            has,
        }
    }
}

/// Divides `shards` by their first time in `pairs`, earliest first.
fn first_times(pairs: &ShardTimes, mut shards: ShardSet) -> Vec<(Timestamp, ShardSet)> {
    let mut times = Vec::new();
    for (time, present) in pairs.pieces() {
        let found = shards.intersection(present);
        if !found.is_empty() {
            shards = shards.difference(&found);
            times.push((time.start, found));
        }
    }
    times
}

/// Divides `shards` by the first time from `start` on that `pairs` lacks.
fn ends(pairs: &ShardTimes, start: Timestamp, shards: ShardSet) -> Vec<(Timestamp, ShardSet)> {
    let lacking = ShardTimes::of(shards.clone(), start..Timestamp::MAX).difference(pairs);
    first_times(&lacking, shards)
}

#[cfg(test)]
mod tests {
    use model::Shard;
    use proptest::prelude::*;

    use super::*;
    use crate::shard_times::tests::{at, shard_times};

    /// Returns the backlogs of each of three members that has `rows`. The others are unreachable. Member 0 keeps `kept`.
    fn turns(
        rows: &[ShardTimes],
        sent: &ShardTimes,
        kept: &ShardSet,
        skips_silent: bool,
    ) -> Vec<Vec<Backlog>> {
        let coverages = Vec::from_iter(rows.iter().map(|rows| Coverage {
            rows: rows.clone(),
            ..Coverage::default()
        }));
        let answers = Vec::from_iter((0..).map(NodeId).zip(&coverages));
        let turn = |(me, _): &(NodeId, _)| {
            let forward = Forward {
                me: *me,
                wanted: &(at(0)..at(8)),
                sent,
                answers: &answers,
                ranks: &[(NodeId(1), (0..4).map(Shard).collect())],
                lifetimes: &[0, 1, 2].map(|node| Lifetime {
                    node: NodeId(node),
                    joined: at(0),
                    ended: None,
                    is_lost: false,
                }),
                kept: if me.0 == 0 { kept } else { &ShardSet::EMPTY },
                skips_silent,
            };
            forward.turn().backlogs
        };
        answers.iter().map(turn).collect()
    }

    fn covered(backlogs: &[Backlog]) -> ShardTimes {
        let pairs =
            |one: &Backlog| ShardTimes::of(one.shards.clone(), one.time.start..one.covered_until);
        backlogs
            .iter()
            .fold(ShardTimes::new(), |all, one| all.union(&pairs(one)))
    }

    fn all(range: Range<i64>) -> ShardTimes {
        ShardTimes::of(ShardSet::ALL, at(range.start)..at(range.end))
    }

    proptest! {
        #[test]
        fn each_pair_is_sent_once_in_order_by_one_that_has_it(a in shard_times(), b in shard_times()) {
            let (rows, mut sent) = ([all(0..8).difference(&a), a, b], ShardTimes::new());
            for _ in 0..8 {
                let mut taken = ShardSet::EMPTY;
                for (backlogs, rows) in turns(&rows, &sent, &ShardSet::EMPTY, false).iter().zip(&rows) {
                    for backlog in backlogs {
                        prop_assert!(taken.intersection(&backlog.shards).is_empty());
                        taken = taken.union(&backlog.shards);
                    }
                    let turn = covered(backlogs);
                    prop_assert!(turn.difference(rows).is_empty() && turn.intersection(&sent).is_empty());
                    sent = sent.union(&turn);
                    prop_assert!((1..8).all(|time| sent.at(at(time)).is_subset(&sent.at(at(time - 1)))));
                }
            }
            prop_assert_eq!(sent, all(0..8));
        }
    }

    #[test]
    fn rows_of_an_unreachable_member_are_awaited_or_sent_when_it_is_back() {
        let turns = |rows: &[ShardTimes], sent: &ShardTimes, skips_silent| {
            let all = turns(rows, sent, &ShardSet::EMPTY, skips_silent);
            Vec::from_iter(all.iter().map(|backlogs| covered(backlogs)))
        };
        let (none, own) = (ShardTimes::new(), [all(2..8)]);
        assert!(turns(&own, &none, false)[0].is_empty());
        assert_eq!(turns(&own, &none, true), own);
        assert_eq!(
            turns(&[all(2..8), all(0..2)], &all(2..8), true),
            [none, all(0..2)]
        );
    }

    #[test]
    fn a_shard_goes_to_the_first_replica_without_a_hole_unless_it_is_kept() {
        let n_shards = |rows: [ShardTimes; 2], kept: &ShardSet| {
            let all = turns(&rows, &ShardTimes::new(), kept, false);
            let n = |backlogs: &Vec<Backlog>| backlogs.iter().map(|one| one.shards.len()).sum();
            Vec::<usize>::from_iter(all.iter().map(n))
        };
        let none = &ShardSet::EMPTY;
        assert_eq!(n_shards([all(0..8), all(0..8)], none), [65_532, 4]);
        assert_eq!(n_shards([all(0..8), all(0..7)], none), [65_536, 0]);
        assert_eq!(n_shards([all(0..8), all(0..8)], &ShardSet::ALL)[0], 65_536);
        // Nobody has the start.
        assert_eq!(n_shards([all(1..8), all(1..8)], &ShardSet::ALL), [0, 4]);
    }
}
