//! Aggregations.
use super::{ScalarOp, VectorOp};
use crate::ast::{Grouping, Span};

/// An aggregation.
#[derive(Clone, Debug)]
pub(crate) struct AggregateCall {
    pub(crate) kind: AggregateKind,
    pub(crate) grouping: Grouping,
    pub(crate) arg: Box<VectorOp>,
    pub(crate) arg_span: Span,
    /// The position of the whole aggregation.
    pub(crate) span: Span,
}

/// The kinds of aggregations, by what they keep of a group.
#[derive(Clone, Debug)]
pub(crate) enum AggregateKind {
    /// Keeps one accumulator for each step.
    Fold(Fold),
    /// `topk`, `bottomk`, `limitk`: returns a limited number of series.
    Limit(Ranking, Param),
    Quantile(Param),
    /// `count_values`, with the label for the value.
    CountValues(String),
    LimitRatio(Param),
}

/// The aggregations that need one accumulator for each step.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Fold {
    Sum,
    Avg,
    Count,
    Min,
    Max,
    Group,
    Stddev,
    Stdvar,
}

/// The series that an aggregation with a limit prefers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ranking {
    /// `topk`
    Highest,
    /// `bottomk`
    Lowest,
    /// `limitk`
    Any,
}

/// The numeric parameter of an aggregation and its position.
#[derive(Clone, Debug)]
pub(crate) struct Param {
    pub(crate) op: ScalarOp,
    pub(crate) span: Span,
}
