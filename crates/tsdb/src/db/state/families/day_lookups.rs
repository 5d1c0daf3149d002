//! Caches look-ups in the indexes of days and volumes, which rules and dashboards repeat much more often than these indexes change.
use std::{cell::Cell, collections::BTreeSet, fmt::Write as _, hash::Hash as _, sync::Arc};

use foldhash::HashMap;
use model::{GroupKey, InstanceHash, Labels, Matcher, TimeRange};
use parking_lot::RwLock;
use quick_cache::{Weighter, sync::Cache};
use roaring::RoaringBitmap;
use smallvec::SmallVec;
use xxhash_rust::xxh3::Xxh3Default;

use super::{Families, found_series::FoundSeries, sheet::Sheet, slots_around};
use crate::{
    error::TsdbError,
    index::{DayIndex, Ids, LabelColumn, Postings as _, matching_by, unlike_empty},
    keys::FamilyKind,
    row::DictionaryId,
    volume::IndexId,
};

/// The sizes of the caches in bytes. The first four have an item for each selected group, and are [scaled](DayLookups::scale).
const SERIES_BYTES: u64 = 8 << 20;
const SHEETS_BYTES: u64 = 16 << 20;
const LABELS_BYTES: u64 = 16 << 20;
const INSTANCES_BYTES: u64 = 8 << 20;
const POSTINGS_BYTES: u64 = 4 << 20;
const VALUES_BYTES: u64 = 16 << 20;
/// A column may take half of this size, which suffices for an index of two million series.
const COLUMNS_BYTES: usize = 16 << 20;
/// The cache chooses its number of locks by this estimate. With a single lock, one entry may be nearly as large as the cache.
const N_EXPECTED_COLUMNS: usize = 32;
/// Gives each other cache four locks. More would lower the size of the largest entry, which is the share of one lock.
const N_EXPECTED: usize = 4 * 32;
/// Enough for 160 selectors over 100 nodes.
const MAX_DIGESTS: usize = 1 << 14;
/// A look-up among less than one of this many parts of an index is neither widened to all nor cached.
const NARROW_PARTS: u32 = 4;
/// The approximate size of an entry or a bitmap without its contents.
const OVERHEAD_BYTES: usize = 128;

/// An index, its version before the look-up, the periods, and what was looked up.
type Key = (IndexId, u64, Periods, String);
/// Some ordinals of the dictionary of a group.
type Ordinals = (DictionaryId, GroupKey, SmallVec<[u32; 4]>);
/// The label sets of some series with their ordinals, and their distinct instances. A query may look up those of thousands of pods.
pub(crate) type LabelSets = SmallVec<[(u32, Labels); 2]>;
pub(crate) type Instances = SmallVec<[InstanceHash; 2]>;
/// The first and the last period of two hours whose series count; `None` for all.
pub(crate) type Periods = Option<(i64, i64)>;

/// The recent results of look-ups.
#[derive(Debug, educe::Educe)]
#[educe(Default)]
pub(crate) struct DayLookups {
    /// The number of changes to each index. Results of earlier versions are no longer found, and so are evicted first.
    versions: RwLock<HashMap<IndexId, u64>>,
    /// The series that a selector matches.
    #[educe(Default = Cache::with_weighter(N_EXPECTED, SERIES_BYTES, Bytes))]
    series: Cache<Key, Arc<FoundSeries>, Bytes>,
    /// The same for one matcher, or for some periods. The panels of a dashboard share most of theirs, and those of common labels take longest.
    #[educe(Default = Cache::with_weighter(N_EXPECTED, POSTINGS_BYTES, Bytes))]
    postings: Cache<Key, Arc<MatcherIds>, Bytes>,
    /// All values of a label.
    #[educe(Default = Cache::with_weighter(N_EXPECTED, VALUES_BYTES, Bytes))]
    values: Cache<Key, Arc<Vec<String>>, Bytes>,
    /// The column of a label, or `None` if it is too large.
    #[educe(Default = Cache::with_weighter(N_EXPECTED_COLUMNS, COLUMNS_BYTES as u64, Bytes))]
    columns: Cache<Key, Option<Arc<LabelColumn>>, Bytes>,
    /// The label sets of some stored series, which never change.
    #[educe(Default = Cache::with_weighter(N_EXPECTED, LABELS_BYTES, Bytes))]
    pub(crate) labels: Cache<Ordinals, LabelSets, Bytes>,
    /// Their distinct instances, which take much less space.
    #[educe(Default = Cache::with_weighter(N_EXPECTED, INSTANCES_BYTES, Bytes))]
    pub(crate) instances: Cache<Ordinals, Instances, Bytes>,
    /// The sheets of the series that were found in a volume, by the [ID](FoundSeries::id) of these and by their number.
    #[educe(Default = Cache::with_weighter(N_EXPECTED, SHEETS_BYTES, Bytes))]
    pub(crate) sheets: Cache<(u128, usize), Arc<Sheet>, Bytes>,
    /// The digests of some columns in unsealed blocks, by a hash of the blocks and ordinals.
    #[educe(Default = Cache::new(MAX_DIGESTS))]
    pub(crate) digests: Cache<u128, Option<u64>>,
}

