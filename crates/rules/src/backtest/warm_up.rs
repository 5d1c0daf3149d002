//! Whether the evaluations before a range suffice to know which alerts fire at its start.
//!
//! `keep_firing_for` holds an alert for as long as its condition returns in time, even if that never lasts for `for` again.
use std::collections::BTreeMap;

use model::Labels;

use super::spans::Found;

/// Follows the alerts that may have fired before the first evaluation. All numbers are steps.
pub(super) struct WarmUp {
    /// The first step of the range.
    start: u32,
    n_kept: u32,
    /// The longest value of `for`.
    n_held: u32,
    /// By the index of the threshold.
    runs: BTreeMap<Labels, Vec<Run>>,
}

/// The last time in which a condition has held without a break.
#[derive(Clone, Copy, Default)]
struct Run {
    start: u32,
    end: u32,
    /// Whether the alert has since fired or ended, whatever it did before the first evaluation.
    is_known: bool,
}

impl WarmUp {
    pub(super) const fn new(start: u32, n_kept: u32, n_held: u32) -> Self {
        Self {
            start,
            n_kept,
            n_held,
            runs: BTreeMap::new(),
        }
    }

    pub(super) fn add(&mut self, found: &Found) {
        for (labels, spans) in found.iter().filter(|_| self.n_kept > 0) {
            for span in spans
                .iter()
                .take_while(|span| span.steps.start < self.start)
            {
                let runs = self.runs.entry(labels.clone()).or_default();
                runs.resize(runs.len().max(span.level), Run::default());
                for run in &mut runs[..span.level] {
                    run.is_known |= span.steps.start - run.end > self.n_kept;
                    if span.steps.start > run.end {
                        run.start = span.steps.start;
                    }
                    run.end = span.steps.end.min(self.start);
                    run.is_known |= run.end - run.start > self.n_held;
                }
            }
        }
    }

    /// Returns true if the evaluations up to `step` have reached the range, and left the state of an alert open.
    pub(super) fn is_too_short(&self, step: u32) -> bool {
        step >= self.start
            && self
                .runs
                .values()
                .flatten()
                .any(|run| !run.is_known && self.start - run.end <= self.n_kept)
    }
}
