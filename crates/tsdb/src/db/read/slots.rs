//! Reads whole rows of a group by their slots, for exports and imports.

use model::{GroupKey, GroupSlice, RowHeader, TimeRange};
use roaring::RoaringBitmap;

use super::{
    blocks::{ReadPurpose, StoredBlock},
    select::GroupSelection,
};
use crate::{
    db::{
        MAX_SLOT_DISTANCE, Tsdb,
        state::{
            tombstones::{TombstoneSet, hide_deleted},
            volumes::Shelf,
        },
    },
    error::TsdbError,
    table::{RowRange, Table, slice, union},
};

impl Tsdb {
    /// Returns all rows and series of `group` with slots in `slots`, or `None` if there is no such row.
    pub(crate) fn read_all_series(
        &self,
        group: GroupKey,
        slots: TimeRange,
        tombstones: &TombstoneSet,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<Option<GroupSlice>, TsdbError> {
        let shelf = self.families.volumes.shelf();
        self.read_all_series_on(&shelf, group, slots, tombstones, on_damage)
    }

    /// Like [`Self::read_all_series`], without other volumes than those on `shelf`.
    pub(crate) fn read_all_series_on(
        &self,
        shelf: &Shelf,
        group: GroupKey,
        slots: TimeRange,
        tombstones: &TombstoneSet,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<Option<GroupSlice>, TsdbError> {
        let mut tables = self.read_slots(shelf, group, slots, on_damage)?;
        let mut selection = GroupSelection::new();
        for table in &tables {
            let ordinals = table.columns.iter().map(|column| column.ordinal.0);
            let selected: &mut RoaringBitmap = selection.entry(table.dictionary).or_default();
            selected.extend(ordinals);
        }
        let labels = self.series_labels_or(group, &selection, slots, on_damage)?;
        let has_labels = |table: &Table| {
            let mut columns = table.columns.iter();
            columns.all(|column| labels.get(table.dictionary, column.ordinal).is_some())
        };
        tables.retain(|table| group.is_pushed() || has_labels(table));
        for table in &mut tables {
            let dictionary = table.dictionary;
            hide_deleted(tombstones, group, table, |ordinal| {
                labels.get(dictionary, ordinal)
            });
        }
        let labels = |dictionary, ordinal| labels.get(dictionary, ordinal);
        if group.is_pushed() {
            return Ok(union::slice(group, tables, slots, labels));
        }
        let slice = slice(group, tables, RowRange::Slots(slots), labels);
        Ok((!slice.rows.is_empty()).then_some(slice))
    }

    /// Returns the tables of `group` that have rows with slots in `slots`. They may have others, too.
    fn read_slots(
        &self,
        shelf: &Shelf,
        group: GroupKey,
        slots: TimeRange,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<Vec<Table>, TsdbError> {
        let is_in = |row: &RowHeader| slots.contains(row.slot);
        let mut tables = self.head.read_whole_head(group, slots);
        // Blocks are found by the times of their rows, which may be some way from the slots.
        let times = TimeRange::at(slots.start() - MAX_SLOT_DISTANCE)
            .union(TimeRange::at(slots.end() + MAX_SLOT_DISTANCE));
        let purpose = ReadPurpose::Maintenance;
        for family in self.families.with_slots_in(shelf, slots) {
            for (id, mut head) in self
                .blocks
                .heads(purpose, &family, group, times, on_damage)?
            {
                if !head.rows.iter().any(is_in) {
                    continue;
                }
                let wanted = head.ordinals.iter().copied().collect();
                head.narrow(is_in);
                let block = StoredBlock {
                    family: &family,
                    id,
                    head: &head,
                };
                let mut is_intact = true;
                let mut on_damage = |error| {
                    is_intact = false;
                    on_damage(error);
                };
                let table =
                    self.blocks
                        .read_existing_block(purpose, block, &wanted, &mut on_damage)?;
                // A row without some of its series would replace whole ones.
                if is_intact || group.is_pushed() {
                    tables.extend(table);
                }
            }
        }
        Ok(tables)
    }
}
