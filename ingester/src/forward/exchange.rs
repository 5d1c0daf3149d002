//! Merges the position of a queue with those of the other ingesters, and learns what they could send.
use cluster::Cluster;
use coverage::{Coverage, ShardSet};
use futures::future::join_all;
use model::{DynSort as _, NodeId, Timestamp};
use proto::v1;

use super::{Forwarding, peers::Peer, position::Position, queue::Queue};

/// What an ingester says about a queue.
pub(super) struct Report {
    pub(super) node: NodeId,
    pub(super) position: Position,
    pub(super) coverage: Coverage,
    /// See [`coverage::Tracker::unconfirmed`].
    pub(super) unconfirmed: Option<Coverage>,
    pub(super) version: u64,
}

/// The reports of all ingesters that answered, including this one.
pub(super) struct Reports {
    /// Sorted by number.
    pub(super) all: Vec<Report>,
    /// The other ingesters that answered.
    pub(super) peers: Vec<Peer>,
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
        let mut peers = self.peers(cluster);
        let answers = join_all(peers.iter().map(|peer| ask(peer, message.clone()))).await;
        let lacks_any = answers.iter().any(Option::is_none);
        let mut all = Vec::from_iter(answers.into_iter().flatten());
        all.iter().for_each(|report| {
            queue
                .position
                .lock()
                .merge(&report.position, self.node.now())
        });
        peers.retain(|peer| all.iter().any(|report| report.node == peer.node));
        all.push(self.report(queue));
        all.dyn_sort_by_key(|report| report.node);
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
            peers,
            lacks_any,
            lacks_healthy,
        }
    }

    pub(super) fn report(&self, queue: &Queue) -> Report {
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

async fn ask(peer: &Peer, position: v1::QueuePosition) -> Option<Report> {
    let call = peer.call(position, async |mut client, request| {
        client.exchange(request).await
    });
    let answer = call.await.ok()?;
    Some(Report {
        node: peer.node,
        position: Position::of_message(&answer.position?)?,
        coverage: answer.coverage?.try_into().ok()?,
        unconfirmed: answer
            .unconfirmed
            .and_then(|message| message.try_into().ok()),
        version: answer.version,
    })
}
