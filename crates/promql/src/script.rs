//! The test language of Prometheus: scripts that load series, evaluate queries and compare the results.
//!
//! [`read`] parses the commands of a script, and [`run`] executes them with an [`Engine`], which evaluates queries over the
//! series of a [`Store`].
//!
//! Source: Prometheus, `promql/promqltest/README.md` and `test.go`.
mod builtin;
mod compare;
mod histogram;
mod pin;
mod read;
mod run;
mod series;
mod start_timestamps;
mod store;

use std::sync::Arc;

use model::{Histogram, Labels, Millis, Steps, Timestamp, regex::Regex};

pub use builtin::{BuiltinEngine, Fetch, answer};
pub use read::read;
pub use run::{Answer, Engine, Outcome, Value, Verdict, run};
pub use series::{read as read_series, read_first as read_first_values};
pub use store::{Store, StoredSeries};

/// The maximum number of repetitions in a series description.
const MAX_REPEATS: usize = 1_000_000;

/// An error in a script.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct ScriptError {
    /// The line, counted from 1.
    pub line: usize,
    /// The message.
    pub message: String,
}

/// A command of a script.
#[derive(Clone, Debug, PartialEq)]
pub enum Command {
    /// Removes all series.
    Clear,
    /// Adds samples.
    Load(Load),
    /// Evaluates a query and compares its result.
    Eval(Eval),
}

/// A command that adds samples.
#[derive(Clone, Debug, PartialEq)]
pub struct Load {
    /// The line of the command, counted from 1.
    pub line: usize,
    /// The time between two values. The first value has the timestamp zero.
    pub step: Millis,
    /// True if classic histograms are also loaded as native ones with custom buckets.
    pub with_custom_buckets: bool,
    /// The series, in the order of the script.
    pub series: Vec<LoadedSeries>,
}

/// One series of a [`Load`].
#[derive(Clone, Debug, PartialEq)]
pub struct LoadedSeries {
    /// The labels of the series.
    pub labels: Labels,
    /// The value at each step.
    pub values: Vec<SeriesValue>,
    /// The start timestamp at each step, relative to the timestamp of the sample; empty if the script has none.
    pub starts: Vec<Option<Millis>>,
}

/// A value in a series description.
#[derive(Clone, Debug, PartialEq)]
pub enum SeriesValue {
    /// `_`
    Missing,
    /// A float or staleness marker.
    Float(f64),
    /// `{{...}}`
    Histogram(HistogramLiteral),
}

/// A histogram in a script.
#[derive(Clone, Debug, PartialEq)]
pub struct HistogramLiteral {
    /// The histogram.
    pub histogram: Arc<Histogram>,
    /// True if the script has a counter reset hint, which is then compared.
    pub has_reset_hint: bool,
}

/// A command that evaluates a query.
#[derive(Clone, Debug, PartialEq)]
pub struct Eval {
    /// The line of the command, counted from 1.
    pub line: usize,
    /// The query.
    pub query: String,
    /// The evaluation times.
    pub steps: Steps,
    /// The expected result.
    pub expected: Expectation,
    /// The expected warnings.
    pub warnings: ExpectedAnnotations,
    /// The expected infos.
    pub infos: ExpectedAnnotations,
}

/// The expected result of a query.
#[derive(Clone, Debug, PartialEq)]
pub enum Expectation {
    /// An error with a matching text.
    Failure(Pattern),
    /// A scalar.
    Scalar(f64),
    /// A string.
    String(String),
    /// Series with one value each, or one for each step.
    Series {
        /// True if the order of the series is compared.
        ordered: bool,
        /// True if the result of an instant query is a range vector.
        window: bool,
        /// The timestamp of the first value.
        start: Timestamp,
        /// The time between two values.
        step: Millis,
        /// The latest possible timestamp.
        end: Timestamp,
        /// The series; the result has no others.
        series: Vec<(Labels, Vec<SeriesValue>)>,
    },
}

/// The expected annotations of one severity.
#[derive(Clone, Debug, PartialEq)]
pub enum ExpectedAnnotations {
    /// Any annotations, or none.
    Any,
    /// No annotations.
    None,
    /// At least one annotation. Each pattern matches an annotation, and each annotation a pattern.
    Matching(Vec<Pattern>),
}

/// A pattern for the text of errors and annotations.
#[derive(Clone, Debug, PartialEq)]
pub enum Pattern {
    /// Matches any text.
    Any,
    /// Matches exactly this text.
    Text(String),
    /// Matches texts that contain a match.
    Regex(Regex),
}

impl Pattern {
    /// Returns true if the pattern matches `text`.
    pub fn matches(&self, text: &str) -> bool {
        match self {
            Self::Any => true,
            Self::Text(expected) => expected == text,
            Self::Regex(regex) => regex.is_match(text),
        }
    }
}

#[cfg(test)]
mod tests;
