//! `sort`, `sort_desc`, `sort_by_label` and `sort_by_label_desc`.
use std::cmp::Ordering;

use model::{DynSort as _, Labels};

use super::natural_order;
use crate::{
    annotations::Note,
    ast::Span,
    eval::{
        EvalResult, Evaluator, Sink, column::EvalSeries, grid::Grid, quantile::compare_nan_first,
    },
    plan::tree::{SortKey, VectorOp},
};

/// Compares the values of the labels `names` in natural order, and then all labels.
fn compare_labels(names: &[String], a: &Labels, b: &Labels) -> Ordering {
    names
        .iter()
        .map(|name| natural_order::compare(a.value(name), b.value(name)))
        .find(|order| order.is_ne())
        .unwrap_or_else(|| a.cmp(b))
}

/// Compares two series by their floats at the only step. NaN comes last in both directions.
fn compare_values(a: &EvalSeries, b: &EvalSeries, descending: bool) -> Ordering {
    let [x, y] = [a, b].map(|series| series.column.float(0).unwrap_or(f64::NAN));
    let by_value = if descending {
        compare_nan_first(y, x)
    } else {
        compare_nan_first(-y, -x)
    };
    by_value.then_with(|| a.labels.cmp(&b.labels))
}

impl Evaluator<'_> {
    /// Sorts the series of an instant query. Range queries have no order; they pass through with an annotation.
    pub(in crate::eval) fn sort(
        &self,
        arg: &VectorOp,
        key: &SortKey,
        descending: bool,
        span: &Span,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let without_histograms = |mut series: EvalSeries, sink: &mut Sink<'_>| {
            if matches!(key, SortKey::Value) {
                series.column.remove_histograms();
            }
            series.unless_empty(sink)
        };
        if grid.len > 1 {
            self.annotate(Note::SortInRangeQuery, span);
            return self.vector(arg, grid, &mut |series| without_histograms(series, sink));
        }
        let mut list: Vec<EvalSeries> = Vec::new();
        self.vector(arg, grid, &mut |series| {
            without_histograms(series, &mut |series| {
                list.push(series);
                Ok(())
            })
        })?;
        list.dyn_sort_by(|a, b| match key {
            SortKey::Labels(names) if descending => compare_labels(names, &b.labels, &a.labels),
            SortKey::Labels(names) => compare_labels(names, &a.labels, &b.labels),
            SortKey::Value => compare_values(a, b, descending),
        });
        list.into_iter().try_for_each(sink)
    }
}
