//! Samples, and series of samples.
use std::sync::Arc;

use crate::{Histogram, Labels, Omitted, Timestamp};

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
}

impl Series {
    /// Creates a series of floats.
    pub const fn from_samples(labels: Labels, samples: Vec<Sample>) -> Self {
        Self {
            labels,
            samples,
            histograms: Vec::new(),
            starts: Vec::new(),
            omitted: Vec::new(),
        }
    }

    /// Returns true if the series has no samples.
    pub const fn is_empty(&self) -> bool {
        self.samples.is_empty() && self.histograms.is_empty()
    }
}
