//! Combines several lines of a text page into one sample.
//!
//! The series of a classic histogram become a native histogram with custom buckets, and the value of an OpenMetrics
//! `_created` series becomes the start timestamp of the other series of its metric. Both need the labels of every series
//! concerned, so this is slower than a [`Parser`] alone.
//!
//! Source: `nhcbparse.go` and `StartTimestamp` of `openmetricsparse.go` in Prometheus, `model/textparse`.
use std::{collections::HashMap, sync::Arc};

use model::{
    BUCKET_LABEL, Labels, METRIC_NAME, MetricType, QUANTILE_LABEL, Timestamp,
    histogram::{ClassicError, ClassicHistogram},
};

use crate::{
    Entry, Exemplar, Format, HistogramOptions, Item, LabelsError, Parser, Sample, Series,
    SyntaxError, float, series_text::SeriesText,
};

const CREATED: &str = "_created";

/// Returns true if `page` may contain start timestamps.
fn has_created_series(page: &[u8], format: Format) -> bool {
    format == Format::OpenMetrics && memchr::memmem::find(page, CREATED.as_bytes()).is_some()
}

/// Passes the items of a text `page` to `visit`, up to its end or the first error.
///
/// Classic histograms are converted as `options` say. With `starts`, samples have start timestamps. Returns false
/// without calling `visit` if there is nothing to combine; the caller then uses a [`Parser`], which is faster.
///
/// # Errors
/// [`SyntaxError`] if the page is invalid, [`LabelsError`] if the labels of a series are, and any error of `visit`.
pub fn read_combined<E: From<SyntaxError> + From<LabelsError>>(
    page: &[u8],
    format: Format,
    options: HistogramOptions,
    starts: bool,
    visit: impl FnMut(Item<'_>) -> Result<(), E>,
) -> Result<bool, E> {
    let starts = starts && has_created_series(page, format);
    if !starts && !options.to_nhcb {
        return Ok(false);
    }
    let mut combiner = Combiner {
        options,
        starts: starts.then(|| start_timestamps(page)),
        family: String::new(),
        pending: None,
        text: SeriesText::default(),
        visit,
    };
    for entry in Parser::new(page, format) {
        match entry? {
            Entry::Series(series) => combiner.series(series)?,
            entry => {
                combiner.finish_histogram()?;
                if let Entry::Type { metric, .. } = &entry {
                    metric.as_ref().clone_into(&mut combiner.family);
                }
                (combiner.visit)(Item::Metadata(entry))?;
            }
        }
    }
    combiner.finish_histogram()?;
    Ok(true)
}

/// The start timestamps of a page by metric family and [`metric_labels`].
type StartTimestamps = HashMap<(String, Labels), Timestamp>;

/// Returns the start timestamps in the `_created` series of `page`, up to its first error.
fn start_timestamps(page: &[u8]) -> StartTimestamps {
    let mut starts = StartTimestamps::new();
    for entry in Parser::new(page, Format::OpenMetrics).map_while(Result::ok) {
        let Entry::Series(series) = entry else {
            continue;
        };
        if let Ok(labels) = series.labels()
            && is_cumulative(series.kind)
            && let Some(family) = labels.metric_name().strip_suffix(CREATED)
        {
            let start = Timestamp::from_millis((series.value * 1000.0) as i64);
            let key = (family.to_owned(), metric_labels(&labels));
            starts.entry(key).or_insert(start);
        }
    }
    starts
}

/// Returns true for the types that have start timestamps.
const fn is_cumulative(kind: MetricType) -> bool {
    matches!(
        kind,
        MetricType::Counter | MetricType::Histogram | MetricType::Summary
    )
}

/// Returns the labels that all series of a histogram or summary share.
fn metric_labels(labels: &Labels) -> Labels {
    let series_labels = [METRIC_NAME, BUCKET_LABEL, QUANTILE_LABEL];
    Labels::from_pairs(
        labels
            .iter()
            .filter(|(name, _)| !series_labels.contains(name)),
    )
}

/// Returns the name of a series without the suffix of a classic histogram.
fn histogram_name(name: &str) -> &str {
    let mut suffixes = ["_bucket", "_sum", "_count"].into_iter();
    let stripped = suffixes.find_map(|suffix| name.strip_suffix(suffix));
    stripped.unwrap_or(name)
}

/// A classic histogram whose series are still being read.
struct PendingHistogram<'p> {
    labels: Labels,
    empty_labels: Vec<String>,
    histogram: Result<ClassicHistogram, ClassicError>,
    exemplars: Vec<Exemplar<'p>>,
    timestamp: Option<Timestamp>,
    start: Option<Timestamp>,
}

/// The role of a series in a classic histogram.
enum HistogramPart {
    /// The cumulative count of a bucket with this upper bound.
    Bucket(f64),
    Count,
    Sum,
}

