//! The symbols and series of the file `index`. Its postings are not needed.
use std::ops::Range;

use column::Reader;
use model::{Labels, TimeRange, Timestamp};

use crate::{BlockError, Source, TRUNCATED, file::File};

const MAGIC: u32 = 0xBAAA_D700;
/// The table of contents at the end has six offsets, before its checksum.
const TOC_BYTES: u64 = 48;
/// Symbols are shared, so a short entry could name labels of any size.
const MAX_LABEL_BYTES: usize = 16 << 20;

/// An open index.
pub struct Index {
    file: File,
    /// Version 1 refers to symbols and series by their offsets.
    has_offsets: bool,
    /// The offset and the text of each symbol.
    symbols: Vec<(u64, Box<str>)>,
    series: Range<u64>,
}

/// The entry of a series.
#[derive(Debug)]
pub struct IndexedSeries {
    /// Where the entry is in the file.
    pub place: Range<u64>,
    /// The number by which tombstones know it.
    pub id: u64,
    /// The labels.
    pub labels: Labels,
    /// The chunks, oldest first.
    pub chunks: Vec<ChunkRef>,
}

/// Where a chunk is.
#[derive(Clone, Copy, Debug)]
pub struct ChunkRef {
    /// The times of its samples.
    pub range: TimeRange,
    /// The position of its file among those of the block, by name.
    pub file: usize,
    pub(crate) offset: u32,
}

impl Index {
    /// Reads the symbols.
    ///
    /// # Errors
    /// [`BlockError`]
    pub fn open(source: Box<dyn Source>) -> Result<Self, BlockError> {
        let (mut file, version) = File::open(source, MAGIC)?;
        if !(1..=3).contains(&version) {
            return Err(BlockError::Unknown("version", version.into()));
        }
        let toc_at = file.size.checked_sub(TOC_BYTES + 4).ok_or(TRUNCATED)?;
        let toc = Vec::from_iter(
            file.checked(toc_at, TOC_BYTES)?
                .as_chunks()
                .0
                .iter()
                .map(|word| u64::from_be_bytes(*word)),
        );
        let end = toc[2..]
            .iter()
            .copied()
            .filter(|at| *at >= toc[1])
            .fold(toc_at, u64::min);
        let length = u64::from(u32::from_be_bytes(
            Reader::new(file.bytes(toc[0], 4)?).array()?,
        ));
        let (mut table, mut symbols) = (Reader::new(file.checked(toc[0] + 4, length)?), Vec::new());
        for _ in 0..u32::from_be_bytes(table.array()?) {
            let offset = toc[0] + 4 + length - table.rest().len() as u64;
            symbols.push((offset, String::from_utf8_lossy(table.bytes()?).into()));
        }
        Ok(Self {
            file,
            has_offsets: version == 1,
            symbols,
            series: toc[1]..end,
        })
    }

    /// Returns the first series at or after `offset`.
    ///
    /// # Errors
    /// [`BlockError`]
    pub fn series_from(&mut self, offset: u64) -> Result<Option<IndexedSeries>, BlockError> {
        for start in offset.max(self.series.start)..self.series.end {
            // Zeros pad the entries.
            if self.file.bytes(start, 1)? != [0] {
                return self.series_at(start).map(Some);
            }
        }
        Ok(None)
    }

    /// Returns the series whose entry begins at `start`.
    ///
    /// # Errors
    /// [`BlockError`]
    pub fn series_at(&mut self, start: u64) -> Result<IndexedSeries, BlockError> {
        let (entry, end) = self.file.record(start, 0)?;
        let symbol = |reference: u64| {
            let index = if self.has_offsets {
                self.symbols
                    .binary_search_by_key(&reference, |symbol| symbol.0)
                    .ok()
            } else {
                Some(reference as usize)
            };
            index
                .and_then(|index| Some(&*self.symbols.get(index)?.1))
                .ok_or(BlockError::Damaged("a series refers to no symbol"))
        };
        let (mut entry, mut pairs, mut chunks) = (Reader::new(entry), Vec::new(), Vec::new());
        for _ in 0..entry.uvarint()? {
            pairs.push((symbol(entry.uvarint()?)?, symbol(entry.uvarint()?)?));
        }
        if pairs
            .iter()
            .map(|(name, value)| name.len() + value.len())
            .sum::<usize>()
            > MAX_LABEL_BYTES
        {
            return Err(BlockError::Damaged(
                "a series has more than 16 MiB of labels",
            ));
        }
        let (mut last, mut reference) = (0_i64, 0_u64);
        for number in 0..entry.uvarint()? {
            let first = if number == 0 {
                entry.varint()?
            } else {
                last.wrapping_add_unsigned(entry.uvarint()?)
            };
            last = first.wrapping_add_unsigned(entry.uvarint()?);
            reference = if number == 0 {
                entry.uvarint()?
            } else {
                reference.wrapping_add_signed(entry.varint()?)
            };
            let [from, to] =
                [first, last].map(|millis| TimeRange::at(Timestamp::from_millis(millis)));
            chunks.push(ChunkRef {
                range: from.union(to),
                file: (reference >> 32) as usize,
                offset: reference as u32,
            });
        }
        Ok(IndexedSeries {
            place: start..end,
            id: if self.has_offsets { start } else { start / 16 },
            labels: Labels::from_pairs(pairs),
            chunks,
        })
    }
}
