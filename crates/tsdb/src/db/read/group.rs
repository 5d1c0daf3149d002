//! Merges the head, segments, blocks and volumes of one group.
//!
//! What is not sealed is read once. Volumes never change, so they can be read for a few series at a time, and again.
use std::{borrow::Cow, collections::BTreeMap};

use model::{GroupKey, GroupSlice, Labels, TimeRange, Windows};
use roaring::RoaringBitmap;

use super::{
    head::LastRow,
    select::{GroupSelection, ReadView},
    series_labels::SeriesLabels,
    store_reader::StoreReader,
    volume::VolumeRead,
};
use crate::{
    db::state::{families::slots_around, head::Head, volumes::Volumes},
    error::TsdbError,
    keys::FamilyKind,
    row::{DictionaryId, Ordinal},
    table::{RowRange, Table, interleaved, slice, union},
};

/// The selected series of a group, with their labels and their data outside of volumes.
#[derive(Debug)]
pub(crate) struct GroupRead<'r> {
    view: &'r ReadView,
    group: GroupKey,
    selection: &'r GroupSelection,
    range: TimeRange,
    labels: SeriesLabels,
    unsealed: Vec<Table>,
    /// Whether some of `unsealed` are compacted blocks.
    has_blocks: bool,
}

/// What suffices for the caller of a read. Unless that is the default, the result must not be merged with another replica.
#[derive(Clone, Copy, Debug, Default)]
pub struct Needs<'n> {
    /// The windows for which series may be thinned.
    pub windows: Option<Windows>,
    /// The labels that series must have beside their name, if they may lose the others and so become equal. A series with a type or a
    /// unit stays whole.
    pub labels: Option<&'n [&'n str]>,
}

/// How the series of a read are returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Layout {
    OneSlice,
    /// Pushed series with times of their own get a slice each.
    Divisible,
}

impl<'r> GroupRead<'r> {
    /// Reads what is not sealed.
    pub(super) fn begin(
        reader: &StoreReader<'_>,
        group: GroupKey,
        selection: &'r GroupSelection,
        range: TimeRange,
        needs: Needs<'_>,
        view: &'r ReadView,
    ) -> Result<Self, TsdbError> {
        let mut read = Self {
            view,
            group,
            selection,
            range,
            labels: SeriesLabels::default(),
            unsealed: Vec::new(),
            has_blocks: false,
        };
        let mut last_row = read.read_head(&reader.db.head, needs);
        if let Some(row) = &last_row
            && reader
                .db
                .has_stored(group, TimeRange::between(row.since, range.end()))?
        {
            last_row = read.read_head(
                &reader.db.head,
                Needs {
                    windows: None,
                    ..needs
                },
            );
        }
        reader.add_cached_labels(group, selection, &mut read.labels)?;
        reader.load_missing_labels(group, selection, range, &mut read.labels)?;
        match last_row {
            Some(row) if row.others.is_empty() => {}
            Some(row) => read.read_unsealed(reader, &row.others)?,
            None => read.read_unsealed(reader, selection)?,
        }
        read.unsealed
            .retain(|table| view.dictionaries.contains(table.dictionary));
        Ok(read)
    }

    /// Replaces the tables by those of the head. Returns the last row if some series were read from that row alone.
    fn read_head(&mut self, head: &Head, needs: Needs<'_>) -> Option<LastRow> {
        let Self {
            view,
            group,
            selection,
            range,
            ..
        } = *self;
        // Deletions, and the columns of a series in several dictionaries, are found by whole label sets.
        let names = needs
            .labels
            .filter(|_| selection.len() == 1 && view.tombstones.is_empty());
        let add_labels =
            &mut |dictionary: &_, ordinals: &_| self.labels.insert(dictionary, ordinals, names);
        let tables = &mut self.unsealed;
        tables.clear();
        if group.is_pushed() {
            head.read_pushed_head(group, selection, range, tables, add_labels);
            return None;
        }
        let latest = view.latest(needs.windows, range);
        head.read_head(group, selection, (range, latest), view, tables, add_labels)
    }

    /// Adds the segments and blocks with data in the range: all their rows, and the columns of `selection`.
    fn read_unsealed(
        &mut self,
        reader: &StoreReader<'_>,
        selection: &GroupSelection,
    ) -> Result<(), TsdbError> {
        for block in reader
            .cursor(self.group, RowRange::Times(self.range))
            .selecting(selection)
            .unsealed()
        {
            let mut block = block?;
            if let Some(wanted) = self.wanted(selection, block.id.dictionary)
                && block.head.bounds.overlaps(self.range)
                && self.view.dictionaries.contains_block(block.id)
            {
                block.head.narrow(|row| self.range.contains(row.at));
                self.unsealed.extend(reader.read(&block, &wanted)?);
                self.has_blocks |= FamilyKind::Blocks.includes(&block.family);
            }
        }
        Ok(())
    }

