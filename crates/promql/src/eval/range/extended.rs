//! Windows with the `anchored` or `smoothed` modifier, which have a value at each edge.
//!
//! ```text
//!      o      |   o      o     |     o        samples and the window
//!      L          o      o     R              anchored: L is the last sample at or before the start
//!             L   o      o     R              smoothed: L and R are interpolated
//! ```
//!
//! Source: `extendedRate` and `pickFirstSampleIndices` in Prometheus, `promql/functions.go`; `extendFloats`,
//! `promql/engine.go`.
use model::{Sample, Timestamp};

use super::{
    rate::Extrapolation,
    resets::EventCounts,
    window::{Window, WindowFunction},
};
use crate::error::EvalError;

/// The values at the edges of a window and the samples between them.
struct ExtendedWindow<'a> {
    left: f64,
    right: f64,
    inside: &'a [Sample],
    /// The time of the first sample that `left` is derived from, in milliseconds.
    first_at: i64,
}

impl<'a> ExtendedWindow<'a> {
    /// Returns the window from `start` to `end`. `samples` must include those just outside of it.
    ///
    /// Returns `None` if all samples are at or before `start`.
    fn new(
        samples: &'a [Sample],
        (start, end): (i64, i64),
        smoothed: bool,
        is_counter: bool,
    ) -> Option<Self> {
        let used = covering(samples, |s| s.at, (start, end), smoothed)?;
        let (first, last) = (used.first()?, used.last()?);
        let edge = |pair: Option<&[Sample; 2]>, time| {
            let [a, b] = *pair.filter(|_| smoothed)?;
            let is_between = a.at.as_millis() < time && time < b.at.as_millis();
            is_between.then(|| interpolate(a, b, time, is_counter))
        };
        let inside = usize::from(first.at.as_millis() <= start)
            ..used.len() - usize::from(last.at.as_millis() >= end);
        Some(Self {
            left: edge(used.first_chunk(), start).unwrap_or(first.value),
            right: edge(used.last_chunk(), end).unwrap_or(last.value),
            inside: &used[inside],
            first_at: first.at.as_millis(),
        })
    }
}

/// Trims `samples` to one at or before `start` and, if `smoothed`, to one at or after `end`.
///
/// Returns `None` if no sample remains after `start`.
pub(super) fn covering<S>(
    mut samples: &[S],
    at: impl Fn(&S) -> Timestamp,
    (start, end): (i64, i64),
    smoothed: bool,
) -> Option<&[S]> {
    if smoothed {
        let closing = samples.partition_point(|s| at(s).as_millis() < end);
        samples = samples.get(..=closing).unwrap_or(samples);
    }
    let n_before = samples.partition_point(|s| at(s).as_millis() <= start);
    (n_before < samples.len()).then(|| &samples[n_before.saturating_sub(1)..])
}

/// Returns the linearly interpolated value at `time`. If a counter was reset between the samples, it started at zero.
pub(in crate::eval) fn interpolate(a: Sample, b: Sample, time: i64, is_counter: bool) -> f64 {
    let from = if is_counter && b.value < a.value {
        0.0
    } else {
        a.value
    };
    let (a, interval) = (a.at.as_millis(), (b.at - a.at).as_millis());
    from + (b.value - from) * (time - a) as f64 / interval as f64
}

/// Returns the samples of an extended window, with one sample at each edge.
pub(in crate::eval) fn samples_with_edges(
    samples: &[Sample],
    (start, end): (i64, i64),
    smoothed: bool,
) -> Vec<Sample> {
    let Some(window) = ExtendedWindow::new(samples, (start, end), smoothed, false) else {
        return Vec::new();
    };
    let sample = |at, value| Sample {
        at: Timestamp::from_millis(at),
        value,
    };
    let mut result = vec![sample(start, window.left)];
    result.extend(window.inside);
    result.push(sample(end, window.right));
    result
}

/// `rate`, `increase` and `delta` of an extended window, which need no extrapolation.
pub(super) struct ExtendedRate {
    pub(super) kind: Extrapolation,
    pub(super) smoothed: bool,
}

impl WindowFunction for ExtendedRate {
    fn value(&mut self, window: Window<'_>) -> Result<Option<f64>, EvalError> {
        let is_counter = self.kind != Extrapolation::Delta;
        let range = (window.start, window.end);
        let extended = ExtendedWindow::new(window.floats, range, self.smoothed, is_counter);
        let Some(extended) = extended.filter(|w| !self.smoothed || w.first_at <= window.end) else {
            return Ok(None);
        };
        let mut change = extended.right - extended.left;
        if is_counter {
            let mut previous = extended.left;
            let values = extended.inside.iter().map(|s| s.value);
            for value in values.chain([extended.right]) {
                if value < previous {
                    change += previous;
                }
                previous = value;
            }
        }
        if self.kind == Extrapolation::Rate {
            change /= (window.end - window.start) as f64 / 1000.0;
        }
        Ok(Some(change))
    }
}

/// `resets` and `changes` of an anchored window, which starts with the last sample at or before its edge.
pub(super) struct AnchoredEvents(pub(super) EventCounts);

impl WindowFunction for AnchoredEvents {
    fn start_series(&mut self, floats: &[Sample], same_windows: bool) {
        self.0.start_series(floats, same_windows);
    }

    fn value(&mut self, window: Window<'_>) -> Result<Option<f64>, EvalError> {
        let is_before = |s: &Sample| s.at.as_millis() <= window.start;
        let n_before = window.floats.partition_point(is_before);
        if n_before == window.floats.len() {
            return Ok(None);
        }
        let n_skipped = n_before.saturating_sub(1);
        self.0.value(Window {
            floats: &window.floats[n_skipped..],
            first_index: window.first_index + n_skipped,
            ..window
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn samples(points: &[(i64, f64)]) -> Vec<Sample> {
        points
            .iter()
            .map(|(at, value)| Sample {
                at: Timestamp::from_millis(*at),
                value: *value,
            })
            .collect()
    }

    #[test]
    fn an_anchored_window_starts_with_the_last_value_before_it() {
        let all = samples(&[(0, 1.0), (10, 2.0), (20, 4.0)]);
        assert_eq!(
            samples_with_edges(&all, (15, 25), false),
            samples(&[(15, 2.0), (20, 4.0), (25, 4.0)])
        );
        assert_eq!(samples_with_edges(&all, (20, 30), false), []);
    }

    #[test]
    fn a_smoothed_window_has_interpolated_edges() {
        let all = samples(&[(0, 1.0), (10, 2.0), (20, 4.0)]);
        assert_eq!(
            samples_with_edges(&all, (5, 15), true),
            samples(&[(5, 1.5), (10, 2.0), (15, 3.0)])
        );
    }

    #[test]
    fn a_counter_that_was_reset_is_interpolated_from_zero() {
        let all = samples(&[(0, 5.0), (10, 2.0)]);
        assert_eq!(interpolate(all[0], all[1], 5, true), 1.0);
        assert_eq!(interpolate(all[0], all[1], 5, false), 3.5);
    }
}
