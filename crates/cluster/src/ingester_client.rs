//! A client of one ingester, in this process or in another.
mod archive;
mod samples;
mod session;

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use coverage::{Coverage, ShardSet};
use hashring::Replicas;
use model::{Labels, NodeId, SeriesQuery, Timestamp};
use proto::{DELETION_KEY, MAX_MESSAGE_BYTES, NODE_KEY, v1};
use runtime::{Components, TracedChannel};
use tonic::{Code, Request, Response, Status, Streaming};

pub use self::{archive::Listed, session::Sessions};
use crate::{
    Cluster, CoverageCache, LocalIngester, MemberChannels as _, coverage_cache::versions_in,
};

/// The generated gRPC client.
pub type IngesterRpc = v1::ingester_client::IngesterClient<TracedChannel>;

/// Calls one ingester. Clones share the connection.
///
/// Reads go directly to an ingester of the same process and by gRPC to any other; callers see no difference. All other
/// calls go by gRPC: [`IngesterClient::rpc`].
#[derive(Clone)]
pub struct IngesterClient {
    rpc: IngesterRpc,
    channel: TracedChannel,
    n_received: Arc<AtomicU64>,
    local: Option<Arc<dyn LocalIngester>>,
    node: NodeId,
    address: String,
    coverages: CoverageCache,
    sessions: Sessions,
    last_deletion: u64,
    /// The version of the caller's state, and its replicas.
    state: Option<(u64, Arc<Replicas>)>,
}

/// Why an ingester did not answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IngesterError {
    /// The ingester is healthy and rejected the request.
    #[error("{0}")]
    Rejected(String),
    /// The ingester or the connection failed.
    #[error("{0}")]
    Failed(String),
}

impl From<Status> for IngesterError {
    fn from(status: Status) -> Self {
        let message = status.message().to_owned();
        match status.code() {
            // `OutOfRange` is the code of a message that is too large.
            Code::InvalidArgument | Code::ResourceExhausted | Code::OutOfRange => {
                Self::Rejected(message)
            }
            _ => Self::Failed(message),
        }
    }
}

impl IngesterClient {
    /// Returns a client of the ingester `member`, which looks up its coverage in `coverages`. Answers contain
    /// no samples that were deleted up to the deletion with the number `last_deletion`.
    ///
    /// # Errors
    /// If the address of `member` is invalid.
    pub fn new(
        components: &Components,
        coverages: &CoverageCache,
        sessions: &Sessions,
        member: &v1::Member,
        last_deletion: u64,
    ) -> Result<Self, Status> {
        let channel = components.channels.to_member(member)?;
        let rpc = IngesterRpc::new(channel.clone());
        Ok(Self {
            channel,
            n_received: Arc::default(),
            rpc: rpc.max_decoding_message_size(MAX_MESSAGE_BYTES),
            local: components.local.get(&member.grpc),
            node: NodeId(member.node),
            address: member.grpc.clone(),
            coverages: coverages.clone(),
            sessions: sessions.clone(),
            last_deletion,
            state: None,
        })
    }

    /// Judges the coverage of answers by the state `cluster`, which the ingester may not know yet.
    #[must_use]
    pub fn by_state(mut self, cluster: &Cluster) -> Self {
        self.state = Some((cluster.version, Arc::clone(&cluster.replicas)));
        self
    }

    /// Returns a request with `message` that the ingester answers when it has applied the last deletion.
    pub fn request<T>(&self, message: T) -> Request<T> {
        request_for(self.node, self.last_deletion, message)
    }

    /// Returns the ingester if it runs in this process, when it has applied the last deletion.
    async fn local(&self) -> Result<Option<Arc<dyn LocalIngester>>, IngesterError> {
        let Some(local) = &self.local else {
            return Ok(None);
        };
        self.coverages.record_state(local.state_version());
        local.wait_for_deletion(self.last_deletion).await?;
        Ok(Some(Arc::clone(local)))
    }

    /// Returns true if the ingester runs in this process.
    pub fn is_local(&self) -> bool {
        self.local.is_some()
    }

    /// Returns the bytes of samples, summaries and aggregates that this client and its clones have received by gRPC.
    pub fn n_received(&self) -> u64 {
        self.n_received.load(Ordering::Relaxed)
    }

    /// Returns the gRPC client, for calls whose answers need not be complete.
    pub fn rpc(&mut self) -> &mut IngesterRpc {
        &mut self.rpc
    }