struct Combiner<'p, V> {
    options: HistogramOptions,
    /// `None` if the caller needs no start timestamps.
    starts: Option<StartTimestamps>,
    /// The metric name on the last `# TYPE` line.
    family: String,
    pending: Option<PendingHistogram<'p>>,
    text: SeriesText,
    visit: V,
}

impl<'p, E: From<SyntaxError> + From<LabelsError>, V: FnMut(Item<'_>) -> Result<(), E>>
    Combiner<'p, V>
{
    fn series(&mut self, series: Series<'p>) -> Result<(), E> {
        let converts = self.options.to_nhcb && series.kind == MetricType::Histogram;
        let may_have_start = self.starts.is_some() && is_cumulative(series.kind);
        if !converts && !may_have_start {
            self.finish_histogram()?;
            return self.sample(series, None);
        }
        let labels = series.labels()?;
        let name = labels.metric_name();
        if may_have_start && name.ends_with(CREATED) {
            return Ok(());
        }
        let metric = metric_labels(&labels);
        let starts = self
            .starts
            .as_ref()
            .filter(|_| name.starts_with(&self.family));
        let start = starts.and_then(|starts| {
            let key = (self.family.clone(), metric.clone());
            starts.get(&key).copied()
        });
        let part = if converts {
            self.histogram_part(&labels)
        } else {
            None
        };
        let continues = |pending: &PendingHistogram<'_>| {
            pending.labels == metric && histogram_name(name) == self.family
        };
        if !self.pending.as_ref().is_some_and(continues) {
            self.finish_histogram()?;
        }
        if let Some(part) = part {
            self.add_part(&series, metric, part, start);
            if !self.options.always_classic {
                return Ok(());
            }
        }
        self.sample(series, start)
    }

    /// Returns the role of the series with `labels` in a histogram of the current family, if it has one.
    fn histogram_part(&self, labels: &Labels) -> Option<HistogramPart> {
        match labels.metric_name().strip_prefix(self.family.as_str())? {
            "_bucket" => {
                let bound = float::parse(labels.get(BUCKET_LABEL)?.as_bytes()).ok()?;
                (!bound.is_nan()).then_some(HistogramPart::Bucket(bound))
            }
            "_count" => Some(HistogramPart::Count),
            "_sum" => Some(HistogramPart::Sum),
            _ => None,
        }
    }

    /// Adds `series` to the pending histogram, or starts one.
    fn add_part(
        &mut self,
        series: &Series<'p>,
        labels: Labels,
        part: HistogramPart,
        start: Option<Timestamp>,
    ) {
        let pending = self.pending.get_or_insert_with(|| PendingHistogram {
            labels,
            empty_labels: series.empty_labels(),
            histogram: Ok(ClassicHistogram::default()),
            exemplars: Vec::new(),
            timestamp: None,
            start,
        });
        pending.timestamp = series.timestamp;
        // As in Prometheus, native histograms only have exemplars with a timestamp.
        let exemplar = series.exemplar.filter(|e| e.timestamp.is_some());
        pending.exemplars.extend(exemplar);
        if let Ok(histogram) = &mut pending.histogram {
            let result = match part {
                HistogramPart::Bucket(bound) => histogram.set_bucket(bound, series.value),
                HistogramPart::Count => histogram.set_count(series.value),
                HistogramPart::Sum => {
                    histogram.set_sum(series.value);
                    Ok(())
                }
            };
            if let Err(error) = result {
                pending.histogram = Err(error);
            }
        }
    }

    /// Passes the pending histogram to `visit`. As in Prometheus, an invalid one is skipped.
    fn finish_histogram(&mut self) -> Result<(), E> {
        let Some(pending) = self.pending.take() else {
            return Ok(());
        };
        let native = pending.histogram.and_then(|classic| classic.to_native());
        let Some(native) = native.ok().filter(|native| native.check().is_ok()) else {
            return Ok(());
        };
        self.text.begin_metric();
        for (name, value) in pending.labels.iter() {
            self.text.label(name, value);
        }
        for name in &pending.empty_labels {
            self.text.label(name, "");
        }
        self.text.series(&self.family, "", None);
        let series = self.text.with_sample(native.sum, pending.timestamp);
        (self.visit)(Item::Sample(Sample {
            series,
            histogram: Some(Arc::new(native)),
            start: pending.start,
            exemplars: &pending.exemplars,
        }))
    }

    fn sample(&mut self, series: Series<'p>, start: Option<Timestamp>) -> Result<(), E> {
        let exemplar = series.exemplar;
        (self.visit)(Item::Sample(Sample {
            // The metadata before the series was already passed to `visit`.
            series: Series {
                before: &[],
                exemplar: None,
                ..series
            },
            histogram: None,
            start,
            exemplars: exemplar.as_slice(),
        }))
    }
}
