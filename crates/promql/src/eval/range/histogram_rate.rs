//! `rate` and `increase` of histograms that the storage has read as columns. The results are those of [`mixed`](super::mixed), bit for bit.
use model::{
    Histogram, Sample,
    histogram::{Bounds, Field, HistogramColumns},
};

use super::{
    rate::{Extrapolation, Intervals},
    windows::FloatWindows,
};
use crate::eval::{
    column::Column, dense::DenseHistograms, sample_stats::WindowSizes, step_set::StepSet,
    step_vec::StepVec,
};

/// The histograms of a series apart from their sums.
#[derive(Clone, Copy)]
pub(in crate::eval) struct Counters<'a> {
    pub(super) columns: &'a HistogramColumns,
    /// True if only count and sum are needed.
    pub(super) stats: bool,
}

/// A window as it applies to each column. One without a result has the factor 0.
#[derive(Clone, Copy, Default)]
struct Reach<'a> {
    first: usize,
    last: usize,
    /// The indexes after `first` and up to `last` that follow a counter reset.
    resets: &'a [usize],
    factor: f64,
}

impl Reach<'_> {
    /// Returns true if the window has a reset, or no result.
    fn is_irregular(&self) -> bool {
        self.factor == 0.0 || !self.resets.is_empty()
    }

    /// Returns the result for a column, or zero if the window has none.
    fn rate(&self, column: &[f64]) -> f64 {
        if self.factor == 0.0 {
            0.0
        } else {
            self.change(column) * self.factor
        }
    }

    /// Returns the increase of a column from the first to the last sample.
    fn change(&self, column: &[f64]) -> f64 {
        let (baseline, later) = match self.resets {
            [reset, later @ ..] if *reset == self.first + 1 => (0.0, later),
            all => (column[self.first], all),
        };
        let lost = later.iter().map(|reset| column[reset - 1]);
        lost.fold(column[self.last] - baseline, |change, n| change + n)
    }
}

impl<'a> Counters<'a> {
    /// Returns the result of each of `windows`, whose floats are the sums of the histograms.
    pub(super) fn rates(self, kind: Extrapolation, windows: &FloatWindows<'_>) -> Column {
        let span = windows.indexes.steps.clone();
        let mut steps = StepSet::of_range(&span);
        let reaches = Vec::from_iter(windows.iter().map(|(step, indexes)| {
            let intervals =
                Intervals::new(&windows.floats[indexes.clone()], 0, windows.bounds(step));
            let reach = intervals.map(|it| self.reach(kind, it, indexes.start, indexes.end - 1));
            reach.unwrap_or_else(|| {
                steps.remove(step);
                Reach::default()
            })
        }));
        if steps.is_empty() {
            return Column::default();
        }

        // The loop over all windows is fastest without these few.
        let irregular = Vec::from_iter((0..reaches.len()).filter(|i| reaches[*i].is_irregular()));
        let sums = Vec::from_iter(windows.floats.iter().map(|Sample { value, .. }| *value));
        let n_needed = if self.stats { 1 } else { usize::MAX };
        let counts = self.columns.columns().iter().take(n_needed);
        let inputs = [(Field::Sum, &sums)].into_iter();
        let inputs = inputs.chain(counts.map(|(field, column)| (*field, column)));
        let rates = inputs.map(|(field, column)| {
            let mut rates = StepVec::filled(span.clone(), 0.0);
            let all = rates.slice_mut(span.clone());
            for (rate, reach) in all.iter_mut().zip(&reaches) {
                *rate = (column[reach.last] - column[reach.first]) * reach.factor;
            }
            for &i in &irregular {
                all[i] = reaches[i].rate(column);
            }
            (field, rates)
        });

        let own = self.columns.bounds();
        let without_buckets = || Bounds {
            schema: own.schema,
            ..Bounds::default()
        };
        Column::of_dense(DenseHistograms {
            bounds: if self.stats {
                without_buckets()
            } else {
                own.clone()
            },
            steps,
            columns: rates.collect(),
        })
    }

    /// Returns the sizes of `windows` in samples.
    pub(super) fn sizes(self, windows: &FloatWindows<'_>) -> WindowSizes {
        let mut sizes = WindowSizes::default();
        for (step, indexes) in windows.iter().filter(|(_, indexes)| !indexes.is_empty()) {
            let size = match self.stats {
                true => indexes.len() * Histogram::MIN_SAMPLES,
                false => {
                    self.columns.size_before(indexes.end) - self.columns.size_before(indexes.start)
                }
            };
            sizes.add(windows.grid.accounting, step, size);
        }
        sizes
    }

    fn reach(
        self,
        kind: Extrapolation,
        intervals: Intervals,
        first: usize,
        last: usize,
    ) -> Reach<'a> {
        let (resets, (_, counts)) = (self.columns.resets(), &self.columns.columns()[0]);
        let n_until = |index: usize| resets.partition_point(|reset| *reset <= index);
        let mut reach = Reach {
            first,
            last,
            resets: &resets[n_until(first)..n_until(last)],
            factor: 0.0,
        };
        reach.factor = intervals.bounded_factor(kind, counts[first], reach.change(counts));
        reach
    }
}
