//! A client of the discoverers: several addresses, one leader that may change.
use std::{future::Future, sync::Arc, time::Duration};

use futures::{StreamExt as _, stream::FuturesUnordered};
use parking_lot::Mutex;
use proto::{
    LEADER_KEY, MAX_MESSAGE_BYTES,
    v1::{self, cluster_client::ClusterClient},
};
use runtime::{Channels, TracedChannel, cluster_in};
use tokio::sync::{OnceCell, watch};
use tonic::{Code, Status};
use tracing::debug;

use crate::MemberChannels as _;

/// A client of one discoverer.
pub type DiscovererClient = ClusterClient<TracedChannel>;

/// How long a discoverer may take to answer before the next one is asked.
const ATTEMPT: Duration = Duration::from_secs(2);
/// The same for a reload, which checks and commits files of any size.
const RELOAD_ATTEMPT: Duration = Duration::from_secs(30);
/// How many redirects to another leader are followed: during elections, discoverers may name each other.
const REDIRECTS: usize = 3;

/// The discoverers of a cluster. Clones share the address of the last known leader.
#[derive(Clone)]
pub struct Discoverers {
    addresses: Arc<[String]>,
    /// See [`crate::MemberSettings::ingesters`].
    pub(crate) ingesters: Arc<[String]>,
    pub(crate) channels: Channels,
    leader: Arc<Mutex<Option<String>>>,
    /// Set when [`Self::choose_cluster`] has ended.
    has_chosen: Arc<OnceCell<()>>,
    /// The version of the state that the leader has named in its last answer to a heartbeat.
    pub(crate) committed: watch::Sender<u64>,
}

impl Discoverers {
    /// Returns a client of the discoverers at `addresses`, the `host:port` of their gRPC listeners.
    pub fn new(addresses: impl IntoIterator<Item = String>, channels: Channels) -> Self {
        Self {
            addresses: addresses.into_iter().collect(),
            ingesters: Arc::default(),
            channels,
            leader: Arc::default(),
            has_chosen: Arc::default(),
            committed: watch::Sender::new(0),
        }
    }

    /// Sets the gRPC addresses of the ingesters that are asked while no discoverer answers.
    #[must_use]
    pub fn with_ingesters(self, addresses: &[String]) -> Self {
        Self {
            ingesters: addresses.into(),
            ..self
        }
    }

    /// Returns the addresses.
    pub fn addresses(&self) -> &[String] {
        &self.addresses
    }

    /// Returns a client of the discoverer at `address`.
    ///
    /// # Errors
    /// If `address` is not a valid address.
    pub fn client(&self, address: &str) -> Result<DiscovererClient, Status> {
        let client = ClusterClient::new(self.channels.to_any(v1::Role::Discoverer, address)?);
        Ok(client.max_decoding_message_size(MAX_MESSAGE_BYTES))
    }

    /// Returns the current state of the cluster from the leader, which adds the loads of the members and the earlier shard maps.
    ///
    /// # Errors
    /// The error of the leader; UNAVAILABLE if no discoverer leads or answers.
    pub async fn state(&self) -> Result<v1::ClusterState, Status> {
        let first_state = |mut leader: DiscovererClient| async move {
            let request = v1::WatchRequest {
                leader_only: true,
                with_earlier_maps: true,
                ..v1::WatchRequest::default()
            };
            let state = leader.watch(request).await?.into_inner().message().await?;
            state.ok_or_else(|| Status::unavailable("the stream ended"))
        };
        self.on_leader(first_state).await
    }

    /// Returns all targets that the leader has discovered.
    ///
    /// # Errors
    /// The error of the leader; UNAVAILABLE if no discoverer leads or answers.
    pub async fn targets(&self) -> Result<v1::DiscoveredTargetsResponse, Status> {
        let open = |mut leader: DiscovererClient| async move {
            let request = v1::DiscoveredTargetsRequest {};
            leader.discovered_targets(request).await
        };
        let mut chunks = self.on_leader(open).await?.into_inner();
        let mut all = v1::DiscoveredTargetsResponse::default();
        let stalled = |_| Status::unavailable("the leader stopped sending targets");
        loop {
            let next = tokio::time::timeout(ATTEMPT, chunks.message()).await;
            let Some(chunk) = next.map_err(stalled)?? else {
                return Ok(all);
            };
            all.active.extend(chunk.active);
            all.dropped.extend(chunk.dropped);
            all.n_dropped.extend(chunk.n_dropped);
        }
    }

