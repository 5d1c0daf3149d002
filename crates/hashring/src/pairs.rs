//! Places two copies so that each member shares shards with only about five others, its **neighbours**.
//!
//! ```text
//! previous map -> which pairs of members share shards -> how many each pair has -> which ones
//!                 └─ graph ─────────────────────────────────────────────────────┘  └─ moves ─┘
//! ```
//!
//! Source: Cidon et al., "Copysets: Reducing the Frequency of Data Loss in Cloud Storage" (2013).
mod graph;
mod moves;

use std::collections::BTreeMap;

use model::{N_SHARDS, Shard};

use self::{
    graph::Graph,
    moves::{Lot, Moves},
};
use crate::{Health, ShardMap, Topology};

/// The number of neighbours of a member with an average share. Up to this many members, all share shards with each other.
pub(crate) const N_NEIGHBOURS: usize = 5;

/// The indexes of two members that own the same shards, ascending.
type Pair = [usize; 2];

/// Returns the map with few neighbours that differs little from `previous`.
pub(crate) fn place(topology: &Topology, previous: &ShardMap) -> ShardMap {
    let members = topology.members();
    let nodes = Vec::from_iter(members.iter().map(|member| member.node));
    let index_of = |node| nodes.binary_search(&node).ok();
    let mut by_owners = BTreeMap::<Vec<usize>, Vec<Shard>>::new();
    for shard in Shard::all() {
        let mut owners = Vec::from_iter(previous.owners(shard).filter_map(index_of));
        owners.sort_unstable();
        by_owners.entry(owners).or_default().push(shard);
    }

    let mut graph = Graph::new(topology);
    let as_pair = |owners: &[usize]| {
        Pair::try_from(owners)
            .ok()
            .filter(|pair| graph.allows(*pair))
    };
    let old_pairs = Vec::from_iter(
        by_owners
            .iter()
            .filter_map(|(owners, shards)| Some((as_pair(owners)?, shards.len()))),
    );
    if previous.has_few_neighbours()
        && previous.members == nodes
        && old_pairs.len() == by_owners.len()
    {
        return previous.clone();
    }
    graph.keep_largest(old_pairs);
    graph.complete();

    let lot = |(owners, shards): (Vec<usize>, Vec<Shard>)| {
        let is_healthy = |owner: &usize| members[*owner].health == Health::Active;
        let anchors = owners.iter().copied().filter(is_healthy).collect();
        Lot {
            owners,
            anchors,
            shards,
        }
    };
    let is_growing = nodes.iter().any(|node| !previous.members.contains(node));
    let lots = by_owners.into_iter().map(lot).collect();

    let mut owners = vec![0; 2 * N_SHARDS];
    for (shard, [a, b]) in Moves::new(graph.sizes(), lots, nodes.len(), is_growing).run() {
        // An owner that stays keeps its rank.
        let rank_of = |member: usize| {
            previous
                .owners(shard)
                .position(|node| node == nodes[member])
        };
        let rank_of_a = match (rank_of(a), rank_of(b)) {
            (Some(rank @ 0..2), _) => rank,
            (_, Some(rank @ 0..2)) => 1 - rank,
            _ => shard.index() % 2,
        };
        owners[2 * shard.index() + rank_of_a] = a as u16;
        owners[2 * shard.index() + 1 - rank_of_a] = b as u16;
    }
    ShardMap {
        members: nodes,
        n_replicas: 2,
        owners,
        has_few_neighbours: true,
    }
}
