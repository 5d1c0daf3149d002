//! The gRPC service `Forwarding`, and its calls.
use std::{sync::Arc, time::Duration};

use cluster::Cluster;
use coverage::{Coverage, ShardSet};
use futures::future::join_all;
use model::{NodeId, Timestamp};
use proto::{
    MAX_MESSAGE_BYTES,
    v1::{self, Role, forwarding_client::ForwardingClient, forwarding_server},
};
use tokio::time::timeout;
use tonic::{Request, Response, Status};

use super::{Forwarding, position::Position, queue::Queue};

/// How long another ingester may take to answer.
const TIMEOUT: Duration = Duration::from_secs(2);

/// What an ingester says about a queue.
pub(super) struct Report {
    pub(super) node: NodeId,
    pub(super) position: Position,
    pub(super) coverage: Coverage,
    /// See [`coverage::Tracker::unconfirmed`].
    unconfirmed: Option<Coverage>,
    version: u64,
}

/// The reports of all ingesters that answered, including this one.
pub(super) struct Reports {
    /// Sorted by number.
    pub(super) all: Vec<Report>,
    /// Whether any member did not answer.
    pub(super) lacks_any: bool,
    /// Whether one with a lease did not answer, which may still be sending.
    pub(super) lacks_healthy: bool,
}

impl Forwarding {
    /// Merges the position of `queue` with those of the other ingesters, on both sides.
    pub(super) async fn exchange(&self, queue: &Queue, cluster: &Cluster) -> Reports {
        let message = v1::QueuePosition {
            late: Vec::new(),
            ..queue.position.lock().message(&queue.name)
        };
        let others = cluster
            .members_of(Role::Ingester)
            .filter(|member| member.node != self.node.id().0);
        let answers = join_all(Vec::from_iter(
            others.map(|member| self.ask(member, message.clone())),
        ))
        .await;
        let lacks_any = answers.iter().any(Option::is_none);
        let mut all = Vec::from_iter(answers.into_iter().flatten());
        all.iter().for_each(|report| {
            queue
                .position
                .lock()
                .merge(&report.position, self.node.now())
        });
        all.push(self.report(queue));
        all.sort_by_key(|report| report.node);
        let lacks_healthy = (cluster.replicas.healthy_members())
            .any(|node| all.iter().all(|report| report.node != node));
        // If all have lost the discoverers at the same state, no writer skips any of them.
        if !lacks_healthy
            && all
                .iter()
                .all(|report| report.unconfirmed.is_some() && report.version == all[0].version)
        {
            all.iter_mut()
                .for_each(|report| report.coverage = report.unconfirmed.take().unwrap_or_default());
        }
        Reports {
            all,
            lacks_any,
            lacks_healthy,
        }
    }

    async fn ask(&self, member: &v1::Member, position: v1::QueuePosition) -> Option<Report> {
        let (node, channel) = (
            NodeId(member.node),
            self.node.components.channels.to(&member.grpc).ok()?,
        );
        let mut client =
            ForwardingClient::new(channel).max_decoding_message_size(MAX_MESSAGE_BYTES);
        let call = client.exchange(cluster::request_for(node, 0, position));
        let answer = timeout(TIMEOUT, call).await.ok()?.ok()?.into_inner();
        Some(Report {
            node,
            position: Position::of_message(&answer.position?)?,
            coverage: answer.coverage?.try_into().ok()?,
            unconfirmed: answer
                .unconfirmed
                .and_then(|message| message.try_into().ok()),
            version: answer.version,
        })
    }

    fn report(&self, queue: &Queue) -> Report {
        let (position, now) = (queue.position.lock().clone(), self.node.now());
        let unsent = position.first_unsent()..Timestamp::MAX;
        let part = |coverage: &Coverage| coverage.part(&ShardSet::ALL, unsent.clone());
        let mut tracker = self.storage.coverage();
        Report {
            node: self.node.id(),
            coverage: part(&tracker.current(now).1),
            unconfirmed: tracker.unconfirmed(now).map(part),
            version: tracker.known().cluster_version,
            position,
        }
    }
}

/// Answers the calls of other members.
pub(crate) struct Service(pub(crate) Arc<Forwarding>);

#[tonic::async_trait]
impl forwarding_server::Forwarding for Service {
    async fn exchange(
        &self,
        request: Request<v1::QueuePosition>,
    ) -> Result<Response<v1::ExchangeResponse>, Status> {
        cluster::check_role(&request, Role::Ingester)?;
        let message = request.into_inner();
        let queue = self.0.queues.read().get(&message.name).cloned();
        let queue = queue.ok_or_else(|| Status::not_found("this ingester has no such queue"))?;
        let theirs = Position::of_message(&message)
            .ok_or_else(|| Status::invalid_argument("invalid position"))?;
        queue.position.lock().merge(&theirs, self.0.node.now());
        let report = self.0.report(&queue);
        Ok(Response::new(v1::ExchangeResponse {
            position: Some(report.position.message(&queue.name)),
            coverage: Some((&report.coverage).into()),
            unconfirmed: report.unconfirmed.as_ref().map(Into::into),
            version: report.version,
        }))
    }
}
