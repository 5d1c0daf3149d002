//! Instant selectors with the `smoothed` modifier: values interpolated between the samples around each step.
//!
//! Source: `smoothSeries` in Prometheus, `promql/engine.go`.
use std::sync::Arc;

use model::{Histogram, HistogramSample, Labels, ResetHint, Sample, Timestamp};

use super::{
    EvalResult, Evaluator, Sink,
    column::Column,
    grid::{Grid, lifetime},
    range::{SeriesSamples, interpolate, interpolate_histograms},
};
use crate::{
    annotations::{Note, Notes},
    plan::tree::InstantSelector,
};

/// The last sample before a time and the first at or after it.
type Neighbors<'a, S> = (Option<&'a S>, Option<&'a S>);

impl Evaluator<'_> {
    /// Returns the interpolated values of each series.
    pub(super) fn select_smoothed(
        &self,
        select: &InstantSelector,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        self.map_selection(
            select.selection,
            grid.len,
            || (),
            |(), series| {
                let samples = SeriesSamples::new(series, select.stats, false);
                smoothed_values(&series.labels, &samples, select, grid)
            },
            |labels, (column, notes)| {
                self.annotate_all(notes, &select.span);
                self.send_selected(labels, column, grid, sink)
            },
        )
    }
}

/// Returns the interpolated value at each step that has samples within the lookback.
fn smoothed_values(
    labels: &Labels,
    samples: &SeriesSamples<'_>,
    select: &InstantSelector,
    grid: Grid,
) -> (Column, Notes) {
    let lookback = select.lookback.as_millis();
    let window = |step_time| {
        let time = select.reference.at_step(step_time);
        (time.saturating_sub(lookback), time.saturating_add(lookback))
    };
    let steps = grid.steps_between(lifetime(&samples.floats, &samples.histograms), window);
    let (mut column, mut notes) = (Column::over(steps.clone()), Notes::default());
    for step in steps {
        let time = select.reference.at_step(grid.time(step));
        let floats = neighbors(&samples.floats, |s: &Sample| s.at, time, lookback);
        let histograms = neighbors(
            &samples.histograms,
            |s: &HistogramSample| s.at,
            time,
            lookback,
        );
        if histograms == (None, None) {
            if let Some(value) = smoothed_float(floats, time) {
                column.set_float(step, value);
            }
        } else if floats == (None, None) {
            if let Some(histogram) = smoothed_histogram(labels, histograms, time, &mut notes) {
                column.set_histogram(step, histogram);
            }
        } else {
            notes.add(Note::MixedFloatsHistograms(labels.metric_name().to_owned()));
        }
    }
    (column, notes)
}

/// Returns the neighbors of `time` that are less than `lookback` milliseconds before, or up to `lookback` after it.
fn neighbors<S>(
    samples: &[S],
    at: impl Fn(&S) -> Timestamp,
    time: i64,
    lookback: i64,
) -> Neighbors<'_, S> {
    let (oldest, newest) = (time.saturating_sub(lookback), time.saturating_add(lookback));
    let index = samples.partition_point(|s| at(s).as_millis() < time);
    let before = samples[..index].last();
    let after = samples.get(index);
    (
        before.filter(|s| at(s).as_millis() > oldest),
        after.filter(|s| at(s).as_millis() <= newest),
    )
}

fn smoothed_float(neighbors: Neighbors<'_, Sample>, time: i64) -> Option<f64> {
    match neighbors {
        (_, Some(exact)) if exact.at.as_millis() == time => Some(exact.value),
        (Some(before), Some(after)) => Some(interpolate(*before, *after, time, false)),
        (before, _) => before.map(|s| s.value),
    }
}

/// Treats the histograms as counters unless both are gauges.
fn smoothed_histogram(
    labels: &Labels,
    neighbors: Neighbors<'_, HistogramSample>,
    time: i64,
    notes: &mut Notes,
) -> Option<Arc<Histogram>> {
    let is_gauge = |s: &HistogramSample| s.histogram.reset_hint == ResetHint::Gauge;
    match neighbors {
        (_, Some(exact)) if exact.at.as_millis() == time => Some(Arc::clone(&exact.histogram)),
        (Some(before), Some(after)) => {
            if before.histogram.has_custom_buckets() != after.histogram.has_custom_buckets() {
                let metric = labels.metric_name().to_owned();
                notes.add(Note::MixedExponentialCustom(metric));
                return None;
            }
            let is_counter = !(is_gauge(before) && is_gauge(after));
            interpolate_histograms(before, after, time, is_counter, notes)
                .ok()
                .map(Arc::new)
        }
        (before, _) => before.map(|s| Arc::clone(&s.histogram).with_hint(ResetHint::Unknown)),
    }
}
