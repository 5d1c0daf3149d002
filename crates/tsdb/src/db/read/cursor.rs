//! The cursor over the parts of a group: its head, and then each segment, block and sealed block.
//!
//! Rows move in this order, and the cursor lists each kind of part only when it gets there. So it finds a row that moves
//! meanwhile at least once. A part has a bounded number of rows, and its columns are read only on demand.
mod pieces;
mod scan;
mod selected;

use std::{iter::once, sync::Arc};

use column::Values;
use model::{GroupKey, RowHeader, TimeRange};

pub(crate) use self::selected::{Unsealed, Wanted};
use super::{
    select::{GroupSelection, ReadView},
    store_reader::{ReadPurpose, StoreReader},
};
use crate::{
    db::{
        MAX_SLOT_DISTANCE,
        state::{
            families::{head_cache::Listed, slots_around},
            stored_block::{BlockSet, StoredBlock},
            volumes::{OpenVolume, Shelf},
        },
    },
    error::TsdbError,
    keys::FamilyKind,
    table::{RowRange, Table},
};

/// A place that has rows of a group.
#[derive(Debug)]
pub(crate) enum Part {
    Head,
    Stored(StoredBlock),
}

/// Finds the parts of a group that may have rows in a range. Its reader skips and reports the damaged ones.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cursor<'r> {
    reader: &'r StoreReader<'r>,
    group: GroupKey,
    range: RowRange,
    /// If set, blocks without any of these series may be left out.
    selection: Option<&'r GroupSelection>,
    /// The blocks that a query has read already.
    skipped: Option<&'r BlockSet>,
}

impl StoreReader<'_> {
    pub(crate) fn cursor(&self, group: GroupKey, range: RowRange) -> Cursor<'_> {
        Cursor {
            reader: self,
            group,
            range,
            selection: None,
            skipped: None,
        }
    }
}

impl<'r> Cursor<'r> {
    /// Restricts the cursor to the parts that matter for `selection`. In a scraped group these are all, since absence from a row has a meaning.
    pub(crate) fn selecting(self, selection: &'r GroupSelection) -> Self {
        Self {
            selection: self.group.is_pushed().then_some(selection),
            ..self
        }
    }

    /// Leaves the unsealed `blocks` out of a query.
    pub(crate) fn without(self, blocks: &'r BlockSet) -> Self {
        Self {
            skipped: Some(blocks),
            ..self
        }
    }

    /// Iterates over all parts. Of the sealed blocks, these are the ones on `shelf`.
    pub(crate) fn parts(self, shelf: &Shelf) -> impl Iterator<Item = Result<Part, TsdbError>> {
        let sealed = shelf
            .with_slots_in(self.slots())
            .flat_map(move |volume| self.sealed(volume));
        self.unsealed_parts()
            .chain(sealed.map(|block| block.map(Part::Stored)))
    }

    fn unsealed_parts(self) -> impl Iterator<Item = Result<Part, TsdbError>> {
        once(Ok(Part::Head)).chain(self.unsealed().map(|block| block.map(Part::Stored)))
    }

    /// Iterates over the segments, and then over the blocks that are not sealed.
    pub(crate) fn unsealed(self) -> impl Iterator<Item = Result<StoredBlock, TsdbError>> {
        self.within(self.unsealed_families())
    }

    /// Iterates over the families of segments that may have rows of the group, and then over those of blocks.
    fn unsealed_families(self) -> impl Iterator<Item = Arc<str>> {
        let families = &self.reader.db.families.unsealed;
        self.unsealed_kinds()
            .flat_map(move |kind| families.of_slots(kind, self.slots()))
    }

    /// Iterates over the kinds of these families.
    fn unsealed_kinds(self) -> impl Iterator<Item = FamilyKind> {
        let (db, times) = (self.reader.db, self.times());
        // Most rules read a range that is newer than all blocks, and than most segments.
        let may_have_rows = move |kind: &FamilyKind| {
            (*kind == FamilyKind::Segments || db.times.has_inactive_data(times))
                && (self.reader.purpose == ReadPurpose::Maintenance
                    || (db.families.unsealed).may_reach(*kind, self.group, times.start()))
        };
        [FamilyKind::Segments, FamilyKind::Blocks]
            .into_iter()
            .filter(may_have_rows)
    }

