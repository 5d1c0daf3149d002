//! The metrics of scraping.
use model::{Millis, format_duration};
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, gauge::Gauge, histogram::Histogram},
};

use super::page::Counts;
use crate::metrics::{ByReason, Reason, Registrar};

/// The reasons of failures for which Prometheus has a counter each, after `prometheus_target_`.
const LIMITS: [(&str, &str); 4] = [
    ("body_size_limit", "scrapes_exceeded_body_size_limit"),
    ("sample_limit", "scrapes_exceeded_sample_limit"),
    (
        "bucket_limit",
        "scrapes_exceeded_native_histogram_bucket_limit",
    ),
    ("label_limit", "scrape_pool_exceeded_label_limits"),
];

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct IntervalLabel {
    interval: String,
}

/// The metrics of all scrape loops.
pub(crate) struct ScrapeMetrics {
    pub(super) scrapes: Counter,
    failures: ByReason,
    pub(super) scrape_duration: Histogram,
    pub(super) append_duration: Histogram,
    intervals: Family<IntervalLabel, Histogram>,
    pub(super) scraped_bytes: Counter,
    pub(super) cross_zone_scraped_bytes: Counter,
    pub(super) late_scrapes: Counter,
    pub(super) takeovers: Counter,
    pub(super) dropped: DroppedSamples,
    pub(super) targets: Gauge,
    pub(super) stale_assignments: Counter,
}

/// The scraped samples that were not stored.
pub(super) struct DroppedSamples {
    duplicate: Counter,
    out_of_order: Counter,
    out_of_bounds: Counter,
    pub(super) unwritten: Counter,
}

impl ScrapeMetrics {
    pub(crate) fn new(r: &mut Registrar) -> Self {
        let failures: ByReason = r.add("scrape_failures", "Scrapes that failed, by reason");
        for (reason, name) in LIMITS {
            let counter = failures.get_or_create(&Reason { reason }).clone();
            let help = format!("Scrapes that failed with the reason {reason}");
            r.add_as(&format!("prometheus_target_{name}"), &help, counter);
        }
        let seconds: fn() -> Histogram = || Histogram::new([0.01, 0.1, 1.0, 10.0]);
        Self {
            scrapes: r.add("scrapes", "Scrapes, including those that failed"),
            failures,
            scrape_duration: r.durations("scrape_duration", "Time until the whole response of a target was received"),
            append_duration: r.durations("append_duration", "Time to parse a page and store its row"),
            intervals: r.add_as("prometheus_target_interval_length_seconds", "Time between the starts of two scrapes of a target", Family::new_with_constructor(seconds)),
            scraped_bytes: r.bytes("scraped", "Size of the fetched pages after decompression"),
            cross_zone_scraped_bytes: r.add("cross_zone_scraped_bytes", "Size of the pages fetched from other zones after decompression"),
            late_scrapes: r.add("late_scrapes", "Scrapes that started too late to be stored with the time of their slot, apart from takeovers"),
            takeovers: r.add("takeovers", "Scrapes made although another ingester comes first for the target"),
            dropped: DroppedSamples {
                duplicate: r.add_both("duplicate_samples", "prometheus_target_scrapes_sample_duplicate_timestamp", "Scraped samples that were dropped because their series has another one at that time"),
                out_of_order: r.add_as("prometheus_target_scrapes_sample_out_of_order", "Scraped samples that were dropped because their series has a newer one", Counter::default()),
                out_of_bounds: r.add_as("prometheus_target_scrapes_sample_out_of_bounds", "Scraped samples that were dropped because their timestamp is too old or too far ahead", Counter::default()),
                unwritten: r.add("unwritten_samples", "Scraped samples with timestamps that were accepted, but could not be written to their replicas"),
            },
            targets: r.add("targets", "Targets assigned to this ingester"),
            stale_assignments: r.add("stale_assignments", "Complete sets of targets rejected because a newer epoch was known"),
        }
    }

    pub(super) fn count_failure(&self, reason: &'static str) {
        self.failures.get_or_create(&Reason { reason }).inc();
    }

    pub(super) fn count_dropped(&self, counts: Counts) {
        self.dropped.duplicate.inc_by(counts.duplicates);
        self.dropped.out_of_order.inc_by(counts.out_of_order);
        self.dropped.out_of_bounds.inc_by(counts.out_of_bounds);
    }

    /// Observes the `actual` time between the starts of two scrapes of a target with `interval`.
    pub(super) fn observe_interval(&self, interval: Millis, actual: Millis) {
        let interval = format_duration(interval);
        let histogram = self.intervals.get_or_create(&IntervalLabel { interval });
        histogram.observe(actual.as_seconds());
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use prometheus_client::encoding::text::encode;

    use super::*;

    #[test]
    fn failures_are_counted_under_both_names() {
        let mut registrar = Registrar::default();
        let metrics = ScrapeMetrics::new(&mut registrar);
        metrics.count_failure("sample_limit");
        metrics.dropped.duplicate.inc();
        metrics.observe_interval(Millis::from_seconds(15), Millis::new(15_500));
        let mut page = String::new();
        encode(&mut page, &registrar.0).unwrap();
        let lines = page.lines().filter(|line| {
            !line.starts_with('#') && !line.contains(" 0") && !line.contains("_bucket")
        });
        expect![[r#"
            pleiades_ingester_scrape_failures_total{reason="sample_limit"} 1
            prometheus_target_scrapes_exceeded_sample_limit_total 1
            prometheus_target_interval_length_seconds_sum{interval="15s"} 15.5
            prometheus_target_interval_length_seconds_count{interval="15s"} 1
            pleiades_ingester_duplicate_samples_total 1
            prometheus_target_scrapes_sample_duplicate_timestamp_total 1"#]]
        .assert_eq(&lines.collect::<Vec<_>>().join("\n"));
    }
}
