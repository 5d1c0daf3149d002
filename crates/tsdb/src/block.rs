//! Blocks: the rows and columns of one dictionary, encoded once. A segment is a block of at most 32 rows.
//!
//! The head contains the rows and lists the series of the columns. The columns follow in chunks of a few dozen, each
//! under a key of its own, so that a query reads only the chunks it needs. A block with a single chunk stores it in the
//! head.
mod ordinal_set;

use std::ops::Range;

use column::Values;
use model::{Presence, RowHeader, TimeRange, Timestamp};
use roaring::RoaringBitmap;

pub(crate) use self::ordinal_set::OrdinalSet;
use crate::{
    codec::{
        DecodeError, Reader, extras, floats, open, presence, put_bytes, put_uvarint, put_varint,
        seal, times,
    },
    record::{MAX_ORDINALS, put_stamp, read_stamp},
    row::{OWN_TIME, Ordinal},
    table::Column,
};

const VERSION: u8 = 1;
/// The largest number of rows that is decoded. No block has more.
const MAX_ROWS: usize = 1 << 16;
/// The number of columns in a chunk.
pub(crate) const CHUNK: usize = 48;

/// The columns follow in the head.
const INLINE: u8 = 1;
/// Some samples have explicit timestamps.
const EXPLICIT_TIMES: u8 = 2;

/// The samples of a column have the times of their rows.
const TIMES_OWN: u8 = 0;
/// The explicit timestamps of a column follow its values.
const TIMES_FOLLOW: u8 = 1;
/// A column has the timestamps of the column before it: the series of one container share them.
const TIMES_SAME: u8 = 2;
/// The mask of the three kinds above.
const TIMES: u8 = 3;
/// A column has histograms or start timestamps.
const EXTRAS: u8 = 4;

/// The decoded head of a block.
#[derive(Clone, Debug)]
pub(crate) struct BlockHead {
    /// Ascending by slot.
    pub(crate) rows: Vec<RowHeader>,
    /// The ordinals of the columns, in the order of the columns; each [`CHUNK`] of them are a chunk.
    pub(crate) ordinals: Vec<u32>,
    /// From the earliest to the latest time of any row or sample.
    pub(crate) bounds: TimeRange,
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
}

/// Encodes columns chunk by chunk, so that a large block need not be in memory as a whole.
#[derive(Debug)]
pub(crate) struct BlockBuilder {
    rows: Vec<RowHeader>,
    ordinals: Vec<i64>,
    bounds: TimeRange,
    has_explicit_times: bool,
    chunks: Vec<Vec<u8>>,
    pending: Vec<Column>,
}

impl BlockBuilder {
    /// Begins a block of `rows`, which ascend by slot and are not empty.
    pub(crate) fn new(rows: Vec<RowHeader>) -> Self {
        let bounds = rows.iter().map(|row| TimeRange::at(row.at));
        let bounds = bounds.reduce(TimeRange::union);
        Self {
            bounds: bounds.expect("a block has at least one row"),
            rows,
            ordinals: Vec::new(),
            has_explicit_times: false,
            chunks: Vec::new(),
            pending: Vec::new(),
        }
    }

    /// Appends a column, which must have a sample.
    pub(crate) fn push(&mut self, column: Column) {
        self.ordinals.push(i64::from(column.ordinal.0));
        for time in column.times.iter().filter(|time| **time != OWN_TIME) {
            let time = TimeRange::at(Timestamp::from_millis(*time));
            self.bounds = self.bounds.union(time);
            self.has_explicit_times = true;
        }
        self.pending.push(column);
        if self.pending.len() > CHUNK {
            // There are more columns than the head can contain.
            let last = self.pending.pop();
            self.finish_chunk();
            self.pending.extend(last);
        }
    }

    fn finish_chunk(&mut self) {
        self.chunks.push(encode_chunk(&self.pending, &self.rows));
        self.pending.clear();
    }

