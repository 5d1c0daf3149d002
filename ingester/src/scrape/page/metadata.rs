//! The metric metadata on a page: type, help and unit.
use std::collections::BTreeMap;

use exposition::{Encoding, Entry, HistogramOptions, Item, Parser, SyntaxError, read_protobuf};
use model::Metadata;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::Page;
use crate::storage::metadata::MetricMetadata;

/// A hash of all metadata on a page, to notice changes without parsing it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct MetadataHash {
    /// The hash of the text that precedes samples.
    lines: u64,
    /// The hash of the entries that were added after the last text.
    entries: u64,
}

impl MetadataHash {
    /// Adds the text between two samples. It replaces the entries that were added since the last call: they are part of
    /// it.
    #[inline]
    pub(crate) fn add_lines(&mut self, text: &[u8]) {
        self.lines = xxh3_64_with_seed(text, self.lines);
        self.entries = 0;
    }

    /// Adds an entry.
    pub(crate) fn add_entry(&mut self, entry: &Entry<'_>) {
        let (tag, metric, text): (u64, &str, &str) = match entry {
            Entry::Series(_) | Entry::Comment(_) => return,
            Entry::Type { metric, kind } => (1, metric, kind.as_str()),
            Entry::Help { metric, help } => (2, metric, help),
            Entry::Unit { metric, unit } => (3, metric, unit),
        };
        let metric = xxh3_64_with_seed(metric.as_bytes(), self.entries ^ tag);
        self.entries = xxh3_64_with_seed(text.as_bytes(), metric);
    }
}

impl Page {
    /// Returns the metadata on the page, which must have been accepted, sorted by metric.
    pub(crate) fn metadata(&self) -> Vec<MetricMetadata> {
        let mut metrics = BTreeMap::new();
        match self.format {
            Encoding::Lines(format) => Parser::new(&self.bytes, format)
                .map_while(Result::ok)
                .for_each(|entry| add(&mut metrics, entry)),
            Encoding::Protobuf => {
                let add = |item: Item<'_>| {
                    if let Item::Metadata(entry) = item {
                        add(&mut metrics, entry);
                    }
                    Ok::<(), SyntaxError>(())
                };
                // The metadata before an error counts.
                let _ = read_protobuf(&self.bytes, HistogramOptions::default(), add);
            }
        }
        metrics.into_iter().collect()
    }
}

fn add(metrics: &mut BTreeMap<String, Metadata>, entry: Entry<'_>) {
    match entry {
        Entry::Type { metric, kind } => {
            metrics.entry(metric.into_owned()).or_default().metric_type = kind;
        }
        Entry::Help { metric, help } => {
            metrics.entry(metric.into_owned()).or_default().help = help.into_owned();
        }
        Entry::Unit { metric, unit } => {
            metrics.entry(metric.into_owned()).or_default().unit = unit.into_owned();
        }
        Entry::Series(_) | Entry::Comment(_) => {}
    }
}
