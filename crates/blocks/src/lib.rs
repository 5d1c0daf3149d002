//! Reads and writes the blocks of Prometheus' storage, which Thanos, Mimir and Cortex also write.
//!
//! ```text
//! index: symbols and series -> references -> files of chunks -> samples, less those of the tombstones
//! ```
//!
//! A reader keeps only the symbols and the tombstones in memory. Source: Prometheus, `tsdb/docs/format`, and the readers in `tsdb` where they differ.
mod bits;
mod chunk;
mod file;
mod histograms;
mod index;
#[cfg(test)]
mod tests;
mod tombstones;
mod writer;

pub use self::{
    chunk::{Chunks, decode_chunk},
    file::Source,
    index::{ChunkRef, Index, IndexedSeries},
    tombstones::Tombstones,
    writer::{BlockWriter, CreateFile},
};

/// Why a part of a block cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum BlockError {
    /// The bytes contradict the format.
    #[error("{0}")]
    Damaged(&'static str),
    /// A version or an encoding has a number that this release does not know.
    #[error("unknown {0} {1}")]
    Unknown(&'static str, i64),
    /// Reading a file has failed.
    #[error(transparent)]
    Io(#[from] std::io::Error),
}

impl From<column::DecodeError> for BlockError {
    fn from(error: column::DecodeError) -> Self {
        Self::Damaged(error.what)
    }
}

const TRUNCATED: BlockError = BlockError::Damaged("the data ends too early");
