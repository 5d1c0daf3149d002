//! Selecting: merges the head, segments and blocks of each group.
use std::{collections::BTreeMap, sync::Arc, vec};

use model::{GroupKey, GroupSlice, Matcher, TimeRange};
use roaring::RoaringBitmap;

use super::{
    Database,
    blocks::BlockReader,
    damage::Damage,
    delete::{TombstoneSet, hide_deleted},
    dictionary_ids::KnownDictionaries,
    families::Families,
    head::Head,
    series_labels::SeriesLabels,
    time_bounds::TimeBounds,
};
use crate::{
    dictionary::Dictionary,
    error::{ErrorKind, TsdbError},
    index::{SeriesRef, matching},
    keys::FamilyKind,
    row::{DictionaryId, PackedRow},
    table::{RowRange, slice, union},
};

/// The selected series of one group, as ordinals by dictionary.
pub(super) type GroupSelection = BTreeMap<DictionaryId, RoaringBitmap>;

/// The groups selected by [`Tsdb::select`](super::Tsdb::select). They are read during the iteration.
#[derive(Debug)]
pub struct Selection {
    pub(super) inner: Arc<Database>,
    pub(super) groups: vec::IntoIter<(GroupKey, GroupSelection)>,
    pub(super) range: TimeRange,
    pub(super) view: ReadView,
    pub(super) errors: Vec<TsdbError>,
}

/// What existed when a selection began.
#[derive(Debug)]
pub(super) struct ReadView {
    tombstones: TombstoneSet,
    pub(super) dictionaries: KnownDictionaries,
    index_version: u64,
}

impl ReadView {
    /// Returns false for a row with series that the selection cannot have found. They would seem to be absent from it.
    pub(super) fn includes(&self, dictionary: &Dictionary, row: &PackedRow) -> bool {
        let (version, n_before) = dictionary.last_growth;
        version <= self.index_version || row.n_ordinals() <= n_before
    }
}

impl Selection {
    pub(super) fn new(
        inner: &Arc<Database>,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<Self, TsdbError> {
        let index_version = inner.head.index.read().version;
        // Read before the data: a tombstone is removed only after the data was rewritten without the deleted samples.
        let view = ReadView {
            tombstones: inner.tombstones.current(),
            dictionaries: inner.head.dictionary_ids.lock().known(),
            index_version,
        };
        let (mut groups, mut errors) = (BTreeMap::new(), Vec::new());
        let on_damage = &mut |error| errors.push(error);
        SeriesReader::new(inner).find_series(matchers, range, true, &mut groups, on_damage)?;
        let losses = inner
            .damage
            .losses(range, |group| groups.contains_key(&group));
        errors.extend(losses);
        Ok(Self {
            inner: Arc::clone(inner),
            groups: groups.into_iter().collect::<Vec<_>>().into_iter(),
            range,
            view,
            errors,
        })
    }
}

impl Iterator for Selection {
    type Item = Result<GroupSlice, TsdbError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(error) = self.errors.pop() {
                return Some(Err(error));
            }
            let (group, selection) = self.groups.next()?;
            let (range, errors) = (self.range, &mut self.errors);
            let read = SeriesReader::new(&self.inner)
                .read_group(group, &selection, range, &self.view, errors);
            match read {
                Ok(Some(slice)) => return Some(Ok(slice)),
                Ok(None) => {}
                Err(error) => return Some(Err(error.for_group(group))),
            }
        }
    }
}

/// Reads series and their labels from the head, the segments and the blocks.
pub(super) struct SeriesReader<'d> {
    pub(super) head: &'d Head,
    pub(super) families: &'d Families,
    pub(super) blocks: &'d BlockReader,
    pub(super) times: &'d TimeBounds,
    pub(super) damage: &'d Damage,
}

impl<'d> SeriesReader<'d> {
    pub(super) fn new(db: &'d Database) -> Self {
        Self {
            head: &db.head,
            families: &db.families,
            blocks: &db.blocks,
            times: &db.times,
            damage: &db.damage,
        }
    }

