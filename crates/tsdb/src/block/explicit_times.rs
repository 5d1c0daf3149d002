//! The explicit timestamps of scraped columns, which a block stores once for each timeline.
//!
//! Columns are ordered by metric, so the series of one container lie in different chunks. The first of them has the timestamps, and the
//! others **borrow** them: they name its chunk and its position there. Hourly summaries borrow from each other in the same way.
//!
//! A pack keeps them **apart** from all chunks. A column then names their number among those of its chunk, in place of a chunk.
use std::collections::hash_map::Entry;

use column::Values;
use foldhash::HashMap;
use model::{Presence, RowHeader};
use store::Borrowed;
use xxhash_rust::xxh3::xxh3_128;

use super::{BlockHead, EXTRAS, TIMES_BORROWED, TIMES_FOLLOW};
use crate::{
    codec::{DecodeError, Reader, presence, put_uvarint, times},
    record::MAX_ORDINALS,
    row::OWN_TIME,
    table::Column,
};

/// Shorter encodings are not worth reading another chunk.
const MIN_BORROWED_BYTES: usize = 16;

/// Where a column is within its block.
#[derive(Clone, Copy, Debug)]
struct Place {
    chunk: u16,
    position: usize,
}

/// The columns of a block whose timestamps later ones can borrow.
#[derive(Debug, Default)]
pub(super) struct Lenders {
    /// By the hash of the encoded timestamps.
    places: HashMap<u128, Place>,
    /// The number of the chunk that is being encoded.
    pub(super) chunk: u16,
    /// The timestamps of that chunk, if they are kept apart.
    apart: Option<Vec<Vec<u8>>>,
}

/// What lends timestamps.
pub(crate) enum Lender<'e> {
    /// The columns of a chunk or of a summary, still encoded. They are the last `n_bytes` before the checksum of `entry`.
    Columns {
        n_rows: usize,
        n_bytes: usize,
        entry: Borrowed<'e>,
    },
    /// The encoded timestamps alone.
    Apart(Vec<u8>),
}

/// Loads the chunk or the summary with a number.
pub(crate) type LoadColumns<'l> = &'l dyn Fn(u16) -> Result<Lender<'l>, DecodeError>;

/// Decodes timestamps, and loads each chunk that lends some only once.
pub(crate) struct TimesReader<'l> {
    load: LoadColumns<'l>,
    loaded: HashMap<u16, Lender<'l>>,
}

impl Lenders {
    /// Lets `encode` write one chunk, and returns that with the timestamps that were kept apart from it.
    pub(super) fn apart<T>(encode: impl FnOnce(&mut Self) -> T) -> (T, Vec<Vec<u8>>) {
        let mut lenders = Self {
            apart: Some(Vec::new()),
            ..Self::default()
        };
        (encode(&mut lenders), lenders.apart.unwrap_or_default())
    }

    /// Forgets the columns of the current chunk, which is not stored.
    pub(super) fn discard_chunk(&mut self) {
        self.places.retain(|_, place| place.chunk != self.chunk);
    }
}

/// Returns the kind of the timestamps of `column`, and what follows its values. The column is at `position` in its chunk.
pub(super) fn encode(
    column: &Column,
    rows: &[RowHeader],
    position: usize,
    lenders: Option<&mut Lenders>,
) -> (u8, Vec<u8>) {
    let (mut explicit, mut distances) = (Presence::new(), Vec::with_capacity(column.times.len()));
    for ((time, row), i) in column.times.iter().zip(&column.rows).zip(0..) {
        if *time != OWN_TIME {
            explicit.push(i);
            distances.push(time.wrapping_sub(rows[row as usize].at.as_millis()));
        }
    }
    let mut bytes = Vec::new();
    presence::encode(&mut bytes, &explicit, column.times.len());
    times::encode(&mut bytes, &distances);
    let Some(lenders) = lenders.filter(|_| bytes.len() >= MIN_BORROWED_BYTES) else {
        return (TIMES_FOLLOW, bytes);
    };
    let place = match (lenders.places.entry(xxh3_128(&bytes)), &mut lenders.apart) {
        (Entry::Occupied(lender), _) => *lender.get(),
        (Entry::Vacant(first), Some(apart)) => {
            let chunk = apart.len() as u16;
            apart.push(bytes);
            *first.insert(Place { chunk, position: 0 })
        }
        (Entry::Vacant(first), None) => {
            let chunk = lenders.chunk;
            first.insert(Place { chunk, position });
            return (TIMES_FOLLOW, bytes);
        }
    };
    let mut bytes = Vec::new();
    put_uvarint(&mut bytes, place.chunk.into());
    put_uvarint(&mut bytes, place.position as u64);
    (TIMES_BORROWED, bytes)
}

impl<'l> TimesReader<'l> {
    pub(crate) fn new(load: LoadColumns<'l>) -> Self {
        Self {
            load,
            loaded: HashMap::default(),
        }
    }

    /// Reads what [`encode`] has returned with `kind`, for a column of `head` that is `present` in some rows.
    pub(super) fn read(
        &mut self,
        kind: u8,
        reader: &mut Reader<'_>,
        present: &Presence,
        head: &BlockHead,
    ) -> Result<Vec<i64>, DecodeError> {
        if kind == TIMES_FOLLOW {
            return decode(reader, present, head);
        }
        let (chunk, position) = (
            reader.count(u16::MAX.into())? as u16,
            reader.count(MAX_ORDINALS)?,
        );
        let columns = match self.loaded.entry(chunk) {
            Entry::Occupied(loaded) => loaded.into_mut(),
            Entry::Vacant(place) => place.insert((self.load)(chunk)?),
        };
        decode(&mut columns.times_at(position)?, present, head)
    }
}

impl Lender<'_> {
    /// Returns the encoded timestamps of the column at `position`.
    fn times_at(&self, position: usize) -> Result<Reader<'_>, DecodeError> {
        let (n_rows, mut columns) = match self {
            Self::Columns {
                n_rows,
                n_bytes,
                entry,
            } => {
                let end = entry.len() - size_of::<u32>();
                (*n_rows, Reader::new(&entry[end - n_bytes..end]))
            }
            Self::Apart(times) => return Ok(Reader::new(times)),
        };
        for _ in 0..position {
            columns.bytes()?;
        }
        let mut reader = Reader::new(columns.bytes()?);
        let kind = reader.u8()?;
        let n = presence::decode(&mut reader, n_rows)?.len();
        if kind & !EXTRAS != TIMES_FOLLOW || n == 0 {
            return Err(reader.error("borrowed times are missing"));
        }
        if kind & EXTRAS != 0 {
            reader.bytes()?;
        }
        Values::skip(&mut reader, n)?;
        Ok(reader)
    }
}

/// Reads which samples have an explicit timestamp, then the distance of each timestamp from the time of its row.
fn decode(
    reader: &mut Reader<'_>,
    present: &Presence,
    head: &BlockHead,
) -> Result<Vec<i64>, DecodeError> {
    let explicit = presence::decode(reader, present.len())?;
    if explicit.is_empty() {
        return Err(reader.error("no explicit times"));
    }
    let mut distances = times::decode(reader, explicit.len())?;
    if let Some(rows) = present
        .as_range()
        .filter(|rows| rows.len() == distances.len())
    {
        head.add_times(rows.start as usize, &mut distances);
        return Ok(distances);
    }
    let mut times = vec![OWN_TIME; present.len()];
    for (sample, distance) in explicit.iter().zip(distances) {
        let row = present.get(sample as usize).expect("each sample has a row");
        times[sample as usize] = head.time_of(row as usize).wrapping_add(distance);
    }
    Ok(times)
}
