//! The service with which queriers divide a query among the ingesters; see `docs/internals/queries.md`.
use std::{
    collections::BTreeMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering},
    },
};

use cluster::{Aggregation, partial};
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
    pinned::{PinnedQuery, SampleOptions, decline},
    sample_messages,
    service::Service,
};
use crate::{batches::Messages, error::status, serve::Serving};

pub(super) struct PushdownService {
    service: Service,
    /// The queries by the IDs of their pins. Each lives as long as the call that has created it.
    pins: Mutex<BTreeMap<u64, Weak<PinnedQuery>>>,
    next_pin: AtomicU64,
}

pub(super) fn server(serving: &Arc<Serving>) -> PushdownServer<PushdownService> {
    let service = PushdownService {
        service: Service(Arc::clone(serving)),
        pins: Mutex::default(),
        // A querier may still use the IDs of the previous process.
        next_pin: AtomicU64::new(serving.node.now().as_millis().cast_unsigned() << 20),
    };
    PushdownServer::new(service)
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES)
}

impl PushdownService {
    fn serving(&self) -> &Serving {
        &self.service.0
    }

    /// Makes `query` available to `Read`. Returns the message with its ID, and then stays open.
    fn pin(&self, query: Arc<PinnedQuery>) -> Messages<v1::SummarizeResponse> {
        let id = self.next_pin.fetch_add(1, Ordering::Relaxed);
        let mut pins = self.pins.lock();
        pins.retain(|_, query| query.strong_count() > 0);
        pins.insert(id, Arc::downgrade(&query));
        let last = v1::SummarizeResponse {
            pin: Some(id),
            merges_bundles: true,
            ..v1::SummarizeResponse::default()
        };
        let keep_open = stream::once(async move {
            let _query = query;
            std::future::pending().await
        });
        stream::iter([Ok(last)]).chain(keep_open).boxed()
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
        self.serving().metrics.count_call("Summarize");
        let encode = sample_messages::for_summarize(request.get_ref());
        let (version, answer) = self.service.summarize(request, encode).await?;
        let pin = answer.has_summaries.then(|| self.pin(answer.query));
        let messages = answer.messages.chain(stream::iter(pin).flatten()).boxed();
        Ok(self
            .service
            .with_version(self.service.counted(messages), version))
    }

    async fn read(
        &self,
        request: Request<v1::ReadRequest>,
    ) -> Result<Response<Self::ReadStream>, Status> {
        self.serving().metrics.count_call("Read");
        let request = request.into_inner();
        let (selection, encode) = (
            request.selection as usize,
            sample_messages::for_read(&request),
        );
        let pinned = self.pins.lock().get(&request.pin).and_then(Weak::upgrade);
        let pinned = pinned.filter(|pinned| selection < pinned.selections.len());
        let pinned =
            pinned.ok_or_else(|| Status::not_found("the selection is no longer pinned"))?;
        let keys = request.groups.into_iter().map(GroupKey).collect();
        let messages = match request.query {
            Some(query) => {
                let threads = pinned.resources.threads;
                let query = move || {
                    Ok(Aggregation {
                        plan: Arc::new(partial::plan(&query, threads).map_err(decline)?),
                        text: query.text.as_str().into(),
                    })
                };
                pinned.aggregates(selection, keys, request.bundle_sizes, query, encode)
            }
            None => {
                let options = SampleOptions::of_read(request.accepts_thinned);
                pinned.samples(selection, keys, options, encode)
            }
        };
        Ok(Response::new(self.service.counted(messages)))
    }

    async fn changes(
        &self,
        request: Request<v1::DataVersion>,
    ) -> Result<Response<v1::ChangesResponse>, Status> {
        let serving = self.serving();
        serving.metrics.count_call("Changes");
        self.service.wait_for_deletion(request.metadata()).await?;
        serving.storage.record_pending_days();
        let version = serving.coverage_version();
        let changes = serving
            .storage
            .db
            .changes_since(request.into_inner().into());
        Ok(self.service.with_version(changes.into(), version))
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

    async fn lease_catalog(
        &self,
        _: Request<v1::LeaseCatalogRequest>,
    ) -> Result<Response<v1::LeaseCatalogResponse>, Status> {
        Err(decline("catalogs are not leased"))
    }
}
