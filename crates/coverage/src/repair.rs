//! What an ingester should copy, and from whom.
use std::{collections::BTreeMap, ops::Range};

use model::{Millis, NodeId, Timestamp};

use crate::{Coverage, ShardSet, ShardTimes, TransferSizes, transfer_size};

/// More holes than this are copied together, with the rows between them.
const FEW_PIECES: usize = 8;
/// Holes within this time of each other are copied together. After an import, each transfer compares all imported groups, however short it is.
const NEAR: Millis = Millis::from_seconds(30);
/// A longer hole is not extended to those near it. Its transfers must keep to the edges of volumes, which are then copied as they are.
const MAX_JOINED: Millis = Millis::from_seconds(900);

/// Another ingester.
#[derive(Clone, Debug)]
pub struct Peer {
    /// Its number.
    pub node: NodeId,
    /// What it has.
    pub coverage: Coverage,
    /// The last time at which it knew the current state of the cluster.
    pub confirmed: Timestamp,
    /// Whether it will keep what it has. A member that leaves does not count as a copy.
    pub is_staying: bool,
    /// Its topology zone, or empty.
    pub zone: String,
}

/// The rows to copy next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    /// The ingester that has them.
    pub from: NodeId,
    /// The shards.
    pub shards: ShardSet,
    /// The times, excluding the end.
    pub range: Range<Timestamp>,
}

/// What a peer can add, the worst first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Offer {
    /// It was asked before. Its export may lack damaged rows that its coverage claims.
    Heard,
    /// It may have some rows.
    Unheard,
    /// It has all rows.
    Covered,
}

/// The view of an ingester that repairs its data.
#[derive(Clone, Debug)]
pub struct Repair<'a> {
    /// The number of this ingester.
    pub me: NodeId,
    /// Its topology zone, or empty.
    pub zone: &'a str,
    /// What it has.
    pub own: &'a Coverage,
    /// The shards that the shard map assigns to it.
    pub shards: &'a ShardSet,
    /// Pairs that are not copied yet.
    pub postponed: &'a ShardTimes,
    /// The earliest time that is kept.
    pub since: Timestamp,
    /// The number of copies that there should be.
    pub n_copies: usize,
    /// The other ingesters that answer.
    pub peers: &'a [Peer],
}

impl Repair<'_> {
    /// Returns the pairs that this ingester should have and lacks: those of its shards of which fewer than the wanted number of
    /// other ingesters have all rows, or to whose copies it would add a zone that they lack.
    pub fn wanted(&self) -> ShardTimes {
        let until = self.own.watermark + Millis::new(1);
        let all = ShardTimes::of(self.shards.clone(), self.since..until);
        let lacking = all.difference(&self.own.rows).difference(self.postponed);
        if lacking.is_empty() {
            return lacking;
        }
        let staying = self.peers.iter().filter(|peer| peer.is_staying);
        let mut by_zone: BTreeMap<&str, ShardTimes> = BTreeMap::new();
        for peer in staying.clone() {
            let rows = by_zone.entry(&peer.zone).or_default();
            *rows = rows.union(&peer.coverage.rows);
        }
        let nearby = by_zone.get(self.zone).cloned().unwrap_or_default();
        let spread = ShardTimes::at_least(self.n_copies, by_zone.into_values());
        let rows = staying.map(|peer| peer.coverage.rows.clone());
        let copied = ShardTimes::at_least(self.n_copies, rows);
        lacking.difference(&copied.intersection(&spread.union(&nearby)))
    }

    /// Returns the next transfers, or none if no peer can add anything.
    ///
    /// That is the newest rows of the peer that covers most. What nobody covers may be anywhere, and is asked of all peers in turn.
    pub fn next(&self, sizes: &TransferSizes) -> Vec<Transfer> {
        let wanted = self.wanted();
        if wanted.is_empty() {
            return Vec::new();
        }
        let offers = self.peers.iter().filter_map(|peer| {
            let offer = self.offer(peer, &wanted);
            let unheard = offer.difference(&self.own.heard_from(peer.node));
            let covered = unheard.intersection(&peer.coverage.rows);
            let kinds = [
                (Offer::Covered, covered),
                (Offer::Unheard, unheard),
                (Offer::Heard, offer),
            ];
            let (kind, pairs) = kinds.into_iter().find(|(_, pairs)| !pairs.is_empty())?;
            Some((kind, peer, pairs))
        });
        let offers = Vec::from_iter(offers);
        let Some((best, source, _)) = offers
            .iter()
            .max_by_key(|(kind, peer, pairs)| (*kind, size(pairs), peer.node))
        else {
            return Vec::new();
        };

        let chosen = offers.iter().filter(|(kind, peer, _)| {
            kind == best && (*best == Offer::Unheard || peer.node == source.node)
        });
        let transfer = |(_, peer, pairs): &(Offer, &Peer, ShardTimes)| {
            // By the time of the export, the watermark of the peer may have passed more.
            let open = wanted.difference(&self.own.includes(self.me, &peer.coverage, peer.node));
            let (shards, range) = newest(peer, pairs, sizes)?;
            let (all, times) = with_near_holes(&shards, &range, &open);
            let is_short =
                range.end <= range.start + MAX_JOINED && sizes.fits(peer.node, &all, &times);
            Some(
                if is_short || transfer_size::has_little(peer, &all, &times) {
                    Transfer {
                        from: peer.node,
                        shards: all,
                        range: times,
                    }
                } else {
                    sizes.cut(peer, &shards, range)
                },
            )
        };
        chosen.filter_map(transfer).collect()
    }

    /// Returns the wanted pairs for which `peer` can add something.
    fn offer(&self, peer: &Peer, wanted: &ShardTimes) -> ShardTimes {
        let until = peer.coverage.watermark + Millis::new(1);
        let included = self.own.includes(self.me, &peer.coverage, peer.node);
        wanted.within(Timestamp::MIN..until).difference(&included)
    }
}

