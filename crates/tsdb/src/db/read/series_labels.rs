//! The labels of series: from memory while their dictionary is there, and from the store afterwards.
use std::collections::{BTreeMap, BTreeSet};

use model::{GroupKey, InstanceHash, Labels, TimeRange};
use roaring::RoaringBitmap;
use store::KeyRange;

use super::{select::GroupSelection, store_reader::StoreReader};
use crate::{
    codec::DecodeError,
    db::state::{
        damage::unless_corrupt,
        families::day_lookups::{Instances, LabelSets},
        tombstones::TombstoneSet,
    },
    dictionary::{self, Dictionary},
    error::TsdbError,
    keys::{FamilyKind, Key, KeyParts},
    row::{DictionaryId, Ordinal},
    table::Table,
};

/// The labels of some series of one group.
#[derive(Debug, Default)]
pub(crate) struct SeriesLabels {
    /// Ascending by ordinal.
    by_dictionary: BTreeMap<DictionaryId, Vec<(u32, Labels)>>,
}

impl SeriesLabels {
    /// Adds the labels of `ordinals` from `dictionary`: all, or at least `names`.
    pub(crate) fn insert(
        &mut self,
        dictionary: &Dictionary,
        ordinals: &RoaringBitmap,
        names: Option<&[&str]>,
    ) {
        self.by_dictionary
            .insert(dictionary.id, dictionary.labels_of(ordinals, names));
    }

    /// Returns true if `is_wanted` accepts any label set of `dictionary`.
    pub(crate) fn any(
        &self,
        dictionary: DictionaryId,
        is_wanted: impl Fn(&Labels) -> bool,
    ) -> bool {
        let mut series = self.by_dictionary.get(&dictionary).into_iter().flatten();
        series.any(|(_, labels)| is_wanted(labels))
    }

    /// Replaces the deleted samples of `table` by [`model::DELETED_NAN`]. Returns true if there were any.
    pub(crate) fn hide_deleted(
        &self,
        tombstones: &TombstoneSet,
        group: GroupKey,
        table: &mut Table,
    ) -> bool {
        let dictionary = table.dictionary;
        let mut has_deleted = false;
        for tombstone in tombstones.values() {
            has_deleted |=
                tombstone.hide_deleted(group, table, |ordinal| self.get(dictionary, ordinal));
        }
        has_deleted
    }

    /// Returns all label sets.
    pub(crate) fn into_sets(self) -> impl Iterator<Item = Labels> {
        self.by_dictionary
            .into_values()
            .flatten()
            .map(|(_, labels)| labels)
    }

    pub(crate) fn contains(&self, dictionary: DictionaryId) -> bool {
        self.by_dictionary.contains_key(&dictionary)
    }

    /// Returns true if no label set is missing of the `selection` that they were read for.
    pub(crate) fn has_all(&self, selection: &GroupSelection) -> bool {
        let n_read = |id| self.by_dictionary.get(id).map_or(0, Vec::len);
        (selection.iter()).all(|(id, ordinals)| n_read(id) as u64 == ordinals.len())
    }

    #[inline]
    pub(crate) fn get(&self, dictionary: DictionaryId, ordinal: Ordinal) -> Option<&Labels> {
        let series = self.by_dictionary.get(&dictionary)?;
        // The series of a metric mostly have consecutive ordinals.
        let guess = series.get(ordinal.0.wrapping_sub(series.first()?.0) as usize);
        if let Some((_, labels)) = guess.filter(|(other, _)| *other == ordinal.0) {
            return Some(labels);
        }
        let index = series.binary_search_by_key(&ordinal.0, |(ordinal, _)| *ordinal);
        index.ok().map(|index| &series[index].1)
    }
}

