//! The series of any server with Prometheus' query API, as replays of rules see them.
use std::{collections::BTreeMap, sync::Arc};

use anyhow::{bail, ensure};
use model::{Matcher, STALE_NAN, Sample, Series, Steps, TimeRange, Timestamp};
use promql::{
    Plan, QueryOptions,
    ast::VectorSelector,
    source::{MemorySource, Selection},
};
use rules::replay::{History, Overlaid, Overlay, ReplayError};
use runtime::{Clock as _, SystemClock};
use serde_json::{Value, json};
use tokio::runtime::Handle;

use crate::api::{self, Api, items, text};

/// The series of a query, and what data it lacks.
type Found = (Vec<Series>, Option<String>);

/// A server for a thread that may block.
pub(crate) struct RemoteHistory<'a> {
    api: &'a Api,
    options: QueryOptions,
}

impl<'a> RemoteHistory<'a> {
    pub(crate) const fn new(api: &'a Api, options: QueryOptions) -> Self {
        Self { api, options }
    }

    /// Lets the server evaluate `expr`.
    fn ask(&self, expr: &str, steps: Steps) -> Result<Found, ReplayError> {
        let [start, end] = [steps.start(), steps.last()].map(|at| at.as_seconds().to_string());
        let (path, form) = match steps {
            Steps::Range { step, .. } => (
                "query_range",
                api::form(&[
                    ("query", expr),
                    ("start", &start),
                    ("end", &end),
                    ("step", &format!("{step}ms")),
                ]),
            ),
            Steps::Instant(_) => ("query", api::form(&[("query", expr), ("time", &start)])),
        };
        let answer = Handle::current().block_on(self.api.call(path, Some(form)));
        answer
            .and_then(|answer| found(&answer, steps))
            .map_err(|error| match format!("{error:#}") {
                text if text.starts_with("execution: ") => ReplayError::Failed(text),
                text => ReplayError::Stopped(text),
            })
    }

    /// Evaluates `plan` here, since the server does not have the series of `overlay`.
    fn evaluate(&self, plan: &Plan, overlay: &Overlay) -> Result<Found, ReplayError> {
        let (mut stored, mut lacking) = (
            MemorySource {
                selections: Vec::new(),
            },
            None,
        );
        for selection in &plan.selections {
            let (all, warning) = self.select(selection, plan.steps)?;
            let is_vague = plan.has_subquery && !all.is_empty();
            lacking = lacking.or(warning).or_else(|| is_vague.then(|| "the API hides when series have ended, so a subquery may see them for longer".to_owned()));
            stored
                .selections
                .push(all.into_iter().map(Arc::new).collect());
        }
        let evaluation =
            promql::evaluate(plan, &Overlaid::new(&stored, overlay, plan), &|_| Ok(()));
        Ok((
            evaluation
                .map_err(|error| ReplayError::Failed(error.to_string()))?
                .value
                .into_series(),
            lacking,
        ))
    }

    /// Returns the samples of a selection. The API omits staleness markers, so each of `steps` at which a series is absent gets one.
    fn select(
        &self,
        Selection {
            matchers, range, ..
        }: &Selection,
        steps: Steps,
    ) -> Result<Found, ReplayError> {
        let (selector, end) = (selector(matchers), range.end());
        let raw = format!("{selector}[{}ms]", (end - range.start()).as_millis() + 1);
        let (mut all, warning) = self.ask(&raw, Steps::Instant(end))?;
        if all.is_empty() {
            return Ok((all, warning));
        }
        let steps = match steps {
            Steps::Instant(_) => Steps::Instant(end),
            Steps::Range { step, .. } => Steps::Range {
                range: TimeRange::at(end)
                    .union(TimeRange::at(end - (steps.last() - steps.start()))),
                step,
            },
        };
        let present = BTreeMap::from_iter(
            self.ask(&selector, steps)?
                .0
                .into_iter()
                .map(|one| (one.labels, one.samples)),
        );
        for series in &mut all {
            let seen = present.get(&series.labels).map_or(&[][..], Vec::as_slice);
            let absent = steps
                .iter()
                .filter(|at| seen.binary_search_by_key(at, |sample| sample.at).is_err());
            series.samples.extend(absent.map(|at| Sample {
                at,
                value: STALE_NAN,
            }));
            series.sort();
        }
        Ok((all, warning))
    }
}

impl History for RemoteHistory<'_> {
    fn query(&self, expr: &str, steps: Steps, overlay: &Overlay) -> Result<Found, ReplayError> {
        let parsed = promql::parse_with(expr, promql::Options::ALL)
            .map_err(|error| ReplayError::Failed(error.to_string()))?;
        match promql::plan(&parsed, steps, &self.options) {
            Ok(plan) if overlay.affects(&plan) => self.evaluate(&plan, overlay),
            _ => self.ask(expr, steps),
        }
    }

    fn options(&self) -> QueryOptions {
        self.options
    }

    fn now(&self) -> Timestamp {
        SystemClock.now()
    }
}

pub(super) fn selector(matchers: &[Matcher]) -> String {
    VectorSelector {
        name: None,
        matchers: matchers.to_vec(),
        time: Default::default(),
        edges: Default::default(),
    }
    .to_string()
}

fn found(answer: &Value, steps: Steps) -> anyhow::Result<Found> {
    let result = &answer["data"]["result"];
    let all = if answer["data"]["resultType"] == "scalar" {
        vec![series(&json!({"value": result}), steps)?]
    } else {
        items(result)
            .iter()
            .map(|one| series(one, steps))
            .collect::<anyhow::Result<_>>()?
    };
    let mut warnings = items(&answer["warnings"]).iter().map(text);
    Ok((
        all,
        warnings
            .find(|warning| !warning.starts_with("PromQL "))
            .map(str::to_owned),
    ))
}

fn series(json: &Value, steps: Steps) -> anyhow::Result<Series> {
    if json.get("histograms").or(json.get("histogram")).is_some() {
        bail!(
            "JSON does not have the whole of a native histogram: use `pleiades backfill` or `backtest` with a querier of Pleiades"
        );
    }
    let sample = |point: &Value| {
        Ok(Sample {
            at: api::time(&point[0]),
            value: text(&point[1]).parse()?,
        })
    };
    let points = items(&json["values"]).iter().chain(json.get("value"));
    let (samples, mut times) = (
        points.map(sample).collect::<anyhow::Result<Vec<_>>>()?,
        steps.iter(),
    );
    let is_raw = matches!(steps, Steps::Instant(_)) && json.get("values").is_some();
    ensure!(
        is_raw || samples.iter().all(|sample| times.any(|at| at == sample.at)),
        "the server moves the times of queries: name one without a cache before it"
    );
    Ok(Series::from_samples(api::labels(&json["metric"]), samples))
}
