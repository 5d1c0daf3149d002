//! Quantiles of floats.
use std::cmp::Ordering;

/// Compares two floats; NaN is less than all others.
pub(crate) fn compare_nan_first(a: f64, b: f64) -> Ordering {
    match (a.is_nan(), b.is_nan()) {
        (false, false) => a.partial_cmp(&b).expect("neither float is NaN"),
        (a, b) => b.cmp(&a),
    }
}

/// Returns the `q`-quantile of `values`, interpolated between neighbors. Reorders `values`.
///
/// The result is NaN if `values` is empty or `q` is NaN, and infinite if `q` is below 0 or above 1.
pub(crate) fn quantile(q: f64, values: &mut [f64]) -> f64 {
    if values.is_empty() || q.is_nan() {
        return f64::NAN;
    }
    if q < 0.0 {
        return f64::NEG_INFINITY;
    }
    if q > 1.0 {
        return f64::INFINITY;
    }
    // The order of 0 and -0 must not depend on that of the input.
    let order = |a: &f64, b: &f64| compare_nan_first(*a, *b).then_with(|| a.total_cmp(b));
    let rank = q * (values.len() - 1) as f64;
    let (index, weight) = (rank.floor() as usize, rank - rank.floor());
    let (_, lower, greater) = if values.iter().any(|value| value.is_nan()) {
        values.select_nth_unstable_by(index, order)
    } else {
        values.select_nth_unstable_by(index, f64::total_cmp)
    };
    let upper = greater.iter().copied().min_by(order).unwrap_or(*lower);
    *lower * (1.0 - weight) + upper * weight
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_interpolated_between_neighbors() {
        let quantile_of_four = |q| quantile(q, &mut [3.0, 1.0, 2.0, 4.0]);
        assert_eq!([0.0, 0.5, 1.0].map(quantile_of_four), [1.0, 2.5, 4.0]);
    }

    #[test]
    fn quantiles_out_of_range_are_infinite() {
        assert_eq!(quantile(-0.1, &mut [1.0]), f64::NEG_INFINITY);
        assert_eq!(quantile(1.1, &mut [1.0]), f64::INFINITY);
    }

    #[test]
    fn nan_sorts_first() {
        assert!(quantile(0.0, &mut [1.0, f64::NAN]).is_nan());
        assert!(quantile(f64::NAN, &mut [1.0]).is_nan() && quantile(0.5, &mut []).is_nan());
    }
}
