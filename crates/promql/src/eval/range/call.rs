//! Evaluates calls of range functions.
use model::Labels;

use super::{
    RangeFunction,
    samples::SeriesSamples,
    series_function::{CallContext, SeriesResult},
};
use crate::{
    annotations::Note,
    eval::{
        EvalResult, Evaluator, Sink,
        column::EvalSeries,
        grid::Grid,
        merge::{UniqueLabels, has_type_or_unit, without_metadata},
        sample_stats::StepAccounting,
    },
    plan::tree::{RangeCall, SampleSource},
};

/// Whether the metric name must be removed from the result of a function that changes the quantity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::eval) enum NameRemoval {
    Required,
    /// The consumer ignores metric names, so copying the labels to remove them can be avoided.
    Optional,
}

/// The state of a call while its result is sent.
struct CallOutput {
    /// Whether names can stay: they are all equal, and the consumer ignores them.
    keep_names: bool,
    labels: UniqueLabels,
    /// The last metric with a warning that it might not be a counter.
    last_non_counter: String,
}

impl Evaluator<'_> {
    /// Evaluates a range function for a consumer that may not need metric names to be removed.
    pub(in crate::eval) fn range_call(
        &self,
        call: &RangeCall,
        name_removal: NameRemoval,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let params = call
            .params
            .iter()
            .map(|param| self.scalar(param, grid))
            .collect::<Result<Vec<_>, _>>()?;
        let context = CallContext {
            call,
            params: &params,
            grid,
            check: self.check,
        };
        let one_name = matches!(
            call.matrix.samples,
            SampleSource::Select { one_name: true, .. }
        );
        let mut output = CallOutput {
            keep_names: name_removal == NameRemoval::Optional && one_name,
            labels: UniqueLabels::default(),
            last_non_counter: String::new(),
        };
        match &call.matrix.samples {
            SampleSource::Select {
                selection, stats, ..
            } => {
                let use_starts = self.plan.options.start_timestamps;
                self.map_selection(
                    *selection,
                    grid.len,
                    || context.new_function(),
                    |function, series| {
                        let samples = SeriesSamples::new(series, *stats, use_starts);
                        function.evaluate(&context, &series.labels, &samples)
                    },
                    |labels, result| {
                        self.send_result(&context, labels, false, result?, &mut output, sink)
                    },
                )?;
            }
            SampleSource::Subquery { .. } => {
                let mut function = context.new_function();
                let accounting = StepAccounting::Ignored;
                self.range_samples(
                    &call.matrix,
                    grid,
                    accounting,
                    &mut |labels, drop_name, samples| {
                        let result = function.evaluate(&context, labels, samples)?;
                        let labels = labels.clone();
                        self.send_result(&context, labels, drop_name, result, &mut output, sink)
                    },
                )?;
            }
        }
        Ok(())
    }

    /// Updates statistics and annotations, and sends the result of one series to `sink`.
    fn send_result(
        &self,
        context: &CallContext<'_>,
        labels: Labels,
        drop_name: bool,
        result: SeriesResult,
        output: &mut CallOutput,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let call = context.call;
        self.add_temporary_samples(result.sizes.largest)?;
        self.sample_stats.add_windows(context.grid, &result.sizes);
        let notes_span = match call.function {
            RangeFunction::Quantile => &call.first_arg,
            _ => &call.matrix.span,
        };
        self.annotate_all(result.notes, notes_span);
        let column = result.column;
        if column.is_empty() {
            return Ok(());
        }
        self.add_samples(column.size())?;
        if call.function.expects_counter() && !column.float_steps().is_empty() {
            self.annotate_non_counter(call, &labels, output);
        }
        if let (RangeFunction::Quantile, [quantiles]) = (call.function, context.params) {
            let used = column.floats().map(|(i, _)| quantiles[i]);
            self.annotate_invalid_quantiles(used, &call.first_arg);
        }
        let mut series = EvalSeries {
            labels,
            drop_name: drop_name || !call.function.keeps_name(),
            column,
        };
        let keep_names = output.keep_names && !has_type_or_unit(&series.labels);
        if !self.plan.options.delayed_name_removal && !keep_names {
            if series.drop_name {
                series.labels = without_metadata(&series.labels);
            }
            output.labels.add(&series.labels)?;
        }
        sink(series)
    }

    /// Adds an annotation if the name or type of a metric is not that of a counter.
    fn annotate_non_counter(&self, call: &RangeCall, labels: &Labels, output: &mut CallOutput) {
        let name = labels.metric_name();
        if name.is_empty() {
            return;
        }
        if self.plan.options.metadata_labels {
            let kind = labels.value("__type__");
            if !["counter", "histogram"].contains(&kind) {
                let (metric, kind) = (name.to_owned(), kind.to_owned());
                self.annotate(Note::NonCounterType { metric, kind }, &call.matrix.span);
            }
            return;
        }
        // Series of one metric follow each other, so this skips most of the work.
        if output.last_non_counter == name {
            return;
        }
        let suffixes = ["_total", "_sum", "_count", "_bucket"];
        if !suffixes.iter().any(|suffix| name.ends_with(suffix)) {
            self.annotate(Note::PossibleNonCounter(name.to_owned()), &call.matrix.span);
            name.clone_into(&mut output.last_non_counter);
        }
    }
}
