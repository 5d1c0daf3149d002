//! Who scrapes a target, and who takes over.
use std::collections::{BTreeMap, BTreeSet};

use model::{GroupKey, Millis, NodeId, Shard};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::{Health, Member, Replicas};

/// Every replica scrapes targets with a shorter interval by itself, since a takeover would come too late.
pub const MIN_SHARED_INTERVAL: Millis = Millis::from_seconds(5);
/// The rank of a relay: an ingester that scrapes a target for replicas in other zones, and stores nothing of it.
pub const RELAY_RANK: u8 = u8::MAX - 1;
/// Shards that are equal modulo this number have the same relays.
const N_BUCKETS: usize = 4096;

/// The zones of the members.
#[derive(Clone, Debug, Default)]
pub(crate) struct Zones {
    by_node: BTreeMap<NodeId, String>,
    active: BTreeSet<NodeId>,
    /// For each zone with an active member, the relay of each bucket. Empty if all members are in one zone.
    pub(crate) relays: BTreeMap<String, Vec<NodeId>>,
}

impl Zones {
    pub(crate) fn new(members: &[Member]) -> Self {
        let zones: BTreeSet<&str> = members.iter().map(|m| &*m.zone).collect();
        let relays = |zone: &&str| {
            let is_candidate = |m: &&Member| m.zone == *zone && m.health == Health::Active;
            let nodes: Vec<_> = members
                .iter()
                .filter(is_candidate)
                .map(|m| m.node)
                .collect();
            let relay = |bucket| nodes.iter().copied().min_by_key(|node| hash(bucket, *node));
            let relays = (0..N_BUCKETS as u64).map(relay).collect::<Option<_>>()?;
            Some(((*zone).to_owned(), relays))
        };
        let named = zones
            .iter()
            .filter(|zone| zones.len() > 1 && !zone.is_empty());
        Self {
            by_node: members.iter().map(|m| (m.node, m.zone.clone())).collect(),
            active: members
                .iter()
                .filter(|m| m.health == Health::Active)
                .map(|m| m.node)
                .collect(),
            relays: named.filter_map(relays).collect(),
        }
    }
}

impl Replicas {
    /// Returns the zone of `node`, or the empty string.
    pub fn zone(&self, node: NodeId) -> &str {
        self.zones.by_node.get(&node).map_or("", String::as_str)
    }

    /// Returns the relay for the targets of `shard` in `zone`. `None` if that zone has a healthy replica, or no active member.
    pub fn relay(&self, shard: Shard, zone: &str) -> Option<NodeId> {
        let relay = self.zones.relays.get(zone)?[shard.index() % N_BUCKETS];
        let has_replica = self.healthy(shard).any(|node| self.zone(node) == zone);
        let fits = |node| self.zone(node) == zone && self.zones.active.contains(&node);
        (!has_replica).then(|| {
            self.neighbours
                .choose(shard, self.map().owners(shard), fits)
                .unwrap_or(relay)
        })
    }

    /// Returns the shards for which `node` is the relay of its zone.
    pub fn relayed_by(&self, node: NodeId) -> impl Iterator<Item = Shard> {
        let (zone, is_near) = (self.zone(node), self.is_near(node));
        let mut shards = Vec::new();
        if self.zones.relays.contains_key(zone) {
            shards.extend(
                Shard::all()
                    .filter(|shard| is_near(*shard) && self.relay(*shard, zone) == Some(node)),
            );
        }
        shards.into_iter()
    }

    /// Returns the ingesters that may scrape the target `key` in `zone`. The first one does, and the others take over in this order.
    ///
    /// The order of two members does not depend on the shard map, so that it is the same for members that know different maps.
    pub fn scrapers(&self, key: GroupKey, zone: &str) -> Vec<NodeId> {
        let shard = key.shard();
        let mut nodes: Vec<_> = self.healthy(shard).chain(self.relay(shard, zone)).collect();
        let is_near = |node| !zone.is_empty() && self.zone(node) == zone;
        nodes.sort_by_key(|node| (!is_near(*node), hash(key.0, *node)));
        nodes
    }
}

pub(crate) fn hash(item: u64, node: NodeId) -> u64 {
    xxh3_64_with_seed(&item.to_le_bytes(), u64::from(node.0))
}
