//! When an ingester asks others for the rows that it lacks, and when it has caught up with the time in which it was down.
use std::ops::Range;

use model::{Millis, NodeId, Timestamp};

use crate::{
    Coverage, Lifetime, Peer, Repair, ShardSet, ShardTimes, Transfer, TransferSizes,
    handover::STALLED_AFTER, missing, tracker::START_DELAY,
};

/// How long the ingester waits before it asks the others again, if there was nothing to copy and its coverage stays the same.
const IDLE_PERIOD: Millis = Millis::from_seconds(10);
/// An empty time.
const NOTHING: Range<Timestamp> = Timestamp::MAX..Timestamp::MAX;

/// What an ingester has, and what it should have.
#[derive(Clone, Debug)]
pub struct Holdings<'a> {
    /// The number of the ingester.
    pub me: NodeId,
    /// Its topology zone, or empty.
    pub zone: &'a str,
    /// What it has.
    pub own: &'a Coverage,
    /// The version of `own`.
    pub version: u64,
    /// The shards that the shard map assigns to it.
    pub owned: &'a ShardSet,
    /// Whether it was told to leave, and so gets no shards.
    pub is_leaving: bool,
    /// Its unfinished handovers.
    pub handovers: &'a ShardTimes,
    /// When the last attempt to finish them began. A handover whose answers are still under way is not stalled, however long they take.
    pub handovers_tried_at: Timestamp,
    /// The earliest time that is kept.
    pub since: Timestamp,
    /// The number of copies that there should be.
    pub n_copies: usize,
    /// All present and former ingesters.
    pub lifetimes: &'a [Lifetime],
}

/// The other ingesters, as far as they answer.
#[derive(Clone, Debug)]
pub struct Peers {
    /// The ingesters that have sent their coverage.
    pub answered: Vec<Peer>,
    /// The number of other ingesters, including those that did not answer.
    pub n_asked: usize,
    /// Whether an ingester with a valid lease did not answer.
    pub is_incomplete: bool,
    /// The lowest watermark of those with a valid lease. They may soon have more to export for later times.
    pub watermark: Timestamp,
}

/// The result of [`CatchUp::check`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Check {
    /// The hole of the restart still grows, or the other ingesters were asked a moment ago.
    Wait,
    /// These pairs are lacking, and none of them can be copied yet.
    Lacking(ShardTimes),
    /// The coverage of the other ingesters is needed for [`CatchUp::choose`].
    AskPeers,
}

/// The progress of the repair of one process.
#[derive(Clone, Debug)]
pub struct CatchUp {
    /// The time during which the ingester was down before it started, and the handover after that.
    missed: Range<Timestamp>,
    /// Whether new rows of an owned shard were not covered at the last check, or there was no check yet.
    is_growing: bool,
    /// The version of the coverage when the others were last asked, and that time. A transfer that adds something changes the version.
    idle: Option<(u64, Timestamp)>,
    /// The sizes that the transfers since the last pause or failure suggest.
    sizes: TransferSizes,
}

impl Holdings<'_> {
    /// Returns true if `peers` have enough copies of all that could be copied, so that further ones need not be asked.
    pub fn wants_nothing(&self, peers: &Peers) -> bool {
        self.repair(&self.repairable(), peers).wanted().is_empty()
    }

    fn repair<'r>(&'r self, shards: &'r ShardSet, peers: &'r Peers) -> Repair<'r> {
        Repair {
            me: self.me,
            zone: self.zone,
            own: self.own,
            shards,
            postponed: self.handovers,
            since: self.since,
            n_copies: self.n_copies,
            peers: &peers.answered,
        }
    }

    fn kept(&self) -> Range<Timestamp> {
        self.since..self.own.watermark + Millis::new(1)
    }

    /// Returns the pairs of its shards that it does not cover, whether or not enough others do.
    pub fn lacking(&self) -> ShardTimes {
        ShardTimes::of(self.owned.clone(), self.kept()).difference(&self.own.rows)
    }

    /// Returns the shards whose holes can be copied. While new rows of a shard are missing, its hole grows, and is copied as a
    /// whole afterwards. The time before a stalled handover is copied meanwhile, so that it gets its copies.
    fn repairable(&self) -> ShardSet {
        let tried_at = self.handovers_tried_at.min(self.own.watermark);
        let stalled = self.handovers.at(tried_at - STALLED_AFTER);
        let open = self.own.rows.at(self.own.watermark);
        self.owned.intersection(&open.union(&stalled))
    }
}

