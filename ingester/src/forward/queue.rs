//! The state of a queue that outlasts edits of its settings.
use std::collections::BTreeMap;

use model::{GroupKey, TimeRange, Timestamp};
use parking_lot::Mutex;
use runtime::Chain;
use store::StoreError;
use tracing::warn;

use super::position::{HEAD_START, Position};
use crate::storage::state::StateStore;

/// The time range of some samples of each group.
pub(super) type GroupTimes = BTreeMap<GroupKey, TimeRange>;

/// Extends the range of `group` by `range`.
pub(super) fn extend(times: &mut GroupTimes, group: GroupKey, range: TimeRange) {
    let known = times.entry(group).or_insert(range);
    *known = known.union(range);
}

/// What the sender of a queue shares with pushes and with calls of other members.
pub(super) struct Queue {
    pub(super) name: String,
    pub(super) position: Mutex<Position>,
    /// The samples that were pushed since the sender has last read their groups.
    pub(super) pushed: Mutex<GroupTimes>,
    /// The earliest time that reachable ingesters have left to send.
    pub(super) sent_until: Mutex<Timestamp>,
    /// When and why a request has last failed.
    pub(super) last_error: Mutex<Option<(Timestamp, String)>>,
    /// Locked while the position is saved. `None` once the queue was deleted.
    store: Mutex<Option<StateStore>>,
}

impl Queue {
    /// Continues at the saved position, or begins `now`.
    pub(super) fn open(name: &str, store: &StateStore, now: Timestamp) -> Self {
        let saved = logged(store.queue_position(name)).flatten();
        let mut position = saved
            .as_ref()
            .and_then(Position::of_message)
            .unwrap_or_else(|| Position::new(now - HEAD_START));
        position.follow_clock(now);
        let queue = Self {
            name: name.to_owned(),
            sent_until: Mutex::new(position.first_unsent()),
            position: Mutex::new(position),
            pushed: Mutex::default(),
            last_error: Mutex::default(),
            store: Mutex::new(Some(store.clone())),
        };
        queue.save();
        queue
    }

    /// Writes the position, which the next sync makes durable. Blocks.
    pub(super) fn save(&self) {
        if let Some(store) = &*self.store.lock() {
            let message = self.position.lock().message(&self.name);
            logged(store.save_queue_position(&self.name, Some(&message)));
        }
    }

    /// Saves the position of a deleted queue again, so that the next queue of its name continues there.
    pub(super) fn undelete(&self, store: &StateStore) {
        let message = self.position.lock().message(&self.name);
        logged(store.save_queue_position(&self.name, Some(&message)));
    }

    /// Removes the position from the store.
    pub(super) fn delete(&self) {
        if let Some(store) = self.store.lock().take() {
            logged(store.save_queue_position(&self.name, None));
        }
    }
}

fn logged<T>(result: Result<T, StoreError>) -> Option<T> {
    result
        .inspect_err(
            |error| warn!(error = %Chain(error), "access to the position of remote write failed"),
        )
        .ok()
}
