//! Instant selectors: the latest sample of each series within the lookback, at each step.
use std::{borrow::Cow, sync::Arc};

use model::{Labels, Series, is_stale_nan};

use super::{
    EvalResult, Evaluator, Sink,
    column::{Column, EvalSeries},
    edges::Edge,
    grid::{Grid, count_until, lifetime},
    histogram_stats::without_buckets,
    merge::NameRemover,
};
use crate::plan::tree::{InstantSelector, VectorOp};

/// The part of a sample that a selector returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SampleField {
    /// The value.
    Value,
    /// The timestamp, in seconds.
    Timestamp,
    /// The timestamp of a float sample, in seconds, or the value of a histogram sample.
    FloatTimestamp,
    /// The start timestamp of the counter, in seconds, or zero if unknown.
    StartTimestamp,
}

impl Evaluator<'_> {
    /// Evaluates `timestamp` or `start_timestamp` of a selector: `field` of the latest samples, without the metric name.
    pub(super) fn select_unnamed(
        &self,
        select: &InstantSelector,
        grid: Grid,
        field: SampleField,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let mut names = NameRemover::new(select.one_name, self.plan.options.delayed_name_removal);
        self.select_latest(select, grid, field, &mut |series| names.add(series, sink))?;
        names.finish(sink)
    }

    /// Evaluates `timestamp` of any other expression: the time of each step that has a value.
    pub(super) fn step_times(&self, arg: &VectorOp, grid: Grid, sink: &mut Sink<'_>) -> EvalResult {
        let to_times = |column: &mut Column| {
            let mut times = Column::over(column.span());
            for i in column.steps().iter() {
                times.set_float(i, grid.time(i) as f64 / 1000.0);
            }
            *column = times;
        };
        self.map_columns(arg, grid, &to_times, sink)
    }

    /// Returns `field` of the latest sample of each series.
    pub(super) fn select_latest(
        &self,
        select: &InstantSelector,
        grid: Grid,
        field: SampleField,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        self.map_selection(
            select.selection,
            grid.len,
            || (),
            |(), series| latest_samples(series, select, grid, field),
            |labels, column| self.send_selected(labels, column, grid, sink),
        )
    }

    /// Sends a selected series, unless it has no values, and counts its samples.
    pub(super) fn send_selected(
        &self,
        labels: Labels,
        column: Column,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        if column.is_empty() {
            return Ok(());
        }
        self.add_samples(column.size())?;
        self.sample_stats.add_column(grid, &column);
        sink(EvalSeries::new(labels, column))
    }
}

/// Returns `field` of the latest sample at each step, in one pass over the series.
fn latest_samples(
    series: &Series,
    select: &InstantSelector,
    grid: Grid,
    field: SampleField,
) -> Column {
    let samples = &series.samples;
    let mut histograms = Cow::Borrowed(&series.histograms);
    if select.stats && !histograms.is_empty() {
        histograms = Cow::Owned(without_buckets(&histograms));
    }
    let window = |step_time| {
        let time = select.reference.at_step(step_time);
        (time.saturating_sub(select.lookback.as_millis()), time)
    };
    let steps = grid.steps_between(lifetime(samples, &histograms), window);
    if steps.is_empty() {
        return Column::default();
    }
    let (first, stride) = (
        window(grid.time(steps.start)).1,
        select.reference.stride(grid.step),
    );
    let mut edge = Edge::new(samples, |sample| sample.at, first, stride);
    if field == SampleField::Value && histograms.is_empty() {
        let values = steps.clone().map(|_| {
            let (time, n_floats) = edge.advance();
            let oldest = time.saturating_sub(select.lookback.as_millis());
            let latest = samples[..n_floats].last()?;
            (latest.at.as_millis() > oldest && !is_stale_nan(latest.value)).then_some(latest.value)
        });
        return Column::of_floats(steps, values);
    }
    let (mut column, mut n_histograms) = (Column::over(steps.clone()), 0);
    for i in steps {
        let (oldest, time) = window(grid.time(i));
        let (_, n_floats) = edge.advance();
        n_histograms = count_until(&histograms, n_histograms, time, |sample| sample.at);
        let float = samples[..n_floats].last();
        let histogram = histograms[..n_histograms].last();
        let histogram = histogram.filter(|h| float.is_none_or(|f| h.at > f.at));
        let (at, is_stale) = match (histogram, float) {
            (Some(sample), _) => (sample.at, sample.histogram.is_stale()),
            (None, Some(sample)) => (sample.at, is_stale_nan(sample.value)),
            (None, None) => continue,
        };
        if at.as_millis() <= oldest || is_stale {
            continue;
        }
        match (field, histogram, float) {
            (SampleField::Value | SampleField::FloatTimestamp, Some(sample), _) => {
                column.set_histogram(i, Arc::clone(&sample.histogram));
            }
            (SampleField::Value, None, Some(sample)) => column.set_float(i, sample.value),
            (SampleField::Value, None, None) => {}
            (SampleField::Timestamp | SampleField::FloatTimestamp, ..) => {
                column.set_float(i, at.as_seconds());
            }
            (SampleField::StartTimestamp, ..) => {
                let index = series.starts.binary_search_by_key(&at, |s| s.at);
                let start = index.map_or(0.0, |index| series.starts[index].start.as_seconds());
                column.set_float(i, start);
            }
        }
    }
    column
}
