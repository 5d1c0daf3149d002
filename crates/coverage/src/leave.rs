//! When an ingester may leave: once enough others have all that it has.
use model::{Millis, NodeId, Timestamp, protocol::CLOCK_MARGIN};

use crate::{Coverage, Peer, ShardSet, ShardTimes};

/// How long pushes and shipped rows that are already under way may still be stored.
const DRAIN_TIME: Millis = Millis::from_seconds(12);

/// The time for which an ingester that was told to leave has had no shards and no targets.
#[derive(Clone, Copy, Debug, Default)]
pub struct Drain {
    /// The epoch in which that time began, and its start.
    began: Option<(u64, Timestamp)>,
}

impl Drain {
    /// Records that the ingester is idle at `now` in `epoch`. Returns the time from which on it stores no new rows.
    ///
    /// The drain begins again with each epoch. A shard map that the ingester has missed may have given it shards, and writers may have used that map.
    pub fn end(&mut self, epoch: u64, now: Timestamp) -> Timestamp {
        self.began
            .take_if(|(known, since)| *known != epoch || since.is_ahead_of(now));
        let (_, since) = self.began.get_or_insert((epoch, now));
        *since + DRAIN_TIME
    }
}

/// The view of an ingester that was told to leave.
#[derive(Clone, Debug)]
pub struct Leave<'a> {
    /// The number of this ingester.
    pub me: NodeId,
    /// What it has.
    pub own: &'a Coverage,
    /// The time from which on it stores no new rows.
    pub until: Timestamp,
    /// Whether it delays a deletion. Others that do not keep these days may have a mistyped retention.
    pub doubts_retention: bool,
    /// The number of copies that must remain.
    pub n_copies: usize,
    /// The other ingesters that answer.
    pub peers: &'a [Peer],
}

impl Leave<'_> {
    /// Returns the end of the lifetime of this ingester. With a later one, a hole after `until` could never be closed, since nobody
    /// can ask the ingester any more.
    pub fn ended(&self) -> Timestamp {
        self.until - CLOCK_MARGIN
    }

    /// Returns the pairs that keep this ingester from leaving: those of which fewer than the wanted number of staying
    /// ingesters have all that it has.
    pub fn uncopied(&self) -> ShardTimes {
        let staying = self.peers.iter().filter(|peer| peer.is_staying);
        let copies = staying.map(|peer| self.copied_by(peer));
        let all = ShardTimes::of(ShardSet::ALL, self.own.beginning.expired().end..self.until);
        all.difference(&ShardTimes::at_least(self.n_copies, copies))
    }

    /// Returns the pairs of which `peer` has all that this ingester has.
    fn copied_by(&self, peer: &Peer) -> ShardTimes {
        let theirs = &peer.coverage;
        let mut copied = theirs.includes(peer.node, self.own, self.me);
        if !self.doubts_retention {
            copied.insert(&ShardSet::ALL, theirs.beginning.expired());
        }
        copied.within(Timestamp::MIN..theirs.watermark + Millis::new(1))
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, ops::Range};

    use model::Shard;

    use super::*;
    use crate::shard_times::tests::at;

    const ME: NodeId = NodeId(1);
    const GONE: NodeId = NodeId(9);

    fn rows(range: Range<i64>) -> ShardTimes {
        let start = if range.start == 0 {
            Timestamp::MIN
        } else {
            at(range.start)
        };
        ShardTimes::of(ShardSet::ALL, start..at(range.end))
    }

    /// An ingester that has all rows in `range`, and heard others.
    fn coverage(range: Range<i64>, heard: &[(NodeId, Range<i64>)]) -> Coverage {
        let heard = heard
            .iter()
            .map(|(node, range)| (*node, rows(range.clone())));
        Coverage {
            rows: rows(range),
            heard: heard.collect::<BTreeMap<_, _>>(),
            watermark: at(1000),
            ..Coverage::default()
        }
    }

    #[test]
    fn a_drain_begins_again_in_another_epoch_or_when_the_clock_is_set_back() {
        let mut drain = Drain::default();
        assert_eq!(drain.end(1, at(100_000)), at(112_000));
        assert_eq!(drain.end(1, at(120_000)), at(112_000));
        assert_eq!(drain.end(3, at(130_000)), at(142_000));
        assert_eq!(drain.end(3, at(50_000)), at(62_000));
    }

    fn uncopied(own: &Coverage, others: &[Coverage]) -> ShardTimes {
        let peers = others.iter().zip(2..).map(|(coverage, node)| Peer {
            zone: String::new(),
            node: NodeId(node),
            coverage: coverage.clone(),
            confirmed: Timestamp::default(),
            is_staying: node < 4,
        });
        let leave = Leave {
            me: ME,
            own,
            until: at(100),
            doubts_retention: false,
            n_copies: 2,
            peers: &peers.collect::<Vec<_>>(),
        };
        leave.uncopied()
    }

    #[test]
    fn as_many_staying_ingesters_as_there_are_copies_must_have_everything() {
        let (own, full) = (coverage(0..100, &[]), coverage(0..200, &[]));
        let mut partial = full.clone();
        assert!(uncopied(&own, &[full.clone(), full.clone()]).is_empty());
        assert_eq!(uncopied(&own, std::slice::from_ref(&full)), rows(0..100));
        partial.rows.remove(&Shard(3).into(), at(10)..at(20));
        let missing = ShardTimes::of(Shard(3).into(), at(10)..at(20));
        // The third one leaves, too.
        let others = [full.clone(), partial, full.clone()];
        assert_eq!(uncopied(&own, &others), missing);
        let behind = Coverage {
            watermark: at(49),
            ..full.clone()
        };
        assert_eq!(uncopied(&own, &[full, behind]), rows(50..100));
    }

    #[test]
    fn a_hole_after_the_copied_time_is_closed_without_the_ingester() {
        let mut other = coverage(0..100, &[]);
        let leave = Leave {
            doubts_retention: false,
            me: GONE,
            own: &other,
            until: at(100),
            n_copies: 1,
            peers: &[],
        };
        let gone = crate::Lifetime {
            node: GONE,
            joined: at(0),
            ended: Some(leave.ended()),
            is_lost: false,
        };
        other.close(ME, &[gone], at(1000));
        assert_eq!(other.rows, rows(0..1000));
    }

    #[test]
    fn what_nobody_has_completely_is_copied_with_all_that_this_ingester_has_heard() {
        let own = coverage(0..50, &[(GONE, 60..70)]);
        let heard = |heard: &[(NodeId, Range<i64>)]| {
            uncopied(&own, &[coverage(0..50, heard), coverage(0..200, &[])])
        };
        assert_eq!(heard(&[]), rows(50..100));
        assert_eq!(heard(&[(ME, 50..100)]), rows(60..70));
        assert!(heard(&[(ME, 50..100), (GONE, 50..100)]).is_empty());
        // It had less when it was heard.
        let others = [coverage(0..40, &[(ME, 40..100)]), coverage(0..200, &[])];
        assert_eq!(uncopied(&coverage(0..100, &[]), &others), rows(40..100));
    }
}
