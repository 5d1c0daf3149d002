//! Keeps the positions from hiding rows that another replica scrapes after the removal of their target.
use std::{collections::BTreeMap, time::Duration};

use coverage::ShardSet;
use hashring::Replicas;
use model::{GroupKey, Millis, NodeId, TimeRange, Timestamp};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{Forwarding, peers::Peer, queue::Queue};

/// For this long, every round notes a removed target. Later it notes only some, so that positions stay small while a replica is down.
const NOTED_FOR: Millis = Millis::from_seconds(15 * 60);
/// Rounds note this many of the oldest removals. A replica that has been down since then may have missed these.
const N_OLDEST: usize = 1000;
/// Within this time after its return, a replica has been asked about every removal.
const RETURN_TIME: Duration = Duration::from_secs(120);

/// Since when each of the other ingesters has answered.
#[derive(Default)]
pub(super) struct Answering(BTreeMap<NodeId, Instant>);

impl Answering {
    pub(super) fn set(&mut self, peers: &[Peer]) {
        let since = |node| self.0.get(&node).copied().unwrap_or_else(Instant::now);
        self.0 = peers
            .iter()
            .map(|peer| (peer.node, since(peer.node)))
            .collect();
    }

    /// Returns true if a replica of `group` has just returned.
    pub(super) fn has_new_replica(&self, replicas: &Replicas, group: GroupKey) -> bool {
        let is_new = |node| (self.0.get(&node)).is_some_and(|since| since.elapsed() < RETURN_TIME);
        replicas.of(group.shard()).any(is_new)
    }
}

/// The removed targets of which another replica may have later rows, each with the first slot that this ingester lacks.
#[derive(Default)]
pub(crate) struct RemovedTargets(Mutex<BTreeMap<GroupKey, Timestamp>>);

impl RemovedTargets {
    pub(crate) fn set(&self, group: GroupKey, first_slot: Option<Timestamp>) {
        let mut all = self.0.lock();
        match first_slot {
            Some(slot) => all.insert(group, slot),
            None => all.remove(&group),
        };
    }

    pub(super) fn has(&self, group: GroupKey) -> bool {
        self.0.lock().contains_key(&group)
    }

    pub(super) fn first_missing_slot(&self, group: GroupKey) -> Option<Timestamp> {
        self.0.lock().get(&group).copied()
    }
}

impl Forwarding {
    /// Notes removed targets of `shards` in the position of `queue`: the recent ones, the oldest ones, and each that `is_wanted`.
    pub(super) fn note_removed(
        &self,
        queue: &Queue,
        shards: &ShardSet,
        is_wanted: impl Fn(GroupKey) -> bool,
    ) {
        let now = self.node.now();
        let mut removed = Vec::from_iter(
            (self.removed_targets.0.lock().iter())
                .filter(|(group, _)| shards.contains(group.shard()))
                .map(|(group, slot)| (*slot, *group)),
        );
        removed.sort_unstable();
        let mut position = queue.position.lock();
        for (index, (slot, group)) in removed.into_iter().enumerate() {
            if index < N_OLDEST || now - slot <= NOTED_FOR || is_wanted(group) {
                position.add_late(group, TimeRange::at(slot), now);
            }
        }
    }

    /// Tells the queues that rows of a removed target are about to be stored in `slots`, which their positions may have passed.
    pub(crate) async fn note_late_rows(&self, group: GroupKey, slots: TimeRange) {
        let now = self.node.now();
        for queue in self.all_queues() {
            if queue.position.lock().add_late(group, slots, now) {
                self.node.offload().run(move || queue.save()).await;
            }
        }
    }
}
