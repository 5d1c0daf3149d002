//! Stable sorts that share their machine code.
//!
//! The standard library generates a whole sort for each closure, which is slow to optimize. These methods sort indexes through
//! one copy, at the price of an indirect call for each comparison. Lists with an element for each sample or row should use the standard sorts.
use std::cmp::Ordering;

/// Sorts of slices that are quick to compile.
pub trait DynSort<T> {
    /// Like [`slice::sort_by`].
    fn dyn_sort_by(&mut self, compare: impl Fn(&T, &T) -> Ordering);

    /// Like [`slice::sort_by_key`].
    fn dyn_sort_by_key<K: Ord>(&mut self, key: impl Fn(&T) -> K) {
        self.dyn_sort_by(|a, b| key(a).cmp(&key(b)));
    }
}

impl<T> DynSort<T> for [T] {
    fn dyn_sort_by(&mut self, compare: impl Fn(&T, &T) -> Ordering) {
        let mut sources = order(self.len(), &|a, b| compare(&self[a], &self[b]));
        for first in 0..sources.len() {
            // Rotates the cycle that begins here. A place that has its item becomes its own source.
            let mut place = first;
            loop {
                let source = std::mem::replace(&mut sources[place], place);
                if source == first {
                    break;
                }
                self.swap(place, source);
                place = source;
            }
        }
    }
}

/// Returns the indexes below `len` in the order of `compare`, or none if they are in that order already.
fn order(len: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    if (0..len).is_sorted_by(|a, b| compare(*a, *b).is_le()) {
        return Vec::new();
    }
    let mut indexes = Vec::from_iter(0..len);
    indexes.sort_by(|a, b| compare(*a, *b));
    indexes
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_result_is_that_of_the_standard_stable_sort(mut items in prop::collection::vec((0..9, any::<u8>()), 0..60)) {
            let mut expected = items.clone();
            expected.sort_by_key(|item| item.0);
            items.dyn_sort_by_key(|item| item.0);
            prop_assert_eq!(items, expected);
        }
    }
}
