//! Counts the samples that a query reads, for the API's `stats` parameter.
//!
//! An instant selector reads one sample per series and step, a range selector all samples of the window. Histograms
//! count by their size. Expressions that are constant over the query are evaluated once, but count at every step.
//! Inside a subquery only the windows over its points count, not the samples that the points are computed from.
//!
//! Source: Prometheus, `util/stats/query_stats.go`.
use std::cell::RefCell;

use super::{column::Column, grid::Grid};

/// How samples read at the steps of a grid enter the query's statistics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StepAccounting {
    /// Counted in the total; the query has no statistics per step.
    Total,
    /// Counted at the step that reads them.
    PerStep,
    /// Counted once for every step of the query, because the grid has one step that stands for all.
    EveryStep,
    /// Not counted.
    Ignored,
}

/// The numbers of samples that a query read and held in memory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SampleCounts {
    /// The samples read, summed over all steps.
    pub total: u64,
    /// The largest number of samples in memory at once.
    pub peak: usize,
    /// The samples read at each step; empty unless the query asks for statistics per step.
    pub by_step: Vec<u64>,
}

/// The numbers of samples in the windows of one series.
#[derive(Clone, Debug, Default)]
pub(super) struct WindowSizes {
    /// The size of the largest window.
    pub(super) largest: usize,
    total: u64,
    /// With [`StepAccounting::PerStep`], the size at each step up to the last window that is not empty.
    by_step: Vec<u64>,
}

impl WindowSizes {
    /// Adds the window of `step`. Steps must ascend.
    pub(super) fn add(&mut self, accounting: StepAccounting, step: usize, size: usize) {
        self.largest = self.largest.max(size);
        self.total += size as u64;
        if accounting == StepAccounting::PerStep {
            self.by_step.resize(step, 0);
            self.by_step.push(size as u64);
        }
    }

    /// Counts `n` samples that thinned windows stand for. They are read, but not held in memory.
    pub(super) fn add_omitted(&mut self, n: usize) {
        self.total += n as u64;
    }
}

/// Collects the [`SampleCounts`] of a query during its evaluation.
#[derive(Debug)]
pub(super) struct SampleStats {
    n_steps: usize,
    counts: RefCell<SampleCounts>,
}

impl SampleStats {
    /// Returns empty statistics for a query whose steps are those of `grid`.
    pub(super) fn new(grid: Grid) -> Self {
        let by_step = match grid.accounting {
            StepAccounting::PerStep => vec![0; grid.len],
            _ => Vec::new(),
        };
        let counts = SampleCounts {
            by_step,
            ..SampleCounts::default()
        };
        Self {
            n_steps: grid.len,
            counts: RefCell::new(counts),
        }
    }

    /// Counts one sample for each value of a column that an instant selector returns.
    pub(super) fn add_column(&self, grid: Grid, column: &Column) {
        if grid.accounting == StepAccounting::PerStep {
            let mut counts = self.counts.borrow_mut();
            for (step, _) in column.floats() {
                counts.by_step[step] += 1;
                counts.total += 1;
            }
            for (step, histogram) in column.histograms() {
                let size = histogram.n_samples() as u64;
                counts.by_step[step] += size;
                counts.total += size;
            }
        } else {
            self.add(grid.accounting, column.size() as u64);
        }
    }

    /// Counts the samples of the windows of one series.
    pub(super) fn add_windows(&self, grid: Grid, sizes: &WindowSizes) {
        self.add_counts(grid, sizes.total, &sizes.by_step);
    }

    /// Counts `total` samples that were read at the steps of `grid`.
    pub(super) fn add_counts(&self, grid: Grid, total: u64, by_step: &[u64]) {
        if grid.accounting == StepAccounting::PerStep {
            let mut counts = self.counts.borrow_mut();
            counts.total += total;
            for (sum, size) in counts.by_step.iter_mut().zip(by_step) {
                *sum += size;
            }
        } else {
            self.add(grid.accounting, total);
        }
    }

    fn add(&self, accounting: StepAccounting, n: u64) {
        let mut counts = self.counts.borrow_mut();
        match accounting {
            StepAccounting::Total | StepAccounting::PerStep => counts.total += n,
            StepAccounting::EveryStep => {
                counts.total += n * self.n_steps as u64;
                counts.by_step.iter_mut().for_each(|sum| *sum += n);
            }
            StepAccounting::Ignored => {}
        }
    }

    /// Returns the number of samples read so far.
    pub(super) fn total(&self) -> u64 {
        self.counts.borrow().total
    }

    /// Returns the counts, with `peak` as the largest number of samples in memory.
    pub(super) fn into_counts(self, peak: usize) -> SampleCounts {
        SampleCounts {
            peak,
            ..self.counts.into_inner()
        }
    }
}
