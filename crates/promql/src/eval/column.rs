//! The values of one series at the steps of a grid.
use std::{borrow::Cow, cell::OnceCell, ops::Range, sync::Arc};

use model::{Histogram, Labels, Value};

use super::{EvalResult, dense::DenseHistograms, step_set::StepSet, step_vec::StepVec};
use crate::error::EvalError;

/// Columns that span more steps than this are charged for steps without a value too, see [`Column::size`].
const HUGE_GRID: usize = 20_000;

/// A series under evaluation.
#[derive(Clone, Debug)]
pub(crate) struct EvalSeries {
    pub(crate) labels: Labels,
    /// With delayed name removal, whether the result drops the metric name.
    pub(crate) drop_name: bool,
    pub(crate) column: Column,
}

impl EvalSeries {
    /// Returns a series that keeps its metric name.
    pub(crate) fn new(labels: Labels, column: Column) -> Self {
        Self {
            labels,
            drop_name: false,
            column,
        }
    }

    /// Passes the series to `send`, unless it has no values.
    pub(crate) fn unless_empty(self, send: impl FnOnce(Self) -> EvalResult) -> EvalResult {
        if self.column.is_empty() {
            Ok(())
        } else {
            send(self)
        }
    }
}

/// An optional value per step, either a float or a histogram.
#[derive(Clone, Debug, Default)]
pub(crate) struct Column {
    /// The floats of at least `float_steps`; arbitrary at other steps.
    floats: StepVec<f64>,
    float_steps: StepSet,
    /// `None` for most series, which have floats only.
    histograms: Option<Box<Histograms>>,
}

/// The histograms of a column. No step has both a float and a histogram.
#[derive(Clone, Debug, Default)]
struct Histograms {
    /// Made from `dense` when an operator needs single histograms.
    by_step: OnceCell<ByStep>,
    /// The same histograms, until they are changed.
    dense: Option<DenseHistograms>,
    steps: StepSet,
}

type ByStep = StepVec<Option<Arc<Histogram>>>;

impl Histograms {
    fn by_step(&self) -> &ByStep {
        self.by_step.get_or_init(|| {
            let mut all = ByStep::default();
            for (step, histogram) in self.dense.iter().flat_map(DenseHistograms::iter) {
                *all.entry(step) = Some(Arc::new(histogram));
            }
            all
        })
    }

    fn parts_mut(&mut self) -> (&mut ByStep, &mut StepSet) {
        self.by_step();
        self.dense = None;
        (
            self.by_step.get_mut().expect("it was just made"),
            &mut self.steps,
        )
    }
}

impl Column {
    /// Returns a column without values that has room for floats at `steps`.
    pub(crate) fn over(steps: Range<usize>) -> Self {
        let floats = StepVec::filled(steps.clone(), 0.0);
        Self::new(floats, StepSet::with_room(&steps))
    }

    /// Returns a column with the items of `values`, which has one for each of `steps`.
    #[inline]
    pub(crate) fn of_floats(
        steps: Range<usize>,
        values: impl Iterator<Item = Option<f64>>,
    ) -> Self {
        let mut present = StepSet::of_range(&steps);
        let mut floats = StepVec::filled(steps, 0.0);
        for ((step, float), value) in floats.iter_mut().zip(values) {
            match value {
                Some(value) => *float = value,
                None => present.remove(step),
            }
        }
        Self::new(floats, present)
    }

    /// Returns a column that has a float at every step.
    pub(crate) fn full(floats: Vec<f64>) -> Self {
        let steps = StepSet::of_range(&(0..floats.len()));
        Self::new(StepVec::new(0, floats), steps)
    }

    /// Returns a column that has the float in `floats` at each of `steps`.
    pub(crate) fn new(floats: StepVec<f64>, steps: StepSet) -> Self {
        Self {
            floats,
            float_steps: steps,
            histograms: None,
        }
    }

    /// Returns a column of `dense`, which must have a step.
    pub(crate) fn of_dense(dense: DenseHistograms) -> Self {
        let histograms = Histograms {
            by_step: OnceCell::new(),
            steps: dense.steps.clone(),
            dense: Some(dense),
        };
        Self {
            histograms: Some(Box::new(histograms)),
            ..Self::default()
        }
    }

    /// Returns the values, if all of them are dense histograms.
    pub(crate) fn dense(&self) -> Option<&DenseHistograms> {
        let dense = self.histograms.as_ref()?.dense.as_ref();
        dense.filter(|_| self.float_steps.is_empty())
    }