impl CatchUp {
    /// Begins at `now`. The previous process stored rows up to `last_seen`, which is 0 for an empty disk.
    pub fn new(last_seen: Timestamp, now: Timestamp) -> Self {
        let is_empty = last_seen == Timestamp::default();
        let first = if is_empty {
            Timestamp::MIN
        } else {
            last_seen.min(now)
        };
        Self {
            missed: first..now + START_DELAY,
            is_growing: true,
            idle: None,
            sizes: TransferSizes::default(),
        }
    }

    /// Returns the time that the ingester has to copy before it is ready. It is empty once it has caught up.
    pub fn missed(&self) -> Range<Timestamp> {
        self.missed.clone()
    }

    /// Extends that time back to `first`, for data that was found damaged.
    pub fn include(&mut self, first: Timestamp) {
        if !self.missed.is_empty() {
            self.missed.start = self.missed.start.min(first);
        }
    }

    /// Records that the source of `transfer` has sent `n_bytes` for it.
    pub fn copied(&mut self, transfer: &Transfer, n_bytes: u64) {
        self.sizes.adapt(transfer, n_bytes);
    }

    /// Records that a transfer failed. The next check asks the other ingesters even if the coverage has not changed, and the next
    /// transfer is small.
    pub fn ask_again(&mut self) {
        self.idle = None;
        self.sizes = TransferSizes::default();
    }

    /// Compares what the ingester has with what it should have.
    pub fn check(&mut self, holdings: &Holdings<'_>, now: Timestamp) -> Check {
        let watermark = holdings.own.watermark;
        if !self.missed.is_empty() && self.missed.end.is_ahead_of(now) {
            self.missed = self.missed.start.min(watermark)..now;
        }
        // With one copy, nobody has rows of the first second, so it is not awaited.
        let ignored = match holdings.n_copies {
            1 => START_DELAY,
            _ => Millis::ZERO,
        };
        let awaits_shards = holdings.owned.is_empty() && !holdings.is_leaving;
        if !self.missed.is_empty() && (awaits_shards || watermark + ignored < self.missed.end) {
            return Check::Wait;
        }
        if self.is_growing && !self.missed.is_empty() {
            self.missed.end = self.missed.end.max(watermark);
        }
        let (lacking, repairable) = (holdings.lacking(), holdings.repairable());
        self.is_growing = !lacking.shards().is_subset(&repairable);
        // Until its handovers have ended, the ingester cannot answer for a replica that fails.
        let awaits_handover = self.is_growing && holdings.n_copies > 1;
        if !awaits_handover && lacking.within(self.missed()).is_empty() {
            self.missed = NOTHING;
        }
        let is_recent = |(version, at): (u64, Timestamp)| {
            version == holdings.version && (at..at + IDLE_PERIOD).contains(&now)
        };
        if lacking.shards().intersection(&repairable).is_empty() {
            self.sizes = TransferSizes::default();
            Check::Lacking(lacking)
        } else if self.idle.is_some_and(is_recent) {
            Check::Wait
        } else {
            Check::AskPeers
        }
    }

    /// Returns the transfers that follow from answers of `peers` which have led to others before. Only new answers show that none is left.
    pub fn go_on(
        &mut self,
        holdings: &Holdings<'_>,
        peers: &Peers,
        now: Timestamp,
    ) -> Option<(Vec<Transfer>, ShardTimes)> {
        let mut next = self.clone();
        let chosen = Some(next.choose(holdings, peers, now))
            .filter(|(transfers, _)| !transfers.is_empty())?;
        *self = next;
        Some(chosen)
    }

    /// Returns the next transfers, if a peer can add anything, and the pairs that are lacking and not lost for good.
    pub fn choose(
        &mut self,
        holdings: &Holdings<'_>,
        peers: &Peers,
        now: Timestamp,
    ) -> (Vec<Transfer>, ShardTimes) {
        let Holdings { me, own, .. } = *holdings;
        let shards = holdings.repairable();
        let repair = holdings.repair(&shards, peers);
        let (wanted, transfers) = (repair.wanted(), repair.next(&self.sizes));
        if transfers.is_empty() {
            self.sizes = TransferSizes::default();
        }
        let is_early = !wanted.within(peers.watermark..Timestamp::MAX).is_empty();
        // If nobody who answers has more, only ingesters without a lease can.
        let is_hopeless = transfers.is_empty() && !peers.is_incomplete && !is_early;
        if !self.is_growing && (is_hopeless || wanted.within(self.missed()).is_empty()) {
            self.missed = NOTHING;
        }
        self.idle = (!transfers.is_empty() || !is_early).then_some((holdings.version, now));

        let mut lost = missing(holdings.kept(), &[(me, own)], holdings.lifetimes).lost;
        for peer in peers.answered.iter().filter(|_| is_hopeless) {
            lost.insert(&ShardSet::ALL, peer.coverage.beginning.expired());
        }
        let open = ShardTimes::of(own.rows.at(own.watermark), Timestamp::MIN..Timestamp::MAX);
        let growing = holdings.lacking().difference(&open);
        (transfers, wanted.difference(&lost).union(&growing))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_millis(seconds * 1000)
    }

