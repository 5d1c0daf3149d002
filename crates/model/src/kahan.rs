//! Floating-point sums that compensate for rounding errors.
//!
//! Source: Prometheus, `util/kahansum/kahansum.go` (Neumaier's variant of Kahan's summation).

/// A sum with its rounding error.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct KahanSum {
    /// The rounded sum.
    pub sum: f64,
    /// The accumulated rounding error, which [`Self::total`] adds.
    pub compensation: f64,
}

impl KahanSum {
    /// Creates a sum of one value.
    pub const fn of(value: f64) -> Self {
        Self {
            sum: value,
            compensation: 0.0,
        }
    }

    /// Returns the sum with `value` added.
    #[must_use]
    #[inline]
    pub fn plus(self, value: f64) -> Self {
        let sum = self.sum + value;
        // Without branches, the compiler can add the values of several steps at once.
        let (larger, smaller) = if self.sum.abs() >= value.abs() {
            (self.sum, value)
        } else {
            (value, self.sum)
        };
        let compensation = self.compensation + ((larger - sum) + smaller);
        let compensation = if sum.is_infinite() { 0.0 } else { compensation };
        Self { sum, compensation }
    }

    /// Returns the sum of both sums.
    #[must_use]
    pub fn merged(self, other: Self) -> Self {
        let compensation = self.compensation + other.compensation;
        Self {
            compensation,
            ..self
        }
        .plus(other.sum)
    }

    /// Applies a linear `f` to both parts.
    #[must_use]
    pub fn map(self, f: impl Fn(f64) -> f64) -> Self {
        Self {
            sum: f(self.sum),
            compensation: f(self.compensation),
        }
    }

    /// Returns the compensated sum.
    pub fn total(self) -> f64 {
        self.sum + self.compensation
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounding_errors_are_compensated() {
        let values = [1.0, 1e100, 1.0, -1e100];
        let sum = values.into_iter().fold(KahanSum::default(), KahanSum::plus);
        assert_eq!(sum.total(), 2.0);
    }
}
