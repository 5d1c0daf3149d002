//! Planning: from a syntax tree to the series that a query needs and the operators that compute its result.
//!
//! ```text
//! Expr ──plan──> Plan { selections, root } ──the caller fetches──> Source ──evaluate──> QueryValue
//! ```
//!
//! A plan has the time range of every selector, so that all series can be fetched before evaluation begins.
//! Expressions whose value is the same at every step are evaluated once.
mod aggregate;
mod binary;
pub(crate) mod calls;
mod context;
mod cut;
mod duration;
mod edges;
mod invariant;
mod narrow;
mod needs;
mod planner;
pub(crate) mod selections;
mod selectors;
pub(crate) mod tree;
mod windows;

use std::num::NonZeroUsize;

use model::{Millis, Steps};

use crate::{
    ast::{Expr, Span, ValueType},
    error::EvalError,
    source::Selection,
};
pub use cut::Cut;
pub(crate) use cut::CutOp;
use planner::Planner;
use tree::Root;

/// The settings of planning and evaluation.
#[derive(Clone, Copy, Debug, PartialEq, educe::Educe)]
#[educe(Default)]
pub struct QueryOptions {
    /// The age at which a sample becomes stale.
    #[educe(Default = Millis::from_seconds(5 * 60))]
    pub lookback_delta: Millis,
    /// The number of samples that a query may hold in memory at once.
    #[educe(Default = 50_000_000)]
    pub max_samples: usize,
    /// The step of subqueries without one: the default evaluation interval.
    #[educe(Default = Millis::from_seconds(60))]
    pub subquery_step: Millis,
    /// The number of threads that may work on one query. The result does not depend on it.
    #[educe(Default = NonZeroUsize::MIN)]
    pub threads: NonZeroUsize,
    /// Removes metric names from the result only, as with `--enable-feature=promql-delayed-name-removal`.
    pub delayed_name_removal: bool,
    /// Uses the start timestamps of counters, as with `--enable-feature=use-start-timestamps`.
    pub start_timestamps: bool,
    /// Recognizes counters by the label `__type__` instead of their name, as with
    /// `--enable-feature=type-and-unit-labels`.
    pub metadata_labels: bool,
    /// Counts the samples of each step, as with `--enable-feature=promql-per-step-stats`.
    pub per_step_stats: bool,
    /// Divides the plan into [parts](Plan::parts) whose costs can be measured.
    pub measure_parts: bool,
}

/// An instant vector inside a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subexpression {
    /// Its text.
    pub span: Span,
    /// The number of parts around it.
    pub depth: usize,
}

/// The order of the series of a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResultOrder {
    /// Sorted by labels.
    ByLabels,
    /// As `sort`, `topk` and the like have left them in an instant query.
    ByOperators,
    /// Any order.
    Unspecified,
}

/// A query that is ready to be evaluated over a source of its selections.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The series to fetch. A [source](crate::source::Source) identifies them by their index in this list.
    pub selections: Vec<Selection>,
    /// The evaluation times.
    pub steps: Steps,
    /// True if the query has a subquery, which may have many more steps than the query.
    pub has_subquery: bool,
    /// The sum of the steps of all subqueries. Their times are multiples of those, so at other times a selection is longer by up to this.
    pub subquery_steps: Millis,
    /// The size of the compiled regular expressions in bytes.
    pub n_pattern_bytes: usize,
    /// The parts whose costs can be measured, each before those inside it. Empty unless the options ask for them.
    pub parts: Vec<Subexpression>,
    /// The operators that can be evaluated where their series are stored. Range functions, joins and nested aggregations come last.
    pub cuts: Vec<Cut>,
    /// True if the result at a step depends only on samples up to that step, and not on the range of the query.
    pub has_independent_steps: bool,
    /// The order of the result. A caller that needs none saves time by changing it.
    pub order: ResultOrder,
    /// The settings.
    pub options: QueryOptions,
    /// The number of selectors that read each selection.
    n_selectors: Vec<usize>,
    /// The number of matchers of each selection that the query has. Joins have implied the further ones.
    n_written: Vec<usize>,
    /// The selections that a `rate` or `increase` reads.
    rate_selections: Vec<usize>,
    pub(crate) root: Root,
}

impl Plan {
    /// Returns the selections without the matchers that joins imply, for sources whose labels depend on the matchers.
    pub fn written_selections(&self) -> impl Iterator<Item = Selection> {
        self.selections
            .iter()
            .zip(&self.n_written)
            .map(|(selection, n)| Selection {
                matchers: selection.matchers[..*n].to_vec(),
                ..*selection
            })
    }
}

/// Plans the evaluation of `expr`, which [`crate::parse`] has checked, at `steps`.
///
/// # Errors
/// [`EvalError`] if the query fails for any data, for example because of an invalid argument.
pub fn plan(expr: &Expr, steps: Steps, options: &QueryOptions) -> Result<Plan, EvalError> {
    let value_type = expr.value_type();
    let has_steps = matches!(steps, Steps::Range { .. });
    if has_steps && !matches!(value_type, ValueType::Scalar | ValueType::Vector) {
        return Err(EvalError::RangeQueryType(value_type));
    }
    let mut planner = Planner::new(steps, options);
    let root = planner.root(expr)?;
    let n_written = planner
        .selections
        .list
        .iter()
        .map(|s| s.matchers.len())
        .collect();
    planner.selections.narrow();
    if options.per_step_stats {
        (planner.selections.list.iter_mut()).for_each(|selection| selection.windows = None);
    }
    let matchers = planner.selections.list.iter().flat_map(|s| &s.matchers);
    let n_matcher_bytes: usize = matchers.map(|matcher| matcher.n_bytes()).sum();
    let looks_ahead = (planner.selections.list.iter()).any(|s| s.range.end() > steps.last());
    let plan = Plan {
        cuts: [planner.cuts, planner.range_cuts].concat(),
        // With delayed name removal, a series at one step can remove the name of its group at all steps.
        has_independent_steps: !(looks_ahead
            || planner.uses_range.get()
            || options.delayed_name_removal),
        n_written,
        rate_selections: planner.rate_selections,
        n_selectors: planner.selections.n_selectors,
        selections: planner.selections.list,
        steps,
        has_subquery: planner.has_subquery,
        subquery_steps: planner.subquery_steps,
        n_pattern_bytes: planner.n_pattern_bytes + n_matcher_bytes,
        parts: planner.parts,
        order: match &root {
            Root::Vector(op) if !has_steps && op.is_ordered() => ResultOrder::ByOperators,
            _ => ResultOrder::ByLabels,
        },
        options: *options,
        root,
    };
    Ok(plan
        .with_sole_readers(planner.join_cuts)
        .with_nested(planner.nested_cuts)
        .with_filter()
        .with_few_steps()
        .with_sole_readers(planner.selector_cuts))
}

#[cfg(test)]
mod tests;
