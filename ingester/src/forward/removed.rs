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

    /// Returns the targets of `shards` that get a note, with their slots: the recent ones, the oldest ones, and each that `is_wanted`.
    fn to_note(
        &self,
        shards: &ShardSet,
        now: Timestamp,
        is_wanted: impl Fn(GroupKey) -> bool,
    ) -> Vec<(Timestamp, GroupKey)> {
        let mut all = Vec::from_iter(self.0.lock().iter().map(|(group, slot)| (*slot, *group)));
        all.retain(|(_, group)| shards.contains(group.shard()));
        all.sort_unstable();
        let later = all.split_off(N_OLDEST.min(all.len())).into_iter();
        all.extend(later.filter(|(slot, group)| now - *slot <= NOTED_FOR || is_wanted(*group)));
        all
    }
}

impl Forwarding {
    /// Notes removed targets of `shards` in the position of `queue`. Each that `is_wanted` is among them.
    pub(super) fn note_removed(
        &self,
        queue: &Queue,
        shards: &ShardSet,
        is_wanted: impl Fn(GroupKey) -> bool,
    ) {
        let now = self.node.now();
        let removed = self.removed_targets.to_note(shards, now, is_wanted);
        let mut position = queue.position.lock();
        for (slot, group) in removed {
            position.add_late(group, TimeRange::at(slot), now);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_notes_of_a_long_silence_are_those_of_its_beginning_and_of_the_last_minutes() {
        let (removed, at) = (RemovedTargets::default(), |minute: i64| {
            Timestamp::from_millis(minute * 60_000)
        });
        for minute in 0..5000 {
            removed.set(GroupKey(9999 - minute as u64), Some(at(minute)));
        }
        let noted = removed.to_note(&ShardSet::ALL, at(5000), |group| group.0 == 9999 - 2000);
        let expected = (0..1000).chain([2000]).chain(4985..5000).map(at);
        assert!(noted.iter().map(|(slot, _)| *slot).eq(expected));
        assert_eq!(removed.to_note(&ShardSet::EMPTY, at(5000), |_| true), []);
    }
}
