//! The index of the active series, in memory.
use std::{
    collections::{BTreeMap, HashMap},
    ops::Bound,
};

use foldhash::fast::FixedState;
use model::{Catalog, DynSort as _, GroupKey};
use roaring::RoaringBitmap;

use super::{Ids, Postings, has_any};
use crate::{
    dictionary::Dictionary,
    error::TsdbError,
    row::{DictionaryId, Ordinal},
};

/// The location of a series.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SeriesRef {
    pub(crate) group: GroupKey,
    pub(crate) dictionary: DictionaryId,
    pub(crate) ordinal: Ordinal,
}

/// The postings of all series of all dictionaries in memory. Series IDs are assigned anew after each start.
#[derive(Debug, Default)]
pub(crate) struct ActiveIndex {
    pub(super) names: BTreeMap<Box<str>, Values>,
    all: RoaringBitmap,
    /// The number of series that were ever added.
    pub(crate) n_added: u64,
    /// The series whose samples are all compacted or deleted. Label queries find them in the indexes of their days.
    pub(crate) dormant: RoaringBitmap,
    /// By series ID. The entries of free IDs are unspecified.
    refs: Vec<(DictionaryId, Ordinal)>,
    /// The group of each dictionary.
    dictionaries: HashMap<DictionaryId, GroupKey, FixedState>,
    free: Vec<u32>,
    /// The names of all series of the database, not only of the active ones.
    pub(crate) catalog: Catalog,
    /// Whether the catalog has the names in the indexes of all days.
    pub(crate) is_catalog_loaded: bool,
}

/// The values of one label.
#[derive(Debug, Default)]
pub(super) struct Values {
    pub(super) postings: BTreeMap<Box<str>, RoaringBitmap>,
    /// All series that have the label.
    pub(super) any: RoaringBitmap,
}

impl ActiveIndex {
    /// Adds the series of `dictionary` that have no IDs yet and assigns IDs to them.
    ///
    /// Looks up each pair of name and value once for all series that have it.
    pub(crate) fn add(&mut self, group: GroupKey, dictionary: &mut Dictionary) {
        self.add_next(group, dictionary, usize::MAX);
    }

    /// Like [`Self::add`], for at most `limit` series.
    pub(crate) fn add_next(&mut self, group: GroupKey, dictionary: &mut Dictionary, limit: usize) {
        let (dictionary_id, from) = (dictionary.id, dictionary.series_ids.len());
        let n_missing = dictionary.len() - from;
        let n_new = limit.min(n_missing);
        if n_new == 0 {
            return;
        }
        self.n_added += n_new as u64;
        let mut ids = self.allocate_ids(n_new);
        // Bitmaps are filled fastest in ascending order.
        ids.sort_unstable();
        for (ordinal, id) in (from as u32..).zip(&ids) {
            self.refs[*id as usize] = (dictionary_id, Ordinal(ordinal));
        }
        self.dictionaries.insert(dictionary_id, group);
        insert_ascending(&mut self.all, &ids);
        dictionary.series_ids.reserve_exact(n_missing);
        dictionary.series_ids.extend(ids);
        let mut pair_ids = Vec::new();
        for ids in by_pair(dictionary, from).chunk_by(|a, b| a.0 == b.0) {
            let (name, value) = dictionary.pair(ids[0].0);
            pair_ids.clear();
            pair_ids.extend(ids.iter().map(|(_, id)| *id));
            if !self.names.contains_key(name) {
                self.names.insert(name.into(), Values::default());
            }
            let values = self.names.get_mut(name).expect("just inserted");
            if !values.postings.contains_key(value) {
                values.postings.insert(value.into(), RoaringBitmap::new());
                self.catalog.insert(name, value);
            }
            let postings = values.postings.get_mut(value);
            let postings = postings.expect("just inserted");
            insert_ascending(&mut values.any, &pair_ids);
            insert_ascending(postings, &pair_ids);
        }
    }

