//! Blocks: the rows and columns of one dictionary, encoded once. A segment is a block of at most 32 rows.
//!
//! The head contains the rows and lists the series of the columns. The columns follow in chunks of a few dozen, each
//! under a key of its own, so that a query reads only the chunks it needs. A block with a single chunk stores it in the
//! head.
//!
//! A block of one timeline among many has only a series or two of each metric. It is **striped**: its chunks are small, and the store keeps
//! those with the same number together for all blocks of the group. A query then reads its metric of each timeline, and few others.
//!
//! A sealed block of a small target is cut [by metric](by_metric), and its chunks share pages with those of other targets.
//!
//! Only compacted blocks trade time for space, by entropy coding and columns that are relative to their neighbor
//! (`crates/tsdb/src/block/chain.rs`). Segments and gRPC use encodings that are faster to read.
mod builder;
mod by_metric;
mod chain;
pub(crate) mod deleted;
mod explicit_times;
mod float_block;
mod order;
mod ordinal_set;
mod rows;
mod sealed;
mod slot_runs;
pub(crate) mod summary;
mod time_runs;
mod weight;

use std::{ops::Range, sync::Arc};

use column::Values;
use model::{Presence, RowHeader, TimeRange, Timestamp};
use roaring::RoaringBitmap;
use store::Borrowed;

use self::{builder::encode_chunk, chain::Chain};
pub(crate) use self::{
    builder::{BlockBuilder, Loose},
    by_metric::{Detail, MetricChunks, MetricHash, PageId, Place, Places},
    chain::ChainBuffers,
    explicit_times::{Lender, LoadColumns, TimesReader},
    float_block::{Columns, FloatBlock, FloatColumn, RowWindow},
    order::compacted_order,
    ordinal_set::{OrdinalSet, wanted_among},
    rows::PackedRows,
    sealed::SealedHead,
    slot_runs::{SlotRun, SlotRuns},
    time_runs::TimeRun,
    weight::Weight,
};
use crate::{
    codec::{DecodeError, Reader, extras, open_any, presence, times},
    record::MAX_ORDINALS,
    row::Ordinal,
    table::Column,
};

/// The largest number of rows that is decoded. No block has more.
const MAX_ROWS: usize = 1 << 16;
/// The number of samples that a read of a whole block decodes at once.
const SAMPLES_PER_BATCH: usize = 1 << 20;
/// The number of columns in a chunk, except in sealed and striped blocks.
pub(crate) const CHUNK: usize = 48;

/// Fewer values with explicit timestamps are decoded at once: their timestamps take as much memory, and short messages need them so.
const MIN_ENCODED_WITH_TIMES: usize = 64;

/// The columns follow in the head.
const INLINE: u8 = 1;
/// Some samples have explicit timestamps.
const EXPLICIT_TIMES: u8 = 2;
/// The block is striped, and the number of columns in a chunk follows the ordinals.
const STRIPED: u8 = 4;
/// The list of the [`deleted`] columns follows the flags.
const DELETED: u8 = 8;
/// The head ends with a list of chunks that each have one metric.
const BY_METRIC: u8 = 16;

/// The samples of a column have the times of their rows.
const TIMES_OWN: u8 = 0;
/// The explicit timestamps of a column follow its values.
const TIMES_FOLLOW: u8 = 1;
/// A column has the timestamps of the column before it: the series of one container share them.
const TIMES_SAME: u8 = 2;
/// A column has the timestamps of an earlier one, whose place follows its values.
const TIMES_BORROWED: u8 = 3;
/// The mask of the four kinds above.
const TIMES: u8 = 3;
/// A column has histograms or start timestamps.
const EXTRAS: u8 = 4;

/// How the columns of a block are encoded. The number is the version of its entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Compression {
    /// For segments, which are short-lived and read often, and for received blocks that are about to be sealed.
    Fast = 1,
    /// For compacted blocks: with entropy coding, and with columns that are relative to the one before.
    Small = 2,
    /// For sealed blocks: like [`Self::Small`], with a [`SealedHead`].
    Sealed = 3,
}

/// Returns the compression and the body of a head or a chunk.
fn open(sealed: &[u8]) -> Result<(Compression, Reader<'_>), DecodeError> {
    let (version, body) = open_any(sealed)?;
    let reader = Reader::new(body);
    match version {
        1 => Ok((Compression::Fast, reader)),
        2 => Ok((Compression::Small, reader)),
        3 => Ok((Compression::Sealed, reader)),
        _ => Err(reader.error("unknown version")),
    }
}

