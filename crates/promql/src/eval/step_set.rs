//! Sets of steps.
use std::ops::Range;

use smallvec::SmallVec;

/// A set of steps of a grid, with one bit for each step from its first to its last one.
#[derive(Debug, Default)]
pub(crate) struct StepSet {
    /// The index of the first of `words` among those of the grid, each of which has 64 steps.
    first_word: usize,
    words: SmallVec<[u64; 2]>,
}

/// Copies the words at once, which the derived method does not.
impl Clone for StepSet {
    fn clone(&self) -> Self {
        Self {
            first_word: self.first_word,
            words: match self.words[..] {
                [word] => SmallVec::from_buf_and_len([word, 0], 1),
                ref words => SmallVec::from_slice(words),
            },
        }
    }
}

/// Returns the indexes of the words of `steps`.
const fn words_of(steps: &Range<usize>) -> Range<usize> {
    steps.start / 64..steps.end.div_ceil(64)
}

/// Returns the bits of the word with `index` that stand for `steps`.
fn mask(steps: &Range<usize>, index: usize) -> u64 {
    let below = |step: usize| match step.saturating_sub(index * 64) {
        n @ 0..64 => (1 << n) - 1,
        _ => u64::MAX,
    };
    below(steps.end) & !below(steps.start)
}

impl StepSet {
    /// Returns an empty set with room for `steps`.
    #[inline]
    pub(crate) fn with_room(steps: &Range<usize>) -> Self {
        Self::with_words(words_of(steps))
    }

    #[inline]
    fn with_words(indexes: Range<usize>) -> Self {
        Self {
            first_word: indexes.start,
            words: match indexes.len() {
                n @ ..=2 => SmallVec::from_buf_and_len([0; 2], n),
                n => vec![0; n].into(),
            },
        }
    }

    /// Returns the set of all `steps`.
    #[inline]
    pub(crate) fn of_range(steps: &Range<usize>) -> Self {
        let mut set = Self::with_room(steps);
        for (index, word) in words_of(steps).zip(&mut set.words) {
            *word = mask(steps, index);
        }
        set
    }

    /// Returns the number of steps in the set.
    pub(crate) fn count(&self) -> usize {
        self.words.iter().map(|w| w.count_ones() as usize).sum()
    }

    /// Returns whether the set contains no step.
    pub(crate) fn is_empty(&self) -> bool {
        self.words.iter().all(|w| *w == 0)
    }

    /// Returns the range from the first to the last step in the set.
    pub(crate) fn span(&self) -> Range<usize> {
        let is_used = |word: &u64| *word != 0;
        let (first, last) = (
            self.words.iter().position(is_used),
            self.words.iter().rposition(is_used),
        );
        let Some((first, last)) = first.zip(last) else {
            return 0..0;
        };
        let start = (self.first_word + first) * 64 + self.words[first].trailing_zeros() as usize;
        start..(self.first_word + last + 1) * 64 - self.words[last].leading_zeros() as usize
    }

    /// Returns whether the set contains `step`.
    #[inline]
    pub(crate) fn contains(&self, step: usize) -> bool {
        self.word(step / 64) >> (step % 64) & 1 == 1
    }

    /// Adds `step`.
    #[inline]
    pub(crate) fn insert(&mut self, step: usize) {
        match self.word_mut(step / 64) {
            Some(word) => *word |= 1 << (step % 64),
            None => self.insert_outside(step),
        }
    }

    #[cold]
    fn insert_outside(&mut self, step: usize) {
        self.cover(step / 64..step / 64 + 1);
        self.insert(step);
    }

    /// Removes `step`.
    pub(crate) fn remove(&mut self, step: usize) {
        if let Some(word) = self.word_mut(step / 64) {
            *word &= !(1 << (step % 64));
        }
    }

