//! What the answers of some ingesters lack.
use std::{collections::BTreeSet, ops::Range};

use model::{NodeId, Timestamp};

use crate::{Coverage, Lifetime, ShardSet, ShardTimes};

/// The data that an answer lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Missing {
    /// The pairs for which an ingester that did not answer may have rows.
    pub silent: ShardTimes,
    /// The pairs for which only lost disks may have had rows.
    pub lost: ShardTimes,
}

impl Missing {
    /// Returns true if nothing is missing.
    pub fn is_nothing(&self) -> bool {
        self.silent.is_empty() && self.lost.is_empty()
    }
}

/// The times at which the samples of a query may have been stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Arrivals {
    /// The times at which pushes may have brought such samples. They include `slots`.
    pub pushes: Range<Timestamp>,
    /// The slots whose rows may have such samples.
    pub slots: Range<Timestamp>,
}

impl From<Range<Timestamp>> for Arrivals {
    fn from(range: Range<Timestamp>) -> Self {
        Self {
            pushes: range.clone(),
            slots: range,
        }
    }
}

/// Returns what is missing of `arrivals` if only the ingesters of `answers` answered.
///
/// A pair is complete if an answer covers it, or if every ingester that was a member then has answered or was heard by one that
/// did. That includes members that only an answer knows. Nothing is missing of the time that no answering ingester keeps.
pub fn missing(
    arrivals: impl Into<Arrivals>,
    answers: &[(NodeId, &Coverage)],
    lifetimes: &[Lifetime],
) -> Missing {
    let Arrivals { pushes, slots } = arrivals.into();
    let answered = BTreeSet::from_iter(answers.iter().map(|(node, _)| *node));
    let time_of = |member: &Lifetime| {
        // A join that lies in the future was stamped by a wrong clock, and does not say since when the member has rows.
        let is_misdated = member.ended.is_none() && member.joined.is_ahead_of(pushes.end);
        let time = if is_misdated {
            pushes.clone()
        } else {
            member.time()
        };
        time.start.max(pushes.start)..time.end.min(pushes.end)
    };
    let has_unknown = (answers.iter()).any(|(_, coverage)| coverage.knows_more_than(lifetimes));
    let absent = lifetimes
        .iter()
        .chain(has_unknown.then_some(&Lifetime::UNKNOWN))
        .filter(|member| !answered.contains(&member.node) && !time_of(member).is_empty());
    let Some(doubtful) = absent
        .clone()
        .map(time_of)
        .reduce(|a, b| a.start.min(b.start)..a.end.max(b.end))
    else {
        return Missing::default();
    };

    // The retention of an ingester without samples has no beginning.
    let beginnings = answers.iter().map(|(_, coverage)| coverage.beginning);
    let first_kept = beginnings
        .filter(|one| one.first_day.or(one.first_kept).is_some())
        .map(|one| one.expired().end);
    let [kept_by_any, kept_by_all] =
        [first_kept.clone().min(), first_kept.max()].map(|at| at.unwrap_or(Timestamp::MIN));
    let uncovered = uncovered(
        doubtful.start.max(kept_by_any)..doubtful.end,
        &slots,
        answers,
    );
    if uncovered.is_empty() {
        return Missing::default();
    }

    let mut unheard = Missing::default();
    for member in absent {
        let mut pairs = ShardTimes::of(ShardSet::ALL, time_of(member));
        if member.ended.is_some() {
            // Its rows may have gone to an ingester with a shorter retention.
            pairs = pairs.within(kept_by_all..Timestamp::MAX);
        }
        for heard in answers
            .iter()
            .filter_map(|(_, c)| c.heard.get(&member.node))
        {
            pairs = pairs.difference(heard);
        }
        let all = if member.is_lost {
            &mut unheard.lost
        } else {
            &mut unheard.silent
        };
        *all = all.union(&pairs);
    }
    let silent = unheard.silent.intersection(&uncovered);
    let lost = unheard.lost.intersection(&uncovered).difference(&silent);
    Missing { silent, lost }
}

/// Returns the pairs in `range` that none of `answers` covers. Missed slots matter only among `slots`.
fn uncovered(
    range: Range<Timestamp>,
    slots: &Range<Timestamp>,
    answers: &[(NodeId, &Coverage)],
) -> ShardTimes {
    // Most shards have one ingester that covers the whole range. They are left out first, so that the short coverages of their
    // stand-ins do not cut the result into many steps.
    let rest = answers.iter().fold(ShardSet::ALL, |rest, (_, coverage)| {
        rest.difference(&coverage.rows.throughout(&range))
    });
    let mut uncovered = ShardTimes::of(rest, range);
    for (_, coverage) in answers {
        if uncovered.is_empty() {
            break;
        }
        uncovered = uncovered.difference(&coverage.rows);
        if !coverage.late_targets.is_empty() || !coverage.missed_slots.is_empty() {
            let mut harmless = coverage.missed_slots.clone();
            harmless.remove(&ShardSet::ALL, slots.clone());
            uncovered = uncovered.difference(&harmless.union(&coverage.late_targets));
        }
    }
    uncovered
}

