//! Compacts, seals, indexes and drops what is stored, and describes it.
mod active;
mod archived;
pub(super) mod compact;
pub(super) mod days;
pub(super) mod estimate;
pub(super) mod evict;
pub(super) mod indexer;
pub(super) mod maintain;
pub(super) mod retention;
pub(super) mod seal;
pub(super) mod stats;
pub(super) mod verify;
