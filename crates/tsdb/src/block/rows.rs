//! The rows of a block as columns, which are decoded several times faster than a header for each row.
use std::ops::Range;

use model::{Outcome, RowHeader, Stamp, TimeRange, Timestamp};

use super::MAX_ROWS;
use crate::{
    codec::{DecodeError, Reader, put_uvarint, times},
    record::{put_stamp, read_stamp},
};

/// At least one row, ascending by slot. Slots and times are milliseconds.
#[derive(Clone, Debug)]
pub(crate) struct PackedRows {
    pub(crate) slots: Vec<i64>,
    pub(crate) times: Vec<i64>,
    /// The runs of rows with the same stamp.
    pub(crate) stamps: Vec<(Range<usize>, Stamp)>,
    /// Whether the times ascend, too.
    pub(crate) are_in_order: bool,
}

impl PackedRows {
    pub(crate) fn pack(rows: &[RowHeader]) -> Self {
        let mut end = 0;
        let stamps = rows.chunk_by(|a, b| a.stamp == b.stamp).map(|run| {
            end += run.len();
            (end - run.len()..end, run[0].stamp)
        });
        Self {
            slots: rows.iter().map(|row| row.slot.as_millis()).collect(),
            times: rows.iter().map(|row| row.at.as_millis()).collect(),
            stamps: stamps.collect(),
            are_in_order: rows.is_sorted_by(|a, b| a.at < b.at),
        }
    }

    pub(super) fn encode(&self, dst: &mut Vec<u8>) {
        put_uvarint(dst, self.len() as u64);
        let pairs = self.times.iter().zip(&self.slots);
        let delays: Vec<i64> = pairs.map(|(at, slot)| at.wrapping_sub(*slot)).collect();
        times::encode(dst, &self.slots);
        times::encode(dst, &delays);
        for (rows, stamp) in &self.stamps {
            put_stamp(dst, stamp);
            put_uvarint(dst, rows.len() as u64);
        }
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let n = read_count(reader)?;
        let (slots, mut times) = (times::decode(reader, n)?, times::decode(reader, n)?);
        for (delay, slot) in times.iter_mut().zip(&slots) {
            *delay = slot.wrapping_add(*delay);
        }
        let stamps = read_stamps(reader, n)?;
        if !ascend(&slots) {
            return Err(reader.error("rows out of order"));
        }
        Ok(Self {
            are_in_order: ascend(&times),
            slots,
            times,
            stamps,
        })
    }

    pub(crate) fn len(&self) -> usize {
        self.slots.len()
    }

    /// Returns the headers of `rows`, which ascend.
    pub(crate) fn headers(&self, rows: impl Iterator<Item = usize>) -> Vec<RowHeader> {
        let (mut runs, mut run) = (self.stamps.iter(), &self.stamps[0]);
        let header = |row: usize| {
            while run.0.end <= row {
                run = runs.next().expect("each row has a stamp");
            }
            RowHeader {
                slot: Timestamp::from_millis(self.slots[row]),
                at: Timestamp::from_millis(self.times[row]),
                stamp: run.1,
            }
        };
        rows.map(header).collect()
    }

    /// Like [`Self::headers`] for consecutive rows, and several times faster.
    pub(crate) fn headers_in(&self, rows: Range<usize>) -> Vec<RowHeader> {
        let mut headers = Vec::with_capacity(rows.len());
        for &(ref run, stamp) in &self.stamps {
            let run = run.start.clamp(rows.start, rows.end)..run.end.clamp(rows.start, rows.end);
            let pairs = self.slots[run.clone()].iter().zip(&self.times[run]);
            headers.extend(pairs.map(|(slot, at)| RowHeader {
                slot: Timestamp::from_millis(*slot),
                at: Timestamp::from_millis(*at),
                stamp,
            }));
        }
        headers
    }

    /// Returns the range from the slot of the row `first` to that of the row `last`.
    pub(crate) fn slots_of(&self, first: usize, last: usize) -> TimeRange {
        let slot = |row: usize| TimeRange::at(Timestamp::from_millis(self.slots[row]));
        slot(first).union(slot(last))
    }

    /// Returns the range from the earliest to the latest time of a row.
    pub(crate) fn bounds(&self) -> TimeRange {
        let extend = |(min, max): (i64, i64), at: &i64| (min.min(*at), max.max(*at));
        let (min, max) = if self.are_in_order {
            (self.times[0], self.times[self.len() - 1])
        } else {
            self.times.iter().fold((i64::MAX, i64::MIN), extend)
        };
        let at = |millis| TimeRange::at(Timestamp::from_millis(millis));
        at(min).union(at(max))
    }

    /// Returns the rows with a slot in `range`.
    pub(crate) fn with_slots_in(&self, range: TimeRange) -> Range<usize> {
        let (start, end) = (range.start().as_millis(), range.end().as_millis());
        self.slots.partition_point(|slot| *slot < start)
            ..self.slots.partition_point(|slot| *slot <= end)
    }

    /// Returns the rows that end their target.
    pub(crate) fn ends(&self) -> impl Iterator<Item = usize> {
        let ends = self
            .stamps
            .iter()
            .filter(|(_, s)| s.outcome == Outcome::End);
        ends.flat_map(|(rows, _)| rows.clone())
    }
}

fn read_count(reader: &mut Reader<'_>) -> Result<usize, DecodeError> {
    let n = reader.count(MAX_ROWS)?;
    if n == 0 {
        return Err(reader.error("a block without rows"));
    }
    Ok(n)
}

fn read_stamps(
    reader: &mut Reader<'_>,
    n: usize,
) -> Result<Vec<(Range<usize>, Stamp)>, DecodeError> {
    let (mut stamps, mut end) = (Vec::new(), 0);
    while end < n {
        let (stamp, length) = (read_stamp(reader)?, reader.count(n - end)?);
        if length == 0 {
            return Err(reader.error("an empty run of stamps"));
        }
        stamps.push((end..end + length, stamp));
        end += length;
    }
    Ok(stamps)
}

/// Returns true if `times` strictly ascend.
fn ascend(times: &[i64]) -> bool {
    // A fold of integers does not stop early, which allows vectorization.
    let pairs = times.iter().zip(&times[1..]);
    pairs.fold(0, |any, (a, b)| any | i64::from(a >= b)) == 0
}