impl StoreReader<'_> {
    /// Returns the labels of the selected series of `group`.
    pub(crate) fn series_labels(
        &self,
        group: GroupKey,
        selection: &GroupSelection,
        range: TimeRange,
    ) -> Result<SeriesLabels, TsdbError> {
        let mut labels = SeriesLabels::default();
        self.db.head.for_each_dictionary(group, |dictionary| {
            if let Some(ordinals) = selection.get(&dictionary.id) {
                labels.insert(dictionary, ordinals, None);
            }
        });
        self.load_missing_labels(group, selection, range, &mut labels)?;
        Ok(labels)
    }

    /// Returns true if the labels of all selected series of `group` can be read.
    pub(crate) fn has_intact_labels(
        &self,
        group: GroupKey,
        selection: &GroupSelection,
        range: TimeRange,
    ) -> Result<bool, TsdbError> {
        let labels = self.series_labels(group, selection, range)?;
        Ok(labels.has_all(selection))
    }

    /// Loads the labels of those selected series whose dictionary `labels` does not contain.
    pub(crate) fn load_missing_labels(
        &self,
        group: GroupKey,
        selection: &GroupSelection,
        range: TimeRange,
        labels: &mut SeriesLabels,
    ) -> Result<(), TsdbError> {
        for (id, ordinals) in selection {
            if !labels.contains(*id) {
                let loaded = self.load_labels(group, *id, ordinals, range)?;
                labels.by_dictionary.insert(*id, loaded);
            }
        }
        Ok(())
    }

    /// Adds the labels of `ordinals` to those of a query, unless it has their dictionary.
    pub(crate) fn add_labels(
        &self,
        group: GroupKey,
        id: DictionaryId,
        ordinals: &RoaringBitmap,
        range: TimeRange,
        labels: &mut SeriesLabels,
    ) -> Result<(), TsdbError> {
        if !labels.contains(id) {
            let sets = self.cached_labels(group, id, ordinals, range)?;
            labels.by_dictionary.insert(id, sets.into_vec());
        }
        Ok(())
    }

    /// Returns the distinct instances of some stored series.
    pub(crate) fn stored_instances(
        &self,
        group: GroupKey,
        id: DictionaryId,
        ordinals: &RoaringBitmap,
        range: TimeRange,
    ) -> Result<Instances, TsdbError> {
        let (cache, key) = (
            &self.db.families.day_lookups.instances,
            (id, group, ordinals.iter().collect()),
        );
        if let Some(instances) = cache.get(&key) {
            return Ok(instances);
        }
        let all = self.cached_labels(group, id, ordinals, range)?;
        let instances = Instances::from_iter(BTreeSet::from_iter(
            all.iter().map(|(_, labels)| InstanceHash::of(labels)),
        ));
        if all.len() as u64 == ordinals.len() {
            cache.insert(key, instances.clone());
        }
        Ok(instances)
    }

    /// Like [`Self::load_labels`], through the cache of queries.
    pub(crate) fn cached_labels(
        &self,
        group: GroupKey,
        id: DictionaryId,
        ordinals: &RoaringBitmap,
        range: TimeRange,
    ) -> Result<LabelSets, TsdbError> {
        let (cache, key) = (
            &self.db.families.day_lookups.labels,
            (id, group, ordinals.iter().collect()),
        );
        if let Some(found) = cache.get(&key) {
            return Ok(found);
        }
        let found = LabelSets::from_iter(self.load_labels(group, id, ordinals, range)?);
        if found.len() as u64 == ordinals.len() {
            cache.insert(key, found.clone());
        }
        Ok(found)
    }

    /// Like [`Self::load_dictionary`], but returns only the labels of `ordinals`, ascending.
    pub(crate) fn load_labels(
        &self,
        group: GroupKey,
        id: DictionaryId,
        ordinals: &RoaringBitmap,
        range: TimeRange,
    ) -> Result<Vec<(u32, Labels)>, TsdbError> {
        if let Some(volume) = self.db.families.volumes.with_dictionary(id) {
            return self.load_sealed_labels(volume, group, ordinals);
        }
        let (mut wanted, mut found, mut ends) = (ordinals.clone(), Vec::new(), BTreeMap::new());
        self.for_each_chunk(group, id, range, |day, first, chunk| {
            let end: &mut u32 = ends.entry(day).or_default();
            if first > *end {
                return Err(dictionary::OUT_OF_ORDER);
            }
            *end = dictionary::decode_some(chunk, first, &wanted, &mut found)?.max(*end);
            // Each day repeats the label sets.
            wanted.remove_range(..*end);
            Ok(!wanted.is_empty())
        })?;
        Ok(found)
    }

    /// Loads the dictionary `id` of `group` from the families of the days around `range`.
    pub(crate) fn load_dictionary(
        &self,
        group: GroupKey,
        id: DictionaryId,
        range: TimeRange,
    ) -> Result<Dictionary, TsdbError> {
        let mut dictionary = Dictionary::new(id);
        let is_intact = self.for_each_chunk(group, id, range, |day, first, chunk| {
            dictionary.load(day, first, chunk).map(|()| true)
        })?;
        dictionary.damaged = !is_intact;
        Ok(dictionary)
    }

    /// Calls `decode` with the day, the first ordinal and the bytes of each chunk of a dictionary, until it returns false. Returns false if a
    /// chunk was damaged.
    fn for_each_chunk(
        &self,
        group: GroupKey,
        id: DictionaryId,
        range: TimeRange,
        mut decode: impl FnMut(i64, u32, &[u8]) -> Result<bool, DecodeError>,
    ) -> Result<bool, TsdbError> {
        let mut is_intact = true;
        for day in self.db.families.spans_in(FamilyKind::Series, range) {
            let family = FamilyKind::Series.family(day);
            let mut skip = |error| {
                is_intact = false;
                self.skip_rows(group, FamilyKind::Series.range(day), error);
            };
            let prefix = Key::of(group).dictionary(id).bytes();
            for entry in self.db.store.scan(&family, KeyRange::prefix(&prefix))? {
                let Ok((key, value)) = unless_corrupt(entry)?.map_err(&mut skip) else {
                    continue;
                };
                let first = KeyParts(&key[prefix.len()..]).u32().unwrap_or(0);
                match decode(day, first, &value) {
                    Ok(true) => {}
                    Ok(false) => return Ok(is_intact),
                    Err(source) => {
                        let what = format!("dictionary {} of group {group} from {first}", id.0);
                        skip(TsdbError::corrupt(&family, what, source));
                    }
                }
            }
        }
        Ok(is_intact)
    }
}
