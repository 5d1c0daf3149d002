//! The first call of a query: pins its selections, and sends the summaries, the picks or the samples of their groups.
use std::{iter::once, sync::Arc};

use cluster::{ReadBatch, SummaryRequest};
use futures::{StreamExt as _, stream};
use model::{DataVersion, SummaryOptions};
use promql::Check;
use runtime::Canceled;
use tonic::Status;
use tsdb::{Copies, PinnedSelection};

use super::{
    Serving,
    picks::pick,
    pinned::{Encode, OnDamage, PinnedQuery, SampleOptions, damage, decline},
    selected::Selected,
};
use crate::{batches::Messages, error::status};

/// A request with at most this many selections, and series in all of them, is answered on the thread that has received it.
const MAX_QUICK_SELECTIONS: usize = 4;
const MAX_QUICK_SERIES: u64 = 64;
/// Sending more native histograms from each replica takes longer than another call.
const MAX_SMALL_HISTOGRAMS: usize = 256;

/// The answer to a [`SummaryRequest`].
pub(super) struct Summarized<M> {
    pub(super) messages: Messages<M>,
    pub(super) query: Arc<PinnedQuery>,
    /// Whether the caller will read from `query`.
    pub(super) has_summaries: bool,
}

/// Answers `request`. A selection that is so small that another call would take longer is answered with its samples.
pub(super) async fn summarize<M: Send + 'static>(
    serving: &Serving,
    request: Arc<SummaryRequest>,
    encode: Encode<M>,
) -> Result<Summarized<M>, Status> {
    if let Some(share) = &request.archived {
        return super::archived::summarize(serving, &request, share, encode).await;
    }
    let (db, n_open) = (serving.storage.db.clone(), &serving.metrics.open_selects);
    let mut query = PinnedQuery::new(&serving.resources, &request, n_open);
    let max_quick_series =
        request.max_small_series.min(MAX_QUICK_SERIES) / request.selections.len().max(1) as u64;
    let is_quick = request.selections.len() <= MAX_QUICK_SELECTIONS
        && request
            .selections
            .iter()
            .all(|(s, _)| db.is_small_select(&s.matchers, s.range, max_quick_series));
    // Before the isolation, which then has all these changes.
    let changes = db.changes_since(DataVersion::default());
    let (isolation, canceled) = (db.isolate(), Canceled::default());
    let _guard = canceled.on_drop();
    let replicas = Arc::clone(&serving.node.cluster.borrow().replicas);
    let own = serving.node.id();
    let work = move || {
        let starts = request.selections.iter().map(|(one, _)| one.range.start());
        let mut copies = Copies::new(&request.writers, starts.min().unwrap_or_default());
        let (mut batches, mut later) = (Vec::new(), Vec::new());
        for (index, (selection, summary)) in request.selections.iter().enumerate() {
            if canceled.get() {
                return Err(Status::cancelled("the query has ended"));
            }
            let selected = isolation.select(&selection.matchers, selection.range);
            let mut selected = selected.map_err(|error| status(&error))?;
            let on_damage = summary.map_or(OnDamage::Report, |_| OnDamage::Fail);
            if on_damage == OnDamage::Report
                && let damage = damage(&selected.take_damage())?
                && !damage.is_empty()
            {
                batches.push(ReadBatch {
                    damage,
                    ..ReadBatch::default()
                });
            }
            let mut pinned = selected.pin().map_err(|error| status(&error))?;
            copies.leave_out(&mut pinned);
            let is_small = pinned.is_small(request.max_small_series);
            query.selections.push(Selected::Stored(Box::new(pinned)));
            query.windows.push(selection.windows);
            let samples = SampleOptions {
                on_damage,
                is_thinned: request.accepts_thinned,
            };
            let max_histograms = summary.map_or(usize::MAX, |_| MAX_SMALL_HISTOGRAMS);
            if is_small && let Some(all) = small_answer(&query, index, samples, max_histograms)? {
                batches.extend(all);
            } else if let Some(options) = *summary {
                let names = request.grouping_labels.get(&index).map(Vec::as_slice);
                batches.push(query.limit(&canceled, |check| {
                    summaries(&query, index, options, names, check)
                })?);
            } else {
                later.push((index, samples));
            }
        }
        if query.selections.len() > 1 {
            batches.extend(absences(&query));
        }
        query.picked = pick(&request, own, &replicas, &mut batches);

        let has_summaries = batches.iter().any(|batch| !batch.summaries.is_empty());
        let version = ReadBatch {
            changes: Some(changes),
            kept_since: Some(isolation.kept_since()),
            needed_writers: copies.needed_writers(),
            ..ReadBatch::default()
        };
        let first: Vec<M> = once(version).chain(batches).flat_map(encode).collect();
        let query = Arc::new(query);
        let pinned = Arc::clone(&query);
        let samples = stream::iter(later).flat_map(move |(index, options)| {
            let keys = pinned.selections[index].groups();
            Arc::clone(&pinned).samples(index, keys, options, encode)
        });
        Ok(Summarized {
            messages: stream::iter(first).map(Ok).chain(samples).boxed(),
            query,
            has_summaries,
        })
    };
    serving.resources.offload.unless(is_quick).run(work).await
}

/// Returns the samples of a selection with few series, or `None` as soon as more than `max_histograms` are among them.
fn small_answer(
    query: &PinnedQuery,
    selection: usize,
    options: SampleOptions,
    max_histograms: usize,
) -> Result<Option<Vec<ReadBatch>>, Status> {
    let mut keys = query.selections[selection].groups().into_iter().peekable();
    let (mut batches, mut n_left) = (Vec::new(), max_histograms);
    while keys.peek().is_some() {
        let next_key = |so_far: &ReadBatch| keys.next_if(|_| n_histograms(so_far) <= n_left);
        let batch = query.batch(selection, next_key, options)?;
        let Some(rest) = n_left.checked_sub(n_histograms(&batch)) else {
            return Ok(None);
        };
        n_left = rest;
        batches.push(batch);
    }
    Ok(Some(batches))
}

fn n_histograms(batch: &ReadBatch) -> usize {
    let series = batch.slices.iter().flat_map(|slice| &slice.series);
    series.map(|one| one.histograms.len()).sum()
}

/// Returns the rows by which a selection ends series that only other replicas have.
fn absences(query: &PinnedQuery) -> impl Iterator<Item = ReadBatch> + use<> {
    let stored = Vec::from_iter(query.selections.iter().filter_map(|one| match one {
        Selected::Stored(pinned) => Some(&**pinned),
        Selected::Archived(..) => None,
    }));
    let all = PinnedSelection::absences(&stored).into_iter().enumerate();
    all.filter(|(_, slices)| !slices.is_empty())
        .map(|(selection, slices)| ReadBatch {
            selection,
            slices,
            ..ReadBatch::default()
        })
}

pub(super) fn summaries(
    query: &PinnedQuery,
    selection: usize,
    options: SummaryOptions,
    grouping_labels: Option<&[String]>,
    check: &Check<'_>,
) -> Result<ReadBatch, Status> {
    let (pinned, mut summaries) = (&query.selections[selection], Vec::new());
    for key in pinned.groups_to_summarize() {
        let summary = pinned.summarize(key, options, grouping_labels);
        summaries.extend(summary.map_err(|error| status(&error))?);
        check(0).map_err(decline)?;
    }
    Ok(ReadBatch {
        selection,
        summaries,
        ..ReadBatch::default()
    })
}
