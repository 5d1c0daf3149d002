//! Measures what each part of an expression costs.
//!
//! Operators run interleaved, since each sends its series on one at a time. So there is one current part, to which time and samples
//! are added until another part becomes current.
use std::{cell::RefCell, time::Duration};

use super::{EvalResult, Evaluator, Sink};
use crate::plan::Subexpression;

/// Returns the time since a fixed point.
pub type Clock<'c> = dyn Fn() -> Duration + 'c;

/// What a part of an expression costs, without the parts inside it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SubexpressionCost {
    /// The number of series that it returned.
    pub n_series: u64,
    /// The number of samples that it read.
    pub n_samples: u64,
    /// The time that it took.
    pub time: Duration,
}

/// Collects the costs of all parts.
pub(super) struct Profile<'c> {
    clock: &'c Clock<'c>,
    state: RefCell<State>,
}

struct State {
    /// The current part; `None` outside of all parts.
    current: Option<usize>,
    /// The time and the number of samples read when it became current.
    since: (Duration, u64),
    costs: Vec<SubexpressionCost>,
}

impl<'c> Profile<'c> {
    pub(super) fn new(parts: &[Subexpression], clock: &'c Clock<'c>) -> Self {
        Self {
            clock,
            state: RefCell::new(State {
                current: None,
                since: (Duration::ZERO, 0),
                costs: vec![SubexpressionCost::default(); parts.len()],
            }),
        }
    }

    /// Makes `part` the current one, when `n_read` samples have been read. Returns the one before.
    fn enter(&self, part: Option<usize>, n_read: u64) -> Option<usize> {
        let now = (self.clock)();
        let mut state = self.state.borrow_mut();
        let (time, n_samples) = std::mem::replace(&mut state.since, (now, n_read));
        let before = std::mem::replace(&mut state.current, part);
        if let Some(cost) = before.and_then(|part| state.costs.get_mut(part)) {
            cost.time += now.saturating_sub(time);
            cost.n_samples += n_read - n_samples;
        }
        before
    }

    /// Adds the `costs` of an evaluation elsewhere, of whose samples `n_read` were just counted as read.
    pub(super) fn add(&self, costs: &[SubexpressionCost], n_read: u64) {
        let mut state = self.state.borrow_mut();
        state.since.1 += n_read;
        for (cost, other) in state.costs.iter_mut().zip(costs) {
            cost.n_series += other.n_series;
            cost.n_samples += other.n_samples;
            cost.time += other.time;
        }
    }

    pub(super) fn into_costs(self) -> Vec<SubexpressionCost> {
        self.state.into_inner().costs
    }
}

impl Evaluator<'_> {
    /// Adds what `evaluate` costs to `part`, without what happens in `sink`.
    pub(super) fn measure(
        &self,
        part: Option<usize>,
        sink: &mut Sink<'_>,
        evaluate: impl FnOnce(&mut Sink<'_>) -> EvalResult,
    ) -> EvalResult {
        let (Some(profile), Some(idx)) = (&self.profile, part) else {
            return evaluate(sink);
        };
        let enter = |part| profile.enter(part, self.sample_stats.total());
        let outer = enter(part);
        let result = evaluate(&mut |series| {
            enter(outer);
            profile.state.borrow_mut().costs[idx].n_series += 1;
            let result = sink(series);
            enter(part);
            result
        });
        enter(outer);
        result
    }
}