    /// Removes all series of `dictionary`.
    pub(crate) fn remove(&mut self, dictionary: &Dictionary) {
        for ids in by_pair(dictionary, 0).chunk_by(|a, b| a.0 == b.0) {
            let (name, value) = dictionary.pair(ids[0].0);
            let Some(values) = self.names.get_mut(name) else {
                continue;
            };
            let ids: RoaringBitmap = ids.iter().map(|(_, id)| *id).collect();
            values.any -= &ids;
            if let Some(postings) = values.postings.get_mut(value) {
                *postings -= &ids;
                if postings.is_empty() {
                    values.postings.remove(value);
                }
            }
            if values.any.is_empty() {
                self.names.remove(name);
            }
        }
        self.dictionaries.remove(&dictionary.id);
        for id in &dictionary.series_ids {
            self.all.remove(*id);
            self.dormant.remove(*id);
        }
        self.free.extend(&dictionary.series_ids);
    }

    /// Returns `n` free IDs.
    fn allocate_ids(&mut self, n: usize) -> Vec<u32> {
        let mut ids = self.free.split_off(self.free.len().saturating_sub(n));
        let (first, n_more) = (self.refs.len(), n - ids.len());
        if self.refs.capacity() - first < n_more {
            // Grows by an eighth instead of doubling, since there may be millions of entries.
            self.refs.reserve_exact((first / 8 + 64).max(n_more));
        }
        let free = (DictionaryId::default(), Ordinal::default());
        self.refs.resize(first + n_more, free);
        ids.extend(first as u32..self.refs.len() as u32);
        ids
    }

    /// Returns those of `ids` that are not dormant. `None` stands for all series.
    pub(crate) fn awake(&self, ids: Option<RoaringBitmap>) -> Option<RoaringBitmap> {
        if self.dormant.is_empty() {
            return ids;
        }
        Some(ids.as_ref().unwrap_or(&self.all) - &self.dormant)
    }

    /// Returns the number of series.
    pub(crate) fn len(&self) -> u64 {
        self.all.len()
    }

    /// Returns the location of the series `id`.
    pub(crate) fn series(&self, id: u32) -> Option<SeriesRef> {
        let (dictionary, ordinal) = *self.refs.get(id as usize)?;
        let group = *self.dictionaries.get(&dictionary)?;
        self.all.contains(id).then_some(SeriesRef {
            group,
            dictionary,
            ordinal,
        })
    }

    /// Returns the series of the groups that `wanted` accepts.
    pub(super) fn ids_of(&self, wanted: impl Fn(GroupKey) -> bool) -> RoaringBitmap {
        if self.dictionaries.values().all(|group| wanted(*group)) {
            return self.all.clone();
        }
        let located = self.all.iter().zip(self.series_refs(&self.all));
        let ids = located.filter_map(|(id, series)| wanted(series.group).then_some(id));
        RoaringBitmap::from_sorted_iter(ids).expect("the IDs ascend")
    }

    /// Returns the locations of the series `ids`, which must exist.
    pub(crate) fn series_refs(&self, ids: &RoaringBitmap) -> impl Iterator<Item = SeriesRef> {
        // Most series have the dictionary of the one before.
        let mut last: Option<SeriesRef> = None;
        ids.iter().filter_map(move |id| {
            let (dictionary, ordinal) = *self.refs.get(id as usize)?;
            let same = last.filter(|last| last.dictionary == dictionary);
            last = same
                .map(|last| SeriesRef { ordinal, ..last })
                .or_else(|| self.series(id));
            last
        })
    }

    /// Returns the label names of the series `ids`, or of all series, sorted.
    pub(crate) fn names(&self, ids: Option<&RoaringBitmap>) -> impl Iterator<Item = &str> {
        self.names
            .iter()
            .filter(move |(_, values)| ids.is_none_or(|ids| has_any(&values.any, ids)))
            .map(|(name, _)| &**name)
    }

