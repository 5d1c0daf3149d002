//! The set operators `and`, `or` and `unless`.
//!
//! The side that only decides which series are kept is reduced to the steps at which each match group has a value.
use super::match_groups::MatchGroups;
use crate::{
    ast::BinaryOp,
    eval::{
        EvalResult, Evaluator, Sink, column::Column, grid::Grid, merge::SeriesMerger,
        step_set::StepSet,
    },
    plan::tree::VectorVectorBinary,
};

impl Evaluator<'_> {
    /// Evaluates `and` and `unless`: the left series at the steps at which the right side has a match, or has none.
    pub(super) fn filter_left(
        &self,
        call: &VectorVectorBinary,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let [lhs, rhs] = &*call.sides;
        let mut right: MatchGroups<StepSet> = MatchGroups::new(&call.matching);
        self.consume(rhs, grid, &mut |series| {
            let steps = right.get_or_insert_with(&series.labels, |_| StepSet::default());
            steps.union(&series.column.steps());
        })?;
        self.filter(
            lhs,
            grid,
            sink,
            &mut |labels, column| match (call.op, right.get(labels)) {
                (BinaryOp::And, Some(steps)) => column.retain(steps),
                (BinaryOp::And, None) => *column = Column::default(),
                (_, Some(steps)) => column.remove(steps),
                (_, None) => {}
            },
        )
    }

    /// Evaluates `or`: the left side, and the right side where the left has no matching series.
    ///
    /// Collects the result, because both sides may contribute to one series at different steps.
    pub(super) fn union(
        &self,
        call: &VectorVectorBinary,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let [lhs, rhs] = &*call.sides;
        let mut left: MatchGroups<StepSet> = MatchGroups::new(&call.matching);
        let mut merger = SeriesMerger::default();
        self.vector(lhs, grid, &mut |series| {
            let steps = left.get_or_insert_with(&series.labels, |_| StepSet::default());
            steps.union(&series.column.steps());
            merger.add(series)
        })?;
        self.vector(rhs, grid, &mut |mut series| {
            if let Some(steps) = left.get(&series.labels) {
                self.update(&mut series.column, |column| column.remove(steps))?;
            }
            series.unless_empty(|series| merger.add(series))
        })?;
        merger.send_to(sink)
    }
}
