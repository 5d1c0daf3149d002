//! Reads groups a short time after the other, for callers that follow what is written.
use std::collections::BTreeSet;

use model::{GroupKey, GroupSlice, Shard, TimeRange, Timestamp};

use crate::{
    db::{MAX_SLOT_DISTANCE, Tsdb, read::store_reader::ReadPurpose},
    error::TsdbError,
    table::RowRange,
};

impl Tsdb {
    /// Returns the groups in `shards` that may have rows in `slots`.
    ///
    /// # Errors
    /// An error of the store.
    pub fn groups(
        &self,
        shards: impl IntoIterator<Item = Shard>,
        slots: TimeRange,
    ) -> Result<BTreeSet<GroupKey>, TsdbError> {
        let days = self
            .reader(ReadPurpose::Maintenance)
            .group_days(&BTreeSet::from_iter(shards), slots)?;
        Ok(days.into_iter().map(|(group, _)| group).collect())
    }

    /// Returns the rows of `group` in `slots`, or `None` if there are none. Damaged data is reported and skipped.
    ///
    /// A scraped group begins with its last row of the hour before, which shows the series that have ended.
    ///
    /// # Errors
    /// An error of the store.
    pub fn tail(
        &self,
        group: GroupKey,
        mut slots: TimeRange,
    ) -> Result<Option<GroupSlice>, TsdbError> {
        if !group.is_pushed() {
            let around = slots.union(TimeRange::at(slots.start() - MAX_SLOT_DISTANCE));
            let mut all: Vec<Timestamp> = Vec::new();
            let shelf = self.families.volumes.shelf();
            let reader = self.reader(ReadPurpose::Query);
            let cursor = reader.cursor(group, RowRange::Times(around));
            for part in cursor.parts(&shelf) {
                all.extend(cursor.headers(part?).iter().map(|row| row.slot));
            }
            if !all.iter().any(|slot| slots.contains(*slot)) {
                return Ok(None);
            }
            let previous = all
                .into_iter()
                .filter(|slot| (around.start()..slots.start()).contains(slot))
                .max();
            slots = previous
                .map(TimeRange::at)
                .into_iter()
                .fold(slots, TimeRange::union);
        }
        self.read_slots(group, slots)
    }
}
