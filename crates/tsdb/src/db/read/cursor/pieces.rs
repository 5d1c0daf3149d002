//! Divides the rows of a group into pieces that fit into memory, however many series the group has and whatever their samples are.
use std::collections::BTreeMap;

use model::{Millis, TimeRange, Timestamp};

use super::{Cursor, Part};
use crate::{db::state::volumes::Shelf, error::TsdbError};

/// The approximate memory of the samples in a piece.
const PIECE_BYTES: usize = if cfg!(test) { 1 << 13 } else { 32 << 20 };
/// Each piece repeats the labels of all series, which take about this much. So the samples of a large group may take as much.
const SERIES_BYTES: usize = if cfg!(test) { 128 } else { 512 };
/// The memory of the header of a row while it is merged.
const HEADER_BYTES: usize = 96;
/// Samples that stay encoded are decoded when they are stored or hashed. Even constant ones therefore count this much.
const MIN_SAMPLE_BYTES: usize = 2;

/// The division of the rows of a group.
pub(crate) struct Pieces {
    /// Ascending ranges of slots whose rows can be read at once.
    pub(crate) slots: Vec<TimeRange>,
    /// The largest number of series in a block.
    pub(crate) n_series: usize,
}

impl Cursor<'_> {
    pub(crate) fn pieces(self, shelf: &Shelf) -> Result<Pieces, TsdbError> {
        let mut rest = self.slots();
        let mut bytes_by_minute: BTreeMap<Timestamp, usize> = BTreeMap::new();
        let mut max_series = 0;
        for part in self.parts(shelf) {
            // The head is in memory anyway.
            let Part::Stored(block) = part? else {
                continue;
            };
            let (rows, n_series) = (&block.head.rows, block.head.ordinals.len());
            if !block.head.slots().overlaps(rest) {
                continue;
            }
            let samples = self.reader.weight(&block)?.n_bytes / rows.len();
            let row_bytes = samples.max(n_series * MIN_SAMPLE_BYTES) + HEADER_BYTES;
            max_series = max_series.max(n_series);
            for row in rows.iter().filter(|row| rest.contains(row.slot)) {
                *bytes_by_minute
                    .entry(row.slot.floor(Millis::from_seconds(60)))
                    .or_default() += row_bytes;
            }
        }
        let limit = PIECE_BYTES.max(max_series * SERIES_BYTES);
        let (mut pieces, mut size) = (Vec::new(), 0);
        for (minute, n_bytes) in bytes_by_minute {
            if size >= limit {
                pieces.push(TimeRange::between(rest.start(), minute - Millis::new(1)));
                (rest, size) = (TimeRange::between(minute, rest.end()), 0);
            }
            size += n_bytes;
        }
        pieces.push(rest);
        Ok(Pieces {
            slots: pieces,
            n_series: max_series,
        })
    }
}
