//! Repair of damaged data: says what to import again, and removes the blocks that an import has replaced.
use std::collections::{BTreeMap, HashSet};

use model::{GroupKey, TimeRange, Timestamp};
use roaring::RoaringBitmap;
use store::Batch;

use super::{
    blocks::{ReadPurpose, StoredBlock},
    import::Importer,
    select::GroupSelection,
};
use crate::{
    error::TsdbError,
    keys::FamilyKind,
    volume::{IndexId, Volume},
};

/// Where stored data is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DamagedRange {
    /// The group of the data, if it is known.
    pub group: Option<GroupKey>,
    /// The range to import again: the slots of scraped rows, or the time in which pushed samples arrived.
    pub range: TimeRange,
    /// The slots of the damaged rows.
    stored: TimeRange,
}

/// A group, if it is known, and the first and the last slot of damaged rows.
pub(super) type Place = (Option<GroupKey>, Timestamp, Timestamp);

/// The places of all damage that was found since the start.
#[derive(Debug, Default)]
pub(super) struct DamagedPlaces(BTreeMap<Place, PlaceState>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PlaceState {
    /// [`Tsdb::take_damaged_ranges`](super::Tsdb::take_damaged_ranges) has not returned it yet.
    New,
    Reported,
    /// All rows were imported again. Entries that cannot be read may remain in the files.
    Repaired,
}

impl DamagedPlaces {
    /// Adds a place. Returns false if it was repaired.
    pub(super) fn add(&mut self, group: Option<GroupKey>, slots: TimeRange) -> bool {
        let place = (group, slots.start(), slots.end());
        let state = self.0.entry(place).or_insert(PlaceState::New);
        *state != PlaceState::Repaired
    }

    /// Returns the places that are new.
    pub(super) fn take_new(&mut self) -> Vec<Place> {
        let states = self.0.iter_mut();
        let new = states.filter(|(_, state)| **state == PlaceState::New);
        new.map(|(place, state)| {
            *state = PlaceState::Reported;
            *place
        })
        .collect()
    }

    /// Records that all rows of `place` were imported again.
    pub(super) fn set_repaired(&mut self, place: Place) {
        self.0.insert(place, PlaceState::Repaired);
    }
}

impl Importer<'_> {
    pub(super) fn take_damaged_ranges(&self) -> Vec<DamagedRange> {
        let new = self.damage.take_new_places();
        let new = new.into_iter().map(|(group, first, last)| {
            let stored = TimeRange::at(first).union(TimeRange::at(last));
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

    pub(super) fn finish_repair(&self, damaged: &DamagedRange) -> Result<(), TsdbError> {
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
        let on_damage = &mut |error| self.damage.report(&error);
        let intact =
            self.reader
                .read_all_series(group, slots, &self.tombstones.current(), on_damage)?;
        let intact = intact.iter().flat_map(|slice| &slice.rows);
        let intact: HashSet<Timestamp> = intact.map(|row| row.slot).collect();
        let (mut batch, mut indexes, mut are_all_replaced) = (Batch::new(), HashSet::new(), true);
        let shelf = self.families.volumes.shelf();
        for family in &self.families.with_slots_in(&shelf, slots) {
            let purpose = ReadPurpose::Maintenance;
            for (id, head) in
                self.blocks
                    .heads(purpose, family, group, TimeRange::ALL, on_damage)?
            {
                let block = StoredBlock {
                    family,
                    id,
                    head: &head,
                };
                let is_in = head.rows.iter().any(|row| slots.contains(row.slot));
                if !is_in || self.is_intact(block)? {
                    continue;
                }
                if head.rows.iter().all(|row| intact.contains(&row.slot)) {
                    id.delete(family, &head, &mut batch);
                    let day = IndexId::Day(FamilyKind::Index.span_at(head.rows[0].slot));
                    indexes.insert(Volume::of_family(family).map_or(day, IndexId::Volume));
                } else {
                    are_all_replaced = false;
                }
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
    pub(super) fn is_intact(&self, block: StoredBlock<'_>) -> Result<bool, TsdbError> {
        let (mut is_intact, head) = (true, block.head);
        let on_damage = &mut |_| is_intact = false;
        let ordinals: RoaringBitmap = head.ordinals.iter().copied().collect();
        self.blocks
            .read_block(ReadPurpose::Maintenance, block, &ordinals, on_damage)?;
        let dictionary = block.id.dictionary;
        let selection = GroupSelection::from([(dictionary, ordinals)]);
        let labels =
            self.reader
                .series_labels_or(block.id.group, &selection, head.bounds, &mut |_| {})?;
        let mut ordinals = head.ordinals.iter().copied().map(crate::row::Ordinal);
        Ok(is_intact && ordinals.all(|ordinal| labels.get(dictionary, ordinal).is_some()))
    }
}
