//! Thinned series: the samples that the windows of a query need one by one, and a statistic of the others.
//!
//! ```text
//! window edges      |                       |
//! stored        o o | o o o o o ↓ o o o o o | o o      ↓ a counter reset
//! thinned       o o | o ──3── o ↓ o ──3── o | o o      ──n── omitted samples
//! ```
//!
//! Omitted samples are finite floats without start timestamps. They lie between two kept samples of the same kind, with ascending
//! times, and no edge of a window separates any of them. A window therefore contains all of them and both neighbors, or none.
use crate::{KahanSum, Millis, TimeRange, Timestamp};

/// What a function needs of the samples of a window, besides their number, the first and the last one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Statistic {
    /// Only the last sample. The samples before it may be missing without a trace.
    Last,
    /// Nothing else.
    Count,
    /// The sample before the last one, which is kept.
    LastTwo,
    /// The samples before and after each decrease, which are kept.
    Resets,
    /// The number of changes from the kept sample before the omitted ones to the kept sample after them.
    Changes,
    /// The least omitted value, or that of a neighbor if it is not greater.
    Min,
    /// The greatest omitted value, or that of a neighbor if it is not less.
    Max,
    /// The sum of the omitted values.
    Sum,
}

/// The samples that were left out after a sample. The series continues until its next sample, whatever rows lie between them.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Omitted {
    /// Their number, at least one.
    pub n: u32,
    /// Their [`Statistic`], if it is a number. Only a sum has a compensation.
    pub statistic: KahanSum,
}

/// The evenly spaced windows in which a query reads a selection. A window excludes its start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Windows {
    /// The end of the first window.
    pub first_end: Timestamp,
    /// The time between the ends of two windows; positive.
    pub step: Millis,
    /// The number of windows.
    pub n_steps: u32,
    /// The length of each window.
    pub width: Millis,
    /// What is needed of each window.
    pub statistic: Statistic,
}

impl Windows {
    /// Returns the end of the only window, if nothing but its last sample is needed.
    pub fn instant(&self) -> Option<Timestamp> {
        (self.n_steps == 1 && self.statistic == Statistic::Last).then_some(self.first_end)
    }

    /// Returns the starts and ends of windows in `range`, ascending, in milliseconds. Returns `None` if there are more than `limit`.
    pub fn edges(&self, range: TimeRange, limit: usize) -> Option<Vec<i64>> {
        let step = i128::from(self.step.as_millis().max(1));
        let first_end = i128::from(self.first_end.as_millis());
        let mut edges = Vec::new();
        for first in [first_end - i128::from(self.width.as_millis()), first_end] {
            let n_before = |time: i128| ((time - first).div_euclid(step) + 1).max(0);
            let from = n_before(i128::from(range.start().as_millis()) - 1);
            let to = n_before(range.end().as_millis().into()).min(self.n_steps.into());
            if to - from > (limit - edges.len()) as i128 {
                return None;
            }
            edges.extend((from..to).map(|i| (first + i * step) as i64));
        }
        edges.sort();
        edges.dedup();
        Some(edges)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn edges_are_the_starts_and_ends_within_the_range() {
        let at = Timestamp::from_millis;
        let windows = Windows {
            first_end: at(100),
            step: Millis::new(100),
            n_steps: 3,
            width: Millis::new(115),
            statistic: Statistic::Count,
        };
        let all = windows.edges(TimeRange::ALL, 6);
        assert_eq!(all.unwrap(), [-15, 85, 100, 185, 200, 300]);
        assert_eq!(windows.edges(TimeRange::ALL, 5), None);
        let range = TimeRange::new(at(100), at(200)).unwrap();
        assert_eq!(windows.edges(range, 3).unwrap(), [100, 185, 200]);
    }
}
