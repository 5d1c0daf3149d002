//! Caches the decoded heads of the newest blocks of each group. Finding them takes a seek in every table file of their family, which is
//! most of the work for a selection with few series per group, such as `up`.
use std::sync::Arc;

use foldhash::HashMap;
use model::{GroupKey, Timestamp};
use parking_lot::RwLock;

use super::blocks::BlockId;
use crate::block::BlockHead;

/// The size of the cache in bytes. When it is full, it accepts no entries until others are invalidated: queries read the groups in the
/// same order each time, so that evicting would remove each entry before its next use.
const MAX_BYTES: usize = 32 << 20;
/// The size of the largest entry in bytes. Long ranges spend their time on samples.
const MAX_ENTRY_BYTES: usize = 64 << 10;
/// The approximate size of an entry without heads.
const OVERHEAD_BYTES: usize = 128;

/// The heads by family and group.
#[derive(Debug, Default)]
pub(super) struct HeadCache(RwLock<State>);

#[derive(Debug, Default)]
struct State {
    families: HashMap<String, HashMap<GroupKey, Entry>>,
    n_bytes: usize,
    /// The number of invalidations.
    version: u64,
}

/// All heads of a group in a family that end at `since` or later, ascending by their end.
#[derive(Debug)]
struct Entry {
    since: Timestamp,
    heads: Arc<[(BlockId, BlockHead)]>,
    n_bytes: usize,
}

/// The version of the cache before heads were read from the store.
#[derive(Clone, Copy, Debug)]
pub(super) struct Miss(u64);

impl HeadCache {
    /// Returns all heads that end at `since` or later, and perhaps earlier ones.
    pub(super) fn get(
        &self,
        family: &str,
        group: GroupKey,
        since: Timestamp,
    ) -> Result<Arc<[(BlockId, BlockHead)]>, Miss> {
        let state = self.0.read();
        let entry = state
            .families
            .get(family)
            .and_then(|groups| groups.get(&group));
        let entry = entry.filter(|entry| entry.since <= since);
        entry
            .map(|entry| Arc::clone(&entry.heads))
            .ok_or(Miss(state.version))
    }

    /// Stores all heads that end at `since` or later, unless the store may have changed since `miss`.
    pub(super) fn insert(
        &self,
        miss: Miss,
        family: &str,
        group: GroupKey,
        since: Timestamp,
        heads: &[(BlockId, BlockHead)],
    ) {
        let n_bytes = OVERHEAD_BYTES + heads.iter().map(|(_, head)| head.n_bytes()).sum::<usize>();
        if n_bytes > MAX_ENTRY_BYTES {
            return;
        }
        let state = &mut *self.0.write();
        if state.version != miss.0 || state.n_bytes + n_bytes > MAX_BYTES {
            return;
        }
        let entry = Entry {
            since,
            heads: heads.into(),
            n_bytes,
        };
        let replaced = state
            .families
            .entry(family.to_owned())
            .or_default()
            .insert(group, entry);
        state.n_bytes = state.n_bytes + n_bytes - replaced.map_or(0, |entry| entry.n_bytes);
    }

    /// Drops the heads of `group` in `family`. Must be called after they have changed.
    pub(super) fn invalidate(&self, family: &str, group: GroupKey) {
        let state = &mut *self.0.write();
        state.version += 1;
        let removed = state
            .families
            .get_mut(family)
            .and_then(|groups| groups.remove(&group));
        state.n_bytes -= removed.map_or(0, |entry| entry.n_bytes);
    }

    /// Drops all heads.
    pub(super) fn clear(&self) {
        let state = &mut *self.0.write();
        *state = State {
            version: state.version + 1,
            ..State::default()
        };
    }
}

#[cfg(test)]
mod tests {
    use model::TimeRange;
    use store::MemoryStore;

    use super::*;
    use crate::db::tests::{GROUP, append, at, head, open, select, series};

    #[test]
    fn a_query_finds_the_segments_that_were_flushed_since_the_last_one() {
        let db = open(&MemoryStore::new(), 0);
        for n_rows in 1..=3 {
            append(&db, head(n_rows), &[(series("a", "1"), 1.0)]).unwrap();
            db.inner.flush_all(|group| group.rows.len()).unwrap();
            assert_eq!(
                select(&db, &[], TimeRange::ALL)[0].rows.len() as i64,
                n_rows
            );
            assert!(
                db.inner
                    .families
                    .head_cache
                    .get("segments-0", GROUP, at(0))
                    .is_ok()
            );
        }
    }

    #[test]
    fn an_entry_serves_later_ranges_until_its_group_changes() {
        let cache = HeadCache::default();
        let is_cached = |since| cache.get("f", GROUP, at(since)).is_ok();
        let miss = cache.get("f", GROUP, at(5)).unwrap_err();
        cache.insert(miss, "f", GROUP, at(5), &[]);
        cache.invalidate("g", GROUP);
        assert_eq!([4, 5, 6].map(is_cached), [false, true, true]);
        cache.invalidate("f", GROUP);
        cache.insert(miss, "f", GROUP, at(5), &[]);
        assert!(!is_cached(5));
        assert_eq!(cache.0.read().n_bytes, 0);
    }
}
