//! Finds the lines that repeat an earlier one of their page. They are dropped, and do not count towards the sample limit.
use std::collections::HashSet;

use super::cache::{Line, SeriesRef};

/// Looks at the lines of a page only when it reaches the limit.
#[derive(Default)]
pub(super) struct Repeats {
    hashes: HashSet<u64>,
    n_checked: usize,
    /// The number of lines up to the last one with a timestamp. Such a line is another sample of its series.
    pub(super) n_timed: usize,
}

impl Repeats {
    /// Returns the number of repeats among those of `lines` that an earlier call has not seen.
    #[cold]
    pub(super) fn count_new(&mut self, lines: &[Line]) -> u64 {
        let first = std::mem::replace(&mut self.n_checked, lines.len());
        let is_repeat = |(index, line): &(usize, &Line)| {
            line.series != SeriesRef::DROPPED
                && !self.hashes.insert(line.text().hash)
                && *index >= self.n_timed
        };
        lines
            .iter()
            .enumerate()
            .skip(first)
            .filter(is_repeat)
            .count() as u64
    }
}
