//! How far back the selectors of a query read.
use model::{Matcher, Millis, Steps, TimeRange, Timestamp};
use promql::{EvalError, QueryOptions, ast::Expr};

use crate::Rule;

/// An input is evaluated for at most this time before its reader.
const MAX_REACH: Millis = Millis::from_seconds(400 * 86_400);

/// Selectors, each with how long before an evaluation it may begin to read.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reaches(pub(crate) Vec<(Vec<Matcher>, Millis)>);

impl Reaches {
    /// Returns those of `expr` for evaluations in `range`, whose queries are for `offset` earlier.
    pub(crate) fn of(
        expr: &Expr,
        range: TimeRange,
        offset: Millis,
        options: &QueryOptions,
    ) -> Result<Self, EvalError> {
        let of_time = |at: Timestamp| {
            let plan = promql::plan(expr, Steps::Instant(at - offset), options)?;
            let reach = |start: Timestamp| (at - start + plan.subquery_steps).min(MAX_REACH);
            Ok::<_, EvalError>(Vec::from_iter(
                plan.written_selections()
                    .map(|one| (one.matchers, reach(one.range.start()))),
            ))
        };
        // A selector with `@` reaches further as time goes on.
        Ok(Self(
            [of_time(range.start())?, of_time(range.end())?].concat(),
        ))
    }

    /// Returns how far back the series of `input` are read, if they are.
    pub(crate) fn of_input(&self, input: &Rule) -> Option<Millis> {
        let own = self
            .0
            .iter()
            .filter(|(selector, _)| input.is_named_by(selector));
        own.map(|(_, reach)| *reach).max()
    }
}
