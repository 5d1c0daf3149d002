//! `/status/self_metrics`: the page of `/metrics` as the JSON of `io.prometheus.client.MetricFamily`.
use std::{collections::BTreeMap, sync::Arc};

use axum::extract::State;
use exposition::{Entry, Format, Parser};
use model::{BUCKET_LABEL, Labels, METRIC_NAME, MetricType, quote::quote};
use serde_json::{Value, json};

use crate::api::{Answered, Api, ApiError, Params, Reply};

#[derive(Default)]
struct MetricFamily {
    help: String,
    kind: &'static str,
    metrics: BTreeMap<Labels, Value>,
}

pub(crate) async fn self_metrics(State(api): State<Arc<Api>>, params: Params) -> Answered {
    let pattern = Some(params.get("metric_name_pattern"))
        .filter(|pattern| !pattern.is_empty())
        .unwrap_or(".*");
    let matchers = api
        .engine
        .parse_selector(&format!("m{{name=~{}}}", quote(pattern)))
        .await?;
    let matchers = matchers
        .map_err(|error| ApiError::bad_data(format!("invalid metric_name_pattern: {error}")))?;
    let mut all = families(&api.engine.components.exposed.text());
    all.retain(|name, family| {
        !family.metrics.is_empty()
            && matchers
                .iter()
                .any(|matcher| matcher.regex().is_some() && matcher.matches(name))
    });
    let all = all.into_iter().map(|(name, MetricFamily { help, kind, metrics })| {
        let metrics = metrics.into_iter().map(|(labels, data)| json!({"label": Value::from_iter(labels.iter().map(|(name, value)| json!({"name": name, "value": value}))), kind: data}));
        json!({"name": name, "help": help, "type": kind.to_uppercase(), "metric": Value::from_iter(metrics)})
    });
    Ok(Reply::of(|json| {
        json.raw(&Value::from_iter(all).to_string())
    }))
}

fn families(page: &str) -> BTreeMap<String, MetricFamily> {
    let (mut all, mut name) = (BTreeMap::<String, MetricFamily>::new(), String::new());
    for entry in Parser::new(page.as_bytes(), Format::Text).map_while(Result::ok) {
        match entry {
            Entry::Help { metric, help } => {
                all.entry(metric.into()).or_default().help = help.into()
            }
            Entry::Type { metric, kind } => {
                name = metric.into();
                all.entry(name.clone()).or_default().kind = if kind == MetricType::Unknown {
                    "untyped"
                } else {
                    kind.as_str()
                };
            }
            Entry::Series(series) => {
                let labels = series.labels().unwrap_or_default();
                let key = labels
                    .filtered(|name| ![METRIC_NAME, BUCKET_LABEL, "quantile"].contains(&name));
                let data = all
                    .entry(name.clone())
                    .or_default()
                    .metrics
                    .entry(key)
                    .or_default();
                match labels.metric_name().strip_prefix(&name) {
                    Some("_sum") => data["sampleSum"] = series.value.into(),
                    Some("_count") => data["sampleCount"] = series.value.to_string().into(),
                    Some("_bucket") => {
                        let bound = labels
                            .value(BUCKET_LABEL)
                            .parse()
                            .ok()
                            .filter(|bound: &f64| bound.is_finite());
                        let bucket = bound.map(|bound| json!({"cumulativeCount": series.value.to_string(), "upperBound": bound}));
                        append(&mut data["bucket"], bucket);
                    }
                    _ if let Ok(rank) = labels.value("quantile").parse::<f64>() => {
                        let value = serde_json::Number::from_f64(series.value)
                            .map_or("NaN".into(), Value::Number);
                        append(
                            &mut data["quantile"],
                            Some(json!({"quantile": rank, "value": value})),
                        );
                    }
                    _ => data["value"] = series.value.into(),
                }
            }
            Entry::Unit { .. } | Entry::Comment(_) => {}
        }
    }
    all
}

fn append(list: &mut Value, item: Option<Value>) {
    *list = list
        .as_array()
        .into_iter()
        .flatten()
        .cloned()
        .chain(item)
        .collect();
}
