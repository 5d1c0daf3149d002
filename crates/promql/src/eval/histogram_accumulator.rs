//! Sums and means of native histograms with compensated summation.
//!
//! Source: Prometheus, `aggregation` in `promql/engine.go`; `funcSumOverTime`, `funcAvgOverTime` in
//! `promql/functions.go`.
use model::{
    Histogram, KahanSum, ResetHint,
    histogram::{Bounds, IncompatibleBuckets, Reconciliation},
};

use crate::partial::HistogramSum;

/// A running sum or mean of histograms.
///
/// Like [`Mean`](super::mean::Mean), a mean is computed from the sum until that overflows.
#[derive(Clone, Debug)]
pub(crate) struct HistogramAccumulator {
    /// The sum, or the mean if `incremental`.
    value: Histogram<KahanSum>,
    count: f64,
    is_mean: bool,
    incremental: bool,
    /// Whether all histograms have the same bucket bounds.
    is_uniform: bool,
    /// Whether any histogram has the hint [`ResetHint::Reset`].
    has_reset: bool,
    /// Whether any histogram has the hint [`ResetHint::NotReset`].
    has_not_reset: bool,
}

impl HistogramAccumulator {
    /// Returns the sum, or with `is_mean` the mean, of a single histogram.
    pub(crate) fn new(first: &Histogram, is_mean: bool) -> Self {
        let mut accumulator = Self {
            value: first.to_kahan(),
            count: 1.0,
            is_mean,
            incremental: false,
            is_uniform: true,
            has_reset: false,
            has_not_reset: false,
        };
        accumulator.record_hint(first);
        accumulator
    }

    /// Returns the sum of `count` gauge histograms with the same bounds.
    pub(crate) const fn of_sum(value: Histogram<KahanSum>, count: f64) -> Self {
        Self {
            value,
            count,
            is_mean: false,
            incremental: false,
            is_uniform: true,
            has_reset: false,
            has_not_reset: false,
        }
    }

    /// Returns true if all histograms so far have these `bounds`.
    pub(crate) fn has_bounds(&self, bounds: &Bounds) -> bool {
        self.is_uniform && bounds.are_those_of(&self.value)
    }

    /// Adds a histogram.
    pub(crate) fn add(
        &mut self,
        histogram: &Histogram,
    ) -> Result<Reconciliation, IncompatibleBuckets> {
        self.record_hint(histogram);
        self.compare_bounds(histogram);
        self.count += 1.0;
        if !self.is_mean {
            return self.value.add(histogram);
        }
        let previous_count = self.count - 1.0;
        if !self.incremental {
            let mut next = self.value.clone();
            let reconciled = next.add(histogram)?;
            if !next.has_overflow() {
                self.value = next;
                return Ok(reconciled);
            }
            self.incremental = true;
            self.value.divide(previous_count);
        }
        self.value.multiply(previous_count / self.count);
        let mut part = histogram.clone();
        part.divide(self.count);
        self.value.add(&part)
    }

    /// Returns whether the histograms have contradicting reset hints.
    pub(crate) fn has_reset_collision(&self) -> bool {
        self.has_reset && self.has_not_reset
    }

    /// Returns the sum or mean of the histograms added so far, which may have empty buckets.
    pub(crate) fn get(&self) -> Histogram {
        if self.is_mean && !self.incremental {
            let count = self.count;
            self.value.map(|n| n.sum / count + n.compensation / count)
        } else {
            self.value.total()
        }
    }

    /// Returns true if the result does not depend on the order of the histograms.
    pub(crate) fn is_mergeable(&self) -> bool {
        self.is_uniform && !self.incremental && !self.value.has_overflow()
    }

    /// Returns the state, which must be mergeable, as that of `step`.
    pub(crate) fn state(&self, step: u32) -> HistogramSum {
        HistogramSum {
            step,
            sum: self.value.map(|n| n.sum),
            compensation: self.value.map(|n| n.compensation),
            count: self.count,
            has_reset: self.has_reset,
            has_not_reset: self.has_not_reset,
        }
    }

    /// Returns the sum or mean of no histograms, into which `state` can be merged.
    pub(crate) fn empty_like(state: &HistogramSum, is_mean: bool) -> Self {
        Self {
            count: 0.0,
            ..Self::new(&state.sum.map(|_| 0.0), is_mean)
        }
    }

    /// Adds the histograms of `state`. The result is valid only if it is mergeable.
    pub(crate) fn merge(&mut self, state: &HistogramSum) {
        self.compare_bounds(&state.sum);
        for part in [&state.sum, &state.compensation] {
            self.is_uniform &= self.value.add(part).is_ok();
        }
        self.count += state.count;
        self.has_reset |= state.has_reset;
        self.has_not_reset |= state.has_not_reset;
    }

    fn compare_bounds(&mut self, other: &Histogram) {
        let own = &self.value;
        self.is_uniform &= own.schema == other.schema
            && own.zero_threshold == other.zero_threshold
            && own.custom_values == other.custom_values;
    }

    fn record_hint(&mut self, histogram: &Histogram) {
        self.has_reset |= histogram.reset_hint == ResetHint::Reset;
        self.has_not_reset |= histogram.reset_hint == ResetHint::NotReset;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mean_is_finite_when_the_sum_overflows() {
        let huge = Histogram {
            count: f64::MAX,
            sum: 2.0,
            ..Histogram::default()
        };
        let mut mean = HistogramAccumulator::new(&huge, true);
        mean.add(&huge).unwrap();
        mean.add(&huge).unwrap();
        assert!((mean.get().count / f64::MAX - 1.0).abs() < 1e-12);
        assert!((mean.get().sum - 2.0).abs() < 1e-12);
    }
}
