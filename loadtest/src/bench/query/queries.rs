//! Typical queries of dashboards.
use form_urlencoded::Serializer;
use model::Timestamp;

/// A query of a dashboard.
#[derive(Clone, Copy, Debug)]
pub(super) struct DashboardQuery {
    /// The name in the table of results.
    pub(super) name: &'static str,
    /// The PromQL expression, or the name of a label.
    text: &'static str,
    kind: QueryKind,
}

/// The API endpoint of a query.
#[derive(Clone, Copy, Debug)]
enum QueryKind {
    Instant,
    /// A range query with its range and step in seconds.
    Range(i64, i64),
    /// Label values.
    Values,
    /// The label sets of series.
    Series,
}

const fn query(name: &'static str, text: &'static str, kind: QueryKind) -> DashboardQuery {
    DashboardQuery { name, text, kind }
}

use QueryKind::{Instant, Range, Series, Values};

/// The queries, in the order in which they run.
pub(super) const QUERIES: [DashboardQuery; 18] = [
    query(
        "one series, instant",
        r#"http_requests_total{instance="10.0.0.3:8080",path="/api/v1/items/7",code="200",method="GET"}"#,
        Instant,
    ),
    query(
        "sum by (job) (rate) over all, instant",
        "sum by (job) (rate(http_requests_total[5m]))",
        Instant,
    ),
    query(
        "sum by (code) (rate), 1 h at 15 s",
        "sum by (code) (rate(http_requests_total[5m]))",
        Range(3600, 15),
    ),
    query(
        "histogram_quantile over all, instant",
        "histogram_quantile(0.99, sum by (le) (rate(http_request_duration_seconds_bucket[5m])))",
        Instant,
    ),
    query(
        "histogram_quantile by path, 1 h at 60 s",
        "histogram_quantile(0.9, sum by (le, path) (rate(http_request_duration_seconds_bucket[5m])))",
        Range(3600, 60),
    ),
    query(
        "topk(10, rate), instant",
        "topk(10, rate(http_requests_total[5m]))",
        Instant,
    ),
    query(
        "count by (pod), instant",
        "count by (pod) (http_requests_total)",
        Instant,
    ),
    query(
        "count of all series, instant",
        r#"count({__name__=~".+"})"#,
        Instant,
    ),
    query(
        "join on 4 labels, instant",
        "rate(http_requests_total[5m]) * on (job, instance, namespace, pod) group_left (version) service_info",
        Instant,
    ),
    query(
        "regex selector, sum (rate), instant",
        r#"sum(rate(http_requests_total{path=~".*/items/1.",code!~"5.."}[5m]))"#,
        Instant,
    ),
    query(
        "max_over_time 30 m, 1 h at 15 s",
        r#"max by (queue) (max_over_time(queue_depth{instance="10.0.0.3:8080"}[30m]))"#,
        Range(3600, 15),
    ),
    query(
        "sum by (instance) (rate), 6 h at 60 s",
        "sum by (instance) (rate(http_requests_total[5m]))",
        Range(6 * 3600, 60),
    ),
    query(
        "subquery, instant",
        "max_over_time(sum by (job) (rate(http_requests_total[5m]))[1h:1m])",
        Instant,
    ),
    query(
        "gauges without functions, 1 h at 60 s",
        "container_memory_bytes",
        Range(3600, 60),
    ),
    query(
        "one series, rate over 1 h at 15 s",
        r#"rate(http_requests_total{instance="10.0.0.3:8080",path="/api/v1/items/7",code="200",method="GET"}[5m])"#,
        Range(3600, 15),
    ),
    query(
        "one series of each instance, instant",
        "service_info",
        Instant,
    ),
    query("values of one label", "pod", Values),
    query(
        "series of one metric",
        "http_request_duration_seconds_count",
        Series,
    ),
];

/// Returns the requests of a dashboard with 20 panels of the six hours up to `end`.
pub(super) fn dashboard(end: Timestamp) -> Vec<String> {
    let panels = [
        "sum by (code) (rate(http_requests_total{job='JOB'}[5m]))",
        "histogram_quantile(0.9, sum by (le) (rate(http_request_duration_seconds_bucket{job='JOB'}[5m])))",
        "sum by (mode) (rate(cpu_seconds_total{job='JOB'}[5m]))",
        "max by (namespace) (container_memory_bytes{job='JOB'})",
    ];
    let paths = panels.map(|text| query("", text, Range(6 * 3600, 60)).path_and_query(end));
    let of_job = |job| {
        paths
            .iter()
            .map(move |path| path.replace("JOB", &format!("service-{job}")))
    };
    (0..5).flat_map(of_job).collect()
}

impl DashboardQuery {
    /// Returns the path and the parameters of the API request at `end`.
    pub(super) fn path_and_query(&self, end: Timestamp) -> String {
        let mut parameters = Serializer::new(String::new());
        let end = end.as_millis() / 1000;
        match self.kind {
            Instant => {
                parameters.append_pair("query", self.text);
                parameters.append_pair("time", &end.to_string());
                format!("/api/v1/query?{}", parameters.finish())
            }
            Range(span, step) => {
                parameters.append_pair("query", self.text);
                parameters.append_pair("start", &(end - span).to_string());
                parameters.append_pair("end", &end.to_string());
                parameters.append_pair("step", &step.to_string());
                format!("/api/v1/query_range?{}", parameters.finish())
            }
            Series => {
                parameters.append_pair("match[]", self.text);
                parameters.append_pair("start", &(end - 3600).to_string());
                parameters.append_pair("end", &end.to_string());
                format!("/api/v1/series?{}", parameters.finish())
            }
            Values => {
                parameters.append_pair("start", &(end - 3600).to_string());
                parameters.append_pair("end", &end.to_string());
                format!("/api/v1/label/{}/values?{}", self.text, parameters.finish())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_query_parses() {
        for query in QUERIES {
            if !matches!(query.kind, Values) {
                let parsed = promql::parse(query.text);
                assert!(parsed.is_ok(), "{}: {parsed:?}", query.name);
            }
        }
    }

    #[test]
    fn a_range_query_ends_at_the_given_time() {
        let path = QUERIES[2].path_and_query(Timestamp::from_millis(1_700_000_000_000));
        assert!(
            path.ends_with("&start=1699996400&end=1700000000&step=15"),
            "{path}"
        );
    }
}
