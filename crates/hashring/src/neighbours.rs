//! The members that share shards with each member. Stand-ins, relays and rebalancing prefer them, so that few new links arise.
use std::collections::BTreeMap;

use model::{NodeId, Shard};

use crate::ShardMap;

/// The neighbours of each member. Empty unless the map [has few](ShardMap::has_few_neighbours).
#[derive(Clone, Debug, Default)]
pub(crate) struct Neighbours(BTreeMap<NodeId, Vec<NodeId>>);

impl Neighbours {
    pub(crate) fn new(map: &ShardMap) -> Self {
        if !map.has_few_neighbours() {
            return Self::default();
        }
        let mut all = vec![Vec::new(); map.members.len()];
        for pair in map.owners.chunks_exact(2) {
            let [a, b] = [pair[0], pair[1]].map(usize::from);
            if !all[a].contains(&map.members[b]) {
                all[a].push(map.members[b]);
                all[b].push(map.members[a]);
            }
        }
        Self(map.members.iter().copied().zip(all).collect())
    }

    /// Iterates over the neighbours of all `nodes`.
    pub(crate) fn of(
        &self,
        nodes: impl IntoIterator<Item = NodeId>,
    ) -> impl Iterator<Item = NodeId> {
        nodes
            .into_iter()
            .filter_map(|node| self.0.get(&node))
            .flatten()
            .copied()
    }

    /// Returns the neighbour of `nodes` that `fits` and comes first for `shard`, by rendezvous hashing.
    pub(crate) fn choose(
        &self,
        shard: Shard,
        nodes: impl Iterator<Item = NodeId>,
        fits: impl Fn(NodeId) -> bool,
    ) -> Option<NodeId> {
        self.of(nodes)
            .filter(|node| fits(*node))
            .min_by_key(|node| crate::scrapers::hash(shard.0.into(), *node))
    }
}