/// The result of [`unlike_empty`] for the first `n_series` series of an index.
#[derive(Debug)]
struct MatcherIds {
    ids: RoaringBitmap,
    n_series: u32,
}

#[derive(Clone)]
pub(crate) struct Bytes;

impl Weighter<Key, Arc<FoundSeries>> for Bytes {
    fn weight(&self, (.., text): &Key, found: &Arc<FoundSeries>) -> u64 {
        (OVERHEAD_BYTES + text.len() + found.n_bytes) as u64
    }
}

impl<K> Weighter<K, Arc<Sheet>> for Bytes {
    fn weight(&self, _: &K, sheet: &Arc<Sheet>) -> u64 {
        (OVERHEAD_BYTES + sheet.n_bytes()) as u64
    }
}

impl Weighter<Key, Arc<MatcherIds>> for Bytes {
    fn weight(&self, (.., text): &Key, cached: &Arc<MatcherIds>) -> u64 {
        (OVERHEAD_BYTES + text.len() + cached.ids.serialized_size()) as u64
    }
}

impl Weighter<Key, Arc<Vec<String>>> for Bytes {
    fn weight(&self, (.., text): &Key, values: &Arc<Vec<String>>) -> u64 {
        let sizes = values.iter().map(|value| size_of::<String>() + value.len());
        (OVERHEAD_BYTES + text.len() + sizes.sum::<usize>()) as u64
    }
}

impl Weighter<Key, Option<Arc<LabelColumn>>> for Bytes {
    fn weight(&self, (.., text): &Key, column: &Option<Arc<LabelColumn>>) -> u64 {
        (OVERHEAD_BYTES + text.len() + column.as_deref().map_or(0, LabelColumn::n_bytes)) as u64
    }
}

impl Weighter<Ordinals, LabelSets> for Bytes {
    fn weight(&self, (.., ordinals): &Ordinals, sets: &LabelSets) -> u64 {
        let texts: usize = sets.iter().map(|(_, labels)| labels.n_bytes()).sum();
        (OVERHEAD_BYTES + size_of_val(&ordinals[..]) + size_of_val(&sets[..]) + texts) as u64
    }
}

impl Weighter<Ordinals, Instances> for Bytes {
    fn weight(&self, (.., ordinals): &Ordinals, instances: &Instances) -> u64 {
        (OVERHEAD_BYTES + size_of_val(&ordinals[..]) + size_of_val(&instances[..])) as u64
    }
}

impl DayLookups {
    /// Sets the sizes of the caches that grow with the number of groups to a multiple of the initial ones.
    pub(super) fn scale(&self, factor: u64) {
        self.series.set_capacity(factor * SERIES_BYTES);
        self.sheets.set_capacity(factor * SHEETS_BYTES);
        self.labels.set_capacity(factor * LABELS_BYTES);
        self.instances.set_capacity(factor * INSTANCES_BYTES);
    }

    /// Returns the result of [`Families::series_in`] if it is cached.
    pub(crate) fn cached_series(
        &self,
        index: IndexId,
        periods: Periods,
        matchers: &[Matcher],
    ) -> Option<Arc<FoundSeries>> {
        self.series
            .get(&self.key(index, periods, text_of(matchers)))
    }

    /// Returns the result of [`Families::values_in`] if it is cached.
    pub(crate) fn cached_values(
        &self,
        index: IndexId,
        periods: Periods,
        name: &str,
    ) -> Option<Arc<Vec<String>>> {
        self.values.get(&self.key(index, periods, name.to_owned()))
    }