    /// Returns whether the two sets have a step in common.
    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        other
            .indexed()
            .any(|(index, word)| self.word(index) & word != 0)
    }

    /// Divides the set into ascending runs of consecutive steps, and calls `visit` with each run and whether `other` contains it.
    #[inline]
    pub(crate) fn for_each_run(&self, other: &Self, mut visit: impl FnMut(Range<usize>, bool)) {
        for (index, mut left) in self.indexed() {
            let common = other.word(index);
            while left != 0 {
                let bit = left.trailing_zeros();
                let is_common = common >> bit & 1 == 1;
                let alike = left & if is_common { common } else { !common };
                let end = bit + (alike >> bit).trailing_ones();
                left &= u64::MAX.unbounded_shl(end);
                visit(
                    index * 64 + bit as usize..index * 64 + end as usize,
                    is_common,
                );
            }
        }
    }

    /// Adds the steps of `other`.
    pub(crate) fn union(&mut self, other: &Self) {
        self.cover(other.first_word..other.first_word + other.words.len());
        for (index, word) in other.indexed() {
            self.words[index - self.first_word] |= word;
        }
    }

    /// Removes the steps that are not in `other`.
    pub(crate) fn intersect(&mut self, other: &Self) {
        for (index, word) in (self.first_word..).zip(&mut self.words) {
            *word &= other.word(index);
        }
    }

    /// Removes the steps of `other`.
    pub(crate) fn subtract(&mut self, other: &Self) {
        for (index, word) in (self.first_word..).zip(&mut self.words) {
            *word &= !other.word(index);
        }
    }

    /// Returns the first step in the set.
    pub(crate) fn first(&self) -> Option<usize> {
        self.iter().next()
    }

    /// Returns the steps in ascending order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = usize> + '_ {
        self.indexed().flat_map(|(index, mut left)| {
            std::iter::from_fn(move || {
                let bit = (left != 0).then(|| left.trailing_zeros() as usize)?;
                left &= left - 1;
                Some(index * 64 + bit)
            })
        })
    }

    /// Returns the words with their indexes.
    fn indexed(&self) -> impl Iterator<Item = (usize, u64)> {
        (self.first_word..).zip(self.words.iter().copied())
    }

    #[inline]
    fn word(&self, index: usize) -> u64 {
        let word = self.words.get(index.wrapping_sub(self.first_word));
        word.copied().unwrap_or(0)
    }

    #[inline]
    fn word_mut(&mut self, index: usize) -> Option<&mut u64> {
        self.words.get_mut(index.wrapping_sub(self.first_word))
    }

    /// Makes room for the words with `indexes`.
    #[inline]
    fn cover(&mut self, indexes: Range<usize>) {
        if self.words.is_empty() {
            *self = Self::with_words(indexes);
        } else if !indexes.is_empty()
            && (indexes.start < self.first_word || indexes.end > self.first_word + self.words.len())
        {
            self.grow(indexes);
        }
    }

    fn grow(&mut self, indexes: Range<usize>) {
        if indexes.start < self.first_word {
            let before = std::iter::repeat_n(0, self.first_word - indexes.start);
            self.words.insert_many(0, before);
            self.first_word = indexes.start;
        }
        let n_words = self.words.len().max(indexes.end - self.first_word);
        self.words.resize(n_words, 0);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    fn set_of(steps: &[usize]) -> (StepSet, BTreeSet<usize>) {
        let mut set = StepSet::default();
        steps.iter().for_each(|step| set.insert(*step));
        (set, steps.iter().copied().collect())
    }

    proptest! {
        #[test]
        fn it_behaves_like_a_set_of_numbers(
            a in prop::collection::vec(0..400_usize, 0..5),
            b in prop::collection::vec(0..400_usize, 0..5),
            n_common in 0..3_usize, start in 0..400_usize, len in 0..130_usize,
        ) {
            let b: Vec<usize> = b.into_iter().chain(a.iter().copied().take(n_common)).collect();
            let ((set, numbers), (other, other_numbers)) = (set_of(&a), set_of(&b));
            let after = |change: &dyn Fn(&mut StepSet)| {
                let mut set = set.clone();
                change(&mut set);
                BTreeSet::from_iter(set.iter())
            };
            prop_assert_eq!(after(&|set| set.union(&other)), &numbers | &other_numbers);
            prop_assert_eq!(after(&|set| set.intersect(&other)), &numbers & &other_numbers);
            prop_assert_eq!(after(&|set| set.subtract(&other)), &numbers - &other_numbers);
            prop_assert_eq!(after(&|set| b.iter().for_each(|step| set.remove(*step))), &numbers - &other_numbers);
            prop_assert_eq!(set.overlaps(&other), !numbers.is_disjoint(&other_numbers));
            prop_assert!((0..500).all(|step| set.contains(step) == numbers.contains(&step)));
            let span = numbers.first().zip(numbers.last()).map(|(first, last)| *first..last + 1);
            prop_assert_eq!((set.span(), set.count()), (span.unwrap_or(0..0), numbers.len()));
            let steps = start..start + len;
            let mut wide = StepSet::of_range(&steps);
            prop_assert!(wide.iter().eq(steps));
            wide.union(&set);
            for (set, other) in [(&wide, &other), (&other, &wide), (&wide, &wide)] {
                let mut visited = Vec::new();
                set.for_each_run(other, |run, is_common| visited.extend(run.map(|step| (step, is_common))));
                prop_assert_eq!(visited, Vec::from_iter(set.iter().map(|step| (step, other.contains(step)))));
            }
        }
    }
}
