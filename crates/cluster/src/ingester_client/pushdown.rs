//! The calls with which a query is divided among ingesters.
//!
//! [`IngesterError::Rejected`] means that the ingester declines or does not know the call. `select` may still succeed.
use std::sync::Arc;

use coverage::Coverage;
use model::{Catalog, Changes, DataVersion, GroupKey, GroupSlice, GroupSummary};
use parking_lot::Mutex;
use promql::partial::Partial;
use proto::{
    MAX_MESSAGE_BYTES,
    v1::{self, pushdown_client::PushdownClient},
};
use runtime::TracedChannel;
use tonic::{Code, Status, Streaming};

use super::{IngesterClient, IngesterError};
use crate::partial;

/// Some groups of a selection.
#[derive(Debug)]
pub struct SummaryBatch {
    /// The index of the selection in the request.
    pub selection: usize,
    /// The groups that can be read from the [`Pin`].
    pub summaries: Vec<GroupSummary>,
    /// The groups of a small selection, which are sent at once.
    pub slices: Vec<GroupSlice>,
}

/// The selections that an ingester keeps until this is dropped.
pub struct Pin {
    client: IngesterClient,
    id: u64,
    _call: Mutex<Streaming<v1::SummarizeResponse>>,
}

/// A part of what was read from a [`Pin`].
#[derive(Debug, Default)]
pub struct ReadBatch {
    /// Groups, unless they were aggregated.
    pub slices: Vec<GroupSlice>,
    /// The index of a cut, and a part of its state.
    pub partial: Option<(usize, Partial)>,
    /// Groups without a selected sample.
    pub empty: Vec<GroupKey>,
    /// The number of series that were read.
    pub n_series: u64,
    /// The number of their samples.
    pub n_samples: u64,
}

impl IngesterClient {
    /// Calls `take` with the groups of the requested selections, until it returns false. Returns the coverage of the ingester, and a
    /// pin if there were summaries.
    ///
    /// # Errors
    /// [`IngesterError`]; `take` may have been called before.
    pub async fn summarize(
        mut self,
        request: v1::SummarizeRequest,
        mut take: impl FnMut(SummaryBatch) -> bool,
    ) -> Result<(Arc<Coverage>, Option<Pin>), IngesterError> {
        let n_selections = request.selections.len();
        let answer = self
            .pushdown()
            .summarize(self.request(request))
            .await
            .map_err(error)?;
        let coverage = self.coverage_of(&answer).await?;
        let mut call = answer.into_inner();
        while let Some(message) = call.message().await.map_err(error)? {
            self.count(&message);
            if let Some(id) = message.pin {
                let pin = Pin {
                    client: self,
                    id,
                    _call: Mutex::new(call),
                };
                return Ok((coverage, Some(pin)));
            }
            let batch = SummaryBatch {
                selection: message.selection as usize,
                slices: slices(&message.slices)?,
                summaries: message.summaries.into_iter().map(Into::into).collect(),
            };
            if batch.selection >= n_selections {
                return Err(IngesterError::Failed(
                    "the answer names an unknown selection".to_owned(),
                ));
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
            return Ok((local.coverage(), local.changes_since(version)));
        }
        let request = self.request(v1::DataVersion::from(version));
        let answer = self.pushdown().changes(request).await.map_err(error)?;
        Ok((self.coverage_of(&answer).await?, answer.into_inner().into()))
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
        let answer = self.pushdown().catalog(request).await.map_err(error)?;
        let coverage = self.coverage_of(&answer).await?;
        if let Some(bytes) = answer.into_inner().catalog {
            let new = Catalog::from_bytes(bytes);
            *catalog = Arc::new(new.ok_or_else(|| invalid("the catalog has the wrong size"))?);
        }
        Ok(coverage)
    }

    fn pushdown(&self) -> PushdownClient<TracedChannel> {
        PushdownClient::new(self.channel.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES)
    }
}

impl Pin {
    /// Calls `take` with `groups` of a selection, or with the states of the cuts of `query` after them, until it returns false.
    ///
    /// # Errors
    /// [`IngesterError`]; `take` may have been called before.
    pub async fn read(
        &self,
        selection: usize,
        groups: &[GroupKey],
        query: Option<v1::PlannedQuery>,
        mut take: impl FnMut(ReadBatch) -> bool,
    ) -> Result<(), IngesterError> {
        let request = v1::ReadRequest {
            pin: self.id,
            selection: selection as u32,
            groups: groups.iter().map(|key| key.0).collect(),
            query,
        };
        let mut call = self
            .client
            .pushdown()
            .read(request)
            .await
            .map_err(error)?
            .into_inner();
        while let Some(message) = call.message().await.map_err(error)? {
            self.client.count(&message);
            let batch = ReadBatch {
                slices: slices(&message.slices)?,
                partial: message
                    .partial
                    .map(partial::from_message)
                    .transpose()
                    .map_err(invalid)?,
                empty: message.empty_groups.into_iter().map(GroupKey).collect(),
                n_series: message.n_series,
                n_samples: message.n_samples,
            };
            if !take(batch) {
                break;
            }
        }
        Ok(())
    }
}

fn slices(messages: &[v1::PackedSlice]) -> Result<Vec<GroupSlice>, IngesterError> {
    messages
        .iter()
        .map(|slice| slice.try_into().map_err(invalid))
        .collect()
}

fn invalid(error: impl ToString) -> IngesterError {
    IngesterError::Failed(error.to_string())
}

fn error(status: Status) -> IngesterError {
    match status.code() {
        Code::Unimplemented => IngesterError::Rejected("it runs an older release".to_owned()),
        Code::Aborted | Code::DataLoss => IngesterError::Rejected(status.message().to_owned()),
        _ => status.into(),
    }
}