    /// Returns true if [`Families::column_in`] has a column at hand.
    pub(crate) fn has_column(&self, index: IndexId, name: &str) -> bool {
        let cached = self.columns.peek(&self.key(index, None, name.to_owned()));
        cached.flatten().is_some()
    }

    /// Hides the results of `index`. Must be called after it has changed.
    pub(crate) fn invalidate(&self, index: IndexId) {
        *self.versions.write().entry(index).or_default() += 1;
    }

    fn key(&self, index: IndexId, periods: Periods, text: String) -> Key {
        let version = self.versions.read().get(&index).copied();
        (index, version.unwrap_or(0), periods, text)
    }
}

/// Returns a text that differs for all selectors.
pub(crate) fn text_of(matchers: &[Matcher]) -> String {
    let mut key = String::with_capacity(256);
    for matcher in matchers {
        key.push_str(matcher.op().as_str());
        for text in [matcher.name(), matcher.value()] {
            write!(key, "{}:{text}", text.len()).expect("writing to a string cannot fail");
        }
    }
    key
}

impl Families {
    pub(crate) fn index(&self, index: IndexId) -> DayIndex<'_> {
        DayIndex::new(&*self.store, index.family())
    }

    /// Returns the series in `index` and `periods` that match all of `matchers`.
    pub(crate) fn series_in(
        &self,
        index: IndexId,
        periods: Periods,
        matchers: &[Matcher],
    ) -> Result<Arc<FoundSeries>, TsdbError> {
        let key = self.day_lookups.key(index, periods, text_of(matchers));
        self.day_lookups.series.get_or_insert_with(&key, || {
            let ids = self.within(index, periods, self.ids_in(index, matchers)?)?;
            let (series, mut id) = (self.index(index).series(&ids)?, Xxh3Default::new());
            key.hash(&mut id);
            Ok(Arc::new(FoundSeries::new(id.digest128(), &series)))
        })
    }

    /// Returns those `ids` of `index` that have rows in `periods`.
    pub(crate) fn within(
        &self,
        index: IndexId,
        periods: Periods,
        ids: RoaringBitmap,
    ) -> Result<RoaringBitmap, TsdbError> {
        if periods.is_none() || ids.is_empty() {
            return Ok(ids);
        }
        let key = self.day_lookups.key(index, periods, String::new());
        let present = self.day_lookups.postings.get_or_insert_with(&key, || {
            let stored = self.index(index);
            let all = stored.all()?;
            let n_series = all.len() as u32;
            let ids = stored.within(Some(all), periods)?.unwrap_or_default();
            Ok::<_, TsdbError>(Arc::new(MatcherIds { ids, n_series }))
        })?;
        Ok(ids & &present.ids)
    }

    /// Returns the IDs of the series in `index` that match all of `matchers`.
    pub(crate) fn ids_in(
        &self,
        index: IndexId,
        matchers: &[Matcher],
    ) -> Result<RoaringBitmap, TsdbError> {
        let (stored, cache) = (self.index(index), &self.day_lookups.postings);
        let n_known = Cell::new(u32::MAX);
        let mut ids = matching_by(&stored, matchers, |matcher, among| {
            let key = self
                .day_lookups
                .key(index, None, text_of(std::slice::from_ref(matcher)));
            let cached = match cache.get(&key) {
                Some(cached) => cached,
                None => {
                    let n_series = stored.all()?.len() as u32;
                    // An import changes the index after each look-up, so it must read no more than it needs.
                    if among.end() - among.start() < n_series / NARROW_PARTS {
                        return unlike_empty(&stored, matcher, among);
                    }
                    let ids = unlike_empty(&stored, matcher, 0..=u32::MAX)?.into_owned();
                    let cached = Arc::new(MatcherIds { ids, n_series });
                    cache.insert(key, Arc::clone(&cached));
                    cached
                }
            };
            n_known.set(cached.n_series.min(n_known.get()));
            Ok(Ids::Owned(cached.ids.clone()))
        })?;
        // A change that is not announced yet may have added series which a cached matcher would exclude.
        ids.remove_range(n_known.get()..);
        Ok(ids)
    }

    /// Returns the value that each series in `index` has for the label `name`. Returns `None` if the cache has no room for so many series.
    pub(crate) fn column_in(
        &self,
        index: IndexId,
        name: &str,
    ) -> Result<Option<Arc<LabelColumn>>, TsdbError> {
        let key = self.day_lookups.key(index, None, name.to_owned());
        self.day_lookups.columns.get_or_insert_with(&key, || {
            let column = self.index(index).column(name, COLUMNS_BYTES / 2)?;
            Ok(column.map(Arc::new))
        })
    }

    /// Returns the values of the label `name` in `index` and `periods`, sorted.
    pub(crate) fn values_in(
        &self,
        index: IndexId,
        periods: Periods,
        name: &str,
    ) -> Result<Arc<Vec<String>>, TsdbError> {
        let key = self.day_lookups.key(index, periods, name.to_owned());
        self.day_lookups.values.get_or_insert_with(&key, || {
            let (index, mut values) = (self.index(index), BTreeSet::new());
            let ids = index.within(None, periods)?;
            index.values(name, ids.as_ref(), usize::MAX, &mut values)?;
            Ok(Arc::new(values.into_iter().collect()))
        })
    }
}

