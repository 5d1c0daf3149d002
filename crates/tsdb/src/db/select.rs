//! Selecting: finds the series of each group in the indexes.
use std::{collections::BTreeMap, sync::Arc, vec};

use model::{GroupKey, GroupSlice, Matcher, TimeRange, Timestamp, Windows};
use roaring::RoaringBitmap;

use super::{
    Database,
    blocks::{BlockReader, ReadPurpose},
    damage::Damage,
    day_lookups::Periods,
    delete::TombstoneSet,
    dictionary_ids::KnownDictionaries,
    families::{Families, slots_around},
    group_read::{GroupRead, Needs},
    head::Head,
    time_bounds::TimeBounds,
    volumes::Shelf,
};
use crate::{
    dictionary::Dictionary,
    error::{ErrorKind, TsdbError},
    index::{ActiveIndex, SeriesRef, matching},
    keys::FamilyKind,
    row::{DictionaryId, PackedRow},
    volume::IndexId,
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
    pub(super) shelf: Shelf,
    pub(super) tombstones: TombstoneSet,
    pub(super) dictionaries: KnownDictionaries,
    index_version: u64,
}

impl ReadView {
    /// Returns the time of an instant selector with `windows`, if no deletion and no volume keeps a row of the head from answering it.
    pub(super) fn latest(&self, windows: Option<Windows>, range: TimeRange) -> Option<Timestamp> {
        let is_sealed = || {
            self.shelf
                .with_slots_in(slots_around(range))
                .next()
                .is_some()
        };
        windows?
            .instant()
            .filter(|_| self.tombstones.is_empty() && !is_sealed())
    }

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
            shelf: inner.families.volumes.shelf(),
            dictionaries: inner.head.dictionary_ids.lock().known(),
            index_version,
        };
        let (mut groups, mut errors) = (BTreeMap::new(), Vec::new());
        let on_damage = &mut |error| errors.push(error);
        let reader = SeriesReader::new(inner);
        let indexes = reader
            .indexes(&view.shelf, range)
            .map(|index| (index, None));
        reader.find_active(|index| matching(index, matchers), &mut groups)?;
        reader.find_stored(matchers, indexes, &mut groups, on_damage)?;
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

    /// Returns the indexes that may list series with samples in `range`. There are none if the range is newer than all blocks, as it is for
    /// most rules. They are listed when the iteration begins.
    pub(super) fn indexes(&self, shelf: &Shelf, range: TimeRange) -> impl Iterator<Item = IndexId> {
        let list = move || {
            let has_any = self.times.has_inactive_data(range);
            has_any.then(|| self.families.indexes_in(shelf, range))
        };
        std::iter::once_with(list).flatten().flatten()
    }

    /// Adds the active series that `select` returns to `groups`.
    ///
    /// This must precede [`Self::find_stored`]: series move from the active index to that of a day, so that none is missed on its way.
    pub(super) fn find_active(
        &self,
        select: impl FnOnce(&ActiveIndex) -> Result<RoaringBitmap, TsdbError>,
        groups: &mut BTreeMap<GroupKey, GroupSelection>,
    ) -> Result<(), TsdbError> {
        let index = self.head.index.read();
        let series: Vec<SeriesRef> = index.series_refs(&select(&index)?).collect();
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
        Ok(())
    }

    /// Adds the series in `indexes` that match all of `matchers` to `groups`. Skips damaged indexes and reports them to `on_damage`.
    pub(super) fn find_stored(
        &self,
        matchers: &[Matcher],
        indexes: impl Iterator<Item = (IndexId, Periods)>,
        groups: &mut BTreeMap<GroupKey, GroupSelection>,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<(), TsdbError> {
        let _stable = self.families.index_replacement.read();
        let damaged = self.damage.damaged_indexes();
        for (index, periods) in indexes {
            if damaged.contains(&index) {
                on_damage(TsdbError::Lost {
                    range: index.range(),
                    what: "the index is being rebuilt".to_owned(),
                });
                continue;
            }
            match self.families.series_in(index, periods, matchers) {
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
                    self.damage.mark_index_damaged(index, &error);
                    on_damage(error);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Iterates over the families of segments, then those of blocks, that may have samples in `range`. Those of blocks are listed when the
    /// iteration reaches them, so that a compaction cannot hide rows.
    pub(super) fn unsealed_families(
        &self,
        range: TimeRange,
    ) -> impl Iterator<Item = (FamilyKind, String)> {
        let kinds = [FamilyKind::Segments, FamilyKind::Blocks].into_iter();
        let kinds = kinds.filter(move |kind| {
            *kind == FamilyKind::Segments || self.times.has_inactive_data(range)
        });
        kinds.flat_map(move |kind| {
            let spans = self.families.spans_in(kind, range).into_iter();
            spans.map(move |span| (kind, kind.family(span)))
        })
    }

    /// Returns false if no segment or block of `group` has data in `range`.
    pub(super) fn has_stored(&self, group: GroupKey, range: TimeRange) -> Result<bool, TsdbError> {
        for (_, family) in self.unsealed_families(range) {
            let mut is_damaged = false;
            let heads =
                self.blocks
                    .heads(ReadPurpose::Query, &family, group, range, &mut |_| {
                        is_damaged = true
                    })?;
            if is_damaged || !heads.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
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
        GroupRead::begin(
            self,
            group,
            selection,
            range,
            Needs::default(),
            view,
            errors,
        )?
        .into_slice(None, errors)
    }
}
