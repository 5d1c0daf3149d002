//! Reads a few columns of floats from a block, without a header for each row and without an allocation for each column.
use std::{borrow::Cow, ops::Range};

use model::{Presence, TimeRange, Timestamp};
use smallvec::SmallVec;

use super::{
    BlockHead,
    chain::{Chain, ChainBuffers},
    open,
};
use crate::codec::{Reader, extras::EncodedExtras};

/// A block whose times ascend, and the rows that are read of it.
#[derive(Debug)]
pub(crate) struct FloatBlock<'h> {
    /// It may lack its rows.
    pub(crate) head: Cow<'h, BlockHead>,
    pub(crate) rows: RowWindow,
}

/// The number of rows in a block, and those that are read.
#[derive(Debug)]
pub(crate) struct RowWindow {
    pub(super) n_rows: usize,
    pub(super) window: Range<usize>,
}

/// The encoded columns of a chunk or a head.
pub(crate) struct Columns<'c> {
    bodies: Reader<'c>,
    ordinals: &'c [u32],
}

/// The samples of a column in the rows that are read.
pub(crate) struct FloatColumn<'c> {
    pub(crate) ordinal: u32,
    pub(crate) rows: Presence,
    /// The first row that is read.
    pub(crate) first_row: usize,
    pub(crate) values: &'c [f64],
    /// Histograms or start timestamps.
    pub(crate) extras: Option<EncodedExtras<'c>>,
}

impl<'h> FloatBlock<'h> {
    /// Decodes the `stored` head, and appends its times in `range` to `times`. Returns `None` if it is damaged, or if its times do not ascend.
    pub(crate) fn decode(
        stored: &[u8],
        range: TimeRange,
        times: &mut Vec<Timestamp>,
    ) -> Option<Self> {
        let (head, unsealed) = BlockHead::decode_packed(stored).ok()?;
        let rows = (unsealed.as_ref()).or(head.sealed.as_ref().map(|sealed| &sealed.rows));
        let all = &rows.filter(|rows| rows.are_in_order)?.times;
        let (n_rows, window) = (all.len(), read_times(all, |at| *at, range, times));
        Some(Self {
            head: Cow::Owned(head),
            rows: RowWindow { n_rows, window },
        })
    }

    /// Like [`Self::decode`], for a head that is decoded already.
    pub(crate) fn of(
        head: &'h BlockHead,
        range: TimeRange,
        times: &mut Vec<Timestamp>,
    ) -> Option<Self> {
        let window = match &head.sealed {
            Some(sealed) if sealed.rows.are_in_order => {
                read_times(&sealed.rows.times, |at| *at, range, times)
            }
            None if head.rows.is_sorted_by(|a, b| a.at < b.at) => {
                read_times(&head.rows, |row| row.at.as_millis(), range, times)
            }
            _ => return None,
        };
        let n_rows = head.n_rows();
        Some(Self {
            head: Cow::Borrowed(head),
            rows: RowWindow { n_rows, window },
        })
    }
}

impl BlockHead {
    /// Returns the chunks with a column of `wanted`, which ascend. `None` stands for the columns in the head.
    ///
    /// They must be read even if no row is in the range, since an explicit timestamp may be.
    pub(crate) fn parts_with(&self, wanted: &[u32]) -> SmallVec<[Option<u16>; 4]> {
        let (Some(&first), Some(&last)) = (wanted.first(), wanted.last()) else {
            return SmallVec::new();
        };

        let mut chunks = SmallVec::new();
        for (position, ordinal) in self.ordinals.iter().enumerate() {
            // This has one branch, which mostly goes the same way.
            let is_near = ordinal.wrapping_sub(first) <= last - first;
            if is_near && contains(wanted, *ordinal) {
                let chunk = (!self.is_inline()).then(|| self.chunk_of(position));
                if chunks.last() != Some(&chunk) {
                    chunks.push(chunk);
                }
            }
        }
        chunks
    }
}

impl<'c> Columns<'c> {
    /// Returns those in `head`, if it has any.
    pub(crate) fn of_head(head: &'c BlockHead) -> Option<Self> {
        Some(Self {
            bodies: Reader::new(head.inline.as_deref()?),
            ordinals: &head.ordinals,
        })
    }

    /// Returns those of a stored `chunk`, which have these `ordinals`, unless it is damaged.
    pub(crate) fn of_chunk(chunk: &'c [u8], ordinals: &'c [u32]) -> Option<Self> {
        let (_, bodies) = open(chunk).ok()?;
        Some(Self { bodies, ordinals })
    }

    /// Passes the `wanted` columns with a sample in `rows` to `visit`.
    ///
    /// Returns `None` if `visit` does, or if such a column is damaged or has explicit timestamps.
    pub(crate) fn read(
        mut self,
        rows: &RowWindow,
        wanted: &[u32],
        buffers: &mut ChainBuffers,
        mut visit: impl FnMut(FloatColumn<'_>) -> Option<()>,
    ) -> Option<()> {
        let (ordinals, first_row) = (self.ordinals, rows.window.start);
        let last = ordinals.iter().rposition(|one| contains(wanted, *one))?;
        let mut chain = Chain::new(rows.n_rows, rows.window.clone(), buffers);
        for &ordinal in &ordinals[..=last] {
            chain.push(self.bodies.bytes().ok()?);
            if contains(wanted, ordinal)
                && let Some((rows, values, extras)) = chain.last().ok()?
            {
                visit(FloatColumn {
                    ordinal,
                    rows,
                    first_row,
                    values,
                    extras,
                })?;
            }
        }
        Some(())
    }
}

/// Appends the times in `range` of `rows`, which ascend by `time`. Returns their indexes.
fn read_times<R>(
    rows: &[R],
    time: impl Fn(&R) -> i64,
    range: TimeRange,
    times: &mut Vec<Timestamp>,
) -> Range<usize> {
    let window = rows.partition_point(|row| time(row) < range.start().as_millis())
        ..rows.partition_point(|row| time(row) <= range.end().as_millis());
    times.extend((rows[window.clone()].iter()).map(|row| Timestamp::from_millis(time(row))));
    window
}

/// Returns true if `ordinal` is among `wanted`, which ascend. Those of a metric are mostly close to each other.
#[inline]
fn contains(wanted: &[u32], ordinal: u32) -> bool {
    wanted.first() <= Some(&ordinal)
        && Some(&ordinal) <= wanted.last()
        && wanted.binary_search(&ordinal).is_ok()
}
