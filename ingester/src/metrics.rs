//! The metrics of an ingester.
mod prometheus;
mod shipping;

use std::{sync::atomic::AtomicU64, time::Duration};

use coverage::ShardTimes;
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, gauge::Gauge, histogram::Histogram},
    registry::{Registry, Unit},
};
use tsdb::{Retention, Stats};

pub(crate) use self::prometheus::PrometheusMetrics;
use self::shipping::ShippingMetrics;

/// The label of counters that are kept by reason.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct Reason {
    pub(crate) reason: &'static str,
}

/// The label of counters that are kept by gRPC method.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct Method {
    method: &'static str,
}

/// The metrics of one ingester.
#[derive(Clone, Debug, Default)]
pub(crate) struct Metrics {
    pub(crate) scrapes: Counter,
    scrape_failures: Family<Reason, Counter>,
    pub(crate) scrape_duration: DurationHistogram,
    pub(crate) scraped_bytes: Counter,
    pub(crate) late_scrapes: Counter,
    pub(crate) duplicate_samples: Counter,
    pub(crate) out_of_order_samples: Counter,
    pub(crate) out_of_bounds_samples: Counter,
    pub(crate) unwritten_samples: Counter,
    pub(crate) samples: Counter,
    pub(crate) pushed_samples: Counter,
    rejected_samples: Family<Reason, Counter>,
    pub(crate) exemplars: Counter,
    pub(crate) out_of_order_exemplars: Counter,
    pub(crate) append_failures: Counter,
    pub(crate) rejected_rows: Counter,
    pub(crate) append_duration: DurationHistogram,
    pub(crate) sync_duration: DurationHistogram,
    pub(crate) maintain_duration: DurationHistogram,
    pub(crate) storage_failures: Counter,
    series: Gauge,
    active_series: Gauge,
    file_bytes: Gauge,
    write_buffer_bytes: Gauge,
    block_cache_bytes: Gauge,
    rejected_series: Family<Reason, Counter>,
    groups: Gauge,
    damaged: Gauge,
    pub(crate) targets: Gauge,
    retention_seconds: Gauge<f64, AtomicU64>,
    retention_bytes: Gauge,
    pub(crate) stale_assignments: Counter,
    pub(crate) imported_samples: Counter,
    pub(crate) import_failures: Counter,
    pub(crate) digest_mismatches: Counter,
    pub(crate) lacking_shards: Gauge,
    lacking_since: Gauge<f64, AtomicU64>,
    pub(crate) open_selects: Gauge,
    pub(crate) sent_bytes: Counter,
    calls: Family<Method, Counter>,
    pub(crate) prometheus: PrometheusMetrics,
    pub(crate) shipping: ShippingMetrics,
}

/// A histogram of durations in seconds.
#[derive(Clone, Debug)]
pub(crate) struct DurationHistogram(Histogram);

impl Default for DurationHistogram {
    fn default() -> Self {
        Self(Histogram::new([
            0.000_1, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5,
            5.0, 10.0,
        ]))
    }
}

impl DurationHistogram {
    pub(crate) fn observe(&self, duration: Duration) {
        self.0.observe(duration.as_secs_f64());
    }
}

