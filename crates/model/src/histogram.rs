//! Native histograms.
//!
//! A [`Histogram`] counts observations in buckets whose bounds follow from a schema: powers of `2^(2^-schema)` for
//! the exponential schemas -4 to 8, or explicit upper bounds for [`CUSTOM_BUCKETS_SCHEMA`]. Observations near zero
//! fall into a separate zero bucket. All counts are floats, as in PromQL; the integer counts that clients expose are
//! exact up to 2^53. A histogram counts as an integer histogram if all of its counts are whole.
//!
//! ```text
//! negative.counts  zero_count  positive.counts        -[1]-[0]--|--zero--|--[0]-[1]--> value
//! ```
//!
//! # The canonical form
//! - [`Buckets`] have no empty spans, and there is a gap between two spans. Single buckets may be empty.
//! - With custom buckets the zero bucket and the negative buckets are empty, and the zero threshold is zero;
//!   with an exponential schema there are no custom values.
//! - A staleness marker is a histogram whose `sum` is [`crate::STALE_NAN`].
//!
//! [`Histogram::check`] validates a histogram from an untrusted source. Equality is bit for bit.
//!
//! Source: Prometheus, `model/histogram/float_histogram.go` and `generic.go`.
mod arithmetic;
mod bounds;
mod bucket;
mod buckets;
mod check;
mod classic;
mod columns;
mod count;
mod custom;
mod reset;
mod reset_hint;
mod text;
mod trim;
mod zero;

use std::sync::Arc;

pub use arithmetic::{IncompatibleBuckets, Reconciliation};
pub use bucket::Bucket;
pub use buckets::{Buckets, Span, SpansError};
pub use check::HistogramError;
pub use classic::{ClassicError, ClassicHistogram};
pub use columns::{Bounds, Field, HistogramColumns};
pub use count::Count;
pub use reset_hint::{detect_resets, reset_hint_after};
pub use trim::Trim;

use crate::{KahanSum, is_stale_nan};

/// The schema of histograms with custom buckets.
pub const CUSTOM_BUCKETS_SCHEMA: i32 = -53;

/// The exponential schemas. Each has twice the resolution of the one before.
pub const EXPONENTIAL_SCHEMAS: std::ops::RangeInclusive<i32> = -4..=8;

/// Whether a counter reset lies between a histogram and its predecessor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum ResetHint {
    /// Unknown: the two histograms must be compared.
    #[default]
    Unknown,
    /// The counter was reset.
    Reset,
    /// The counter was not reset.
    NotReset,
    /// The histogram is a gauge, which has no resets.
    Gauge,
}

/// A native histogram. `N` is [`f64`], or [`KahanSum`] in the sum of several histograms.
#[derive(Clone, Debug, Default)]
pub struct Histogram<N = f64> {
    /// Whether a counter reset precedes the histogram.
    pub reset_hint: ResetHint,
    /// One of [`EXPONENTIAL_SCHEMAS`], or [`CUSTOM_BUCKETS_SCHEMA`].
    pub schema: i32,
    /// The zero bucket contains the observations from `-zero_threshold` to `zero_threshold`, inclusive.
    pub zero_threshold: f64,
    /// The number of observations in the zero bucket.
    pub zero_count: N,
    /// The number of all observations.
    pub count: N,
    /// The sum of all observations.
    pub sum: N,
    /// The buckets of positive observations, or all custom buckets.
    pub positive: Buckets<N>,
    /// The buckets of negative observations. A higher index is further from zero.
    pub negative: Buckets<N>,
    /// The upper bounds of custom buckets, ascending. One more bucket extends to infinity.
    pub custom_values: Arc<[f64]>,
}

impl<N: Count> Histogram<N> {
    /// Returns true if the bucket bounds are listed in `custom_values`.
    pub const fn has_custom_buckets(&self) -> bool {
        self.schema == CUSTOM_BUCKETS_SCHEMA
    }

