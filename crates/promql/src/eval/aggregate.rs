//! Aggregation operators.
//!
//! `sum`, `count` and the like update one small accumulator per group and step, so their input is never in memory as a
//! whole.
mod accumulator;
mod count_values;
mod group_accumulator;
mod groups;
mod limit_ratio;
mod mergeable;
mod params;
mod partial;
mod quantile;
mod topk;
mod variance;

use super::{
    EvalResult, Evaluator, Sink,
    column::{Column, EvalSeries},
    grid::Grid,
    range::NameRemoval,
};
use crate::{
    annotations::Notes,
    error::EvalError,
    plan::tree::{AggregateCall, AggregateKind, Fold, VectorOp},
};
use accumulator::{Accumulator, HistogramPolicy};
use group_accumulator::GroupAccumulator;
use groups::{Group, Groups, group_labels, ignores_metadata};
use mergeable::Mergeable;
pub use partial::evaluate_cut;

/// No sum of values up to this size overflows.
const MAX_SUMMAND: f64 = 1e290;

impl Evaluator<'_> {
    /// Evaluates an aggregation.
    pub(super) fn aggregate(
        &self,
        call: &AggregateCall,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        match &call.kind {
            AggregateKind::Fold(fold) => match fold {
                Fold::Sum => self.accumulate::<accumulator::Sum>(call, grid, sink),
                Fold::Avg => self.accumulate::<accumulator::Avg>(call, grid, sink),
                Fold::Count => self.accumulate::<accumulator::Count>(call, grid, sink),
                Fold::Min => self.accumulate::<accumulator::Min>(call, grid, sink),
                Fold::Max => self.accumulate::<accumulator::Max>(call, grid, sink),
                Fold::Group => self.accumulate::<accumulator::Group>(call, grid, sink),
                Fold::Stdvar => self.accumulate::<variance::Stdvar>(call, grid, sink),
                Fold::Stddev => self.accumulate::<variance::Stddev>(call, grid, sink),
            },
            AggregateKind::Quantile(param) => self.quantile(call, param, grid, sink),
            AggregateKind::CountValues(label) => self.count_values(call, label, grid, sink),
            AggregateKind::Limit(ranking, param) => self.topk(call, *ranking, param, grid, sink),
            AggregateKind::LimitRatio(param) => self.limit_ratio(call, param, grid, sink),
        }
    }

    /// Evaluates an aggregation that needs one accumulator per group and step, and adds the series that were aggregated elsewhere.
    fn accumulate<A: Mergeable>(
        &self,
        call: &AggregateCall,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let baseline = self.current_samples.get();
        let mut groups = self.accumulators::<A>(
            call,
            grid,
            !self.partials(self.plan.cut_of(call)).is_empty(),
        )?;
        if let Some(states) = self.final_states(call, grid, A::WIDTH, &groups)? {
            self.set_samples(baseline)?;
            return states.iter().try_for_each(|series| {
                let mut group = Group {
                    labels: series.labels.clone(),
                    drop_name: series.drop_name,
                    state: GroupAccumulator::<A>::new(),
                };
                group.state.merge(series)?;
                self.send_group(call, group, GroupAccumulator::into_column, sink)
            });
        }
        self.merge_accumulators(call, grid, &mut groups)?;
        self.send_groups(call, groups, baseline, GroupAccumulator::into_column, sink)
    }

    /// Adds the series of the source to accumulators. `is_divided` states that other series are added elsewhere.
    fn accumulators<A: Accumulator>(
        &self,
        call: &AggregateCall,
        grid: Grid,
        is_divided: bool,
    ) -> Result<Groups<GroupAccumulator<A>>, EvalError> {
        let is_sum = matches!(A::HISTOGRAMS, HistogramPolicy::Sum | HistogramPolicy::Avg);
        let mut may_overflow = false;
        let add = |group: &mut GroupAccumulator<A>, series: &EvalSeries, notes: &mut Notes| {
            // With `NameRemoval::Optional`, a series may still have a name that annotations must not mention.
            let has_name = self.plan.options.delayed_name_removal || !series.drop_name;
            let name =
                (has_name && series.column.has_histograms()).then(|| series.labels.metric_name());
            may_overflow |= is_divided && is_sum && series.column.has_finite_above(MAX_SUMMAND);
            group.add(&series.column, name.unwrap_or_default(), notes)
        };
        let groups = self.collect_groups(call, grid, GroupAccumulator::new, add)?;
        if may_overflow {
            return Err(EvalError::Indivisible("the sum may overflow"));
        }
        Ok(groups)
    }

    /// Evaluates the argument and adds each series to the state of its group. `add` returns by how many samples the state has grown.
    fn collect_groups<G>(
        &self,
        call: &AggregateCall,
        grid: Grid,
        new: impl Fn() -> G,
        mut add: impl FnMut(&mut G, &EvalSeries, &mut Notes) -> usize,
    ) -> Result<Groups<G>, EvalError> {
        let (mut groups, mut notes) = (Groups::new(), Notes::default());
        let mut add_series = |series: EvalSeries| {
            let group = groups.of_series(&call.grouping, &series.labels, series.drop_name, &new);
            self.replace_samples(series.column.size(), add(group, &series, &mut notes))
        };
        let (part, arg) = match &*call.arg {
            VectorOp::Measured(part, arg) => (Some(*part), &**arg),
            arg => (None, arg),
        };
        self.measure(part, &mut add_series, |add_series| match arg {
            VectorOp::Range(range) if ignores_metadata(&call.grouping) => {
                self.divided_range_call(range, NameRemoval::Optional, grid, add_series)
            }
            _ => self.vector(arg, grid, add_series),
        })?;
        self.annotate_all(notes, &call.arg_span);
        Ok(groups)
    }

    /// Sends one series per group to `sink`.
    ///
    /// `baseline` is the number of samples that were in memory before the argument was evaluated.
    fn send_groups<G>(
        &self,
        call: &AggregateCall,
        groups: Groups<G>,
        baseline: usize,
        into_column: impl Fn(G, &mut Notes) -> Column,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        self.set_samples(baseline)?;
        groups
            .into_ordered(self.plan.order)
            .try_for_each(|group| self.send_group(call, group, &into_column, sink))
    }

    #[inline]
    fn send_group<G>(
        &self,
        call: &AggregateCall,
        group: Group<G>,
        into_column: impl Fn(G, &mut Notes) -> Column,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let mut notes = Notes::default();
        let column = into_column(group.state, &mut notes);
        self.annotate_all(notes, &call.arg_span);
        if column.is_empty() {
            return Ok(());
        }
        self.add_samples(column.size())?;
        sink(EvalSeries {
            labels: group.labels,
            drop_name: group.drop_name,
            column,
        })
    }
}
