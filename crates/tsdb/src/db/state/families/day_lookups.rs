//! Caches look-ups in the indexes of days and volumes, which rules and dashboards repeat much more often than these indexes change.
use std::{collections::BTreeSet, fmt::Write as _, sync::Arc};

use foldhash::HashMap;
use model::{GroupKey, InstanceHash, Labels, Matcher, TimeRange};
use parking_lot::RwLock;
use quick_cache::{Weighter, sync::Cache};

use super::{Families, slots_around};
use crate::{
    error::TsdbError,
    index::{DayIndex, SeriesSet, matching},
    keys::FamilyKind,
    row::DictionaryId,
    volume::IndexId,
};

/// The size of each cache in bytes.
const MAX_BYTES: u64 = 16 << 20;
/// Gives each cache four locks. More would lower the size of the largest entry, which is the share of one lock.
const N_EXPECTED: usize = 4 * 32;
/// Enough for 160 selectors over 100 nodes.
const MAX_DIGESTS: usize = 1 << 14;
/// The approximate size of an entry or a bitmap without its contents.
const OVERHEAD_BYTES: usize = 128;

/// An index, its version before the look-up, the periods, and what was looked up.
type Key = (IndexId, u64, Periods, String);
/// Some ordinals of the dictionary of a group.
type Ordinals = (DictionaryId, GroupKey, Box<[u32]>);
/// The first and the last period of two hours whose series count; `None` for all.
pub(crate) type Periods = Option<(i64, i64)>;

/// The recent results of look-ups.
#[derive(Debug)]
pub(crate) struct DayLookups {
    /// The number of changes to each index. Results of earlier versions are no longer found, and so are evicted first.
    versions: RwLock<HashMap<IndexId, u64>>,
    /// The series that a selector matches.
    series: Cache<Key, Arc<SeriesSet>, Bytes>,
    /// All values of a label.
    values: Cache<Key, Arc<Vec<String>>, Bytes>,
    /// The label sets of some stored series, which never change.
    pub(crate) labels: Cache<Ordinals, Vec<(u32, Labels)>, Bytes>,
    /// Their distinct instances, which take much less space.
    pub(crate) instances: Cache<Ordinals, Vec<InstanceHash>, Bytes>,
    /// The digests of some columns in unsealed blocks, by a hash of the blocks and ordinals.
    pub(crate) digests: Cache<u128, Option<u64>>,
}

#[derive(Clone)]
pub(crate) struct Bytes;

impl Weighter<Key, Arc<SeriesSet>> for Bytes {
    fn weight(&self, (.., text): &Key, series: &Arc<SeriesSet>) -> u64 {
        let sizes = series
            .values()
            .map(|ordinals| OVERHEAD_BYTES + ordinals.serialized_size());
        (OVERHEAD_BYTES + text.len() + sizes.sum::<usize>()) as u64
    }
}

impl Weighter<Key, Arc<Vec<String>>> for Bytes {
    fn weight(&self, (.., text): &Key, values: &Arc<Vec<String>>) -> u64 {
        let sizes = values.iter().map(|value| size_of::<String>() + value.len());
        (OVERHEAD_BYTES + text.len() + sizes.sum::<usize>()) as u64
    }
}

impl Weighter<Ordinals, Vec<(u32, Labels)>> for Bytes {
    fn weight(&self, (.., ordinals): &Ordinals, sets: &Vec<(u32, Labels)>) -> u64 {
        let texts: usize = sets.iter().map(|(_, labels)| labels.n_bytes()).sum();
        (OVERHEAD_BYTES + size_of_val(&ordinals[..]) + size_of_val(&sets[..]) + texts) as u64
    }
}

impl Weighter<Ordinals, Vec<InstanceHash>> for Bytes {
    fn weight(&self, (.., ordinals): &Ordinals, instances: &Vec<InstanceHash>) -> u64 {
        (OVERHEAD_BYTES + size_of_val(&ordinals[..]) + size_of_val(&instances[..])) as u64
    }
}

impl Default for DayLookups {
    fn default() -> Self {
        Self {
            versions: RwLock::default(),
            instances: Cache::with_weighter(N_EXPECTED, MAX_BYTES / 2, Bytes),
            digests: Cache::new(MAX_DIGESTS),
            series: Cache::with_weighter(N_EXPECTED, MAX_BYTES, Bytes),
            values: Cache::with_weighter(N_EXPECTED, MAX_BYTES, Bytes),
            labels: Cache::with_weighter(N_EXPECTED, MAX_BYTES, Bytes),
        }
    }
}

impl DayLookups {
    /// Returns the result of [`Families::series_in`] if it is cached.
    pub(crate) fn cached_series(
        &self,
        index: IndexId,
        periods: Periods,
        matchers: &[Matcher],
    ) -> Option<Arc<SeriesSet>> {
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
    ) -> Result<Arc<SeriesSet>, TsdbError> {
        let key = self.day_lookups.key(index, periods, text_of(matchers));
        self.day_lookups.series.get_or_insert_with(&key, || {
            let index = self.index(index);
            let ids = index.within(Some(matching(&index, matchers)?), periods)?;
            index.series(&ids.unwrap_or_default()).map(Arc::new)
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

/// Returns the periods of `index` that may have samples in `range`.
pub(crate) fn periods_of(index: IndexId, range: TimeRange) -> Periods {
    let period = |slot| FamilyKind::Segments.span_at(slot);
    let (all, slots) = (index.range(), slots_around(range));
    let (first, last) = (slots.start().max(all.start()), slots.end().min(all.end()));
    let periods = (period(first), period(last));
    (periods != (period(all.start()), period(all.end()))).then_some(periods)
}

#[cfg(test)]
mod tests {
    use super::*;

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
