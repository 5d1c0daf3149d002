//! Reads groups a short time after the other, for callers that follow what is written.
use std::collections::BTreeSet;

use model::{GroupKey, GroupSlice, Outcome, RowHeader, Shard, TimeRange};

use crate::{
    db::{MAX_SLOT_DISTANCE, Tsdb, read::store_reader::ReadPurpose},
    error::TsdbError,
    table::RowRange,
};

impl Tsdb {
    /// Returns the groups that may have rows in `slots`, of each shard that `is_wanted`.
    ///
    /// # Errors
    /// An error of the store.
    pub fn groups(
        &self,
        is_wanted: impl Fn(Shard) -> bool,
        slots: TimeRange,
    ) -> Result<BTreeSet<GroupKey>, TsdbError> {
        let days = self
            .reader(ReadPurpose::Maintenance)
            .group_days(is_wanted, slots)?;
        Ok(days.into_iter().map(|(group, _)| group).collect())
    }

    /// Returns the headers of the rows of a scraped `group` in `slots`, ascending by slot. A slot may occur twice.
    ///
    /// # Errors
    /// An error of the store.
    pub fn headers(&self, group: GroupKey, slots: TimeRange) -> Result<Vec<RowHeader>, TsdbError> {
        let mut all: Vec<RowHeader> = Vec::new();
        let shelf = self.families.volumes.shelf();
        let reader = self.reader(ReadPurpose::Query);
        let cursor = reader.cursor(group, RowRange::Times(slots));
        for part in cursor.parts(&shelf) {
            let headers = cursor.headers(part?);
            all.extend(headers.iter().filter(|row| slots.contains(row.slot)));
        }
        all.sort_by_key(|row| row.slot);
        Ok(all)
    }

    /// Returns the rows of `group` in `slots`, or `None` if there are none. Damaged data is reported and skipped.
    ///
    /// A scraped group begins with its last row of the hour before, which shows the series that have ended. If the target has recovered
    /// from a failure, the group begins with the last success, which shows the explicit timestamps that are repeated.
    ///
    /// # Errors
    /// An error of the store.
    pub fn tail(
        &self,
        group: GroupKey,
        mut slots: TimeRange,
    ) -> Result<Option<GroupSlice>, TsdbError> {
        if !group.is_pushed() {
            let around = TimeRange::between(slots.start() - MAX_SLOT_DISTANCE, slots.end());
            let all = self.headers(group, around)?;
            let (before, new) = all.split_at(all.partition_point(|row| row.slot < slots.start()));
            if new.is_empty() {
                return Ok(None);
            }
            let is_success = |row: &&RowHeader| row.stamp.outcome == Outcome::Success;
            let recovery = new.iter().find(is_success);
            let last_success = recovery.and_then(|_| before.iter().rfind(is_success));
            if let Some(previous) = last_success.or(before.last()) {
                slots = TimeRange::between(previous.slot, slots.end());
            }
        }
        self.read_slots(group, slots)
    }
}
