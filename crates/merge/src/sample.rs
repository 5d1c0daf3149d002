//! A sample with its histogram and start timestamp.
use std::{cmp::Ordering, sync::Arc};

use model::{
    Histogram, HistogramSample, Labels, Sample, Series, SeriesSlice, StartTimestamp, Timestamp,
    histogram::detect_resets,
};

/// A float or histogram sample.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct FullSample<'s> {
    /// The time and the value; for a histogram, its sum.
    pub(super) sample: Sample,
    histogram: Option<&'s Arc<Histogram>>,
    start: Option<Timestamp>,
}

impl<'s> FullSample<'s> {
    /// Returns a float sample.
    pub(super) const fn of(at: Timestamp, value: f64) -> Self {
        Self {
            sample: Sample { at, value },
            histogram: None,
            start: None,
        }
    }

    /// Returns the `i`th sample of `series`, whose values are `values`, with the time `at`.
    pub(super) fn of_slice(
        series: &'s SeriesSlice,
        values: &[f64],
        i: usize,
        at: Timestamp,
    ) -> Self {
        Self {
            sample: Sample {
                at,
                value: values[i],
            },
            histogram: series.histograms.get(i),
            start: series.starts.get(i).copied(),
        }
    }

    /// Returns all samples of `series`: first the floats, then the histograms.
    pub(super) fn all(series: &'s Series) -> impl Iterator<Item = Self> {
        let with = |sample: Sample, histogram| {
            let start = series.starts.binary_search_by_key(&sample.at, |s| s.at);
            Self {
                sample,
                histogram,
                start: start.ok().map(|start| series.starts[start].start),
            }
        };
        let numbers = series.samples.iter().map(move |s| with(*s, None));
        let histograms = series.histograms.iter().map(move |h| {
            let (at, value) = (h.at, h.histogram.sum);
            with(Sample { at, value }, Some(&h.histogram))
        });
        numbers.chain(histograms)
    }

    /// Appends the sample to `series`, whose samples are older.
    pub(super) fn push_to(self, series: &mut Series) {
        let Sample { at, value } = self.sample;
        match self.histogram {
            None => series.samples.push(Sample { at, value }),
            Some(histogram) => series.histograms.push(HistogramSample {
                at,
                histogram: Arc::clone(histogram),
            }),
        }
        if let Some(start) = self.start {
            series.starts.push(StartTimestamp { at, start });
        }
    }

    /// Compares samples of the same time. The order has no meaning, but does not depend on the order of replicas.
    pub(super) fn order(&self, other: &Self) -> Ordering {
        let bits = |full: &Self| (full.sample.value.to_bits(), full.start);
        let rest = || {
            if self == other {
                Ordering::Equal
            } else {
                format!("{:?}", self.histogram).cmp(&format!("{:?}", other.histogram))
            }
        };
        bits(self).cmp(&bits(other)).then_with(rest)
    }
}

/// Returns the series with `samples`, sorted by time. Of those with the same time, the first one counts.
pub(super) fn in_order(labels: Labels, mut samples: Vec<FullSample<'_>>) -> Series {
    samples.sort_by_key(|full| full.sample.at);
    samples.dedup_by_key(|full| full.sample.at);
    let mut series = Series::from_samples(labels, Vec::new());
    for full in samples {
        full.push_to(&mut series);
    }
    series
}

/// Removes all samples from `series`.
pub(super) fn clear(series: &mut Series) {
    series.samples.clear();
    series.histograms.clear();
    series.starts.clear();
    series.omitted.clear();
}

/// Detects the counter resets of a merged series: the hints of single replicas no longer apply.
pub(super) fn finish(series: &mut Series) {
    if !series.histograms.is_empty() {
        detect_resets(&mut series.histograms, &series.samples);
    }
}
