//! The times of a block in a few numbers, from which those of a range follow without decoding the others.
use model::{TimeRange, Timestamp};

use super::RowWindow;

/// Times that need more than one run for this many rows are irregular.
const MIN_ROWS_PER_RUN: usize = 16;

/// Evenly spaced times, in milliseconds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimeRun {
    first: i64,
    /// At least 1.
    interval: u32,
    n_rows: u32,
}

impl TimeRun {
    /// Returns the runs of `times`, which must ascend, unless they are irregular.
    pub(crate) fn all_of(times: &[i64]) -> Option<Vec<Self>> {
        let (mut runs, mut rest) = (Vec::new(), times);
        while let [first, others @ ..] = rest {
            let interval = others.first().map_or(1, |second| second - first);
            let pairs = rest.iter().zip(others);
            let n_rows = 1 + pairs.take_while(|(a, b)| *b - *a == interval).count();
            runs.push(Self {
                first: *first,
                interval: interval.try_into().ok()?,
                n_rows: n_rows as u32,
            });
            rest = &rest[n_rows..];
        }
        (runs.len() <= times.len().div_ceil(MIN_ROWS_PER_RUN)).then_some(runs)
    }

    /// Appends the times in `range` of the block that has these `runs`, and returns their rows.
    pub(crate) fn read(runs: &[Self], range: TimeRange, times: &mut Vec<Timestamp>) -> RowWindow {
        let (before, end) = (
            range.start().as_millis().saturating_sub(1),
            range.end().as_millis(),
        );
        let (mut n_rows, mut window) = (0, 0..0);
        for run in runs {
            let rows = run.n_until(before)..run.n_until(end);
            n_rows += run.n_rows as usize;
            window = window.start + rows.start..window.end + rows.end;
            let time = |row: usize| run.first + row as i64 * i64::from(run.interval);
            times.extend(rows.map(time).map(Timestamp::from_millis));
        }
        RowWindow { n_rows, window }
    }

    /// Returns the number of rows up to the time `at`.
    fn n_until(self, at: i64) -> usize {
        let n_intervals = (at.saturating_sub(self.first)).div_euclid(self.interval.into());
        n_intervals.saturating_add(1).clamp(0, self.n_rows.into()) as usize
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn runs_give_the_times_and_rows_of_a_range(
            odd_steps in prop::collection::btree_map(0..200_i64, 1..40_i64, 0..6),
            (start, length) in (-50..2300_i64, 0..400_i64),
        ) {
            let all = Vec::from_iter((0..200).scan(0, |at, row| {
                *at += odd_steps.get(&row).unwrap_or(&10);
                Some(*at)
            }));
            let at = Timestamp::from_millis;
            for range in [TimeRange::between(at(start), at(start + length)), TimeRange::ALL] {
                let mut times = Vec::new();
                let rows = TimeRun::read(&TimeRun::all_of(&all).unwrap(), range, &mut times);

                let inside = Vec::from_iter(all.iter().copied().map(at).filter(|at| range.contains(*at)));
                let n_before = all.iter().filter(|time| at(**time) < range.start()).count();
                prop_assert_eq!((rows.n_rows, rows.window), (200, n_before..n_before + inside.len()));
                prop_assert_eq!(times, inside);
            }
        }
    }

    #[test]
    fn jittered_times_are_irregular() {
        let times = Vec::from_iter((0..100).map(|row| 10 * row + row % 3));
        assert!(TimeRun::all_of(&times).is_none());
    }
}
