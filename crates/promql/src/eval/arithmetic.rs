//! Binary operators on floats.
use crate::ast::BinaryOp;

/// Returns the function of `op` between two scalars. Comparisons return 0 or 1.
///
/// Set operators and trim operators are not defined for scalars and return NaN.
pub(crate) fn scalar_operator(op: BinaryOp) -> fn(f64, f64) -> f64 {
    match op {
        BinaryOp::Add => |l, r| l + r,
        BinaryOp::Sub => |l, r| l - r,
        BinaryOp::Mul => |l, r| l * r,
        BinaryOp::Div => |l, r| l / r,
        BinaryOp::Mod => |l, r| l % r,
        BinaryOp::Pow => f64::powf,
        BinaryOp::Atan2 => f64::atan2,
        BinaryOp::Eq => |l, r| zero_or_one(l == r),
        BinaryOp::Ne => |l, r| zero_or_one(l != r),
        BinaryOp::Gt => |l, r| zero_or_one(l > r),
        BinaryOp::Lt => |l, r| zero_or_one(l < r),
        BinaryOp::Ge => |l, r| zero_or_one(l >= r),
        BinaryOp::Le => |l, r| zero_or_one(l <= r),
        BinaryOp::TrimUpper
        | BinaryOp::TrimLower
        | BinaryOp::And
        | BinaryOp::Or
        | BinaryOp::Unless => |_, _| f64::NAN,
    }
}

/// Returns the value of a comparison with the `bool` modifier.
pub(super) fn zero_or_one(condition: bool) -> f64 {
    f64::from(u8::from(condition))
}

/// Returns the greater of two floats as Go's `math.Max` does: infinity wins over NaN, NaN over all others.
pub(crate) fn max(a: f64, b: f64) -> f64 {
    if a == f64::INFINITY || b == f64::INFINITY {
        f64::INFINITY
    } else if a.is_nan() || b.is_nan() {
        f64::NAN
    } else {
        a.max(b)
    }
}

/// Returns the lesser of two floats as Go's `math.Min` does: minus infinity wins over NaN, NaN over all others.
pub(crate) fn min(a: f64, b: f64) -> f64 {
    -max(-a, -b)
}

/// Returns true if the relative difference of `a` and `b` is below `tolerance`, or if both are NaN.
///
/// Source: `Equal` in Prometheus, `util/almost/almost.go`.
pub(crate) fn almost_equal(a: f64, b: f64, tolerance: f64) -> bool {
    if a == b || (a.is_nan() && b.is_nan()) {
        return true;
    }
    let (sum, difference) = (a.abs() + b.abs(), (a - b).abs());
    if a == 0.0 || b == 0.0 || sum < f64::MIN_POSITIVE {
        return difference < tolerance * f64::MIN_POSITIVE;
    }
    difference / sum.min(f64::MAX) < tolerance
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nan_wins_over_all_but_infinity() {
        assert!(max(f64::NAN, 1.0).is_nan());
        assert_eq!(max(f64::NAN, f64::INFINITY), f64::INFINITY);
        assert!(min(1.0, f64::NAN).is_nan());
        assert_eq!(min(f64::NEG_INFINITY, f64::NAN), f64::NEG_INFINITY);
        assert_eq!((max(1.0, 2.0), min(1.0, 2.0)), (2.0, 1.0));
    }
}