    /// Returns the latest time of any row or sample, and the block.
    pub(crate) fn finish(mut self) -> (Timestamp, EncodedBlock) {
        let inline = self.chunks.is_empty();
        if !inline && !self.pending.is_empty() {
            self.finish_chunk();
        }
        let mut dst = vec![
            VERSION,
            u8::from(inline) * INLINE + u8::from(self.has_explicit_times) * EXPLICIT_TIMES,
        ];
        put_rows(&mut dst, &self.rows);
        if self.has_explicit_times {
            put_varint(&mut dst, self.bounds.start().as_millis());
            put_varint(&mut dst, self.bounds.end().as_millis());
        }
        put_uvarint(&mut dst, self.ordinals.len() as u64);
        if !self.ordinals.is_empty() {
            times::encode(&mut dst, &self.ordinals);
        }
        if inline {
            put_columns(&mut dst, &self.pending, &self.rows);
        }
        let encoded = EncodedBlock {
            head: seal(dst),
            chunks: self.chunks,
        };
        (self.bounds.end(), encoded)
    }
}

fn put_rows(dst: &mut Vec<u8>, rows: &[RowHeader]) {
    put_uvarint(dst, rows.len() as u64);
    let slots: Vec<i64> = rows.iter().map(|row| row.slot.as_millis()).collect();
    let delays: Vec<i64> = rows
        .iter()
        .map(|row| row.at.as_millis().wrapping_sub(row.slot.as_millis()))
        .collect();
    times::encode(dst, &slots);
    times::encode(dst, &delays);
    for run in rows.chunk_by(|a, b| a.stamp == b.stamp) {
        put_stamp(dst, &run[0].stamp);
        put_uvarint(dst, run.len() as u64);
    }
}

fn read_rows(reader: &mut Reader<'_>) -> Result<Vec<RowHeader>, DecodeError> {
    let n = reader.count(MAX_ROWS)?;
    if n == 0 {
        return Err(reader.error("a block without rows"));
    }
    let slots = times::decode(reader, n)?;
    let delays = times::decode(reader, n)?;
    let mut rows: Vec<RowHeader> = Vec::with_capacity(n);
    while rows.len() < n {
        let stamp = read_stamp(reader)?;
        let length = reader.count(n - rows.len())?;
        if length == 0 {
            return Err(reader.error("an empty run of stamps"));
        }
        rows.extend((rows.len()..rows.len() + length).map(|i| RowHeader {
            slot: Timestamp::from_millis(slots[i]),
            at: Timestamp::from_millis(slots[i].wrapping_add(delays[i])),
            stamp,
        }));
    }
    if rows.is_sorted_by(|a, b| a.slot < b.slot) {
        Ok(rows)
    } else {
        Err(reader.error("rows out of order"))
    }
}

fn encode_chunk(columns: &[Column], rows: &[RowHeader]) -> Vec<u8> {
    let mut body = vec![VERSION];
    put_columns(&mut body, columns, rows);
    seal(body)
}

fn put_columns(dst: &mut Vec<u8>, columns: &[Column], rows: &[RowHeader]) {
    let mut before: Option<&Column> = None;
    let mut body = Vec::new();
    for column in columns {
        body.clear();
        let has_same_times = |b: &Column| b.rows == column.rows && b.times == column.times;
        let kind = if column.times.is_empty() {
            TIMES_OWN
        } else if before.is_some_and(has_same_times) {
            TIMES_SAME
        } else {
            TIMES_FOLLOW
        };
        body.push(kind + u8::from(!column.is_plain()) * EXTRAS);
        presence::encode(&mut body, &column.rows, rows.len());
        if !column.is_plain() {
            let mut extras = Vec::new();
            let n = column.values.len();
            extras::encode(&mut extras, n, &column.histograms, &column.starts);
            put_bytes(&mut body, &extras);
        }
        floats::encode(&mut body, &column.values.to_numbers());
        if kind == TIMES_FOLLOW {
            put_times(&mut body, column, rows);
        }
        put_bytes(dst, &body);
        before = Some(column);
    }
}

