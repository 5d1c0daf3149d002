//! Which samples are imported, and under which labels.
use anyhow::Context as _;
use model::{
    BUCKET_LABEL, Labels, METRIC_NAME, Matcher, QUANTILE_LABEL, TimeRange, Timestamp,
    number::open_metrics,
};

use crate::{client::pair, time::timestamp};

/// The matchers of one argument.
type Selector = Vec<Matcher>;

/// The flags that select and rename series.
#[derive(Debug, clap::Args)]
pub(super) struct Selection {
    /// Import only the series of this selector, which also sees external labels. May be repeated.
    #[arg(long = "match", value_name = "SELECTOR", value_parser = promql::parse_selector)]
    selectors: Vec<Selector>,
    /// Skip the samples before this time: 2026-11-23, 2026-11-23T10:00:00Z, or seconds since 1970.
    #[arg(long, value_parser = timestamp)]
    start: Option<Timestamp>,
    /// Skip the samples after this time.
    #[arg(long, value_parser = timestamp)]
    end: Option<Timestamp>,
    /// Give all series this label. May be repeated.
    #[arg(long = "label", value_name = "NAME=VALUE", value_parser = pair)]
    added: Vec<(String, String)>,
    /// Remove this label. Of the series in blocks that differ only in it, one is taken, and the others fill its gaps. May be repeated.
    #[arg(long = "drop-label", value_name = "NAME")]
    dropped: Vec<String>,
    /// Leave le="1" and quantile="1" as they are. Scrapes store them as "1.0", as in Prometheus 3.
    #[arg(long)]
    keep_bounds: bool,
}

impl Selection {
    pub(super) fn range(&self) -> anyhow::Result<TimeRange> {
        TimeRange::new(
            self.start.unwrap_or(Timestamp::MIN),
            self.end.unwrap_or(Timestamp::MAX),
        )
        .ok()
        .context("--end is before --start")
    }

    /// Returns the labels under which a series is stored, if it is selected.
    pub(super) fn labels(&self, original: &Labels) -> Option<Labels> {
        self.is_selected(original).then(|| self.renamed(original))
    }

    pub(super) fn is_selected(&self, labels: &Labels) -> bool {
        self.selectors.is_empty()
            || self
                .selectors
                .iter()
                .any(|selector| Matcher::all_match(selector, labels))
    }

    pub(super) fn renamed(&self, original: &Labels) -> Labels {
        let mut labels = original.filtered(|name| {
            name == METRIC_NAME || !self.dropped.iter().any(|dropped| dropped == name)
        });
        for name in [BUCKET_LABEL, QUANTILE_LABEL]
            .into_iter()
            .filter(|_| !self.keep_bounds)
        {
            if let Ok(bound) = labels.value(name).parse() {
                labels = labels.with(name, &open_metrics(bound));
            }
        }
        self.added
            .iter()
            .fold(labels, |labels, (name, value)| labels.with(name, value))
    }
}
