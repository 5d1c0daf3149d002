//! Functions of a native histogram.
//!
//! Source: Prometheus, `promql/functions.go` and `promql/quantile.go`.
use model::{Histogram, KahanSum, histogram::Bucket};

use super::classic::undefined_quantile;
use crate::annotations::Note;

pub(crate) fn count(histogram: &Histogram) -> f64 {
    histogram.count
}

pub(crate) fn sum(histogram: &Histogram) -> f64 {
    histogram.sum
}

pub(crate) fn avg(histogram: &Histogram) -> f64 {
    histogram.sum / histogram.count
}

pub(crate) fn stddev(histogram: &Histogram) -> f64 {
    stdvar(histogram).sqrt()
}

/// Returns the estimated variance of the observations, as if each were in the middle of its bucket.
///
/// That is the geometric mean of the bounds, or the arithmetic mean in custom buckets.
pub(crate) fn stdvar(histogram: &Histogram) -> f64 {
    let mean = avg(histogram);
    let mut squares = KahanSum::default();
    for bucket in histogram.buckets().filter(|b| b.count != 0.0) {
        let middle = if histogram.has_custom_buckets() {
            (bucket.upper + bucket.lower) / 2.0
        } else if includes_zero(&bucket) {
            0.0
        } else {
            let middle = (bucket.upper * bucket.lower).sqrt();
            if bucket.upper < 0.0 { -middle } else { middle }
        };
        let delta = middle - mean;
        squares = squares.plus(bucket.count * delta * delta);
    }
    squares.total() / histogram.count
}

fn includes_zero(bucket: &Bucket) -> bool {
    bucket.lower <= 0.0 && bucket.upper >= 0.0
}

/// Moves the bounds of the zero bucket to zero on a side that has no other buckets.
fn narrow_zero_bucket(histogram: &Histogram, bucket: &mut Bucket) {
    match (histogram.negative.is_empty(), histogram.positive.is_empty()) {
        (true, false) => bucket.lower = 0.0,
        (false, true) => bucket.upper = 0.0,
        _ => {}
    }
}

/// Returns the `q`-quantile, with an annotation about `metric` if there are observations of NaN.
///
/// Within a bucket, values are interpolated on a logarithmic scale, or linearly in custom buckets and the zero bucket.
pub(super) fn quantile(q: f64, histogram: &Histogram, metric: &str) -> (f64, Option<Note>) {
    let (total, has_nan) = (histogram.count, histogram.sum.is_nan());
    if total == 0.0 || !(0.0..=1.0).contains(&q) {
        return (undefined_quantile(q), None);
    }
    // Observations of NaN are in no bucket, so the rank cannot be counted from the highest bucket downwards.
    let from_top = q >= 0.5 && !has_nan;
    let rank = total * if from_top { 1.0 - q } else { q };
    let buckets: &mut dyn Iterator<Item = Bucket> = if from_top {
        &mut histogram.buckets_rev()
    } else {
        &mut histogram.buckets()
    };
    let (bucket, n_passed) = advance_to(rank, buckets);
    let (n_inside, n_passed) = (
        bucket.as_ref().map_or(0.0, |b| b.count),
        n_passed.min(total),
    );
    let n_below = if from_top {
        n_passed - rank
    } else {
        rank - (n_passed - n_inside)
    };
    let share = n_below / n_inside;
    let blend = |from: f64, to: f64, share: f64| from + (to - from) * share;
    let geometric =
        |from: f64, to: f64, share| blend(from.abs().log2(), to.abs().log2(), share).exp2();
    let value = match bucket.map_or(Spread::Linear(0.0, 0.0), |b| Spread::of(b, histogram)) {
        Spread::Point(bound) => return (bound, None),
        _ if n_passed < rank && has_nan => {
            return (f64::NAN, Some(Note::QuantileNan(metric.to_owned())));
        }
        Spread::Linear(_, upper) | Spread::Logarithmic(_, upper) if n_passed < rank => upper,
        Spread::Linear(lower, upper) => blend(lower, upper, share),
        Spread::Logarithmic(lower, upper) if lower > 0.0 => geometric(lower, upper, share),
        Spread::Logarithmic(lower, upper) => -geometric(upper, lower, 1.0 - share),
    };
    let is_skewed = has_nan && buckets.fold(n_passed, |n, bucket| n + bucket.count) < total;
    let note = is_skewed.then(|| Note::QuantileSkewed(metric.to_owned()));
    (value, note)
}

/// Consumes buckets until they hold `rank` observations. Returns the last one that is not empty, and the count of all.
fn advance_to(rank: f64, buckets: &mut dyn Iterator<Item = Bucket>) -> (Option<Bucket>, f64) {
    let mut reached = (None, 0.0);
    for bucket in buckets.filter(|b| b.count != 0.0) {
        reached = (Some(bucket), reached.1 + bucket.count);
        if reached.1 >= rank {
            break;
        }
    }
    reached
}

