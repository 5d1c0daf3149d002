//! `rate`, `increase` and `delta` of native histograms in windows with the `anchored` or `smoothed` modifier.
//!
//! Source: `extendedHistogramRate` in Prometheus, `promql/functions.go`.
use model::{
    Histogram, HistogramSample, ResetHint,
    histogram::{IncompatibleBuckets, Reconciliation},
};

use super::annotate_operation;
use crate::{
    annotations::{HistogramOperation, Note, Notes},
    ast::Edges,
    eval::range::{extended::covering, rate::Extrapolation, window::Window},
};

/// Returns the linearly interpolated histogram at `time`. If a counter was reset between the samples, it started empty.
pub(in crate::eval) fn interpolate_histograms(
    a: &HistogramSample,
    b: &HistogramSample,
    time: i64,
    is_counter: bool,
    notes: &mut Notes,
) -> Result<Histogram, IncompatibleBuckets> {
    let (at_a, at_b) = (a.at.as_millis(), b.at.as_millis());
    if time == at_a {
        return Ok((*a.histogram).clone());
    }
    let mut result = (*b.histogram).clone();
    if time == at_b {
        return Ok(result);
    }
    let fraction = (time - at_a) as f64 / (at_b - at_a) as f64;
    if is_counter && b.histogram.is_reset_after(&a.histogram) {
        result.multiply(fraction);
        return Ok(result);
    }
    let mut annotate = |reconciled: Reconciliation, operation| {
        if reconciled.bounds_differ {
            notes.add(Note::BoundsReconciled(operation));
        }
    };
    annotate(result.sub(&a.histogram)?, HistogramOperation::Subtraction);
    result.multiply(fraction);
    annotate(result.add(&a.histogram)?, HistogramOperation::Addition);
    Ok(result)
}

/// Returns the change between the edges of a window that has histograms only.
pub(super) fn change(
    kind: Extrapolation,
    edges: Edges,
    window: &Window<'_>,
    notes: &mut Notes,
) -> Option<Histogram> {
    let (is_counter, smoothed) = (kind != Extrapolation::Delta, edges == Edges::Smoothed);
    let (start, end) = (window.start, window.end);
    let used = covering(window.histograms, |s| s.at, (start, end), smoothed)
        .filter(|used| !smoothed || used[0].at.as_millis() <= end)?;
    check_kinds(used, is_counter, window, notes)?;
    let straddles = |[a, b]: &[HistogramSample; 2], time| {
        smoothed && a.at.as_millis() < time && time < b.at.as_millis()
    };
    let opening = used.first_chunk().filter(|pair| straddles(pair, start));
    let closing = used.last_chunk().filter(|pair| straddles(pair, end));
    let mut edge = |pair: Option<&[HistogramSample; 2]>, time, nearest: &Histogram| match pair {
        Some([a, b]) => interpolate_histograms(a, b, time, is_counter, notes).ok(),
        None => Some(nearest.clone()),
    };
    let left = edge(opening, start, &used.first()?.histogram)?;
    let right = edge(closing, end, &used.last()?.histogram)?;
    let are_gauges = [&left, &right].map(|h| h.reset_hint == ResetHint::Gauge);
    if !is_counter && are_gauges != [true; 2] {
        notes.add(Note::HistogramNotGauge(window.metric()));
    }
    let mut change = right.clone();
    let result = change.sub(&left);
    annotate_operation(result, HistogramOperation::Subtraction, window, notes)?;
    if is_counter {
        let (baseline, later) = match opening {
            // An interpolated left edge already accounts for a reset before the next sample.
            Some([a, b]) if b.histogram.is_reset_after(&a.histogram) => (&*b.histogram, &used[2..]),
            _ => (&left, &used[1..]),
        };
        if let [inside @ .., _] = later {
            // `right` takes the place of the last sample and has its reset hint.
            let histograms = inside.iter().map(|s| &*s.histogram).chain([&right]);
            if let Some(lost) = sum_before_resets(baseline, histograms, window, notes)? {
                let result = change.add(&lost);
                annotate_operation(result, HistogramOperation::Addition, window, notes)?;
            }
        }
    }
    if kind == Extrapolation::Rate {
        change.divide((window.end - window.start) as f64 / 1000.0);
    }
    change.reset_hint = ResetHint::Gauge;
    change.compact(0);
    Some(change)
}

/// Checks that all histograms have compatible buckets, and warns of gauges among counters.
fn check_kinds(
    samples: &[HistogramSample],
    is_counter: bool,
    window: &Window<'_>,
    notes: &mut Notes,
) -> Option<()> {
    let has_custom_buckets = samples[0].histogram.has_custom_buckets();
    for sample in samples {
        if sample.histogram.has_custom_buckets() != has_custom_buckets {
            notes.add(Note::MixedExponentialCustom(window.metric()));
            return None;
        }
        if is_counter && sample.histogram.reset_hint == ResetHint::Gauge {
            notes.add(Note::HistogramNotCounter(window.metric()));
        }
    }
    Some(())
}

/// Returns the sum of the histograms before each counter reset, or `Some(None)` if there was no reset.
///
/// Returns `None` if they cannot be added.
fn sum_before_resets<'h>(
    mut previous: &'h Histogram,
    histograms: impl Iterator<Item = &'h Histogram>,
    window: &Window<'_>,
    notes: &mut Notes,
) -> Option<Option<Histogram>> {
    let mut sum: Option<Histogram> = None;
    for histogram in histograms {
        if histogram.is_reset_after(previous) {
            match &mut sum {
                None => sum = Some(previous.clone()),
                Some(sum) => {
                    let result = sum.add(previous);
                    annotate_operation(result, HistogramOperation::Addition, window, notes)?;
                }
            }
        }
        previous = histogram;
    }
    Some(sum)
}
