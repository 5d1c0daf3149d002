//! The response to `Read`: groups, or the states of aggregations over them.
use std::{borrow::Cow, collections::VecDeque, num::NonZeroUsize, sync::Arc, time::Duration};

use cluster::partial;
use futures::{StreamExt as _, stream};
use merge::{Aggregated, Groups};
use model::{GroupKey, GroupSlice};
use promql::{Check, Clock, EvalError};
use prost::Message as _;
use proto::v1;
use runtime::Canceled;
use tokio::time::{Instant, timeout};
use tonic::Status;

use super::{PushdownService, decline, pins::Pin};
use crate::{
    error::status,
    serve::{
        batches::Messages,
        chunks::{is_too_large, split},
        select::CHUNK_BYTES,
    },
};

/// A message is complete at this size, so that the querier decodes one while the next is read.
const BATCH_BYTES: usize = 256 << 10;
/// How long an aggregation waits for others. Then its querier reads the samples instead.
const MAX_QUEUED: Duration = Duration::from_secs(1);

/// The requested groups that were not sent yet.
struct Rest {
    pin: Arc<Pin>,
    selection: usize,
    keys: Vec<GroupKey>,
    /// The remaining chunks of the last group.
    chunks: VecDeque<v1::PackedSlice>,
}

impl PushdownService {
    /// Returns the requested groups, each batch of which is read when the client is ready for it, or aggregates them.
    pub(super) async fn groups(
        &self,
        request: v1::ReadRequest,
    ) -> Result<Messages<v1::ReadResponse>, Status> {
        let selection = request.selection as usize;
        let pin = self
            .pins
            .get(request.pin)
            .filter(|pin| selection < pin.selections.len());
        let rest = Rest {
            pin: pin.ok_or_else(|| Status::not_found("the selection is no longer pinned"))?,
            selection,
            keys: request.groups.into_iter().map(GroupKey).collect(),
            chunks: VecDeque::new(),
        };
        if let Some(query) = request.query {
            return self.aggregate(rest, query).await;
        }
        let offload = self.serving().node.offload();
        Ok(
            self.counted(stream::try_unfold(rest, move |mut rest| async move {
                if rest.keys.is_empty() && rest.chunks.is_empty() {
                    return Ok(None);
                }
                offload
                    .run(move || Ok(Some((rest.next_batch()?, rest))))
                    .await
            })),
        )
    }

    async fn aggregate(
        &self,
        rest: Rest,
        query: v1::PlannedQuery,
    ) -> Result<Messages<v1::ReadResponse>, Status> {
        let permit = timeout(MAX_QUEUED, Arc::clone(&self.aggregations).acquire_owned()).await;
        let permit = permit.map_err(|_| decline("it is busy with other queries"))?;
        let (canceled, threads) = (Canceled::default(), self.threads);
        let _guard = canceled.on_drop();
        let work = move || {
            // Released when the work ends, even if the caller is gone.
            let _permit = permit;
            rest.pin
                .memory
                .limit(&canceled, |check| rest.aggregate(&query, threads, check))
        };
        let Aggregated {
            partials,
            empty,
            n_series,
            n_samples,
        } = self.serving().node.offload().run(work).await?;
        let last = v1::ReadResponse {
            empty_groups: empty.into_iter().map(|key| key.0).collect(),
            n_series,
            n_samples,
            ..v1::ReadResponse::default()
        };
        let partials = partials
            .into_iter()
            .flat_map(|(cut, state)| partial::messages(cut, state));
        let messages = partials.map(|partial| v1::ReadResponse {
            partial: Some(partial),
            ..v1::ReadResponse::default()
        });
        Ok(self.counted(stream::iter(messages.chain([last])).map(Ok)))
    }
}

impl Rest {
    fn next_batch(&mut self) -> Result<v1::ReadResponse, Status> {
        let (mut batch, mut n_bytes) = (v1::ReadResponse::default(), 0);
        while n_bytes < BATCH_BYTES {
            if let Some(chunk) = self.chunks.pop_front() {
                n_bytes += chunk.encoded_len();
                batch.slices.push(chunk);
                continue;
            }
            let Some(key) = self.keys.pop() else {
                break;
            };
            match self.pin.selections[self.selection]
                .read(key)
                .map_err(|error| status(&error))?
            {
                Some(slice) => {
                    batch.n_series += slice.series.len() as u64;
                    batch.n_samples += merge::n_samples(&slice) as u64;
                    self.chunks = pack(slice).into();
                }
                None => batch.empty_groups.push(key.0),
            }
        }
        Ok(batch)
    }

    /// Aggregates all groups. After any error, the querier evaluates the query itself, and so finds the error to report.
    fn aggregate(
        &self,
        query: &v1::PlannedQuery,
        threads: NonZeroUsize,
        check: &Check<'_>,
    ) -> Result<Aggregated, Status> {
        let plan = partial::plan(query, threads).map_err(decline)?;
        if plan.selections.len() != self.pin.selections.len()
            || plan.cuts_of(self.selection).is_empty()
        {
            return Err(decline("its plan differs from that of the querier"));
        }
        let pinned = &self.pin.selections[self.selection];
        let groups = Groups {
            selection: self.selection,
            keys: &self.keys,
            n_series: self
                .keys
                .iter()
                .map(|key| pinned.n_series(*key) as usize)
                .sum(),
            read: |key| {
                pinned
                    .read(key)
                    .map_err(|_| EvalError::Indivisible("a group cannot be read"))
            },
        };
        let begun = Instant::now();
        let clock = || begun.elapsed();
        let clock: Option<&Clock<'_>> = query.measure_parts.then_some(&clock);
        merge::aggregate(&plan, &groups, check, clock).map_err(decline)
    }
}

/// Returns the messages of a group.
pub(super) fn pack(slice: Cow<'_, GroupSlice>) -> Vec<v1::PackedSlice> {
    if is_too_large(&slice, CHUNK_BYTES) {
        split(slice.into_owned(), CHUNK_BYTES)
            .into_iter()
            .map(|chunk| (&chunk).into())
            .collect()
    } else {
        vec![(&*slice).into()]
    }
}
