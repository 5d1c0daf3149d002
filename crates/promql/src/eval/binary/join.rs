//! Arithmetic and comparison operators between two vectors.
//!
//! The "one" side has at most one series per match group and step, the "many" side may have several. The "one" side is
//! collected first, then the series of the "many" side are joined with it, one at a time. The result is collected too,
//! because a series of the result may be computed from different series at different steps.
//!
//! Source: `VectorBinop` in Prometheus, `promql/engine.go`.
use model::Labels;

use super::{
    joiner::{Joiner, OneSideGroup},
    match_groups::{MatchGroups, match_labels},
};
use crate::{
    ast::{Cardinality, Fill, VectorMatching},
    error::{EvalError, Side},
    eval::{EvalResult, Evaluator, Sink, column::EvalSeries, grid::Grid, step_set::StepSet},
    plan::tree::VectorVectorBinary,
};

/// Two series of the "one" side that are in the same match group and have values at the same steps.
struct Duplicate {
    steps: StepSet,
    group: Labels,
    series: [Labels; 2],
}

impl Evaluator<'_> {
    /// Evaluates an arithmetic or comparison operator.
    pub(super) fn join(
        &self,
        call: &VectorVectorBinary,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let [lhs, rhs] = &*call.sides;
        let (many, one) = match call.matching.cardinality {
            Cardinality::OneToMany => (rhs, lhs),
            _ => (lhs, rhs),
        };
        let baseline = self.current_samples.get();
        // As in Prometheus, the left value fills the "many" side even if that is on the right.
        let Fill {
            left: fill_many,
            right: fill_one,
        } = call.matching.fill;
        let mut groups = MatchGroups::new(&call.matching);
        let mut duplicates = Vec::new();
        self.vector(one, grid, &mut |series| {
            let group = groups.get_or_insert_with(&series.labels, OneSideGroup::new);
            if group.steps.overlaps(&series.column.steps()) {
                duplicates.push(duplicate(group, &series, &call.matching));
            }
            group.steps.union(&series.column.steps());
            group.series.push(series);
            Ok(())
        })?;
        // The error needs all series of the other side, and names the first duplicates in the order of the storage.
        if self.has_divided_series && !duplicates.is_empty() {
            return Err(EvalError::Indivisible("a join has duplicate series"));
        }
        let mut joiner = Joiner::new(call, self.plan.options.delayed_name_removal);
        let mut many_steps = StepSet::default();
        let mut first_error = None;
        self.vector(many, grid, &mut |series| {
            many_steps.union(&series.column.steps());
            let group = if fill_one.is_some() {
                Some(groups.get_or_insert_with(&series.labels, OneSideGroup::new))
            } else {
                groups.get(&series.labels)
            };
            let result = match group {
                Some(group) => joiner.join(&series, group),
                None => Ok(()),
            };
            match result {
                // Duplicates take precedence over this error, but whether they matter is known only at the end.
                Err(error) if !duplicates.is_empty() => {
                    first_error.get_or_insert(error);
                    Ok(())
                }
                result => result,
            }
        })?;
        // Prometheus ignores duplicates at steps at which the other side is empty, unless it fills in values.
        let first_step = |duplicate: &Duplicate| {
            let mut steps = duplicate.steps.clone();
            if call.matching.fill == Fill::NONE {
                steps.intersect(&many_steps);
            }
            steps.first()
        };
        if let Some(duplicate) = duplicates
            .iter()
            .filter(|duplicate| first_step(duplicate).is_some())
            .min_by_key(|duplicate| first_step(duplicate))
        {
            return Err(duplicate_error(call.matching.cardinality, duplicate));
        }
        if let Some(error) = first_error {
            return Err(error);
        }
        if let Some(value) = fill_many {
            for group in groups.states.values_mut() {
                joiner.fill_many(value, group)?;
            }
        }
        let (n_samples, mut series, notes) = joiner.finish();
        for note in notes {
            // Each step has only the annotation of its last series.
            if self.has_divided_series {
                return Err(EvalError::Indivisible("a join has annotations"));
            }
            self.annotate(note, &call.span);
        }
        self.set_samples(baseline + n_samples)?;
        series.try_for_each(|series| series.unless_empty(&mut *sink))
    }
}

/// Describes the conflict between `series` and the first series of its group that overlaps it.
fn duplicate(group: &OneSideGroup, series: &EvalSeries, matching: &VectorMatching) -> Duplicate {
    let series_steps = series.column.steps();
    let other = group
        .series
        .iter()
        .find(|other| other.column.steps().overlaps(&series_steps))
        .expect("the steps of a group are those of its series");
    let mut steps = other.column.steps().into_owned();
    steps.intersect(&series_steps);
    Duplicate {
        steps,
        group: match_labels(matching, &series.labels),
        series: [other.labels.clone(), series.labels.clone()],
    }
}

fn duplicate_error(cardinality: Cardinality, duplicate: &Duplicate) -> EvalError {
    let mut series = duplicate.series.each_ref().map(Labels::to_string);
    series.sort();
    EvalError::DuplicateSeries {
        group: duplicate.group.clone(),
        side: match cardinality {
            Cardinality::OneToMany => Side::Left,
            _ => Side::Right,
        },
        series: Box::new(series),
    }
}
