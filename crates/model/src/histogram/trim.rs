//! PromQL's trim operators `</` and `>/`, which remove the observations above or below a limit.
use super::{Bucket, Histogram};

/// Which observations [`Histogram::trimmed`] removes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trim {
    /// The observations above the limit: PromQL's `</`.
    Upper,
    /// The observations below the limit: PromQL's `>/`.
    Lower,
}

/// The assumed distribution of observations within a bucket.
#[derive(Clone, Copy)]
enum Spread {
    /// Uniform, in custom buckets.
    Linear,
    /// Uniform on a logarithmic scale, in exponential buckets of positive values.
    Positive,
    /// Uniform on a logarithmic scale, in exponential buckets of negative values.
    Negative,
}

impl Histogram {
    /// Returns the histogram without the observations on one side of `at`.
    ///
    /// The count of a bucket that contains `at` is interpolated. If observations are removed, the sum is estimated from
    /// the midpoints of the remaining buckets.
    #[must_use]
    pub fn trimmed(&self, at: f64, trim: Trim) -> Self {
        let mut trimmer = Trimmer {
            at,
            trim,
            count: 0.0,
            sum: 0.0,
            changed: false,
        };
        let custom = self.has_custom_buckets();
        let [above, below] = if custom {
            [Spread::Linear; 2]
        } else {
            [Spread::Positive, Spread::Negative]
        };
        let mut trimmed = self.clone();
        trimmed.positive = (self.positive.iter().zip(self.positive_buckets()))
            .map(|((index, _), bucket)| (index, trimmer.bucket(&bucket, above)))
            .collect();
        trimmed.negative = (self.negative.iter().zip(self.negative_buckets()))
            .map(|((index, _), bucket)| (index, trimmer.bucket(&bucket, below)))
            .collect();
        if self.zero_count > 0.0 {
            let is_filled = |counts: &[f64]| counts.iter().any(|n| *n != 0.0);
            let sides = [&self.negative, &self.positive].map(|side| is_filled(side.counts()));
            trimmed.zero_count = trimmer.zero(&self.zero_bucket(), sides);
        }
        if trimmer.changed {
            (trimmed.count, trimmed.sum) = (trimmer.count, trimmer.sum);
            trimmed.compact(0);
        }
        trimmed
    }
}

/// Trims bucket after bucket and adds up the rest.
struct Trimmer {
    at: f64,
    trim: Trim,
    /// The number of remaining observations.
    count: f64,
    /// The estimated sum of the remaining observations.
    sum: f64,
    changed: bool,
}

impl Trimmer {
    /// Returns the remaining count of `bucket`.
    fn bucket(&mut self, bucket: &Bucket, spread: Spread) -> f64 {
        if bucket.count == 0.0 {
            return bucket.count;
        }
        let (is_kept, is_split) = match self.trim {
            Trim::Upper => (bucket.upper <= self.at, bucket.lower < self.at),
            Trim::Lower => (bucket.lower >= self.at, bucket.upper > self.at),
        };
        let (rest, midpoint) = if is_kept {
            (bucket.count, midpoint(bucket.lower, bucket.upper, spread))
        } else if is_split {
            self.split(bucket, spread)
        } else {
            (0.0, 0.0)
        };
        self.add(bucket, rest, midpoint)
    }

    fn add(&mut self, bucket: &Bucket, rest: f64, midpoint: f64) -> f64 {
        self.count += rest;
        self.sum += midpoint * rest;
        self.changed |= rest != bucket.count;
        rest
    }

    /// Returns the remaining count of a bucket that contains the limit, and the midpoint of the remaining part.
    fn split(&self, bucket: &Bucket, spread: Spread) -> (f64, f64) {
        let (at, count) = (self.at, bucket.count);
        let below = || count * bucket.fraction_below(at, matches!(spread, Spread::Linear));
        let finite = |bound: f64| bound.is_finite().then_some(bound);
        match (self.trim, finite(bucket.lower), finite(bucket.upper)) {
            (Trim::Upper, Some(lower), Some(_)) => (below(), midpoint(lower, at, spread)),
            (Trim::Lower, Some(_), Some(upper)) => (count - below(), midpoint(at, upper, spread)),
            // The infinite part of a bucket holds all of its observations.
            (Trim::Upper, None, Some(..=0.0)) | (Trim::Lower, Some(_), None) => (count, at),
            // A lowest bucket with a positive bound is assumed to begin at zero.
            (Trim::Upper, None, Some(upper)) if at > 0.0 => (count * at / upper, at / 2.0),
            (Trim::Lower, None, Some(upper)) if at >= 0.0 => {
                (count * (1.0 - at / upper), (at + upper) / 2.0)
            }
            _ => (0.0, 0.0),
        }
    }

    /// Returns the remaining count of the zero bucket, which ends at zero on a side that has no other buckets.
    fn zero(&mut self, bucket: &Bucket, [negative, positive]: [bool; 2]) -> f64 {
        let at = self.at;
        let lower = if positive && !negative {
            0.0
        } else {
            bucket.lower
        };
        let upper = if negative && !positive {
            0.0
        } else {
            bucket.upper
        };
        let whole = (bucket.count, (lower + upper) / 2.0);
        let (rest, midpoint) = match self.trim {
            Trim::Upper if at <= lower => (0.0, 0.0),
            Trim::Upper if at >= upper => whole,
            Trim::Upper => (
                bucket.count * ((at - lower) / (upper - lower)),
                (lower + at) / 2.0,
            ),
            Trim::Lower if at <= lower => whole,
            Trim::Lower if at >= upper => (0.0, 0.0),
            Trim::Lower => (
                bucket.count * ((upper - at) / (upper - lower)),
                (at + upper) / 2.0,
            ),
        };
        self.add(bucket, rest, midpoint)
    }
}

/// Returns the midpoint of a bucket: the arithmetic or the geometric mean of its bounds.
fn midpoint(lower: f64, upper: f64, spread: Spread) -> f64 {
    match (lower.is_infinite(), upper.is_infinite()) {
        (true, true) => return 0.0,
        (true, false) if upper > 0.0 => return upper / 2.0,
        (true, false) => return upper,
        (false, true) => return lower,
        (false, false) => {}
    }
    let geometric = (lower * upper).abs().sqrt();
    match spread {
        Spread::Linear => (lower + upper) / 2.0,
        Spread::Positive => geometric,
        Spread::Negative => -geometric,
    }
}