    /// Returns the number of values of the label `name`.
    pub(crate) fn n_values(&self, name: &str) -> u64 {
        (self.names.get(name)).map_or(0, |values| values.postings.len() as u64)
    }

    /// Returns the values of the label `name` of the series `ids`, or of all series, sorted.
    pub(crate) fn values<'a>(
        &'a self,
        name: &str,
        ids: Option<&'a RoaringBitmap>,
    ) -> impl Iterator<Item = &'a str> {
        self.names
            .get(name)
            .into_iter()
            .flat_map(|values| &values.postings)
            .filter(move |(_, postings)| ids.is_none_or(|ids| has_any(postings, ids)))
            .map(|(value, _)| &**value)
    }
}

impl Postings for ActiveIndex {
    fn all(&self) -> Result<RoaringBitmap, TsdbError> {
        Ok(self.all.clone())
    }

    fn equal(
        &self,
        name: &str,
        value: &str,
        _: std::ops::RangeInclusive<u32>,
    ) -> Result<Ids<'_>, TsdbError> {
        let postings = self.names.get(name).and_then(|v| v.postings.get(value));
        Ok(postings.map(Ids::Borrowed).unwrap_or_default())
    }

    fn having(&self, name: &str) -> Result<Ids<'_>, TsdbError> {
        Ok(self
            .names
            .get(name)
            .map(|values| Ids::Borrowed(&values.any))
            .unwrap_or_default())
    }

    fn passing(
        &self,
        name: &str,
        prefix: &str,
        test: &dyn Fn(&str) -> bool,
    ) -> Result<RoaringBitmap, TsdbError> {
        let Some(values) = self.names.get(name) else {
            return Ok(RoaringBitmap::new());
        };
        let from: (Bound<&str>, Bound<&str>) = (Bound::Included(prefix), Bound::Unbounded);
        let postings = values
            .postings
            .range::<str, _>(from)
            .take_while(|(value, _)| value.starts_with(prefix))
            .filter(|(value, _)| test(value))
            .map(|(_, postings)| postings);
        Ok(roaring::MultiOps::union(postings))
    }
}

/// Inserts `ids`, which ascend and are not empty, into `set`.
fn insert_ascending(set: &mut RoaringBitmap, ids: &[u32]) {
    let (first, last) = (ids[0], ids[ids.len() - 1]);
    if ids.len() > 1 && (last - first) as usize == ids.len() - 1 {
        set.insert_range(first..=last);
    } else if set.max().is_none_or(|max| max < first) {
        let appended = set.append(ids.iter().copied());
        appended.expect("the IDs ascend and are greater than all in the set");
    } else {
        set.extend(ids);
    }
}

