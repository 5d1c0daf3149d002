//! The union of sorted batches from several ingesters, truncated to a limit.
use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use model::Labels;
use parking_lot::Mutex;
use runtime::RequestMemory;

use crate::read::ReadError;

/// The approximate number of comparisons for inserting one item into a tree.
const MERGE_RATIO: usize = 16;

/// An item of a [`Union`].
pub(crate) trait Item: Ord {
    /// Returns the approximate size of its allocations in bytes.
    fn n_bytes(&self) -> usize;
}

impl Item for String {
    fn n_bytes(&self) -> usize {
        self.len()
    }
}

impl Item for Labels {
    fn n_bytes(&self) -> usize {
        Self::n_bytes(self)
    }
}

/// The first items of several sorted streams, without duplicates.
///
/// Holds at most one item more than the limit, and says when the rest of a stream cannot contribute any more.
#[derive(Debug)]
pub(crate) struct Union<T> {
    items: Mutex<BTreeSet<T>>,
    limit: usize,
    memory: Arc<RequestMemory>,
    /// Whether an item was dropped for lack of memory.
    is_too_large: AtomicBool,
}

impl<T: Item> Union<T> {
    /// Returns an empty union for the first `limit` items, or for all items.
    pub(crate) fn new(limit: Option<usize>, memory: Arc<RequestMemory>) -> Self {
        Self {
            items: Mutex::default(),
            limit: limit.unwrap_or(usize::MAX),
            memory,
            is_too_large: AtomicBool::new(false),
        }
    }

    /// Adds the next batch of a sorted stream. Returns false if no later item of the stream can be in the result.
    pub(crate) fn add(&self, batch: Vec<T>) -> bool {
        let mut items = self.items.lock();
        let size = |item: &T| 2 * size_of::<T>() + item.n_bytes();
        // Merging two trees is much faster than inserting item by item, unless the batch is small in comparison.
        if items.len() / MERGE_RATIO <= batch.len() && items.len() + batch.len() <= self.limit {
            let total = |items: &BTreeSet<T>| items.iter().map(size).sum::<usize>();
            let before = total(&items);
            items.append(&mut batch.into_iter().collect());
            let is_too_large = self.memory.reserve(total(&items) - before).is_err();
            self.is_too_large.fetch_or(is_too_large, Relaxed);
            return !is_too_large;
        }
        for item in batch {
            // One item above the limit shows that the result is truncated.
            if items.len() <= self.limit {
                let n_bytes = size(&item);
                if items.insert(item) && self.memory.reserve(n_bytes).is_err() {
                    self.is_too_large.store(true, Relaxed);
                    return false;
                }
            } else if items.last().is_some_and(|last| item < *last) {
                if items.insert(item) {
                    items.pop_last();
                }
            } else {
                return false;
            }
        }
        true
    }

    /// Returns the first items, and whether the result is truncated.
    ///
    /// # Errors
    /// [`ReadError::TooMuchMemory`]
    pub(crate) fn take(&self) -> Result<(BTreeSet<T>, bool), ReadError> {
        if self.is_too_large.load(Relaxed) {
            return Err(ReadError::TooMuchMemory);
        }
        let mut items = std::mem::take(&mut *self.items.lock());
        let is_truncated = items.len() > self.limit;
        if is_truncated {
            items.pop_last();
        }
        Ok((items, is_truncated))
    }
}

#[cfg(test)]
mod tests {
    use runtime::MemoryLimits;

    use super::*;

    impl Item for i32 {
        fn n_bytes(&self) -> usize {
            0
        }
    }

    fn new_union(limit: Option<usize>) -> Union<i32> {
        let memory = MemoryLimits::new(None, 20_000).new_request();
        Union::new(limit, Arc::new(memory))
    }

    #[test]
    fn distinct_items_count_towards_the_memory_limit() {
        let union = new_union(None);
        assert!(union.add(vec![1; 5000]));
        assert!(!union.add((0..5000).collect()));
        assert_eq!(union.take(), Err(ReadError::TooMuchMemory));
    }

    #[test]
    fn a_stream_ends_when_its_rest_is_behind_the_limit() {
        let union = new_union(Some(3));
        assert!(union.add(vec![1, 3, 5]));
        assert!(union.add(vec![2, 3, 4]));
        // The union now has 1 to 4, one item above the limit.
        assert!(!union.add(vec![7, 9]));
        assert!(!union.add(vec![4]));
        assert!(union.add(vec![0, 1]));
        assert_eq!(union.take().unwrap(), (BTreeSet::from([0, 1, 2]), true));
    }

    #[test]
    fn a_result_at_the_limit_is_not_truncated() {
        let union = new_union(None);
        assert!(union.add((0..1000).collect()));
        assert!(union.add((500..1500).collect()));
        assert_eq!(union.take().unwrap(), ((0..1500).collect(), false));
        let exact = new_union(Some(2));
        assert!(exact.add(vec![1, 2]) && exact.add(vec![1, 2]));
        assert_eq!(exact.take().unwrap(), (BTreeSet::from([1, 2]), false));
    }

    #[test]
    fn a_limit_of_zero_truncates_everything() {
        let union = new_union(Some(0));
        assert!(union.add(vec![1]) && !union.add(vec![2]));
        assert_eq!(union.take().unwrap(), (BTreeSet::new(), true));
    }
}