    /// Returns the column that has `f` of each histogram, and nothing in place of the floats.
    pub(crate) fn of_histograms(&self, f: fn(&Histogram) -> f64) -> Self {
        let mut floats = Self::over(self.span());
        match self.dense() {
            Some(dense) => dense.iter().for_each(|(i, h)| floats.set_float(i, f(&h))),
            None => self
                .histograms()
                .for_each(|(i, h)| floats.set_float(i, f(h))),
        }
        floats
    }

    /// Returns a float for each step from the first to the last one that has a float. It is arbitrary at steps without one.
    pub(crate) fn all_floats(&self) -> &StepVec<f64> {
        &self.floats
    }

    /// Returns the steps from the first to the last value.
    pub(crate) fn span(&self) -> Range<usize> {
        self.steps().span()
    }

    /// Returns the float at step `i`.
    pub(crate) fn float(&self, i: usize) -> Option<f64> {
        self.float_steps.contains(i).then(|| self.floats[i])
    }

    /// Returns the histogram at step `i`.
    pub(crate) fn histogram(&self, i: usize) -> Option<&Arc<Histogram>> {
        self.histograms.as_ref()?.by_step().get(i)?.as_ref()
    }

    /// Returns the float or histogram at step `i`.
    pub(crate) fn value(&self, i: usize) -> Option<Value> {
        match self.float(i) {
            Some(value) => Some(Value::Float(value)),
            None => self.histogram(i).cloned().map(Value::Histogram),
        }
    }

    /// Sets the float of step `i`, which must not have a histogram.
    #[inline]
    pub(crate) fn set_float(&mut self, i: usize, value: f64) {
        *self.floats.entry(i) = value;
        self.float_steps.insert(i);
    }

    /// Sets the histogram of step `i`, which must not have a float.
    pub(crate) fn set_histogram(&mut self, i: usize, histogram: Arc<Histogram>) {
        let (by_step, steps) = self.histograms.get_or_insert_default().parts_mut();
        *by_step.entry(i) = Some(histogram);
        steps.insert(i);
    }

    /// Sets the value of step `i`, which must not have one.
    pub(crate) fn set_value(&mut self, i: usize, value: Value) {
        match value {
            Value::Float(value) => self.set_float(i, value),
            Value::Histogram(histogram) => self.set_histogram(i, histogram),
        }
    }

    /// Returns the steps that have a float.
    pub(crate) fn float_steps(&self) -> &StepSet {
        &self.float_steps
    }

