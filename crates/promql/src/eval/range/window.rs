//! The window of one series at one step, and the trait of functions that are applied to it.
use model::{HistogramSample, Labels, Sample, StartTimestamp};

use super::windows::FloatWindows;
use crate::{error::EvalError, eval::column::Column};

/// The samples of a series in the range of one step.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Window<'a> {
    /// The float samples in `(start, end]`, in order. Extended windows include samples outside of that range.
    pub(super) floats: &'a [Sample],
    /// The histogram samples of the same range. A window has at least one sample of either kind.
    pub(super) histograms: &'a [HistogramSample],
    /// The start timestamps of all samples of the series; empty if the function does not use them.
    pub(super) starts: &'a [StartTimestamp],
    pub(super) labels: &'a Labels,
    /// The index of the first float among all floats of the series.
    pub(super) first_index: usize,
    /// The number of samples that a thinned series lacks between the floats.
    pub(super) n_omitted: usize,
    /// The start of the range in milliseconds, exclusive.
    pub(super) start: i64,
    /// The end of the range in milliseconds, inclusive.
    pub(super) end: i64,
    /// The time of the step in milliseconds. Differs from `end` if the selector has an offset or `@` modifier.
    pub(super) time: i64,
    /// The index of the step.
    pub(super) step: usize,
}

impl Window<'_> {
    /// Returns the first float sample. Panics if there is none.
    pub(super) fn first(&self) -> Sample {
        self.floats[0]
    }

    /// Returns the last float sample. Panics if there is none.
    pub(super) fn last(&self) -> Sample {
        self.floats[self.floats.len() - 1]
    }

    /// Returns the number of floats, including omitted ones.
    pub(super) fn n_floats(&self) -> usize {
        self.floats.len() + self.n_omitted
    }

    /// Returns the index after the last float among all floats of the series.
    pub(super) fn end_index(&self) -> usize {
        self.first_index + self.floats.len()
    }

    /// Returns the values of the float samples in order.
    pub(super) fn values(&self) -> impl Iterator<Item = f64> {
        self.floats.iter().map(|s| s.value)
    }

    /// Returns the metric name for annotations.
    pub(super) fn metric(&self) -> String {
        self.labels.metric_name().to_owned()
    }
}

/// A function of the float samples in a window.
pub(super) trait WindowFunction {
    /// Prepares for the windows of another series.
    ///
    /// `same_windows` states that its samples have the timestamps of the previous series, and as many omitted samples between them.
    fn start_series(&mut self, _floats: &[Sample], _same_windows: bool) {}

    /// Returns the value for a window that has at least one float. Windows are passed in the order of the steps.
    fn value(&mut self, window: Window<'_>) -> Result<Option<f64>, EvalError>;

    /// Returns the values of all windows at once, or `None` if they must be passed to [`Self::value`] one by one.
    fn column(&mut self, _windows: &FloatWindows<'_>) -> Option<Column> {
        None
    }
}

/// A function without state.
pub(super) struct StatelessFunction(pub(super) fn(Window<'_>) -> Option<f64>);

impl WindowFunction for StatelessFunction {
    fn value(&mut self, window: Window<'_>) -> Result<Option<f64>, EvalError> {
        Ok((self.0)(window))
    }
}
