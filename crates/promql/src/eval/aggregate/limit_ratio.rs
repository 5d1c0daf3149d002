//! `limit_ratio`: a pseudo-random sample of the series, which always selects the same ones.
use model::Labels;

use crate::{
    annotations::Note,
    error::EvalError,
    eval::{EvalResult, Evaluator, Sink, grid::Grid, step_set::StepSet},
    plan::tree::{AggregateCall, Param},
};

impl Evaluator<'_> {
    /// Evaluates `limit_ratio`.
    pub(super) fn limit_ratio(
        &self,
        call: &AggregateCall,
        param: &Param,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let ratios = self.param(param, grid)?;
        if ratios.0.iter().all(|ratio| *ratio == 0.0) {
            return Ok(());
        }
        if ratios.has_nan() {
            return Err(EvalError::RatioNan);
        }
        if ratios.max() > 1.0 {
            self.annotate(Note::InvalidRatio(ratios.max(), 1.0), &param.span);
        }
        if ratios.min() < -1.0 {
            self.annotate(Note::InvalidRatio(ratios.min(), -1.0), &param.span);
        }
        self.filter(&call.arg, grid, sink, &mut |labels, column| {
            let offset = prometheus_hash(labels) as f64 / u64::MAX as f64;
            let mut selected = StepSet::default();
            column
                .span()
                .filter(|i| is_selected(offset, ratios.0[*i].clamp(-1.0, 1.0)))
                .for_each(|i| selected.insert(i));
            column.retain(&selected);
        })
    }
}

/// Returns whether a series is selected by `ratio`. `offset` is its hash, scaled to the range from 0 to 1.
///
/// A negative ratio `-r` selects the series that `1 - r` does not.
fn is_selected(offset: f64, ratio: f64) -> bool {
    (ratio >= 0.0 && offset < ratio) || (ratio < 0.0 && offset >= 1.0 + ratio)
}

/// Returns the XXH64 hash of the labels as Prometheus computes it, so that the same series are selected.
///
/// Names and values are each preceded by their length: one byte, or 255 and three bytes.
///
/// Source: `Hash` in Prometheus, `model/labels/labels_stringlabels.go`.
fn prometheus_hash(labels: &Labels) -> u64 {
    let mut bytes = Vec::new();
    for text in labels.iter().flat_map(|(name, value)| [name, value]) {
        match u8::try_from(text.len()) {
            Ok(len) if len < 255 => bytes.push(len),
            _ => {
                bytes.push(255);
                bytes.extend_from_slice(&(text.len() as u32).to_le_bytes()[..3]);
            }
        }
        bytes.extend_from_slice(text.as_bytes());
    }
    xxhash_rust::xxh64::xxh64(&bytes, 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ratio_and_its_complement_select_each_series_once() {
        for offset in [0.0, 0.3, 0.4, 0.99] {
            assert_ne!(is_selected(offset, 0.4), is_selected(offset, -0.6));
        }
    }
}
