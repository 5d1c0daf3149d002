//! What a sender knows of the other ingesters, which may hold **relatives** of its groups.
use std::{collections::BTreeMap, sync::Arc};

use coverage::ShardSet;
use futures::future::join_all;
use model::{GroupKey, Millis, NodeId, Timestamp};
use parking_lot::Mutex;
use proto::v1;
use tonic::{Code, Status};
use tracing::debug;

use super::{
    Forwarding, OtherReplicas, announcing::NewTargets, peers::Peer, plan::Window, queue::Queue,
};

/// In a cluster, rows leave this long after their slots at the earliest. By then, all senders know the new series.
pub(super) const NOTICE: Millis = Millis::from_seconds(1);

/// The part of a sender that knows the relatives of its groups.
pub(super) struct Relations {
    pub(super) forwarding: Arc<Forwarding>,
    pub(super) replicas: Arc<dyn OtherReplicas>,
    pub(super) queue: Arc<Queue>,
    /// Whether metadata travels with the samples.
    pub(super) sends_metadata: bool,
    view: Mutex<View>,
    /// Locked while new series are announced.
    pub(super) new_targets: tokio::sync::Mutex<NewTargets>,
    last_round: Mutex<LastRound>,
}

/// What the current round knows of the other ingesters.
#[derive(Default)]
pub(super) struct View {
    /// The ingesters that answer.
    pub(super) peers: Vec<Peer>,
    /// Whether each shard is about to have a sender, since every ingester with a lease answers.
    pub(super) is_complete: bool,
    /// Whether an ingester has only just fallen silent, and may still be sending.
    pub(super) has_new_silence: bool,
}

/// What the last round has read, and a leader can borrow from.
#[derive(Default)]
pub(super) struct LastRound {
    pub(super) windows: Vec<(ShardSet, Window)>,
    /// Pushed samples before this time have no marks.
    pub(super) oldest_marked: Timestamp,
}

impl Relations {
    /// The result lasts as long as the sender, and lends the rows of `queue` meanwhile.
    pub(super) fn new(
        forwarding: &Arc<Forwarding>,
        replicas: &Arc<dyn OtherReplicas>,
        queue: &Arc<Queue>,
        sends_metadata: bool,
    ) -> Arc<Self> {
        let relations = Arc::new(Self {
            forwarding: Arc::clone(forwarding),
            replicas: Arc::clone(replicas),
            queue: Arc::clone(queue),
            sends_metadata,
            view: Mutex::default(),
            new_targets: tokio::sync::Mutex::default(),
            last_round: Mutex::default(),
        });
        queue.set_relations(&relations);
        relations
    }

    pub(super) fn set_view(&self, view: View) {
        *self.view.lock() = view;
    }

    /// Lets the current round go on without the shards that have no sender.
    pub(super) fn stop_awaiting_senders(&self) {
        self.view.lock().is_complete = false;
    }

    /// Returns true if each shard is about to have a sender.
    pub(super) fn expects_senders(&self) -> bool {
        self.view.lock().is_complete
    }

    /// Returns true if an ingester has only just fallen silent.
    pub(super) fn has_new_silence(&self) -> bool {
        self.view.lock().has_new_silence
    }

    pub(super) fn has_peers(&self) -> bool {
        !self.view.lock().peers.is_empty()
    }

    pub(super) fn answering(&self) -> Vec<NodeId> {
        self.view
            .lock()
            .peers
            .iter()
            .map(|peer| peer.node)
            .collect()
    }

    /// Returns true if a family has to wait for a silent ingester, or for the next holder of a member if it `lacks_holders`.
    pub(super) fn awaits_others(&self, lacks_holders: bool) -> bool {
        let view = self.view.lock();
        view.has_new_silence || lacks_holders && view.is_complete
    }

    pub(super) fn set_last_round(&self, round: LastRound) {
        *self.last_round.lock() = round;
    }

    /// Lends no more rows of other shards than `kept`.
    pub(super) fn keep(&self, kept: &ShardSet) {
        for (shards, _) in &mut self.last_round.lock().windows {
            *shards = shards.intersection(kept);
        }
    }

    pub(super) fn oldest_marked(&self) -> Timestamp {
        self.last_round.lock().oldest_marked
    }

    /// Returns the time that can be sent now of those `groups` that this ingester holds.
    pub(super) fn windows(&self, groups: &[GroupKey]) -> BTreeMap<GroupKey, Window> {
        let (held, now) = (self.queue.held.lock().clone(), self.forwarding.node.now());
        let round = self.last_round.lock();
        let window = |group: &GroupKey| {
            let mut windows = round.windows.iter();
            let (_, window) = windows.find(|(shards, _)| shards.contains(group.shard()))?;
            Some((*group, window.extended(now - NOTICE)))
        };
        let groups = groups.iter().filter(|group| held.contains(group.shard()));
        groups.filter_map(window).collect()
    }

    pub(super) async fn ask(
        &self,
        mut request: v1::RelativesRequest,
    ) -> Vec<v1::RelativesResponse> {
        request.name.clone_from(&self.queue.name);
        let request = &request;
        let ask = |peer: Peer| async move {
            let call = peer.call(request.clone(), async |mut client, request| {
                client.find_relatives(request).await
            });
            call.await
        };
        let answers = self.ask_all(ask).await.into_iter();
        answers.map(|(_, answer)| answer).collect()
    }

    /// Returns the peers that have answered, with their answers.
    pub(super) async fn ask_all<A, F: Future<Output = Result<A, Status>>>(
        &self,
        ask: impl Fn(Peer) -> F,
    ) -> Vec<(Peer, A)> {
        let peers = self.view.lock().peers.clone();
        let answers = join_all(peers.iter().cloned().map(ask)).await;
        let answered = |(peer, answer): (Peer, Result<A, Status>)| {
            let answer = answer.inspect_err(|status| self.record_failure(&peer, status));
            Some((peer, answer.ok()?))
        };
        peers
            .into_iter()
            .zip(answers)
            .filter_map(answered)
            .collect()
    }

    /// Leaves `peer` out until the next round, which finds out whether it has stopped or failed.
    pub(super) fn record_failure(&self, peer: &Peer, status: &Status) {
        debug!(
            node = peer.node.0,
            error = status.message(),
            "an ingester has not answered"
        );
        let mut view = self.view.lock();
        view.peers.retain(|other| other.node != peer.node);
        // An earlier release knows no families, and an ingester without the queue sends nothing.
        if matches!(status.code(), Code::Unimplemented | Code::NotFound) {
            view.is_complete = false;
        } else {
            view.has_new_silence = true;
        }
    }
}