/// The assumed distribution of the observations in a bucket: at one value, or between a lower and an upper bound.
enum Spread {
    Point(f64),
    Linear(f64, f64),
    Logarithmic(f64, f64),
}

impl Spread {
    fn of(mut bucket: Bucket, histogram: &Histogram) -> Self {
        match (histogram.has_custom_buckets(), bucket.lower, bucket.upper) {
            (true, f64::NEG_INFINITY, upper @ ..=0.0) => Self::Point(upper),
            (true, f64::NEG_INFINITY, upper) => Self::Linear(0.0, upper),
            (true, lower, f64::INFINITY) => Self::Point(lower),
            (false, ..0.0, upper) if upper > 0.0 => {
                narrow_zero_bucket(histogram, &mut bucket);
                Self::Linear(bucket.lower, bucket.upper)
            }
            (false, lower, upper) if !includes_zero(&bucket) => Self::Logarithmic(lower, upper),
            (_, lower, upper) => Self::Linear(lower, upper),
        }
    }
}

/// Returns the fraction of observations between `lower` and `upper`, with an annotation about `metric` if there are
/// observations of NaN.
pub(super) fn fraction(
    lower: f64,
    upper: f64,
    histogram: &Histogram,
    metric: &str,
) -> (f64, Option<Note>) {
    if histogram.count == 0.0 || lower.is_nan() || upper.is_nan() {
        return (f64::NAN, None);
    }
    if lower >= upper {
        return (0.0, None);
    }
    let (mut note, mut total) = (None, histogram.count);
    if histogram.sum.is_nan() {
        total = histogram.buckets().map(|bucket| bucket.count).sum();
        if total < histogram.count {
            note = Some(Note::FractionNan(metric.to_owned()));
        }
    }
    let count_below = |value: f64| {
        let count = count_below(value, histogram).unwrap_or(total);
        if count > total { total } else { count }
    };
    let count = count_below(upper) - count_below(lower);
    (count / histogram.count, note)
}

/// Returns the estimated number of observations below `value`, or `None` if `value` is above all buckets.
fn count_below(value: f64, histogram: &Histogram) -> Option<f64> {
    let is_custom = histogram.has_custom_buckets();
    let mut count = 0.0;
    for mut bucket in histogram.buckets() {
        let is_zero_bucket = includes_zero(&bucket);
        if is_zero_bucket {
            narrow_zero_bucket(histogram, &mut bucket);
        }
        if bucket.lower >= value {
            return Some(count);
        }
        if bucket.upper > value {
            let is_linear = is_custom || is_zero_bucket;
            // A bucket without a lower bound cannot be interpolated linearly.
            return Some(if is_linear && bucket.lower == f64::NEG_INFINITY {
                bucket.count
            } else {
                count + bucket.count * bucket.fraction_below(value, is_linear)
            });
        }
        count += bucket.count;
    }
    None
}

#[cfg(test)]
mod tests {
    use model::histogram::Buckets;

    use super::*;

    fn histogram(counts: &[f64]) -> Histogram {
        Histogram {
            count: counts.iter().sum(),
            sum: 10.0,
            positive: Buckets::from_first(1, counts.to_vec()),
            ..Histogram::default()
        }
    }

    #[test]
    fn values_are_interpolated_on_a_logarithmic_scale() {
        let h = histogram(&[2.0, 2.0]);
        assert!((quantile(0.25, &h, "").0 - 2f64.sqrt()).abs() < 1e-12);
        assert!((quantile(0.75, &h, "").0 - 8f64.sqrt()).abs() < 1e-12);
        assert_eq!(quantile(1.0, &h, "").0, 4.0);
        assert_eq!(quantile(2.0, &h, "").0, f64::INFINITY);
        assert!((fraction(1.0, 2f64.sqrt(), &h, "").0 - 0.25).abs() < 1e-12);
        assert_eq!(fraction(0.0, f64::INFINITY, &h, "").0, 1.0);
    }

    #[test]
    fn observations_of_nan_are_annotated() {
        let mut h = histogram(&[2.0, 2.0]);
        (h.count, h.sum) = (8.0, f64::NAN);
        assert_eq!(
            quantile(0.25, &h, "x"),
            (2.0, Some(Note::QuantileSkewed("x".into())))
        );
        let (value, note) = quantile(0.9, &h, "x");
        assert!(value.is_nan() && note == Some(Note::QuantileNan("x".into())));
        assert_eq!(
            fraction(0.0, 8.0, &h, "x"),
            (0.5, Some(Note::FractionNan("x".into())))
        );
    }
}