/// Appends which samples have an explicit timestamp, then the distance of each timestamp from its row's time.
fn put_times(dst: &mut Vec<u8>, column: &Column, rows: &[RowHeader]) {
    let explicit = (0..).zip(&column.times).filter(|(_, t)| **t != OWN_TIME);
    let samples: Presence = explicit.clone().map(|(i, _)| i).collect();
    let distances: Vec<i64> = explicit
        .map(|(i, time)| {
            let row = column.rows.get(i as usize).expect("each time has a row");
            time.wrapping_sub(rows[row as usize].at.as_millis())
        })
        .collect();
    presence::encode(dst, &samples, column.times.len());
    times::encode(dst, &distances);
}

fn read_times(
    reader: &mut Reader<'_>,
    present: &Presence,
    rows: &[RowHeader],
) -> Result<Vec<i64>, DecodeError> {
    let samples = presence::decode(reader, present.len())?;
    if samples.is_empty() {
        return Err(reader.error("no explicit times"));
    }
    let distances = times::decode(reader, samples.len())?;
    let mut times = vec![OWN_TIME; present.len()];
    for (sample, distance) in samples.iter().zip(distances) {
        let sample = sample as usize;
        let row = present.get(sample).expect("each sample has a row");
        times[sample] = rows[row as usize].at.as_millis().wrapping_add(distance);
    }
    Ok(times)
}

