//! The accumulators of one group at all steps, for floats and native histograms.
use std::{collections::BTreeMap, ops::Range, sync::Arc};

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
        column::Column,
        dense::{DenseHistograms, DenseSum},
        histogram_accumulator::HistogramAccumulator,
        step_set::StepSet,
        step_vec::StepVec,
    },
    partial::{Numbers, PartialSeries},
};

/// Aggregates the series of one group.
pub(super) struct GroupAccumulator<A> {
    /// The accumulators of at least `float_steps`.
    floats: StepVec<A>,
    /// The steps at which `floats` has a value.
    float_steps: StepSet,
    /// The steps at which the group has histograms that must be summed or averaged.
    histograms: BTreeMap<usize, HistogramState>,
    /// The sum of the latest series, if these are dense. It belongs to `histograms`, which then have the same bounds.
    dense: Option<Box<DenseSum>>,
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
            dense: None,
        }
    }

    /// Adds a series, and returns by how many samples the state has grown. `metric` is its name in annotations.
    pub(super) fn add(&mut self, column: &Column, metric: &str, notes: &mut Notes) -> usize {
        if A::HISTOGRAMS == HistogramPolicy::Sum {
            if let Some(n_new) = column.dense().and_then(|dense| self.add_dense(dense)) {
                return n_new;
            }
            self.flush_dense();
        }
        let mut n_new = 0;
        for (i, histogram) in column.histograms() {
            match A::HISTOGRAMS {
                HistogramPolicy::Ignore(name) => notes.add(Note::IgnoredInAggregation(name)),
                HistogramPolicy::Count => {
                    let step = StepSet::of_range(&(i..i + 1));
                    n_new += self.add_runs(&step, |_| std::iter::once(0.0), A::new, A::add);
                }
                HistogramPolicy::Sum | HistogramPolicy::Avg => {
                    if !self.histograms.contains_key(&i) {
                        n_new += histogram.n_samples();
                    }
                    self.add_histogram(i, histogram, metric, notes);
                }
            }
        }
        let values = |run| column.all_floats().slice(run).iter().copied();
        n_new + self.add_runs(column.float_steps(), values, A::new, A::add)
    }

    /// Like [`Self::add`], but returns `None` if the group has floats or other bounds, whose result depends on the order of the series.
    fn add_dense(&mut self, histograms: &DenseHistograms) -> Option<usize> {
        let bounds = &histograms.bounds;
        let fits = |state: &HistogramState| matches!(state, HistogramState::Accumulator(sum) if sum.has_bounds(bounds));
        if self.dense.is_none() && self.float_steps.is_empty() && self.histograms.values().all(fits)
        {
            self.dense = Some(Box::new(DenseSum::new(bounds.clone())));
        }
        let sum = self
            .dense
            .as_mut()
            .filter(|sum| sum.sums.bounds == *bounds)?;
        let n_before = sum.size();
        sum.add(histograms);
        // The steps that `histograms` has are counted already.
        Some(if self.histograms.is_empty() {
            sum.size() - n_before
        } else {
            0
        })
    }

    /// Moves the dense sum into `histograms`.
    #[inline]
    fn flush_dense(&mut self) {
        let Some(dense) = self.dense.take() else {
            return;
        };
        for (step, sum) in dense.sums.iter() {
            let sum = HistogramAccumulator::of_sum(sum, dense.counts[step]);
            match self.histograms.get_mut(&step) {
                Some(HistogramState::Accumulator(own)) => own.merge(&sum.state(step as u32)),
                _ => drop(
                    self.histograms
                        .insert(step, HistogramState::Accumulator(Box::new(sum))),
                ),
            }
        }
    }

    /// Adds an item at each of `steps`, and returns how many of them had none before. `items` returns those of consecutive steps.
    #[inline]
    fn add_runs<I: Iterator>(
        &mut self,
        steps: &StepSet,
        items: impl Fn(Range<usize>) -> I,
        new: impl Fn(I::Item) -> A,
        add: impl Fn(&mut A, I::Item),
    ) -> usize {
        let mut n_new = 0;
        self.floats.cover(steps.span(), A::EMPTY);
        steps.for_each_run(&self.float_steps, |run, has_items| {
            let pairs = (self.floats.slice_mut(run.clone()).iter_mut()).zip(items(run.clone()));
            if has_items {
                pairs.for_each(|(accumulator, item)| add(accumulator, item));
            } else {
                pairs.for_each(|(accumulator, item)| *accumulator = new(item));
                n_new += run.len();
            }
        });
        if n_new > 0 {
            self.float_steps.union(steps);
        }
        n_new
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
    pub(super) fn into_column(mut self, notes: &mut Notes) -> Column {
        self.flush_dense();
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
    pub(super) fn write(mut self, series: &mut PartialSeries) -> EvalResult {
        self.flush_dense();
        self.check_mergeable()?;
        let n_steps = self.float_steps.count();
        series.steps.reserve_exact(n_steps);
        series.numbers = Numbers::from_elem(0.0, n_steps * A::WIDTH);
        self.float_steps.for_each_run(&self.float_steps, |run, _| {
            let states = series.numbers[series.steps.len() * A::WIDTH..].chunks_exact_mut(A::WIDTH);
            series.steps.extend(run.start as u32..run.end as u32);
            (self.floats.slice(run).iter().zip(states)).for_each(|(own, state)| own.write(state));
        });
        for (i, state) in &self.histograms {
            if let HistogramState::Accumulator(accumulator) = state {
                series.histograms.push(accumulator.state(*i as u32));
            }
        }
        Ok(())
    }

    /// Adds the series whose state is `series`.
    pub(super) fn merge(&mut self, series: &PartialSeries) -> EvalResult {
        self.flush_dense();
        self.floats.cover(series.span(), A::EMPTY);
        for (steps, numbers) in series.runs(A::WIDTH) {
            let states = |run: Range<usize>| {
                let numbers = &numbers[(run.start - steps.start) * A::WIDTH..];
                numbers.chunks_exact(A::WIDTH).map(A::read)
            };
            self.add_runs(&StepSet::of_range(&steps), states, |state| state, A::merge);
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
