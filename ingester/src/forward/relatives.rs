//! What a sender knows of the other ingesters, and how it tells them the series of new targets so that all find their **relatives**.
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use coverage::ShardSet;
use futures::future::join_all;
use model::{GroupKey, Millis, NodeId, TimeRange, Timestamp};
use parking_lot::Mutex;
use proto::v1;
use tokio::time::sleep;
use tonic::{Code, Status};
use tracing::debug;

use super::{Forwarding, OtherReplicas, peers::Peer, plan::Window, queue::Queue};
use crate::targets::TargetState;

/// In a cluster, rows leave this long after their slots at the earliest. By then, all senders know the series of new targets.
pub(super) const NOTICE: Millis = Millis::from_seconds(1);
/// How often new targets are looked for.
const LEARNING_PERIOD: Duration = Duration::from_millis(250);
/// The new series of one call.
const MAX_NEWS: usize = 1 << 19;

/// The part of a sender that knows the relatives of its targets.
pub(super) struct Relations {
    pub(super) forwarding: Arc<Forwarding>,
    pub(super) replicas: Arc<dyn OtherReplicas>,
    pub(super) queue: Arc<Queue>,
    /// Whether metadata travels with the samples.
    pub(super) sends_metadata: bool,
    view: Mutex<View>,
    /// Locked while new series are announced.
    new_targets: tokio::sync::Mutex<NewTargets>,
    last_round: Mutex<LastRound>,
}

/// The targets that have no row yet. One that is removed may still get its first one.
#[derive(Default)]
struct NewTargets {
    states: BTreeMap<GroupKey, Weak<TargetState>>,
    /// The version of the set of targets in which they were looked for.
    version: Option<u64>,
}

/// What the current round knows of the other ingesters.
#[derive(Default)]
pub(super) struct View {
    /// Those that answer.
    pub(super) peers: Vec<Peer>,
    /// Whether each shard is about to have a sender, since every ingester with a lease answers.
    pub(super) is_complete: bool,
    /// Whether one has only just fallen silent, and may still be sending.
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
    /// Lasts as long as the sender, and lends the rows of `queue` meanwhile.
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

    /// Learns the series of new targets as they are scraped, also while a round waits for the receiver.
    pub(super) async fn learn_continuously(&self) {
        loop {
            sleep(LEARNING_PERIOD).await;
            self.learn().await;
        }
    }

    /// Learns the series of the targets that have their first rows, and announces all new series.
    ///
    /// Every replica does, since the sender of a target may have missed these rows.
    pub(super) async fn learn(&self) {
        let (mut new, targets) = (self.new_targets.lock().await, &self.forwarding.targets);
        let version = Some(targets.version());
        if std::mem::replace(&mut new.version, version) != version {
            let all = targets.all().into_iter();
            (new.states).extend(all.map(|state| (state.key, Arc::downgrade(&state))));
        }
        let mut scraped = Vec::new();
        {
            let shared = self.queue.shared.lock();
            new.states.retain(|key, state| {
                let state = state.upgrade().filter(|_| !shared.knows(*key));
                let slot = state.as_ref().and_then(|state| state.slots().last_row());
                scraped.extend(slot.map(|slot| (*key, slot)));
                state.is_some() && slot.is_none()
            });
        }
        let has_peers = self.has_peers();
        for (group, slot) in scraped {
            let (forwarding, queue) = (Arc::clone(&self.forwarding), Arc::clone(&self.queue));
            // The round reports a store that fails.
            let learn = move || {
                if let Ok(Some(slice)) = forwarding.storage.db.tail(group, TimeRange::at(slot)) {
                    queue.shared.lock().learn(&slice, has_peers);
                }
            };
            self.forwarding.compute(learn).await;
        }
        loop {
            let news = self.queue.shared.lock().take_news(MAX_NEWS);
            if news.is_empty() {
                return;
            }
            let request = v1::RelativesRequest {
                new_series: news,
                ..Default::default()
            };
            for answer in self.ask(request).await {
                self.queue.shared.lock().add_shared(&answer.shared);
            }
        }
    }

    /// Returns true if a shard is about to get a sender that has not announced its series yet, so that any target may have unknown relatives.
    pub(super) async fn lacks_introductions(&self) -> bool {
        if !self.has_peers() {
            return false;
        }
        let answers = self.ask(v1::RelativesRequest::default()).await;
        let introduced = (answers.iter())
            .filter_map(|answer| ShardSet::decode(&answer.introduced).ok())
            .fold(self.queue.introduced(), |all, some| all.union(&some));
        introduced != ShardSet::ALL && self.view.lock().is_complete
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