/// The decoded head of a block.
#[derive(Clone, Debug)]
pub(crate) struct BlockHead {
    /// Ascending by slot. Empty in a sealed block until [`Self::unpack`].
    pub(crate) rows: Vec<RowHeader>,
    /// The ordinals of the columns, in the order of the columns; each `chunk_len` of them are a chunk, unless the block is cut by metric.
    pub(crate) ordinals: Arc<[u32]>,
    /// The ordinals of the [`deleted`] columns, ascending.
    pub(crate) deleted: Box<[u32]>,
    /// From the earliest to the latest time of any row or sample.
    pub(crate) bounds: TimeRange,
    pub(crate) compression: Compression,
    pub(crate) sealed: Option<Arc<SealedHead>>,
    pub(crate) is_striped: bool,
    /// Set if the block is cut by metric.
    pub(crate) by_metric: Option<Box<MetricChunks>>,
    /// The largest number of columns in a chunk.
    chunk_len: usize,
    inline: Option<Vec<u8>>,
    /// The rows whose values are read. Columns with explicit timestamps are read whole.
    window: Range<usize>,
    /// Whether values may stay encoded.
    lazy: bool,
}

/// An encoded block.
#[derive(Clone, Debug)]
pub(crate) struct EncodedBlock {
    pub(crate) head: Vec<u8>,
    /// Empty if the head contains the columns.
    pub(crate) chunks: Vec<Vec<u8>>,
    /// The summaries of those chunks of a sealed block that have one, by the number of the chunk.
    pub(crate) summaries: Vec<(u16, Vec<u8>)>,
    pub(crate) is_striped: bool,
}

impl BlockHead {
    /// Decodes the head of a block.
    pub(crate) fn decode(head: &[u8]) -> Result<Self, DecodeError> {
        let (mut head, unsealed) = Self::decode_packed(head)?;
        if let Some(rows) = unsealed {
            head.rows = rows.headers_in(0..rows.len());
        }
        Ok(head)
    }

    /// Like [`Self::decode`], but returns the rows of an unsealed block beside its head, which lacks them.
    fn decode_packed(head: &[u8]) -> Result<(Self, Option<PackedRows>), DecodeError> {
        let (compression, mut reader) = open(head)?;
        let (flags, deleted) = deleted::read_flags(&mut reader)?;
        let rows = PackedRows::decode(&mut reader)?;
        let bounds = match flags & EXPLICIT_TIMES {
            0 => rows.bounds(),
            _ => {
                let start = Timestamp::from_millis(reader.varint()?);
                let end = Timestamp::from_millis(reader.varint()?);
                TimeRange::new(start, end).map_err(|_| reader.error("bounds out of order"))?
            }
        };
        let n = reader.count(MAX_ORDINALS)?;
        let ordinals = match n {
            0 => Vec::new(),
            n => times::decode(&mut reader, n)?,
        };
        if u32::try_from(ordinals.iter().fold(0, |bits, ordinal| bits | ordinal)).is_err() {
            return Err(reader.error("ordinal out of bounds"));
        }
        let ordinals: Arc<[u32]> = ordinals.iter().map(|ordinal| *ordinal as u32).collect();
        let n_rows = rows.len();
        let (unsealed, sealed) = match compression {
            Compression::Sealed => {
                let sealed = SealedHead::decode(rows, &mut reader)?;
                (None, Some(Arc::new(sealed)))
            }
            _ => (Some(rows), None),
        };
        let is_striped = flags & STRIPED != 0;
        let chunk_len = match &sealed {
            Some(sealed) => sealed.chunk_len,
            None if is_striped => reader.count(CHUNK)?.max(1),
            None => CHUNK,
        };
        let by_metric = match flags & BY_METRIC {
            0 => None,
            _ => Some(MetricChunks::decode(&mut reader, ordinals.len())?.into()),
        };
        let inline = match flags & INLINE {
            0 => {
                reader.finish()?;
                None
            }
            _ => Some(reader.rest().to_vec()),
        };
        let head = Self {
            window: 0..n_rows,
            lazy: false,
            rows: Vec::new(),
            ordinals,
            deleted: deleted.iter().collect(),
            bounds,
            compression,
            sealed,
            is_striped,
            by_metric,
            chunk_len,
            inline,
        };
        Ok((head, unsealed))
    }

