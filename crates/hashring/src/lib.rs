//! Assigns shards to ingesters, deterministically and without IO.
//!
//! ```text
//! members, replication factor -> Topology ─┐
//!                                          ├─ place ─> ShardMap ── encode ─> Raft log, members
//! previous ShardMap ───────────────────────┘
//!
//! ShardMap, members without a lease -> Replicas: who stores new rows
//! ```
//!
//! Each shard has an owner at every rank from 0 to the replication factor, exclusive. A consistent-hash [`ring`]
//! orders the members by preference for each pair of shard and rank, and each member owns a share of the pairs in
//! proportion to its weight.
//!
//! [`place`] changes as little as possible. A member that joins takes over pairs, and a member that leaves hands over
//! its own; no other pair moves. An unhealthy member remains an owner, and the map does not change. Meanwhile stand-ins
//! store the new rows of its shards: see [`Replicas`].
//!
//! With two copies and more than five members, each member shares shards with only a few others, at the price of some more moves: see [`pairs`].

mod codec;
mod map;
mod neighbours;
mod pairs;
mod place;
mod rebalance;
mod replicas;
mod ring;
mod scrapers;
mod share;
mod topology;

pub use codec::DecodeError;
pub use map::{Move, ShardMap};
pub use place::place;
pub use rebalance::rebalance;
pub use replicas::Replicas;
pub use scrapers::{MIN_SHARED_INTERVAL, RELAY_RANK};
pub use topology::{Health, Member, Topology};
