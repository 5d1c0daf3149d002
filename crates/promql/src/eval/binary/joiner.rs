//! Joins pairs of series and collects the results.
use foldhash::HashMap;
use model::{Labels, LabelsBuilder};

use super::{
    comparison_result, drops_name,
    match_groups::match_labels,
    operator::{OperatorResult, StepNotes, apply},
};
use crate::{
    annotations::Notes,
    ast::Cardinality,
    error::EvalError,
    eval::{
        EvalResult,
        arithmetic::scalar_operator,
        column::{Column, EvalSeries},
        merge::{SeriesMerger, without_metadata},
        step_set::StepSet,
    },
    plan::tree::VectorVectorBinary,
};

/// A match group of the "one" side.
#[derive(Default)]
pub(super) struct OneSideGroup {
    pub(super) series: Vec<EvalSeries>,
    /// The steps at which any of the series has a value.
    pub(super) steps: StepSet,
    /// The steps at which the group was joined with a series of the "many" side.
    ///
    /// One-to-one matching allows one match per step, under the key of the empty label set. Otherwise each label set of
    /// the result may occur once per step.
    matched: HashMap<Labels, StepSet>,
}

/// Applies the operator of a call to pairs of series.
pub(super) struct Joiner<'c> {
    call: &'c VectorVectorBinary,
    delayed_name_removal: bool,
    merger: SeriesMerger,
    notes: StepNotes,
}

impl<'c> Joiner<'c> {
    pub(super) fn new(call: &'c VectorVectorBinary, delayed_name_removal: bool) -> Self {
        Self {
            call,
            delayed_name_removal,
            merger: SeriesMerger::default(),
            notes: StepNotes::default(),
        }
    }

    /// Returns the series of the result and the annotations.
    pub(super) fn finish(self) -> (SeriesMerger, Notes) {
        (self.merger, self.notes.into_notes())
    }

    /// Joins a series of the "many" side with its match group, or with the fill value where that has none.
    pub(super) fn join(&mut self, many: &EvalSeries, group: &mut OneSideGroup) -> EvalResult {
        for one in &group.series {
            self.join_pair(many, one, &mut group.matched)?;
        }
        let Some(value) = self.call.matching.fill.right else {
            return Ok(());
        };
        let mut missing = many.column.steps().into_owned();
        missing.subtract(&group.steps);
        if missing.is_empty() {
            return Ok(());
        }
        let one = self.constant_series(&many.labels, &missing, value);
        self.join_pair(many, &one, &mut group.matched)
    }

    /// Joins a match group with the fill value of the "many" side, at the steps that have no match.
    pub(super) fn fill_many(&mut self, value: f64, group: &mut OneSideGroup) -> EvalResult {
        for one in &group.series {
            let mut missing = one.column.steps().into_owned();
            for steps in group.matched.values() {
                missing.subtract(steps);
            }
            if !missing.is_empty() {
                let many = self.constant_series(&one.labels, &missing, value);
                self.join_pair(&many, one, &mut group.matched)?;
            }
        }
        Ok(())
    }

    /// Returns a series with `value` at `steps` that matches a series with `labels`.
    fn constant_series(&self, labels: &Labels, steps: &StepSet, value: f64) -> EvalSeries {
        let mut column = Column::over(steps.span());
        steps.iter().for_each(|step| column.set_float(step, value));
        EvalSeries::new(match_labels(&self.call.matching, labels), column)
    }

    /// Joins two series at the steps at which both have a value.
    fn join_pair(
        &mut self,
        many: &EvalSeries,
        one: &EvalSeries,
        matched: &mut HashMap<Labels, StepSet>,
    ) -> EvalResult {
        let mut steps = many.column.steps().into_owned();
        steps.intersect(&one.column.steps());
        if steps.is_empty() {
            return Ok(());
        }
        let labels = self.result_labels(&many.labels, &one.labels);
        let (left, right) = match self.call.matching.cardinality {
            Cardinality::OneToMany => (&one.column, &many.column),
            _ => (&many.column, &one.column),
        };
        let has_histograms = left.has_histograms() || right.has_histograms();
        let column = if has_histograms || self.call.op.is_trim() {
            let column = self.join_values(left, right, &mut steps);
            if steps.is_empty() {
                return Ok(());
            }
            self.record_match(matched, &labels, &steps)?;
            column
        } else {
            self.record_match(matched, &labels, &steps)?;
            self.join_floats(left, right, &steps)
        };
        if column.is_empty() {
            return Ok(());
        }
        self.merger.add(EvalSeries {
            labels,
            drop_name: self.call.return_bool,
            column,
        })
    }

