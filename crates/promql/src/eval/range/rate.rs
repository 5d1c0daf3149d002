//! `rate`, `increase`, `delta`, `irate` and `idelta`.
use std::ops::Range;

use model::Sample;

use super::{
    resets::EventCounts,
    window::{Window, WindowFunction},
    windows::FloatWindows,
};
use crate::{error::EvalError, eval::column::Column};

/// The functions that extrapolate the change of a window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Extrapolation {
    /// The increase of a counter per second.
    Rate,
    /// The increase of a counter.
    Increase,
    /// The change of a gauge.
    Delta,
}

/// Extrapolates the change from the first to the last sample to the edges of the window.
///
/// Source: `extrapolatedRate` in Prometheus, `promql/functions.go`.
pub(super) struct ExtrapolatedRate {
    kind: Extrapolation,
    resets: EventCounts,
    /// The [factor](Intervals::factor) of the window at each step, which is reused for series with the same timestamps.
    factors: Vec<f64>,
}

/// The part of the extrapolation that depends on timestamps only. All durations are in seconds.
#[derive(Clone, Copy)]
pub(super) struct Intervals {
    /// The duration from the first to the last sample.
    sampled: f64,
    /// How far the change is extrapolated before the first sample.
    to_start: f64,
    /// How far the change is extrapolated after the last sample.
    to_end: f64,
    /// The width of the window.
    range: f64,
}

impl Intervals {
    /// Returns the intervals of the window from `start` to `end`, or `None` for fewer than two `floats`. All `floats` must lie in the window.
    #[inline(always)]
    pub(super) fn new(
        floats: &[Sample],
        n_omitted: usize,
        (start, end): (i64, i64),
    ) -> Option<Self> {
        let [first, .., last] = floats else {
            return None;
        };
        let (first, last) = (first.at.as_millis(), last.at.as_millis());
        let seconds = |from: i64, to: i64| to.wrapping_sub(from) as f64 / 1000.0;
        let sampled = seconds(first, last);
        let average_interval = sampled / (floats.len() + n_omitted - 1) as i64 as f64;
        Some(Self {
            sampled,
            to_start: reach(seconds(start, first), average_interval),
            to_end: reach(seconds(last, end), average_interval),
            range: seconds(start, end),
        })
    }

    /// Returns the result for a window that begins with the value `first`.
    #[inline(always)]
    fn extrapolate(self, kind: Extrapolation, first: f64, change: f64) -> f64 {
        change * self.bounded_factor(kind, first, change)
    }

    /// Returns the [factor](Self::factor) for a series that begins with the value `first`.
    #[inline(always)]
    pub(super) fn bounded_factor(mut self, kind: Extrapolation, first: f64, change: f64) -> f64 {
        // A counter is never negative, so the extrapolation must stop where its slope reaches zero.
        if may_reach_zero(kind, first, change) {
            self.to_start = self.to_start.min(self.sampled * (first / change));
        }
        self.factor(kind)
    }

    /// Returns the factor by which the change from the first to the last sample is multiplied.
    #[inline(always)]
    fn factor(self, kind: Extrapolation) -> f64 {
        let mut factor = 1.0;
        if self.sampled != 0.0 {
            factor = (self.sampled + self.to_start + self.to_end) / self.sampled;
        }
        if kind == Extrapolation::Rate {
            factor /= self.range;
        }
        factor
    }
}

/// Returns true if a counter that rises from `first` by `change` may reach zero when extrapolated backwards. The extrapolation spans less than
/// 1.1 times the sampled duration, so a counter with `first` above twice its `change` stays positive.
#[inline(always)]
fn may_reach_zero(kind: Extrapolation, first: f64, change: f64) -> bool {
    first <= 2.0 * change && change > 0.0 && first >= 0.0 && kind != Extrapolation::Delta
}

/// Returns how far a series with a sample every `interval` is extrapolated into the `gap` at an edge of the window.
///
/// If a sample is missing before the edge, the series is assumed to start or end half an interval away.
pub(super) fn reach(gap: f64, interval: f64) -> f64 {
    if gap >= interval * 1.1 {
        interval / 2.0
    } else {
        gap
    }
}

