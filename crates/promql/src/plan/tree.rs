//! The operators of a plan, by the type of their value.
mod aggregate;
mod binary;
mod call;
mod selector;

use model::{Histogram, Labels, METRIC_NAME};

pub(crate) use aggregate::{AggregateCall, AggregateKind, Fold, Param, Ranking};
pub(crate) use binary::{VectorScalarBinary, VectorVectorBinary};
pub(crate) use call::{BucketFunction, InfoCall, LabelRule, RangeCall, SortKey};
pub(crate) use selector::{InstantSelector, MatrixOp, ReferenceTime, SampleSource};

use crate::ast::{BinaryOp, Cardinality, Grouping, Span};

/// The operator of a whole query.
#[derive(Clone, Debug)]
pub(crate) enum Root {
    Scalar(ScalarOp),
    String(String),
    Vector(VectorOp),
    Matrix(MatrixOp),
}

/// An operator that returns one number for each step.
#[derive(Clone, Debug)]
pub(crate) enum ScalarOp {
    Number(f64),
    /// The evaluation time in seconds.
    Time,
    /// `scalar(vector)`
    FromVector(Box<VectorOp>),
    Map(fn(f64) -> f64, Box<ScalarOp>),
    Binary(fn(f64, f64) -> f64, Box<[ScalarOp; 2]>),
    /// Evaluates the operator at the first step, and returns its value for all steps.
    StepInvariant(Box<ScalarOp>),
}

/// An operator that returns at most one sample of each series for each step.
#[derive(Clone, Debug)]
pub(crate) enum VectorOp {
    Select(InstantSelector),
    /// `timestamp(selector)`: the timestamps of the samples.
    SampleTimestamps(InstantSelector),
    /// `timestamp(expr)`: the evaluation times.
    StepTimestamps(Box<VectorOp>),
    /// `start_timestamp(selector)`: the start timestamps of the samples.
    StartTimestamps(InstantSelector),
    /// `start_timestamp(expr)`: evaluates the operand and returns no series, since none has start timestamps.
    Discard(Box<VectorOp>),
    Range(Box<RangeCall>),
    /// `absent_over_time`, with the labels of its result.
    AbsentOverTime(Box<MatrixOp>, Labels),
    /// `absent`, with the labels of its result.
    Absent(Box<VectorOp>, Labels),
    /// `vector(scalar)`
    FromScalar(ScalarOp),
    Map(fn(f64) -> f64, Box<VectorOp>),
    /// Maps native histograms to numbers and drops floats.
    MapHistograms(fn(&Histogram) -> f64, Box<VectorOp>),
    Clamp {
        arg: Box<VectorOp>,
        min: Option<ScalarOp>,
        max: Option<ScalarOp>,
    },
    /// Rounds to the nearest multiple of a scalar.
    Round(Box<VectorOp>, ScalarOp),
    Relabel(Box<VectorOp>, Box<LabelRule>),
    Info(Box<InfoCall>),
    Sort {
        arg: Box<VectorOp>,
        key: SortKey,
        descending: bool,
        span: Span,
    },
    Buckets {
        function: Box<BucketFunction>,
        arg: Box<VectorOp>,
        arg_span: Span,
    },
    Negate(Box<VectorOp>),
    Aggregate(AggregateCall),
    VectorScalar(Box<VectorScalarBinary>),
    VectorVector(VectorVectorBinary),
    /// Evaluates the operator at the first step, and returns its value for all steps.
    StepInvariant(Box<VectorOp>),
    /// Evaluates the operator, which is a part of the plan whose costs are measured.
    Measured(usize, Box<VectorOp>),
}

impl VectorOp {
    /// Returns true if all series of the result have the same metric name, or none.
    ///
    /// Then they have different labels even without it.
    pub(crate) fn has_one_name(&self) -> bool {
        match self {
            Self::Select(selector)
            | Self::SampleTimestamps(selector)
            | Self::StartTimestamps(selector) => selector.one_name,
            Self::Range(call) => call.matrix.has_one_name(),
            Self::VectorScalar(binary) => binary.vector.has_one_name(),
            Self::StepTimestamps(arg)
            | Self::Map(_, arg)
            | Self::MapHistograms(_, arg)
            | Self::Clamp { arg, .. }
            | Self::Round(arg, _)
            | Self::Sort { arg, .. }
            | Self::Negate(arg)
            | Self::StepInvariant(arg)
            | Self::Measured(_, arg) => arg.has_one_name(),
            Self::Absent(..)
            | Self::AbsentOverTime(..)
            | Self::FromScalar(_)
            | Self::Discard(_) => true,
            Self::Aggregate(call) => match (&call.kind, &call.grouping) {
                (AggregateKind::Limit(..) | AggregateKind::LimitRatio(_), _) => {
                    call.arg.has_one_name()
                }
                (AggregateKind::CountValues(label), _) if label == METRIC_NAME => false,
                (_, Grouping::By(labels)) => !labels.iter().any(|label| label == METRIC_NAME),
                (_, Grouping::Without(_)) => true,
            },
            Self::Info(call) => call.arg.has_one_name(),
            Self::Relabel(..) | Self::Buckets { .. } | Self::VectorVector(_) => false,
        }
    }

    /// Returns true if the order of the series is part of the result.
    pub(crate) fn is_ordered(&self) -> bool {
        match self {
            Self::Sort { .. } => true,
            Self::VectorScalar(binary) => binary.vector.is_ordered(),
            Self::Aggregate(call) => matches!(
                call.kind,
                AggregateKind::Limit(Ranking::Highest | Ranking::Lowest, _)
            ),
            Self::StepTimestamps(arg)
            | Self::Map(_, arg)
            | Self::MapHistograms(_, arg)
            | Self::Clamp { arg, .. }
            | Self::Round(arg, _)
            | Self::Negate(arg)
            | Self::Relabel(arg, _)
            | Self::StepInvariant(arg)
            | Self::Measured(_, arg) => arg.is_ordered(),
            Self::Info(call) => call.arg.is_ordered(),
            // A result has the order of its "many" side.
            Self::VectorVector(binary) => match (binary.op, binary.matching.cardinality) {
                (BinaryOp::Or, _) => binary.sides.iter().any(Self::is_ordered),
                (_, Cardinality::OneToMany) => binary.sides[1].is_ordered(),
                _ => binary.sides[0].is_ordered(),
            },
            _ => false,
        }
    }
}
