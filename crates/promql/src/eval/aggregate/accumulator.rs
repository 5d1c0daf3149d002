//! The accumulators of `sum`, `avg`, `count`, `group`, `min` and `max`.
//!
//! Source: `aggregation` in Prometheus, `promql/engine.go`.
use model::KahanSum;

use crate::eval::mean::Mean;

/// How an aggregation treats native histograms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HistogramPolicy {
    /// Ignores them and adds an annotation with the name of the aggregation.
    Ignore(&'static str),
    /// Treats them like any float.
    Count,
    /// Returns their sum.
    Sum,
    /// Returns their mean.
    Avg,
}

/// Aggregates the floats of one group at one step.
pub(super) trait Accumulator: Clone {
    const HISTOGRAMS: HistogramPolicy;
    /// Fills steps without a value. Its result is never used.
    const EMPTY: Self;
    /// Returns an accumulator of a single value.
    fn new(value: f64) -> Self;
    fn add(&mut self, value: f64);
    /// Returns the aggregated value.
    fn get(&self) -> f64;
}

#[derive(Clone)]
pub(super) struct Sum(pub(super) KahanSum);

impl Accumulator for Sum {
    const HISTOGRAMS: HistogramPolicy = HistogramPolicy::Sum;
    const EMPTY: Self = Self(KahanSum::of(0.0));
    fn new(value: f64) -> Self {
        Self(KahanSum::of(value))
    }
    fn add(&mut self, value: f64) {
        self.0 = self.0.plus(value);
    }
    fn get(&self) -> f64 {
        self.0.total()
    }
}

#[derive(Clone)]
pub(super) struct Avg(pub(super) Mean);

impl Accumulator for Avg {
    const HISTOGRAMS: HistogramPolicy = HistogramPolicy::Avg;
    const EMPTY: Self = Self(Mean::new(0.0));
    fn new(value: f64) -> Self {
        Self(Mean::new(value))
    }
    fn add(&mut self, value: f64) {
        self.0.add(value);
    }
    fn get(&self) -> f64 {
        self.0.get()
    }
}

#[derive(Clone)]
pub(super) struct Count(pub(super) u64);

impl Accumulator for Count {
    const HISTOGRAMS: HistogramPolicy = HistogramPolicy::Count;
    const EMPTY: Self = Self(0);
    fn new(_value: f64) -> Self {
        Self(1)
    }
    fn add(&mut self, _value: f64) {
        self.0 += 1;
    }
    fn get(&self) -> f64 {
        self.0 as f64
    }
}

#[derive(Clone)]
pub(super) struct Group;

impl Accumulator for Group {
    const HISTOGRAMS: HistogramPolicy = HistogramPolicy::Count;
    const EMPTY: Self = Self;
    fn new(_value: f64) -> Self {
        Self
    }
    fn add(&mut self, _value: f64) {}
    fn get(&self) -> f64 {
        1.0
    }
}

/// The minimum, which is NaN only if all values are. -0 is less than 0, so that the order of the values does not matter.
#[derive(Clone)]
pub(super) struct Min(f64);

impl Accumulator for Min {
    const HISTOGRAMS: HistogramPolicy = HistogramPolicy::Ignore("min");
    const EMPTY: Self = Self(f64::NAN);
    fn new(value: f64) -> Self {
        Self(value)
    }
    fn add(&mut self, value: f64) {
        if self.0 > value || (self.0 == value && value.is_sign_negative()) || self.0.is_nan() {
            self.0 = value;
        }
    }
    fn get(&self) -> f64 {
        self.0
    }
}

/// The maximum, which is NaN only if all values are.
#[derive(Clone)]
pub(super) struct Max(f64);

impl Accumulator for Max {
    const HISTOGRAMS: HistogramPolicy = HistogramPolicy::Ignore("max");
    const EMPTY: Self = Self(f64::NAN);
    fn new(value: f64) -> Self {
        Self(value)
    }
    fn add(&mut self, value: f64) {
        if self.0 < value || (self.0 == value && value.is_sign_positive()) || self.0.is_nan() {
            self.0 = value;
        }
    }
    fn get(&self) -> f64 {
        self.0
    }
}
