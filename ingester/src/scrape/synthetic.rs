//! The synthetic series that each scrape adds to its row: `up` and metrics about the scrape.
use model::Labels;

use super::{page::Counts, rules::ScrapeRules};
use crate::storage::report::{EXTRA_NAMES, NAMES};

/// Returns true if `labels` are those of a synthetic series of the target with the labels `target`.
pub(super) fn is_synthetic(labels: &Labels, target: &Labels) -> bool {
    let name = labels.metric_name();
    labels.len() == target.len() + 1 && (NAMES.contains(&name) || EXTRA_NAMES.contains(&name))
}

/// Returns the labels of a target's synthetic series.
pub(super) fn labels(rules: &ScrapeRules) -> Vec<Labels> {
    let extra = EXTRA_NAMES.iter().filter(|_| rules.extra_metrics);
    let names = NAMES.iter().chain(extra);
    names.map(|name| rules.labels.synthetic(name)).collect()
}

/// The values of the synthetic series that differ from scrape to scrape.
pub(super) struct SyntheticValues {
    pub(super) is_up: bool,
    pub(super) duration_seconds: f64,
    pub(super) counts: Counts,
    /// The size of the page; -1 if it exceeded the limit.
    pub(super) body_bytes: f64,
}

impl SyntheticValues {
    /// Returns the values in the order of [`labels`], the extra ones included.
    pub(super) fn to_array(&self, rules: &ScrapeRules) -> [f64; 8] {
        [
            f64::from(u8::from(self.is_up)),
            self.duration_seconds,
            self.counts.scraped as f64,
            self.counts.post_relabel as f64,
            self.counts.added as f64,
            rules.timeout_seconds,
            rules.sample_limit as f64,
            self.body_bytes,
        ]
    }
}
