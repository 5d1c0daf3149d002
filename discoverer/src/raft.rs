//! The Raft group of the discoverers. This is the only module that uses openraft.
//!
//! ```text
//!              ┌─────────── Group ───────────┐
//! Command ──>  │ log ── state machine ── State │ ──> watch channels of State and Leadership
//!              └──┬───────────────────────┬──┘
//!          store (families raft-*)    network (gRPC service Raft)
//! ```
//!
//! Messages of openraft travel as bytes inside our own messages. The rest of the crate uses
//! [`Command`](crate::state::Command), [`Outcome`](crate::state::Outcome) and [`State`](crate::state::State).
mod codec;
mod election;
mod group;
mod leadership;
mod log;
mod machine;
mod network;
mod newcomer;
mod recorded;
mod server;
mod types;
mod voters;

pub use group::{Group, GroupError, WriteError};
pub use leadership::Leadership;
pub use log::LOG as STORE_FAMILY;
pub(crate) use recorded::has_configuration;
pub use types::Peer;

#[cfg(test)]
mod tests;
