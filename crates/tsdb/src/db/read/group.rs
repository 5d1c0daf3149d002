//! Merges the head, segments, blocks and volumes of one group.
//!
//! What is not sealed is read once. Volumes never change, so they can be read for a few series at a time, and again.
use std::collections::BTreeMap;

use model::{GroupKey, GroupSlice, Labels, TimeRange, Timestamp, Windows, sort_by_labels};

use super::{
    cursor::{Unsealed, Wanted},
    select::{GroupSelection, ReadView},
    store_reader::StoreReader,
    volume::VolumeRead,
};
use crate::{
    db::state::{families::slots_around, volumes::Volumes},
    error::TsdbError,
    row::{DictionaryId, Ordinal},
    table::{RowRange, Table, slice, slices},
};

/// The selected series of a group, with their labels and their data outside of volumes.
#[derive(Debug)]
pub(crate) struct GroupRead<'r> {
    view: &'r ReadView,
    group: GroupKey,
    selection: &'r GroupSelection,
    range: TimeRange,
    unsealed: Unsealed,
}

/// What suffices for the caller of a read. Unless that is the default, the result must not be merged with another replica.
#[derive(Clone, Copy, Debug, Default)]
pub struct Needs<'n> {
    /// The windows for which series may be thinned.
    pub windows: Option<Windows>,
    /// The labels that series must have beside their name, if they may lose the others and so become equal. A series with a type or a
    /// unit stays whole.
    pub labels: Option<&'n [&'n str]>,
    /// Whether the parts of an open group are read only once, and right away.
    pub is_read_once: bool,
    /// Whether a batch may return histograms as [columns](model::Series::columns).
    pub takes_columns: bool,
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
        let wanted = Wanted {
            selection,
            view,
            latest: view.latest(needs.windows, range),
            // Deletions, and the columns of a series in several dictionaries, are found by whole label sets.
            label_names: needs
                .labels
                .filter(|_| selection.len() == 1 && view.tombstones.is_empty()),
        };
        let mut unsealed = reader
            .cursor(group, RowRange::Times(range))
            .read_selected(wanted)?;
        for open in view.shelf.with_slots_in(slots_around(range)) {
            let id = open.volume.dictionary;
            if let Some(ordinals) = selection.get(&id) {
                reader.add_labels(group, id, ordinals, range, &mut unsealed.labels)?;
            }
        }
        Ok(Self {
            view,
            group,
            selection,
            range,
            unsealed,
        })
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
                if let Some(labels) = self.unsealed.labels.get(*id, Ordinal(ordinal)) {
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
                part.of_mut(id).insert(ordinal);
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
        let tables = std::mem::take(&mut self.unsealed.tables);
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
            self.unsealed.tables.iter().map(copy).collect(),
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
            group, range, view, ..
        } = *self;
        let Unsealed {
            ref labels,
            mut has_blocks,
            ..
        } = self.unsealed;
        let cursor = reader.cursor(group, RowRange::Times(range));

        for volume in view.shelf.with_slots_in(slots_around(range)) {
            let id = volume.volume.dictionary;
            let Some(wanted) = &cursor.columns_of(selection, id) else {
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
                whole_until: Timestamp::MIN,
            };
            reader.read_volume(&read, &mut tables)?;
            has_blocks = true;
        }
        for table in &mut tables {
            labels.hide_deleted(&view.tombstones, group, table);
        }
        let labels = |dictionary, ordinal| labels.get(dictionary, ordinal);
        let mut merged = match layout {
            Layout::OneSlice => {
                Vec::from_iter(slice(group, tables, RowRange::Times(range), labels))
            }
            Layout::Divisible => slices(group, tables, RowRange::Times(range), labels),
        };
        for slice in merged.iter_mut().filter(|_| has_blocks) {
            // Blocks store buckets in an order of their own, which results must not show.
            sort_by_labels(&mut slice.series, |series| &series.labels);
        }
        Ok(merged)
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
        let tables = std::mem::take(&mut read.unsealed.tables);
        Ok(read
            .merge(tables, selection, None, Layout::OneSlice, self)?
            .pop())
    }
}
