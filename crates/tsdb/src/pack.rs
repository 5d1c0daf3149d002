//! Packs: the merged rows of some shards and slots as one object, ordered by metric, so that a query downloads a few ranges of it.
//!
//! ```text
//! metric | metric | … | times of summaries | times | rows | directory | trailer
//! metric: chunks | summaries | index
//! ```
//!
//! [`Tsdb::pack`](crate::Tsdb::pack) writes one. [`PackRead`] reads from several without any IO: it names the ranges that it lacks.
//! `docs/internals/packs.md` has the format.
mod compare;
mod copy;
mod directory;
mod gathered;
mod index;
mod page;
mod parts;
mod read;
mod selected;
mod writer;

use std::ops::{Range, RangeInclusive};

use model::{Shard, TimeRange};

pub(crate) use self::writer::Packer;
pub use self::{
    compare::{Digests, LackingRow, Tolerance},
    directory::Directory,
    read::PackRead,
};
use crate::codec::DecodeError;

/// The version of the format that this release writes.
pub const PACK_FORMAT: u8 = 1;

/// The rows that a pack has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scope {
    /// Their slots.
    pub slots: TimeRange,
    /// The shards of their groups.
    pub shards: RangeInclusive<Shard>,
}

/// Why a pack cannot be read, or not yet.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    /// The caller has to download these bytes, and then repeat its call.
    #[error("{} ranges of it are not downloaded", .0.len())]
    Lacks(Vec<Range<u64>>),
    /// The object is no intact pack.
    #[error("it is damaged")]
    Damaged(#[from] DecodeError),
    /// A later release wrote it.
    #[error("its format is {0}, this release knows {PACK_FORMAT}: upgrade Pleiades")]
    NewerFormat(u8),
}

/// The obstacles of a read, each with the index of its pack.
pub type Obstacles = Vec<(usize, Obstacle)>;

const fn damaged(what: &'static str) -> DecodeError {
    DecodeError { offset: 0, what }
}

#[cfg(test)]
mod tests;
