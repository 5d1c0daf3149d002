//! When an ingester can be sure that it receives every push of a shard that it has gained.
//!
//! Time alone proves nothing: a writer and the previous replicas may be cut off from the discoverers together, and keep using an
//! old state. One replica that knows the new state ends that, since it rejects the pushes.
use model::{Millis, Timestamp, protocol::CLOCK_MARGIN};

use crate::{Peer, ShardSet, ShardTimes};

/// The time after which a handover counts as stalled by an ingester that is down or cut off.
pub const STALLED_AFTER: Millis = Millis::from_seconds(20);

/// The shards that an ingester has gained, but for which writers may still skip it.
#[derive(Clone, Debug, Default)]
pub struct Handovers(ShardTimes);

impl Handovers {
    /// Adds `shards`, of which the ingester is a replica by the state that it knows at `now`.
    pub fn begin(&mut self, shards: &ShardSet, now: Timestamp) {
        self.cancel(shards);
        self.0.insert(shards, now + CLOCK_MARGIN..Timestamp::MAX);
    }

    /// Removes `shards`.
    pub fn cancel(&mut self, shards: &ShardSet) {
        self.0.remove(shards, Timestamp::MIN..Timestamp::MAX);
    }

    /// Returns each shard with the time since its handover began.
    pub fn pairs(&self) -> &ShardTimes {
        &self.0
    }

    /// Removes and returns the shards for which no push by an older state can succeed any more.
    ///
    /// `peers` have answered, out of the `n_others` ingesters that were members at `asked_at`. Each of them knows the state as of
    /// [`Peer::confirmed`]. That suffices if it receives every push of a shard, or if all others know the state, too. Watermarks do not
    /// matter, since a target that hangs holds them back for its whole timeout.
    pub fn finish(&mut self, peers: &[Peer], n_others: usize, asked_at: Timestamp) -> ShardSet {
        // An ingester whose clock is behind would claim the slots that the others scrape now.
        let peers = peers
            .iter()
            .filter(|peer| !peer.confirmed.is_ahead_of(asked_at));
        let mut finished = ShardSet::EMPTY;
        if peers.clone().count() == n_others {
            let confirmed = peers.clone().map(|peer| peer.confirmed);
            finished = self.0.at(confirmed.fold(asked_at, Timestamp::min));
        }
        for peer in peers {
            let known = self
                .0
                .within(Timestamp::MIN..peer.confirmed + Millis::new(1));
            finished = finished.union(&known.intersection(&peer.coverage.rows).shards());
        }
        self.cancel(&finished);
        finished
    }
}

#[cfg(test)]
mod tests {
    use model::{NodeId, Shard};

    use super::*;
    use crate::Coverage;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_millis(seconds * 1000)
    }

    /// Returns a replica of `shard`, whose watermark is held back by a target that hangs.
    fn peer(shard: u16, confirmed: i64) -> Peer {
        Peer {
            zone: String::new(),
            node: NodeId(shard.into()),
            coverage: Coverage {
                rows: ShardTimes::of(Shard(shard).into(), at(0)..Timestamp::MAX),
                watermark: at(0),
                ..Coverage::default()
            },
            confirmed: at(confirmed),
            is_staying: true,
        }
    }

    #[test]
    fn a_replica_that_knows_the_new_state_finishes_the_handover_of_its_shards() {
        let mut handovers = Handovers::default();
        handovers.begin(&ShardSet::ALL, at(10));
        let peers = [peer(1, 11), peer(2, 10)];
        assert_eq!(handovers.finish(&peers, 2, at(1000)), Shard(1).into());
        assert!(handovers.finish(&peers, 2, at(1000)).is_empty());
    }

    #[test]
    fn without_such_a_replica_every_member_must_know_the_new_state() {
        let mut handovers = Handovers::default();
        handovers.begin(&Shard(3).into(), at(5));
        handovers.begin(&Shard(3).into(), at(10));
        let peers = [peer(1, 11), peer(2, 11)];
        assert!(handovers.finish(&peers, 3, at(12)).is_empty());
        assert!(handovers.finish(&peers, 2, at(9)).is_empty());
        assert_eq!(handovers.finish(&peers, 2, at(12)), Shard(3).into());
    }
}