    /// Like [`Families::spans_in`], but without blocks and their indexes if `range` is newer than all of them, as it is for most rules.
    pub(super) fn spans_with_samples(&self, kind: FamilyKind, range: TimeRange) -> Vec<i64> {
        if matches!(kind, FamilyKind::Blocks | FamilyKind::Index)
            && !self.times.has_inactive_data(range)
        {
            return Vec::new();
        }
        self.families.spans_in(kind, range)
    }

    /// Adds the series that match all of `matchers` to `groups`: the active ones if `include_active` is set, and those
    /// in blocks of the days of `range`. Skips the days whose index is damaged and reports them to `on_damage`.
    ///
    /// The active index comes first: series move from there to the index of a day, so that none is missed on its way.
    pub(super) fn find_series(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        include_active: bool,
        groups: &mut BTreeMap<GroupKey, GroupSelection>,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<(), TsdbError> {
        if include_active {
            let index = self.head.index.read();
            let series: Vec<SeriesRef> = index.series_refs(&matching(&*index, matchers)?).collect();
            drop(index);
            // The series of a dictionary mostly follow each other.
            for run in series.chunk_by(|a, b| (a.group, a.dictionary) == (b.group, b.dictionary)) {
                let selection = groups.entry(run[0].group).or_default();
                let ordinals = selection.entry(run[0].dictionary).or_default();
                let new = run.iter().map(|series| series.ordinal.0);
                if ordinals.append(new.clone()).is_err() {
                    *ordinals |= RoaringBitmap::from_iter(new);
                }
            }
        }
        let damaged_days = self.damage.damaged_indexes();
        for day in self.spans_with_samples(FamilyKind::Index, range) {
            if damaged_days.contains(&day) {
                on_damage(TsdbError::Lost {
                    range: FamilyKind::Index.range(day),
                    what: "the index is being rebuilt".to_owned(),
                });
                continue;
            }
            match self.families.series_of_day(day, matchers) {
                Ok(series) => {
                    for ((group, dictionary), ordinals) in &*series {
                        *groups
                            .entry(*group)
                            .or_default()
                            .entry(*dictionary)
                            .or_default() |= ordinals;
                    }
                }
                Err(error) if error.kind() == ErrorKind::Corrupt => {
                    self.damage.mark_index_damaged(day, &error);
                    on_damage(error);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Reads the selected series of one group. Appends an error to `errors` for each damaged entry, which is skipped.
    pub(super) fn read_group(
        &self,
        group: GroupKey,
        selection: &GroupSelection,
        range: TimeRange,
        view: &ReadView,
        errors: &mut Vec<TsdbError>,
    ) -> Result<Option<GroupSlice>, TsdbError> {
        let (mut tables, mut labels) = (Vec::new(), SeriesLabels::default());
        let mut on_damage = |error: TsdbError| {
            self.damage.report(&error);
            errors.push(error.for_group(group));
        };
        if group.is_pushed() {
            self.head
                .read_pushed_head(group, selection, range, &mut tables, &mut labels)
        } else {
            self.head
                .read_head(group, selection, view, &mut tables, &mut labels)
        }
        self.blocks
            .load_missing_labels(group, selection, range, &mut labels, &mut on_damage)?;
        let mut has_blocks = false;
        for kind in [FamilyKind::Segments, FamilyKind::Blocks] {
            for span in self.spans_with_samples(kind, range) {
                let (family, n_before) = (kind.family(span), tables.len());
                self.blocks.read_blocks(
                    &family,
                    group,
                    selection,
                    range,
                    &mut tables,
                    &mut on_damage,
                )?;
                has_blocks |= kind == FamilyKind::Blocks && tables.len() > n_before;
            }
        }
        tables.retain(|table| view.dictionaries.contains(table.dictionary));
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