/// Returns the label pairs of the series from ordinal `from` on, each with the ID of its series, sorted by pair and ordinal.
fn by_pair(dictionary: &Dictionary, from: usize) -> Vec<(u32, u32)> {
    let sets = dictionary.pairs(from).zip(&dictionary.series_ids[from..]);
    let pairs = sets.flat_map(|(pairs, id)| pairs.iter().map(|pair| (*pair, *id)));
    let mut pairs: Vec<(u32, u32)> = pairs.collect();
    let n_numbers = pairs
        .iter()
        .map(|(pair, _)| *pair as usize + 1)
        .max()
        .unwrap_or(0);
    if pairs.len() < n_numbers {
        pairs.dyn_sort_by_key(|(pair, _)| *pair);
        return pairs;
    }
    // A counting sort, which matters when all dictionaries are loaded.
    let mut next = vec![0; n_numbers + 1];
    pairs
        .iter()
        .for_each(|(pair, _)| next[*pair as usize + 1] += 1);
    (1..n_numbers).for_each(|pair| next[pair] += next[pair - 1]);
    let mut sorted = vec![(0, 0); pairs.len()];
    for entry in pairs {
        let next = &mut next[entry.0 as usize];
        sorted[*next] = entry;
        *next += 1;
    }
    sorted
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::index::matching;
    use model::{Labels, MatchOp, Matcher};

    fn dictionary(number: u32, series: &[Labels]) -> Dictionary {
        let mut dictionary = Dictionary::new(DictionaryId(number));
        dictionary.extend(series);
        dictionary
    }

    fn index(series: &[Labels]) -> ActiveIndex {
        let mut index = ActiveIndex::default();
        index.add(GroupKey(1), &mut dictionary(0, series));
        index
    }

    /// The cases of `TestPostingsForMatchers` in Prometheus, `tsdb/querier_test.go`, compared with matching each label
    /// set.
    #[test]
    fn an_index_selects_the_series_that_match() {
        let of = |pairs: &[(&str, &str)]| Labels::from_pairs(pairs.iter().copied());
        let series = [
            of(&[("n", "1")]),
            of(&[("n", "1"), ("i", "a")]),
            of(&[("n", "1"), ("i", "b")]),
            of(&[("n", "1"), ("i", "\n")]),
            of(&[("n", "2")]),
            of(&[("n", "2.5")]),
        ];
        let index = index(&series);
        let values = [
            "", "1", "2", "a", "b", "a|b", "a?", "a*", ".*", ".+", "^.*$", "a|", "1|2", "2.*",
            "x|y", "(a|b)", "b.*|a", "",
        ];
        let mut single = vec![];
        for op in [
            MatchOp::Equal,
            MatchOp::NotEqual,
            MatchOp::Regex,
            MatchOp::NotRegex,
        ] {
            for name in ["n", "i", "missing"] {
                single.extend(values.map(|v| Matcher::new(op, name, v).unwrap()));
            }
        }
        let check = |matchers: &[Matcher]| {
            let expected: Vec<u32> = (0..series.len() as u32)
                .filter(|i| Matcher::all_match(matchers, &series[*i as usize]))
                .collect();
            let found: Vec<u32> = matching(&index, matchers).unwrap().iter().collect();
            assert_eq!(found, expected, "{matchers:?}");
        };
        check(&[]);
        for (i, a) in single.iter().enumerate() {
            check(std::slice::from_ref(a));
            for b in single.iter().skip(i + 1).step_by(7) {
                check(&[a.clone(), b.clone()]);
            }
        }
    }

    #[test]
    fn removed_series_leave_no_postings_and_their_ids_are_reused() {
        let of = |value: &str| Labels::from_pairs([("a", value), ("b", "1")]);
        let mut first = dictionary(1, &[of("1"), of("2")]);
        let mut second = dictionary(2, &[of("2")]);
        let mut index = ActiveIndex::default();
        index.add(GroupKey(1), &mut first);
        index.add(GroupKey(2), &mut second);
        first.extend(&[of("3")]);
        index.add(GroupKey(1), &mut first);
        assert_eq!(
            (&first.series_ids[..], &second.series_ids[..]),
            (&[0, 1, 3][..], &[2][..])
        );
        let series_ref = |ordinal| SeriesRef {
            group: GroupKey(1),
            dictionary: DictionaryId(1),
            ordinal: Ordinal(ordinal),
        };
        assert_eq!(index.series(3), Some(series_ref(2)));

        index.remove(&first);
        assert_eq!((index.len(), index.series(0)), (1, None));
        assert_eq!(index.values("a", None).collect::<Vec<_>>(), ["2"]);
        let mut third = dictionary(3, &[of("4"), of("5")]);
        index.add(GroupKey(1), &mut third);
        assert!(
            third
                .series_ids
                .iter()
                .all(|id| first.series_ids.contains(id))
        );
        assert!(third.series_ids.is_sorted());
        index.remove(&second);
        index.remove(&third);
        assert_eq!(index.len(), 0);
        assert!(index.names.is_empty());
        assert!(index.dictionaries.is_empty());
    }
}
