//! Drops metric names and makes sure that the label sets of a result are unique.
use std::hash::BuildHasher;

use foldhash::{HashSet, quality::FixedState};
use model::{Labels, METRIC_NAME};

use super::{
    EvalResult, Sink,
    column::{Column, EvalSeries},
    label_map::LabelMap,
};
use crate::error::EvalError;

/// Labels that describe the scraped metric and do not apply to values computed from it.
///
/// Source: `IsMetadataLabel` in Prometheus, `schema/labels.go`.
const METADATA_LABELS: [&str; 3] = [METRIC_NAME, "__type__", "__unit__"];

/// Returns whether `name` is the label of a metric's name, type or unit.
pub(crate) fn is_metadata_label(name: &str) -> bool {
    METADATA_LABELS.contains(&name)
}

/// Returns whether a series has a type or unit label.
pub(crate) fn has_type_or_unit(labels: &Labels) -> bool {
    let names = labels.iter().map(|(name, _)| name);
    // Names are sorted, and most begin with a lowercase letter, which follows the underscore.
    names
        .take_while(|name| name.bytes().next() <= Some(b'_'))
        .any(|name| METADATA_LABELS[1..].contains(&name))
}

/// Returns the labels without the metric's name, type and unit.
pub(crate) fn without_metadata(labels: &Labels) -> Labels {
    if has_type_or_unit(labels) {
        labels.filtered(|name| !is_metadata_label(name))
    } else {
        labels.without_metric_name()
    }
}

/// Rejects duplicate label sets.
///
/// Label sets are compared by a 64-bit hash, as in Prometheus.
#[derive(Debug, Default)]
pub(crate) struct UniqueLabels(HashSet<u64>);

impl UniqueLabels {
    /// Adds a label set.
    ///
    /// # Errors
    /// [`EvalError::DuplicateLabelset`] if it was added before.
    pub(crate) fn add(&mut self, labels: &Labels) -> EvalResult {
        if self.0.insert(FixedState::default().hash_one(labels)) {
            Ok(())
        } else {
            Err(EvalError::DuplicateLabelset)
        }
    }
}

/// Collects series and merges those with equal labels.
#[derive(Debug, Default)]
pub(crate) struct SeriesMerger {
    /// The [`EvalSeries::drop_name`] and the column of each series.
    series: LabelMap<(bool, Column)>,
}

impl SeriesMerger {
    /// Adds a series.
    ///
    /// # Errors
    /// [`EvalError::DuplicateLabelset`] if a series with the same labels has a value at the same step.
    pub(crate) fn add(&mut self, series: EvalSeries) -> EvalResult {
        let new = || (series.drop_name, Column::default());
        let (_, column) = self.series.get_or_insert_with(series.labels, new);
        column.merge(series.column)
    }

    /// Returns the size of all series in samples.
    pub(crate) fn size(&self) -> usize {
        self.series.values().map(|(_, column)| column.size()).sum()
    }

    /// Returns the merged series, in the order in which their labels were first added.
    pub(crate) fn into_series(self) -> impl Iterator<Item = EvalSeries> {
        let entries = self.series.into_entries(false);
        entries.map(|(labels, (drop_name, column))| EvalSeries {
            labels,
            drop_name,
            column,
        })
    }

    /// Sends the merged series to `sink`, in the order in which their labels were first added.
    pub(crate) fn send_to(self, sink: &mut Sink<'_>) -> EvalResult {
        self.into_series().try_for_each(sink)
    }
}

/// Drops the metric names of a stream of series.
///
/// If all series have the same metric name, their labels stay unique and each series is passed on at once. Otherwise
/// series may end up with equal labels, so they are collected and merged first.
pub(crate) struct NameRemover {
    one_name: bool,
    delayed: bool,
    sent: UniqueLabels,
    collected: SeriesMerger,
}

impl NameRemover {
    /// `one_name` states that all series have the same metric name. With `delayed`, names are only marked as dropped.
    pub(crate) fn new(one_name: bool, delayed: bool) -> Self {
        Self {
            one_name,
            delayed,
            sent: UniqueLabels::default(),
            collected: SeriesMerger::default(),
        }
    }

    /// Drops the name of a series, then sends the series to `sink` or collects it for [`Self::finish`].
    pub(crate) fn add(&mut self, mut series: EvalSeries, sink: &mut Sink<'_>) -> EvalResult {
        series.drop_name = true;
        if self.delayed {
            return sink(series);
        }
        let stays_unique = self.one_name && !has_type_or_unit(&series.labels);
        series.labels = without_metadata(&series.labels);
        if !stays_unique {
            return self.collected.add(series);
        }
        self.sent.add(&series.labels)?;
        sink(series)
    }

    /// Sends the collected series to `sink`.
    pub(crate) fn finish(mut self, sink: &mut Sink<'_>) -> EvalResult {
        for series in self.collected.into_series() {
            self.sent.add(&series.labels)?;
            sink(series)?;
        }
        Ok(())
    }
}
