//! `rate`, `increase`, `delta`, `irate` and `idelta`.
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
    /// The intervals of the window at each step, which are reused for series with the same timestamps.
    intervals: Vec<Option<Intervals>>,
}

/// The part of the extrapolation that depends on timestamps only. All durations are in seconds.
#[derive(Clone, Copy)]
struct Intervals {
    /// The duration from the first to the last sample.
    sampled: f64,
    /// How far the change is extrapolated before the first sample.
    to_start: f64,
    /// How far the change is extrapolated after the last sample.
    to_end: f64,
    /// The width of the window.
    range: f64,
    /// The factor to multiply the change with, unless the counter started within the window.
    factor: f64,
}

impl Intervals {
    /// Returns the intervals of the window from `start` to `end`, if it has two `floats` or more.
    #[inline(always)]
    fn new(
        kind: Extrapolation,
        floats: &[Sample],
        n_omitted: usize,
        (start, end): (i64, i64),
    ) -> Option<Self> {
        let [first, .., last] = floats else {
            return None;
        };
        let (first, last) = (first.at.as_millis(), last.at.as_millis());
        let seconds = |from: i64, to: i64| to.saturating_sub(from) as f64 / 1000.0;
        let sampled = seconds(first, last);
        let average_interval = sampled / (floats.len() + n_omitted - 1) as i64 as f64;
        let intervals = Self {
            sampled,
            to_start: reach(seconds(start, first), average_interval),
            to_end: reach(seconds(last, end), average_interval),
            range: seconds(start, end),
            factor: 0.0,
        };
        Some(Self {
            factor: intervals.factor(kind, intervals.to_start),
            ..intervals
        })
    }

    /// Returns the result for a window that begins with the value `first`.
    #[inline(always)]
    fn extrapolate(&self, kind: Extrapolation, first: f64, change: f64) -> f64 {
        let mut factor = self.factor;
        // A counter is never negative, so the extrapolation must stop where its slope reaches zero. That is usually
        // long before the window, which this comparison detects without a division.
        let starts_before = self.sampled * first > self.to_start * change * 1.001;
        if !starts_before && kind != Extrapolation::Delta && change > 0.0 && first >= 0.0 {
            let to_zero = self.sampled * (first / change);
            if to_zero < self.to_start {
                factor = self.factor(kind, to_zero);
            }
        }
        change * factor
    }

    /// Returns the factor for an extrapolation by `to_start` seconds before the first sample.
    fn factor(&self, kind: Extrapolation, to_start: f64) -> f64 {
        let mut factor = 1.0;
        if self.sampled != 0.0 {
            factor = (self.sampled + to_start + self.to_end) / self.sampled;
        }
        if kind == Extrapolation::Rate {
            factor /= self.range;
        }
        factor
    }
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
            intervals: Vec::new(),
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

impl WindowFunction for ExtrapolatedRate {
    fn start_series(&mut self, floats: &[Sample], same_windows: bool) {
        if !same_windows {
            self.intervals.clear();
        }
        if self.kind != Extrapolation::Delta {
            self.resets.start_series(floats, same_windows);
        }
    }

    // Inlined because a window takes a few nanoseconds, of which a call would be a good part.
    #[inline(always)]
    fn value(&mut self, window: Window<'_>) -> Result<Option<f64>, EvalError> {
        let bounds = (window.start, window.end);
        let intervals = Intervals::new(self.kind, window.floats, window.n_omitted, bounds);
        Ok(intervals.map(|i| i.extrapolate(self.kind, window.first().value, self.change(&window))))
    }

    fn column(&mut self, windows: &FloatWindows<'_>) -> Option<Column> {
        if !self.resets.is_empty() {
            return None;
        }
        let (kind, floats) = (self.kind, windows.floats);
        if self.intervals.is_empty() {
            self.intervals.extend(windows.iter().map(|(step, indexes)| {
                let bounds = windows.op.window(windows.grid.time(step));
                let n_omitted = windows.omitted.among(indexes.clone());
                Intervals::new(kind, &floats[indexes], n_omitted, bounds)
            }));
        }
        let values = (windows.iter().zip(&self.intervals)).map(|((_, indexes), intervals)| {
            let intervals = intervals.as_ref()?;
            let (first, last) = (floats[indexes.start].value, floats[indexes.end - 1].value);
            Some(intervals.extrapolate(kind, first, last - first))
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