    /// Returns the head of a block whose columns are read from elsewhere.
    fn of_rows(rows: Vec<RowHeader>) -> Self {
        Self {
            window: 0..rows.len(),
            lazy: false,
            rows,
            ordinals: Arc::default(),
            deleted: Box::default(),
            bounds: TimeRange::ALL,
            compression: Compression::Small,
            sealed: None,
            is_striped: false,
            by_metric: None,
            chunk_len: CHUNK,
            inline: None,
        }
    }

    /// Makes the rows of a sealed block available as [`Self::rows`].
    pub(crate) fn unpack(&mut self) {
        if let Some(sealed) = &self.sealed {
            self.rows = sealed.rows.headers_in(0..sealed.rows.len());
        }
    }

    fn n_rows(&self) -> usize {
        let sealed = self.sealed.as_ref();
        sealed.map_or(self.rows.len(), |sealed| sealed.rows.len())
    }

    fn time_of(&self, row: usize) -> i64 {
        match &self.sealed {
            Some(sealed) => sealed.rows.times[row],
            None => self.rows[row].at.as_millis(),
        }
    }

    /// Adds the times of the rows from `first` on to `distances`.
    fn add_times(&self, first: usize, distances: &mut [i64]) {
        let add = |(distance, at): (&mut i64, i64)| *distance = distance.wrapping_add(at);
        let distances = distances.iter_mut();
        match &self.sealed {
            Some(sealed) => distances
                .zip(sealed.rows.times[first..].iter().copied())
                .for_each(add),
            None => distances
                .zip(self.rows[first..].iter().map(|row| row.at.as_millis()))
                .for_each(add),
        }
    }

    /// Returns the range from the first to the last slot.
    pub(crate) fn slots(&self) -> TimeRange {
        let last = self.n_rows() - 1;
        match &self.sealed {
            Some(sealed) => sealed.rows.slots_of(0, last),
            None => TimeRange::at(self.rows[0].slot).union(TimeRange::at(self.rows[last].slot)),
        }
    }

    /// Restricts reading to the rows for which `is_in` returns true where possible, and leaves values encoded.
    pub(crate) fn narrow(&mut self, is_in: impl Fn(&RowHeader) -> bool) {
        let first = self.rows.iter().position(&is_in).unwrap_or(0);
        let end = self.rows.iter().rposition(is_in).map_or(0, |last| last + 1);
        self.narrow_to(first..end);
    }

    /// Like [`Self::narrow`], for the rows with the indexes `rows`.
    pub(crate) fn narrow_to(&mut self, rows: Range<usize>) {
        self.window = rows;
        self.lazy = true;
    }

    /// Returns the slots and stamps of all rows, unless they are irregular.
    pub(crate) fn slot_runs(&self) -> Option<SlotRuns> {
        match &self.sealed {
            Some(sealed) => SlotRuns::of(&sealed.rows.headers_in(0..sealed.rows.len())),
            None => SlotRuns::of(&self.rows),
        }
    }

    /// Returns the approximate size in memory.
    pub(crate) fn n_bytes(&self) -> usize {
        let columns = self.inline.as_ref().map_or(0, Vec::len);
        let packed = self
            .sealed
            .as_ref()
            .map_or(0, |sealed| 2 * size_of_val(&sealed.rows.slots[..]));
        size_of::<Self>()
            + packed
            + size_of_val(&self.rows[..])
            + size_of_val(&self.ordinals[..])
            + columns
    }

    /// Returns true if the head contains the columns.
    pub(crate) fn is_inline(&self) -> bool {
        self.inline.is_some()
    }

    /// Returns the number of chunks; 0 if the head contains the columns.
    pub(crate) fn n_chunks(&self) -> u16 {
        match &self.by_metric {
            _ if self.is_inline() => 0,
            Some(chunks) => chunks.len() as u16,
            None => self.ordinals.len().div_ceil(self.chunk_len) as u16,
        }
    }

    /// Returns the numbers of the chunks that have a column of `wanted`.
    pub(crate) fn chunks_with(&self, wanted: &OrdinalSet) -> Vec<u16> {
        let chunks = (0..).map(|number| (number, self.chunk_ordinals(number)));
        chunks
            .take(self.n_chunks().max(1).into())
            .filter(|(_, ordinals)| ordinals.iter().any(|o| wanted.contains(*o)))
            .map(|(number, _)| number)
            .collect()
    }

