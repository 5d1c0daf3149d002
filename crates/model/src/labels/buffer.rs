//! Derives label sets from others by copying runs of their encoding.
use std::cell::Cell;

use super::{Labels, push_number};

/// A buffer that has grown beyond this many bytes is not kept for the next set.
const MAX_KEPT_BYTES: usize = 4096;

thread_local! {
    static SPARE: Cell<String> = const { Cell::new(String::new()) };
}

/// Reusable memory for one label set, which can be hashed and compared without an allocation.
#[derive(Debug, Default)]
pub struct LabelsBuffer(String);

/// The label set in a [`LabelsBuffer`].
#[derive(Clone, Copy, Debug)]
pub struct BufferedLabels<'b>(&'b str);

impl LabelsBuffer {
    /// Returns the first `limit` labels of `labels` whose names `keep` accepts.
    #[inline]
    pub fn filter(
        &mut self,
        labels: &Labels,
        limit: usize,
        mut keep: impl FnMut(&str) -> bool,
    ) -> BufferedLabels<'_> {
        self.begin(limit);
        let (mut pairs, mut n_kept) = (labels.iter(), 0);
        // The encoding from the first kept label that is not copied yet.
        let mut run = pairs.rest;
        while let n_left = pairs.rest.len()
            && n_kept < limit
            && let Some((name, _)) = pairs.next()
        {
            if keep(name) {
                n_kept += 1;
            } else {
                self.copy(run, n_left);
                run = pairs.rest;
            }
        }
        self.copy(run, pairs.rest.len());
        self.finish(n_kept)
    }

    /// See [`Labels::edited`].
    #[inline]
    pub(super) fn edit<'n>(
        &mut self,
        labels: &Labels,
        mut keep: impl FnMut(&str) -> bool,
        new: impl Iterator<Item = (&'n str, &'n str)>,
    ) -> BufferedLabels<'_> {
        self.begin(labels.len());
        let (mut pairs, mut new, mut n_pairs) = (labels.iter(), new.peekable(), 0);
        let mut run = pairs.rest;
        while let (rest, Some((name, _))) = (pairs.rest, pairs.next()) {
            let mut is_kept = keep(name);
            while let Some(pair) = new.next_if(|(new_name, _)| *new_name <= name) {
                self.copy(std::mem::replace(&mut run, rest), rest.len());
                n_pairs += self.push(pair);
                is_kept &= pair.0 != name;
            }
            if is_kept {
                n_pairs += 1;
            } else {
                self.copy(std::mem::replace(&mut run, pairs.rest), rest.len());
            }
        }
        self.copy(run, 0);
        n_pairs += new.map(|pair| self.push(pair)).sum::<usize>();
        self.finish(n_pairs)
    }

    /// Returns the set of `n_pairs` labels with the encoding `pairs`.
    pub(super) fn set(&mut self, n_pairs: usize, pairs: &str) -> BufferedLabels<'_> {
        self.begin(n_pairs);
        self.0.push_str(pairs);
        self.finish(n_pairs)
    }

    /// Returns the set that `write` puts into the buffer of this thread.
    #[inline]
    pub(super) fn build(write: impl FnOnce(&mut Self) -> BufferedLabels<'_>) -> Labels {
        let mut buffer = Self(SPARE.take());
        let labels = write(&mut buffer).to_labels();
        if buffer.0.capacity() <= MAX_KEPT_BYTES {
            SPARE.set(buffer.0);
        }
        labels
    }

    /// Leaves one byte for the number of labels, which is likely to be `n_expected`.
    #[inline]
    fn begin(&mut self, n_expected: usize) {
        self.0.clear();
        self.0.push(char::from(n_expected as u8 & 63));
    }

    /// Appends `run` without its last `n_left` bytes.
    #[inline]
    fn copy(&mut self, run: &str, n_left: usize) {
        if run.len() > n_left {
            self.0.push_str(&run[..run.len() - n_left]);
        }
    }

    /// Appends a label unless its value is empty. Returns the number of appended labels.
    fn push(&mut self, (name, value): (&str, &str)) -> usize {
        if value.is_empty() {
            return 0;
        }
        for part in [name, value] {
            push_number(&mut self.0, part.len());
            self.0.push_str(part);
        }
        1
    }

    #[inline]
    fn finish(&mut self, n_pairs: usize) -> BufferedLabels<'_> {
        if usize::from(self.0.as_bytes()[0]) == n_pairs {
            return BufferedLabels(&self.0);
        }
        if n_pairs < 64 {
            self.0
                .replace_range(..1, char::from(n_pairs as u8).encode_utf8(&mut [0]));
        } else {
            let mut number = String::new();
            push_number(&mut number, n_pairs);
            self.0.replace_range(..1, &number);
        }
        BufferedLabels(&self.0)
    }
}

impl<'b> BufferedLabels<'b> {
    /// See [`Labels::as_encoded`].
    pub const fn as_encoded(self) -> &'b str {
        self.0
    }

    /// Copies the set.
    pub fn to_labels(self) -> Labels {
        Labels(self.0.into())
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection, prelude::*};

    use super::*;

    proptest! {
        #[test]
        fn derived_sets_equal_those_of_a_builder(
            pairs in collection::vec(("[A_a-d]{1,4}|__name__", "(x{70})?é"), 0..200),
            new in collection::btree_map("[A_a-e]{1,2}", "y?", 0..4),
            limit in 0..100_usize,
        ) {
            let (labels, keep) = (Labels::from_pairs(pairs), |name: &str| !name.ends_with('b'));
            let first: Labels = labels.iter().filter(|(name, _)| keep(name)).take(limit).collect();
            prop_assert_eq!(LabelsBuffer::default().filter(&labels, limit, keep).to_labels(), first);
            prop_assert_eq!(labels.without_metric_name(), labels.to_builder().remove("__name__").build());
            let mut builder = labels.to_builder();
            builder.retain(keep);
            for (name, value) in &new {
                builder.set(name, value);
            }
            prop_assert_eq!(labels.edited(keep, new.iter().map(|(n, v)| (&**n, &**v))), builder.build());
        }
    }
}
