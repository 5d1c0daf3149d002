//! Aggregates the groups that no ingester can aggregate, a few at a time, so that their samples need not fit into memory together.
use std::{collections::BTreeMap, sync::Arc};

use cluster::Aggregation;
use merge::{Merged, Slices};
use model::{GroupKey, Millis, TimeRange};
use promql::{
    Check, EvalError, Plan,
    partial::Partial,
    source::{SelectionSize, SeriesVisitor, Source},
};
use runtime::{AllocationCounter, Canceled};

use super::{assign::Group, dispatch::dispatch, jobs::PinnedReplicas};
use crate::{
    Strategy,
    read::{ReadError, Retry, explain::Handling},
};

/// The most samples that a batch should have.
const MAX_SAMPLES: u64 = 8 << 20;
/// It should also have at most one of this many parts of what a query may hold, since its size is only estimated.
const PARTS_OF_LIMIT: u64 = 4;
/// The time between two samples that the estimate assumes.
const INTERVAL: Millis = Millis::from_seconds(15);

/// Removes the groups whose samples the querier needs from `groups`, unless they fit into one batch. Groups that may share series stay together.
pub(super) fn take(
    groups: &mut Vec<Group>,
    range: TimeRange,
    max_samples: usize,
) -> Vec<Vec<Group>> {
    let per_series =
        1 + ((range.end() - range.start()).as_millis() / INTERVAL.as_millis()).unsigned_abs();
    let max_series = MAX_SAMPLES.min(max_samples as u64 / PARTS_OF_LIMIT) / per_series;
    let is_sent = |group: &Group| group.handling != Handling::Aggregated;
    if groups
        .iter()
        .filter(|group| is_sent(group))
        .map(|group| group.n_series)
        .sum::<u64>()
        <= max_series
    {
        return Vec::new();
    }

    let mut families = BTreeMap::<GroupKey, Vec<Group>>::new();
    for group in groups.extract_if(.., |group| is_sent(group)) {
        families.entry(group.family).or_default().push(group);
    }
    let (mut batches, mut room) = (Vec::<Vec<Group>>::new(), 0);
    for family in families.into_values() {
        let n_series: u64 = family.iter().map(|group| group.n_series).sum();
        if family
            .iter()
            .any(|group| group.handling == Handling::SmallSelection)
        {
            // Some of its samples have arrived already.
            groups.extend(family);
        } else if let Some(last) = batches.last_mut().filter(|_| n_series <= room) {
            room -= n_series;
            last.extend(family);
        } else {
            room = max_series.saturating_sub(n_series);
            batches.push(family);
        }
    }
    batches
}

/// Reads a `batch` of `selection`, or of the sides of its join, and returns the state of each cut.
pub(super) async fn aggregate(
    replicas: &PinnedReplicas<'_>,
    query: &Aggregation,
    selection: usize,
    batch: Vec<Group>,
) -> Result<Vec<(usize, Partial)>, ReadError> {
    // The samples count towards the limits as long as the outputs exist.
    let mut outputs = dispatch(replicas, batch, &[]).await?;
    let mut sides = BTreeMap::from_iter(
        query
            .plan
            .sides_of(selection)
            .into_iter()
            .map(|side| (side, Slices::default())),
    );
    for output in &mut outputs {
        output.move_slices_to(&mut sides);
    }
    if sides.values().any(Slices::needs_raw_samples) {
        return Err(Retry::NeedsRawSamples.into());
    }

    let distribution = replicas.distribution;
    let (plan, memory) = (
        Arc::clone(&query.plan),
        Arc::clone(&distribution.fetch.memory),
    );
    let canceled = Canceled::default();
    let _guard = canceled.on_drop();
    let work = move || {
        let merged = |(side, slices): (usize, Slices)| {
            (side, Merged::new(slices, plan.selections[side].range))
        };
        let sides = sides.into_iter().map(merged).collect();
        // It counts the states, and ends before the samples are freed.
        let allocations = AllocationCounter::start(&memory);
        evaluate(&plan, selection, &sides, &|n_bytes| {
            if canceled.get() {
                return Err(EvalError::Canceled);
            }
            allocations
                .check(n_bytes)
                .then_some(())
                .ok_or(EvalError::TooMuchMemory)
        })
    };
    // As after an error in an ingester, the evaluation of the whole query finds the error to report.
    let states = distribution.ingesters.offload().run(work).await;
    states.map_err(|error| Retry::Fallback(Strategy::OneCopy, error.to_string()).into())
}

/// Returns the state of each cut of `selection` over the merged samples of a batch.
pub(super) fn evaluate(
    plan: &Plan,
    selection: usize,
    sides: &BTreeMap<usize, Merged>,
    check: &Check<'_>,
) -> Result<Vec<(usize, Partial)>, EvalError> {
    let batch = Batch { sides, check };
    let state = |cut| Ok((cut, promql::evaluate_cut(plan, cut, &batch, check, None)?));
    plan.cuts_of(selection).into_iter().map(state).collect()
}

struct Batch<'c> {
    sides: &'c BTreeMap<usize, Merged>,
    check: &'c Check<'c>,
}

impl Source for Batch<'_> {
    fn size(&self, selection: usize) -> SelectionSize {
        self.sides[&selection].size()
    }

    fn visit_part(
        &self,
        selection: usize,
        part: usize,
        each: &mut SeriesVisitor<'_>,
    ) -> Result<(), EvalError> {
        let side = &self.sides[&selection];
        (self.check)(side.part_bytes(part))?;
        side.part(part, each)
    }
}
