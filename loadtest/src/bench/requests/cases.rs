//! The requests, and a check that their answers have data.
use anyhow::ensure;
use bytes::Bytes;
use harness::{Api, Query};
use http::Method;
use model::{METRIC_NAME, MatchOp, Matcher, Millis, TimeRange};
use remote::query::{self, ReadRequest};
use serde_json::Value;

/// The names and texts of the queries. Each is asked at one time and as a graph.
const QUERIES: [(&str, &str); 14] = [
    (
        "native quantile",
        "histogram_quantile(0.9, sum by (namespace) (rate(latency_seconds[5m])))",
    ),
    (
        "native count",
        "sum(histogram_count(increase(latency_seconds[5m])))",
    ),
    ("native heatmap", "sum(rate(latency_seconds[5m]))"),
    (
        "native, each pod",
        "histogram_fraction(0, 0.1, latency_seconds{namespace='n3'})",
    ),
    (
        "classic quantile",
        "histogram_quantile(0.9, rate(duration_bucket{namespace=~'n1.*'}[5m]))",
    ),
    (
        "join",
        "sum by (node) (rate(requests_total[5m]) * on (namespace, pod) group_left (node) pod_info)",
    ),
    (
        "set operators",
        "memory_bytes unless on (pod) pod_info{namespace!='n3'} or pod_info and on (pod) memory_bytes{seat='1'}",
    ),
    (
        "label_replace",
        "avg by (app) (label_replace(memory_bytes, 'app', '$1', 'pod', '(.*)-.*'))",
    ),
    ("topk", "topk(10, irate(requests_total{code!~'4..'}[5m]))"),
    (
        "subquery",
        "max_over_time(sum by (code) (rate(requests_total[5m] offset 1m))[10m:1m])",
    ),
    (
        "quantile_over_time",
        "quantile(0.5, quantile_over_time(0.9, memory_bytes[10m]))",
    ),
    (
        "predict_linear",
        "count(predict_linear(memory_bytes[10m], 3600) > 0) + sum(changes(pod_info[10m]))",
    ),
    ("absent", "absent(pod_info == 0)"),
    ("raw series", "requests_total{pod=~'(?i)WEB1.*'}"),
];
/// The names, routes and selectors of the lists.
const LISTS: [(&str, &str, &str); 6] = [
    ("label names", "labels", ""),
    ("label names of a metric", "labels", "requests_total"),
    ("pods", "label/pod/values", ""),
    ("pods of a metric", "label/pod/values", "requests_total"),
    (
        "metrics of a namespace",
        "label/__name__/values",
        "{namespace='n3'}",
    ),
    ("series of a metric", "series", "requests_total"),
];
const STEPS_PER_GRAPH: i64 = 100;
/// Graphs begin this long after their samples, so that the first windows are full.
const MARGIN: Millis = Millis::from_seconds(600);

pub(super) struct Case {
    pub(super) name: String,
    path: String,
    /// A request of remote read. The others have no body.
    body: Bytes,
}

impl Case {
    fn get(name: &str, path: impl Into<String>) -> Self {
        Self {
            name: name.to_owned(),
            path: path.into(),
            body: Bytes::new(),
        }
    }

    async fn ask(&self, api: &Api, headers: &[(&str, &str)]) -> anyhow::Result<Bytes> {
        let method = if self.body.is_empty() {
            Method::GET
        } else {
            Method::POST
        };
        let answer = api.call(method, &self.path, headers, self.body.clone());
        Ok(answer.await?.1)
    }

    /// Asks as Grafana does.
    pub(super) async fn ask_compressed(&self, api: &Api) -> anyhow::Result<()> {
        let answer = self.ask(api, &[("accept-encoding", "gzip")]).await;
        answer.map(drop)
    }

    /// Fails if the answer is empty or has warnings.
    pub(super) async fn check(&self, api: &Api) -> anyhow::Result<()> {
        let answer = self.ask(api, &[]).await?;
        if !self.body.is_empty() || !self.path.starts_with("/api/") {
            ensure!(answer.len() > 100, "the answer has no series");
            return Ok(());
        }
        let answer: Value = serde_json::from_slice(&answer)?;
        let (warnings, data) = (&answer["warnings"], &answer["data"]);
        ensure!(warnings.is_null(), "{warnings}");
        let result = data.get("result").unwrap_or(data);
        ensure!(
            result.as_array().is_none_or(|all| !all.is_empty()),
            "the result is empty"
        );
        Ok(())
    }
}

/// Returns the path of a list for `range`, with a selector in the parameter `key` unless it is empty.
fn list_path(route: &str, range: TimeRange, key: &str, selector: &str) -> String {
    let mut parameters = form_urlencoded::Serializer::new(String::new());
    parameters.append_pair("start", &range.start().as_seconds().to_string());
    parameters.append_pair("end", &range.end().as_seconds().to_string());
    if !selector.is_empty() {
        parameters.append_pair(key, selector);
    }
    format!("/api/v1/{route}?{}", parameters.finish())
}

/// Returns the requests for the samples of `range`.
pub(super) fn of_range(range: TimeRange) -> anyhow::Result<Vec<Case>> {
    let list =
        |(name, route, selector)| Case::get(name, list_path(route, range, "match[]", selector));
    let mut cases = Vec::from(LISTS.map(list));

    let span = range.end() - range.start() - MARGIN;
    let step = Millis::from_seconds(span.as_millis() / 1000 / STEPS_PER_GRAPH);
    for (name, text) in QUERIES {
        let mut query = Query::instant(text, range.end().as_seconds());
        cases.push(Case::get(name, query.path_and_query()));
        query.range = Some((span, step));
        cases.push(Case::get(&format!("{name}, graph"), query.path_and_query()));
    }

    for (name, wants_chunks) in [
        ("remote read, samples", false),
        ("remote read, chunks", true),
    ] {
        let matchers = vec![
            Matcher::new(
                MatchOp::Regex,
                METRIC_NAME,
                "requests_total|latency_seconds",
            )?,
            Matcher::new(MatchOp::Equal, "namespace", "n3")?,
        ];
        let request = ReadRequest {
            queries: vec![query::Query { matchers, range }],
            wants_chunks,
        };
        cases.push(Case {
            body: remote::compress(&request.encode()).into(),
            ..Case::get(name, "/api/v1/read")
        });
    }
    Ok(cases)
}

/// Returns the requests that only the `recent` samples answer.
pub(super) fn of_present(recent: TimeRange) -> Vec<Case> {
    let exemplars = list_path(
        "query_exemplars",
        recent,
        "query",
        "latency_seconds{namespace='n3'}",
    );
    vec![
        Case::get("federation", "/federate?match[]=duration_bucket"),
        Case::get("exemplars", exemplars),
        Case::get("/status/tsdb", "/api/v1/status/tsdb"),
    ]
}

/// Returns the requests for a system that scrapes and has alerts.
pub(super) fn of_targets() -> Vec<Case> {
    let routes = ["/targets", "/metadata", "/rules", "/alerts"];
    Vec::from(routes.map(|route| Case::get(route, format!("/api/v1{route}"))))
}
