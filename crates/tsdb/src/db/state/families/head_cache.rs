//! Caches the list of the blocks of each group, and the decoded heads of the newest ones. Finding them takes a seek in every table file of
//! their family, which is most of the work for a selection with few series per group, such as `up`. A group with many timelines has
//! hundreds of blocks in a family, of which a query for one pod needs a few.
use std::{sync::Arc, time::Duration};

use model::{GroupKey, TimeRange, Timestamp};
use quick_cache::{
    Weighter,
    sync::{Cache, GuardResult},
};

use crate::{
    block::BlockHead,
    db::state::stored_block::{BlockId, StoredBlock},
};

/// The size of the cache in bytes.
const MAX_BYTES: u64 = 32 << 20;
/// The size of the largest entry in bytes. It holds two hours of a target with 100,000 series.
const MAX_ENTRY_BYTES: u64 = 4 << 20;
/// The approximate size of an entry without heads.
const OVERHEAD_BYTES: usize = 128;
/// The number of entries that is expected of a full cache.
const N_EXPECTED: usize = 8192;

pub(crate) type Heads = Arc<[ListedBlock]>;

/// What a query must know of a block to decide whether to read it.
#[derive(Clone, Debug)]
pub(crate) struct ListedBlock {
    pub(crate) family: Arc<str>,
    pub(crate) id: BlockId,
    pub(crate) slots: TimeRange,
    pub(crate) ordinals: Arc<[u32]>,
    /// The digest of a sealed block.
    pub(crate) digest: Option<u64>,
    /// If this is not kept, it is read again.
    pub(crate) head: Option<KeptHead>,
}

/// A head in a list.
#[derive(Clone, Debug)]
pub(crate) enum KeptHead {
    Decoded(Arc<BlockHead>),
    /// That of a striped block, as it is stored.
    Stored(Arc<[u8]>),
}

impl KeptHead {
    pub(crate) fn n_bytes(&self) -> usize {
        match self {
            Self::Decoded(head) => head.n_bytes(),
            Self::Stored(bytes) => bytes.len(),
        }
    }
}

impl From<StoredBlock> for ListedBlock {
    fn from(StoredBlock { family, id, head }: StoredBlock) -> Self {
        Self {
            family,
            id,
            slots: head.slots(),
            ordinals: Arc::clone(&head.ordinals),
            digest: head.sealed.as_ref().map(|sealed| sealed.digest),
            head: Some(match head.striped {
                Some(stored) => KeptHead::Stored(stored),
                None => KeptHead::Decoded(Arc::new(head)),
            }),
        }
    }
}

impl ListedBlock {
    fn n_bytes(&self) -> usize {
        let ordinals = match self.head {
            Some(KeptHead::Decoded(_)) => 0,
            _ => size_of_val(&self.ordinals[..]),
        };
        size_of::<Self>() + ordinals + self.head.as_ref().map_or(0, KeptHead::n_bytes)
    }
}

/// The heads by family and group.
#[derive(Debug)]
pub(crate) struct HeadCache(Cache<(String, GroupKey), Entry, Bytes>);

/// All heads of a group in a family that end at `since` or later, ascending by their end.
#[derive(Clone, Debug)]
struct Entry {
    since: Timestamp,
    heads: Heads,
    n_bytes: u64,
}

#[derive(Clone)]
struct Bytes;

impl<K> Weighter<K, Entry> for Bytes {
    fn weight(&self, _: &K, entry: &Entry) -> u64 {
        entry.n_bytes
    }
}

impl Default for HeadCache {
    fn default() -> Self {
        Self(Cache::with_weighter(N_EXPECTED, MAX_BYTES, Bytes))
    }
}

impl HeadCache {
    /// Returns all heads that end at `since` or later, and perhaps earlier ones.
    ///
    /// # Errors
    /// If they are not cached: a function that stores them, unless they have been invalidated meanwhile.
    pub(crate) fn get(
        &self,
        family: &str,
        group: GroupKey,
        since: Timestamp,
    ) -> Result<Heads, impl FnOnce(&[ListedBlock])> {
        let key = (family.to_owned(), group);
        let place = loop {
            match self.0.get_value_or_guard(&key, Some(Duration::ZERO)) {
                GuardResult::Value(entry) if entry.since <= since => return Ok(entry.heads),
                GuardResult::Value(_) => drop(self.0.remove(&key)),
                GuardResult::Guard(place) => break Some(place),
                // Another query is reading them.
                GuardResult::Timeout => break None,
            }
        };
        Err(move |heads: &[ListedBlock]| {
            // Sealed heads are large, and would displace those that rules need.
            let heads = Vec::from_iter(heads.iter().map(|block| ListedBlock {
                head: block.head.clone().filter(|_| block.digest.is_none()),
                ..block.clone()
            }));
            let n_bytes = heads.iter().map(ListedBlock::n_bytes).sum::<usize>();
            let n_bytes = (OVERHEAD_BYTES + n_bytes) as u64;
            if let Some(place) = place.filter(|_| n_bytes <= MAX_ENTRY_BYTES) {
                let heads = heads.into();
                drop(place.insert(Entry {
                    since,
                    heads,
                    n_bytes,
                }));
            }
        })
    }

    /// Drops the heads of `group` in `family`. Must be called after they have changed.
    pub(crate) fn invalidate(&self, family: &str, group: GroupKey) {
        self.0.remove(&(family.to_owned(), group));
    }

    /// Drops all heads.
    pub(crate) fn clear(&self) {
        self.0.clear();
    }
}

#[cfg(test)]
mod tests {
    use store::MemoryStore;

    use super::*;
    use crate::db::tests::{GROUP, append, at, head, open, select, series};

    #[test]
    fn a_query_finds_the_segments_that_were_flushed_since_the_last_one() {
        let db = open(&MemoryStore::new(), 0);
        for n_rows in 1..=3 {
            append(&db, head(n_rows), &[(series("a", "1"), 1.0)]).unwrap();
            db.flush_all(|group| group.rows.len()).unwrap();
            assert_eq!(
                select(&db, &[], TimeRange::ALL)[0].rows.len() as i64,
                n_rows
            );
            assert!(
                db.families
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
        cache.get("f", GROUP, at(5)).unwrap_err()(&[]);
        cache.invalidate("g", GROUP);
        assert_eq!([6, 5, 4].map(is_cached), [true, true, false]);
        let insert = cache.get("f", GROUP, at(5)).unwrap_err();
        cache.invalidate("f", GROUP);
        insert(&[]);
        assert!(!is_cached(5));
    }
}
