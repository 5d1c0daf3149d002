//! Caches look-ups in the indexes of days, which rules and dashboards repeat much more often than these indexes change.
use std::{collections::BTreeSet, fmt::Write as _, sync::Arc};

use foldhash::HashMap;
use model::Matcher;
use parking_lot::RwLock;
use quick_cache::{Weighter, sync::Cache};

use super::families::Families;
use crate::{
    error::TsdbError,
    index::{DayIndex, SeriesSet, matching},
    keys::FamilyKind,
};

/// The size of each of the two caches in bytes.
const MAX_BYTES: u64 = 16 << 20;
/// A cache has a lock for every 32 expected entries, and no entry is larger than the share of a lock.
const N_EXPECTED: usize = 4 * 32;
/// The approximate size of an entry or a bitmap without its contents.
const OVERHEAD_BYTES: usize = 128;

/// A day, the version of its index before the look-up, and what was looked up.
type Key = (i64, u64, String);

/// The recent results of look-ups.
#[derive(Debug)]
pub(super) struct DayLookups {
    /// The number of changes to the index of each day. Results of earlier versions are no longer found, and so are evicted first.
    versions: RwLock<HashMap<i64, u64>>,
    /// The series that a selector matches.
    series: Cache<Key, Arc<SeriesSet>, Bytes>,
    /// All values of a label.
    values: Cache<Key, Arc<Vec<String>>, Bytes>,
}

#[derive(Clone)]
struct Bytes;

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

impl Default for DayLookups {
    fn default() -> Self {
        Self {
            versions: RwLock::default(),
            series: Cache::with_weighter(N_EXPECTED, MAX_BYTES, Bytes),
            values: Cache::with_weighter(N_EXPECTED, MAX_BYTES, Bytes),
        }
    }
}

impl DayLookups {
    /// Returns the result of [`Families::series_of_day`] if it is cached.
    pub(super) fn cached_series(&self, day: i64, matchers: &[Matcher]) -> Option<Arc<SeriesSet>> {
        self.series.get(&self.key(day, text_of(matchers)))
    }

    /// Returns the result of [`Families::values_of_day`] if it is cached.
    pub(super) fn cached_values(&self, day: i64, name: &str) -> Option<Arc<Vec<String>>> {
        self.values.get(&self.key(day, name.to_owned()))
    }

    /// Hides the results of `day`. Must be called after its index has changed.
    pub(super) fn invalidate(&self, day: i64) {
        *self.versions.write().entry(day).or_default() += 1;
    }

    fn key(&self, day: i64, text: String) -> Key {
        (
            day,
            self.versions.read().get(&day).copied().unwrap_or(0),
            text,
        )
    }
}

/// Returns a text that differs for all selectors.
fn text_of(matchers: &[Matcher]) -> String {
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
    pub(super) fn day_index(&self, day: i64) -> DayIndex<'_> {
        DayIndex::new(&*self.store, FamilyKind::Index.family(day))
    }

    /// Returns the series in the index of `day` that match all of `matchers`.
    pub(super) fn series_of_day(
        &self,
        day: i64,
        matchers: &[Matcher],
    ) -> Result<Arc<SeriesSet>, TsdbError> {
        let key = self.day_lookups.key(day, text_of(matchers));
        self.day_lookups.series.get_or_insert_with(&key, || {
            let index = self.day_index(day);
            index.series(&matching(&index, matchers)?).map(Arc::new)
        })
    }

    /// Returns the values of the label `name` in the index of `day`, sorted.
    pub(super) fn values_of_day(
        &self,
        day: i64,
        name: &str,
    ) -> Result<Arc<Vec<String>>, TsdbError> {
        let key = self.day_lookups.key(day, name.to_owned());
        self.day_lookups.values.get_or_insert_with(&key, || {
            let mut values = BTreeSet::new();
            self.day_index(day)
                .values(name, None, usize::MAX, &mut values)?;
            Ok(Arc::new(values.into_iter().collect()))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_hides_the_results_of_its_day_and_those_that_are_being_loaded() {
        let lookups = DayLookups::default();
        let key = |day, name: &str| lookups.key(day, name.to_owned());
        let keys = [key(1, "a"), key(1, "b"), key(2, "a")];
        lookups.values.insert(keys[0].clone(), Arc::default());
        lookups.values.insert(keys[2].clone(), Arc::default());
        lookups.invalidate(1);
        lookups.values.insert(keys[1].clone(), Arc::default());
        let is_cached = keys.map(|(day, _, name)| lookups.cached_values(day, &name).is_some());
        assert_eq!(is_cached, [false, false, true]);
    }
}
