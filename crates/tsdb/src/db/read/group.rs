//! Merges the head, segments, blocks and volumes of one group.
//!
//! What is not sealed is read once. Volumes never change, so they can be read for a few series at a time, and again.
use std::collections::BTreeMap;

use model::{GroupKey, GroupSlice, Labels, TimeRange, Windows};
use roaring::RoaringBitmap;

use super::{
    blocks::BlockReader,
    select::{GroupSelection, ReadView},
    series_labels::SeriesLabels,
    volume::VolumeRead,
};
use crate::{
    db::{
        Tsdb,
        state::{families::slots_around, tombstones::hide_deleted},
    },
    error::TsdbError,
    keys::FamilyKind,
    row::{DictionaryId, Ordinal},
    table::{RowRange, Table, slice, union},
};

/// The selected series of a group, with their labels and their data outside of volumes.
///
/// All methods append an error to `errors` for each damaged entry, which is skipped.
#[derive(Debug)]
pub(crate) struct GroupRead<'r> {
    blocks: &'r BlockReader,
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

impl<'r> GroupRead<'r> {
    /// Reads what is not sealed.
    pub(crate) fn begin(
        reader: &'r Tsdb,
        group: GroupKey,
        selection: &'r GroupSelection,
        range: TimeRange,
        needs: Needs<'_>,
        view: &'r ReadView,
        errors: &mut Vec<TsdbError>,
    ) -> Result<Self, TsdbError> {
        let (mut tables, mut labels, mut last_row) = (Vec::new(), SeriesLabels::default(), None);
        // Deletions, and the columns of a series in several dictionaries, are found by whole label sets.
        let names = needs
            .labels
            .filter(|_| selection.len() == 1 && view.tombstones.is_empty());
        let add_labels =
            &mut |dictionary: &_, ordinals: &_| labels.insert(dictionary, ordinals, names);
        if group.is_pushed() {
            reader
                .head
                .read_pushed_head(group, selection, range, &mut tables, add_labels);
        } else {
            let latest = view.latest(needs.windows, range);
            last_row = reader.head.read_head(
                group,
                selection,
                (range, latest),
                view,
                &mut tables,
                add_labels,
            );
        }
        if let Some(row) = &last_row
            && reader.has_stored(
                group,
                TimeRange::at(row.since).union(TimeRange::at(range.end())),
            )?
        {
            return Self::begin(
                reader,
                group,
                selection,
                range,
                Needs {
                    windows: None,
                    ..needs
                },
                view,
                errors,
            );
        }
        let on_damage = &mut reporter(&reader.blocks, group, errors);
        reader
            .blocks
            .add_cached_labels(group, selection, &mut labels, on_damage)?;
        reader
            .blocks
            .load_missing_labels(group, selection, range, &mut labels, on_damage)?;
        let (stored, mut has_blocks) = (
            last_row.as_ref().map_or(selection, |row| &row.others),
            false,
        );
        if last_row.is_none() || !stored.is_empty() {
            for (kind, family) in reader.unsealed_families(range) {
                let n_before = tables.len();
                reader
                    .blocks
                    .read_blocks(&family, group, stored, range, &mut tables, on_damage)?;
                has_blocks |= kind == FamilyKind::Blocks && tables.len() > n_before;
            }
        }
        tables.retain(|table| view.dictionaries.contains(table.dictionary));
        Ok(Self {
            blocks: &reader.blocks,
            view,
            group,
            selection,
            range,
            labels,
            unsealed: tables,
            has_blocks,
        })
    }

    /// Divides the series into parts with about `max_days` sealed days each. Returns no part if none of them is in a volume.
    pub(crate) fn divide(&self, max_days: u64) -> Vec<GroupSelection> {
        let volumes = &self.blocks.families.volumes;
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
    pub(crate) fn into_slice(
        mut self,
        windows: Option<&Windows>,
        errors: &mut Vec<TsdbError>,
    ) -> Result<Option<GroupSlice>, TsdbError> {
        let tables = std::mem::take(&mut self.unsealed);
        self.merge(tables, self.selection, windows, errors)
    }

    /// Returns the series of `part`, thinned for `windows`.
    pub(crate) fn part(
        &self,
        part: &GroupSelection,
        windows: Option<&Windows>,
        errors: &mut Vec<TsdbError>,
    ) -> Result<Option<GroupSlice>, TsdbError> {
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
            errors,
        )
    }

    /// Merges `tables` with what the volumes have of `selection`.
    fn merge(
        &self,
        mut tables: Vec<Table>,
        selection: &GroupSelection,
        windows: Option<&Windows>,
        errors: &mut Vec<TsdbError>,
    ) -> Result<Option<GroupSlice>, TsdbError> {
        let Self {
            group,
            range,
            view,
            ref labels,
            mut has_blocks,
            ..
        } = *self;
        let on_damage = &mut reporter(self.blocks, group, errors);
        let no_columns = RoaringBitmap::new();
        for volume in view.shelf.with_slots_in(slots_around(range)) {
            let id = volume.volume.dictionary;
            let Some(wanted) = selection
                .get(&id)
                .or((!group.is_pushed()).then_some(&no_columns))
            else {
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
                wanted,
                range,
                windows: windows.filter(|_| !has_deleted),
            };
            self.blocks.read_volume(&read, &mut tables, on_damage)?;
            has_blocks = true;
        }
        for table in &mut tables {
            let dictionary = table.dictionary;
            hide_deleted(&view.tombstones, group, table, |ordinal| {
                labels.get(dictionary, ordinal)
            });
        }
        let labels = |dictionary, ordinal| labels.get(dictionary, ordinal);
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
        Ok(slice)
    }
}

/// Returns a function that reports a damaged entry of `group`, and appends it to `errors`.
fn reporter(
    blocks: &BlockReader,
    group: GroupKey,
    errors: &mut Vec<TsdbError>,
) -> impl FnMut(TsdbError) {
    move |error| {
        blocks.damage.report(&error);
        errors.push(error.for_group(group));
    }
}
