//! The calls that read samples, and those that say whether samples have changed.
//!
//! [`IngesterError::Rejected`] means that the ingester declines. A request for all samples may still succeed.
use std::sync::Arc;

use coverage::Coverage;
use futures::{StreamExt as _, TryFutureExt as _, TryStreamExt as _, stream};
use model::{Catalog, Changes, DataVersion, GroupKey, NodeId, Timestamp};
use parking_lot::Mutex;
use proto::{
    MAX_MESSAGE_BYTES, SliceJoiner,
    v1::{self, pushdown_client::PushdownClient, session_request::Call, session_response::Payload},
};
use runtime::TracedChannel;
use tonic::{Code, Status};

use super::{IngesterClient, IngesterError, session::Answer};
use crate::{Division, Pin, ReadBatch, ReadBatches, ReadMode, SummaryRequest, partial};

const OTHER_CALL: &str = "the answer is that of another call";
const UNKNOWN_SELECTION: &str = "the answer names an unknown selection";

/// The coverage of an ingester, and a pin if it has sent summaries or picked groups.
type Summarized = (Arc<Coverage>, Option<Arc<dyn Pin>>);

/// A pin of an ingester in another process, which exists as long as the call that has created it.
struct RemotePin {
    client: IngesterClient,
    /// Set if the ingester has sent summaries.
    id: Option<u64>,
    n_selections: usize,
    /// Absent while the picked groups arrive.
    call: Mutex<Option<Answer>>,
}

impl IngesterClient {
    /// Calls `take` with the groups of the requested selections, until it returns false.
    ///
    /// # Errors
    /// [`IngesterError`]; `take` may have been called before.
    pub async fn summarize(
        self,
        request: Arc<SummaryRequest>,
        mut take: impl FnMut(ReadBatch) -> bool,
    ) -> Result<Summarized, IngesterError> {
        if let Some(local) = self.local().await? {
            let coverage = local.coverage();
            let (mut batches, pin) = local
                .summarize(request)
                .await
                .map_err(IngesterError::of_read)?;
            while batches
                .try_next()
                .await
                .map_err(IngesterError::of_read)?
                .is_some_and(&mut take)
            {}
            return Ok((coverage, Some(pin)));
        }
        self.summarize_remotely(&request, take).await
    }

    async fn summarize_remotely(
        mut self,
        request: &SummaryRequest,
        mut take: impl FnMut(ReadBatch) -> bool,
    ) -> Result<Summarized, IngesterError> {
        let begun = self.begin(Call::Summarize(request.into())).await;
        let (versions, mut call) = begun.map_err(IngesterError::of_read)?;
        let (coverage, mut joiner) = (self.coverage_at(versions).await?, SliceJoiner::default());
        while let Some(part) = call.next().await.map_err(IngesterError::of_read)? {
            let Payload::Summarize(message) = part else {
                return Err(invalid(OTHER_CALL).into());
            };
            if message.picked_follow || message.pin.is_some() {
                if !message.picked_follow {
                    call.keep_pin().await?;
                }
                let pin = RemotePin {
                    client: self,
                    id: message.pin,
                    n_selections: request.selections.len(),
                    call: Mutex::new(Some(call)),
                };
                return Ok((coverage, Some(Arc::new(pin))));
            }
            let summaries = message.summaries.into_iter().map(TryInto::try_into);
            let batch = ReadBatch {
                selection: message.selection as usize,
                changes: message.changes.map(Into::into),
                kept_since: message.kept_since_millis.map(Timestamp::from_millis),
                needed_writers: message.needed_writers.into_iter().map(NodeId).collect(),
                archived: message.archived.map(TryInto::try_into).transpose()?,
                slices: joiner.packed(&message.slices).map_err(invalid)?,
                summaries: summaries.collect::<Result<_, _>>().map_err(invalid)?,
                picks: message.picks.map(Into::into),
                damage: message.damage.into_iter().map(Into::into).collect(),
                ..ReadBatch::default()
            };
            if batch.selection >= request.selections.len() {
                return Err(invalid(UNKNOWN_SELECTION).into());
            }
            if !take(batch) {
                break;
            }
        }
        Ok((coverage, None))
    }

    /// Returns the coverage of the ingester, and what it has written since `version`.
    ///
    /// # Errors
    /// [`IngesterError`]
    pub async fn changes_since(
        mut self,
        version: DataVersion,
    ) -> Result<(Arc<Coverage>, Changes), IngesterError> {
        if let Some(local) = self.local().await? {
            // It also brings the pending days of the archive up to date.
            let changes = local.changes_since(version);
            return Ok((local.coverage(), changes));
        }
        let begun = self.begin(Call::Changes(version.into())).await;
        let (versions, mut call) = begun.map_err(IngesterError::of_read)?;
        let (Some(Payload::Changes(changes)), None) = (call.next().await?, call.next().await?)
        else {
            return Err(invalid(OTHER_CALL).into());
        };
        Ok((self.coverage_at(versions).await?, changes.into()))
    }