    /// Applies the operator to the floats of two columns.
    fn join_floats(&self, left: &Column, right: &Column, steps: &StepSet) -> Column {
        let f = scalar_operator(self.call.op);
        let is_filter = self.call.op.is_comparison() && !self.call.return_bool;
        let mut results = Column::over(steps.span());
        for i in steps.iter() {
            let (Some(left), Some(right)) = (left.float(i), right.float(i)) else {
                continue;
            };
            let result = f(left, right);
            if !is_filter {
                results.set_float(i, result);
            } else if result != 0.0 {
                results.set_float(i, left);
            }
        }
        results
    }

    /// Applies the operator to two columns that may have histograms.
    ///
    /// Removes the steps for which the operator is not defined from `steps`, because they do not count as matches.
    fn join_values(&mut self, left: &Column, right: &Column, steps: &mut StepSet) -> Column {
        let mut results = Column::default();
        let mut undefined = StepSet::default();
        for i in steps.iter() {
            let (Some(left), Some(right)) = (left.value(i), right.value(i)) else {
                continue;
            };
            let (result, note) = match apply(self.call.op, &left, &right) {
                OperatorResult::Value(result, note) => (Some(result), note),
                OperatorResult::Comparison(is_true) => {
                    let result = comparison_result(is_true, self.call.return_bool, &left);
                    (result, None)
                }
                OperatorResult::Undefined(note) => {
                    undefined.insert(i);
                    (None, Some(note))
                }
            };
            if let Some(note) = note {
                self.notes.set(i, note);
            }
            if let Some(result) = result {
                results.set_value(i, result);
            }
        }
        steps.subtract(&undefined);
        results
    }

    /// Records that a match group has a result at `steps`.
    ///
    /// # Errors
    /// Fails if the group already has a result at one of the steps, and the cardinality does not allow a second one.
    fn record_match(
        &self,
        matched: &mut HashMap<Labels, StepSet>,
        labels: &Labels,
        steps: &StepSet,
    ) -> EvalResult {
        let (key, error) = match self.call.matching.cardinality {
            Cardinality::OneToOne => (Labels::empty(), EvalError::ImplicitManyToOne),
            _ => (labels.clone(), EvalError::AmbiguousGrouping),
        };
        let matched_steps = matched.entry(key).or_default();
        if matched_steps.overlaps(steps) {
            return Err(error);
        }
        matched_steps.union(steps);
        Ok(())
    }

    /// Returns the labels of the result.
    ///
    /// Source: `resultMetric` in Prometheus, `promql/engine.go`.
    fn result_labels(&self, many: &Labels, one: &Labels) -> Labels {
        let VectorVectorBinary {
            op,
            matching,
            return_bool,
            ..
        } = self.call;
        let drops_now = drops_name(*op, false) || (*return_bool && !self.delayed_name_removal);
        let labels = if drops_now {
            without_metadata(many)
        } else {
            many.clone()
        };
        let is_listed = |name: &str| matching.labels.iter().any(|l| l == name);
        let labels = match (matching.cardinality, matching.on) {
            (Cardinality::OneToOne, true) => labels.filtered(is_listed),
            (Cardinality::OneToOne, false) => labels.filtered(|name| !is_listed(name)),
            _ => labels,
        };
        if matching.include.is_empty() {
            return labels;
        }
        let mut builder: LabelsBuilder = labels.to_builder();
        for name in &matching.include {
            builder.set(name, one.value(name));
        }
        builder.build()
    }
}
