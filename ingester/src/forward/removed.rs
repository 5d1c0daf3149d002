//! Keeps the positions from hiding rows that another replica scrapes after the removal of their target.
use std::collections::BTreeMap;

use coverage::ShardSet;
use model::{GroupKey, Millis, TimeRange, Timestamp};
use parking_lot::Mutex;

use super::{Forwarding, queue::Queue};

/// For this long, every round notes a removed target. Later only a takeover does, so that positions stay small while a replica is down.
pub(super) const NOTED_FOR: Millis = Millis::from_seconds(15 * 60);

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
}

impl Forwarding {
    /// Notes the targets of `shards` that were removed `since` in the position of `queue`.
    pub(super) fn note_removed(&self, queue: &Queue, shards: &ShardSet, since: Timestamp) {
        let (removed, now) = (self.removed_targets.0.lock(), self.node.now());
        let mut position = queue.position.lock();
        for (group, slot) in &*removed {
            if *slot >= since && shards.contains(group.shard()) {
                position.add_late(*group, TimeRange::at(*slot), now);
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
