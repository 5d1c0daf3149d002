//! `absent` and `absent_over_time`.
use model::Labels;

use super::{
    thinned::OmittedCounts,
    windows::{WindowIndexes, for_each_window},
};
use crate::{
    eval::{
        EvalResult, Evaluator, Sink,
        column::{Column, EvalSeries},
        grid::Grid,
        sample_stats::StepAccounting,
        step_set::StepSet,
    },
    plan::tree::{MatrixOp, VectorOp},
};

impl Evaluator<'_> {
    /// Evaluates `absent_over_time`: 1 at each step at which no series has a sample in its window.
    pub(in crate::eval) fn absent_over_time(
        &self,
        matrix: &MatrixOp,
        labels: &Labels,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let baseline = self.current_samples.get();
        let mut present = StepSet::default();
        let (mut indexes, mut omitted) = (WindowIndexes::default(), OmittedCounts::default());
        let accounting = StepAccounting::Ignored;
        self.range_samples(matrix, grid, accounting, &mut |labels, _, samples| {
            indexes.update(matrix, grid, samples);
            omitted.update(samples);
            let mut n_omitted = 0;
            let mut sizes = for_each_window(
                matrix,
                grid,
                labels,
                samples,
                &indexes,
                self.check,
                |window| {
                    present.insert(window.step);
                    n_omitted += omitted.among(window.first_index..window.end_index());
                    Ok(())
                },
            )?;
            sizes.add_omitted(n_omitted);
            self.sample_stats.add_windows(grid, &sizes);
            self.add_temporary_samples(sizes.largest)
        })?;
        self.send_absent(&present, labels, baseline, grid, sink)
    }

    /// Evaluates `absent`: 1 at each step at which no series has a value.
    pub(in crate::eval) fn absent(
        &self,
        arg: &VectorOp,
        labels: &Labels,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let baseline = self.current_samples.get();
        let mut present = StepSet::default();
        self.consume(arg, grid, &mut |series| {
            present.union(&series.column.steps())
        })?;
        self.send_absent(&present, labels, baseline, grid, sink)
    }

    /// Sends a series that has the value 1 at the steps that are not `present`.
    fn send_absent(
        &self,
        present: &StepSet,
        labels: &Labels,
        baseline: usize,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let mut column = Column::full(vec![1.0; grid.len]);
        column.remove(present);
        self.set_samples(baseline + column.size())?;
        EvalSeries::new(labels.clone(), column).unless_empty(sink)
    }
}
