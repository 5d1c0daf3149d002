//! The members that store new rows of each shard.
use std::{collections::BTreeSet, sync::Arc};

use model::{NodeId, Shard};

use crate::{Health, Member, ShardMap, ring::Ring, scrapers::Zones};

/// The replicas of each shard: its owners, then a stand-in for each owner that is unhealthy.
///
/// A stand-in is the next active candidate on the ring, in another zone than the other replicas if there is one.
/// Whoever knows the same map and members finds the same stand-ins, so that nobody has to announce them.
#[derive(Clone, Debug, Default)]
pub struct Replicas {
    map: Arc<ShardMap>,
    members: Vec<Member>,
    /// The members of the map that are unhealthy or unknown.
    away: Vec<NodeId>,
    /// Sorted by shard, then in the order of the owners.
    stand_ins: Vec<(Shard, NodeId)>,
    pub(crate) zones: Zones,
}

impl Replicas {
    /// Returns the replicas for `map` and the state of its `members`.
    pub fn new(map: Arc<ShardMap>, members: Vec<Member>) -> Self {
        let is_healthy = |node: &NodeId| {
            let mut healthy = members.iter().filter(|m| m.health != Health::Unhealthy);
            healthy.any(|m| m.node == *node)
        };
        let away: Vec<NodeId> = (map.members().iter().copied())
            .filter(|node| !is_healthy(node))
            .collect();
        let stand_ins = if away.is_empty() {
            Vec::new()
        } else {
            stand_ins(&map, &members, &away)
        };
        Self {
            zones: Zones::new(&members),
            map,
            members,
            away,
            stand_ins,
        }
    }

    /// Returns the replicas for `map` and `members`: `self` if nothing has changed.
    #[must_use]
    pub fn updated(self: &Arc<Self>, map: Arc<ShardMap>, members: Vec<Member>) -> Arc<Self> {
        if (&self.map, &self.members) == (&map, &members) {
            Arc::clone(self)
        } else {
            Arc::new(Self::new(map, members))
        }
    }

    /// Returns the map that names the owners.
    pub fn map(&self) -> &Arc<ShardMap> {
        &self.map
    }

    /// Returns the replicas of `shard`, sorted by rank. Some of the owners may be unhealthy.
    pub fn of(&self, shard: Shard) -> impl Iterator<Item = NodeId> + Clone {
        self.map.owners(shard).chain(self.stand_ins(shard))
    }

    /// Returns the replicas of `shard` that are not unhealthy, sorted by rank.
    pub fn healthy(&self, shard: Shard) -> impl Iterator<Item = NodeId> + Clone {
        let owners = self.map.owners(shard);
        owners
            .filter(move |node| !self.away.contains(node))
            .chain(self.stand_ins(shard))
    }

    /// Returns the members that are not unhealthy, including those that leave.
    pub fn healthy_members(&self) -> impl Iterator<Item = NodeId> {
        let healthy = self
            .members
            .iter()
            .filter(|m| m.health != Health::Unhealthy);
        healthy.map(|member| member.node)
    }

    /// Returns the rank of `node` among the replicas of `shard`.
    pub fn rank(&self, shard: Shard, node: NodeId) -> Option<u8> {
        let rank = self.of(shard).position(|replica| replica == node);
        rank.map(|rank| rank as u8)
    }

    /// Returns the shards of which `node` is a replica.
    pub fn shards_of(&self, node: NodeId) -> impl Iterator<Item = Shard> {
        Shard::all().filter(move |shard| self.of(*shard).any(|replica| replica == node))
    }

    /// Returns the number of shards with fewer than `n_copies` healthy owners. Stand-ins do not count, since they lack older rows.
    pub fn n_short_of(&self, n_copies: usize) -> usize {
        if self.map.members().is_empty() {
            return 0;
        }
        let is_short = |shard: &Shard| {
            let owners = self.map.owners(*shard);
            owners.filter(|node| !self.away.contains(node)).count() < n_copies
        };
        Shard::all().filter(is_short).count()
    }

    /// Returns the number of shards whose owners are in fewer zones than the members of the map allow.
    pub fn n_crowded(&self) -> usize {
        let members = self.map.members().iter();
        let n_zones = BTreeSet::from_iter(members.map(|node| self.zone(*node))).len();
        if n_zones < 2 {
            return 0;
        }
        let is_crowded = |shard: &Shard| {
            let zones = self.map.owners(*shard).map(|node| self.zone(node));
            BTreeSet::from_iter(zones).len() < n_zones.min(self.map.n_replicas)
        };
        Shard::all().filter(is_crowded).count()
    }

    fn stand_ins(&self, shard: Shard) -> impl Iterator<Item = NodeId> + Clone {
        let first = self.stand_ins.partition_point(|(s, _)| *s < shard);
        self.stand_ins[first..]
            .iter()
            .take_while(move |(s, _)| *s == shard)
            .map(|(_, node)| *node)
    }
}

/// Returns a stand-in for each owner in `away`, as far as there are enough active members in the map.
fn stand_ins(map: &ShardMap, members: &[Member], away: &[NodeId]) -> Vec<(Shard, NodeId)> {
    let zone = |node: NodeId| members.iter().find(|m| m.node == node).map(|m| &*m.zone);
    let candidates: Vec<Member> = (members.iter())
        .filter(|m| m.health == Health::Active && map.members().contains(&m.node))
        .cloned()
        .collect();
    let zones: BTreeSet<Option<&str>> = candidates.iter().map(|m| Some(&*m.zone)).collect();
    let ring = Ring::new(&candidates);
    let mut stand_ins = Vec::new();
    let mut acting: Vec<(NodeId, Option<&str>)> = Vec::new();
    for shard in Shard::all() {
        let owners = map.owners(shard);
        acting.clear();
        acting
            .extend((owners.clone().filter(|n| !away.contains(n))).map(|node| (node, zone(node))));
        for (rank, _) in owners.enumerate().filter(|(_, n)| away.contains(n)) {
            let is_free = |zone: &Option<&str>| acting.iter().all(|(_, other)| other != zone);
            let has_free_zone = zones.iter().any(is_free);
            let stand_in = (ring.candidates(shard, rank))
                .map(|idx| (candidates[idx].node, Some(&*candidates[idx].zone)))
                .find(|(node, zone)| {
                    let is_acting = acting.iter().any(|(other, _)| other == node);
                    !is_acting && (!has_free_zone || is_free(zone))
                });
            if let Some(found) = stand_in {
                acting.push(found);
                stand_ins.push((shard, found.0));
            }
        }
    }
    stand_ins
}
