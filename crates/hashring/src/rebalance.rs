//! Moves shards away from members with a high load.
use std::cmp::Reverse;

use model::{N_SHARDS, Shard};

use crate::{ShardMap, Topology, neighbours::Neighbours, place::Placement};

/// The maximum percentage of all pairs of shard and rank that move at a time.
const MAX_MOVED_PERCENT: usize = 1;
/// A member is overloaded if its load exceeds this percentage of its share.
const OVERLOAD_PERCENT: u64 = 125;
/// A neighbour receives shards up to this percentage of its share, and any other member up to its share.
const NEIGHBOUR_PERCENT: u64 = 110;

/// Returns a map in which overloaded members have handed some of their shards to the members with the most capacity.
///
/// `load` is the number of series of each of the [`N_SHARDS`] shards. At most one percent of the pairs moves, so the
/// caller should repeat the call after the moves are complete. If nothing can be improved, the map remains the same.
pub fn rebalance(topology: &Topology, map: &ShardMap, load: &[u64]) -> ShardMap {
    debug_assert_eq!(load.len(), N_SHARDS);
    let mut placement = Placement::from_previous(topology, map);
    let n_replicas = placement.n_replicas;
    let n_members = topology.members().len();
    let mut loads = vec![0_u64; n_members];
    let mut pairs: Vec<(Shard, usize)> = Vec::new();
    for (shard, rank) in Shard::all().flat_map(|shard| (0..n_replicas).map(move |r| (shard, r))) {
        if let Some(owner) = placement.owner(shard, rank) {
            loads[owner] += load[shard.index()];
            pairs.push((shard, rank));
        }
    }
    let total: u64 = loads.iter().sum();
    let fair_loads: Vec<u64> = (placement.shares.iter())
        .map(|&share| (u128::from(total) * share as u128 / N_SHARDS as u128) as u64)
        .collect();
    pairs.retain(|(shard, _)| load[shard.index()] > 0);
    pairs.sort_by_key(|(shard, _)| Reverse(load[shard.index()]));
    let mut remaining_moves = n_replicas * N_SHARDS * MAX_MOVED_PERCENT / 100;
    let neighbours = Neighbours::new(map);
    for (shard, rank) in pairs {
        let shard_load = load[shard.index()];
        let Some(owner) = placement.owner(shard, rank) else {
            continue;
        };
        if remaining_moves == 0 || loads[owner] * 100 <= fair_loads[owner] * OVERLOAD_PERCENT {
            continue;
        }
        let node = |member: usize| topology.members()[member].node;
        let partners = (0..n_replicas)
            .filter(|other| *other != rank)
            .filter_map(|other| placement.owner(shard, other));
        let near = Vec::from_iter(neighbours.of(partners.map(node)));
        let receiver = (placement.ring.candidates(shard, rank))
            .filter(|&c| {
                let percent = if near.contains(&node(c)) {
                    NEIGHBOUR_PERCENT
                } else {
                    100
                };
                placement.is_active(c)
                    && (loads[c] + shard_load) * 100 <= fair_loads[c] * percent
                    && placement.fits(shard, rank, c)
            })
            .max_by_key(|&c| {
                (
                    near.contains(&node(c)),
                    fair_loads[c].cast_signed() - loads[c].cast_signed(),
                )
            });
        if let Some(receiver) = receiver {
            placement.set(shard, rank, receiver);
            loads[owner] -= shard_load;
            loads[receiver] += shard_load;
            remaining_moves -= 1;
        }
    }
    placement.into_map()
}
