//! Moves a window along the samples of a series.
use std::ops::Range;

use model::{Labels, Sample, Timestamp};

use super::{samples::SeriesSamples, thinned::OmittedCounts, window::Window};
use crate::{
    error::EvalError,
    eval::{
        Check, EvalResult,
        edges::Edge,
        grid::{Grid, lifetime},
        sample_stats::WindowSizes,
    },
    plan::tree::MatrixOp,
};

/// How many samples are processed between two checks, which takes some milliseconds.
const SAMPLES_PER_CHECK: usize = 1 << 20;

/// The window of each step that may have samples, as index ranges into the samples of a series.
///
/// The series of one target usually have the same timestamps. Their windows are computed only once.
#[derive(Debug, Default)]
pub(super) struct WindowIndexes {
    /// The steps whose windows overlap the lifetime of the series.
    pub(super) steps: Range<usize>,
    /// The timestamps that `floats` was computed from.
    times: Vec<Timestamp>,
    floats: Vec<Range<usize>>,
    /// Empty if the series has no histograms.
    histograms: Vec<Range<usize>>,
}

impl WindowIndexes {
    /// Computes the windows of another series. `op` and `grid` must be the same in all calls.
    ///
    /// Returns whether the floats have the same windows as those of the previous series.
    pub(super) fn update(
        &mut self,
        op: &MatrixOp,
        grid: Grid,
        samples: &SeriesSamples<'_>,
    ) -> bool {
        let (floats, histograms) = (&samples.floats, &samples.histograms);
        let steps = grid.steps_between(lifetime(floats, histograms), |time| with_margins(op, time));
        self.histograms.clear();
        if !histograms.is_empty() {
            let times = Vec::from_iter(histograms.iter().map(|s| s.at));
            append_windows(op, grid, steps.clone(), &times, &mut self.histograms);
        }
        if self.steps == steps && has_times(floats, &self.times) {
            return true;
        }
        self.steps = steps.clone();
        self.times.clear();
        self.times.extend(floats.iter().map(|s| s.at));
        self.floats.clear();
        append_windows(op, grid, steps, &self.times, &mut self.floats);
        false
    }
}

/// All windows of a series that has floats only.
pub(super) struct FloatWindows<'a> {
    pub(super) op: &'a MatrixOp,
    pub(super) grid: Grid,
    pub(super) floats: &'a [Sample],
    pub(super) indexes: &'a WindowIndexes,
    pub(super) omitted: &'a OmittedCounts,
}

impl FloatWindows<'_> {
    /// Iterates over the steps, each with the indexes of the floats in its window.
    pub(super) fn iter(&self) -> impl Iterator<Item = (usize, Range<usize>)> {
        (self.indexes.steps.clone()).zip(self.indexes.floats.iter().cloned())
    }

    /// Returns the exclusive start and the inclusive end of the window at `step`.
    #[inline]
    pub(super) fn bounds(&self, step: usize) -> (i64, i64) {
        self.op.window(self.grid.time(step))
    }

    pub(super) fn sizes(&self) -> WindowSizes {
        let mut sizes = WindowSizes::default();
        for (step, floats) in self.iter().filter(|(_, floats)| !floats.is_empty()) {
            sizes.add(self.grid.accounting, step, floats.len());
            sizes.add_omitted(self.omitted.among(floats));
        }
        sizes
    }
}

/// Returns whether `times` are the timestamps of `samples`.
fn has_times(samples: &[Sample], times: &[Timestamp]) -> bool {
    let is_at = |sample: Option<&Sample>, time: Option<&Timestamp>| sample.map(|s| &s.at) == time;
    times.len() == samples.len()
        && is_at(samples.first(), times.first())
        && is_at(samples.last(), times.last())
        // `fold` does not stop early, which allows vectorization.
        && times.iter().zip(samples).fold(true, |all, (time, s)| all & (*time == s.at))
}

/// Returns the exclusive start and the inclusive end of the samples that the step at `time` needs.
fn with_margins(op: &MatrixOp, time: i64) -> (i64, i64) {
    let (start, end) = op.window(time);
    (
        start.saturating_sub(op.before),
        end.saturating_add(op.after),
    )
}

/// Appends the window of each of `steps` to `windows`.
fn append_windows(
    op: &MatrixOp,
    grid: Grid,
    steps: Range<usize>,
    times: &[Timestamp],
    windows: &mut Vec<Range<usize>>,
) {
    if steps.is_empty() {
        return;
    }
    let (start, stop) = with_margins(op, grid.time(steps.start));
    let edge = |time| Edge::new(times, |at| *at, time, op.reference.stride(grid.step));
    let (mut start, mut stop) = (edge(start), edge(stop));
    windows.extend(steps.map(move |_| {
        let ((_, first), (_, end)) = (start.advance(), stop.advance());
        first.min(end)..end
    }));
}

/// Calls `f` with each window that is not empty, and returns the sizes of the windows.
pub(super) fn for_each_window(
    op: &MatrixOp,
    grid: Grid,
    labels: &Labels,
    samples: &SeriesSamples<'_>,
    indexes: &WindowIndexes,
    check: &Check<'_>,
    mut f: impl FnMut(Window<'_>) -> EvalResult,
) -> Result<WindowSizes, EvalError> {
    let (mut sizes, mut unchecked) = (WindowSizes::default(), 0);
    for (step, floats) in indexes.steps.clone().zip(&indexes.floats) {
        let time = grid.time(step);
        let (start, end) = op.window(time);
        let histograms = if indexes.histograms.is_empty() {
            &[]
        } else {
            &samples.histograms[indexes.histograms[step - indexes.steps.start].clone()]
        };
        let histogram_sizes = histograms.iter().map(|s| s.histogram.n_samples());
        let size = floats.len() + histogram_sizes.sum::<usize>();
        if size == 0 {
            continue;
        }
        sizes.add(grid.accounting, step, size);
        unchecked += size;
        if unchecked > SAMPLES_PER_CHECK {
            unchecked = 0;
            check(0)?;
        }
        f(Window {
            floats: &samples.floats[floats.clone()],
            histograms,
            starts: samples.starts,
            labels,
            first_index: floats.start,
            n_omitted: 0,
            start,
            end,
            time,
            step,
        })?;
    }
    Ok(sizes)
}