    /// Makes a gRPC call that does not read series. Returns the coverage of the ingester with the answer.
    ///
    /// # Errors
    /// [`IngesterError`]
    pub async fn call<T, F>(
        mut self,
        call: impl FnOnce(IngesterRpc) -> F,
    ) -> Result<(Arc<Coverage>, T), IngesterError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let answer = call(self.rpc.clone()).await?;
        Ok((self.coverage_of(&answer).await?, answer.into_inner()))
    }

    /// Returns the coverage that was valid before the ingester read `answer`.
    async fn coverage_of<T>(&mut self, answer: &Response<T>) -> Result<Arc<Coverage>, Status> {
        self.coverage_at(versions_in(answer.metadata())).await
    }

    async fn coverage_at(&mut self, versions: v1::Versions) -> Result<Arc<Coverage>, Status> {
        let coverage = self
            .coverages
            .of_answer(&self.address, versions, &mut self.rpc);
        let coverage = coverage.await?;
        match self.state.clone() {
            Some((version, replicas)) if versions.state < version => {
                Box::pin(self.without_moved_shards(&coverage, &replicas)).await
            }
            _ => Ok(coverage),
        }
    }

    /// Returns the `coverage` that the ingester will have when it knows `replicas`. Until then, it claims shards for which writers skip it.
    async fn without_moved_shards(
        &mut self,
        coverage: &Coverage,
        replicas: &Replicas,
    ) -> Result<Arc<Coverage>, Status> {
        let answer = self.rpc.coverage(v1::CoverageRequest::default()).await?;
        let confirmed = Timestamp::from_millis(answer.into_inner().confirmed_millis);
        let moved = ShardSet::ALL.difference(&replicas.shards_of(self.node).collect());

        let mut rest = coverage.clone();
        rest.remove(&moved, confirmed..Timestamp::MAX);
        Ok(Arc::new(rest))
    }

    /// Calls `take` with the values of the label `name` of the selected series, or with their label names if there is no `name`, in sorted
    /// batches, until `take` returns false. Returns the coverage of the ingester.
    ///
    /// # Errors
    /// [`IngesterError`]
    pub async fn labels(
        mut self,
        name: Option<String>,
        query: SeriesQuery,
        mut take: impl FnMut(Vec<String>) -> bool,
    ) -> Result<Arc<Coverage>, IngesterError> {
        if let Some(local) = self.local().await? {
            let coverage = local.coverage();
            take(local.labels(name, query).await?);
            return Ok(coverage);
        }
        let within = v1::LabelsRequest::from(&query);
        let answer = if let Some(name) = name {
            let within = Some(within);
            let request = self.request(v1::LabelValuesRequest { name, within });
            self.rpc.label_values(request).await?
        } else {
            let request = self.request(within);
            self.rpc.label_names(request).await?
        };
        let coverage = self.coverage_of(&answer).await?;
        receive(answer, take, |batch| Ok(batch.values)).await?;
        Ok(coverage)
    }

    /// Calls `take` with the label sets of the selected series, in sorted batches, until `take` returns false.
    /// Returns the coverage of the ingester.
    ///
    /// # Errors
    /// [`IngesterError`]
    pub async fn series(
        mut self,
        query: SeriesQuery,
        mut take: impl FnMut(Vec<Labels>) -> bool,
    ) -> Result<Arc<Coverage>, IngesterError> {
        if let Some(local) = self.local().await? {
            let coverage = local.coverage();
            take(local.series(query).await?);
            return Ok(coverage);
        }
        let request = self.request(v1::LabelsRequest::from(&query));
        let answer = self.rpc.series(request).await?;
        let coverage = self.coverage_of(&answer).await?;
        receive(answer, take, label_sets).await?;
        Ok(coverage)
    }

    /// Calls `take` with batches of metric metadata until it returns false. Returns the coverage of the ingester.
    ///
    /// # Errors
    /// [`IngesterError`]
    pub async fn metadata(
        mut self,
        request: v1::MetadataRequest,
        take: impl FnMut(Vec<v1::MetricMetadata>) -> bool,
    ) -> Result<Arc<Coverage>, IngesterError> {
        let answer = self.rpc.metadata(request).await?;
        let coverage = self.coverage_of(&answer).await?;
        receive(answer, take, |batch| Ok(batch.metrics)).await?;
        Ok(coverage)
    }

    /// Returns the coverage of the ingester, and its targets with their last scrapes.
    ///
    /// # Errors
    /// [`IngesterError`]
    pub async fn targets(
        mut self,
        request: v1::TargetsRequest,
    ) -> Result<(Arc<Coverage>, Vec<v1::TargetStatus>), IngesterError> {
        let answer = self.rpc.targets(request).await?;
        let coverage = self.coverage_of(&answer).await?;
        let (mut batches, mut targets) = (answer.into_inner(), Vec::new());
        while let Some(batch) = batches.message().await? {
            targets.extend(batch.targets);
        }
        Ok((coverage, targets))
    }
}

/// Returns a request with `message` that only the ingester `node` answers, when it has applied the deletion `last_deletion`.
pub fn request_for<T>(node: NodeId, last_deletion: u64, message: T) -> Request<T> {
    let mut request = Request::new(message);
    let metadata = request.metadata_mut();
    metadata.insert(NODE_KEY, node.0.into());
    metadata.insert(DELETION_KEY, last_deletion.into());
    request
}

fn label_sets(batch: v1::SeriesResponse) -> Result<Vec<Labels>, Status> {
    let encoded = batch.encoded.iter().map(|text| Labels::from_encoded(text));
    let sets: Option<_> = encoded.collect();
    sets.ok_or_else(|| Status::data_loss("the answer has an invalid label set"))
}

/// Passes the `items` of each message to `take`, until `take` returns false.
async fn receive<M, T>(
    answer: Response<Streaming<M>>,
    mut take: impl FnMut(Vec<T>) -> bool,
    items: impl Fn(M) -> Result<Vec<T>, Status>,
) -> Result<(), Status> {
    let mut messages = answer.into_inner();
    while let Some(message) = messages.message().await? {
        if !take(items(message)?) {
            break;
        }
    }
    Ok(())
}
