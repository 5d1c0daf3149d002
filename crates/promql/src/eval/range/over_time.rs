//! `sum_over_time` and other functions that aggregate the values of a window.
use model::KahanSum;

use super::window::{Window, WindowFunction};
use crate::{
    error::EvalError,
    eval::{mean::Mean, quantile::quantile},
};

pub(crate) fn count(window: Window<'_>) -> Option<f64> {
    Some(window.n_floats() as f64)
}

pub(crate) fn present(_window: Window<'_>) -> Option<f64> {
    Some(1.0)
}

pub(crate) fn first(window: Window<'_>) -> Option<f64> {
    Some(window.first().value)
}

pub(crate) fn last(window: Window<'_>) -> Option<f64> {
    Some(window.last().value)
}

pub(crate) fn time_of_first(window: Window<'_>) -> Option<f64> {
    Some(window.first().at.as_seconds())
}

pub(crate) fn time_of_last(window: Window<'_>) -> Option<f64> {
    Some(window.last().at.as_seconds())
}

pub(crate) fn sum(window: Window<'_>) -> Option<f64> {
    Some(
        window
            .values()
            .fold(KahanSum::default(), KahanSum::plus)
            .total(),
    )
}

pub(crate) fn avg(window: Window<'_>) -> Option<f64> {
    let mut mean = Mean::new(window.first().value);
    window.values().skip(1).for_each(|value| mean.add(value));
    Some(mean.get())
}

/// Returns the population variance, by Welford's algorithm.
pub(crate) fn stdvar(window: Window<'_>) -> Option<f64> {
    let (mut mean, mut squares) = (KahanSum::default(), KahanSum::default());
    let mut count = 0.0;
    for value in window.values() {
        count += 1.0;
        let delta = value - mean.total();
        mean = mean.plus(delta / count);
        squares = squares.plus(delta * (value - mean.total()));
    }
    Some(squares.total() / count)
}

pub(crate) fn stddev(window: Window<'_>) -> Option<f64> {
    stdvar(window).map(f64::sqrt)
}

/// Returns the median absolute deviation from the median, or NaN if any value is NaN.
pub(crate) fn mad(window: Window<'_>) -> Option<f64> {
    if window.values().any(f64::is_nan) {
        return Some(f64::NAN);
    }
    let mut values: Vec<f64> = window.values().collect();
    let median = quantile(0.5, &mut values);
    values.iter_mut().for_each(|v| *v = (*v - median).abs());
    Some(quantile(0.5, &mut values))
}

/// `quantile_over_time`.
pub(super) struct Quantile<'a> {
    /// The parameter at each step.
    quantiles: &'a [f64],
    /// A buffer for the values of a window, reused between windows.
    values: Vec<f64>,
}

impl<'a> Quantile<'a> {
    pub(super) fn new(quantiles: &'a [f64]) -> Self {
        Self {
            quantiles,
            values: Vec::new(),
        }
    }
}

impl WindowFunction for Quantile<'_> {
    fn value(&mut self, window: Window<'_>) -> Result<Option<f64>, EvalError> {
        self.values.clear();
        self.values.extend(window.values());
        Ok(Some(quantile(
            self.quantiles[window.step],
            &mut self.values,
        )))
    }
}
