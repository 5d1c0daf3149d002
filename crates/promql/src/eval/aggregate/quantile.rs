//! `quantile`, which keeps the values of each group and step.
use super::Groups;
use crate::{
    annotations::{Note, Notes},
    error::EvalError,
    eval::{
        EvalResult, Evaluator, Sink,
        column::{Column, EvalSeries},
        grid::Grid,
        quantile::quantile,
        step_vec::StepVec,
    },
    plan::tree::{AggregateCall, Param},
};

impl Evaluator<'_> {
    /// Evaluates `quantile`.
    pub(super) fn quantile(
        &self,
        call: &AggregateCall,
        param: &Param,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let baseline = self.current_samples.get();
        let quantiles = self.param(param, grid)?;
        if quantiles.has_nan() {
            self.annotate(Note::InvalidQuantile(f64::NAN), &param.span);
        }
        if quantiles.max() > 1.0 {
            self.annotate(Note::InvalidQuantile(quantiles.max()), &param.span);
        }
        if quantiles.min() < 0.0 {
            self.annotate(Note::InvalidQuantile(quantiles.min()), &param.span);
        }
        let mut groups = self.group_values(call, grid)?;
        self.visit_partials(self.plan.cut_of(call), grid, 1, |series| {
            let group = groups.of_labels(series.labels.clone(), series.drop_name, StepVec::default);
            series
                .states(1)
                .for_each(|(i, value)| group.entry(i).extend(value));
            Ok(())
        })?;
        let into_column = |mut group: StepVec<Vec<f64>>, _: &mut Notes| {
            let mut column = Column::over(group.span());
            for (i, values) in group.iter_mut() {
                if !values.is_empty() {
                    column.set_float(i, quantile(quantiles.0[i], values));
                }
            }
            column
        };
        self.send_groups(call, groups, baseline, into_column, sink)
    }

    /// Returns the values of the series of the source, by group and step.
    pub(super) fn group_values(
        &self,
        call: &AggregateCall,
        grid: Grid,
    ) -> Result<Groups<StepVec<Vec<f64>>>, EvalError> {
        let add = |group: &mut StepVec<Vec<f64>>, series: &EvalSeries, notes: &mut Notes| {
            let steps = series.column.float_steps();
            group.cover(steps.span(), Vec::new());
            let floats = series.column.floats();
            floats.for_each(|(i, value)| group[i].push(value));
            if series.column.has_histograms() {
                notes.add(Note::IgnoredInAggregation("quantile"));
            }
            steps.count()
        };
        self.collect_groups(call, grid, StepVec::default, add)
    }
}