    /// Returns the number of the chunk that has the column at `position`.
    fn chunk_of(&self, position: usize) -> u16 {
        let by_metric = self.by_metric.as_ref();
        by_metric.map_or_else(
            || position / self.chunk_len,
            |chunks| chunks.chunk_of(position),
        ) as u16
    }

    /// Returns the ordinals of the columns in the chunk `number`.
    pub(crate) fn chunk_ordinals(&self, number: u16) -> &[u32] {
        let ordinals = match &self.by_metric {
            Some(chunks) => (chunks.columns(number.into())).map(|columns| &self.ordinals[columns]),
            None => self.ordinals.chunks(self.chunk_len).nth(number.into()),
        };
        ordinals.unwrap_or_default()
    }

    /// Divides the ordinals into batches, mostly of whole chunks, which are small enough to be decoded at once.
    pub(crate) fn batches(&self) -> impl Iterator<Item = RoaringBitmap> {
        let n_columns = (SAMPLES_PER_BATCH / self.n_rows()).next_multiple_of(self.chunk_len);
        self.ordinals
            .chunks(n_columns)
            .map(RoaringBitmap::from_iter)
    }

    /// Returns the rows of each column in `chunk`, or in the head if that is `None`, without decoding values.
    pub(crate) fn presences(&self, chunk: Option<&[u8]>) -> Result<Vec<Presence>, DecodeError> {
        let mut reader = match chunk {
            Some(chunk) => open(chunk)?.1,
            None => Reader::new(self.inline.as_deref().unwrap_or_default()),
        };
        let mut all: Vec<Presence> = Vec::new();
        while !reader.rest().is_empty() {
            let body = reader.bytes()?;
            let rows = match all.last() {
                Some(base) if chain::is_relative(body) => base.clone(),
                _ => presence::decode(
                    &mut Reader::new(body.get(1..).unwrap_or_default()),
                    self.n_rows(),
                )?,
            };
            all.push(rows);
        }
        Ok(all)
    }

    /// Encodes a chunk of `columns` again. They keep their positions and timestamps, since other chunks may borrow these.
    pub(crate) fn encode_chunk(&self, columns: &[Column]) -> Vec<u8> {
        encode_chunk(columns, &self.rows, self.compression, None)
    }

    /// Appends the columns of `wanted` that the head contains.
    pub(crate) fn inline_columns(
        &self,
        wanted: &OrdinalSet,
        dst: &mut Vec<Column>,
    ) -> Result<(), DecodeError> {
        match &self.inline {
            Some(columns) => self.read_columns(
                Reader::new(columns),
                &self.ordinals,
                wanted,
                &mut TimesReader::new(&|_| {
                    Err(DecodeError {
                        offset: 0,
                        what: "borrowed times without chunks",
                    })
                }),
                dst,
            ),
            None => Ok(()),
        }
    }

