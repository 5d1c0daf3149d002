//! The result of a query.
use model::{Labels, Sample, Series, Timestamp, Value};

use crate::ast::ValueType;

/// The sample of one series at the instant of the query.
#[derive(Clone, Debug, PartialEq)]
pub struct VectorSample {
    /// The labels of the series.
    pub labels: Labels,
    /// The evaluation time.
    pub at: Timestamp,
    /// The value.
    pub value: Value,
}

/// The result of a query.
#[derive(Clone, Debug, PartialEq)]
pub enum QueryValue {
    /// A number.
    Scalar(Sample),
    /// A string.
    String {
        /// The evaluation time.
        at: Timestamp,
        /// The string itself.
        text: String,
    },
    /// One sample of each series, sorted by labels unless a function such as `sort` or `topk` defines the order.
    Vector(Vec<VectorSample>),
    /// The samples of each series, sorted by labels.
    Matrix(Vec<Series>),
}

impl QueryValue {
    /// Returns the series of the result. A scalar is one without labels, and a string has none.
    pub fn into_series(self) -> Vec<Series> {
        let single = |VectorSample { labels, at, value }| {
            let mut series = Series::from_samples(labels, Vec::new());
            series.push(at, value);
            series
        };
        match self {
            Self::Scalar(sample) => vec![Series::from_samples(Labels::empty(), vec![sample])],
            Self::String { .. } => Vec::new(),
            Self::Vector(samples) => samples.into_iter().map(single).collect(),
            Self::Matrix(all) => all,
        }
    }

    /// Returns the type of the result.
    pub const fn value_type(&self) -> ValueType {
        match self {
            Self::Scalar(_) => ValueType::Scalar,
            Self::String { .. } => ValueType::String,
            Self::Vector(_) => ValueType::Vector,
            Self::Matrix(_) => ValueType::Matrix,
        }
    }
}
