//! The client side of calls between discoverers: openraft's messages inside our own.
use std::{
    collections::BTreeMap,
    error::Error,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use openraft::{
    Entry, EntryPayload, LogId, Vote,
    error::{InstallSnapshotError, NetworkError, RPCError, RaftError, RemoteError, Unreachable},
    network::{Backoff, RPCOption, RaftNetwork, RaftNetworkFactory},
    raft::{
        AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest,
        InstallSnapshotResponse, VoteRequest, VoteResponse,
    },
};
use proto::{
    MAX_MESSAGE_BYTES,
    v1::{RaftMessage, raft_client::RaftClient},
};
use runtime::{Callee, Channels, TracedChannel};
use serde::{Serialize, de::DeserializeOwned};
use tokio_util::task::AbortOnDropHandle;
use tonic::{Response, Status};

use super::{
    codec::{decode, encode},
    log::APPENDED_BYTES,
    types::{Peer, TypeConfig},
};

/// Time before an unreachable peer is called again.
const RETRY: Duration = Duration::from_millis(200);
/// How long a call may take for each [`APPENDED_BYTES`], and at least.
const APPEND_TIMEOUT: Duration = Duration::from_secs(1);

/// Creates clients of peers.
#[derive(Clone)]
pub(crate) struct PeerClients {
    pub(crate) channels: Channels,
    /// The configured addresses, which take precedence over those in the Raft membership.
    pub(crate) addresses: Arc<BTreeMap<u64, String>>,
    /// While this is set, no entries or heartbeats are sent, so that the peers elect another leader.
    pub(crate) is_silent: Arc<AtomicBool>,
}

impl PeerClients {
    /// Returns a client for the calls that are not openraft's.
    pub(super) fn of(&self, peer: &Peer) -> Result<RaftClient<TracedChannel>, Status> {
        self.link(Peer::number(&peer.id), peer).client()
    }

    fn link(&self, target: u64, peer: &Peer) -> Link {
        Link {
            target,
            callee: peer.callee(),
            address: self.addresses.get(&target).unwrap_or(&peer.grpc).clone(),
            channels: self.channels.clone(),
        }
    }
}

impl RaftNetworkFactory<TypeConfig> for PeerClients {
    type Network = PeerClient;

    async fn new_client(&mut self, target: u64, peer: &Peer) -> PeerClient {
        let link = self.link(target, peer);
        PeerClient {
            link,
            append: None,
            is_silent: Arc::clone(&self.is_silent),
        }
    }
}

/// The client of one peer.
pub(crate) struct PeerClient {
    link: Link,
    append: Option<Append>,
    is_silent: Arc<AtomicBool>,
}

/// A call that appends entries.
///
/// Openraft gives up on a call after one heartbeat interval, and repeats it. The call goes on meanwhile, and the repetition waits for
/// it. Otherwise nothing would be committed if a round trip or a sync takes longer.
struct Append {
    vote: Vote<u64>,
    previous: Option<LogId<u64>>,
    /// The last entry that the peer has afterwards.
    last: Option<LogId<u64>>,
    response: AbortOnDropHandle<Result<AppendEntriesResponse<u64>, RpcError<RaftError<u64>>>>,
}

/// The way to one peer.
#[derive(Clone)]
struct Link {
    target: u64,
    callee: Callee,
    address: String,
    channels: Channels,
}

type RpcError<E> = RPCError<u64, Peer, E>;

fn last_entry(request: &AppendEntriesRequest<TypeConfig>) -> Option<LogId<u64>> {
    let last = request.entries.last().map(|entry| entry.log_id);
    last.or(request.prev_log_id)
}

impl Link {
    /// Starts to send `request`.
    fn append(self, request: AppendEntriesRequest<TypeConfig>) -> Append {
        let size = |entry: &Entry<TypeConfig>| match &entry.payload {
            EntryPayload::Normal(command) => command.0.len(),
            EntryPayload::Blank | EntryPayload::Membership(_) => 0,
        };
        let n_bytes: usize = request.entries.iter().map(size).sum();
        let (vote, previous, last) = (request.vote, request.prev_log_id, last_entry(&request));
        let response = tokio::spawn(async move {
            let call = self.call(&request, |mut client, message| async move {
                client.append_entries(message).await
            });
            let limit = APPEND_TIMEOUT * (1 + n_bytes / APPENDED_BYTES) as u32;
            let response = tokio::time::timeout(limit, call).await;
            response.map_err(|elapsed| Unreachable::new(&elapsed))?
        });
        Append {
            vote,
            previous,
            last,
            response: AbortOnDropHandle::new(response),
        }
    }

    fn client(&self) -> Result<RaftClient<TracedChannel>, Status> {
        let client = RaftClient::new(self.channels.to(&self.address, self.callee.clone())?);
        Ok(client
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES))
    }

    /// Sends `request` by `call` and decodes the response.
    async fn call<Q, A, E, F>(
        &self,
        request: &Q,
        call: impl FnOnce(RaftClient<TracedChannel>, RaftMessage) -> F,
    ) -> Result<A, RpcError<E>>
    where
        Q: Serialize,
        A: DeserializeOwned,
        E: Error + DeserializeOwned,
        F: Future<Output = Result<Response<RaftMessage>, Status>>,
    {
        let payload = encode(request).map_err(|e| NetworkError::new(&e))?;
        let client = self.client().map_err(|e| Unreachable::new(&e))?;
        let response = call(client, RaftMessage { payload }).await;
        // Openraft retries at once after a network error, and with a pause if the peer is unreachable.
        let response = response.map_err(|status| Unreachable::new(&status))?;
        let response: Result<A, E> =
            decode(&response.into_inner().payload).map_err(|e| NetworkError::new(&e))?;
        response.map_err(|e| RpcError::RemoteError(RemoteError::new(self.target, e)))
    }
}

impl RaftNetwork<TypeConfig> for PeerClient {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, RpcError<RaftError<u64>>> {
        if self.is_silent.load(Relaxed) {
            return Err(Unreachable::new(&Status::unavailable("this leader steps aside")).into());
        }
        let (start, wanted) = ((request.vote, request.prev_log_id), last_entry(&request));
        self.append
            .take_if(|append| (append.vote, append.previous) != start);
        let append = (self.append).get_or_insert_with(|| self.link.clone().append(request));
        let (sent, response) = (append.last, (&mut append.response).await);
        self.append = None;
        Ok(match response.map_err(|e| NetworkError::new(&e))?? {
            AppendEntriesResponse::Success if sent < wanted => {
                AppendEntriesResponse::PartialSuccess(sent)
            }
            response => response,
        })
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<InstallSnapshotResponse<u64>, RpcError<RaftError<u64, InstallSnapshotError>>> {
        self.link
            .call(&request, |mut client, message| async move {
                client.install_snapshot(message).await
            })
            .await
    }

    async fn vote(
        &mut self,
        request: VoteRequest<u64>,
        _: RPCOption,
    ) -> Result<VoteResponse<u64>, RpcError<RaftError<u64>>> {
        self.link
            .call(&request, |mut client, message| async move {
                client.vote(message).await
            })
            .await
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(RETRY))
    }
}
