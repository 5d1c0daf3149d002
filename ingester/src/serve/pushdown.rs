//! The service with which queriers divide a query among the ingesters; see `docs/queries.md`.
mod pins;
mod read;
mod summarize;

use std::{num::NonZeroUsize, sync::Arc, thread::available_parallelism};

use futures::{Stream, StreamExt as _, TryStreamExt as _};
use prost::Message;
use proto::{
    MAX_MESSAGE_BYTES,
    v1::{
        self,
        pushdown_server::{Pushdown, PushdownServer},
    },
};
use runtime::{MemoryLimits, Offload};
use tokio::sync::Semaphore;
use tonic::{Request, Response, Status};

use self::pins::Pins;
use super::{batches::Messages, service::Service};
use crate::{error::status, serve::Serving};

/// Queries may take one of this many parts of the memory.
const MEMORY_PARTS: u64 = 4;
/// The number of aggregations that run at once. Each uses all cores, so more would only delay scrapes.
const MAX_AGGREGATIONS: usize = 4;

pub(super) struct PushdownService {
    service: Service,
    pins: Arc<Pins>,
    memory: Arc<MemoryLimits>,
    aggregations: Arc<Semaphore>,
    /// The number of threads per aggregation.
    threads: NonZeroUsize,
}

pub(super) fn server(serving: &Arc<Serving>) -> PushdownServer<PushdownService> {
    let process = &serving.node.components.memory;
    let service = PushdownService {
        service: Service(Arc::clone(serving)),
        pins: Pins::new(serving),
        memory: MemoryLimits::within(process, None, process.capacity() / MEMORY_PARTS),
        aggregations: Arc::new(Semaphore::new(MAX_AGGREGATIONS)),
        threads: match serving.node.offload() {
            Offload::Threads => available_parallelism().unwrap_or(NonZeroUsize::MIN),
            Offload::Inline => NonZeroUsize::MIN,
        },
    };
    PushdownServer::new(service)
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES)
}

impl PushdownService {
    fn serving(&self) -> &Serving {
        &self.service.0
    }

    /// Counts the bytes of `messages` when they are sent.
    fn counted<M: Message + 'static>(
        &self,
        messages: impl Stream<Item = Result<M, Status>> + Send + 'static,
    ) -> Messages<M> {
        let sent_bytes = self.serving().metrics.sent_bytes.clone();
        let count = move |message: &M| {
            sent_bytes.inc_by(message.encoded_len() as u64);
        };
        messages.inspect_ok(count).boxed()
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
        let serving = self.serving();
        serving.metrics.count_call("Summarize");
        self.service.wait_for_deletion(request.metadata()).await?;
        let version = serving.coverage_version();
        let messages = self.summaries(request.into_inner()).await?;
        Ok(self.service.with_version(messages, version))
    }

    async fn read(
        &self,
        request: Request<v1::ReadRequest>,
    ) -> Result<Response<Self::ReadStream>, Status> {
        self.serving().metrics.count_call("Read");
        self.groups(request.into_inner()).await.map(Response::new)
    }

    async fn changes(
        &self,
        request: Request<v1::DataVersion>,
    ) -> Result<Response<v1::ChangesResponse>, Status> {
        let serving = self.serving();
        serving.metrics.count_call("Changes");
        self.service.wait_for_deletion(request.metadata()).await?;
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

/// Returns the status that makes the querier get the data in another way.
fn decline(reason: impl ToString) -> Status {
    Status::aborted(reason.to_string())
}
