//! Joins pairs of series and collects the results.
use std::collections::BTreeSet;

use model::Labels;
use smallvec::SmallVec;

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
        label_map::LabelMap,
        merge::{is_metadata_label, without_metadata},
        step_set::StepSet,
    },
    plan::tree::VectorVectorBinary,
};

/// A match group of the "one" side.
pub(super) struct OneSideGroup {
    pub(super) series: SmallVec<[EvalSeries; 1]>,
    /// The steps at which any of the series has a value.
    pub(super) steps: StepSet,
    matched: Matches,
}

/// The steps at which a match group was joined with a series of the "many" side.
struct Matches {
    /// The number of the match group.
    group: usize,
    steps: StepSet,
}

impl OneSideGroup {
    pub(super) fn new(number: usize) -> Self {
        Self {
            series: SmallVec::new(),
            steps: StepSet::default(),
            matched: Matches {
                group: number,
                steps: StepSet::default(),
            },
        }
    }
}

/// A series of the result.
#[derive(Default)]
struct Joined {
    column: Column,
    /// The matches that led to its labels, including those that a comparison has filtered out. Unused in one-to-one matching.
    matches: SmallVec<[Matches; 1]>,
}

impl Joined {
    /// Records that the match group `group` gives this series at `steps`, which it may do once for each step.
    fn record_match(&mut self, group: usize, steps: StepSet) -> EvalResult {
        match self.matches.iter_mut().find(|other| other.group == group) {
            Some(earlier) if earlier.steps.overlaps(&steps) => {
                return Err(EvalError::AmbiguousGrouping);
            }
            Some(earlier) => earlier.steps.union(&steps),
            None => self.matches.push(Matches { group, steps }),
        }
        Ok(())
    }
}

/// Applies the operator of a call to pairs of series.
pub(super) struct Joiner<'c> {
    call: &'c VectorVectorBinary,
    /// The labels that are copied from the "one" side.
    included: BTreeSet<&'c str>,
    drops_metadata: bool,
    results: LabelMap<Joined>,
    notes: StepNotes,
}

impl<'c> Joiner<'c> {
    pub(super) fn new(call: &'c VectorVectorBinary, delayed_name_removal: bool) -> Self {
        Self {
            call,
            included: call.matching.include.iter().map(String::as_str).collect(),
            drops_metadata: drops_name(call.op, call.return_bool && !delayed_name_removal),
            results: LabelMap::default(),
            notes: StepNotes::default(),
        }
    }

    /// Returns the size of the result in samples, its series, some of which may be empty, and the annotations.
    pub(super) fn finish(self) -> (usize, impl Iterator<Item = EvalSeries>, Notes) {
        let (results, drop_name) = (self.results, self.call.return_bool);
        let n_samples = results.values().map(|joined| joined.column.size()).sum();
        let series = results
            .into_entries(false)
            .map(move |(labels, Joined { column, .. })| EvalSeries {
                labels,
                drop_name,
                column,
            });
        (n_samples, series, self.notes.into_notes())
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
            missing.subtract(&group.matched.steps);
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
        matched: &mut Matches,
    ) -> EvalResult {
        let mut steps = many.column.steps().into_owned();
        steps.intersect(&one.column.steps());
        if steps.is_empty() {
            return Ok(());
        }
        let (left, right) = match self.call.matching.cardinality {
            Cardinality::OneToMany => (&one.column, &many.column),
            _ => (&many.column, &one.column),
        };
        let has_histograms = left.has_histograms() || right.has_histograms();
        let column = if has_histograms || self.call.op.is_trim() {
            self.join_values(left, right, &mut steps)
        } else {
            self.join_floats(left, right, &steps)
        };
        let is_one_to_one = self.call.matching.cardinality == Cardinality::OneToOne;
        if is_one_to_one && matched.steps.overlaps(&steps) {
            return Err(EvalError::ImplicitManyToOne);
        }
        matched.steps.union(&steps);
        if steps.is_empty() || (is_one_to_one && column.is_empty()) {
            return Ok(());
        }
        let labels = self.result_labels(&many.labels, &one.labels);
        let joined = self.results.get_or_insert_with(labels, Joined::default);
        if !is_one_to_one {
            joined.record_match(matched.group, steps)?;
        }
        if column.is_empty() {
            return Ok(());
        }
        joined.column.merge(column)
    }

    /// Applies the operator to the floats of two columns.
    fn join_floats(&self, left: &Column, right: &Column, steps: &StepSet) -> Column {
        let f = scalar_operator(self.call.op);
        let is_filter = self.call.op.is_comparison() && !self.call.return_bool;
        let span = steps.span();
        let [left, right] = [left, right].map(|side| side.all_floats().slice(span.clone()));
        let values = left
            .iter()
            .zip(right)
            .map(|(left, right)| match f(*left, *right) {
                result if is_filter => (result != 0.0).then_some(*left),
                result => Some(result),
            });
        let mut results = Column::of_floats(span, values);
        results.retain(steps);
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

    /// Returns the labels of the result.
    ///
    /// Source: `resultMetric` in Prometheus, `promql/engine.go`.
    fn result_labels(&self, many: &Labels, one: &Labels) -> Labels {
        let matching = &self.call.matching;
        let keeps_all = matching.cardinality != Cardinality::OneToOne
            || (!matching.on && matching.labels.is_empty());
        if keeps_all && self.included.is_empty() {
            return if self.drops_metadata {
                without_metadata(many)
            } else {
                many.clone()
            };
        }
        let keep = |name: &str| {
            !(self.drops_metadata && is_metadata_label(name))
                && (keeps_all || matching.labels.iter().any(|l| l == name) == matching.on)
        };
        many.edited(
            keep,
            self.included.iter().map(|name| (*name, one.value(name))),
        )
    }
}
