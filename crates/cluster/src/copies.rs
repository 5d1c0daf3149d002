//! Whether the shards have the copies that they should have.
use std::sync::Arc;

use hashring::{Replicas, ShardMap};
use model::N_SHARDS;
use proto::v1;

use crate::ring_members;

/// Returns the number of shards with fewer than `n_copies` complete copies: an owner has no lease, is still copying, or does not
/// exist. A shard counts once for each owner that copies it, so that the result may be too high, but not too low.
pub fn n_underreplicated(replicas: &Replicas, loads: &[v1::MemberLoad], n_copies: usize) -> usize {
    let n_lacking: u64 = loads.iter().map(|load| load.n_lacking_shards).sum();
    (replicas.n_short_of(n_copies) + n_lacking as usize).min(N_SHARDS)
}

/// Returns [`n_underreplicated`] for a state from the leader, whose current shard map is `map`.
pub fn n_underreplicated_in(state: &v1::ClusterState, map: ShardMap) -> usize {
    let replicas = Replicas::new(Arc::new(map), ring_members(&state.members));
    n_underreplicated(&replicas, &state.loads, state.replication_factor as usize)
}
