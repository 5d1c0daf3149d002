//! Repair of damaged data: says what to transfer again, and removes the blocks that a transfer has replaced.
use std::collections::HashSet;

use model::{GroupKey, TimeRange};
use store::Batch;

use crate::{
    db::{
        Tsdb,
        read::{cursor::Part, select::GroupSelection, store_reader::ReadPurpose},
        state::stored_block::StoredBlock,
    },
    error::TsdbError,
    keys::FamilyKind,
    table::RowRange,
    volume::{IndexId, Volume},
};

/// Where stored data is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DamagedRange {
    /// The group of the data, if it is known.
    pub group: Option<GroupKey>,
    /// The range to transfer again: the slots of scraped rows, or the time in which pushed samples arrived.
    pub range: TimeRange,
    /// The slots of the damaged rows.
    stored: TimeRange,
}

impl Tsdb {
    /// Returns where damaged data was found since the last call. Each range is returned once.
    ///
    /// Another database may have the rows. Once they are received, [`Tsdb::finish_repair`] must be called.
    pub fn take_damaged_ranges(&self) -> Vec<DamagedRange> {
        let new = self.damage.take_new_places();
        let new = new.into_iter().map(|(group, first, last)| {
            let stored = TimeRange::between(first, last);
            let is_scraped = group.is_some_and(|group| !group.is_pushed());
            let range = if is_scraped {
                stored
            } else {
                self.arrivals.arrived_range(stored)
            };
            DamagedRange {
                group,
                range,
                stored,
            }
        });
        new.collect()
    }

    /// Ends the repair of `damaged`, of which all rows were received again: removes the damaged blocks, and reports the
    /// damage no longer. A damaged block with a row that is not stored elsewhere remains.
    ///
    /// # Errors
    /// An error of the store. The call can be repeated.
    pub fn finish_repair(&self, damaged: &DamagedRange) -> Result<(), TsdbError> {
        let DamagedRange { group, stored, .. } = *damaged;
        let _maintenance = self.maintenance.lock();
        let scraped = group.filter(|group| !group.is_pushed());
        if let Some(group) = scraped
            && !self.remove_replaced_blocks(group, stored)?
        {
            return Ok(());
        }
        self.damage.forget_lost(group, stored)?;
        self.damage
            .set_repaired((group, stored.start(), stored.end()));
        Ok(())
    }

    /// Deletes the damaged blocks of a scraped group with slots in `slots` whose rows are all stored in intact blocks, too.
    /// Returns false if another damaged block remains.
    fn remove_replaced_blocks(&self, group: GroupKey, slots: TimeRange) -> Result<bool, TsdbError> {
        let intact = self.stored_stamps(group, slots)?;
        let (mut batch, mut indexes, mut are_all_replaced) = (Batch::new(), HashSet::new(), true);
        let shelf = self.families.volumes.shelf();
        let reader = self.reader(ReadPurpose::Maintenance);
        for part in reader.cursor(group, RowRange::Slots(slots)).parts(&shelf) {
            let Part::Stored(block) = part? else { continue };
            let StoredBlock { family, id, head } = &block;
            if !head.rows.iter().any(|row| slots.contains(row.slot)) || self.is_intact(&block)? {
                continue;
            }
            if head.rows.iter().all(|row| intact.contains_key(&row.slot)) {
                id.delete(family, head, &mut batch);
                let day = IndexId::Day(FamilyKind::Index.span_at(head.rows[0].slot));
                indexes.insert(Volume::of_family(family).map_or(day, IndexId::Volume));
            } else {
                are_all_replaced = false;
            }
        }
        if !batch.is_empty() {
            self.families.write_synced(batch)?;
            // The indexes may list series that have no other blocks.
            indexes.retain(|index| self.families.contains(&index.family()));
            self.damage.rebuild_indexes(indexes);
        }
        Ok(are_all_replaced)
    }

    /// Returns true if all columns of `block` and their labels can be read.
    fn is_intact(&self, block: &StoredBlock) -> Result<bool, TsdbError> {
        let reader = self.reader(ReadPurpose::Maintenance);
        let StoredBlock { id, head, .. } = block;
        let selection = GroupSelection::of(id.dictionary, block.ordinals());
        Ok(reader.has_intact_columns(block)?
            && reader.has_intact_labels(id.group, &selection, head.bounds)?)
    }
}
