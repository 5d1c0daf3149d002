//! Reads groups a short time after the other, for callers that follow what is written.
use std::collections::BTreeSet;

use model::{GroupKey, GroupSlice, Shard, TimeRange, Timestamp};

use crate::{
    db::{MAX_SLOT_DISTANCE, Tsdb, read::blocks::ReadPurpose},
    error::TsdbError,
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
        let on_damage = &mut |error| self.damage.report(&error);
        let parts = self.stored_parts(&BTreeSet::from_iter(shards), slots, on_damage)?;
        Ok(parts.into_iter().map(|(group, _)| group).collect())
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
        let (reader, tombstones) = (self, self.tombstones.current());
        let on_damage = &mut |error| reader.damage.report(&error);
        if !group.is_pushed() {
            let around = slots.union(TimeRange::at(slots.start() - MAX_SLOT_DISTANCE));
            let mut all: Vec<Timestamp> = Vec::new();
            if let Some(group) = reader.head.group(group) {
                all.extend(group.lock().rows.iter().map(|row| row.header.slot));
            }
            let shelf = reader.families.volumes.shelf();
            for family in reader.families.with_slots_in(&shelf, around) {
                for (_, head) in
                    reader
                        .blocks
                        .heads(ReadPurpose::Query, &family, group, around, on_damage)?
                {
                    all.extend(head.rows.iter().map(|row| row.slot));
                }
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
        reader.read_all_series(group, slots, &tombstones, on_damage)
    }
}