    /// Replaces `catalog` by that of the ingester, and returns its coverage.
    ///
    /// # Errors
    /// [`IngesterError`]
    pub async fn catalog(
        mut self,
        catalog: &mut Arc<Catalog>,
    ) -> Result<Arc<Coverage>, IngesterError> {
        let request = self.request(v1::CatalogRequest {
            hash: catalog.hash(),
        });
        let answer = self
            .pushdown()
            .catalog(request)
            .await
            .map_err(IngesterError::of_read)?;
        let coverage = self.coverage_of(&answer).await?;
        if let Some(bytes) = answer.into_inner().catalog {
            let new = Catalog::from_bytes(bytes);
            *catalog = Arc::new(new.ok_or_else(|| invalid("the catalog has the wrong size"))?);
        }
        Ok(coverage)
    }

    pub(super) fn pushdown(&self) -> PushdownClient<TracedChannel> {
        PushdownClient::new(self.channel.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES)
    }
}

impl Pin for RemotePin {
    fn read(
        self: Arc<Self>,
        selection: usize,
        groups: Vec<GroupKey>,
        mode: ReadMode,
    ) -> ReadBatches {
        let accepts_thinned = matches!(mode, ReadMode::Thinned);
        let (query, division) = match mode {
            ReadMode::Aggregated { query, division } => (Some(query), division),
            ReadMode::Raw | ReadMode::Thinned => (None, Division::default()),
        };
        let request = v1::ReadRequest {
            pin: self.id.unwrap_or_default(),
            selection: selection as u32,
            groups: groups.iter().map(|key| key.0).collect(),
            query: query.map(|query| query.message()),
            accepts_thinned,
            bundle_sizes: division.bundle_sizes,
            is_nested: division.is_nested,
        };
        let call = async move {
            let (_, call) = self.client.begin(Call::Read(request)).await?;
            // The pin must outlast the answer.
            Ok(stream::try_unfold((call, self), |(mut call, pin)| async {
                Ok(call.next().await?.map(|part| (part, (call, pin))))
            }))
        };
        let mut joiner = SliceJoiner::default();
        let batch = move |part: Result<Payload, Status>| {
            let Payload::Read(message) = part? else {
                return Err(invalid(OTHER_CALL));
            };
            read_batch(selection, message, &mut joiner)
        };
        call.try_flatten_stream().map(batch).boxed()
    }

    fn read_picked(self: Arc<Self>) -> ReadBatches {
        let call = self.call.lock().take();
        let state = (self, call, SliceJoiner::default());
        let next = |(pin, call, mut joiner): (Arc<Self>, Option<Answer>, SliceJoiner)| async move {
            let mut call = call.ok_or_else(|| invalid("the picked groups were read before"))?;
            let message = match call.next().await? {
                Some(Payload::Summarize(message)) => message,
                Some(_) => return Err(invalid(OTHER_CALL)),
                None => return Ok(None),
            };
            let Some(picked) = message.picked else {
                call.keep_pin().await?;
                *pin.call.lock() = Some(call);
                return Ok(None);
            };
            let batch = read_batch(message.selection as usize, picked, &mut joiner)?;
            if batch.selection >= pin.n_selections {
                return Err(invalid(UNKNOWN_SELECTION));
            }
            Ok(Some((batch, (pin, Some(call), joiner))))
        };
        stream::try_unfold(state, next).boxed()
    }
}

fn read_batch(
    selection: usize,
    message: v1::ReadResponse,
    joiner: &mut SliceJoiner,
) -> Result<ReadBatch, Status> {
    let partial = message.partial.map(partial::from_message);
    Ok(ReadBatch {
        selection,
        slices: joiner.packed(&message.slices).map_err(invalid)?,
        partial: partial.transpose().map_err(invalid)?,
        n_series: message.n_series,
        n_samples: message.n_samples,
        n_omitted: message.n_omitted,
        ..ReadBatch::default()
    })
}

fn invalid(error: impl ToString) -> Status {
    Status::internal(error.to_string())
}

impl IngesterError {
    /// Returns the error of a call of this module or of a [`Pin`].
    pub fn of_read(status: Status) -> Self {
        match status.code() {
            Code::Aborted | Code::DataLoss => Self::Rejected(status.message().to_owned()),
            _ => status.into(),
        }
    }
}
