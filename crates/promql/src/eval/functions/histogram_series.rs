//! Collects the classic and native histograms of a vector.
use std::sync::Arc;

use foldhash::{HashMap, HashMapExt};
use model::{BUCKET_LABEL, Labels};

use super::classic::Bucket;
use crate::{
    annotations::Note,
    ast::Span,
    error::EvalError,
    eval::{Evaluator, column::Column, grid::Grid, step_set::StepSet},
    plan::tree::VectorOp,
};

/// A histogram at all steps. Each step has classic buckets or a native histogram, never both.
pub(super) struct HistogramSeries {
    /// The labels, without the `le` of classic buckets.
    pub(super) labels: Labels,
    /// The classic buckets: upper bounds and counts.
    buckets: Vec<(f64, Column)>,
    pub(super) native: Option<Column>,
}

impl HistogramSeries {
    /// Returns the steps that have a classic bucket.
    pub(super) fn classic_steps(&self) -> StepSet {
        let mut steps = StepSet::default();
        for (_, counts) in &self.buckets {
            steps.union(counts.float_steps());
        }
        steps
    }

    /// Replaces `buckets` by the classic buckets of step `i`, sorted by upper bound.
    pub(super) fn classic_buckets(&self, i: usize, buckets: &mut Vec<Bucket>) {
        buckets.clear();
        buckets.extend(self.buckets.iter().filter_map(|(upper, counts)| {
            let count = counts.float(i)?;
            Some(Bucket {
                upper: *upper,
                count,
            })
        }));
        buckets.sort_by(|a, b| a.upper.total_cmp(&b.upper));
    }

    /// Adds native histograms. Steps that also have classic buckets are ambiguous and lose both.
    ///
    /// Returns whether there were such steps.
    fn add_native(&mut self, mut native: Column) -> bool {
        let mut ambiguous = self.classic_steps();
        ambiguous.intersect(&native.steps());
        if !ambiguous.is_empty() {
            native.remove(&ambiguous);
            for (_, counts) in &mut self.buckets {
                counts.remove(&ambiguous);
            }
        }
        self.native = Some(native);
        !ambiguous.is_empty()
    }
}

impl Evaluator<'_> {
    /// Evaluates `arg` and returns its histograms.
    pub(super) fn collect_histograms(
        &self,
        arg: &VectorOp,
        arg_span: &Span,
        grid: Grid,
    ) -> Result<Vec<HistogramSeries>, EvalError> {
        let mut list: Vec<HistogramSeries> = Vec::new();
        let mut classic_indexes: HashMap<Labels, usize> = HashMap::new();
        let mut natives: Vec<(Labels, Column)> = Vec::new();
        self.vector(arg, grid, &mut |mut series| {
            if series.column.has_histograms() {
                let mut native = Column::default();
                for (i, histogram) in series.column.histograms() {
                    native.set_histogram(i, Arc::clone(histogram));
                }
                natives.push((series.labels.clone(), native));
                series.column.remove_histograms();
                if series.column.is_empty() {
                    return Ok(());
                }
            }
            let bound = series.labels.value(BUCKET_LABEL);
            let Ok(upper) = bound.parse::<f64>() else {
                let note = Note::BadBucketLabel {
                    metric: self.metric_in_notes(&series.labels),
                    value: bound.to_owned(),
                };
                self.annotate(note, arg_span);
                return Ok(());
            };
            let labels = series.labels.without(BUCKET_LABEL);
            let index = *classic_indexes.entry(labels).or_insert_with_key(|labels| {
                list.push(HistogramSeries {
                    labels: labels.clone(),
                    buckets: Vec::new(),
                    native: None,
                });
                list.len() - 1
            });
            list[index].buckets.push((upper, series.column));
            Ok(())
        })?;
        for (labels, native) in natives {
            match classic_indexes.get(&labels) {
                None => list.push(HistogramSeries {
                    labels,
                    buckets: Vec::new(),
                    native: Some(native),
                }),
                Some(index) => {
                    if list[*index].add_native(native) {
                        let metric = self.metric_in_notes(&labels);
                        self.annotate(Note::MixedClassicNative(metric), arg_span);
                    }
                }
            }
        }
        Ok(list)
    }

    /// Returns the metric name for annotations, which is empty if it has been dropped.
    pub(super) fn metric_in_notes(&self, labels: &Labels) -> String {
        if self.plan.options.delayed_name_removal {
            labels.metric_name().to_owned()
        } else {
            String::new()
        }
    }
}
