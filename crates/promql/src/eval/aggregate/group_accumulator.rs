//! The accumulators of one group at all steps, for floats and native histograms.
use std::{collections::BTreeMap, sync::Arc};

use model::Histogram;

use super::{
    accumulator::{Accumulator, HistogramPolicy},
    mergeable::Mergeable,
};
use crate::{
    annotations::{HistogramOperation, Note, Notes},
    error::EvalError,
    eval::{
        EvalResult,
        column::{Column, histogram_size},
        histogram_accumulator::HistogramAccumulator,
        step_set::StepSet,
        step_vec::StepVec,
    },
    partial::PartialSeries,
};

/// Aggregates the series of one group.
pub(super) struct GroupAccumulator<A> {
    /// The accumulators of at least `float_steps`.
    floats: StepVec<A>,
    /// The steps at which `floats` has a value.
    float_steps: StepSet,
    /// The steps at which the group has histograms that must be summed or averaged.
    histograms: BTreeMap<usize, HistogramState>,
}

/// The histograms of a group at one step.
enum HistogramState {
    Accumulator(Box<HistogramAccumulator>),
    /// The group had a float before its first histogram, so the step has no result.
    AfterFloat,
    /// The group has exponential and custom buckets, so the step has no result.
    Incompatible {
        /// Whether the group already had a float when this was detected.
        after_float: bool,
    },
}

impl<A: Accumulator> GroupAccumulator<A> {
    pub(super) fn new() -> Self {
        Self {
            floats: StepVec::default(),
            float_steps: StepSet::default(),
            histograms: BTreeMap::new(),
        }
    }

    /// Adds a series, and returns by how many samples the state has grown. `metric` is its name in annotations.
    pub(super) fn add(&mut self, column: &Column, metric: &str, notes: &mut Notes) -> usize {
        let mut n_new = 0;
        for (i, histogram) in column.histograms() {
            match A::HISTOGRAMS {
                HistogramPolicy::Ignore(name) => notes.add(Note::IgnoredInAggregation(name)),
                HistogramPolicy::Count => n_new += self.add_float(i, 0.0),
                HistogramPolicy::Sum | HistogramPolicy::Avg => {
                    if !self.histograms.contains_key(&i) {
                        n_new += histogram_size(histogram);
                    }
                    self.add_histogram(i, histogram, metric, notes);
                }
            }
        }
        let span = column.float_steps().span();
        if span.is_empty() {
            return n_new;
        }
        self.floats.cover(span.clone(), A::EMPTY);
        // Most series have values at the same steps as their group while they live. The accumulators of other steps are replaced before
        // they are used.
        if self.float_steps.equals_within(column.float_steps(), &span) {
            let values = column.all_floats().slice(span.clone());
            let accumulators = self.floats.slice_mut(span).iter_mut().zip(values);
            accumulators.for_each(|(accumulator, value)| accumulator.add(*value));
            return n_new;
        }
        for (i, value) in column.floats() {
            if self.float_steps.contains(i) {
                self.floats[i].add(value);
            } else {
                self.floats[i] = A::new(value);
                n_new += 1;
            }
        }
        self.float_steps.union(column.float_steps());
        n_new
    }

    /// Adds a value at step `i`. Returns 1 if it is the first one there, and otherwise 0.
    fn add_float(&mut self, i: usize, value: f64) -> usize {
        if self.float_steps.contains(i) {
            self.floats[i].add(value);
            return 0;
        }
        self.set(i, A::new(value));
        1
    }

    fn set(&mut self, i: usize, accumulator: A) {
        self.floats.cover(i..i + 1, A::EMPTY);
        self.floats[i] = accumulator;
        self.float_steps.insert(i);
    }