    /// Returns the histogram with `f` applied to all counts and the sum.
    #[must_use]
    pub fn map<M: Count>(&self, f: impl Fn(N) -> M) -> Histogram<M> {
        Histogram {
            reset_hint: self.reset_hint,
            schema: self.schema,
            zero_threshold: self.zero_threshold,
            zero_count: f(self.zero_count),
            count: f(self.count),
            sum: f(self.sum),
            positive: self.positive.map(&f),
            negative: self.negative.map(&f),
            custom_values: Arc::clone(&self.custom_values),
        }
    }

    /// Removes empty buckets, except for gaps of up to `max_empty` buckets between two filled ones.
    pub fn compact(&mut self, max_empty: u32) {
        self.positive.compact(max_empty);
        self.negative.compact(max_empty);
    }

    /// Merges buckets to reduce the resolution to `schema`. Does nothing unless that is a coarser exponential schema.
    pub fn reduce(&mut self, schema: i32) {
        if !self.has_custom_buckets() && schema != CUSTOM_BUCKETS_SCHEMA && schema < self.schema {
            self.positive = self.positive.reduced(self.schema, schema).collect();
            self.negative = self.negative.reduced(self.schema, schema).collect();
            self.schema = schema;
        }
    }

    /// Returns the size in bytes that Prometheus assumes when it counts a histogram towards the sample limit of a
    /// query.
    pub fn n_bytes(&self) -> usize {
        let side = |buckets: &Buckets<N>| 8 * (buckets.n_spans() + buckets.counts().len());
        168 + side(&self.positive) + side(&self.negative) + 8 * self.custom_values.len()
    }

    /// Returns true if a count, the sum or a bound is infinite.
    pub fn has_overflow(&self) -> bool {
        let counts = [&self.positive, &self.negative]
            .into_iter()
            .flat_map(Buckets::counts);
        [self.zero_count, self.count, self.sum]
            .iter()
            .chain(counts)
            .any(|n| n.value().is_infinite())
            || self.custom_values.iter().any(|v| v.is_infinite())
    }
}

impl Histogram {
    /// The [`Self::n_samples`] of a histogram without buckets.
    pub const MIN_SAMPLES: usize = 11;

    /// Returns the size in the unit of a query's sample limit: its bytes divided by the 16 bytes of a float sample.
    pub fn n_samples(&self) -> usize {
        (self.n_bytes() + 8) / 16
    }

    /// Returns true if the histogram is a staleness marker.
    pub fn is_stale(&self) -> bool {
        is_stale_nan(self.sum)
    }

    /// Returns true if the histograms are equal apart from their reset hints.
    ///
    /// Counts and sums are compared bit for bit; of bounds, 0 equals -0.
    pub fn eq_ignoring_hint(&self, other: &Self) -> bool {
        let bits = |n: [f64; 3]| n.map(f64::to_bits);
        self.schema == other.schema
            && bits([self.count, self.sum, self.zero_count])
                == bits([other.count, other.sum, other.zero_count])
            && (!self.has_custom_buckets() || self.custom_values == other.custom_values)
            && self.zero_threshold == other.zero_threshold
            && self.positive == other.positive
            && self.negative == other.negative
    }

    /// Returns the first summand of a compensated sum.
    pub fn to_kahan(&self) -> Histogram<KahanSum> {
        self.map(KahanSum::of)
    }
}

impl Histogram<KahanSum> {
    /// Returns the compensated sum.
    pub fn total(&self) -> Histogram {
        self.map(KahanSum::total)
    }
}

impl PartialEq for Histogram {
    /// Compares floats bit for bit, so that NaN equals itself and 0 differs from -0.
    fn eq(&self, other: &Self) -> bool {
        let bits = |values: &[f64]| values.iter().map(|v| v.to_bits()).collect::<Vec<_>>();
        self.reset_hint == other.reset_hint
            && self.zero_threshold.to_bits() == other.zero_threshold.to_bits()
            && bits(&self.custom_values) == bits(&other.custom_values)
            && self.eq_ignoring_hint(other)
    }
}

#[cfg(test)]
mod tests;
