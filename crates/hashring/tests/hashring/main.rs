//! Placement of shards and their replicas.
mod place;
mod replicas;