    /// Makes the leader read its configuration files. Returns the version of the configuration in use.
    ///
    /// # Errors
    /// The error of the leader; UNAVAILABLE if no discoverer leads or answers.
    pub async fn reload(&self) -> Result<u64, Status> {
        let reload =
            |mut leader: DiscovererClient| async move { leader.reload(v1::ReloadRequest {}).await };
        Ok(self
            .on_leader_within(RELOAD_ATTEMPT, reload)
            .await?
            .into_inner()
            .version)
    }

    /// Makes `call` on the leader, which it finds by asking the last known leader and then each discoverer.
    ///
    /// `call` must return an answer or open a stream within 2 s; the stream may last longer.
    ///
    /// # Errors
    /// The error of the leader; UNAVAILABLE if no discoverer leads or answers.
    pub async fn on_leader<T, F>(&self, call: impl Fn(DiscovererClient) -> F) -> Result<T, Status>
    where
        F: Future<Output = Result<T, Status>>,
    {
        self.on_leader_within(ATTEMPT, call).await
    }

    /// Makes a process that has no cluster yet belong to that of most discoverers. Otherwise the first address would decide, which
    /// may have passed to a discoverer of another cluster.
    pub(crate) async fn choose_cluster(&self) {
        let choose = async || {
            let own = self.channels.cluster();
            if own.get() != 0 || self.addresses.len() < 3 {
                return;
            }

            let asked = self
                .addresses
                .iter()
                .map(|address| self.cluster_at(address));
            let (mut answers, mut named) = (FuturesUnordered::from_iter(asked), Vec::new());
            while let Some(answer) = answers.next().await {
                named.extend(answer);
                let n_equal = named.iter().filter(|other| Some(**other) == answer).count();
                if let Some(cluster) = answer.filter(|_| 2 * n_equal > self.addresses.len()) {
                    // A discoverer may have read its own log meanwhile.
                    if own.get() == 0 {
                        own.set(cluster);
                    }
                    return;
                }
            }
        };
        self.has_chosen.get_or_init(choose).await;
    }

    /// Returns the identity that the discoverer at `address` names in its answer, or 0 if it names none.
    async fn cluster_at(&self, address: &str) -> Option<i64> {
        let request = v1::WatchRequest {
            leader_only: true,
            ..v1::WatchRequest::default()
        };
        let mut client = self.client(address).ok()?;
        match tokio::time::timeout(ATTEMPT, client.watch(request))
            .await
            .ok()?
        {
            Ok(answer) => Some(cluster_in(answer.metadata().as_ref())),
            Err(status) if status.code() == Code::FailedPrecondition => {
                Some(cluster_in(status.metadata().as_ref()))
            }
            Err(_) => None,
        }
    }

    /// Offers a state to a leader that lacks it. Returns true if the leader has got the offer.
    pub(crate) async fn offer(&self, request: v1::RestoreRequest) -> bool {
        let offered = self.on_leader(|mut client| {
            let request = request.clone();
            async move { client.restore(request).await }
        });
        let offered = offered.await;
        if let Err(status) = &offered {
            debug!(error = status.message(), "offering the state failed");
        }
        offered.is_ok()
    }

    async fn on_leader_within<T, F>(
        &self,
        limit: Duration,
        call: impl Fn(DiscovererClient) -> F,
    ) -> Result<T, Status>
    where
        F: Future<Output = Result<T, Status>>,
    {
        self.choose_cluster().await;

        let mut last = "no discoverer addresses are configured".to_owned();
        let known = self.leader.lock().clone();
        for first in known.into_iter().chain(self.addresses.iter().cloned()) {
            let mut address = first;
            for _ in 0..=REDIRECTS {
                let attempt = tokio::time::timeout(limit, call(self.client(&address)?)).await;
                let status = match attempt {
                    Ok(Ok(answer)) => {
                        *self.leader.lock() = Some(address);
                        return Ok(answer);
                    }
                    Ok(Err(status)) => status,
                    Err(_) => Status::unavailable("it did not answer in time"),
                };
                match status.code() {
                    Code::FailedPrecondition | Code::Unavailable | Code::Cancelled => {}
                    Code::Unknown | Code::Internal | Code::DeadlineExceeded => {}
                    _ => return Err(status),
                }

                let named = status
                    .metadata()
                    .get(LEADER_KEY)
                    .and_then(|v| v.to_str().ok());
                let named = named.map(str::to_owned);
                last = format!("asked {address}: {}", status.message());
                match named {
                    Some(leader) if leader != address => address = leader,
                    // A follower has answered at the address of the leader.
                    Some(_) => {
                        self.channels.reconnect(&address);
                        break;
                    }
                    None => break,
                }
            }
        }

        *self.leader.lock() = None;
        Err(Status::unavailable(format!("no discoverer leads: {last}")))
    }
}
