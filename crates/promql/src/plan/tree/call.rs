//! Function calls with arguments of their own kind.
use model::{Matcher, regex::Regex};

use super::{InstantSelector, MatrixOp, ScalarOp, VectorOp};
use crate::{
    ast::{Edges, Span},
    eval::range::{Extrapolation, MixedFunction, RangeFunction},
};

/// A function over a range vector.
#[derive(Clone, Debug)]
pub(crate) struct RangeCall {
    /// The function for windows of floats.
    pub(crate) function: RangeFunction,
    /// The function for windows with histograms or start timestamps.
    pub(crate) mixed: MixedFunction,
    pub(crate) matrix: MatrixOp,
    /// The other arguments.
    pub(crate) params: Vec<ScalarOp>,
    /// The position of the first argument.
    pub(crate) first_arg: Span,
    /// The position of the call.
    pub(crate) span: Span,
}

impl RangeCall {
    /// Returns the kind of a `rate` or `increase` over plain windows.
    pub(crate) fn counter_rate(&self) -> Option<Extrapolation> {
        match (self.function, self.matrix.edges) {
            (RangeFunction::Extrapolated(kind), Edges::Plain) if kind != Extrapolation::Delta => {
                Some(kind)
            }
            _ => None,
        }
    }
}

/// `label_replace` or `label_join`.
#[derive(Clone, Debug)]
pub(crate) enum LabelRule {
    Replace {
        destination: String,
        replacement: String,
        source: String,
        pattern: Regex,
    },
    Join {
        destination: String,
        separator: String,
        sources: Vec<String>,
    },
}

/// The key by which a vector is sorted.
#[derive(Clone, Debug)]
pub(crate) enum SortKey {
    Value,
    Labels(Vec<String>),
}

/// A function of the buckets of histograms, classic or native.
#[derive(Clone, Debug)]
pub(crate) enum BucketFunction {
    /// `histogram_quantile`: the quantile and its position.
    Quantile(ScalarOp, Span),
    /// `histogram_quantiles`: the label for the quantile, and the quantiles with their positions.
    Quantiles(String, Vec<(ScalarOp, Span)>),
    /// `histogram_fraction`: the lower and the upper bound.
    Fraction([ScalarOp; 2]),
}

/// `info`: adds labels of info metrics to a vector.
#[derive(Clone, Debug)]
pub(crate) struct InfoCall {
    pub(crate) arg: VectorOp,
    /// The info series, at the reference time of the first selector in the argument.
    pub(crate) infos: InstantSelector,
    /// The matchers of info metric names.
    pub(crate) name_matchers: Vec<Matcher>,
    /// The matchers of the labels to add; without any, all labels are added.
    pub(crate) label_matchers: Vec<Matcher>,
}
