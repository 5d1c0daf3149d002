//! Calls of the queues to other ingesters.
use std::time::Duration;

use cluster::Cluster;
use model::NodeId;
use proto::{
    MAX_MESSAGE_BYTES,
    v1::{Role, forwarding_client::ForwardingClient},
};
use runtime::TracedChannel;
use tokio::time::timeout;
use tonic::{Request, Response, Status};

use super::Forwarding;

/// How long another ingester may take to answer.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Another ingester.
#[derive(Clone)]
pub(super) struct Peer {
    pub(super) node: NodeId,
    channel: Result<TracedChannel, Status>,
}

impl Forwarding {
    pub(super) fn peers(&self, cluster: &Cluster) -> Vec<Peer> {
        let channels = &self.node.components.channels;
        let all = cluster.members_of(Role::Ingester).map(|member| Peer {
            node: NodeId(member.node),
            channel: channels.to(&member.grpc),
        });
        all.filter(|peer| peer.node != self.node.id()).collect()
    }
}

impl Peer {
    pub(super) async fn call<Q, A, F: Future<Output = Result<Response<A>, Status>>>(
        &self,
        request: Q,
        method: impl FnOnce(ForwardingClient<TracedChannel>, Request<Q>) -> F,
    ) -> Result<A, Status> {
        self.call_within(TIMEOUT, request, method).await
    }

    pub(super) async fn call_within<Q, A, F: Future<Output = Result<Response<A>, Status>>>(
        &self,
        time: Duration,
        request: Q,
        method: impl FnOnce(ForwardingClient<TracedChannel>, Request<Q>) -> F,
    ) -> Result<A, Status> {
        let client = ForwardingClient::new(self.channel.clone()?)
            .max_decoding_message_size(MAX_MESSAGE_BYTES);
        let call = method(client, cluster::request_for(self.node, 0, request));
        let answer = timeout(time, call).await;
        let answer = answer.unwrap_or_else(|_| Err(Status::deadline_exceeded("no answer in time")));
        answer.map(Response::into_inner)
    }
}
