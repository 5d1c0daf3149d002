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
        EvalResult, column::Column, histogram_accumulator::HistogramAccumulator, step_set::StepSet,
    },
    partial::PartialSeries,
};

/// Aggregates the series of one group.
pub(super) struct GroupAccumulator<A> {
    /// One accumulator per step.
    floats: Vec<A>,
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
    pub(super) fn new(len: usize) -> Self {
        Self {
            floats: vec![A::EMPTY; len],
            float_steps: StepSet::empty(len),
            histograms: BTreeMap::new(),
        }
    }

    /// Adds a series. `metric` is its name in annotations.
    pub(super) fn add(&mut self, column: &Column, metric: &str, notes: &mut Notes) {
        for (i, histogram) in column.histograms() {
            match A::HISTOGRAMS {
                HistogramPolicy::Ignore(name) => notes.add(Note::IgnoredInAggregation(name)),
                HistogramPolicy::Count if self.float_steps.contains(i) => self.floats[i].add(0.0),
                HistogramPolicy::Count => {
                    self.floats[i] = A::new(0.0);
                    self.float_steps.insert(i);
                }
                HistogramPolicy::Sum | HistogramPolicy::Avg => {
                    self.add_histogram(i, histogram, metric, notes);
                }
            }
        }
        // Most series have values at the same steps as their group. The accumulators of other steps are replaced before they are used.
        if *column.float_steps() == self.float_steps {
            let values = column.all_floats();
            let accumulators = self.floats.iter_mut().zip(values);
            return accumulators.for_each(|(accumulator, value)| accumulator.add(*value));
        }
        for (i, value) in column.floats() {
            if self.float_steps.contains(i) {
                self.floats[i].add(value);
            } else {
                self.floats[i] = A::new(value);
            }
        }
        self.float_steps.union(column.float_steps());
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
        let floats = self.floats.iter().map(A::get).collect();
        let mut column = Column::new(floats, self.float_steps.clone());
        let mut invalid = StepSet::empty(self.floats.len());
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
        for (i, state) in series.states(A::WIDTH) {
            if self.float_steps.contains(i) {
                self.floats[i].merge(A::read(state));
            } else {
                self.floats[i] = A::read(state);
                self.float_steps.insert(i);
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
