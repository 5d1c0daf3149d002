//! Operators that select samples relative to the evaluation time.
use model::Millis;

use super::VectorOp;
use crate::ast::{Edges, Span};

/// The time that a selector uses in place of the evaluation time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct ReferenceTime {
    /// The time of the `@` modifier, in milliseconds.
    pub(crate) at: Option<i64>,
    /// The offset in milliseconds.
    pub(crate) offset: i64,
}

impl ReferenceTime {
    /// Returns the reference time for the step at `step_time`, both in milliseconds.
    pub(crate) fn at_step(self, step_time: i64) -> i64 {
        self.at.unwrap_or(step_time).saturating_sub(self.offset)
    }

    /// Returns how far the reference time moves between steps that are `step` milliseconds apart.
    pub(crate) const fn stride(self, step: i64) -> i64 {
        if self.at.is_some() { 0 } else { step }
    }
}

/// Selects the latest sample of each series.
#[derive(Clone, Debug)]
pub(crate) struct InstantSelector {
    /// The index of the selection in the plan.
    pub(crate) selection: usize,
    pub(crate) reference: ReferenceTime,
    pub(crate) lookback: Millis,
    /// True if values are interpolated between samples.
    pub(crate) smoothed: bool,
    /// True if only count and sum of native histograms are needed.
    pub(crate) stats: bool,
    pub(crate) span: Span,
    /// True if all series have the same metric name.
    pub(crate) one_name: bool,
}

/// Returns a window of samples of each series for each step.
#[derive(Clone, Debug)]
pub(crate) struct MatrixOp {
    pub(crate) samples: SampleSource,
    /// The width of the window, greater than zero.
    pub(crate) range: Millis,
    pub(crate) reference: ReferenceTime,
    /// How values at the edges are determined.
    pub(crate) edges: Edges,
    /// How far before the window samples are needed, in milliseconds.
    pub(crate) before: i64,
    /// How far after the window samples are needed, in milliseconds.
    pub(crate) after: i64,
    /// The position in annotations.
    pub(crate) span: Span,
}

/// The source of the samples in windows.
#[derive(Clone, Debug)]
pub(crate) enum SampleSource {
    Select {
        /// The index of the selection in the plan.
        selection: usize,
        /// True if all series have the same metric name.
        one_name: bool,
        /// True if only count and sum of native histograms are needed.
        stats: bool,
    },
    /// An expression with a step of its own, in milliseconds.
    Subquery { expr: Box<VectorOp>, step: i64 },
}

impl MatrixOp {
    /// Returns the exclusive start and the inclusive end of the window for the step at `step_time`, in milliseconds.
    pub(crate) fn window(&self, step_time: i64) -> (i64, i64) {
        let end = self.reference.at_step(step_time);
        (end.saturating_sub(self.range.as_millis()), end)
    }

    pub(super) fn has_one_name(&self) -> bool {
        match &self.samples {
            SampleSource::Select { one_name, .. } => *one_name,
            SampleSource::Subquery { expr, .. } => expr.has_one_name(),
        }
    }
}
