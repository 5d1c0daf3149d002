//! Arithmetic means with compensated summation.
use model::KahanSum;

/// A running mean.
///
/// It keeps the sum of the values until that overflows, and an incrementally updated mean from then on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Mean {
    /// The sum, or the mean if `incremental`.
    value: KahanSum,
    count: f64,
    incremental: bool,
}

impl Mean {
    /// Returns the mean of a single value.
    pub(crate) const fn new(value: f64) -> Self {
        Self {
            value: KahanSum::of(value),
            count: 1.0,
            incremental: false,
        }
    }

    /// Adds a value.
    pub(crate) fn add(&mut self, value: f64) {
        self.count += 1.0;
        if !self.incremental {
            let next = self.value.plus(value);
            if !next.sum.is_infinite() {
                self.value = next;
                return;
            }
            self.incremental = true;
            let previous_count = self.count - 1.0;
            self.value = self.value.map(|part| part / previous_count);
        }
        let weight = (self.count - 1.0) / self.count;
        let weighted = self.value.map(|part| weight * part);
        self.value = weighted.plus(value / self.count);
    }

    /// Adds `count` values with the finite sum `sum`.
    pub(crate) fn add_sum(&mut self, sum: KahanSum, count: f64) {
        let previous_count = self.count;
        self.count += count;
        if !self.incremental {
            let next = self.value.merged(sum);
            if !next.sum.is_infinite() {
                self.value = next;
                return;
            }
            self.incremental = true;
            self.value = self.value.map(|part| part / previous_count);
        }
        let weight = previous_count / self.count;
        let weighted = self.value.map(|part| weight * part);
        self.value = weighted.merged(sum.map(|part| part / self.count));
    }

    /// Returns the mean of `count` values with the sum `value`.
    pub(crate) const fn of_sum(value: KahanSum, count: f64) -> Self {
        Self {
            value,
            count,
            incremental: false,
        }
    }

    /// Returns the sum and the number of the values, provided that no sum of finite values has overflowed.
    pub(crate) const fn sum_and_count(self) -> (KahanSum, f64) {
        (self.value, self.count)
    }

    /// Returns the mean of the values added so far.
    pub(crate) fn get(self) -> f64 {
        if self.incremental {
            self.value.total()
        } else {
            self.value.sum / self.count + self.value.compensation / self.count
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mean_is_finite_when_the_sum_overflows() {
        let mut mean = Mean::new(f64::MAX);
        mean.add(f64::MAX);
        mean.add(f64::MAX);
        assert!((mean.get() / f64::MAX - 1.0).abs() < 1e-12);
        let mut mean = Mean::new(f64::MAX);
        mean.add_sum(KahanSum::of(1e299), 3.0);
        assert!((mean.get() / (f64::MAX / 4.0 + 1e299 / 4.0) - 1.0).abs() < 1e-12);
        let mut mean = Mean::new(1.0);
        mean.add(2.0);
        assert_eq!(mean.get(), 1.5);
    }
}
