//! The times that the steps of a range query read.
use std::num::NonZeroU64;

use model::{MAX_END_DELAY, Millis, Steps, TimeRange, Timestamp};
use promql::Plan;

use super::range_of;

/// The input of the step at `t` lies between `t - before` and `t + after`.
#[derive(Clone, Copy)]
pub(crate) struct Reach {
    pub(crate) before: Millis,
    pub(crate) after: Millis,
    pub(crate) steps: Steps,
    step: NonZeroU64,
}

impl Reach {
    /// Returns `None` unless the steps of `plan` can be evaluated in pieces.
    pub(crate) fn of(plan: &Plan) -> Option<Self> {
        let Steps::Range { step, .. } = plan.steps else {
            return None;
        };
        let selected = range_of(&plan.selections).filter(|_| plan.has_independent_steps)?;
        Some(Self {
            before: plan.steps.start() - selected.start() + plan.subquery_steps,
            after: selected.end() - plan.steps.last() + MAX_END_DELAY,
            steps: plan.steps,
            step,
        })
    }

    /// Divides the steps where their `key` changes.
    pub(crate) fn pieces<K: PartialEq>(self, key: impl Fn(Timestamp) -> K) -> Vec<Steps> {
        let times = Vec::from_iter(self.steps.iter());
        let piece = |times: &[Timestamp]| Steps::Range {
            range: TimeRange::between(times[0], times[times.len() - 1]),
            step: self.step,
        };
        times
            .chunk_by(|a, b| key(*a) == key(*b))
            .map(piece)
            .collect()
    }
}
