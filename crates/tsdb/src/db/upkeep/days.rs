//! The stored data by day, for tools that inspect a data directory.

use model::{TimeRange, Timestamp};
use store::KeyRange;

use crate::{
    db::Tsdb,
    error::TsdbError,
    keys::{DATA, FamilyKind},
    volume::range_of_days,
};

/// The stored data of one UTC day. Days that were sealed together have equal shares of the entries and bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredDay {
    /// The time range of the day.
    pub range: TimeRange,
    /// The number of entries of segments and blocks. Data that is only in the log is not included.
    pub n_blocks: u64,
    /// The approximate size in bytes of segments, blocks, dictionaries and postings.
    pub n_bytes: u64,
}

impl Tsdb {
    /// Returns the time of each volume, and of each day that is not sealed.
    pub fn stored_ranges(&self) -> Vec<TimeRange> {
        self.families
            .stored_days()
            .iter()
            .map(|(days, _)| range_of_days(days))
            .collect()
    }

    /// Returns the start of the first day with samples.
    pub fn first_day(&self) -> Option<Timestamp> {
        let day = FamilyKind::Blocks.span_at(self.times.range()?.start());
        Some(FamilyKind::Blocks.start(day))
    }

    /// Returns the days that may have data, oldest first. Reads every block but decodes none.
    ///
    /// # Errors
    /// An error of the store.
    pub fn days(&self) -> Result<Vec<StoredDay>, TsdbError> {
        let (mut stored, shelf) = (Vec::new(), self.families.volumes.shelf());
        for (days, volume) in self.families.stored_days() {
            let (range, mut n_blocks) = (range_of_days(&days), 0);
            for family in self.families.with_slots_in(&shelf, range) {
                for entry in self.store.scan_once(&family, KeyRange::prefix(&[DATA]))? {
                    entry?;
                    n_blocks += 1;
                }
            }
            let sealed = volume.map_or(Ok(0), |volume| self.families.volume_bytes(volume))?;
            let (n_bytes, n_days) = (
                sealed + self.families.unsealed_bytes(&days)?,
                days.clone().count() as u64,
            );
            stored.extend(days.map(|day| StoredDay {
                range: FamilyKind::Blocks.range(day),
                n_blocks: u64::div_ceil(n_blocks, n_days),
                n_bytes: n_bytes / n_days,
            }));
        }
        Ok(stored)
    }
}
