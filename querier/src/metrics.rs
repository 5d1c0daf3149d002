//! The metrics of a querier.
mod engine;

use prometheus_client::{
    encoding::{EncodeLabelSet, EncodeLabelValue},
    metrics::{counter::Counter, family::Family, gauge::Gauge, histogram::Histogram},
    registry::Registry,
};

use self::engine::EngineMetrics;

/// How a query ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelValue)]
pub(crate) enum Outcome {
    /// A complete result.
    Success,
    /// A result that lacks data, with a warning.
    Partial,
    /// The query is invalid.
    Invalid,
    /// The evaluation failed.
    Execution,
    /// The query reached its timeout.
    Timeout,
    /// The client closed the request.
    Canceled,
    /// Ingesters that are needed did not answer.
    Unavailable,
}

/// The label of [`Metrics::queries`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct ByOutcome {
    /// The outcome.
    pub(crate) outcome: Outcome,
}

/// The label of [`WriteMetrics::requests`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct ByCode {
    /// The status code of the response.
    pub(crate) code: u16,
}

/// The metrics of remote write.
#[derive(Clone, Debug, Default)]
pub(crate) struct WriteMetrics {
    /// Requests by status code.
    pub(crate) requests: Family<ByCode, Counter>,
    /// Stored samples.
    pub(crate) samples: Counter,
    /// Samples that the querier or an ingester rejected.
    pub(crate) refused_samples: Counter,
    /// Samples of series with invalid labels.
    pub(crate) invalid_labels: Counter,
}

impl WriteMetrics {
    /// Creates and registers the metrics.
    pub(crate) fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register(
            "pleiades_querier_remote_write_requests",
            "Remote write requests by status code.",
            metrics.requests.clone(),
        );
        registry.register(
            "pleiades_querier_remote_write_samples",
            "Samples of remote write that every healthy replica stored.",
            metrics.samples.clone(),
        );
        registry.register(
            "pleiades_querier_remote_write_refused_samples",
            "Samples of remote write that were rejected.",
            metrics.refused_samples.clone(),
        );
        registry.register(
            "prometheus_api_remote_write_invalid_labels_samples",
            "The total number of received remote write samples and histogram samples which were rejected due to invalid labels.",
            metrics.invalid_labels.clone(),
        );
        metrics
    }

    /// Counts a response.
    pub(crate) fn count_response(&self, status: axum::http::StatusCode) {
        let code = status.as_u16();
        self.requests.get_or_create(&ByCode { code }).inc();
    }
}

/// The metrics of queries.
#[derive(Debug)]
pub(crate) struct Metrics {
    /// Queries by outcome.
    pub(crate) queries: Family<ByOutcome, Counter>,
    /// The duration of queries in seconds.
    pub(crate) query_duration: Histogram,
    /// Running queries.
    pub(crate) queries_active: Gauge,
    /// Samples that ingesters sent, counting every replica.
    pub(crate) fetched_samples: Counter,
    /// Failed calls to ingesters.
    pub(crate) ingester_failures: Counter,
    /// Reads that another replica finished before the ingester that was asked first.
    pub(crate) hedged_reads: Counter,
    /// Queries that were repeated with the next strategy.
    pub(crate) fallbacks: Counter,
    /// Steps of range queries that came from the cache.
    pub(crate) cached_steps: Counter,
    /// Metrics under the names of Prometheus' engine.
    pub(crate) engine: EngineMetrics,
}

impl Metrics {
    /// Creates and registers the metrics.
    pub(crate) fn new(registry: &mut Registry) -> Self {
        // From a millisecond to a minute.
        let seconds = [
            0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 3.0, 10.0, 30.0, 60.0,
        ];
        let queries_active = Gauge::default();
        let metrics = Self {
            queries: Family::default(),
            query_duration: Histogram::new(seconds),
            engine: EngineMetrics::new(registry, &queries_active),
            queries_active,
            fetched_samples: Counter::default(),
            ingester_failures: Counter::default(),
            hedged_reads: Counter::default(),
            fallbacks: Counter::default(),
            cached_steps: Counter::default(),
        };
        registry.register(
            "pleiades_querier_hedged_reads",
            "Reads that another replica finished before the ingester that was asked first",
            metrics.hedged_reads.clone(),
        );
        registry.register(
            "pleiades_querier_pruned_calls",
            "Always 0: every ingester is asked",
            Counter::<u64>::default(),
        );
        registry.register(
            "pleiades_querier_strategy_fallbacks",
            "Queries that were repeated with the next strategy",
            metrics.fallbacks.clone(),
        );
        registry.register(
            "pleiades_querier_cached_steps",
            "Steps of range queries that came from the cache",
            metrics.cached_steps.clone(),
        );
        registry.register(
            "pleiades_querier_queries",
            "Queries by outcome",
            metrics.queries.clone(),
        );
        registry.register(
            "pleiades_querier_query_duration_seconds",
            "Duration of queries, including the time in the queue",
            metrics.query_duration.clone(),
        );
        registry.register(
            "pleiades_querier_queries_active",
            "Running queries",
            metrics.queries_active.clone(),
        );
        registry.register(
            "pleiades_querier_fetched_samples",
            "Samples that ingesters sent, counting every replica",
            metrics.fetched_samples.clone(),
        );
        registry.register(
            "pleiades_querier_ingester_failures",
            "Calls to ingesters that failed or timed out",
            metrics.ingester_failures.clone(),
        );
        metrics
    }
}
