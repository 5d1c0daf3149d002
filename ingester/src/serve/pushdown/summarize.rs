//! The response to `Summarize`.
use futures::{StreamExt as _, stream};
use model::Matcher;
use promql::Check;
use prost::Message;
use proto::v1::{self, summarize_request::Selection};
use runtime::Canceled;
use tonic::Status;
use tsdb::{PinnedSelection, SummaryOptions, Tsdb};

use super::{
    PushdownService, decline,
    pins::{Pin, QueryMemory},
    read::pack,
};
use crate::{
    error::status,
    serve::{
        batches::{BATCH_BYTES, Messages, batches},
        is_plain, time_range,
    },
};

impl PushdownService {
    /// Pins the requested selections and describes their groups. The pin exists as long as the stream.
    pub(super) async fn summaries(
        &self,
        request: v1::SummarizeRequest,
    ) -> Result<Messages<v1::SummarizeResponse>, Status> {
        let db = self.serving().storage.db.clone();
        let memory = QueryMemory {
            used: self.memory.new_request(),
            max_bytes: request.max_memory,
        };
        let canceled = Canceled::default();
        let _guard = canceled.on_drop();
        let is_quick = matches!(&request.selections[..], [only] if is_small(&db, only));
        let work = move || {
            let (mut selections, mut messages) = (Vec::new(), Vec::new());
            memory.limit(&canceled, |check| {
                for (index, selection) in (0..).zip(&request.selections) {
                    check(0).map_err(decline)?;
                    let pinned = pin(&db, selection)?;
                    let described = if is_quick || is_small(&db, selection) {
                        slices(&pinned, check)?
                    } else {
                        summaries(&pinned, selection, check)?
                    };
                    messages.extend(described.into_iter().map(|message| v1::SummarizeResponse {
                        selection: index,
                        ..message
                    }));
                    selections.push(pinned);
                }
                Ok::<_, Status>(())
            })?;
            Ok::<_, Status>((Pin { selections, memory }, messages))
        };
        let (pin, mut messages) = self
            .serving()
            .node
            .offload()
            .unless(is_quick)
            .run(work)
            .await?;
        if messages.iter().all(|message| message.summaries.is_empty()) {
            return Ok(self.counted(stream::iter(messages).map(move |message| {
                let _counted = &pin;
                Ok(message)
            })));
        }
        let guard = self.pins.insert(pin);
        messages.push(v1::SummarizeResponse {
            pin: Some(guard.id),
            ..v1::SummarizeResponse::default()
        });
        let keep_open = stream::once(async move {
            let _guard = guard;
            std::future::pending().await
        });
        Ok(self.counted(stream::iter(messages).map(Ok).chain(keep_open)))
    }
}

/// Returns true if sending the samples takes less time than another call.
fn is_small(db: &Tsdb, selection: &Selection) -> bool {
    let (Some(selector), Ok(range)) = (&selection.selector, time_range(selection.range)) else {
        return false;
    };
    is_plain(selector)
        && Vec::<Matcher>::try_from(selector)
            .is_ok_and(|matchers| db.is_small_select(&matchers, range))
}

fn pin(db: &Tsdb, selection: &Selection) -> Result<PinnedSelection, Status> {
    let matchers = selection
        .selector
        .as_ref()
        .map(Vec::<Matcher>::try_from)
        .transpose()?;
    let selected = db.select(&matchers.unwrap_or_default(), time_range(selection.range)?);
    selected
        .and_then(tsdb::Selection::pin)
        .map_err(|error| status(&error))
}

fn slices(
    pinned: &PinnedSelection,
    check: &Check<'_>,
) -> Result<Vec<v1::SummarizeResponse>, Status> {
    let mut all = Vec::new();
    for key in pinned.groups() {
        let slice = pinned.read(key).map_err(|error| status(&error))?;
        all.extend(slice.into_iter().flat_map(pack));
        check(0).map_err(decline)?;
    }
    let message = |slices| v1::SummarizeResponse {
        slices,
        ..v1::SummarizeResponse::default()
    };
    Ok(batches(all, BATCH_BYTES, Message::encoded_len)
        .map(message)
        .collect())
}

fn summaries(
    pinned: &PinnedSelection,
    selection: &Selection,
    check: &Check<'_>,
) -> Result<Vec<v1::SummarizeResponse>, Status> {
    let options = SummaryOptions {
        with_instances: selection.with_instances,
        with_running_digests: selection.with_running_digests,
    };
    let mut all = Vec::new();
    for key in pinned.groups() {
        let summary = pinned
            .summarize(key, options)
            .map_err(|error| status(&error))?;
        all.extend(summary.map(v1::GroupSummary::from));
        check(0).map_err(decline)?;
    }
    let message = |summaries| v1::SummarizeResponse {
        summaries,
        ..v1::SummarizeResponse::default()
    };
    Ok(batches(all, BATCH_BYTES, Message::encoded_len)
        .map(message)
        .collect())
}
