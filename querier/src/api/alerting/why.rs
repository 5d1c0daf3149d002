//! `/why`: the facts about an alert, and the labels that explain an alert or a change of an expression.
use std::sync::Arc;

use axum::{extract::State, response::Response};
use config::RuleKind;
use model::{Labels, METRIC_NAME, MatchOp, Matcher, Millis, TimeRange, quote::quote};
use proto::v1::targets_request::Detail;
use rules::replay::ReplayError;
use why::{Alert, AlertChoice, Question, Rule, Server};

use super::replay::{self, Call};
use crate::{
    answers,
    api::{
        Answered, Api, ApiError, Params, Reply, common::error::ErrorType,
        scraping::scrapes::Scrapes,
    },
    query::{Completeness, history::StoredHistory},
};

/// Each query of the search repeats the expression.
const MAX_TEXT_BYTES: usize = 16 << 10;

/// The parameters of a call.
struct Request {
    asked: Asked,
    marked: Option<TimeRange>,
    baseline: Option<Millis>,
}

enum Asked {
    Query(Question),
    Alert(Alert),
}

/// `/api/v1/why`
pub(crate) async fn why(State(api): State<Arc<Api>>, params: Params) -> Response {
    replay::respond(api, params, |api, params, history| {
        run(api, params, history, |call, server| {
            Ok(Reply::typed(&explain(call, server)?))
        })
    })
    .await
}

/// `/api/v1/why/facts`
pub(crate) async fn facts(State(api): State<Arc<Api>>, params: Params) -> Response {
    replay::respond_soon(api, params, |api, params, history| {
        run(api, params, history, |call, server| {
            let Asked::Alert(alert) = request(call, server.rules)?.asked else {
                return Err(ApiError::bad_data("the parameter alert is required"));
            };
            let facts = why::describe(server, &alert).map_err(failure)?;
            Ok(Reply::typed(&answers::AlertFacts::new(&alert, facts)))
        })
    })
    .await
}

/// `/api/v1/alerts/subjects`
pub(crate) async fn subjects(State(api): State<Arc<Api>>, params: Params) -> Response {
    replay::respond_soon(api, params, |api, _, mut history| {
        history.completeness = Completeness::Warn;
        let rules = history
            .wait(super::rules::alerting_rules(api))
            .map_err(failure)??;
        let mut active = Vec::new();
        for (rule, alerts) in &rules {
            active.extend(alerts.iter().map(|labels| (&*rule.expr, labels.clone())));
        }

        let (subjects, warnings) = why::subjects(&history, &active).map_err(failure)?;
        let alerts = active
            .into_iter()
            .zip(subjects)
            .map(|((_, labels), subject)| answers::AlertSubject {
                labels: answers::LabelSet(labels),
                subject: subject.map(Into::into),
            });
        let alerts = alerts.collect();
        Ok(Reply::typed(&answers::AlertSubjects { alerts }).with_warnings(warnings))
    })
    .await
}

/// `/api/v1/alerts/episodes`
pub(crate) async fn episodes(State(api): State<Arc<Api>>, params: Params) -> Response {
    replay::respond_soon(api, params, |_, _, mut history| {
        history.completeness = Completeness::Warn;
        let (all, warnings) = why::episodes(&history).map_err(failure)?;
        let entry = |(labels, episodes): (Labels, why::Episodes)| answers::AlertEpisodes {
            labels: answers::LabelSet(labels),
            episodes: episodes.into_values().map(Into::into).collect(),
        };
        let alerts = Vec::from_iter(all.into_iter().map(entry));
        Ok(Reply::typed(&alerts).with_warnings(warnings))
    })
    .await
}

/// Gives `answer` the series, rules and targets that the caller may see.
fn run(
    api: &Api,
    params: &Params,
    mut history: StoredHistory,
    answer: fn(&Call<'_>, Server<'_>) -> Answered,
) -> Answered {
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
            annotations: match &rule.kind {
                RuleKind::Alert { annotations, .. } => Labels::from_pairs(annotations),
                RuleKind::Record(_) => Labels::empty(),
            },
            labels:
                Labels::from_pairs(&rule.labels).with_defaults(&Labels::from_pairs(&group.labels)),
        }));
    }
    // A team also sees the rules of its active alerts. Only rulers can vouch for those, since a team can push any `ALERTS_FOR_STATE`.
    if !call.visible.is_all() && !params.get("alert").is_empty() {
        let active = history.wait(super::rules::alerting_rules(api));
        rules.extend(active.map_err(failure)??.into_iter().map(|(rule, _)| rule));
    }

    let scrape_errors = || {
        let asked = history.wait(Scrapes::ask(api, Detail::WithoutDiscovered))?;
        let scrapes = asked.map_err(|error| ReplayError::Failed(error.message))?;
        let failed = scrapes.targets().filter(|(_, target, scrape)| {
            !scrape.error.is_empty() && api.engine.visible().has(&target.labels)
        });
        Ok(failed
            .map(|(_, target, scrape)| (target.labels, scrape.error.clone()))
            .collect())
    };
    let server = Server {
        history: &history,
        rules: &rules,
        external_labels: &call.configuration.external_labels,
        scrape_errors: &scrape_errors,
    };
    answer(&call, server)
}

pub(super) fn explain(call: &Call<'_>, server: Server<'_>) -> Result<answers::Why, ApiError> {
    let Request {
        asked,
        marked,
        baseline,
    } = request(call, server.rules)?;
    let (question, mut facts) = match asked {
        Asked::Query(question) => (question, None),
        Asked::Alert(alert) => (
            alert.question(call.history.now(), marked),
            Some((why::describe(server, &alert).map_err(failure)?, alert)),
        ),
    };
    let question = Question {
        baseline,
        ..question
    };

    let answer = match why::explain(call.history, server.rules, &question) {
        // The facts stand without the search.
        Err(ReplayError::Failed(reason)) if facts.is_some() => {
            why::Answer::empty(&question, why::Verdict::Unsupported(reason))
        }
        answer => answer.map_err(failure)?,
    };
    // The search of a marked time need not be about the beginning of the alert.
    if let (Some((facts, _)), None) = (&mut facts, marked) {
        let led = facts.headline.lead_with(server, &question, &answer);
        led.map_err(failure)?;
    }
    let alert = facts.map(|(facts, alert)| answers::AlertFacts::new(&alert, facts));
    Ok(answers::Why {
        alert,
        ..answers::Why::new(&question, answer)
    })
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

fn request(call: &Call<'_>, rules: &[Rule]) -> Result<Request, ApiError> {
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
    let asked = match (params.get("query"), params.get("alert")) {
        ("", "") => Err(ApiError::bad_data(
            "the parameter query or alert is required",
        )),
        (expr, "") => {
            promql::parse_with(expr, call.language)
                .map_err(|error| ApiError::bad_parameter("query", error))?;
            let marked = marked.ok_or_else(|| {
                ApiError::bad_parameter("start", "a query needs the time at which its change began")
            })?;
            Ok(Asked::Query(Question {
                expr: expr.to_owned(),
                scope: labels,
                marked,
                baseline,
                warnings: Vec::new(),
            }))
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
            choice
                .find(call.history, rules)
                .map(Asked::Alert)
                .map_err(failure)
        }
        _ => Err(ApiError::bad_data(
            "the parameters query and alert exclude each other",
        )),
    }?;
    Ok(Request {
        asked,
        marked,
        baseline,
    })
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
