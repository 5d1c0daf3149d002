//! `histogram_quantile`, `histogram_quantiles` and `histogram_fraction` over classic and native histograms.
use model::{Histogram, Labels};

use super::{
    classic::{self, Bucket},
    histogram_series::HistogramSeries,
    native,
};
use crate::{
    annotations::{MonotonicityFixes, Note},
    ast::Span,
    error::EvalError,
    eval::{
        EvalResult, Evaluator, Sink,
        column::{Column, EvalSeries},
        grid::Grid,
        merge::{SeriesMerger, without_metadata},
    },
    number::open_metrics,
    plan::tree::{BucketFunction, ScalarOp, VectorOp},
};

impl Evaluator<'_> {
    /// Evaluates one of the functions of this module. Its input and its result are collected.
    pub(in crate::eval) fn bucket_function(
        &self,
        function: &BucketFunction,
        arg: &VectorOp,
        arg_span: &Span,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let baseline = self.current_samples.get();
        let mut merger = SeriesMerger::default();
        let mut add_result = |labels: Labels, column: Column| {
            if column.is_empty() {
                return Ok(());
            }
            merger.add(EvalSeries {
                labels: if self.plan.options.delayed_name_removal {
                    labels
                } else {
                    without_metadata(&labels)
                },
                drop_name: true,
                column,
            })
        };
        match function {
            BucketFunction::Quantile(q, span) => {
                let quantiles = self.quantile_param(q, span, grid)?;
                for histogram in self.collect_histograms(arg, arg_span, grid)? {
                    let column = self.histogram_quantile(&histogram, &quantiles, arg_span, grid);
                    add_result(histogram.labels, column)?;
                }
            }
            BucketFunction::Quantiles(label, params) => {
                let params: Vec<Vec<f64>> = params
                    .iter()
                    .map(|(q, span)| self.quantile_param(q, span, grid))
                    .collect::<Result<_, _>>()?;
                let histograms = self.collect_histograms(arg, arg_span, grid)?;
                for quantiles in &params {
                    for histogram in &histograms {
                        let column = self.histogram_quantile(histogram, quantiles, arg_span, grid);
                        for (q, column) in split_by_quantile(quantiles, &column) {
                            let labels = histogram.labels.with(label, &open_metrics(q));
                            add_result(labels, column)?;
                        }
                    }
                }
            }
            BucketFunction::Fraction([lower, upper]) => {
                let lower = self.scalar(lower, grid)?;
                let upper = self.scalar(upper, grid)?;
                for histogram in self.collect_histograms(arg, arg_span, grid)? {
                    let metric = self.metric_in_notes(&histogram.labels);
                    let of_native = |i: usize, native: &Histogram| {
                        native::fraction(lower[i], upper[i], native, &metric)
                    };
                    let mut column = self.map_native(&histogram, arg_span, of_native);
                    column.add_other_steps(&map_classic(&histogram, |i, buckets| {
                        classic::fraction(lower[i], upper[i], buckets)
                    }));
                    add_result(histogram.labels, column)?;
                }
            }
        }
        self.set_samples(baseline + merger.size())?;
        merger.send_to(sink)
    }

    /// Evaluates a quantile at each step and warns of those that are not between 0 and 1.
    fn quantile_param(&self, q: &ScalarOp, span: &Span, grid: Grid) -> Result<Vec<f64>, EvalError> {
        let quantiles = self.scalar(q, grid)?;
        self.annotate_invalid_quantiles(quantiles.iter().copied(), span);
        Ok(quantiles)
    }

    /// Warns of each quantile that is not between 0 and 1.
    pub(in crate::eval) fn annotate_invalid_quantiles(
        &self,
        quantiles: impl Iterator<Item = f64>,
        span: &Span,
    ) {
        // Annotate a quantile that is the same at consecutive steps only once.
        let mut previous = None;
        for q in quantiles.filter(|q| !(0.0..=1.0).contains(q)) {
            if previous != Some(q.to_bits()) {
                self.annotate(Note::InvalidQuantile(q), span);
            }
            previous = Some(q.to_bits());
        }
    }

    fn histogram_quantile(
        &self,
        histogram: &HistogramSeries,
        quantiles: &[f64],
        arg_span: &Span,
        grid: Grid,
    ) -> Column {
        let metric = self.metric_in_notes(&histogram.labels);
        let mut column = self.map_native(histogram, arg_span, |i, native| {
            native::quantile(quantiles[i], native, &metric)
        });
        column.add_other_steps(&map_classic(histogram, |i, buckets| {
            let (value, fix) = classic::quantile(quantiles[i], buckets);
            if let Some(fix) = fix {
                let note = Note::ForcedMonotonicity {
                    metric: metric.clone(),
                    fixes: MonotonicityFixes {
                        times: (grid.time(i), grid.time(i)),
                        buckets: fix.buckets,
                        max_diff: fix.max_diff,
                        n_samples: 1,
                    },
                };
                self.annotate(note, arg_span);
            }
            value
        }));
        column
    }

    /// Applies `f` to the native histogram of each step that has one.
    fn map_native(
        &self,
        histogram: &HistogramSeries,
        arg_span: &Span,
        f: impl Fn(usize, &Histogram) -> (f64, Option<Note>),
    ) -> Column {
        let mut column = Column::default();
        for (i, native) in histogram.native.iter().flat_map(Column::histograms) {
            let (value, note) = f(i, native);
            if let Some(note) = note {
                self.annotate(note, arg_span);
            }
            column.set_float(i, value);
        }
        column
    }
}

/// Applies `f` to the classic buckets of each step that has any.
fn map_classic(histogram: &HistogramSeries, f: impl Fn(usize, &mut Vec<Bucket>) -> f64) -> Column {
    let steps = histogram.classic_steps();
    let (mut column, mut buckets) = (Column::over(steps.span()), Vec::new());
    for i in steps.iter() {
        histogram.classic_buckets(i, &mut buckets);
        column.set_float(i, f(i, &mut buckets));
    }
    column
}

/// Splits a column into one per distinct quantile, because the quantile becomes a label of the result.
fn split_by_quantile(quantiles: &[f64], column: &Column) -> Vec<(f64, Column)> {
    let mut parts: Vec<(f64, Column)> = Vec::new();
    for (i, value) in column.floats() {
        let quantile = quantiles[i];
        let is_same =
            |(q, _): &&mut (f64, Column)| *q == quantile || (q.is_nan() && quantile.is_nan());
        match parts.iter_mut().find(is_same) {
            Some((_, part)) => part.set_float(i, value),
            None => {
                let mut part = Column::default();
                part.set_float(i, value);
                parts.push((quantile, part));
            }
        }
    }
    parts
}