    /// Calls `visit` with each segment and unsealed block that a query with this `view` needs, without reading them.
    pub(crate) fn for_each_unsealed(
        self,
        view: &ReadView,
        mut visit: impl FnMut(Listed),
    ) -> Result<(), TsdbError> {
        let (db, slots) = (self.reader.db, self.slots());
        for kind in self.unsealed_kinds() {
            let families = db.families.unsealed.list_since(&view.unsealed);
            for family in families.of_slots(kind, slots) {
                let all = self.list(family)?;
                let known = |block: &Listed| view.dictionaries.contains_block(block.id);
                self.needed(&all).filter(known).for_each(&mut visit);
            }
        }
        Ok(())
    }

    /// The same for the blocks in `volume`.
    pub(crate) fn for_each_sealed(
        self,
        volume: &OpenVolume,
        visit: impl FnMut(Listed),
    ) -> Result<(), TsdbError> {
        let has_series = |all: &GroupSelection| all.get(&volume.volume.dictionary).is_some();
        if self.selection.is_none_or(has_series)
            && volume.may_have(&*self.reader.db.store, self.group)
        {
            self.needed(&self.list(&volume.family)?).for_each(visit);
        }
        Ok(())
    }

    /// Iterates over the blocks in `volume`.
    pub(crate) fn sealed(
        self,
        volume: &OpenVolume,
    ) -> impl Iterator<Item = Result<StoredBlock, TsdbError>> {
        let may_have_rows = self.reader.purpose == ReadPurpose::Maintenance
            || volume.may_have(&*self.reader.db.store, self.group);
        self.within(may_have_rows.then_some(&volume.family))
    }

    /// Iterates over the segments and blocks in `families`.
    pub(crate) fn within(
        self,
        families: impl IntoIterator<Item: AsRef<str>>,
    ) -> impl Iterator<Item = Result<StoredBlock, TsdbError>> {
        families.into_iter().flat_map(move |family| {
            self.blocks_in(family.as_ref())
                .unwrap_or_else(|error| Box::new(once(Err(error))))
        })
    }

    /// Returns the headers of the rows of `part`. Some may lie outside of the range.
    pub(crate) fn headers(self, part: Part) -> Vec<RowHeader> {
        match part {
            Part::Head => self.reader.db.head.headers(self.group, self.slots()),
            Part::Stored(StoredBlock { mut head, .. }) => {
                if head.rows.is_empty() {
                    head.unpack();
                }
                head.rows
            }
        }
    }

    /// Returns the rows of `part` in the range with all their series, for maintenance.
    pub(crate) fn read_whole(self, part: Part) -> Result<Vec<Table>, TsdbError> {
        match part {
            Part::Head => Ok(self
                .reader
                .db
                .head
                .read_whole_head(self.group, self.slots())),
            Part::Stored(block) => Ok(self.read_block(block)?.into_iter().collect()),
        }
    }

    fn read_block(self, mut block: StoredBlock) -> Result<Option<Table>, TsdbError> {
        let (all, slots) = (&block.head.rows, self.slots());
        let window = all.partition_point(|row| row.slot < slots.start())
            ..all.partition_point(|row| row.slot <= slots.end());
        if window.is_empty() {
            return Ok(None);
        }
        let mut table = Table {
            rows: all[window.clone()].to_vec(),
            ..Table::default()
        };
        let is_small_part = 2 * window.len() < all.len();
        block.head.narrow_to(window.clone());
        let n_skipped = self.reader.n_skipped();
        for batch in block.head.batches() {
            let Some(read) = self.reader.read(&block, &batch)? else {
                return Ok(None);
            };
            let mut columns = Table::cropped(table.rows.clone(), window.start as u32, read).columns;
            // Values that stay encoded keep the bytes of the rows before them.
            for column in columns.iter_mut().filter(|_| is_small_part) {
                column.values = Values::packed(&column.values.to_numbers());
            }
            table.columns.append(&mut columns);
        }
        // A scraped row without some of its series would replace whole ones.
        let is_usable = self.group.is_pushed() || self.reader.n_skipped() == n_skipped;
        Ok(is_usable.then(|| block.own(table)))
    }

    /// Returns the slots of the rows, by which families are found.
    fn slots(self) -> TimeRange {
        match self.range {
            RowRange::Slots(slots) => slots,
            RowRange::Times(times) => slots_around(times),
        }
    }

    /// Returns the times of the rows, by which the blocks of a family are found.
    fn times(self) -> TimeRange {
        match self.range {
            RowRange::Slots(slots) => TimeRange::between(
                slots.start() - MAX_SLOT_DISTANCE,
                slots.end() + MAX_SLOT_DISTANCE,
            ),
            RowRange::Times(times) => times,
        }
    }
}
