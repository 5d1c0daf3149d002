//! Plans `info`: the selection of the info series.
//!
//! Source: Prometheus, `promql/info.go`.
use model::{METRIC_NAME, MatchOp, Matcher};

use super::Arguments;
use crate::{
    ast::{Expr, Node, TimeModifiers},
    error::EvalError,
    plan::{
        planner::Planner,
        tree::{InfoCall, ReferenceTime, VectorOp},
    },
};

/// The info metric that is used if the second argument names none.
const TARGET_INFO: &str = "target_info";

pub(crate) fn info(args: &mut Arguments<'_, '_>) -> Result<VectorOp, EvalError> {
    // Which info series apply depends on the series of all steps.
    args.planner.uses_range.set(true);
    let arg = *args.vector(0)?;
    let matchers: &[Matcher] = match args.call.args.get(1).map(|arg| &arg.unparenthesized().node) {
        Some(Node::VectorSelector(selector)) => &selector.matchers,
        _ => &[],
    };
    let (names, label_matchers): (Vec<Matcher>, Vec<Matcher>) = matchers
        .iter()
        .cloned()
        .partition(|m| m.name() == METRIC_NAME);
    let name_matchers = with_positive_matcher(names);
    let all: Vec<Matcher> = label_matchers
        .iter()
        .chain(&name_matchers)
        .cloned()
        .collect();
    let first_arg = args.expr(0);
    let reference = args.planner.time_of_first_selector(first_arg)?;
    let infos =
        args.planner
            .instant_select(&all, reference, false, None, &first_arg.span, args.context);
    Ok(VectorOp::Info(Box::new(InfoCall {
        arg,
        infos,
        name_matchers,
        label_matchers,
    })))
}

impl Planner<'_> {
    /// Returns the reference time of the first selector in `arg`, at which info series are selected as well.
    fn time_of_first_selector(&self, arg: &Expr) -> Result<ReferenceTime, EvalError> {
        let mut path = Vec::new();
        if !first_selector(arg, &mut path) {
            return self.reference(&TimeModifiers::default());
        }
        // Offsets add up from the selector outwards. An `@` modifier hides everything outside of it.
        let mut sum = ReferenceTime {
            at: None,
            offset: 0,
        };
        for time in path.into_iter().rev() {
            let ReferenceTime { at, offset } = self.reference(time)?;
            sum.offset = sum.offset.saturating_add(offset);
            sum.at = at;
            if at.is_some() {
                break;
            }
        }
        Ok(sum)
    }
}

/// Returns the matchers of info metric names; they always include one that is not negative.
fn with_positive_matcher(mut names: Vec<Matcher>) -> Vec<Matcher> {
    let is_positive = |m: &Matcher| matches!(m.op(), MatchOp::Equal | MatchOp::Regex);
    if names.is_empty() {
        return vec![Matcher::equal(METRIC_NAME, TARGET_INFO)];
    }
    if !names.iter().any(is_positive) {
        let any_info = Matcher::new(MatchOp::Regex, METRIC_NAME, ".+_info")
            .expect("the pattern is a regular expression");
        names.insert(0, any_info);
    }
    names
}

/// Pushes the time modifiers of the first selector in `expr`, after those of the subqueries around it.
///
/// Returns false if there is no selector.
fn first_selector<'e>(expr: &'e Expr, path: &mut Vec<&'e TimeModifiers>) -> bool {
    match &expr.node {
        Node::Number(_) | Node::Duration(_) | Node::String(_) => false,
        Node::VectorSelector(selector) => {
            path.push(&selector.time);
            true
        }
        Node::MatrixSelector(matrix) => {
            path.push(&matrix.selector.time);
            true
        }
        Node::Subquery(subquery) => {
            path.push(&subquery.time);
            let found = first_selector(&subquery.expr, path);
            if !found {
                path.pop();
            }
            found
        }
        Node::Call(call) => call.args.iter().any(|arg| first_selector(arg, path)),
        Node::Aggregate(aggregate) => {
            first_selector(&aggregate.expr, path)
                || aggregate
                    .param
                    .as_ref()
                    .is_some_and(|param| first_selector(param, path))
        }
        Node::Binary(binary) => {
            first_selector(&binary.lhs, path) || first_selector(&binary.rhs, path)
        }
        Node::Unary(unary) => first_selector(&unary.expr, path),
        Node::Paren(inner) => first_selector(inner, path),
    }
}