#[cfg(test)]
mod tests {
    use model::Shard;

    use super::*;
    use crate::shard_times::tests::at;

    fn member(node: u32, is_lost: bool) -> Lifetime {
        Lifetime {
            node: NodeId(node),
            joined: at(0),
            ended: is_lost.then(|| at(60_000)),
            is_lost,
        }
    }

    /// An ingester that stores all shards, but was down from 10,000 to 20,000.
    fn with_hole() -> Coverage {
        let mut rows = ShardTimes::of(ShardSet::ALL, at(0)..Timestamp::MAX);
        rows.remove(&ShardSet::ALL, at(10_000)..at(20_000));
        Coverage {
            rows,
            watermark: at(90_000),
            ..Coverage::default()
        }
    }

    #[test]
    fn a_hole_is_missing_unless_a_replica_that_answers_covers_it() {
        let members = [member(1, false), member(2, false)];
        let (hole, full) = (
            with_hole(),
            ShardTimes::of(ShardSet::ALL, at(0)..at(90_000)),
        );
        let full = Coverage {
            rows: full,
            ..Coverage::default()
        };
        let check = |answers: &[(NodeId, &Coverage)], from| {
            missing(at(from)..at(80_000), answers, &members)
        };
        let both = [(NodeId(1), &hole), (NodeId(2), &full)];
        assert!(check(&both, 0).is_nothing());
        assert_eq!(
            check(&both[..1], 0).silent,
            ShardTimes::of(ShardSet::ALL, at(10_000)..at(20_000))
        );
        assert!(check(&both[..1], 30_000).is_nothing());
        // Both were down: nobody has more.
        assert!(check(&[(NodeId(1), &hole), (NodeId(2), &hole)], 0).is_nothing());
    }

    #[test]
    fn a_hole_is_missing_while_an_answer_knows_an_ingester_that_the_state_lacks() {
        let coverage = Coverage {
            newest_ingester: Some(NodeId(2)),
            ..with_hole()
        };
        let (one, two) = ((NodeId(1), &coverage), (NodeId(2), &coverage));
        let members = [member(1, false), member(2, false)];
        assert_eq!(
            missing(at(0)..at(80_000), &[one], &members[..1]).silent,
            ShardTimes::of(ShardSet::ALL, at(10_000)..at(20_000))
        );
        assert!(missing(at(30_000)..at(80_000), &[one], &members[..1]).is_nothing());
        assert!(missing(at(0)..at(80_000), &[one, two], &members).is_nothing());
    }

    #[test]
    fn missed_slots_hide_no_pushes_and_late_targets_hide_nothing() {
        let members = [member(1, false), member(2, false)];
        let hole = ShardTimes::of(Shard(1).into(), at(30_000)..at(30_001));
        let silent = |record: fn(&mut Coverage, &ShardTimes), slots_from| {
            let mut coverage = with_hole();
            record(&mut coverage, &hole);
            let arrivals = Arrivals {
                pushes: at(20_000)..at(80_000),
                slots: at(slots_from)..at(80_000),
            };
            missing(arrivals, &[(NodeId(1), &coverage)], &members).silent
        };
        assert_eq!(silent(Coverage::miss_slots, 30_000), hole);
        assert!(silent(Coverage::miss_slots, 30_001).is_empty());
        assert!(silent(Coverage::miss_first_slots, 20_000).is_empty());
    }

    #[test]
    fn what_was_heard_is_not_missing_and_what_a_lost_disk_had_is_named() {
        let members = [member(1, false), member(2, true)];
        let mut hole = with_hole();
        let lost = missing(at(0)..at(50_000), &[(NodeId(1), &hole)], &members);
        assert!(lost.silent.is_empty() && !lost.lost.is_empty());
        let heard = ShardTimes::of(Shard(1).into(), at(0)..at(50_000));
        hole.heard.insert(NodeId(2), heard);
        let lost = missing(at(0)..at(50_000), &[(NodeId(1), &hole)], &members).lost;
        assert!(!lost.at(at(15_000)).contains(Shard(1)));
        assert!(lost.at(at(15_000)).contains(Shard(2)));
    }

    #[test]
    fn a_silent_member_counts_although_it_joined_while_the_clocks_were_ahead() {
        let members = [
            member(1, false),
            Lifetime {
                joined: at(9_000_000),
                ..member(2, false)
            },
        ];
        let found = missing(at(0)..at(80_000), &[(NodeId(1), &with_hole())], &members);
        assert_eq!(
            found.silent,
            ShardTimes::of(ShardSet::ALL, at(10_000)..at(20_000))
        );
    }
}
