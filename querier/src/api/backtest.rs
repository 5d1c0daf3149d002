//! `/rules/backtest`: when alerting rules would have fired.
use std::sync::Arc;

use axum::{extract::State, response::Response};
use config::RuleKind;
use model::{Labels, Timestamp, parse_duration, quote::quote};
use rules::{
    Environment,
    backtest::{self, Backtest, N_BINS, Request, Tally, Threshold},
    replay::Member,
};

use super::{
    Answered, Api, ApiError, Params, Reply,
    replay::{self, Call},
};
use crate::{
    json::{Fields, Json},
    query::history::StoredHistory,
};

/// The most firings that are listed of one rule. All are counted.
const MAX_LISTED: usize = 100_000;
const MAX_THRESHOLDS: usize = 100;
const MAX_HOLDS: usize = 30;

pub(super) async fn backtest(State(api): State<Arc<Api>>, params: Params) -> Response {
    replay::respond(api, params, run).await
}

fn list<T>(
    params: &Params,
    name: &str,
    max: usize,
    what: &str,
    parse: impl Fn(&str) -> Option<T>,
) -> Result<Vec<T>, ApiError> {
    if params.all(name).count() > max {
        return Err(ApiError::bad_parameter(
            name,
            format!("it has more than {max} values"),
        ));
    }
    params
        .all(name)
        .map(|text| {
            parse(text).ok_or_else(|| {
                ApiError::bad_parameter(name, format!("{} is no {what}", quote(text)))
            })
        })
        .collect()
}

fn run(api: &Api, params: &Params, history: StoredHistory) -> Answered {
    let data = firings(&Call::new(api, params, &history))?;
    Ok(Reply::of(|json| json.raw(&data)))
}

/// Returns the data of the answer as JSON.
pub(super) fn firings(call: &Call<'_>) -> Result<String, ApiError> {
    let Call {
        params, history, ..
    } = *call;
    let request = Request {
        range: replay::range(call)?,
        thresholds: list(params, "threshold[]", MAX_THRESHOLDS, "number", |text| {
            text.parse().ok().filter(|value: &f64| value.is_finite())
        })?,
        holds: list(params, "for[]", MAX_HOLDS, "duration", |text| {
            parse_duration(text).ok()
        })?,
        n_listed: params.limit()?.unwrap_or(MAX_LISTED).min(MAX_LISTED),
    };
    let (groups, configuration) = (replay::groups(call)?, &call.configuration);
    let (members, environment) = (
        Member::all(&groups),
        Environment {
            external_labels: &configuration.external_labels,
            external_url: "",
        },
    );
    let mut alerts = Vec::from_iter(
        members
            .iter()
            .copied()
            .filter(|member| member.rule.alerting.is_some()),
    );
    if let [chosen] = list(params, "index", 1, "index of an alerting rule", |text| {
        alerts.get(text.parse::<usize>().ok()?).copied()
    })?[..]
    {
        alerts = vec![chosen];
    }
    let (mut results, mut n_bytes) = (Vec::new(), 0);
    for member in replay::each(history, alerts) {
        let outcome = backtest::run(history, member, &members, &environment, &request);
        let result = Json::of(|json| {
            json.object(|fields| {
                write_definition(fields, member);
                match &outcome {
                    Ok(backtest) => write_backtest(fields, backtest, request.range.end()),
                    Err(error) => fields
                        .string("error", &error.to_string())
                        .key("firings")
                        .raw("[]"),
                }
            })
        });
        n_bytes += result.len();
        history.check(n_bytes).map_err(|error| {
            ApiError::bad_data(format!("{error}; ask for fewer rules, or set a limit"))
        })?;
        results.push(result);
    }
    Ok(Json::of(|json| {
        json.object(|fields| {
            replay::write_range(fields, request.range);
            fields
                .integer("bins", N_BINS as i64)
                .key("rules")
                .array(results, |json, result| json.raw(&result));
        })
    }))
}

fn write_definition(fields: &mut Fields<'_>, member: Member<'_>) {
    replay::write_rule(fields, member);
    let rule = member.rule;
    fields
        .number("interval", member.group.interval.as_seconds())
        .labels("labels", &Labels::from_pairs(rule.labels.iter().cloned()));
    if let RuleKind::Alert {
        hold,
        keep_firing,
        annotations,
        ..
    } = &member.definition().kind
    {
        fields
            .number("duration", hold.as_seconds())
            .number("keepFiringFor", keep_firing.as_seconds())
            .labels("annotations", &Labels::from_pairs(annotations));
    }
    if let Some(Threshold {
        query,
        operator,
        value,
        span,
    }) = Threshold::of(&rule.expr)
    {
        fields.key("threshold").object(|fields| {
            fields
                .string("query", &query)
                .string("operator", operator.as_str())
                .number("value", value)
                .string("before", &rule.expr[..span.start])
                .string("after", &rule.expr[span.end..]);
        });
    }
}

fn write_backtest(fields: &mut Fields<'_>, backtest: &Backtest, end: Timestamp) {
    write_tally(fields, &backtest.variants[backtest.own].tally, end);
    replay::write_notes(fields, &backtest.notes);
    if backtest.variants.len() > 1 {
        fields.key("peaks").array(&backtest.peaks, |json, peak| {
            if peak.is_finite() {
                json.number(*peak)
            } else {
                json.raw("null")
            }
        });
        fields.objects("variants", &backtest.variants, |fields, variant| {
            if let Some(threshold) = variant.threshold {
                fields.number("threshold", threshold);
            }
            write_tally(
                fields.number("duration", variant.hold.as_seconds()),
                &variant.tally,
                end,
            );
        });
    }
}

fn write_tally(fields: &mut Fields<'_>, tally: &Tally, end: Timestamp) {
    fields
        .integer("count", tally.n_firings as i64)
        .number("seconds", tally.total.as_seconds())
        .integer("endedWithin5m", tally.n_brief as i64);
    fields.objects("firings", tally.firings(), |fields, firing| {
        fields
            .labels("labels", &firing.labels)
            .key("start")
            .time(firing.start);
        fields
            .number(
                "seconds",
                (firing.end.unwrap_or(end) - firing.start).as_seconds(),
            )
            .boolean("ongoing", firing.end.is_none());
    });
    let bins = Vec::from_iter((0..N_BINS as i64).filter(|bin| tally.timeline[*bin as usize]));
    let runs = bins
        .chunk_by(|a, b| a + 1 == *b)
        .map(|run| [run[0], run[0] + run.len() as i64]);
    fields
        .key("timeline")
        .array(runs, |json, run| json.array(run, Json::integer));
}