impl ExtrapolatedRate {
    pub(super) fn new(kind: Extrapolation) -> Self {
        Self {
            kind,
            resets: EventCounts::resets(),
            factors: Vec::new(),
        }
    }

    /// Returns the change from the first to the last sample, corrected for counter resets.
    #[inline]
    fn change(&self, window: &Window<'_>) -> f64 {
        let change = window.last().value - window.first().value;
        // Most windows have no resets, so their samples need not be read.
        if self.kind != Extrapolation::Delta && self.resets.in_window(window) > 0 {
            add_resets(change, window.floats)
        } else {
            change
        }
    }
}

/// Adds the value before each counter reset to `change`.
#[cold]
fn add_resets(mut change: f64, samples: &[Sample]) -> f64 {
    for pair in samples.windows(2) {
        if pair[1].value < pair[0].value {
            change += pair[0].value;
        }
    }
    change
}

/// Returns the result at `step` for a counter without resets that [may reach zero](may_reach_zero).
#[cold]
fn extrapolate_young(
    kind: Extrapolation,
    windows: &FloatWindows<'_>,
    step: usize,
    indexes: Range<usize>,
) -> Option<f64> {
    let (n_omitted, floats) = (
        windows.omitted.among(indexes.clone()),
        &windows.floats[indexes],
    );
    let (first, last) = (floats.first()?.value, floats.last()?.value);
    let intervals = Intervals::new(floats, n_omitted, windows.bounds(step))?;
    Some(intervals.extrapolate(kind, first, last - first))
}

impl WindowFunction for ExtrapolatedRate {
    fn start_series(&mut self, floats: &[Sample], same_windows: bool) {
        if !same_windows {
            self.factors.clear();
        }
        if self.kind != Extrapolation::Delta {
            self.resets.start_series(floats, same_windows);
        }
    }

    // Inlined because a window takes a few nanoseconds, of which a call would be a good part.
    #[inline(always)]
    fn value(&mut self, window: Window<'_>) -> Result<Option<f64>, EvalError> {
        let bounds = (window.start, window.end);
        let intervals = Intervals::new(window.floats, window.n_omitted, bounds);
        Ok(intervals.map(|i| i.extrapolate(self.kind, window.first().value, self.change(&window))))
    }

    fn column(&mut self, windows: &FloatWindows<'_>) -> Option<Column> {
        if !self.resets.is_empty() {
            return None;
        }
        let (kind, floats) = (self.kind, windows.floats);
        let steps = &windows.indexes.steps;
        if self.factors.is_empty() && !steps.is_empty() {
            let (mut start, end) = windows.bounds(steps.start);
            let (width, stride) = (end - start, windows.op.reference.stride(windows.grid.step));
            self.factors.extend(windows.iter().map(move |(_, indexes)| {
                let n_omitted = windows.omitted.among(indexes.clone());
                let bounds = (start, start.wrapping_add(width));
                start = start.wrapping_add(stride);
                let intervals = Intervals::new(&floats[indexes], n_omitted, bounds);
                intervals.map_or(0.0, |intervals| intervals.factor(kind))
            }));
        }
        let values = (windows.iter().zip(&self.factors)).map(|((step, indexes), factor)| {
            let [first, .., last] = &floats[indexes.clone()] else {
                return None;
            };
            let change = last.value - first.value;
            if may_reach_zero(kind, first.value, change) {
                return extrapolate_young(kind, windows, step, indexes);
            }
            Some(change * factor)
        });
        Some(Column::of_floats(windows.indexes.steps.clone(), values))
    }
}

/// `irate`: the per-second rate between the last two samples. After a reset, the counter started at zero.
pub(crate) fn irate(window: Window<'_>) -> Option<f64> {
    let [.., previous, last] = window.floats else {
        return None;
    };
    let change = if last.value < previous.value {
        last.value
    } else {
        last.value - previous.value
    };
    let interval = (last.at - previous.at).as_millis();
    (interval != 0).then(|| change / (interval as f64 / 1000.0))
}

/// `idelta`: the difference between the last two samples.
pub(crate) fn idelta(window: Window<'_>) -> Option<f64> {
    let [.., previous, last] = window.floats else {
        return None;
    };
    Some(last.value - previous.value)
}