/// Returns the newest piece of `pairs`. If there are many, it includes as many earlier ones as fit into a transfer from `peer`.
fn newest(
    peer: &Peer,
    pairs: &ShardTimes,
    sizes: &TransferSizes,
) -> Option<(ShardSet, Range<Timestamp>)> {
    let mut pieces = pairs.pieces().rev();
    let (mut range, mut shards) = pieces
        .next()
        .map(|(range, shards)| (range, shards.clone()))?;
    if pairs.pieces().count() > FEW_PIECES {
        for (earlier, others) in pieces {
            let all = shards.union(others);
            if !sizes.fits(peer.node, &all, &(earlier.start..range.end)) {
                break;
            }
            (range.start, shards) = (earlier.start, all);
        }
    }
    Some((shards, range))
}

/// Extends `shards` and `range` to all of `holes` that follow each other closely. A part of a hole would leave a new edge, which peers inherit.
fn with_near_holes(
    shards: &ShardSet,
    range: &Range<Timestamp>,
    holes: &ShardTimes,
) -> (ShardSet, Range<Timestamp>) {
    let (mut shards, mut range) = (shards.clone(), range.clone());
    for (time, others) in holes.pieces().chain(holes.pieces().rev()) {
        if time.start < range.end + NEAR && range.start - NEAR < time.end {
            range = range.start.min(time.start)..range.end.max(time.end);
            shards = shards.union(others);
        }
    }
    (shards, range)
}

