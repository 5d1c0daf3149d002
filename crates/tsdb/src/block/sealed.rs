//! What the head of a sealed block has in addition.
//!
//! ```text
//! columns per chunk uvarint | samples uvarint | digest u64 LE | bytes: first row of each column: times, last row of each column: times
//! ```
use model::TimeRange;

use super::{CHUNK, PackedRows};
use crate::{
    codec::{DecodeError, Reader, put_bytes, put_uvarint, times},
    record::MAX_ORDINALS,
    table::Column,
};

/// The number of samples at which a chunk is complete. A query reads and checks whole chunks.
const CHUNK_SAMPLES: usize = 96 << 10;
/// How many times smaller the chunks of a group with many timelines are.
const MAX_SHRINKING: usize = 6;

/// The part of a head that only sealed blocks have.
#[derive(Clone, Debug)]
pub(crate) struct SealedHead {
    pub(crate) rows: PackedRows,
    pub(super) chunk_len: usize,
    pub(crate) n_samples: u64,
    /// The sum of the hashes of all samples of a pushed group.
    pub(crate) digest: u64,
    /// The encoded first and last rows of the columns.
    lifetimes: Vec<u8>,
}

impl SealedHead {
    /// Begins the head of a block with at most `n_columns` columns.
    pub(super) fn new(rows: PackedRows, n_columns: usize, n_timelines: usize) -> Self {
        // A query for a metric reads a chunk of each timeline.
        let chunk_len =
            (CHUNK_SAMPLES / n_timelines.min(MAX_SHRINKING) / rows.len()).clamp(1, CHUNK);
        Self {
            chunk_len: chunk_len.max(n_columns.div_ceil(u16::MAX.into())),
            rows,
            n_samples: 0,
            digest: 0,
            lifetimes: Vec::new(),
        }
    }

    /// Returns the first and the last row of `column`.
    pub(super) fn lifetime(column: &Column) -> (i64, i64) {
        let row = |row: Option<u32>| row.map_or(0, i64::from);
        (row(column.rows.get(0)), row(column.rows.last()))
    }

    /// Appends all but the rows. `lifetimes` has an entry for each column.
    pub(super) fn encode(&self, dst: &mut Vec<u8>, lifetimes: &[(i64, i64)]) {
        put_uvarint(dst, self.chunk_len as u64);
        put_uvarint(dst, self.n_samples);
        dst.extend(self.digest.to_le_bytes());
        let (mut bytes, (first, last)): (_, (Vec<_>, Vec<_>)) =
            (Vec::new(), lifetimes.iter().copied().unzip());
        if !lifetimes.is_empty() {
            times::encode(&mut bytes, &first);
            times::encode(&mut bytes, &last);
        }
        put_bytes(dst, &bytes);
    }

    pub(super) fn decode(rows: PackedRows, reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            rows,
            chunk_len: reader.count(MAX_ORDINALS)?.max(1),
            n_samples: reader.uvarint()?,
            digest: reader.u64_le()?,
            lifetimes: reader.bytes()?.to_vec(),
        })
    }

    /// Returns the range from the first to the last slot of each of the `n_columns` columns, unless they are damaged.
    pub(crate) fn lifetimes(&self, n_columns: usize) -> Option<Vec<TimeRange>> {
        if n_columns == 0 {
            return Some(Vec::new());
        }
        let reader = &mut Reader::new(&self.lifetimes);
        let first = times::decode(reader, n_columns).ok()?;
        let last = times::decode(reader, n_columns).ok()?;
        let row = |row: i64| usize::try_from(row).ok().filter(|r| *r < self.rows.len());
        let slots = |(first, last)| Some(self.rows.slots_of(row(first)?, row(last)?));
        first.into_iter().zip(last).map(slots).collect()
    }
}
