//! The accumulators of `stdvar` and `stddev`.
//!
//! They compute with twice the precision of a float, so that the rounded result does not depend on the order of the values, as it does
//! with Welford's algorithm in Prometheus.
use std::ops::{Add, Mul};

use super::{
    accumulator::{Accumulator, HistogramPolicy},
    mergeable::Mergeable,
};

/// The population variance, or its root.
#[derive(Clone)]
pub(super) struct Variance<const IS_ROOT: bool> {
    count: f64,
    /// The first value, or NaN if any value is not finite. Distances from it are small enough not to cancel each other out.
    origin: f64,
    distances: DoubleFloat,
    squares: DoubleFloat,
}

pub(super) type Stdvar = Variance<false>;
pub(super) type Stddev = Variance<true>;

impl<const IS_ROOT: bool> Accumulator for Variance<IS_ROOT> {
    const HISTOGRAMS: HistogramPolicy =
        HistogramPolicy::Ignore(if IS_ROOT { "stddev" } else { "stdvar" });
    const EMPTY: Self = Self {
        count: 0.0,
        origin: 0.0,
        distances: DoubleFloat::of(0.0),
        squares: DoubleFloat::of(0.0),
    };
    fn new(value: f64) -> Self {
        Self {
            count: 1.0,
            origin: if value.is_finite() { value } else { f64::NAN },
            ..Self::EMPTY
        }
    }
    fn add(&mut self, value: f64) {
        let distance = self.distance_to(value);
        self.count += 1.0;
        self.distances = self.distances + distance;
        self.squares = self.squares + distance * distance;
    }
    fn get(&self) -> f64 {
        if self.origin.is_nan() {
            return f64::NAN;
        }
        let squares = self.squares + self.distances * self.distances.divided_by(-self.count);
        let variance = squares.divided_by(self.count).0;
        // All values are finite, so NaN comes from an overflow.
        let variance = if variance.is_nan() {
            f64::INFINITY
        } else {
            variance
        };
        if IS_ROOT { variance.sqrt() } else { variance }
    }
}

impl<const IS_ROOT: bool> Variance<IS_ROOT> {
    /// Returns the exact distance from the origin to `value`.
    fn distance_to(&mut self, value: f64) -> DoubleFloat {
        if !value.is_finite() {
            self.origin = f64::NAN;
        }
        DoubleFloat::sum(value, -self.origin)
    }
}

impl<const IS_ROOT: bool> Mergeable for Variance<IS_ROOT> {
    const WIDTH: usize = 6;
    fn write(&self, state: &mut [f64]) {
        let (distances, squares) = (self.distances, self.squares);
        state.copy_from_slice(&[
            self.count,
            self.origin,
            distances.0,
            distances.1,
            squares.0,
            squares.1,
        ]);
    }
    fn read(state: &[f64]) -> Self {
        Self {
            count: state[0],
            origin: state[1],
            distances: DoubleFloat(state[2], state[3]),
            squares: DoubleFloat(state[4], state[5]),
        }
    }
    fn merge(&mut self, other: Self) {
        let shift = self.distance_to(other.origin);
        let shifted = other.distances + shift * DoubleFloat::of(other.count);
        self.count += other.count;
        self.distances = self.distances + shifted;
        self.squares = self.squares + other.squares + shift * (other.distances + shifted);
    }
}

/// A number as a rounded float and its rounding error.
///
/// Source: Dekker, "A floating-point technique for extending the available precision", 1971.
#[derive(Clone, Copy)]
struct DoubleFloat(f64, f64);

impl DoubleFloat {
    const fn of(value: f64) -> Self {
        Self(value, 0.0)
    }

    /// Returns the exact sum.
    fn sum(a: f64, b: f64) -> Self {
        let sum = a + b;
        let part_of_b = sum - a;
        Self(sum, (a - (sum - part_of_b)) + (b - part_of_b))
    }

    fn divided_by(self, divisor: f64) -> Self {
        let quotient = self.0 / divisor;
        let remainder = quotient.mul_add(-divisor, self.0) + self.1;
        Self::sum(quotient, remainder / divisor)
    }
}

impl Add for DoubleFloat {
    type Output = Self;
    fn add(self, other: Self) -> Self {
        let Self(sum, error) = Self::sum(self.0, other.0);
        Self::sum(sum, error + self.1 + other.1)
    }
}

impl Mul for DoubleFloat {
    type Output = Self;
    fn mul(self, other: Self) -> Self {
        let product = self.0 * other.0;
        let error = self.0.mul_add(other.0, -product);
        Self::sum(product, error + self.0 * other.1 + self.1 * other.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stdvar(values: &[f64]) -> Stdvar {
        let mut variance = Stdvar::new(values[0]);
        values[1..].iter().for_each(|value| variance.add(*value));
        variance
    }

    #[test]
    fn the_result_does_not_depend_on_how_the_values_are_divided() {
        for offset in [0.0, 1e9] {
            let values: Vec<f64> = (0..100).map(|i| offset + f64::from(i).sin()).collect();
            for middle in 1..values.len() {
                let mut merged = stdvar(&values[middle..]);
                merged.merge(stdvar(&values[..middle]));
                assert_eq!(merged.get(), stdvar(&values).get());
            }
        }
    }

    #[test]
    fn large_values_keep_their_precision_or_overflow() {
        assert_eq!(stdvar(&[1e15, 1e15 + 1.0, 1e15 + 2.0]).get(), 2.0 / 3.0);
        assert_eq!(stdvar(&[1e300; 3]).get().to_bits(), 0);
        assert_eq!(stdvar(&[1e300, 0.0]).get(), f64::INFINITY);
        assert!(stdvar(&[1.0, f64::INFINITY]).get().is_nan());
    }
}
