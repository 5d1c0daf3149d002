//! `double_exponential_smoothing`.
use super::window::{Window, WindowFunction};
use crate::error::EvalError;

/// Smooths values by level and trend, with factors between 0 and 1 at each step.
///
/// Source: `funcDoubleExponentialSmoothing` in Prometheus, `promql/functions.go`.
pub(super) struct Smoothing<'a> {
    pub(super) level_factors: &'a [f64],
    pub(super) trend_factors: &'a [f64],
}

impl WindowFunction for Smoothing<'_> {
    fn value(&mut self, window: Window<'_>) -> Result<Option<f64>, EvalError> {
        let level_factor = check_factor("smoothing", "sf", self.level_factors[window.step])?;
        let trend_factor = check_factor("trend", "tf", self.trend_factors[window.step])?;
        let [first, second, ..] = window.floats else {
            return Ok(None);
        };
        let blend = |weight: f64, new: f64, old: f64| weight * new + (1.0 - weight) * old;
        let advance = |(level, trend): (f64, f64), value| {
            let next = blend(level_factor, value, level + trend);
            (next, blend(trend_factor, next - level, trend))
        };
        let initial = (first.value, second.value - first.value);
        let (level, _) = window.values().skip(1).fold(initial, advance);
        Ok(Some(level))
    }
}

fn check_factor(name: &'static str, short: &'static str, value: f64) -> Result<f64, EvalError> {
    // Like Prometheus, accept NaN.
    if value <= 0.0 || value >= 1.0 {
        Err(EvalError::Factor { name, short, value })
    } else {
        Ok(value)
    }
}
