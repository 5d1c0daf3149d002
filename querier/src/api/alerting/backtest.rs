//! `/rules/backtest`: when alerting rules would have fired.
use std::sync::Arc;

use axum::{extract::State, response::Response};
use config::RuleKind;
use model::{Labels, Timestamp, parse_duration, quote::quote};
use rules::{
    Environment,
    backtest::{self, Backtest, N_BINS, Request, Tally, Threshold},
    replay::{Member, ReplayError},
};

use super::replay::{self, Call};
use crate::{
    answers::{self, LabelSet, Number, Troubles},
    api::{Answered, Api, ApiError, Params, Reply},
    query::history::StoredHistory,
};

/// The most firings that are listed of one rule. All are counted.
const MAX_LISTED: usize = 100_000;
const MAX_THRESHOLDS: usize = 100;
const MAX_HOLDS: usize = 30;

pub(crate) async fn backtest(State(api): State<Arc<Api>>, params: Params) -> Response {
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
pub(crate) fn firings(call: &Call<'_>) -> Result<String, ApiError> {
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
        // As text, the firings take less memory, and their size is known.
        let result =
            serde_json::value::to_raw_value(&describe(member, &outcome, request.range.end()))
                .expect("all keys are strings");
        n_bytes += result.get().len();
        history.check(n_bytes).map_err(|error| {
            ApiError::bad_data(format!("{error}; ask for fewer rules, or set a limit"))
        })?;
        results.push(result);
    }
    Ok(answers::to_json(&answers::Backtest {
        period: request.range.into(),
        bins: N_BINS,
        rules: results,
    }))
}

fn describe(
    member: Member<'_>,
    outcome: &Result<Backtest, ReplayError>,
    end: Timestamp,
) -> answers::BacktestRule {
    let RuleKind::Alert {
        hold,
        keep_firing,
        annotations,
        ..
    } = &member.definition().kind
    else {
        unreachable!("only alerting rules are tested")
    };
    let expr = &member.rule.expr;
    let own = outcome
        .as_ref()
        .ok()
        .map(|backtest| &backtest.variants[backtest.own].tally);
    let varied = outcome
        .as_ref()
        .ok()
        .filter(|backtest| backtest.variants.len() > 1);
    let peak = |peak: &f64| peak.is_finite().then_some(Number(*peak));
    let variant = |variant: &backtest::Variant| answers::Variant {
        threshold: variant.threshold.map(Number),
        duration: Number(variant.hold.as_seconds()),
        tally: sum(&variant.tally),
        firings: listed(&variant.tally, end),
    };
    answers::BacktestRule {
        rule: member.into(),
        interval: Number(member.group.interval.as_seconds()),
        labels: LabelSet(Labels::from_pairs(member.rule.labels.iter().cloned())),
        duration: Number(hold.as_seconds()),
        keep_firing_for: Number(keep_firing.as_seconds()),
        annotations: LabelSet(Labels::from_pairs(annotations)),
        threshold: Threshold::of(expr).map(|threshold| answers::Threshold {
            query: threshold.query,
            operator: threshold.operator.as_str().to_owned(),
            value: Number(threshold.value),
            before: expr[..threshold.span.start].to_owned(),
            after: expr[threshold.span.end..].to_owned(),
        }),
        tally: own.map(sum),
        firings: own.map_or_else(Vec::new, |tally| listed(tally, end)),
        troubles: Troubles::of(outcome.as_ref().map(|backtest| &backtest.notes[..])),
        peaks: varied.map(|backtest| backtest.peaks.iter().map(peak).collect()),
        variants: varied.map(|backtest| backtest.variants.iter().map(variant).collect()),
    }
}

fn sum(tally: &Tally) -> answers::Tally {
    let bins: Vec<_> = (0..N_BINS).filter(|bin| tally.timeline[*bin]).collect();
    let runs = bins.chunk_by(|a, b| a + 1 == *b);
    answers::Tally {
        count: tally.n_firings,
        seconds: Number(tally.total.as_seconds()),
        ended_within5m: tally.n_brief,
        timeline: runs.map(|run| [run[0], run[0] + run.len()]).collect(),
    }
}

fn listed(tally: &Tally, end: Timestamp) -> Vec<answers::Firing> {
    let firings = tally.firings().into_iter().map(|firing| answers::Firing {
        labels: LabelSet(firing.labels.clone()),
        start: Number(firing.start.as_seconds()),
        seconds: Number((firing.end.unwrap_or(end) - firing.start).as_seconds()),
        ongoing: firing.end.is_none(),
    });
    firings.collect()
}
