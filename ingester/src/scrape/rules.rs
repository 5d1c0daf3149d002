//! The settings that decide how the pages of a target become rows.
use exposition::HistogramOptions;
use model::Millis;

use super::{buckets::BucketLimits, labels::LabelRules};
use crate::settings::ScrapeFeatures;

/// How the pages of one target are read. Built when its assignment or the configuration changes.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ScrapeRules {
    pub(crate) labels: LabelRules,
    pub(crate) honor_timestamps: bool,
    /// Whether series with explicit timestamps get a staleness marker when they vanish. Other series always do.
    pub(crate) track_timestamps_staleness: bool,
    /// `out_of_order_time_window`; zero if samples must be in order.
    pub(crate) out_of_order_window: Millis,
    /// 0 sets no limit.
    pub(crate) sample_limit: u64,
    pub(crate) extra_metrics: bool,
    pub(crate) timeout_seconds: f64,
    pub(crate) histograms: HistogramOptions,
    pub(crate) buckets: BucketLimits,
    pub(crate) features: ScrapeFeatures,
}
