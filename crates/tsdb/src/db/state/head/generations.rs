//! Generations: spans of 15 minutes whose log records share a column family, which is dropped once all are flushed.
use std::collections::BTreeMap;

use model::Timestamp;

use crate::keys::FamilyKind;

/// Rows whose record is this many generations old are flushed even if there are few, so that the generation can be
/// dropped.
pub(crate) const MAX_GENERATION_AGE: i64 = 4;

/// Counts the records of each generation that are not flushed. New records belong to the current generation, whatever
/// their slot.
#[derive(Debug)]
pub(crate) struct Generations {
    current: i64,
    n_records: BTreeMap<i64, usize>,
}

impl Generations {
    pub(crate) fn new(now: Timestamp) -> Self {
        Self {
            current: FamilyKind::Rows.span_at(now),
            n_records: BTreeMap::new(),
        }
    }

    /// Returns the generation of new records.
    pub(crate) fn current(&self) -> i64 {
        self.current
    }

    /// Begins the generation of `now`, unless it is a little older than the current one and may still have its records.
    pub(crate) fn advance(&mut self, now: Timestamp) {
        let generation = FamilyKind::Rows.span_at(now);
        if !(self.current - MAX_GENERATION_AGE..self.current).contains(&generation) {
            self.current = generation;
        }
    }

    /// Begins the next generation early, so that the current one can finish.
    pub(crate) fn start_next(&mut self) {
        self.current += 1;
    }

    /// Adds `n` records that are about to be written to the current generation, which it returns.
    pub(crate) fn add(&mut self, n: usize) -> i64 {
        self.load(self.current, n);
        self.current
    }

    /// Adds `n` records that were found in `generation`, whose family exists even if `n` is zero.
    pub(crate) fn load(&mut self, generation: i64, n: usize) {
        *self.n_records.entry(generation).or_default() += n;
        // If the clock was set back, new records continue in the latest generation.
        self.current = self.current.max(generation);
    }

    /// Removes `n` records of `generation` that were flushed, replaced or could not be written.
    pub(crate) fn remove(&mut self, generation: i64, n: usize) {
        if let Some(n_records) = self.n_records.get_mut(&generation) {
            *n_records -= n;
        }
    }

    /// Returns the past generations without records, up to the first that has some.
    ///
    /// A generation must not be dropped before an older one: its flush marks tell a start which records of the older
    /// one to skip.
    pub(crate) fn finished(&self) -> Vec<i64> {
        // Higher numbers are from before the clock was set back.
        (self
            .n_records
            .range(self.current + 1..)
            .chain(self.n_records.range(..self.current)))
        .take_while(|(_, n)| **n == 0)
        .map(|(generation, _)| *generation)
        .collect()
    }

    /// Returns true if all records are flushed, and only the current generation is left.
    pub(crate) fn is_idle(&self) -> bool {
        self.n_records.iter().eq([(&self.current, &0)])
    }

    /// Forgets a generation whose family was dropped.
    pub(crate) fn forget(&mut self, generation: i64) {
        self.n_records.remove(&generation);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generation_is_finished_when_neither_it_nor_an_older_one_has_records() {
        let at = |generation: i64| FamilyKind::Rows.start(generation);
        let mut generations = Generations::new(at(1));
        assert_eq!(generations.add(2), 1);
        generations.advance(at(2));
        generations.add(1);
        generations.advance(at(3));
        generations.remove(2, 1);
        assert_eq!(generations.finished(), Vec::<i64>::new());
        generations.remove(1, 2);
        assert_eq!(generations.finished(), [1, 2]);
        generations.forget(1);
        generations.advance(at(0));
        assert_eq!(generations.current(), 3);
    }

    #[test]
    fn generations_from_the_future_finish_when_the_clock_returns() {
        let mut generations = Generations::new(FamilyKind::Rows.start(900));
        generations.add(1);
        generations.advance(FamilyKind::Rows.start(7));
        assert_eq!((generations.add(1), generations.finished()), (7, vec![]));
        generations.remove(900, 1);
        assert_eq!(generations.finished(), [900]);
    }
}
