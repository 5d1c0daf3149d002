//! The series that report on a scrape. No page describes them.
use model::{Metadata, MetricType};

/// The names of the series that every target has, in Prometheus' order.
pub(crate) const NAMES: [&str; 5] = [
    "up",
    "scrape_duration_seconds",
    "scrape_samples_scraped",
    "scrape_samples_post_metric_relabeling",
    "scrape_series_added",
];
/// The names of the series that `extra_scrape_metrics` adds.
pub(crate) const EXTRA_NAMES: [&str; 3] = [
    "scrape_timeout_seconds",
    "scrape_sample_limit",
    "scrape_body_size_bytes",
];

/// Returns the metadata of the series `name`, if it is one of them.
pub(crate) fn metadata(name: &str) -> Option<&'static Metadata> {
    static GAUGE: Metadata = Metadata {
        metric_type: MetricType::Gauge,
        help: String::new(),
        unit: String::new(),
    };
    (NAMES.contains(&name) || EXTRA_NAMES.contains(&name)).then_some(&GAUGE)
}
