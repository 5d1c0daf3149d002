//! The service with which queriers divide a query among the ingesters; see `docs/internals/queries.md`.
use std::{
    collections::BTreeMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering},
    },
};

use cluster::{Division, ReadMode, SentQuery};
use futures::{StreamExt as _, stream};
use model::GroupKey;
use parking_lot::Mutex;
use proto::{
    MAX_MESSAGE_BYTES,
    v1::{
        self,
        pushdown_server::{Pushdown, PushdownServer},
    },
};
use tonic::{Request, Response, Status};

use super::{
    pinned::{PinnedQuery, decline},
    sample_messages,
    service::Service,
};
use crate::{batches::Messages, error::status, serve::Serving};

pub(super) struct PushdownService {
    pub(super) service: Service,
    /// The queries by the IDs of their pins. Each lives as long as the call that has created it.
    pins: Mutex<BTreeMap<u64, Weak<PinnedQuery>>>,
    next_pin: AtomicU64,
}

/// The answer to `Summarize`.
pub(super) struct Summaries {
    /// The version of the coverage that was valid before.
    pub(super) coverage: u64,
    pub(super) messages: Messages<v1::SummarizeResponse>,
    /// The query that the last message names, which `Read` finds until this is dropped.
    pub(super) pinned: Option<Arc<PinnedQuery>>,
}

impl PushdownService {
    pub(super) fn new(serving: &Arc<Serving>) -> Arc<Self> {
        Arc::new(Self {
            service: Service(Arc::clone(serving)),
            pins: Mutex::default(),
            // A querier may still use the IDs of the previous process.
            next_pin: AtomicU64::new(serving.node.now().as_millis().cast_unsigned() << 20),
        })
    }

    pub(super) fn server(self: Arc<Self>) -> PushdownServer<Self> {
        PushdownServer::from_arc(self)
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES)
    }

    pub(super) fn serving(&self) -> &Serving {
        &self.service.0
    }

    pub(super) async fn summaries(
        &self,
        request: v1::SummarizeRequest,
    ) -> Result<Summaries, Status> {
        self.serving().metrics.count_call("Summarize");
        let encode = sample_messages::summarize;
        let (coverage, answer) = self.service.summarize(request, encode).await?;
        let pinned = answer.has_summaries.then(|| Arc::clone(&answer.query));
        let pin = pinned.as_ref().map(|query| self.pin(query));
        let marker = |picked_follow| {
            Ok(v1::SummarizeResponse {
                pin,
                picked_follow,
                ..v1::SummarizeResponse::default()
            })
        };

        let mut messages = answer.messages;
        if !answer.query.picked.is_empty() {
            let picked = answer.query.picked_groups(sample_messages::picked);
            messages = (messages.chain(stream::iter([marker(true)])).chain(picked)).boxed();
        }
        let messages = messages.chain(stream::iter(pin.map(|_| marker(false))));
        Ok(Summaries {
            coverage,
            messages: self.service.counted(messages.boxed()),
            pinned,
        })
    }

    /// Makes `query` available to `Read`. Returns its ID.
    fn pin(&self, query: &Arc<PinnedQuery>) -> u64 {
        let id = self.next_pin.fetch_add(1, Ordering::Relaxed);
        let mut pins = self.pins.lock();
        pins.retain(|_, query| query.strong_count() > 0);
        pins.insert(id, Arc::downgrade(query));
        id
    }

    pub(super) fn groups(
        &self,
        request: v1::ReadRequest,
    ) -> Result<Messages<v1::ReadResponse>, Status> {
        self.serving().metrics.count_call("Read");
        let (selection, encode) = (request.selection as usize, sample_messages::read);
        let pinned = self.pins.lock().get(&request.pin).and_then(Weak::upgrade);
        let pinned = pinned.filter(|pinned| selection < pinned.selections.len());
        // A pin ends with its call, also if that has declined its picked groups. The ingester has not failed then.
        let pinned = pinned.ok_or_else(|| decline("the selection is no longer pinned"))?;
        let keys = request.groups.into_iter().map(GroupKey).collect();
        let mode = match request.query {
            Some(query) => ReadMode::Aggregated {
                query: SentQuery::Encoded(query),
                division: Division {
                    bundle_sizes: request.bundle_sizes,
                    is_nested: request.is_nested,
                },
            },
            None if request.accepts_thinned => ReadMode::Thinned,
            None => ReadMode::Raw,
        };
        let messages = pinned.groups(selection, keys, mode, encode);
        Ok(self.service.counted(messages))
    }

    /// Returns the version of the coverage, and what was written since `version`.
    pub(super) fn changes_since(&self, version: v1::DataVersion) -> (u64, v1::ChangesResponse) {
        let serving = self.serving();
        serving.metrics.count_call("Changes");
        serving.storage.record_pending_days();
        let coverage = serving.coverage_version();
        (
            coverage,
            serving.storage.db.changes_since(version.into()).into(),
        )
    }
}

#[tonic::async_trait]
impl Pushdown for PushdownService {
    type SummarizeStream = Messages<v1::SummarizeResponse>;
    type ReadStream = Messages<v1::ReadResponse>;

    async fn summarize(
        &self,
        request: Request<v1::SummarizeRequest>,
    ) -> Result<Response<Self::SummarizeStream>, Status> {
        self.service.wait_for_deletion(request.metadata()).await?;
        let answer = self.summaries(request.into_inner()).await?;
        let keep_open = stream::iter(answer.pinned).then(|query| async move {
            let _query = query;
            std::future::pending().await
        });
        let messages = answer.messages.chain(keep_open).boxed();
        Ok(self.service.with_version(messages, answer.coverage))
    }

    async fn read(
        &self,
        request: Request<v1::ReadRequest>,
    ) -> Result<Response<Self::ReadStream>, Status> {
        self.groups(request.into_inner()).map(Response::new)
    }

    async fn changes(
        &self,
        request: Request<v1::DataVersion>,
    ) -> Result<Response<v1::ChangesResponse>, Status> {
        self.service.wait_for_deletion(request.metadata()).await?;
        let (coverage, changes) = self.changes_since(request.into_inner());
        Ok(self.service.with_version(changes, coverage))
    }

    async fn catalog(
        &self,
        request: Request<v1::CatalogRequest>,
    ) -> Result<Response<v1::CatalogResponse>, Status> {
        let serving = self.serving();
        serving.metrics.count_call("Catalog");
        let version = serving.coverage_version();
        let catalog = serving.storage.with_db(tsdb::Tsdb::catalog).await;
        let catalog = catalog.map_err(|error| status(&error))?;
        let catalog = catalog.ok_or_else(|| decline("data is damaged"))?;
        let is_new = catalog.hash() != request.get_ref().hash;
        let catalog = is_new.then(|| catalog.as_bytes().to_vec());
        Ok(self
            .service
            .with_version(v1::CatalogResponse { catalog }, version))
    }
}
