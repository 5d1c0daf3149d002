//! The first call of a query to the archive: downloads its selections, pins them, and describes their groups.
use std::sync::Arc;

use cluster::{ArchiveReport, ArchiveShare, ReadBatch, SummaryRequest};
use futures::{StreamExt as _, future::try_join_all, stream};
use promql::source::Selection;
use runtime::Canceled;
use tonic::Status;
use tsdb::pack::PackRead;

use super::{
    Serving,
    pinned::{Encode, PinnedQuery},
    selected::Selected,
    summarize::{Summarized, summaries},
};

/// Answers `request` with the summaries of the groups in `share`.
pub(super) async fn summarize<M: Send + 'static>(
    serving: &Serving,
    request: &Arc<SummaryRequest>,
    share: &ArchiveShare,
    encode: Encode<M>,
) -> Result<Summarized<M>, Status> {
    let archive =
        (serving.archive.as_ref()).ok_or_else(|| Status::unavailable("it has no --archive.url"))?;
    let mut query = PinnedQuery::new(&serving.resources, request, &serving.metrics.open_selects);
    let mut opening = Vec::new();
    for (
        Selection {
            matchers,
            range,
            windows,
        },
        _,
    ) in &request.selections
    {
        let windows = windows.filter(|_| request.accepts_thinned);
        let begin = move |sizes: &[u64]| PackRead::new(sizes, matchers, *range, windows);
        opening.push(archive.open(share, *range, &query.memory, begin));
        query.windows.push(windows);
    }
    let mut all = ArchiveReport::default();
    for (selection, report) in try_join_all(opening).await? {
        query
            .selections
            .push(Selected::Archived(Arc::clone(archive), selection));
        all.add(report);
    }
    let (request, canceled) = (Arc::clone(request), Canceled::default());
    let _guard = canceled.on_drop();
    let work = move || {
        let mut batches = vec![ReadBatch {
            archived: Some(all),
            ..ReadBatch::default()
        }];
        for (index, (_, options)) in request.selections.iter().enumerate() {
            batches.push(query.limit(&canceled, |check| {
                summaries(&query, index, options.unwrap_or_default(), None, check)
            })?);
        }
        let has_summaries = batches.iter().any(|batch| !batch.summaries.is_empty());
        let messages = Vec::from_iter(batches.into_iter().flat_map(encode));
        Ok(Summarized {
            messages: stream::iter(messages).map(Ok).boxed(),
            query: Arc::new(query),
            has_summaries,
        })
    };
    serving.resources.offload.run(work).await
}
