//! The members that store new rows of each shard.
use std::{cell::LazyCell, collections::BTreeSet, sync::Arc};

use model::{NodeId, Shard};

use crate::{Health, Member, ShardMap, neighbours::Neighbours, ring::Ring, scrapers::Zones};

/// The replicas of each shard: its owners, then a stand-in for each owner that is unhealthy.
///
/// A stand-in is an active neighbour of the other replica, or else the next active candidate on the ring. It is in another zone than the other replicas if there is one.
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
    pub(crate) neighbours: Neighbours,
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
        let neighbours = Neighbours::new(&map);
        let stand_ins = if away.is_empty() {
            Vec::new()
        } else {
            stand_ins(&map, &members, &away, &neighbours)
        };
        Self {
            zones: Zones::new(&members),
            map,
            members,
            away,
            stand_ins,
            neighbours,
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
        let own = self.map.members.binary_search(&node).ok();
        let places = self
            .map
            .owners
            .iter()
            .enumerate()
            .filter(|(_, index)| Some(usize::from(**index)) == own);
        let owned = places.map(|(place, _)| Shard((place / self.map.n_replicas) as u16));
        let standing_in = self.stand_ins.iter().filter(|(_, other)| *other == node);
        let mut shards = Vec::from_iter(owned.chain(standing_in.map(|(shard, _)| *shard)));
        shards.sort();
        shards.into_iter()
    }

    /// Returns true if all members are active and own shards.
    pub fn is_settled(&self) -> bool {
        self.members.len() == self.map.members().len()
            && self.members.iter().all(|m| m.health == Health::Active)
    }

    /// Returns a test for the shards that `node` owns or relays, or may get when one other member fails.
    pub fn is_near(&self, node: NodeId) -> impl Fn(Shard) -> bool {
        let near = Vec::from_iter(self.neighbours.of([node]));
        let far_relays = self.zones.relays.get(self.zone(node));
        move |shard| {
            near.is_empty()
                || self.map.owners(shard).any(|owner| near.contains(&owner))
                || far_relays.is_some_and(|relays| relays[shard.index() % relays.len()] == node)
        }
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
fn stand_ins(
    map: &ShardMap,
    members: &[Member],
    away: &[NodeId],
    neighbours: &Neighbours,
) -> Vec<(Shard, NodeId)> {
    let candidates: Vec<Member> = (members.iter())
        .filter(|m| m.health == Health::Active && map.members().contains(&m.node))
        .cloned()
        .collect();
    let ring = LazyCell::new(|| Ring::new(&candidates));

    // Every member runs this loop for each change of any other, so it looks members up by their index in the map.
    let places = Vec::from_iter(map.members().iter().map(|&node| {
        let zone = members.iter().find(|m| m.node == node).map(|m| &m.zone);
        Place {
            node,
            zone: members.iter().position(|m| Some(&m.zone) == zone),
            is_away: away.contains(&node),
            is_candidate: candidates.iter().any(|m| m.node == node),
        }
    }));
    let place_of = |node: NodeId| &places[map.members().partition_point(|other| *other < node)];
    let zones = BTreeSet::from_iter(candidates.iter().map(|m| place_of(m.node).zone));

    let (mut stand_ins, mut acting) = (Vec::new(), Vec::<&Place>::new());
    for (shard, indexes) in Shard::all().zip(map.owners.chunks_exact(map.n_replicas)) {
        let owners = indexes.iter().map(|index| &places[usize::from(*index)]);
        acting.clear();
        acting.extend(owners.clone().filter(|owner| !owner.is_away));
        for (rank, _) in owners.enumerate().filter(|(_, owner)| owner.is_away) {
            let is_free = |zone: &Option<usize>| acting.iter().all(|other| other.zone != *zone);
            let has_free_zone = zones.iter().any(is_free);
            let fits = |node: NodeId| {
                let place = place_of(node);
                place.is_candidate
                    && acting.iter().all(|other| other.node != node)
                    && (!has_free_zone || is_free(&place.zone))
            };
            let near = neighbours.choose(shard, acting.iter().map(|place| place.node), fits);
            let any = || {
                ring.candidates(shard, rank)
                    .map(|idx| candidates[idx].node)
                    .find(|node| fits(*node))
            };
            if let Some(found) = near.or_else(any) {
                acting.push(place_of(found));
                stand_ins.push((shard, found));
            }
        }
    }
    stand_ins
}

/// What the choice of stand-ins needs to know of a member of the map.
struct Place {
    node: NodeId,
    /// The same for members of one zone.
    zone: Option<usize>,
    is_away: bool,
    is_candidate: bool,
}
