//! Evaluates a plan over the samples and states that ingesters have sent.
use std::collections::BTreeMap;

use merge::{Merged, Slices};
use promql::{
    Check, EvalError, Evaluation, Plan,
    partial::Partial,
    source::{SelectionSize, SeriesVisitor, Source},
};
use rules::replay::{Overlaid, Overlay};
use runtime::{AllocationCounter, Canceled, RequestMemory};
use tokio::time::Instant;

use crate::read::Data;

/// Queries of at most this many samples, steps and bytes of text, with at most this product, take tens of microseconds, and are evaluated on the
/// reactor.
const SMALL_SAMPLES: usize = 512;
const SMALL_PRODUCT: usize = 1 << 23;
const SMALL_TEXT: usize = 1024;

/// Returns true if the evaluation takes less time than waking another thread.
pub(super) fn is_small(text: &str, plan: &Plan, data: &Data) -> bool {
    let states = data
        .partials
        .values()
        .flatten()
        .flat_map(|partial| &partial.series);
    let states = states.map(|series| series.steps.len() + series.histograms.len());
    let n_samples: usize = data
        .slices
        .iter()
        .map(Slices::n_samples)
        .chain(states)
        .sum();
    // Nested calls of `label_join` and `label_replace` make huge values from a short text.
    let is_simple = text.len() <= SMALL_TEXT && !text.contains("label_");
    let n_steps = plan.steps.iter().take(SMALL_SAMPLES + 1).count();
    is_simple
        && n_steps * n_samples * text.len() <= SMALL_PRODUCT
        && n_steps <= SMALL_SAMPLES
        && !plan.has_subquery
        && n_samples <= SMALL_SAMPLES
}

/// Merges the slices and evaluates the plan.
pub(crate) fn evaluate(
    plan: &Plan,
    Data { slices, partials }: Data,
    overlay: Option<&Overlay>,
    canceled: &Canceled,
    memory: &RequestMemory,
) -> Result<Evaluation, EvalError> {
    let allocations = AllocationCounter::start(memory);
    let check = |n_bytes| {
        if canceled.get() {
            Err(EvalError::Canceled)
        } else if allocations.check(n_bytes) {
            Ok(())
        } else {
            Err(EvalError::TooMuchMemory)
        }
    };
    let mut selections = Vec::with_capacity(slices.len());
    for (selection, slices) in plan.selections.iter().zip(slices) {
        check(0)?;
        selections.push(Merged::new(slices, selection.range));
    }
    let fetched = Fetched {
        selections,
        partials,
        check: &check,
    };
    let begun = Instant::now();
    let clock = || begun.elapsed();
    let clock: Option<&promql::Clock<'_>> = (!plan.parts.is_empty()).then_some(&clock);
    match overlay {
        Some(overlay) => {
            promql::evaluate_with(plan, &Overlaid::new(&fetched, overlay, plan), &check, clock)
        }
        None => promql::evaluate_with(plan, &fetched, &check, clock),
    }
}

/// The merged data, which is expanded series by series during the evaluation.
struct Fetched<'c> {
    selections: Vec<Merged>,
    partials: BTreeMap<usize, Vec<Partial>>,
    check: &'c Check<'c>,
}

impl Source for Fetched<'_> {
    fn size(&self, selection: usize) -> SelectionSize {
        self.selections[selection].size()
    }

    fn partials(&self, cut: usize) -> &[Partial] {
        self.partials.get(&cut).map_or(&[], Vec::as_slice)
    }

    fn visit_part(
        &self,
        selection: usize,
        part: usize,
        each: &mut SeriesVisitor<'_>,
    ) -> Result<(), EvalError> {
        let selection = &self.selections[selection];
        (self.check)(selection.part_bytes(part))?;
        selection.part(part, each)
    }
}
