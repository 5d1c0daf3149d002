//! `topk`, `bottomk` and `limitk`.
//!
//! Each group keeps the best series found so far at each step. A series stays in memory if it was among them at any
//! step.
use std::cmp::Ordering;

use model::{Labels, Value};
use smallvec::SmallVec;

use super::{Groups, groups::Group};
use crate::{
    annotations::Note,
    eval::{
        EvalResult, Evaluator, Sink,
        column::{Column, EvalSeries},
        grid::Grid,
        quantile::compare_nan_first,
        step_vec::StepVec,
    },
    plan::tree::{AggregateCall, Param, Ranking},
};

/// A series that may be part of the result.
struct Candidate {
    labels: Labels,
    drop_name: bool,
    /// The values of the series if it has histograms. Floats are in [`RankedValue::value`].
    with_histograms: Option<Column>,
}

/// The value of a candidate at one step.
#[derive(Clone, Copy)]
struct RankedValue {
    value: f64,
    /// Index into the list of candidates.
    candidate: usize,
}

impl Ranking {
    /// Returns the name of the aggregation in the annotation about ignored histograms, if it ignores them.
    const fn ignores_histograms(self) -> Option<&'static str> {
        match self {
            Self::Highest => Some("topk"),
            Self::Lowest => Some("bottomk"),
            Self::Any => None,
        }
    }

    /// Returns `Less` if `a` ranks before `b`. Equal values are ordered by labels.
    fn compare(self, candidates: &[Candidate], a: &RankedValue, b: &RankedValue) -> Ordering {
        let by_value = match self {
            Self::Highest => compare_nan_first(b.value, a.value),
            Self::Lowest => compare_nan_first(-b.value, -a.value),
            Self::Any => Ordering::Equal,
        };
        by_value.then_with(|| {
            let [a, b] = [a, b].map(|ranked| &candidates[ranked.candidate].labels);
            a.cmp(b)
        })
    }
}

/// The best values of one group at one step.
#[derive(Clone, Default)]
struct BestValues {
    list: SmallVec<[RankedValue; 1]>,
    /// The worst value that the last [`Self::truncate`] kept. Later values that rank behind it cannot win.
    cutoff: Option<RankedValue>,
}

impl BestValues {
    /// Keeps the best `n` values.
    fn truncate(&mut self, n: usize, compare: impl Fn(&RankedValue, &RankedValue) -> Ordering) {
        if self.list.len() > n {
            self.list.select_nth_unstable_by(n - 1, &compare);
            self.list.truncate(n);
            self.cutoff = self.list.last().copied();
        }
    }
}

impl Evaluator<'_> {
    /// Evaluates `topk`, `bottomk` or `limitk`. The result does not depend on the order of the input.
    pub(super) fn topk(
        &self,
        call: &AggregateCall,
        ranking: Ranking,
        param: &Param,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let Some(limits) = self.param(param, grid)?.limits()? else {
            return Ok(());
        };
        let baseline = self.current_samples.get();
        let mut candidates: Vec<Candidate> = Vec::new();
        let mut groups: Groups<StepVec<BestValues>> = Groups::new();
        let mut values: Vec<(usize, f64)> = Vec::new();
        let mut add = |series: EvalSeries| {
            let group = groups.of_series(&call.grouping, &series.labels, false, StepVec::default);
            group.cover(series.column.span(), BestValues::default());
            let (mut n_released, mut n_new) = (series.column.size(), 0);
            values.clear();
            values.extend(series.column.floats());
            let mut with_histograms = None;
            if series.column.has_histograms() {
                match ranking.ignores_histograms() {
                    Some(name) => self.annotate(Note::IgnoredInAggregation(name), &call.span),
                    None => {
                        // `limitk` does not compare values, so any float can stand for a histogram.
                        values = series.column.steps().iter().map(|i| (i, 0.0)).collect();
                        n_new += n_released;
                        with_histograms = Some(series.column);
                    }
                }
            }
            let candidate = candidates.len();
            candidates.push(Candidate {
                labels: series.labels,
                drop_name: series.drop_name,
                with_histograms,
            });
            let compare = |a: &RankedValue, b: &RankedValue| ranking.compare(&candidates, a, b);
            let mut is_among_best = false;
            for &(i, value) in &values {
                let (best_values, limit) = (&mut group[i], limits[i]);
                let ranked = RankedValue { value, candidate };
                let is_behind = |cutoff: RankedValue| compare(&ranked, &cutoff).is_gt();
                if limit == 0 || best_values.cutoff.is_some_and(is_behind) {
                    continue;
                }
                is_among_best = true;
                best_values.list.push(ranked);
                n_new += 1;
                // Truncating only when the list has doubled keeps the cost per value constant for any limit.
                if best_values.list.len() >= limit.saturating_mul(2).saturating_add(8) {
                    n_released += best_values.list.len() - limit;
                    best_values.truncate(limit, compare);
                }
            }
            if !is_among_best {
                candidates.pop();
                n_new = 0;
            }
            self.replace_samples(n_released, n_new)
        };
        self.vector(&call.arg, grid, &mut add)?;
        self.visit_partials(call.cut, grid, 1, |series| {
            let series = EvalSeries::of_state(series);
            self.add_samples(series.column.size())?;
            add(series)
        })?;
        let mut groups = Vec::from_iter(groups.into_ordered(self.plan.order));
        let compare = |a: &RankedValue, b: &RankedValue| ranking.compare(&candidates, a, b);
        for group in &mut groups {
            for (i, best_values) in group.state.iter_mut() {
                best_values.truncate(limits[i].max(1), compare);
                best_values.list.sort_unstable_by(compare);
            }
        }
        self.set_samples(baseline)?;
        self.send_best(&candidates, &groups, sink)
    }

    /// Sends the series of the result by group, best first at the first step at which each is in the result.
    fn send_best(
        &self,
        candidates: &[Candidate],
        groups: &[Group<StepVec<BestValues>>],
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let mut columns: Vec<Option<Column>> = vec![None; candidates.len()];
        let mut order = Vec::new();
        for group in groups {
            for (i, best_values) in group.state.iter() {
                for RankedValue { value, candidate } in &best_values.list {
                    let column = columns[*candidate].get_or_insert_with(|| {
                        order.push(*candidate);
                        Column::default()
                    });
                    let with_histograms = candidates[*candidate].with_histograms.as_ref();
                    let original = with_histograms.and_then(|column| column.value(i));
                    column.set_value(i, original.unwrap_or(Value::Float(*value)));
                }
            }
        }
        for candidate in order {
            let Some(column) = columns[candidate].take() else {
                continue;
            };
            self.add_samples(column.size())?;
            sink(EvalSeries {
                labels: candidates[candidate].labels.clone(),
                drop_name: candidates[candidate].drop_name,
                column,
            })?;
        }
        Ok(())
    }
}
