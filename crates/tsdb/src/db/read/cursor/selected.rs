//! Reads the series that a query has selected from the parts that are not sealed.
use std::borrow::Cow;

use model::{TimeRange, Timestamp};
use roaring::RoaringBitmap;

use super::{Cursor, Part};
use crate::{
    db::{
        read::{
            select::{GroupSelection, ReadView},
            series_labels::SeriesLabels,
        },
        state::stored_block::StoredBlock,
    },
    error::TsdbError,
    keys::FamilyKind,
    row::DictionaryId,
    table::Table,
};

/// What a query wants of a group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wanted<'w> {
    pub(crate) selection: &'w GroupSelection,
    pub(crate) view: &'w ReadView,
    /// Set if only the latest sample of each series at this time is needed.
    pub(crate) latest: Option<Timestamp>,
    /// Set if only these labels and the metric name are needed.
    pub(crate) label_names: Option<&'w [&'w str]>,
}

/// The selected samples outside of volumes, with the labels of their series.
#[derive(Debug, Default)]
pub(crate) struct Unsealed {
    pub(crate) labels: SeriesLabels,
    pub(crate) tables: Vec<Table>,
    /// Whether some of `tables` are compacted blocks.
    pub(crate) has_blocks: bool,
}

impl<'w> Wanted<'w> {
    /// Asks for all samples and labels of `selection`.
    pub(crate) fn all(selection: &'w GroupSelection, view: &'w ReadView) -> Self {
        Self {
            selection,
            view,
            latest: None,
            label_names: None,
        }
    }
}

impl Cursor<'_> {
    /// Reads part after part, until no series needs older samples.
    pub(crate) fn read_selected(self, wanted: Wanted<'_>) -> Result<Unsealed, TsdbError> {
        let (mut read, mut lacking) = (Unsealed::default(), Cow::Borrowed(wanted.selection));
        for part in self.selecting(wanted.selection).unsealed_parts() {
            match part? {
                Part::Head => lacking = self.add_head(wanted, &mut read)?,
                Part::Stored(block) if wanted.view.dictionaries.contains_block(block.id) => {
                    self.add_block(block, &lacking, &mut read)?
                }
                Part::Stored(_) => {}
            }
            if lacking.is_empty() {
                break;
            }
        }
        read.tables
            .retain(|table| wanted.view.dictionaries.contains(table.dictionary));
        self.add_labels(wanted.selection, &mut read)?;
        Ok(read)
    }

    /// Adds the labels that the columns of `read` lack.
    pub(crate) fn add_labels(
        self,
        selection: &GroupSelection,
        read: &mut Unsealed,
    ) -> Result<(), TsdbError> {
        for table in read.tables.iter().filter(|table| !table.columns.is_empty()) {
            self.reader.add_labels(
                self.group,
                table.dictionary,
                &selection[&table.dictionary],
                self.times(),
                &mut read.labels,
            )?;
        }
        Ok(())
    }

    /// Returns the columns to read of `dictionary`, or `None` if not even its rows matter: absence from a pushed row has no meaning.
    pub(crate) fn columns_of(
        self,
        selection: &GroupSelection,
        dictionary: DictionaryId,
    ) -> Option<Cow<'_, RoaringBitmap>> {
        selection
            .get(&dictionary)
            .map(Cow::Borrowed)
            .or_else(|| (!self.group.is_pushed()).then(Cow::default))
    }

    /// Reads the head, and the labels that are in memory. Returns the series that the other parts may add to.
    fn add_head<'w>(
        self,
        wanted: Wanted<'w>,
        read: &mut Unsealed,
    ) -> Result<Cow<'w, GroupSelection>, TsdbError> {
        let Wanted {
            selection,
            view,
            latest,
            label_names,
        } = wanted;
        let (db, group, range) = (self.reader.db, self.group, self.times());
        let add_labels = &mut |dictionary: &_, ordinals: &_| {
            read.labels.insert(dictionary, ordinals, label_names)
        };
        if group.is_pushed() {
            db.head
                .read_pushed_head(group, selection, range, &mut read.tables, add_labels);
        } else if let Some(row) = db.head.read_head(
            group,
            selection,
            (range, latest),
            view,
            &mut read.tables,
            add_labels,
        ) {
            if !db.has_stored(group, TimeRange::between(row.since, range.end()))? {
                return Ok(Cow::Owned(row.others));
            }
            read.tables.clear();
            return self.add_head(
                Wanted {
                    latest: None,
                    ..wanted
                },
                read,
            );
        }
        Ok(Cow::Borrowed(selection))
    }

    /// Adds all rows of `block` and the columns of `selection`, if it has data in the range.
    pub(crate) fn add_block(
        self,
        mut block: StoredBlock,
        selection: &GroupSelection,
        read: &mut Unsealed,
    ) -> Result<(), TsdbError> {
        let range = self.times();
        if let Some(columns) = self.columns_of(selection, block.id.dictionary)
            && block.head.bounds.overlaps(range)
        {
            block.head.narrow(|row| range.contains(row.at));
            read.has_blocks |= FamilyKind::Blocks.includes(&block.family);
            let columns = self.reader.read(&block, &columns)?;
            read.tables
                .extend(columns.map(|columns| block.into_table(columns)));
        }
        Ok(())
    }
}