impl BlockHead {
    /// Decodes the head of a block.
    pub(crate) fn decode(head: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(open(head, VERSION)?);
        let flags = reader.u8()?;
        let rows = read_rows(&mut reader)?;
        let bounds = match flags & EXPLICIT_TIMES {
            0 => rows
                .iter()
                .map(|row| TimeRange::at(row.at))
                .reduce(TimeRange::union)
                .ok_or_else(|| reader.error("a block without rows"))?,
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
        let ordinals = ordinals.iter().map(|ordinal| *ordinal as u32).collect();
        let inline = match flags & INLINE {
            0 => {
                reader.finish()?;
                None
            }
            _ => Some(reader.rest().to_vec()),
        };
        Ok(Self {
            window: 0..rows.len(),
            lazy: false,
            rows,
            ordinals,
            bounds,
            inline,
        })
    }

    /// Restricts reading to the rows for which `is_in` returns true where possible, and leaves values encoded.
    pub(crate) fn narrow(&mut self, is_in: impl Fn(&RowHeader) -> bool) {
        let first = self.rows.iter().position(&is_in).unwrap_or(0);
        let end = self.rows.iter().rposition(is_in).map_or(0, |last| last + 1);
        self.window = first..end;
        self.lazy = true;
    }

    /// Returns true if the head contains the columns.
    pub(crate) fn is_inline(&self) -> bool {
        self.inline.is_some()
    }

    /// Returns the number of chunks; 0 if the head contains the columns.
    pub(crate) fn n_chunks(&self) -> u16 {
        if self.is_inline() {
            0
        } else {
            self.ordinals.len().div_ceil(CHUNK) as u16
        }
    }

    /// Returns the numbers of the chunks that have a column of `wanted`.
    pub(crate) fn chunks_with(&self, wanted: &OrdinalSet) -> Vec<u16> {
        let chunks = self.ordinals.chunks(CHUNK).zip(0..);
        chunks
            .filter(|(ordinals, _)| ordinals.iter().any(|o| wanted.contains(*o)))
            .map(|(_, number)| number)
            .collect()
    }

    /// Returns the ordinals of the columns in the chunk `number`.
    pub(crate) fn chunk_ordinals(&self, number: u16) -> RoaringBitmap {
        let from = usize::from(number) * CHUNK;
        let ordinals = self.ordinals.iter().skip(from).take(CHUNK);
        ordinals.copied().collect()
    }

    /// Encodes a chunk of `columns`.
    pub(crate) fn encode_chunk(&self, columns: &[Column]) -> Vec<u8> {
        encode_chunk(columns, &self.rows)
    }

    /// Appends the columns of `wanted` that the head contains.
    pub(crate) fn inline_columns(
        &self,
        wanted: &OrdinalSet,
        dst: &mut Vec<Column>,
    ) -> Result<(), DecodeError> {
        match &self.inline {
            Some(columns) => self.read_columns(Reader::new(columns), &self.ordinals, wanted, dst),
            None => Ok(()),
        }
    }

    /// Appends the columns of `wanted` that the chunk `number` contains.
    pub(crate) fn chunk_columns(
        &self,
        number: u16,
        chunk: &[u8],
        wanted: &OrdinalSet,
        dst: &mut Vec<Column>,
    ) -> Result<(), DecodeError> {
        let reader = Reader::new(open(chunk, VERSION)?);
        let from = (number as usize * CHUNK).min(self.ordinals.len());
        let to = (from + CHUNK).min(self.ordinals.len());
        self.read_columns(reader, &self.ordinals[from..to], wanted, dst)
    }

    fn read_columns(
        &self,
        mut reader: Reader<'_>,
        ordinals: &[u32],
        wanted: &OrdinalSet,
        dst: &mut Vec<Column>,
    ) -> Result<(), DecodeError> {
        // The next column may share the timestamps of a column that is skipped.
        let mut skipped: Option<&[u8]> = None;
        let mut last: Option<Column> = None;
        for ordinal in ordinals {
            let body = reader.bytes()?;
            let times = body.first().map(|kind| kind & TIMES);
            if times == Some(TIMES_FOLLOW) {
                skipped = Some(body);
            }
            if !wanted.contains(*ordinal) {
                continue;
            }
            let shared = match times {
                Some(TIMES_SAME) => match (skipped.take(), last.take()) {
                    (Some(body), _) => Some(self.read_column(body, Ordinal(0), None)?),
                    (None, last) => last,
                },
                _ => None,
            };
            let column = self.read_column(body, Ordinal(*ordinal), shared.as_ref())?;
            if column.rows.is_empty() {
                continue;
            }
            if !column.times.is_empty() {
                last = Some(column.clone());
                skipped = None;
            }
            dst.push(column);
        }
        reader.finish()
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
        before: Option<&Column>,
    ) -> Result<Column, DecodeError> {
        let mut reader = Reader::new(body);
        let kind = reader.u8()?;
        let mut rows = presence::decode(&mut reader, self.rows.len())?;
        if rows.is_empty() {
            return Err(reader.error("an empty column"));
        }
        let extras = match kind & EXTRAS {
            0 => None,
            _ => Some(reader.bytes()?),
        };
        let (n, times) = (rows.len(), kind & !EXTRAS);
        let (mut part, mut values, mut explicit) = (0..n, Values::default(), Vec::new());
        if times == TIMES_OWN && self.window != (0..self.rows.len()) {
            let index = |row: usize| rows.count_below(row as u32);
            part = index(self.window.start)..index(self.window.end);
            if !part.is_empty() {
                values = self.read_values(&mut reader, n, part.clone(), extras.is_none())?;
            }
            rows = rows.slice(part.clone());
        } else {
            values =
                self.read_values(&mut reader, n, 0..n, times == TIMES_OWN && extras.is_none())?;
            explicit = match (times, before) {
                (TIMES_OWN, _) => Vec::new(),
                (TIMES_FOLLOW, _) => read_times(&mut reader, &rows, &self.rows)?,
                (TIMES_SAME, Some(before)) if before.times.len() == n => before.times.clone(),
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
            let extras = extras::decode(&mut reader, n)?;
            reader.finish()?;
            (column.histograms, column.starts) = extras.select(part, column.values.tail());
        }
        Ok(column)
    }
}

#[cfg(test)]
mod tests;
