//! Reads whole rows of a group by their slots.
use std::collections::BTreeSet;

use model::{GroupKey, GroupSlice, Shard, TimeRange};

use super::{
    select::GroupSelection,
    store_reader::{ReadPurpose, StoreReader},
};
use crate::{
    db::{
        Tsdb,
        state::{tombstones::TombstoneSet, volumes::Shelf},
    },
    error::TsdbError,
    keys::FamilyKind,
    table::{Column, RowRange, slice},
};

impl Tsdb {
    /// Divides `slots` into ranges that have a bounded number of samples of `group`.
    ///
    /// # Errors
    /// An error of the store.
    pub fn pieces(&self, group: GroupKey, slots: TimeRange) -> Result<Vec<TimeRange>, TsdbError> {
        self.reader(ReadPurpose::Maintenance)
            .cursor(group, RowRange::Slots(slots))
            .pieces(&self.families.volumes.shelf())
            .map(|pieces| pieces.slots)
    }

    /// Returns the intact rows of `group` with `slots`, with all their series, or `None` if there is no such row.
    pub(crate) fn read_slots(
        &self,
        group: GroupKey,
        slots: TimeRange,
    ) -> Result<Option<GroupSlice>, TsdbError> {
        let tombstones = self.tombstones.current();
        self.reader(ReadPurpose::Maintenance).read_slots(
            &self.families.volumes.shelf(),
            group,
            slots,
            &tombstones,
        )
    }
}

impl StoreReader<'_> {
    /// Like [`Tsdb::read_slots`], without other volumes than those on `shelf`.
    pub(crate) fn read_slots(
        &self,
        shelf: &Shelf,
        group: GroupKey,
        slots: TimeRange,
        tombstones: &TombstoneSet,
    ) -> Result<Option<GroupSlice>, TsdbError> {
        let cursor = self.cursor(group, RowRange::Slots(slots));
        let mut tables = Vec::new();
        for part in cursor.parts(shelf) {
            tables.extend(cursor.read_whole(part?)?);
        }
        let mut selection = GroupSelection::new();
        for table in &tables {
            let ordinals = selection.of_mut(table.dictionary);
            for run in (table.columns).chunk_by(|a, b| a.ordinal.0 + 1 == b.ordinal.0) {
                ordinals.insert_range(run[0].ordinal.0..=run[run.len() - 1].ordinal.0);
            }
        }
        let labels = self.series_labels(group, &selection, slots)?;
        for table in &mut tables {
            labels.hide_deleted(tombstones, group, table);
        }
        // A scraped row without some of its series would replace whole ones.
        let are_all_usable = group.is_pushed() || labels.has_all(&selection);
        let labels = |dictionary, ordinal| labels.get(dictionary, ordinal);
        tables.retain(|table| {
            let has_labels = |column: &Column| labels(table.dictionary, column.ordinal).is_some();
            are_all_usable || table.columns.iter().all(has_labels)
        });
        Ok(slice(group, tables, RowRange::Slots(slots), labels))
    }

    /// Returns the groups of each shard that `is_wanted` which may have data with slots in `range`, each with the days of that data.
    ///
    /// Memory comes first, then segments, blocks and volumes: data moves in this order, so that none is missed.
    pub(crate) fn group_days(
        &self,
        is_wanted: impl Fn(Shard) -> bool,
        range: TimeRange,
    ) -> Result<BTreeSet<(GroupKey, i64)>, TsdbError> {
        let shelf = self.db.families.volumes.shelf();
        let mut found = self.db.head.days_in_memory();
        found.retain(|(group, _)| is_wanted(group.shard()));
        for family in self.db.families.with_slots_in(&shelf, range) {
            let (slots, day) = (FamilyKind::range_of(&family), |at| {
                FamilyKind::Blocks.span_at(at)
            });
            let days = day(slots.start().max(range.start()))..=day(slots.end().min(range.end()));
            let mut next = Some(GroupKey(0));
            while let Some(from) = next {
                let Some(group) = self.first_group(&family, from)? else {
                    break;
                };
                next = if is_wanted(group.shard()) {
                    found.extend(days.clone().map(|day| (group, day)));
                    group.0.checked_add(1).map(GroupKey)
                } else {
                    // Skips the groups of all shards that are not wanted.
                    let later = (group.shard().0..=u16::MAX).find(|shard| is_wanted(Shard(*shard)));
                    later.map(|shard| GroupKey(u64::from(shard) << 48))
                };
            }
        }
        Ok(found)
    }
}