impl Metrics {
    /// Creates the metrics and registers them with `registry`.
    pub(crate) fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register(
            "prometheus_tsdb_retention_limit_seconds",
            "How long to retain samples in storage",
            metrics.retention_seconds.clone(),
        );
        registry.register(
            "prometheus_tsdb_retention_limit_bytes",
            "Max number of bytes to be retained in the tsdb blocks, configured 0 means disabled",
            metrics.retention_bytes.clone(),
        );
        prometheus::register(&metrics, registry);
        metrics.register(registry.sub_registry_with_prefix("pleiades_ingester"));
        metrics
    }

    /// Sets the limits of the retention; 0 stands for no limit, as in Prometheus.
    pub(crate) fn set_retention(&self, retention: Retention) {
        let seconds = retention.time.map_or(0.0, |time| time.as_seconds());
        self.retention_seconds.set(seconds);
        let bytes = retention.bytes.unwrap_or_default();
        let bytes = i64::try_from(bytes).unwrap_or(i64::MAX);
        self.retention_bytes.set(bytes);
    }

    /// Sets the gauges that describe the database.
    pub(crate) fn set_stats(&self, stats: &Stats) {
        self.series.set(stats.n_series as i64);
        self.active_series.set(stats.n_active_series as i64);
        self.groups.set(stats.n_groups as i64);
        self.damaged.set(stats.damaged_total as i64);
        let store = &stats.store;
        self.file_bytes.set(store.file_bytes as i64);
        self.write_buffer_bytes.set(store.write_buffer_bytes as i64);
        self.block_cache_bytes.set(store.block_cache_bytes as i64);
    }

    /// Sets the gauges that describe the rows that this ingester should have and lacks.
    pub(crate) fn set_lacking(&self, lacking: &ShardTimes) {
        self.lacking_shards.set(lacking.shards().len() as i64);
        let first = lacking.pieces().next();
        let since = first.map_or(0.0, |(range, _)| range.start.as_seconds());
        self.lacking_since.set(since);
    }

    /// Counts a gRPC call, or a local call of the same name.
    pub(crate) fn count_call(&self, method: &'static str) {
        self.calls.get_or_create(&Method { method }).inc();
    }

    /// Counts scraped samples that were stored.
    pub(crate) fn count_samples(&self, n_samples: u64) {
        self.samples.inc_by(n_samples);
        self.prometheus.add_samples(n_samples);
    }

    /// Counts a scrape that failed.
    pub(crate) fn count_scrape_failure(&self, reason: &'static str) {
        self.scrape_failures.get_or_create(&Reason { reason }).inc();
    }

    /// Counts a new series that was rejected.
    pub(crate) fn count_rejected_series(&self, reason: &'static str) {
        self.rejected_series.get_or_create(&Reason { reason }).inc();
    }

    /// Counts a pushed sample that was rejected.
    pub(crate) fn count_rejected_sample(&self, reason: &'static str) {
        let counter = self.rejected_samples.get_or_create(&Reason { reason });
        counter.inc();
    }

    fn register(&self, registry: &mut Registry) {
        let m = self.clone();
        m.shipping.register(registry);
        registry.register("scrapes", "Scrapes, including those that failed", m.scrapes);
        registry.register(
            "scrape_failures",
            "Scrapes that failed, by reason",
            m.scrape_failures,
        );
        registry.register_with_unit(
            "scrape_duration",
            "Time until the whole response of a target was received",
            Unit::Seconds,
            m.scrape_duration.0,
        );
        registry.register_with_unit(
            "scraped",
            "Size of the fetched pages after decompression",
            Unit::Bytes,
            m.scraped_bytes,
        );
        registry.register(
            "late_scrapes",
            "Scrapes that started too late to be stored with the time of their slot",
            m.late_scrapes,
        );
        registry.register(
            "duplicate_samples",
            "Scraped samples that were dropped because their series has another one at that time",
            m.duplicate_samples,
        );
        registry.register(
            "unwritten_samples",
            "Scraped samples with timestamps that were accepted, but could not be written to their replicas",
            m.unwritten_samples,
        );
        registry.register("samples", "Samples stored from scrapes", m.samples);
        registry.register(
            "pushed_samples",
            "Samples stored from rules and remote write",
            m.pushed_samples,
        );
        registry.register("exemplars", "Exemplars stored", m.exemplars);
        registry.register(
            "out_of_order_exemplars",
            "Exemplars ignored because their series already had a newer one",
            m.out_of_order_exemplars,
        );
        registry.register(
            "refused_samples",
            "Pushed samples that were rejected, by reason",
            m.rejected_samples,
        );
        registry.register(
            "imported_samples",
            "Samples imported from other ingesters",
            m.imported_samples,
        );
        registry.register(
            "import_failures",
            "Imports from other ingesters that failed",
            m.import_failures,
        );
        registry.register(
            "digest_mismatches",
            "Shards whose rows differed from those of another replica during scrubbing",
            m.digest_mismatches,
        );
        registry.register(
            "lacking_shards",
            "Shards of which rows are missing that this ingester should have",
            m.lacking_shards,
        );
        registry.register(
            "lacking_since_timestamp_seconds",
            "Time of the first missing row, or 0",
            m.lacking_since,
        );
        registry.register(
            "append_failures",
            "Rows that could not be stored because the disk failed",
            m.append_failures,
        );
        registry.register(
            "rejected_rows",
            "Rows that were not stored because they were out of order or out of bounds",
            m.rejected_rows,
        );
        registry.register_with_unit(
            "append_duration",
            "Time to parse a page and store its row",
            Unit::Seconds,
            m.append_duration.0,
        );
        registry.register_with_unit(
            "sync_duration",
            "Duration of syncs of the database",
            Unit::Seconds,
            m.sync_duration.0,
        );
        registry.register_with_unit(
            "maintain_duration",
            "Duration of maintenance runs: flushing, compacting and dropping",
            Unit::Seconds,
            m.maintain_duration.0,
        );
        registry.register(
            "storage_failures",
            "Syncs, maintenance runs and writes of exemplars that failed",
            m.storage_failures,
        );
        registry.register("series", "Series in memory", m.series);
        registry.register(
            "active_series",
            "Series in the newest rows of their groups",
            m.active_series,
        );
        registry.register("groups", "Groups of series in memory", m.groups);
        registry.register(
            "file_bytes",
            "Size of the store's files without its write-ahead log",
            m.file_bytes,
        );
        registry.register(
            "write_buffer_bytes",
            "Memory of the store's write buffers",
            m.write_buffer_bytes,
        );
        registry.register(
            "block_cache_bytes",
            "Memory of the store's block cache",
            m.block_cache_bytes,
        );
        registry.register(
            "refused_series",
            "Attempts to create a series that were rejected by a limit, by reason",
            m.rejected_series,
        );
        registry.register(
            "damaged",
            "Damaged entries in the database, which are skipped",
            m.damaged,
        );
        registry.register(
            "stale_assignments",
            "Complete sets of targets rejected because a newer epoch was known",
            m.stale_assignments,
        );
        registry.register("targets", "Targets assigned to this ingester", m.targets);
        registry.register(
            "open_streams",
            "Selections that queries have open",
            m.open_selects,
        );
        registry.register_with_unit(
            "sent",
            "Size of the series sent in responses to Select",
            Unit::Bytes,
            m.sent_bytes,
        );
        registry.register("calls", "Calls, by method", m.calls);
    }
}