    fn add_histogram(&mut self, i: usize, histogram: &Histogram, metric: &str, notes: &mut Notes) {
        let has_float = self.float_steps.contains(i);
        let Some(state) = self.histograms.get_mut(&i) else {
            let state = if has_float {
                HistogramState::AfterFloat
            } else {
                let is_mean = A::HISTOGRAMS == HistogramPolicy::Avg;
                let accumulator = HistogramAccumulator::new(histogram, is_mean);
                HistogramState::Accumulator(Box::new(accumulator))
            };
            self.histograms.insert(i, state);
            return;
        };
        let HistogramState::Accumulator(accumulator) = state else {
            return;
        };
        match accumulator.add(histogram) {
            Ok(reconciled) => {
                if reconciled.bounds_differ {
                    notes.add(Note::BoundsReconciled(HistogramOperation::Aggregation));
                }
            }
            Err(_) => {
                notes.add(Note::MixedExponentialCustom(metric.to_owned()));
                *state = HistogramState::Incompatible {
                    after_float: has_float,
                };
            }
        }
    }

    /// Returns the aggregated values. Steps that mix floats and histograms have none.
    pub(super) fn into_column(self, notes: &mut Notes) -> Column {
        let floats = self.floats.map(A::get);
        if self.histograms.is_empty() {
            return Column::new(floats, self.float_steps);
        }
        let mut column = Column::new(floats, self.float_steps.clone());
        let mut invalid = StepSet::default();
        for (i, state) in self.histograms {
            match state {
                HistogramState::Incompatible { after_float: false } => invalid.insert(i),
                HistogramState::Incompatible { after_float: true } => {
                    notes.add(Note::MixedFloatsHistogramsInAggregation);
                    invalid.insert(i);
                }
                HistogramState::Accumulator(_) | HistogramState::AfterFloat
                    if self.float_steps.contains(i) =>
                {
                    notes.add(Note::MixedFloatsHistogramsInAggregation);
                    invalid.insert(i);
                }
                HistogramState::AfterFloat => {}
                HistogramState::Accumulator(accumulator) => {
                    if accumulator.has_reset_collision() {
                        notes.add(Note::ResetCollision(HistogramOperation::Aggregation));
                    }
                    let mut value = accumulator.get();
                    value.compact(0);
                    column.set_histogram(i, Arc::new(value));
                }
            }
        }
        column.remove(&invalid);
        column
    }
}

impl<A: Mergeable> GroupAccumulator<A> {
    /// Writes the state into `series`.
    pub(super) fn write(&self, series: &mut PartialSeries) -> EvalResult {
        self.check_mergeable()?;
        for i in self.float_steps.iter() {
            series.steps.push(i as u32);
            self.floats[i].write(&mut series.numbers);
        }
        for (i, state) in &self.histograms {
            if let HistogramState::Accumulator(accumulator) = state {
                series.histograms.push(accumulator.state(*i as u32));
            }
        }
        Ok(())
    }

    /// Adds the series whose state is `series`.
    pub(super) fn merge(&mut self, series: &PartialSeries) -> EvalResult {
        self.floats.cover(series.span(), A::EMPTY);
        for (i, state) in series.states(A::WIDTH) {
            if self.float_steps.contains(i) {
                self.floats[i].merge(A::read(state));
            } else {
                self.set(i, A::read(state));
            }
        }
        for sum in &series.histograms {
            let is_mean = A::HISTOGRAMS == HistogramPolicy::Avg;
            let empty = || {
                HistogramState::Accumulator(Box::new(HistogramAccumulator::empty_like(
                    sum, is_mean,
                )))
            };
            let state = self
                .histograms
                .entry(sum.step as usize)
                .or_insert_with(empty);
            if let HistogramState::Accumulator(accumulator) = state {
                accumulator.merge(sum);
            }
        }
        self.check_mergeable()
    }

    /// Fails if the result or its annotations depend on the order of the histograms.
    fn check_mergeable(&self) -> EvalResult {
        let is_mergeable = self.histograms.iter().all(|(i, state)| {
            matches!(state, HistogramState::Accumulator(sum) if sum.is_mergeable())
                && !self.float_steps.contains(*i)
        });
        let error =
            EvalError::Indivisible("histograms have different buckets or are mixed with floats");
        is_mergeable.then_some(()).ok_or(error)
    }
}
