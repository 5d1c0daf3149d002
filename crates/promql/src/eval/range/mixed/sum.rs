//! `sum_over_time` and `avg_over_time` of native histograms.
use std::sync::Arc;

use model::Value;

use crate::{
    annotations::{HistogramOperation, Note, Notes},
    eval::{histogram_accumulator::HistogramAccumulator, range::window::Window},
};

/// Returns the sum of the histograms in a window without floats, or their mean if `is_mean`.
pub(super) fn accumulate(is_mean: bool, window: &Window<'_>, notes: &mut Notes) -> Option<Value> {
    let (first, others) = window.histograms.split_first()?;
    let mut accumulator = HistogramAccumulator::new(&first.histogram, is_mean);
    let mut has_reconciled_bounds = false;
    for other in others {
        let Ok(reconciled) = accumulator.add(&other.histogram) else {
            notes.add(Note::MixedExponentialCustom(window.metric()));
            return None;
        };
        has_reconciled_bounds |= reconciled.bounds_differ;
    }
    let operation = HistogramOperation::Aggregation;
    if accumulator.has_reset_collision() {
        notes.add(Note::ResetCollision(operation));
    }
    if has_reconciled_bounds {
        notes.add(Note::BoundsReconciled(operation));
    }
    Some(Value::Histogram(Arc::new(accumulator.get())))
}
