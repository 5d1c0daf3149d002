//! Range functions of windows that have native histograms or start timestamps.
//!
//! These windows are rare, so they are evaluated by simpler and slower code than windows of floats.
mod extended;
mod instant;
mod rate;
mod resets;
mod sum;

use std::sync::Arc;

use model::{
    Histogram, Timestamp, Value,
    histogram::{IncompatibleBuckets, Reconciliation},
};

pub(in crate::eval) use extended::interpolate_histograms;

use super::{
    rate::Extrapolation,
    window::{Window, WindowFunction},
};
use crate::{
    annotations::{HistogramOperation, Note, Notes},
    ast::Edges,
    error::EvalError,
};

/// How a range function evaluates windows with histograms or start timestamps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MixedFunction {
    /// Ignores histograms and adds an annotation if there are floats too.
    Ignored,
    /// `rate`, `increase`, `delta`
    Extrapolated(Extrapolation),
    /// `irate`
    InstantRate,
    /// `idelta`
    InstantDelta,
    /// `resets`
    Resets,
    /// `changes`
    Changes,
    /// `sum_over_time`
    Sum,
    /// `avg_over_time`
    Avg,
    /// `count_over_time`
    Count,
    /// `present_over_time`
    Present,
    /// `first_over_time`
    First,
    /// `last_over_time`
    Last,
    /// `ts_of_first_over_time`
    TimeOfFirst,
    /// `ts_of_last_over_time`
    TimeOfLast,
}

impl MixedFunction {
    /// Returns whether the function detects counter resets by start timestamps.
    pub(super) const fn uses_starts(self) -> bool {
        matches!(
            self,
            Self::Extrapolated(Extrapolation::Rate | Extrapolation::Increase)
                | Self::InstantRate
                | Self::Resets
        )
    }
}

/// Returns the value of a window. `of_floats` is the implementation of the function for floats.
pub(super) fn value(
    function: MixedFunction,
    edges: Edges,
    of_floats: &mut dyn WindowFunction,
    window: Window<'_>,
    notes: &mut Notes,
) -> Result<Option<Value>, EvalError> {
    let (has_floats, has_histograms) = (!window.floats.is_empty(), !window.histograms.is_empty());
    Ok(match function {
        MixedFunction::Ignored if !has_floats => None,
        MixedFunction::Ignored => {
            notes.add(Note::IgnoredInRange(window.metric()));
            of_floats.value(window)?.map(Value::Float)
        }
        MixedFunction::Extrapolated(_) | MixedFunction::Sum | MixedFunction::Avg
            if has_floats && has_histograms =>
        {
            notes.add(Note::MixedFloatsHistograms(window.metric()));
            None
        }
        MixedFunction::Extrapolated(kind) if edges == Edges::Plain => {
            rate::extrapolated(kind, &window, notes)
        }
        MixedFunction::Extrapolated(kind) if has_histograms => {
            let change = extended::change(kind, edges, &window, notes);
            change.map(|h| Value::Histogram(Arc::new(h)))
        }
        MixedFunction::Extrapolated(_) => of_floats.value(window)?.map(Value::Float),
        MixedFunction::InstantRate | MixedFunction::InstantDelta => {
            instant::change(function == MixedFunction::InstantRate, &window, notes)
        }
        MixedFunction::Resets => resets::resets(edges, &window),
        MixedFunction::Changes => resets::changes(edges, &window),
        MixedFunction::Sum | MixedFunction::Avg => {
            sum::accumulate(function == MixedFunction::Avg, &window, notes)
        }
        MixedFunction::Count => {
            let n_samples = window.floats.len() + window.histograms.len();
            Some(Value::Float(n_samples as f64))
        }
        MixedFunction::Present => Some(Value::Float(1.0)),
        MixedFunction::First => points(&window).next().map(|point| point.value()),
        MixedFunction::Last => points(&window).last().map(|point| point.value()),
        MixedFunction::TimeOfFirst => points(&window).next().map(|point| point.time()),
        MixedFunction::TimeOfLast => points(&window).last().map(|point| point.time()),
    })
}

/// A float or histogram sample of a window.
#[derive(Clone, Copy, Debug)]
struct Point<'a> {
    at: Timestamp,
    value: PointValue<'a>,
    /// The start timestamp in milliseconds, or zero if unknown.
    start: i64,
}

#[derive(Clone, Copy, Debug)]
enum PointValue<'a> {
    Float(f64),
    Histogram(&'a Arc<Histogram>),
}

impl Point<'_> {
    fn value(&self) -> Value {
        match self.value {
            PointValue::Float(value) => Value::Float(value),
            PointValue::Histogram(histogram) => Value::Histogram(Arc::clone(histogram)),
        }
    }

    /// Returns the timestamp in seconds.
    fn time(&self) -> Value {
        Value::Float(self.at.as_seconds())
    }

    /// Returns whether the counter was restarted since the previous sample, according to the start timestamps.
    ///
    /// Source: `isStartTimestampReset` in Prometheus, `promql/functions.go`.
    fn is_restarted_since(&self, previous: &Self) -> bool {
        let (previous_at, at) = (previous.at.as_millis(), self.at.as_millis());
        if self.start == 0 || self.start >= at || self.start < previous_at {
            return false;
        }
        // With delta temporality, each sample starts at the timestamp of its predecessor, which is a restart. It is
        // distinguished from a counter that starts at its first sample by the start timestamp of the predecessor.
        self.start > previous_at || (previous.start != 0 && previous.start < previous_at)
    }

    /// Returns whether the counter started before the previous sample, but not at the start of that sample.
    ///
    /// Source: `checkStartTimeOverlap` in Prometheus, `promql/functions.go`.
    fn overlaps(&self, previous: &Self) -> bool {
        self.start != 0 && self.start < previous.at.as_millis() && self.start != previous.start
    }
}

/// Returns the float and histogram samples of a window in order.
fn points<'a>(window: &Window<'a>) -> impl DoubleEndedIterator<Item = Point<'a>> {
    let starts = window.starts;
    let start = move |at: Timestamp| match starts.binary_search_by_key(&at, |s| s.at) {
        Ok(index) => starts[index].start.as_millis(),
        Err(_) => 0,
    };
    let floats = window.floats.iter();
    let floats = floats.map(|s| (s.at, PointValue::Float(s.value)));
    let histograms = window.histograms.iter();
    let histograms = histograms.map(|s| (s.at, PointValue::Histogram(&s.histogram)));
    let mut points: Vec<Point<'a>> = floats
        .chain(histograms)
        .map(|(at, value)| Point {
            at,
            value,
            start: start(at),
        })
        .collect();
    if !window.floats.is_empty() && !window.histograms.is_empty() {
        points.sort_by_key(|point| point.at);
    }
    points.into_iter()
}

/// Adds an annotation about the result of an operation on two histograms of a window.
///
/// Returns `None` if the operation failed, which leaves the window without a value.
fn annotate_operation(
    result: Result<Reconciliation, IncompatibleBuckets>,
    operation: HistogramOperation,
    window: &Window<'_>,
    notes: &mut Notes,
) -> Option<()> {
    let Ok(reconciled) = result else {
        notes.add(Note::MixedExponentialCustom(window.metric()));
        return None;
    };
    if reconciled.bounds_differ {
        notes.add(Note::BoundsReconciled(operation));
    }
    Some(())
}
