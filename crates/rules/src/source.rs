//! The queries that an evaluation needs.
use std::collections::BTreeSet;

use model::{Fingerprint, Labels, Matcher, Sample, Series, TimeRange, Timestamp, Value};

/// A sample that a rule writes.
pub type RuleSample = (Labels, Timestamp, Value);

/// The stored series and the clock.
pub trait Source: Sync {
    /// Evaluates an instant query. A scalar is a series without labels.
    ///
    /// The floats of series whose fingerprints are `known` may be returned in [`Answer::known`].
    fn instant(
        &self,
        expr: &str,
        at: Timestamp,
        completeness: Completeness,
        known: &[Fingerprint],
    ) -> impl Future<Output = Result<Answer, QueryError>> + Send;

    /// Returns the last raw sample in `range` of each selected series, unless it is a staleness marker. `selector` names one metric.
    /// Missing data is ignored.
    fn last_samples(
        &self,
        selector: &[Matcher],
        range: TimeRange,
    ) -> impl Future<Output = Result<Vec<(Labels, Sample)>, QueryError>> + Send;

    /// Lets other work run. It is called between alerts whose templates take long.
    fn pause(&self) -> impl Future<Output = ()> + Send {
        async {}
    }

    /// Returns the current time, which is later than that of an evaluation.
    fn now(&self) -> Timestamp;
}

/// What a query does if a part of its data is missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Completeness {
    /// It fails with [`QueryError::MissingData`].
    Required,
    /// It uses what there is, and describes what is missing.
    Described,
    /// It uses what there is.
    Ignored,
}

/// The result of an instant query.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Answer {
    /// The values of known series, each with the index of its fingerprint, ascending.
    pub known: Vec<(usize, f64)>,
    /// The other series with their values.
    pub series: Vec<(Labels, Value)>,
    /// Set with [`Completeness::Described`] if data is missing.
    pub incomplete: Option<Incomplete>,
}

impl From<Vec<Series>> for Answer {
    fn from(all: Vec<Series>) -> Self {
        let series = all
            .iter()
            .filter_map(|one| Some((one.labels.clone(), one.points().next()?.1)))
            .collect();
        Self {
            series,
            ..Self::default()
        }
    }
}

/// The description of an answer that lacks data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Incomplete {
    /// The selected series of which no sample is missing.
    pub complete_series: BTreeSet<Labels>,
}

/// Why a query has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    /// Data is missing. The rule waits.
    #[error("{0}")]
    MissingData(String),
    /// Nobody answers queries. The rule waits.
    #[error("{0}")]
    Unreachable(String),
    /// The query fails on this data, or exceeds a limit.
    #[error("{0}")]
    Failed(String),
}
