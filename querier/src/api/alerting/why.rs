//! `/why`: the labels that explain a change of an expression, or an alert.
use std::sync::Arc;

use axum::{extract::State, response::Response};
use config::RuleKind;
use model::{Labels, METRIC_NAME, MatchOp, Matcher, Millis, quote::quote};
use rules::replay::ReplayError;
use why::{AlertChoice, Question, Rule};

use super::replay::{self, Call};
use crate::{
    answers,
    api::{Answered, Api, ApiError, Params, Reply, common::error::ErrorType},
    query::{Completeness, history::StoredHistory},
};

/// Each query of the search repeats the expression.
const MAX_TEXT_BYTES: usize = 16 << 10;

pub(crate) async fn why(State(api): State<Arc<Api>>, params: Params) -> Response {
    replay::respond(api, params, run).await
}

fn run(api: &Api, params: &Params, mut history: StoredHistory) -> Answered {
    history.completeness = Completeness::Warn;
    let call = Call::new(api, params, &history);
    let mut rules = Vec::new();
    for group in &call.configuration.rule_groups {
        let visible = group
            .rules
            .iter()
            .filter(|rule| call.visible.has_rule(&group.labels, rule));
        rules.extend(visible.map(|rule| Rule {
            name: rule.name().to_owned(),
            is_alerting: matches!(rule.kind, RuleKind::Alert { .. }),
            expr: rule.expr.clone(),
            labels:
                Labels::from_pairs(&rule.labels).with_defaults(&Labels::from_pairs(&group.labels)),
        }));
    }
    // A team also sees the rules of its active alerts. Only rulers can vouch for those, since a team can push any `ALERTS_FOR_STATE`.
    if !call.visible.is_all() && !params.get("alert").is_empty() {
        rules.extend(
            history
                .wait(super::rules::alerting_rules(api))
                .map_err(failure)??,
        );
    }
    Ok(Reply::typed(&explain(&call, &rules)?))
}

pub(super) fn explain(call: &Call<'_>, rules: &[Rule]) -> Result<answers::Why, ApiError> {
    let question = question(call, rules)?;
    let answer = why::explain(call.history, rules, &question).map_err(failure)?;
    Ok(answers::Why::new(&question, answer))
}

fn failure(error: ReplayError) -> ApiError {
    match error {
        ReplayError::Failed(message) => ApiError {
            error_type: ErrorType::Execution,
            message,
        },
        ReplayError::Stopped(message) => ApiError::unavailable(message),
    }
}

fn question(call: &Call<'_>, rules: &[Rule]) -> Result<Question, ApiError> {
    let params = call.params;
    if let Some(name) = ["query", "alert", "match"]
        .into_iter()
        .find(|name| params.get(name).len() > MAX_TEXT_BYTES)
    {
        return Err(ApiError::bad_parameter(
            name,
            format!("it is longer than {MAX_TEXT_BYTES} bytes"),
        ));
    }
    let now = call.history.now();
    if params.time_or("start", now)?.is_ahead_of(now) {
        return Err(ApiError::bad_parameter(
            "start",
            "it lies in the future; check its time zone, and that a number has seconds, not milliseconds",
        ));
    }
    let is_marked = !(params.get("start").is_empty() && params.get("end").is_empty());
    let marked = is_marked.then(|| replay::range(call)).transpose()?;
    let labels =
        labels(params.get("match")).map_err(|why| ApiError::bad_parameter("match", why))?;
    let baseline = params
        .duration("baseline")
        .map_err(|why| ApiError::bad_parameter("baseline", why))?;
    if baseline.is_some_and(|length| length < Millis::from_seconds(60)) {
        return Err(ApiError::bad_parameter(
            "baseline",
            "it must be at least 1m",
        ));
    }
    match (params.get("query"), params.get("alert")) {
        ("", "") => Err(ApiError::bad_data(
            "the parameter query or alert is required",
        )),
        (expr, "") => {
            promql::parse_with(expr, call.language)
                .map_err(|error| ApiError::bad_parameter("query", error))?;
            let marked = marked.ok_or_else(|| {
                ApiError::bad_parameter("start", "a query needs the time at which its change began")
            })?;
            Ok(Question {
                expr: expr.to_owned(),
                scope: labels,
                marked,
                baseline,
                warnings: Vec::new(),
            })
        }
        ("", name) => {
            let id = params
                .all("id")
                .next()
                .map(|id| u64::from_str_radix(id, 16))
                .transpose();
            let choice = AlertChoice {
                name: name.to_owned(),
                labels,
                id: id.map_err(|_| {
                    ApiError::bad_parameter("id", "it is not that of the link in a notification")
                })?,
                at: params.time_or("time", marked.map_or(now, |marked| marked.end()))?,
            };
            let own = choice.question(call.history, rules).map_err(failure)?;
            Ok(Question {
                marked: marked.unwrap_or(own.marked),
                baseline,
                ..own
            })
        }
        _ => Err(ApiError::bad_data(
            "the parameters query and alert exclude each other",
        )),
    }
}

fn labels(text: &str) -> Result<Labels, String> {
    if ["", "{}"].contains(&text) {
        return Ok(Labels::empty());
    }
    let is_label = |matcher: &Matcher| {
        matcher.op() == MatchOp::Equal
            && matcher.name() != METRIC_NAME
            && !matcher.value().is_empty()
    };
    let matchers = promql::parse_selector(text)
        .ok()
        .filter(|all| all.iter().all(is_label));
    let matchers = matchers.ok_or_else(|| {
        format!(
            r#"{} is no set of labels, such as {{job="api", zone="a"}}"#,
            quote(text)
        )
    })?;
    Ok(matchers
        .iter()
        .map(|matcher| (matcher.name(), matcher.value()))
        .collect())
}
