//! Query metrics under the names of Prometheus' engine, so that dashboards and alerts for Prometheus work.
//!
//! Source: `promql/engine.go` in Prometheus. Its summaries are histograms here, whose `_sum` and `_count` have the same names.
use std::time::Duration;

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, gauge::Gauge, histogram::Histogram},
    registry::Registry,
};
use runtime::Register as _;

/// A phase of a query.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Slice {
    slice: &'static str,
}

/// The metrics of the query engine.
#[derive(Debug)]
pub(crate) struct EngineMetrics {
    seconds: Family<Slice, Histogram>,
    samples: Counter,
    concurrent_max: Gauge,
}

impl EngineMetrics {
    /// Creates and registers the metrics; `active` is the number of running queries.
    pub(super) fn new(r: &mut Registry, active: &Gauge) -> Self {
        let seconds = || Histogram::new([0.001, 0.01, 0.1, 1.0, 10.0, 60.0]);
        r.add_with(
            "prometheus_engine_queries",
            "Queries that run or wait",
            active.clone(),
        );
        Self {
            seconds: r.add_with(
                "prometheus_engine_query_duration_seconds",
                "Duration of the phases of queries",
                Family::new_with_constructor(seconds),
            ),
            samples: r.add(
                "prometheus_engine_query_samples",
                "Samples that queries have read",
            ),
            concurrent_max: r.add(
                "prometheus_engine_queries_concurrent_max",
                "The value of --query.max-concurrency",
            ),
        }
    }

    /// Sets the maximum number of concurrent queries.
    pub(crate) fn set_max_concurrency(&self, n_queries: usize) {
        self.concurrent_max
            .set(i64::try_from(n_queries).unwrap_or(i64::MAX));
    }

    /// Records the phases of a query and the number of its samples.
    pub(crate) fn observe(
        &self,
        queued: Duration,
        fetching: Duration,
        evaluating: Duration,
        n_samples: u64,
    ) {
        for (slice, took) in [
            ("queue_time", queued),
            ("prepare_time", fetching),
            ("inner_eval", evaluating),
        ] {
            self.seconds
                .get_or_create(&Slice { slice })
                .observe(took.as_secs_f64());
        }
        self.samples.inc_by(n_samples);
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use prometheus_client::encoding::text::encode;

    use super::*;
    use crate::metrics::Metrics;

    #[test]
    fn metrics_have_prometheus_names() {
        let mut registry = Registry::default();
        let metrics = Metrics::new(&mut registry);
        metrics.queries_active.inc();
        metrics.engine.set_max_concurrency(20);
        let millis = Duration::from_millis;
        metrics
            .engine
            .observe(millis(250), millis(500), millis(1500), 7);
        let mut page = String::new();
        encode(&mut page, &registry).unwrap();
        let mut lines: Vec<&str> = page
            .lines()
            .filter(|line| line.starts_with("prometheus_") && !line.contains("_bucket"))
            .collect();
        lines.sort_unstable();
        expect![[r#"
            prometheus_engine_queries 1
            prometheus_engine_queries_concurrent_max 20
            prometheus_engine_query_duration_seconds_count{slice="inner_eval"} 1
            prometheus_engine_query_duration_seconds_count{slice="prepare_time"} 1
            prometheus_engine_query_duration_seconds_count{slice="queue_time"} 1
            prometheus_engine_query_duration_seconds_sum{slice="inner_eval"} 1.5
            prometheus_engine_query_duration_seconds_sum{slice="prepare_time"} 0.5
            prometheus_engine_query_duration_seconds_sum{slice="queue_time"} 0.25
            prometheus_engine_query_samples_total 7"#]]
        .assert_eq(&lines.join("\n"));
    }
}
