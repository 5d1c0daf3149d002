//! The states of alerts, as in [`crate::Alerts`], but advanced by many steps at once.
use std::{collections::BTreeMap, ops::Range};

use model::{Labels, Millis};

use super::{
    Grid, Variant,
    spans::{Found, Span},
};
use crate::replay::{History, ReplayError};

/// An alert in one variant of its rule. The numbers are steps.
#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Inactive,
    Pending { since: u32 },
    Firing { since: u32 },
    Kept { since: u32, until: u32 },
}

/// The active alerts.
pub(super) struct Courses<'v> {
    /// The states of each, in the order of the variants. Those at the end may be left out while they are inactive.
    alerts: BTreeMap<Labels, Vec<State>>,
    machine: Machine<'v>,
}

struct Machine<'v> {
    grid: Grid,
    /// The values of `for` in steps, ascending. An alert that is inactive with one is also inactive with the later ones.
    holds: Vec<u32>,
    n_kept: u32,
    variants: &'v mut [Variant],
}

impl<'v> Courses<'v> {
    pub(super) fn new(
        grid: Grid,
        holds: &[Millis],
        keep_firing_for: Millis,
        variants: &'v mut [Variant],
    ) -> Self {
        let holds = holds.iter().map(|hold| grid.n_steps(*hold)).collect();
        Self {
            alerts: BTreeMap::new(),
            machine: Machine {
                grid,
                holds,
                n_kept: grid.n_steps(keep_firing_for),
                variants,
            },
        }
    }

    pub(super) fn n_alerts_with(&self, found: &Found) -> usize {
        found.len()
            + self
                .alerts
                .keys()
                .filter(|labels| !found.contains_key(labels))
                .count()
    }

    pub(super) fn n_active(&self, variant: usize) -> usize {
        self.alerts
            .values()
            .filter(|states| {
                states
                    .get(variant)
                    .is_some_and(|state| *state != State::Inactive)
            })
            .count()
    }

    pub(super) fn advance(
        &mut self,
        steps: Range<u32>,
        mut found: Found,
        history: &dyn History,
    ) -> Result<(), ReplayError> {
        for labels in self.alerts.keys() {
            found.entry(labels.clone()).or_default();
        }
        let mut n_bytes = 0;
        for (labels, spans) in found {
            history.check(n_bytes)?;
            let mut states = self.alerts.remove(&labels).unwrap_or_default();
            self.machine.follow(&labels, &mut states, &steps, &spans);
            if states.iter().any(|state| *state != State::Inactive) {
                n_bytes += labels.n_bytes() + size_of_val(&states[..]);
                self.alerts.insert(labels, states);
            }
        }
        Ok(())
    }

    /// Counts the alerts that fire as ended at `step`, or as still firing.
    pub(super) fn end_all(&mut self, step: Option<u32>) {
        for (labels, states) in std::mem::take(&mut self.alerts) {
            for (state, variant) in states.into_iter().zip(&mut *self.machine.variants) {
                if let State::Firing { since } | State::Kept { since, .. } = state {
                    variant.tally.add(self.machine.grid, &labels, since, step);
                }
            }
        }
    }
}

impl Machine<'_> {
    fn follow(
        &mut self,
        labels: &Labels,
        states: &mut Vec<State>,
        steps: &Range<u32>,
        spans: &[Span],
    ) {
        let n_levels = spans
            .iter()
            .map(|span| span.level)
            .fold(states.len() / self.holds.len(), usize::max);
        states.resize(n_levels * self.holds.len(), State::Inactive);
        // For each threshold, the step since which it has been passed, or not passed.
        let (mut since, mut level) = (vec![steps.start; n_levels], 0);
        let mut change = |step: u32, to: usize| {
            for (threshold, since) in since
                .iter_mut()
                .enumerate()
                .take(level.max(to))
                .skip(level.min(to))
            {
                let phase = std::mem::replace(since, step)..step;
                if to > level {
                    self.absent(labels, states, threshold, phase);
                } else {
                    self.present(states, threshold, phase, step < steps.end);
                }
            }
            level = to;
        };
        for (index, span) in spans.iter().enumerate() {
            change(span.steps.start, span.level);
            if spans
                .get(index + 1)
                .is_none_or(|next| next.steps.start > span.steps.end)
            {
                change(span.steps.end, 0);
            }
        }
        change(steps.end, n_levels);
    }

    /// Applies `steps` at which the condition holds. With `has_ended`, it does not at the next one.
    fn present(&self, states: &mut [State], threshold: usize, steps: Range<u32>, has_ended: bool) {
        for (state, hold) in states[threshold * self.holds.len()..]
            .iter_mut()
            .zip(&self.holds)
        {
            let wait = |since: u32| {
                if since + hold < steps.end {
                    State::Firing {
                        since: steps.start.max(since + hold),
                    }
                } else {
                    State::Pending { since }
                }
            };
            *state = match *state {
                State::Inactive if has_ended && steps.start + hold >= steps.end => break,
                State::Inactive => wait(steps.start),
                State::Pending { since } => wait(since),
                State::Firing { since } | State::Kept { since, .. } => State::Firing { since },
            };
        }
    }

    /// Applies `steps` at which the condition does not hold.
    fn absent(
        &mut self,
        labels: &Labels,
        states: &mut [State],
        threshold: usize,
        steps: Range<u32>,
    ) {
        let own = threshold * self.holds.len()..(threshold + 1) * self.holds.len();
        for (state, variant) in states[own.clone()]
            .iter_mut()
            .zip(&mut self.variants[own])
            .take_while(|_| !steps.is_empty())
        {
            let (since, until) = match std::mem::replace(state, State::Inactive) {
                State::Inactive => break,
                State::Pending { .. } => continue,
                State::Firing { since } => (since, steps.start + self.n_kept),
                State::Kept { since, until } => (since, until.max(steps.start)),
            };
            if until < steps.end {
                variant.tally.add(self.grid, labels, since, Some(until));
            } else {
                *state = State::Kept { since, until };
            }
        }
    }
}
