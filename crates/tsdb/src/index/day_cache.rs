//! Caches look-ups in the indexes of days, which rules and dashboards repeat much more often than these indexes change.
use std::sync::Arc;

use foldhash::HashMap;
use parking_lot::Mutex;

use super::SeriesSet;

/// The size of a cache in bytes. It is cleared when it is full.
const MAX_BYTES: usize = 16 << 20;
/// Larger results are not cached.
const MAX_ENTRY_BYTES: usize = MAX_BYTES / 8;
/// The approximate size of an entry or a bitmap without its contents.
const OVERHEAD_BYTES: usize = 128;

/// The result of a look-up.
pub(crate) trait CacheValue {
    /// Returns the approximate size in bytes.
    fn n_bytes(&self) -> usize;
}

impl CacheValue for SeriesSet {
    fn n_bytes(&self) -> usize {
        let sizes = self.values().map(|ordinals| ordinals.serialized_size());
        sizes.map(|size| size + OVERHEAD_BYTES).sum()
    }
}

impl CacheValue for Vec<String> {
    fn n_bytes(&self) -> usize {
        self.iter()
            .map(|text| size_of::<String>() + text.len())
            .sum()
    }
}

/// Results by day and key.
#[derive(Debug, Default)]
pub(crate) struct DayCache<T>(Mutex<State<T>>);

#[derive(Debug, Default)]
struct State<T> {
    days: HashMap<i64, Day<T>>,
    /// The number of calls of [`DayCache::invalidate`].
    version: u64,
}

#[derive(Debug, Default)]
struct Day<T> {
    results: HashMap<String, Arc<T>>,
    n_bytes: usize,
}

impl<T: CacheValue + Default> DayCache<T> {
    /// Returns a result if it is cached.
    pub(crate) fn get(&self, day: i64, key: &str) -> Option<Arc<T>> {
        self.0.lock().days.get(&day)?.results.get(key).cloned()
    }

    /// Returns the cached result, or that of `load`.
    pub(crate) fn get_or_load<E>(
        &self,
        day: i64,
        key: &str,
        load: impl FnOnce() -> Result<T, E>,
    ) -> Result<Arc<T>, E> {
        if let Some(result) = self.get(day, key) {
            return Ok(result);
        }
        let version = self.0.lock().version;
        let result = Arc::new(load()?);
        let n_bytes = OVERHEAD_BYTES + key.len() + result.n_bytes();
        let mut state = self.0.lock();
        // The index may have changed after it was read.
        if state.version == version && n_bytes <= MAX_ENTRY_BYTES {
            if state.days.values().map(|day| day.n_bytes).sum::<usize>() + n_bytes > MAX_BYTES {
                state.days.clear();
            }
            let day = state.days.entry(day).or_default();
            day.results.insert(key.to_owned(), Arc::clone(&result));
            day.n_bytes += n_bytes;
        }
        Ok(result)
    }

    /// Drops the results of `day`. Must be called after its index has changed.
    pub(crate) fn invalidate(&self, day: i64) {
        let mut state = self.0.lock();
        state.version += 1;
        state.days.remove(&day);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(cache: &DayCache<Vec<String>>, day: i64, key: &str, n_bytes: usize) {
        let load = || Ok::<_, ()>(vec!["x".repeat(n_bytes)]);
        cache.get_or_load(day, key, load).unwrap();
    }

    #[test]
    fn a_change_drops_the_results_of_its_day_and_those_that_are_being_loaded() {
        let cache = DayCache::default();
        load(&cache, 1, "a", 1);
        load(&cache, 2, "a", 1);
        let change = || {
            cache.invalidate(1);
            Ok::<_, ()>(Vec::new())
        };
        cache.get_or_load(1, "b", change).unwrap();
        let is_cached =
            [(1, "a"), (1, "b"), (2, "a")].map(|(day, key)| cache.get(day, key).is_some());
        assert_eq!(is_cached, [false, false, true]);
    }

    #[test]
    fn the_size_is_limited() {
        let cache = DayCache::default();
        load(&cache, 0, "large", MAX_ENTRY_BYTES);
        assert_eq!(cache.get(0, "large"), None);
        (0..16).for_each(|day| load(&cache, day, "a", MAX_BYTES / 16));
        assert!(cache.get(0, "a").is_none() && cache.get(15, "a").is_some());
    }
}