    /// Checks an ingester that has everything but `hole` at the second `now`. Returns true if it has caught up.
    fn has_caught_up(
        catch_up: &mut CatchUp,
        owned: &ShardSet,
        hole: Range<Timestamp>,
        now: i64,
    ) -> bool {
        let mut own = Coverage {
            rows: ShardTimes::of(ShardSet::ALL, Timestamp::MIN..Timestamp::MAX),
            watermark: at(now),
            ..Coverage::default()
        };
        own.remove(&ShardSet::ALL, hole);
        let holdings = Holdings {
            me: NodeId(1),
            zone: "",
            own: &own,
            version: now.unsigned_abs(),
            owned,
            is_leaving: false,
            handovers: &ShardTimes::new(),
            handovers_tried_at: at(0),
            since: at(0),
            n_copies: 2,
            lifetimes: &[],
        };
        catch_up.check(&holdings, at(now));
        catch_up.missed().is_empty()
    }

    #[test]
    fn an_empty_disk_waits_for_shards_their_handover_and_the_rows_until_then() {
        // The ingesters of a new cluster start at 20 s and join at 25 s, so that nobody has earlier rows.
        let catch_up = &mut CatchUp::new(Timestamp::default(), at(20));
        let unassigned = at(25)..Timestamp::MAX;
        assert!(!has_caught_up(
            catch_up,
            &ShardSet::EMPTY,
            unassigned.clone(),
            24
        ));
        assert!(!has_caught_up(catch_up, &ShardSet::ALL, unassigned, 25));
        assert!(!has_caught_up(catch_up, &ShardSet::ALL, at(25)..at(35), 36));
        assert!(has_caught_up(catch_up, &ShardSet::ALL, NOTHING, 37));
    }

    #[test]
    fn the_time_before_a_handover_is_copied_only_after_a_late_attempt_to_finish_it() {
        let own = Coverage {
            watermark: at(100),
            ..Coverage::default()
        };
        let asks_peers = |tried_at| {
            let holdings = Holdings {
                me: NodeId(1),
                zone: "",
                own: &own,
                version: 1,
                owned: &ShardSet::ALL,
                is_leaving: false,
                handovers: &ShardTimes::of(ShardSet::ALL, at(30)..Timestamp::MAX),
                handovers_tried_at: at(tried_at),
                since: at(0),
                n_copies: 2,
                lifetimes: &[],
            };
            CatchUp::new(at(10), at(20)).check(&holdings, at(100)) == Check::AskPeers
        };
        assert_eq!([31, 49, 50].map(asks_peers), [false, false, true]);
    }

    #[test]
    fn an_ingester_has_caught_up_when_it_has_copied_its_downtime() {
        let whole = Coverage {
            rows: ShardTimes::of(ShardSet::ALL, Timestamp::MIN..Timestamp::MAX),
            watermark: at(30),
            ..Coverage::default()
        };
        let mut own = whole.clone();
        own.remove(&ShardSet::ALL, at(10)..at(21));
        let holdings = Holdings {
            me: NodeId(1),
            zone: "",
            own: &own,
            version: 1,
            owned: &ShardSet::ALL,
            is_leaving: false,
            handovers: &ShardTimes::new(),
            handovers_tried_at: at(0),
            since: at(0),
            n_copies: 2,
            lifetimes: &[],
        };
        let mut peers = Peers {
            answered: Vec::new(),
            n_asked: 1,
            is_incomplete: true,
            watermark: at(30),
        };
        let mut catch_up = CatchUp::new(at(10), at(20));
        assert_eq!(catch_up.check(&holdings, at(30)), Check::AskPeers);
        assert_eq!(catch_up.choose(&holdings, &peers, at(30)).0, []);
        assert_eq!(catch_up.check(&holdings, at(31)), Check::Wait);
        assert_eq!(catch_up.check(&holdings, at(40)), Check::AskPeers);

        peers.answered.push(Peer {
            node: NodeId(2),
            coverage: whole.clone(),
            confirmed: Timestamp::default(),
            is_staying: true,
            zone: String::new(),
        });
        let (transfers, _) = catch_up.choose(&holdings, &peers, at(40));
        assert_eq!(transfers[0].range, at(10)..at(21));
        assert_eq!(catch_up.missed(), at(10)..at(30));

        let holdings = Holdings {
            own: &whole,
            ..holdings
        };
        assert_eq!(
            catch_up.check(&holdings, at(41)),
            Check::Lacking(ShardTimes::new())
        );
        assert!(catch_up.missed().is_empty());
    }
}
