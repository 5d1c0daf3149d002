//! Sorts many label sets, a few bytes of each at a time.
//!
//! The series of a result begin with the same labels, which every comparison of two sets would read again. Here each byte is read once, and
//! only integers are compared.
use super::{Labels, split_number};

/// The number of bytes of a name or value in a key. The last byte of the key is for their length.
const BYTES_PER_KEY: usize = 15;
/// The key after the last value, which is less than all others.
const END: u128 = 0;

/// Sorts `items` by their `labels`, in the order of [`Labels`]. Equal ones keep their order.
pub fn sort_by_labels<T>(items: &mut Vec<T>, labels: impl Fn(&T) -> &Labels) {
    if items.is_sorted_by(|a, b| labels(a) <= labels(b)) {
        return;
    }
    let order = order_of(items.iter().map(|item| Keys::of(labels(item))).collect());
    let mut unsorted = Vec::from_iter(items.drain(..).map(Some));
    items.extend(order.filter_map(|index| unsorted[index].take()));
}

/// Returns the indexes of `sets` in the order of their keys.
fn order_of(mut sets: Vec<Keys<'_>>) -> impl Iterator<Item = usize> + use<> {
    let mut order = Vec::from_iter((0..sets.len()).map(|index| (END, index)));
    // The sets in each of these ranges have had the same keys so far.
    let mut tied = Vec::new();
    tied.push(0..order.len());
    while let Some(range) = tied.pop() {
        let mut start = range.start;
        let entries = &mut order[range];
        for (key, index) in entries.iter_mut() {
            *key = sets[*index].next();
        }
        entries.sort_unstable();

        for run in entries.chunk_by(|(a, _), (b, _)| a == b) {
            if run.len() > 1 && run[0].0 != END {
                tied.push(start..start + run.len());
            }
            start += run.len();
        }
    }
    order.into_iter().map(|(_, index)| index)
}

/// The names and values of a set as a sequence of integers that has the same order.
struct Keys<'l> {
    text: &'l str,
    /// The part of the current name or value that is in no key yet.
    start: usize,
    end: usize,
}

impl<'l> Keys<'l> {
    fn of(labels: &'l Labels) -> Self {
        Self {
            text: labels.iter().rest,
            start: 0,
            end: 0,
        }
    }

    fn next(&mut self) -> u128 {
        if self.start == self.end {
            if self.end == self.text.len() {
                return END;
            }
            let (length, rest) = split_number(&self.text[self.end..]);
            self.start = self.text.len() - rest.len();
            self.end = self.start + length;
        }

        let (rest, n_left) = (&self.text.as_bytes()[self.start..], self.end - self.start);
        let bytes = rest.first_chunk().copied().unwrap_or_else(|| {
            let mut padded = [0; 16];
            padded[..rest.len()].copy_from_slice(rest);
            padded
        });
        let n_taken = n_left.min(BYTES_PER_KEY);
        self.start += n_taken;
        // Of two texts with the same bytes and padding, the shorter one comes first.
        let length = 1 + n_left.min(BYTES_PER_KEY + 1) as u128;
        u128::from_be_bytes(bytes) & !(u128::MAX >> (8 * n_taken)) | length
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*};

    use super::*;

    /// Has texts that differ only in their length, in a zero byte, and around the ends of keys and of short lengths.
    const TEXT: &str = "(a{13}|a{28}|a{62})?[\0aé]{0,3}";

    proptest! {
        #[test]
        fn the_order_is_that_of_a_stable_sort_by_comparisons(sets in vec(vec(("[ab]|a{14}[\0a]{0,2}", TEXT), 0..4), 0..60)) {
            let mut items = Vec::from_iter(sets.into_iter().map(Labels::from_pairs).enumerate());
            let mut expected = items.clone();
            expected.sort_by(|(_, a), (_, b)| a.cmp(b));

            sort_by_labels(&mut items, |(_, labels)| labels);
            prop_assert_eq!(items, expected);
        }
    }
}
