//! The cursor over the parts of a group: its head, and then each segment, block and sealed block.
//!
//! Rows move in this order, and the cursor lists each kind of part only when it gets there. So it finds a row that moves
//! meanwhile at least once. A part has a bounded number of rows, and its columns are read only on demand.
mod scan;

use std::iter::once;

use model::{GroupKey, RowHeader, TimeRange};

use super::{
    select::GroupSelection,
    store_reader::{ReadPurpose, StoreReader},
};
use crate::{
    db::{
        MAX_SLOT_DISTANCE,
        state::{
            families::slots_around,
            stored_block::StoredBlock,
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
}

impl StoreReader<'_> {
    pub(crate) fn cursor(&self, group: GroupKey, range: RowRange) -> Cursor<'_> {
        Cursor {
            reader: self,
            group,
            range,
            selection: None,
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

    /// Iterates over all parts. Of the sealed blocks, these are the ones on `shelf`.
    pub(crate) fn parts(self, shelf: &Shelf) -> impl Iterator<Item = Result<Part, TsdbError>> {
        let sealed = shelf
            .with_slots_in(self.slots())
            .flat_map(move |volume| self.sealed(volume));
        once(Ok(Part::Head)).chain(
            self.unsealed()
                .chain(sealed)
                .map(|block| block.map(Part::Stored)),
        )
    }

    /// Iterates over the segments, and then over the blocks that are not sealed.
    pub(crate) fn unsealed(self) -> impl Iterator<Item = Result<StoredBlock, TsdbError>> {
        let db = self.reader.db;
        // Most rules read a range that is newer than all blocks.
        let may_have_rows = move |kind: &FamilyKind| {
            *kind == FamilyKind::Segments || db.times.has_inactive_data(self.times())
        };
        let kinds = [FamilyKind::Segments, FamilyKind::Blocks]
            .into_iter()
            .filter(may_have_rows);
        self.within(kinds.flat_map(move |kind| db.families.of_slots(kind, self.slots())))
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

    /// Returns all series of `part`, for maintenance. Rows outside of the range may lack their samples.
    pub(super) fn read_whole(self, part: Part) -> Result<Vec<Table>, TsdbError> {
        let slots = self.slots();
        let is_in = |row: &RowHeader| slots.contains(row.slot);
        match part {
            Part::Head => Ok(self.reader.db.head.read_whole_head(self.group, slots)),
            Part::Stored(mut block) if block.head.rows.iter().any(is_in) => {
                block.head.narrow(is_in);
                let n_skipped = self.reader.n_skipped();
                let table = self.reader.read(&block, &block.ordinals())?;
                // A scraped row without some of its series would replace whole ones.
                let is_usable = self.group.is_pushed() || self.reader.n_skipped() == n_skipped;
                Ok(table.into_iter().filter(|_| is_usable).collect())
            }
            Part::Stored(_) => Ok(Vec::new()),
        }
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
