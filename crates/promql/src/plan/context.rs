//! The context in which an expression is evaluated: when, how often, and with which part of its histograms.
use super::{invariant::is_step_invariant, selections::TimeBounds};
use crate::{ast::Expr, eval::Grid, functions::Function};

/// The context of an expression, which follows from the expressions around it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Context {
    /// The first and the last evaluation time.
    pub(super) bounds: TimeBounds,
    /// The evaluation times; `None` in a subquery without steps.
    pub(super) grid: Option<Grid>,
    /// True inside a step-invariant expression, which is evaluated only once.
    pub(super) step_invariant: bool,
    /// The required part of native histograms.
    pub(super) histograms: HistogramDetail,
}

/// The part of native histograms that an expression requires.
///
/// Source: `detectHistogramStatsDecoding` in Prometheus, `promql/engine.go`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HistogramDetail {
    /// The buckets, unless a function inside requires less.
    Default,
    /// Only count and sum.
    Stats,
    /// The buckets, even if a function inside requires less.
    Buckets,
}

impl Context {
    /// Returns the context of the parts of `expr`, and whether `expr` is evaluated once although its context is not.
    pub(super) fn enter(self, expr: &Expr) -> (Self, bool) {
        let once = !self.step_invariant && is_step_invariant(expr);
        let mut inner = self;
        if once {
            inner.step_invariant = true;
            inner.grid = self.grid.map(Grid::first_step);
            inner.bounds.last = self.bounds.first;
        }
        (inner, once)
    }

    /// Returns the context of the arguments of `function`.
    pub(super) fn of_arguments(self, function: Function) -> Self {
        let histograms = match (self.histograms, function) {
            (HistogramDetail::Buckets, _)
            | (
                _,
                Function::HistogramQuantile
                | Function::HistogramQuantiles
                | Function::HistogramFraction,
            ) => HistogramDetail::Buckets,
            (_, Function::HistogramCount | Function::HistogramSum | Function::HistogramAvg) => {
                HistogramDetail::Stats
            }
            (detail, _) => detail,
        };
        Self { histograms, ..self }
    }

    /// Returns the context of an expression whose histograms need their buckets.
    pub(super) fn with_buckets(self) -> Self {
        Self {
            histograms: HistogramDetail::Buckets,
            ..self
        }
    }
}
