//! Evaluates an aggregation over some of its series, and merges the resulting [states](crate::partial).
use std::sync::Arc;

use model::sort_by_labels;

use super::{
    Groups,
    accumulator::{Avg, Count, Group, Max, Min, Sum},
    group_accumulator::GroupAccumulator,
    mergeable::Mergeable,
    variance::{Stddev, Stdvar},
};
use crate::{
    annotations::Annotation,
    error::EvalError,
    eval::{
        Check, Clock, EvalResult, Evaluator, Grid, Sink,
        column::{Column, EvalSeries},
        profile::Profile,
        range::NameRemoval,
        select::SampleField,
    },
    partial::{HistogramSum, Partial, PartialSeries},
    plan::{
        Cut, CutOp, Plan, ResultOrder,
        tree::{AggregateCall, AggregateKind, Fold, InstantSelector, RangeCall},
    },
    source::Source,
};

/// The maximum number of values of `quantile` in one [`PartialSeries`], which must fit into a message.
const MAX_VALUES: usize = 1 << 16;

type States = Result<Vec<PartialSeries>, EvalError>;

/// Returns the state of the cut with the index `cut` after the series of `source`.
///
/// # Errors
/// [`EvalError::Indivisible`], and those of [`evaluate`](crate::evaluate).
pub fn evaluate_cut<'a>(
    plan: &'a Plan,
    cut: usize,
    source: &'a dyn Source,
    check: &'a Check<'a>,
    clock: Option<&'a Clock<'a>>,
) -> Result<Partial, EvalError> {
    let Cut { op, grid, .. } = &plan.cuts[cut];
    // How often the samples count in a subquery or a step-invariant expression is decided when the state is merged.
    let accounting = Grid::of(plan.steps, &plan.options).accounting;
    let grid = Grid {
        accounting,
        ..*grid
    };
    let evaluator = Evaluator {
        has_divided_series: true,
        ..Evaluator::new(plan, grid, source, check, clock)
    };
    evaluator.begin(grid)?;
    let series = match op {
        CutOp::Aggregate(call) => evaluator.states(call, grid)?,
        CutOp::Range(call) => evaluator
            .result_states(|sink| evaluator.range_call(call, NameRemoval::Required, grid, sink))?,
        CutOp::Filter(call) => {
            evaluator.result_states(|sink| evaluator.vector_scalar_operator(call, grid, sink))?
        }
        CutOp::Select(select) => evaluator.result_states(|sink| {
            evaluator.select_latest(select, grid, SampleField::Value, sink)
        })?,
    };
    let annotations: Vec<Annotation> = evaluator.annotations.borrow().iter().cloned().collect();
    if annotations.iter().any(|a| !a.note.details().is_empty()) {
        return Err(EvalError::Indivisible("an annotation counts samples"));
    }
    Ok(Partial {
        series,
        annotations,
        samples: evaluator
            .sample_stats
            .into_counts(evaluator.peak_samples.get()),
        costs: evaluator
            .profile
            .map(Profile::into_costs)
            .unwrap_or_default(),
    })
}

impl EvalSeries {
    /// Returns the series whose values are the states of `series`.
    pub(in crate::eval) fn of_state(series: &PartialSeries) -> Self {
        let mut column = Column::over(series.span());
        (series.states(1)).for_each(|(i, value)| column.set_float(i, value[0]));
        for state in &series.histograms {
            column.set_histogram(state.step as usize, Arc::new(state.sum.clone()));
        }
        Self {
            labels: series.labels.clone(),
            drop_name: series.drop_name,
            column,
        }
    }
}

