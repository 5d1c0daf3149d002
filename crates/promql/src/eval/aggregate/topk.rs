//! `topk`, `bottomk` and `limitk`.
//!
//! Each group keeps the best series found so far at each step. A series stays in memory if it was among them at any
//! step.
use std::cmp::Ordering;

use model::{Labels, Value};
use smallvec::SmallVec;

use super::Groups;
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
    with_histograms: Option<Box<Column>>,
    /// The index of the series among the results of its group, or `None` until it wins a step.
    place: Option<u32>,
}

impl Candidate {
    /// Adds the `value` of this series at the step `i` to the `results` of its group.
    fn add_to(&mut self, results: &mut Vec<EvalSeries>, i: usize, value: f64) {
        let place = *self.place.get_or_insert_with(|| {
            results.push(EvalSeries {
                labels: self.labels.clone(),
                drop_name: self.drop_name,
                column: Column::over(i..i + 1),
            });
            results.len() as u32 - 1
        });
        let original = self
            .with_histograms
            .as_ref()
            .and_then(|column| column.value(i));
        results[place as usize]
            .column
            .set_value(i, original.unwrap_or(Value::Float(value)));
    }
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
        let mut groups = Groups::new();
        let mut values: Vec<(usize, f64)> = Vec::new();
        let mut add = |groups: &mut Groups<StepVec<BestValues>>, series: EvalSeries| {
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
                        with_histograms = Some(Box::new(series.column));
                    }
                }
            }
            let candidate = candidates.len();
            candidates.push(Candidate {
                labels: series.labels,
                drop_name: series.drop_name,
                with_histograms,
                place: None,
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
        self.vector(&call.arg, grid, &mut |series| add(&mut groups, series))?;
        let mut send = |series: EvalSeries| {
            self.add_samples(series.column.size())?;
            sink(series)
        };
        if let Some(states) = self.final_states(call, grid, 1, &groups)? {
            self.set_samples(baseline)?;
            return states.iter().map(EvalSeries::of_state).try_for_each(send);
        }
        self.visit_partials(self.plan.cut_of(call), grid, 1, |series| {
            let series = EvalSeries::of_state(series);
            self.add_samples(series.column.size())?;
            add(&mut groups, series)
        })?;

        self.set_samples(baseline)?;
        let mut results = Vec::new();
        for mut group in groups.into_ordered(self.plan.order) {
            // Within a group, the best series comes first at the first step at which each is in the result.
            for (i, best_values) in group.state.iter_mut() {
                let compare = |a: &RankedValue, b: &RankedValue| ranking.compare(&candidates, a, b);
                best_values.truncate(limits[i].max(1), compare);
                best_values.list.sort_unstable_by(compare);
                for RankedValue { value, candidate } in &best_values.list {
                    candidates[*candidate].add_to(&mut results, i, *value);
                }
            }
            results.drain(..).try_for_each(&mut send)?;
        }
        Ok(())
    }
}