    /// Returns the columns to read of `dictionary`, or `None` if not even its rows matter: absence from a pushed row has no meaning.
    fn wanted<'s>(
        &self,
        selection: &'s GroupSelection,
        dictionary: DictionaryId,
    ) -> Option<Cow<'s, RoaringBitmap>> {
        selection
            .get(&dictionary)
            .map(Cow::Borrowed)
            .or_else(|| (!self.group.is_pushed()).then(Cow::default))
    }

    /// Divides the series into parts with about `max_days` sealed days each. Returns no part if none of them is in a volume.
    pub(crate) fn divide(&self, volumes: &Volumes, max_days: u64) -> Vec<GroupSelection> {
        let days_of = |id| volumes.with_dictionary(id).map_or(0, |v| v.n_days as u64);
        let all = self.selection.iter();
        match all
            .map(|(id, ordinals)| days_of(*id) * ordinals.len())
            .sum()
        {
            0 => return Vec::new(),
            n_days if max_days >= n_days => return vec![self.selection.clone()],
            _ => {}
        }
        let mut series: BTreeMap<&Labels, Vec<(DictionaryId, u32, u64)>> = BTreeMap::new();
        for (id, ordinals) in self.selection {
            let n_days = days_of(*id);
            for ordinal in ordinals {
                if let Some(labels) = self.labels.get(*id, Ordinal(ordinal)) {
                    series
                        .entry(labels)
                        .or_default()
                        .push((*id, ordinal, n_days));
                }
            }
        }
        let (mut parts, mut part, mut size) = (Vec::new(), GroupSelection::new(), 0);
        for places in series.into_values() {
            if size >= max_days {
                parts.push(std::mem::take(&mut part));
                size = 0;
            }
            for (id, ordinal, n_days) in places {
                part.entry(id).or_default().insert(ordinal);
                size += n_days;
            }
        }
        parts.push(part);
        parts
    }

    /// Returns all series, thinned for `windows`.
    pub(crate) fn into_slices(
        mut self,
        windows: Option<&Windows>,
        reader: &StoreReader<'_>,
    ) -> Result<Vec<GroupSlice>, TsdbError> {
        let tables = std::mem::take(&mut self.unsealed);
        self.merge(tables, self.selection, windows, Layout::Divisible, reader)
    }

    /// Returns the series of `part`, thinned for `windows`.
    pub(crate) fn part(
        &self,
        part: &GroupSelection,
        windows: Option<&Windows>,
        reader: &StoreReader<'_>,
    ) -> Result<Vec<GroupSlice>, TsdbError> {
        let copy = |table: &Table| {
            let wanted = part.get(&table.dictionary);
            let columns = table.columns.iter();
            let columns = columns.filter(|c| wanted.is_some_and(|w| w.contains(c.ordinal.0)));
            Table {
                rows: table.rows.clone(),
                columns: columns.cloned().collect(),
                ..*table
            }
        };
        self.merge(
            self.unsealed.iter().map(copy).collect(),
            part,
            windows,
            Layout::Divisible,
            reader,
        )
    }

    /// Merges `tables` with what the volumes have of `selection`.
    fn merge(
        &self,
        mut tables: Vec<Table>,
        selection: &GroupSelection,
        windows: Option<&Windows>,
        layout: Layout,
        reader: &StoreReader<'_>,
    ) -> Result<Vec<GroupSlice>, TsdbError> {
        let Self {
            group,
            range,
            view,
            ref labels,
            mut has_blocks,
            ..
        } = *self;

        for volume in view.shelf.with_slots_in(slots_around(range)) {
            let id = volume.volume.dictionary;
            let Some(wanted) = &self.wanted(selection, id) else {
                continue;
            };
            let mut tombstones = view
                .tombstones
                .values()
                .filter(|t| t.concerns(volume.volume));
            let has_deleted = tombstones.any(|t| labels.any(id, |labels| t.selects(labels)));
            let read = VolumeRead {
                volume,
                group,
                selection,
                wanted,
                range,
                windows: windows.filter(|_| !has_deleted),
            };
            reader.read_volume(&read, &mut tables)?;
            has_blocks = true;
        }
        for table in &mut tables {
            labels.hide_deleted(&view.tombstones, group, table);
        }
        let labels = |dictionary, ordinal| labels.get(dictionary, ordinal);
        if layout == Layout::Divisible && group.is_pushed() && interleaved::are_interleaved(&tables)
        {
            let all = interleaved::by_series(tables, labels).into_iter();
            return Ok(all
                .filter_map(|tables| union::slice(group, tables, range, labels))
                .collect());
        }
        let mut slice = if group.is_pushed() {
            union::slice(group, tables, range, labels)
        } else {
            let slice = slice(group, tables, RowRange::Times(range), labels);
            (!slice.series.is_empty()).then_some(slice)
        };
        if has_blocks && let Some(slice) = &mut slice {
            // Blocks store buckets in an order of their own, which results must not show.
            slice.series.sort_by(|a, b| a.labels.cmp(&b.labels));
        }
        Ok(slice.into_iter().collect())
    }
}

impl StoreReader<'_> {
    /// Reads the selected series of one group.
    pub(super) fn read_group(
        &self,
        group: GroupKey,
        selection: &GroupSelection,
        range: TimeRange,
        view: &ReadView,
    ) -> Result<Option<GroupSlice>, TsdbError> {
        let mut read = GroupRead::begin(self, group, selection, range, Needs::default(), view)?;
        let tables = std::mem::take(&mut read.unsealed);
        Ok(read
            .merge(tables, selection, None, Layout::OneSlice, self)?
            .pop())
    }
}
