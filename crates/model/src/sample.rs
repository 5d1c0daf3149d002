//! Samples, and series of samples.
use std::{borrow::Cow, sync::Arc};

use crate::{Histogram, Labels, Omitted, TimeRange, Timestamp};

/// The staleness marker: the NaN that marks the end of a series.
///
/// Source: `StaleNaN` in Prometheus, `model/value/value.go`.
pub const STALE_NAN: f64 = f64::from_bits(0x7ff0_0000_0000_0002);

/// Returns true if `value` is the staleness marker. Any other NaN is an ordinary value.
pub fn is_stale_nan(value: f64) -> bool {
    value.to_bits() == STALE_NAN.to_bits()
}

/// The NaN that replaces a deleted sample in a row.
///
/// The series must remain present in the row, because absence would imply that it became stale. The marker is removed
/// before samples leave the ingester.
pub const DELETED_NAN: f64 = f64::from_bits(0x7ff0_0000_0000_0de1);

/// Returns true if `value` replaces a deleted sample.
pub fn is_deleted_nan(value: f64) -> bool {
    value.to_bits() == DELETED_NAN.to_bits()
}

/// A float with its timestamp.
#[derive(Clone, Copy, Debug)]
pub struct Sample {
    /// The timestamp.
    pub at: Timestamp,
    /// The value, bit for bit as it was scraped.
    pub value: f64,
}

impl PartialEq for Sample {
    /// Compares values bit for bit, so that NaN equals itself and 0 differs from -0.
    fn eq(&self, other: &Self) -> bool {
        self.at == other.at && self.value.to_bits() == other.value.to_bits()
    }
}

/// A histogram with its timestamp.
#[derive(Clone, Debug, PartialEq)]
pub struct HistogramSample {
    /// The timestamp.
    pub at: Timestamp,
    /// The histogram.
    pub histogram: Arc<Histogram>,
}

/// The start timestamp of a counter or histogram: the time since which it counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StartTimestamp {
    /// The timestamp of the sample.
    pub at: Timestamp,
    /// The start timestamp.
    pub start: Timestamp,
}

/// The samples that a thinned series lacks between two of its floats.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct OmittedSamples {
    /// The timestamp of the float before them.
    pub after: Timestamp,
    /// Their number and statistic.
    pub omitted: Omitted,
}

/// The value of a sample.
#[derive(Clone, Debug)]
pub enum Value {
    /// A float.
    Float(f64),
    /// A native histogram.
    Histogram(Arc<Histogram>),
}

impl PartialEq for Value {
    /// Compares floats bit for bit.
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Float(a), Self::Float(b)) => a.to_bits() == b.to_bits(),
            (Self::Histogram(a), Self::Histogram(b)) => a == b,
            _ => false,
        }
    }
}

/// The samples of a series.
#[derive(Clone, Debug, PartialEq)]
pub struct Series {
    /// The labels.
    pub labels: Labels,
    /// The floats, oldest first, at most one for each timestamp.
    pub samples: Vec<Sample>,
    /// The histograms, oldest first, at timestamps at which there is no other sample.
    pub histograms: Vec<HistogramSample>,
    /// The known start timestamps, oldest first.
    pub starts: Vec<StartTimestamp>,
    /// The samples that a read for [`Windows`](crate::Windows) has left out, oldest first.
    pub omitted: Vec<OmittedSamples>,
    /// Only a read that asks for it has this form: `samples` are the sums of histograms, and these are their other numbers.
    /// Staleness markers have none.
    pub columns: Option<Box<crate::histogram::HistogramColumns>>,
}

impl Series {
    /// Returns the number of floats and histograms.
    pub const fn n_samples(&self) -> usize {
        self.samples.len() + self.histograms.len()
    }

    /// Returns the floats and the sums of the histograms, sorted by time.
    pub fn values(&self) -> Cow<'_, [Sample]> {
        let mut all = Cow::from(&self.samples);
        if !self.histograms.is_empty() {
            all.to_mut()
                .extend(self.histograms.iter().map(|one| Sample {
                    at: one.at,
                    value: one.histogram.sum,
                }));
            all.to_mut().sort_by_key(|sample| sample.at);
        }
        all
    }

    /// Returns the times of the first and the last sample.
    pub fn range(&self) -> Option<TimeRange> {
        let values = self.values();
        TimeRange::new(values.first()?.at, values.last()?.at).ok()
    }

    /// Keeps the samples whose time `is_kept`.
    pub fn retain(&mut self, is_kept: impl Fn(Timestamp) -> bool) {
        self.samples.retain(|one| is_kept(one.at));
        self.histograms.retain(|one| is_kept(one.at));
        self.starts.retain(|one| is_kept(one.at));
    }

    /// Keeps the samples in `range`.
    pub fn crop(&mut self, range: TimeRange) {
        self.retain(|at| range.contains(at));
    }

    /// Appends a sample, whatever its time.
    pub fn push(&mut self, at: Timestamp, value: Value) {
        match value {
            Value::Float(value) => self.samples.push(Sample { at, value }),
            Value::Histogram(histogram) => self.histograms.push(HistogramSample { at, histogram }),
        }
    }

    /// Returns the floats, and then the histograms.
    pub fn points(&self) -> impl Iterator<Item = (Timestamp, Value)> {
        let natives = self
            .histograms
            .iter()
            .map(|one| (one.at, Value::Histogram(Arc::clone(&one.histogram))));
        self.samples
            .iter()
            .map(|one| (one.at, Value::Float(one.value)))
            .chain(natives)
    }

    /// Appends the samples of `other`, whatever their times.
    pub fn append(&mut self, other: Self) {
        self.samples.extend(other.samples);
        self.histograms.extend(other.histograms);
        self.starts.extend(other.starts);
    }

    /// Sorts the samples by time. Of several for one time, the first histogram stays, or else the first float.
    pub fn sort(&mut self) {
        fn by_time<T>(all: &mut Vec<T>, time: impl Fn(&T) -> Timestamp) {
            all.sort_by_key(&time);
            all.dedup_by_key(|one| time(one));
        }
        by_time(&mut self.samples, |one| one.at);
        by_time(&mut self.histograms, |one| one.at);
        by_time(&mut self.starts, |one| one.at);
        self.samples.retain(|float| {
            self.histograms
                .binary_search_by_key(&float.at, |one| one.at)
                .is_err()
        });
    }

    /// Creates a series of floats.
    pub const fn from_samples(labels: Labels, samples: Vec<Sample>) -> Self {
        Self {
            labels,
            samples,
            histograms: Vec::new(),
            starts: Vec::new(),
            omitted: Vec::new(),
            columns: None,
        }
    }

    /// Returns true if the series has no samples.
    pub const fn is_empty(&self) -> bool {
        self.samples.is_empty() && self.histograms.is_empty()
    }
}
