//! Which samples are imported, and under which labels.
use anyhow::Context as _;
use model::{Labels, METRIC_NAME, Matcher, TimeRange, Timestamp};

use super::bounds::Bounds;
use crate::{
    api::Api,
    client::pair,
    migrate::spelling::{BOUND_LABELS, scraped_spelling},
    time::timestamp,
};

/// The matchers of one argument.
type Selector = Vec<Matcher>;

/// The flags that select and rename series.
#[derive(Debug, clap::Args)]
pub(super) struct Selection {
    /// Import only the series of this selector, which also sees external labels. May be repeated.
    #[arg(long = "match", value_name = "SELECTOR", value_parser = promql::parse_selector)]
    pub(super) selectors: Vec<Selector>,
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
    /// Leave le="1" and quantile="1" as they are. Otherwise they become "1.0" in the metrics for which Pleiades has that spelling, as scrapes of histograms and summaries do.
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

    pub(super) fn is_selected(&self, labels: &Labels) -> bool {
        self.selectors.is_empty()
            || self
                .selectors
                .iter()
                .any(|selector| Matcher::all_match(selector, labels))
    }

    /// Returns true if flags change the labels.
    pub(super) fn renames(&self) -> bool {
        !self.added.is_empty() || !self.dropped.is_empty()
    }

    fn without_dropped(&self, labels: &Labels) -> Labels {
        labels.filtered(|name| {
            name == METRIC_NAME || !self.dropped.iter().any(|dropped| dropped == name)
        })
    }
}

/// Gives series the labels under which they are stored.
pub(super) struct Naming<'a> {
    pub(super) selection: &'a Selection,
    pub(super) bounds: Bounds<'a>,
}

impl<'a> Naming<'a> {
    pub(super) fn new(selection: &'a Selection, api: &'a Api) -> Self {
        Self {
            selection,
            bounds: Bounds::new(api),
        }
    }

    pub(super) fn renamed(&self, original: &Labels) -> anyhow::Result<Labels> {
        let selection = self.selection;
        let added = selection.added.iter();
        let labels = added.fold(
            selection.without_dropped(original),
            |labels, (name, value)| labels.with(name, value),
        );
        if selection.keep_bounds {
            return Ok(labels);
        }
        self.bounds.respell(labels)
    }

    /// Returns what is equal in series that the user takes for recordings of one: `labels` without the dropped ones, in one spelling.
    pub(super) fn identity(&self, labels: &Labels) -> Labels {
        let kept = self.selection.without_dropped(labels);
        BOUND_LABELS.into_iter().fold(kept, |labels, name| {
            match scraped_spelling(labels.value(name)) {
                Some(scraped) => labels.with(name, &scraped),
                None => labels,
            }
        })
    }
}
