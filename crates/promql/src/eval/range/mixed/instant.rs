//! `irate` and `idelta` of windows with native histograms or start timestamps.
//!
//! Source: `instantValue` in Prometheus, `promql/functions.go`.
use std::sync::Arc;

use model::{ResetHint, Value};

use super::{PointValue, annotate_operation, points};
use crate::{
    annotations::{HistogramOperation, Note, Notes},
    eval::range::window::Window,
};

/// Returns the difference between the last two samples, as a per-second rate if `is_rate`.
pub(super) fn change(is_rate: bool, window: &Window<'_>, notes: &mut Notes) -> Option<Value> {
    let mut newest_first = points(window).rev();
    let (last, previous) = (newest_first.next()?, newest_first.next()?);
    let interval = (last.at - previous.at).as_millis();
    if interval == 0 {
        return None;
    }
    let seconds = interval as f64 / 1000.0;
    let is_restarted = is_rate && last.is_restarted_since(&previous);
    match (previous.value, last.value) {
        (PointValue::Float(a), PointValue::Float(b)) => {
            let is_reset = is_restarted || (is_rate && b < a);
            let change = if is_reset { b } else { b - a };
            Some(Value::Float(if is_rate {
                change / seconds
            } else {
                change
            }))
        }
        (PointValue::Histogram(a), PointValue::Histogram(b)) => {
            let are_gauges = [a, b].map(|h| h.reset_hint == ResetHint::Gauge);
            if is_rate && are_gauges != [false; 2] {
                notes.add(Note::HistogramNotCounter(window.metric()));
            }
            if !is_rate && are_gauges != [true; 2] {
                notes.add(Note::HistogramNotGauge(window.metric()));
            }
            let mut change = (**b).clone();
            let is_reset = is_restarted || (is_rate && b.is_reset_after(a));
            if !is_reset {
                let result = change.sub(a);
                annotate_operation(result, HistogramOperation::Subtraction, window, notes)?;
            }
            change.reset_hint = ResetHint::Gauge;
            change.compact(0);
            if is_rate {
                change.divide(seconds);
            }
            Some(Value::Histogram(Arc::new(change)))
        }
        _ => {
            notes.add(Note::MixedFloatsHistograms(window.metric()));
            None
        }
    }
}