impl Evaluator<'_> {
    fn states(&self, call: &AggregateCall, grid: Grid) -> States {
        match &call.kind {
            AggregateKind::Fold(Fold::Sum) => self.fold_states::<Sum>(call, grid),
            AggregateKind::Fold(Fold::Avg) => self.fold_states::<Avg>(call, grid),
            AggregateKind::Fold(Fold::Count) => self.fold_states::<Count>(call, grid),
            AggregateKind::Fold(Fold::Min) => self.fold_states::<Min>(call, grid),
            AggregateKind::Fold(Fold::Max) => self.fold_states::<Max>(call, grid),
            AggregateKind::Fold(Fold::Group) => self.fold_states::<Group>(call, grid),
            AggregateKind::Fold(Fold::Stddev) => self.fold_states::<Stddev>(call, grid),
            AggregateKind::Fold(Fold::Stdvar) => self.fold_states::<Stdvar>(call, grid),
            AggregateKind::CountValues(label) => {
                self.write_accumulators(self.value_counts(call, label, grid)?)
            }
            AggregateKind::Quantile(_) => self.quantile_states(call, grid),
            // The best of all series are among the best of the source, or in another place.
            AggregateKind::Limit(..) => self.result_states(|sink| self.aggregate(call, grid, sink)),
            AggregateKind::LimitRatio(_) => {
                Err(EvalError::Indivisible("it has no mergeable state"))
            }
        }
    }

    fn fold_states<A: Mergeable>(&self, call: &AggregateCall, grid: Grid) -> States {
        self.write_accumulators(self.accumulators::<A>(call, grid, true)?)
    }

    fn write_accumulators<A: Mergeable>(&self, groups: Groups<GroupAccumulator<A>>) -> States {
        let mut states = Vec::with_capacity(groups.len());
        for group in groups.into_list() {
            self.check()?;
            let mut series = PartialSeries::new(group.labels, group.drop_name);
            group.state.write(&mut series)?;
            states.push(series);
        }
        Ok(states)
    }

    fn quantile_states(&self, call: &AggregateCall, grid: Grid) -> States {
        let mut states = Vec::new();
        for group in self.group_values(call, grid)?.into_list() {
            let mut values = (group.state.iter())
                .flat_map(|(i, values)| values.iter().map(move |value| (i as u32, *value)))
                .peekable();
            while values.peek().is_some() {
                self.check()?;
                let (steps, numbers) = values.by_ref().take(MAX_VALUES).unzip();
                states.push(PartialSeries {
                    labels: group.labels.clone(),
                    drop_name: group.drop_name,
                    steps,
                    numbers,
                    histograms: Vec::new(),
                });
            }
        }
        Ok(states)
    }

    /// Returns the series that `evaluate` sends as states.
    fn result_states(&self, evaluate: impl FnOnce(&mut Sink<'_>) -> EvalResult) -> States {
        let mut states = Vec::new();
        evaluate(&mut |series| {
            self.check()?;
            let mut state = PartialSeries::new(series.labels, series.drop_name);
            for (i, value) in series.column.floats() {
                state.steps.push(i as u32);
                state.numbers.push(value);
            }
            let histograms = series.column.histograms();
            (state.histograms).extend(histograms.map(|(i, one)| HistogramSum::of(i as u32, one)));
            states.push(state);
            Ok(())
        })?;
        Ok(states)
    }

    /// Returns the states of `cut` after the series that are not in the source.
    pub(super) fn partials(&self, cut: Option<usize>) -> &[Partial] {
        cut.map_or(&[], |cut| self.source.partials(cut))
    }

    /// Evaluates a range function. If it is a cut, adds the results of the series that are not in the source.
    pub(in crate::eval) fn divided_range_call(
        &self,
        call: &RangeCall,
        name_removal: NameRemoval,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let Some(cut) = self.plan.cut_of_range(call) else {
            return self.range_call(call, name_removal, grid, sink);
        };
        self.with_results_of(cut, grid, sink, |sink| {
            self.range_call(call, NameRemoval::Required, grid, sink)
        })
    }

    /// The same for an instant selector.
    pub(in crate::eval) fn divided_select(
        &self,
        select: &InstantSelector,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let evaluate =
            |sink: &mut Sink<'_>| self.select_latest(select, grid, SampleField::Value, sink);
        match self.plan.cut_of_selector(select) {
            Some(cut) => self.with_results_of(cut, grid, sink, evaluate),
            None => evaluate(sink),
        }
    }

    /// Sends the series that `evaluate` finds in the source, and those that are the states of `cut`.
    fn with_results_of(
        &self,
        cut: usize,
        grid: Grid,
        sink: &mut Sink<'_>,
        evaluate: impl FnOnce(&mut Sink<'_>) -> EvalResult,
    ) -> EvalResult {
        let send_all = |sink: &mut Sink<'_>| {
            evaluate(sink)?;
            self.visit_partials(Some(cut), grid, 1, |state| {
                sink(EvalSeries::of_state(state))
            })
        };
        if self.plan.order != ResultOrder::ByOperators {
            return send_all(sink);
        }

        let mut all = Vec::new();
        send_all(&mut |series| {
            all.push(series);
            Ok(())
        })?;
        // The order of the result must not show where a series was evaluated.
        sort_by_labels(&mut all, |series| &series.labels);
        all.into_iter().try_for_each(sink)
    }

    /// Returns the states of `call` if they need no merge: the source has given it no `groups`, and all other series were in one place.
    pub(super) fn final_states<G>(
        &self,
        call: &AggregateCall,
        grid: Grid,
        width: usize,
        groups: &Groups<G>,
    ) -> Result<Option<&[PartialSeries]>, EvalError> {
        match self.partials(self.plan.cut_of(call)) {
            [only] if groups.len() == 0 && self.plan.order != ResultOrder::ByOperators => {
                self.visit_partials(self.plan.cut_of(call), grid, width, |_| Ok(()))?;
                Ok(Some(&only.series))
            }
            _ => Ok(None),
        }
    }

    /// Merges the states of `call` into `groups`.
    pub(super) fn merge_accumulators<A: Mergeable>(
        &self,
        call: &AggregateCall,
        grid: Grid,
        groups: &mut Groups<GroupAccumulator<A>>,
    ) -> EvalResult {
        self.visit_partials(self.plan.cut_of(call), grid, A::WIDTH, |series| {
            groups
                .of_labels(
                    series.labels.clone(),
                    series.drop_name,
                    GroupAccumulator::new,
                )
                .merge(series)
        })
    }

    /// Calls `visit` with the states of `cut`, which have `width` numbers for each step. Their samples, annotations and costs
    /// count as those of this evaluation.
    pub(in crate::eval) fn visit_partials(
        &self,
        cut: Option<usize>,
        grid: Grid,
        width: usize,
        mut visit: impl FnMut(&PartialSeries) -> EvalResult,
    ) -> EvalResult {
        for Partial {
            series,
            annotations,
            samples,
            costs,
        } in self.partials(cut)
        {
            self.add_samples(samples.peak)?;
            let n_read = self.sample_stats.total();
            self.sample_stats
                .add_counts(grid, samples.total, &samples.by_step);
            if let Some(profile) = &self.profile {
                profile.add(costs, self.sample_stats.total() - n_read);
            }
            for Annotation { note, span } in annotations.iter().cloned() {
                self.annotations.borrow_mut().add(note, span);
            }
            for series in series {
                self.check()?;
                if !series.is_valid(width, grid.len) {
                    return Err(EvalError::Indivisible("a state is invalid"));
                }
                visit(series)?;
            }
        }
        Ok(())
    }
}
