//! Selectors and subqueries, with the modifiers of their time.
use model::{Matcher, Timestamp};

use super::{Duration, Expr};

/// The time of an `@` modifier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum At {
    /// `@ 1609746000`
    Instant(Timestamp),
    /// `@ start()`: the start of the query.
    Start,
    /// `@ end()`: the end of the query.
    End,
}

/// The `offset` and `@` modifiers of a selector or subquery. The offset applies to the time of `@`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TimeModifiers {
    /// The offset; a positive one selects older samples.
    pub offset: Duration,
    /// The time that replaces the evaluation time.
    pub at: Option<At>,
}

/// How the values at the edges of a window are determined.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Edges {
    /// Only samples inside the window count.
    #[default]
    Plain,
    /// `anchored`: the last sample before the window counts as the value at its start.
    Anchored,
    /// `smoothed`: values at the edges are interpolated between the samples on both sides.
    Smoothed,
}

impl Edges {
    /// Returns the modifier as PromQL writes it; it is empty for plain edges.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Plain => "",
            Self::Anchored => "anchored",
            Self::Smoothed => "smoothed",
        }
    }
}

/// Selects the latest sample of each series within the lookback delta.
#[derive(Clone, Debug, PartialEq)]
pub struct VectorSelector {
    /// The metric name before the braces, if there is one; `matchers` contains it as well.
    pub name: Option<String>,
    /// All matchers in the order of the text, that of the metric name included.
    pub matchers: Vec<Matcher>,
    /// The `offset` and `@` modifiers.
    pub time: TimeModifiers,
    /// The `anchored` or `smoothed` modifier.
    pub edges: Edges,
}

/// Selects the samples of a window.
#[derive(Clone, Debug, PartialEq)]
pub struct MatrixSelector {
    /// The series and the time modifiers.
    pub selector: VectorSelector,
    /// The width of the window, greater than zero.
    pub range: Duration,
}

/// Evaluates an expression at steps of its own and returns windows of the results.
#[derive(Clone, Debug, PartialEq)]
pub struct Subquery {
    /// The expression, an instant vector.
    pub expr: Box<Expr>,
    /// The width of the window, greater than zero.
    pub range: Duration,
    /// The distance of the steps, which are multiples of it; by default the default evaluation interval.
    pub step: Option<Duration>,
    /// The `offset` and `@` modifiers.
    pub time: TimeModifiers,
}

impl VectorSelector {
    /// Returns the selector without its modifiers.
    #[must_use]
    pub fn plain(&self) -> Self {
        Self {
            time: TimeModifiers::default(),
            edges: Edges::Plain,
            ..self.clone()
        }
    }
}
