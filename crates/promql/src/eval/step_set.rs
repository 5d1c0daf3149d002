//! Sets of steps.
use smallvec::{SmallVec, smallvec};

/// A set of steps of a grid, one bit per step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StepSet {
    words: SmallVec<[u64; 2]>,
    /// The number of steps of the grid, whether or not the set contains them.
    n_steps: usize,
}

impl StepSet {
    /// Returns a set that contains none of `n_steps` steps.
    pub(crate) fn empty(n_steps: usize) -> Self {
        Self {
            words: smallvec![0; n_steps.div_ceil(64)],
            n_steps,
        }
    }

    /// Returns a set that contains all of `n_steps` steps.
    pub(crate) fn full(n_steps: usize) -> Self {
        let mut words: SmallVec<_> = smallvec![u64::MAX; n_steps.div_ceil(64)];
        if let Some(last) = words.last_mut().filter(|_| !n_steps.is_multiple_of(64)) {
            *last = (1 << (n_steps % 64)) - 1;
        }
        Self { words, n_steps }
    }

    /// Returns the number of steps in the set.
    pub(crate) fn count(&self) -> usize {
        self.words.iter().map(|w| w.count_ones() as usize).sum()
    }

    /// Returns whether the set contains no step.
    pub(crate) fn is_empty(&self) -> bool {
        self.words.iter().all(|w| *w == 0)
    }

    /// Returns whether the set contains `step`.
    pub(crate) fn contains(&self, step: usize) -> bool {
        self.words[step / 64] >> (step % 64) & 1 == 1
    }

    /// Adds `step`.
    pub(crate) fn insert(&mut self, step: usize) {
        self.words[step / 64] |= 1 << (step % 64);
    }

    /// Removes `step`.
    pub(crate) fn remove(&mut self, step: usize) {
        self.words[step / 64] &= !(1 << (step % 64));
    }

    /// Returns whether the two sets have a step in common.
    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        self.words.iter().zip(&other.words).any(|(a, b)| a & b != 0)
    }

    /// Adds the steps of `other`.
    pub(crate) fn union(&mut self, other: &Self) {
        self.words
            .iter_mut()
            .zip(&other.words)
            .for_each(|(a, b)| *a |= b);
    }

    /// Removes the steps that are not in `other`.
    pub(crate) fn intersect(&mut self, other: &Self) {
        self.words
            .iter_mut()
            .zip(&other.words)
            .for_each(|(a, b)| *a &= b);
    }

    /// Removes the steps of `other`.
    pub(crate) fn subtract(&mut self, other: &Self) {
        self.words
            .iter_mut()
            .zip(&other.words)
            .for_each(|(a, b)| *a &= !b);
    }

    /// Returns the set of the steps that this set does not contain.
    pub(crate) fn complement(&self) -> Self {
        let mut all = Self::full(self.n_steps);
        all.subtract(self);
        all
    }

    /// Returns the first step in the set.
    pub(crate) fn first(&self) -> Option<usize> {
        self.iter().next()
    }

    /// Returns the steps in ascending order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = usize> + '_ {
        self.words.iter().enumerate().flat_map(|(i, word)| {
            let mut left = *word;
            std::iter::from_fn(move || {
                let bit = (left != 0).then(|| left.trailing_zeros() as usize)?;
                left &= left - 1;
                Some(i * 64 + bit)
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_can_be_inserted_and_removed() {
        let mut steps = StepSet::empty(130);
        for step in [0, 63, 64, 129] {
            steps.insert(step);
        }
        assert_eq!(steps.iter().collect::<Vec<_>>(), [0, 63, 64, 129]);
        steps.remove(64);
        assert_eq!(steps.count(), 3);
        assert!(!steps.contains(64) && steps.contains(129));
    }

    #[test]
    fn a_set_and_its_complement_cover_the_grid_without_overlap() {
        let mut steps = StepSet::empty(130);
        steps.insert(129);
        assert_eq!(steps.complement().count(), 129);
        assert!(!steps.overlaps(&steps.complement()));
        steps.union(&steps.complement());
        assert_eq!(steps, StepSet::full(130));
        assert_eq!(StepSet::full(128).count(), 128);
    }
}
