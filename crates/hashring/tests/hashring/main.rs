//! Placement of shards and their replicas.
mod neighbours;
mod place;
mod replicas;