/// Returns the periods of `index` that may have samples in `range`, or `None` if all may.
pub(crate) fn periods_in(index: IndexId, range: TimeRange) -> Periods {
    let all = index.range();
    let slots = slots_around(range).intersection(all).unwrap_or(all);
    Some(periods_with(slots)).filter(|periods| *periods != periods_with(all))
}

/// Like [`periods_in`], for label queries. The index of a day also has deleted series, which are in none of its periods.
pub(crate) fn periods_of(index: IndexId, range: TimeRange) -> Periods {
    let all = matches!(index, IndexId::Day(_)).then(|| periods_with(index.range()));
    periods_in(index, range).or(all)
}

fn periods_with(slots: TimeRange) -> (i64, i64) {
    let period = |slot| FamilyKind::Segments.span_at(slot);
    (period(slots.start()), period(slots.end()))
}

#[cfg(test)]
mod tests {
    use model::{MatchOp, Timestamp};
    use store::MemoryStore;

    use super::*;
    use crate::index::PresentSeries;

    #[test]
    fn a_cached_matcher_excludes_series_that_are_being_added() {
        let families = Families::open(Arc::new(MemoryStore::new())).unwrap();
        let index = IndexId::Day(0);
        families.ensure(&index.family()).unwrap();
        let add = |ordinal: u32, pod: &str| {
            let (mut series, slots) = (
                PresentSeries::default(),
                TimeRange::at(Timestamp::from_millis(0)),
            );
            series.add((GroupKey(1), DictionaryId(1)), slots, [ordinal]);
            let labels = Labels::from_pairs([("__name__", "m"), ("job", "j"), ("pod", pod)]);
            let entries = families
                .index(index)
                .additions(&series, &mut |_, _, _| Ok(vec![(ordinal, labels.clone())]));
            let mut entries = entries.unwrap().into_iter().map(Ok);
            families
                .store
                .ingest(&index.family(), &mut entries)
                .unwrap();
        };
        let find = |name, value| {
            let matchers = [
                Matcher::equal(name, value),
                Matcher::new(MatchOp::NotEqual, "pod", "b").unwrap(),
            ];
            Vec::from_iter(families.ids_in(index, &matchers).unwrap())
        };
        add(0, "a");
        assert_eq!(find("job", "j"), [0]);
        add(1, "b");
        add(2, "c");
        assert_eq!(find("__name__", "m"), [0]);
        families.day_lookups.invalidate(index);
        assert_eq!(find("__name__", "m"), [0, 2]);
    }

    #[test]
    fn a_change_hides_the_results_of_its_day_and_those_that_are_being_loaded() {
        let lookups = DayLookups::default();
        let key = |day, name: &str| lookups.key(IndexId::Day(day), None, name.to_owned());
        let keys = [key(1, "a"), key(1, "b"), key(2, "a")];
        lookups.values.insert(keys[0].clone(), Arc::default());
        lookups.values.insert(keys[2].clone(), Arc::default());
        lookups.invalidate(IndexId::Day(1));
        lookups.values.insert(keys[1].clone(), Arc::default());
        let is_cached =
            keys.map(|(day, .., name)| lookups.cached_values(day, None, &name).is_some());
        assert_eq!(is_cached, [false, false, true]);
    }
}
