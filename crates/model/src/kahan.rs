//! Floating-point sums that compensate for rounding errors.
//!
//! Source: Prometheus, `util/kahansum/kahansum.go` (Neumaier's variant of KahanSum's summation).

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
    pub fn plus(self, value: f64) -> Self {
        let sum = self.sum + value;
        let compensation = if sum.is_infinite() {
            0.0
        } else if self.sum.abs() >= value.abs() {
            self.compensation + ((self.sum - sum) + value)
        } else {
            self.compensation + ((value - sum) + self.sum)
        };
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