    /// Returns the steps that have a value.
    pub(crate) fn steps(&self) -> Cow<'_, StepSet> {
        match &self.histograms {
            None => Cow::Borrowed(&self.float_steps),
            Some(histograms) => {
                let mut steps = self.float_steps.clone();
                steps.union(&histograms.steps);
                Cow::Owned(steps)
            }
        }
    }

    /// Returns the steps that have a float, with the floats, in ascending order.
    pub(crate) fn floats(&self) -> impl Iterator<Item = (usize, f64)> + '_ {
        self.float_steps.iter().map(|i| (i, self.floats[i]))
    }

    /// Returns the steps that have a histogram, with the histograms, in ascending order.
    pub(crate) fn histograms(&self) -> impl Iterator<Item = (usize, &Arc<Histogram>)> {
        let by_step = self.histograms.iter().flat_map(|h| h.by_step().iter());
        by_step.filter_map(|(i, histogram)| Some((i, histogram.as_ref()?)))
    }

    /// Returns whether a finite float has a greater magnitude than `limit`.
    pub(crate) fn has_finite_above(&self, limit: f64) -> bool {
        let is_above = |value: f64| (value.abs() > limit) & value.is_finite();
        // The first pass includes steps without a value, which allows vectorization.
        self.floats
            .items()
            .iter()
            .fold(false, |any, value| any | is_above(*value))
            && self.floats().any(|(_, value)| is_above(value))
    }

    /// Returns whether any step has a histogram.
    pub(crate) fn has_histograms(&self) -> bool {
        self.histograms.is_some()
    }

    /// Returns whether no step has a value.
    pub(crate) fn is_empty(&self) -> bool {
        self.float_steps.is_empty() && self.histograms.is_none()
    }

    /// Returns the size of the column in samples, the unit of the query's sample limit.
    ///
    /// Steps without a value are free up to [`HUGE_GRID`]. No range query has more steps, but a subquery such as
    /// `x[1y:1s]` does, and its columns take memory even in the gaps between their values.
    pub(crate) fn size(&self) -> usize {
        if let Some(dense) = self.dense() {
            return dense.steps.count() * dense.size_of_one();
        }
        let n_floats = match self.floats.items().len() {
            len if len > HUGE_GRID => self.float_steps.count().max(len / 4),
            _ => self.float_steps.count(),
        };
        let histograms = self.histograms().map(|(_, h)| h.n_samples());
        n_floats + histograms.sum::<usize>()
    }

    /// Removes the values of all steps that are not in `steps`.
    pub(crate) fn retain(&mut self, steps: &StepSet) {
        self.float_steps.intersect(steps);
        self.retain_histograms(|i| steps.contains(i));
    }

    /// Removes the values of `steps`.
    pub(crate) fn remove(&mut self, steps: &StepSet) {
        self.float_steps.subtract(steps);
        self.retain_histograms(|i| !steps.contains(i));
    }

    fn retain_histograms(&mut self, keep: impl Fn(usize) -> bool) {
        let Some(histograms) = &mut self.histograms else {
            return;
        };
        let (by_step, steps) = histograms.parts_mut();
        for (i, histogram) in by_step.iter_mut() {
            if !keep(i) && histogram.take().is_some() {
                steps.remove(i);
            }
        }
        if steps.is_empty() {
            self.histograms = None;
        }
    }

    /// Removes all histograms.
    pub(crate) fn remove_histograms(&mut self) {
        self.histograms = None;
    }

    /// Applies `f` to each float and removes all histograms.
    pub(crate) fn map_floats(&mut self, f: impl Fn(f64) -> f64) {
        // Computing steps without a value too is harmless and allows vectorization.
        self.floats.iter_mut().for_each(|(_, v)| *v = f(*v));
        self.histograms = None;
    }

    /// Replaces each float by `f(step, float)`, if that returns one, and removes all histograms.
    pub(crate) fn filter_map_floats(&mut self, f: impl Fn(usize, f64) -> Option<f64>) {
        self.histograms = None;
        for (step, float) in self.floats.iter_mut() {
            match f(step, *float) {
                Some(value) => *float = value,
                None => self.float_steps.remove(step),
            }
        }
    }

    /// Applies `f` to each histogram.
    pub(crate) fn map_histograms(&mut self, f: impl Fn(&Arc<Histogram>) -> Arc<Histogram>) {
        if let Some(histograms) = &mut self.histograms {
            let by_step = histograms.parts_mut().0.iter_mut().map(|(_, h)| h);
            by_step.flatten().for_each(|h| *h = f(h));
        }
    }

    /// Negates all values.
    pub(crate) fn negate(&mut self) {
        self.floats.iter_mut().for_each(|(_, v)| *v = -*v);
        self.map_histograms(|histogram| {
            let mut negative = (**histogram).clone();
            negative.multiply(-1.0);
            Arc::new(negative)
        });
    }

    /// Adds the values of `other`.
    ///
    /// # Errors
    /// [`EvalError::DuplicateLabelset`] if some step has a value in both columns.
    pub(crate) fn merge(&mut self, other: Self) -> EvalResult {
        if self.is_empty() {
            *self = other;
            return Ok(());
        }
        if self.steps().overlaps(&other.steps()) {
            return Err(EvalError::DuplicateLabelset);
        }
        self.add_other_steps(&other);
        Ok(())
    }

    /// Adds the values of `other`, which must have none at the steps of this column.
    pub(crate) fn add_other_steps(&mut self, other: &Self) {
        self.floats.cover(other.float_steps.span(), 0.0);
        for (i, value) in other.floats() {
            self.floats[i] = value;
        }
        self.float_steps.union(&other.float_steps);
        for (i, histogram) in other.histograms() {
            self.set_histogram(i, Arc::clone(histogram));
        }
    }

    /// Returns a column of `len` steps that all have the value of the first step.
    pub(crate) fn repeat_first(&self, len: usize) -> Self {
        let mut column = match self.float(0) {
            Some(value) => return Self::full(vec![value; len]),
            None => Self::default(),
        };
        if let Some(histogram) = self.histogram(0) {
            (0..len).for_each(|i| column.set_histogram(i, Arc::clone(histogram)));
        }
        column
    }
}