/// Returns the number of pairs, in shards times milliseconds.
fn size(pairs: &ShardTimes) -> u128 {
    let pieces = pairs.pieces();
    pieces
        .map(|(range, shards)| transfer_size::size(shards, &range))
        .sum()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use model::Shard;
    use proptest::prelude::*;

    use super::*;
    use crate::{Leave, Lifetime, missing, shard_times::tests::at};

    const NOW: i64 = 100_000;
    const N_COPIES: usize = 2;
    /// An ingester that was told to leave. It had all shards, until they moved to the three others.
    const LEAVING: NodeId = NodeId(4);

    /// Four shards, each stored by two of three ingesters, and before by [`LEAVING`].
    fn shards_of(node: NodeId) -> ShardSet {
        if node == LEAVING {
            return (0..4).map(Shard).collect();
        }
        let is_own = |shard: &Shard| {
            (0..N_COPIES as u32).any(|rank| (u32::from(shard.0) + rank) % 3 + 1 == node.0)
        };
        (0..4).map(Shard).filter(is_own).collect()
    }

    fn lifetimes() -> Vec<Lifetime> {
        let lost = Lifetime {
            node: NodeId(5),
            joined: at(40_000),
            ended: Some(at(60_000)),
            is_lost: true,
        };
        let members = [1, 2, 3, 4].map(|node| Lifetime {
            node: NodeId(node),
            joined: at(1000),
            ended: None,
            is_lost: false,
        });
        members.into_iter().chain([lost]).collect()
    }

    /// Four ingesters with holes of a shard and a range of seconds.
    fn cluster() -> impl Strategy<Value = BTreeMap<NodeId, Coverage>> {
        let holes = proptest::collection::vec((1..5_u32, 0..4_u16, 0..80_i64, 0..30_i64), 0..8);
        holes.prop_map(|holes| {
            let new = |node| {
                let rows = ShardTimes::of(shards_of(node), at(2000)..Timestamp::MAX);
                (
                    node,
                    Coverage {
                        rows,
                        watermark: at(NOW),
                        ..Coverage::default()
                    },
                )
            };
            let mut cluster: BTreeMap<_, _> = [1, 2, 3].map(|node| new(NodeId(node))).into();
            let had = (0..4).map(Shard).collect();
            let left = Coverage {
                rows: ShardTimes::of(had, at(2000)..at(90_000)),
                watermark: at(NOW),
                ..Coverage::default()
            };
            cluster.insert(LEAVING, left);
            for (node, shard, from, seconds) in holes {
                let coverage = cluster.get_mut(&NodeId(node)).unwrap();
                let range = at(from * 1000)..at((from + seconds) * 1000);
                coverage.rows.remove(&Shard(shard).into(), range);
            }
            cluster
        })
    }

    fn peers_of(me: NodeId, cluster: &BTreeMap<NodeId, Coverage>) -> Vec<Peer> {
        let peer = |(node, coverage): (&NodeId, &Coverage)| Peer {
            zone: String::new(),
            node: *node,
            coverage: coverage.clone(),
            confirmed: Timestamp::default(),
            is_staying: *node != LEAVING,
        };
        let others = cluster.iter().filter(|(node, _)| **node != me);
        others.map(peer).collect()
    }

    #[test]
    fn two_copies_in_one_zone_get_a_third_in_another() {
        let shards = ShardSet::from(Shard(0));
        let own = Coverage {
            watermark: at(NOW),
            ..Coverage::default()
        };
        let rows = ShardTimes::of(shards.clone(), Timestamp::MIN..Timestamp::MAX);
        let is_wanted = |[zone, theirs @ ..]: [&str; 3]| {
            let peers = theirs.map(|zone| Peer {
                node: NodeId(2),
                coverage: Coverage {
                    rows: rows.clone(),
                    ..own.clone()
                },
                confirmed: Timestamp::default(),
                is_staying: true,
                zone: zone.to_owned(),
            });
            let repair = Repair {
                me: NodeId(1),
                zone,
                own: &own,
                shards: &shards,
                postponed: &ShardTimes::new(),
                since: at(0),
                n_copies: 2,
                peers: &peers,
            };
            !repair.wanted().is_empty()
        };
        let cases = [
            ["b", "a", "a"],
            ["a", "a", "a"],
            ["c", "a", "b"],
            ["", "", ""],
        ];
        assert_eq!(cases.map(is_wanted), [true, false, false, false]);
    }

    #[test]
    fn rows_before_a_stalled_handover_are_copied_meanwhile() {
        let (me, shards) = (NodeId(1), ShardSet::from(Shard(0)));
        let own = Coverage {
            watermark: at(NOW),
            ..Coverage::default()
        };
        let theirs = Coverage {
            rows: ShardTimes::of(shards.clone(), at(0)..Timestamp::MAX),
            ..own.clone()
        };
        let repair = Repair {
            zone: "",
            me,
            own: &own,
            shards: &shards,
            postponed: &ShardTimes::of(shards.clone(), at(50_000)..Timestamp::MAX),
            since: at(0),
            n_copies: N_COPIES,
            peers: &peers_of(me, &[(NodeId(2), theirs)].into()),
        };
        assert_eq!(
            repair.next(&TransferSizes::default())[0].range,
            at(0)..at(50_000)
        );
    }

    /// Copies for `me` until nothing is left to copy, while the ingester `silent` does not answer. Returns the number of
    /// transfers.
    fn repair(
        cluster: &mut BTreeMap<NodeId, Coverage>,
        me: NodeId,
        silent: Option<NodeId>,
    ) -> usize {
        for n_transfers in 0..1000 {
            let mut peers = peers_of(me, cluster);
            peers.retain(|peer| Some(peer.node) != silent);
            let repair = Repair {
                zone: "",
                postponed: &ShardTimes::default(),
                me,
                own: &cluster[&me],
                shards: &shards_of(me),
                since: Timestamp::MIN,
                n_copies: N_COPIES,
                peers: &peers,
            };
            let Some(Transfer {
                from,
                shards,
                range,
            }) = repair.next(&TransferSizes::default()).pop()
            else {
                return n_transfers;
            };
            let theirs = cluster[&from].part(&shards, range.clone());
            let own = cluster.get_mut(&me).unwrap();
            own.add_transfer(from, &theirs, &shards, range);
            own.close(me, &lifetimes(), at(NOW));
        }
        panic!("the same rows are copied again and again");
    }

    proptest! {
            #[test]
            fn after_repair_one_ingester_may_leave_and_another_one_fail_without_a_hole(
                mut cluster in cluster(),
                before in proptest::collection::vec((1..5_u32, 1..5_u32), 0..6),
            ) {
                for me in [1, 2, 3] {
                    let own = cluster.get_mut(&NodeId(me)).unwrap();
                    own.close(NodeId(me), &lifetimes(), at(NOW));
                }
                for (me, silent) in before {
                    repair(&mut cluster, NodeId(me), Some(NodeId(silent)));
                }
                for _ in 0..2 {
                    for me in [1, 2, 3] {
                        repair(&mut cluster, NodeId(me), None);
                    }
                }
                let leave = Leave {
    doubts_retention: false,
                    me: LEAVING,
                    own: &cluster[&LEAVING],
                    until: at(NOW),
                    n_copies: N_COPIES,
                    peers: &peers_of(LEAVING, &cluster),
                };
                let stored: ShardSet = (0..4).map(Shard).collect();
                let stored = ShardTimes::of(stored, Timestamp::MIN..at(NOW));
                let uncopied = leave.uncopied().intersection(&stored);
                prop_assert!(uncopied.is_empty(), "{uncopied:?}");
                cluster.remove(&LEAVING);
                for failed in [1, 2, 3] {
                    let others = cluster.iter().filter(|(node, _)| node.0 != failed);
                    let answers: Vec<_> = others.map(|(node, coverage)| (*node, coverage)).collect();
                    let missing = missing(Timestamp::MIN..at(NOW), &answers, &lifetimes());
                    let holes = missing.silent.intersection(&stored);
                    prop_assert!(holes.is_empty(), "without {failed}: {holes:?}");
                }
            }
        }

    #[test]
    fn the_ragged_hole_of_a_restart_takes_one_transfer_from_each_peer() {
        // All have stopped and returned at slightly different times.
        let restarted = |(node, hole): (u32, Range<i64>)| {
            let mut rows = ShardTimes::of(shards_of(NodeId(node)), Timestamp::MIN..Timestamp::MAX);
            rows.remove(&ShardSet::ALL, at(hole.start)..at(hole.end));
            let coverage = Coverage {
                rows,
                watermark: at(NOW),
                ..Coverage::default()
            };
            (NodeId(node), coverage)
        };
        let holes = [
            (1, 70_047..88_000),
            (2, 70_048..87_000),
            (3, 70_100..87_240),
        ];
        let mut cluster = BTreeMap::from(holes.map(restarted));
        assert_eq!(repair(&mut cluster, NodeId(1), None), 2);
    }

    #[test]
    fn the_time_before_a_cluster_existed_takes_one_transfer_from_each_peer() {
        let evening = |node: u32, millis: i64| at(80_000_000 + i64::from(node) + millis);
        let new = |node| Coverage {
            rows: ShardTimes::of(ShardSet::ALL, evening(node, 0)..Timestamp::MAX),
            watermark: evening(node, 5000),
            beginning: crate::Beginning {
                first_day: Some(at(0)),
                ..Default::default()
            },
            ..Coverage::default()
        };
        let cluster = BTreeMap::from_iter((1..=100).map(|node| (NodeId(node), new(node))));
        let repair = Repair {
            me: NodeId(1),
            zone: "",
            own: &new(1),
            shards: &ShardSet::ALL,
            postponed: &ShardTimes::new(),
            since: Timestamp::MIN,
            n_copies: N_COPIES,
            peers: &peers_of(NodeId(1), &cluster),
        };
        let whole = |node| Transfer {
            from: NodeId(node),
            shards: ShardSet::ALL,
            range: Timestamp::MIN..evening(1, 0),
        };
        assert_eq!(
            repair.next(&TransferSizes::default()),
            Vec::from_iter((2..=100).map(whole))
        );
    }

    #[test]
    fn a_new_ingester_copies_the_newest_rows_first_and_history_that_others_hold_twice_stays() {
        let mut cluster = BTreeMap::new();
        let full = |node: u32| {
            let rows = ShardTimes::of(shards_of(NodeId(node)), at(2000)..Timestamp::MAX);
            Coverage {
                rows,
                watermark: at(NOW),
                ..Coverage::default()
            }
        };
        cluster.extend([(
            NodeId(1),
            Coverage {
                watermark: at(NOW),
                ..Coverage::default()
            },
        )]);
        cluster.extend([2, 3].map(|node| (NodeId(node), full(node))));
        assert!(repair(&mut cluster, NodeId(1), None) > 0);
        assert_eq!(
            cluster[&NodeId(1)].rows.at(at(30_000)),
            shards_of(NodeId(1))
        );
        assert_eq!(repair(&mut cluster, NodeId(1), None), 0);
    }
}