    /// Checks a stored `chunk` that lends timestamps.
    pub(crate) fn encoded_columns<'e>(
        &self,
        chunk: Borrowed<'e>,
    ) -> Result<Lender<'e>, DecodeError> {
        Ok(Lender::Columns {
            n_rows: self.n_rows(),
            n_bytes: open(&chunk)?.1.rest().len(),
            entry: chunk,
        })
    }

    /// Appends the columns of `wanted` that the chunk `number` contains. `times` loads the chunks that lend timestamps.
    pub(crate) fn chunk_columns(
        &self,
        number: u16,
        chunk: &[u8],
        wanted: &OrdinalSet,
        times: &mut TimesReader<'_>,
        dst: &mut Vec<Column>,
    ) -> Result<(), DecodeError> {
        self.read_columns(
            open(chunk)?.1,
            self.chunk_ordinals(number),
            wanted,
            times,
            dst,
        )
    }

    /// Like [`Self::chunk_columns`], for a chunk whose columns have `ordinals`.
    pub(crate) fn loose_columns(
        &self,
        chunk: &[u8],
        ordinals: &[u32],
        wanted: &OrdinalSet,
        load: LoadColumns<'_>,
        dst: &mut Vec<Column>,
    ) -> Result<(), DecodeError> {
        self.read_columns(
            open(chunk)?.1,
            ordinals,
            wanted,
            &mut TimesReader::new(load),
            dst,
        )
    }

    fn read_columns(
        &self,
        mut reader: Reader<'_>,
        ordinals: &[u32],
        wanted: &OrdinalSet,
        times_reader: &mut TimesReader<'_>,
        dst: &mut Vec<Column>,
    ) -> Result<(), DecodeError> {
        // The next column may share the timestamps of a column that is skipped.
        let mut skipped: Option<&[u8]> = None;
        let mut shared = Vec::new();
        // The index in `dst` of the last column with timestamps.
        let mut last: Option<usize> = None;
        let buffers = &mut ChainBuffers::default();
        let mut chain = Chain::new(self.n_rows(), self.window.clone(), buffers);
        for ordinal in ordinals {
            let body = reader.bytes()?;
            if chain.push(body) {
                if wanted.contains(*ordinal) {
                    dst.extend(chain.last_column(Ordinal(*ordinal), self.lazy)?);
                }
                continue;
            }
            let times = body.first().map(|kind| kind & TIMES);
            if matches!(times, Some(TIMES_FOLLOW | TIMES_BORROWED)) {
                skipped = Some(body);
            }
            if !wanted.contains(*ordinal) {
                continue;
            }
            if times == Some(TIMES_SAME) {
                shared = match skipped.take() {
                    Some(body) => {
                        self.read_column(body, Ordinal(0), Vec::new(), times_reader)?
                            .times
                    }
                    None => last.map(|last| dst[last].times.clone()).unwrap_or_default(),
                };
            }
            let column = self.read_column(
                body,
                Ordinal(*ordinal),
                std::mem::take(&mut shared),
                times_reader,
            )?;
            if column.rows.is_empty() {
                continue;
            }
            if !column.times.is_empty() {
                last = Some(dst.len());
                skipped = None;
            }
            dst.push(column);
        }
        reader.finish()
    }

    /// Returns the indexes of the samples in `rows` that are read.
    fn part_of(&self, rows: &Presence) -> Range<usize> {
        rows.count_below(self.window.start as u32)..rows.count_below(self.window.end as u32)
    }

    /// Reads the `part` of `n` values. In a narrowed block, values that `may_stay_encoded` do.
    fn read_values(
        &self,
        reader: &mut Reader<'_>,
        n: usize,
        part: Range<usize>,
        may_stay_encoded: bool,
    ) -> Result<Values, DecodeError> {
        if self.lazy && may_stay_encoded {
            Values::read(reader, n, part)
        } else {
            Values::decode(reader, n, part)
        }
    }

    fn read_column(
        &self,
        body: &[u8],
        ordinal: Ordinal,
        times_before: Vec<i64>,
        times_reader: &mut TimesReader<'_>,
    ) -> Result<Column, DecodeError> {
        let mut reader = Reader::new(body);
        let kind = reader.u8()?;
        let mut rows = presence::decode(&mut reader, self.n_rows())?;
        if rows.is_empty() {
            return Err(reader.error("an empty column"));
        }
        let extras = match kind & EXTRAS {
            0 => None,
            _ => Some(reader.bytes()?),
        };
        let (n, times) = (rows.len(), kind & !EXTRAS);
        let (mut part, mut values, mut explicit) = (0..n, Values::default(), Vec::new());
        if times == TIMES_OWN && self.window != (0..self.n_rows()) {
            part = self.part_of(&rows);
            if !part.is_empty() {
                values = self.read_values(&mut reader, n, part.clone(), extras.is_none())?;
            }
            rows = rows.slice(part.clone());
        } else {
            values = self.read_values(
                &mut reader,
                n,
                0..n,
                (times == TIMES_OWN || n >= MIN_ENCODED_WITH_TIMES) && extras.is_none(),
            )?;
            explicit = match times {
                TIMES_OWN => Vec::new(),
                TIMES_FOLLOW | TIMES_BORROWED => {
                    times_reader.read(times, &mut reader, &rows, self)?
                }
                TIMES_SAME if times_before.len() == n => times_before,
                _ => return Err(reader.error("shared times are missing")),
            };
            reader.finish()?;
        }
        let mut column = Column {
            ordinal,
            rows,
            values,
            times: explicit,
            ..Column::default()
        };
        if let Some(extras) = extras.filter(|_| !part.is_empty()) {
            let mut reader = Reader::new(extras);
            (column.histograms, column.starts) =
                extras::decode(&mut reader, n, part, column.values.tail())?;
            reader.finish()?;
        }
        Ok(column)
    }
}

#[cfg(test)]
mod tests;
