//! The state of a queue that outlasts edits of its settings.
use std::sync::{
    Arc, Weak,
    atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
};

use coverage::ShardSet;
use model::{GroupKey, Millis, Timestamp};
use parking_lot::{Mutex, MutexGuard};
use prost::Message as _;
use proto::v1;
use runtime::Chain;
use store::{Batch, Store, StoreError};
use tracing::warn;

use super::{
    journal::{Journal, Record},
    keys::{FAMILY, Keys},
    learning::FORESIGHT,
    marks::{Marks, next_page},
    position::{HEAD_START, Position},
    relatives::Relations,
    removed::RemovedTargets,
    shared_series::SharedSeries,
    unread::Unread,
};
use crate::storage::{Storage, state::StateStore};

/// Exemplars take far more space than samples, so a longer backlog gets no more of them.
const MAX_EXEMPLAR_BACKLOG: Millis = Millis::from_seconds(2 * 3600);

/// What the sender of a queue shares with pushes and with calls of other members.
pub(super) struct Queue {
    pub(super) name: String,
    pub(super) position: Mutex<Position>,
    pub(super) marks: Mutex<Marks>,
    /// The shards that this ingester sends, or is about to send.
    pub(super) held: Mutex<ShardSet>,
    pub(super) unread: Mutex<Unread>,
    pub(super) journal: Journal,
    pub(super) shared: Mutex<SharedSeries>,
    /// The earliest time that reachable ingesters have left to send.
    pub(super) sent_until: Mutex<Timestamp>,
    /// When and why a request has last failed.
    pub(super) last_error: Mutex<Option<(Timestamp, String)>>,
    /// Those of its sender, while one runs.
    relations: Mutex<Weak<Relations>>,
    sends_exemplars: AtomicBool,
    n_dropped_exemplars: AtomicU64,
    /// Locked while the queue is saved.
    is_deleted: Mutex<bool>,
    state: StateStore,
    store: Arc<dyn Store>,
    keys: Keys,
}

impl Queue {
    /// Returns the held shards whose series were all announced.
    pub(super) fn introduced(&self) -> ShardSet {
        let held = self.held.lock().clone();
        self.shared.lock().introduced.intersection(&held)
    }

    /// Returns the shards that no other ingester may take: the held ones, and those of borrowed rows.
    pub(super) fn busy_shards(&self) -> ShardSet {
        let held = self.held.lock().clone();
        held.union(&self.shared.lock().families.claimed_shards())
    }

    /// Returns a held member of each active family.
    pub(super) fn active_families(&self) -> Vec<GroupKey> {
        let held = self.held.lock().clone();
        self.shared.lock().families.active(&held)
    }

    /// Locks the unread timestamps. Those of the last loan of `group` are removed first if its leader has sent it.
    pub(super) fn settled_unread(&self, group: GroupKey) -> MutexGuard<'_, Unread> {
        let receipt = self.unread.lock().receipt(group);
        let is_sent = |receipt: &u64| self.marks.lock().has_receipt(group, *receipt);
        let (receipt, mut unread) = (receipt.filter(is_sent), self.unread.lock());
        if let Some(receipt) = receipt {
            unread.settle(group, receipt);
        }
        unread
    }

    pub(super) fn relations(&self) -> Option<Arc<Relations>> {
        self.relations.lock().upgrade()
    }

    pub(super) fn set_relations(&self, relations: &Arc<Relations>) {
        *self.relations.lock() = Arc::downgrade(relations);
    }

    /// Continues at the saved position, or begins `now`.
    pub(super) fn open(name: &str, storage: &Storage, now: Timestamp) -> Self {
        let saved = logged(storage.state.queue_position(name)).flatten();
        let mut position = saved
            .as_ref()
            .and_then(Position::of_message)
            .unwrap_or_else(|| Position::new(now - HEAD_START));
        position.follow_clock(now);
        let (store, keys) = (Arc::clone(&storage.snapshots.store), Keys::of(name));
        let queue = Self {
            name: name.to_owned(),
            sent_until: Mutex::new(position.first_unsent()),
            shared: Mutex::new(SharedSeries::new(position.first_unsent() + FORESIGHT)),
            position: Mutex::new(position),
            marks: Mutex::default(),
            held: Mutex::default(),
            unread: Mutex::default(),
            journal: Journal::new(Arc::clone(&store), keys),
            last_error: Mutex::default(),
            relations: Mutex::default(),
            sends_exemplars: AtomicBool::new(false),
            n_dropped_exemplars: AtomicU64::new(0),
            is_deleted: Mutex::new(false),
            state: storage.state.clone(),
            store,
            keys,
        };
        logged(queue.load(now));
        queue.save();
        queue
    }

    fn load(&self, now: Timestamp) -> Result<(), StoreError> {
        self.store.create_family(FAMILY)?;
        for entry in self.store.scan(FAMILY, self.keys.marks())? {
            let mark = v1::Mark::decode(&*entry?.1);
            self.marks.lock().add_messages(mark, now);
        }
        self.journal.load()
    }

    /// Writes those of `records` to the journal that the queue has to send, and returns them. Blocks.
    pub(super) fn record<'a>(&self, records: &'a [Record], now: Timestamp) -> Vec<&'a Record> {
        let is_far_behind = *self.sent_until.lock() < now - MAX_EXEMPLAR_BACKLOG;
        let is_wanted = |record: &&Record| {
            let n_exemplars: usize = record
                .content
                .exemplars
                .iter()
                .map(|series| series.exemplars.len())
                .sum();
            if self.sends_exemplars() && is_far_behind {
                self.n_dropped_exemplars
                    .fetch_add(n_exemplars as u64, Relaxed);
            }
            n_exemplars == 0 || self.sends_exemplars() && !is_far_behind
        };
        let wanted: Vec<_> = records.iter().filter(is_wanted).collect();
        logged(self.journal.add(wanted.iter().copied()));
        wanted
    }

    /// Returns the number of exemplars that were left out of the journal since the last call.
    pub(super) fn take_dropped_exemplars(&self) -> u64 {
        self.n_dropped_exemplars.swap(0, Relaxed)
    }

    pub(super) fn sends_exemplars(&self) -> bool {
        self.sends_exemplars.load(Relaxed)
    }

    pub(super) fn set_sends_exemplars(&self, sends: bool) {
        self.sends_exemplars.store(sends, Relaxed);
    }

    /// Writes the position, which the next sync makes durable. Blocks.
    pub(super) fn save(&self) {
        let is_deleted = self.is_deleted.lock();
        let message = (!*is_deleted).then(|| self.position.lock().message(&self.name));
        logged(self.state.save_queue_position(&self.name, message.as_ref()));
    }

    /// Replaces the saved marks. Blocks.
    pub(super) fn save_marks(&self) {
        let is_deleted = self.is_deleted.lock();
        let mut batch = Batch::new();
        batch.delete_range(FAMILY, self.keys.marks());
        let mut next = (!*is_deleted).then_some(GroupKey(0));
        while let Some(first) = next {
            let page = self.marks.lock().page(&ShardSet::ALL, first);
            for mark in &page {
                batch.put(
                    FAMILY,
                    self.keys.mark(GroupKey(mark.group)),
                    mark.encode_to_vec(),
                );
            }
            next = next_page(&page);
        }
        logged(self.store.write(batch));
    }

    /// Removes the queue from the store.
    pub(super) fn delete(&self) {
        *self.is_deleted.lock() = true;
        self.save();
        self.save_marks();
        logged(self.journal.clear());
    }

    /// Lets a deleted queue continue where it was.
    pub(super) fn undelete(&self) {
        *self.is_deleted.lock() = false;
        self.save();
    }

    /// Returns to `now` if the clock was set back. Must be called every second. Returns true if the position has changed.
    pub(super) fn follow_clock(&self, now: Timestamp) -> bool {
        self.marks.lock().follow_clock(now);
        self.position.lock().follow_clock(now)
    }

    /// Forgets what is no longer needed if everything before `sent_until` was sent. Blocks.
    pub(super) fn expire(&self, sent_until: Timestamp, removed: &RemovedTargets) {
        // Settles the loans first, since the marks that expire below contain their receipts.
        let lent = self.unread.lock().lent_groups();
        lent.into_iter()
            .for_each(|group| drop(self.settled_unread(group)));
        // Without its marks, a record that is still there would be sent again.
        if logged(self.journal.trim(sent_until)).is_some() {
            let may_get_rows =
                |group| removed.has(group) || self.position.lock().noted(group).is_some();
            self.marks.lock().expire(sent_until, may_get_rows);
        }
        self.shared.lock().expire(sent_until);
    }
}

pub(super) fn logged<T>(result: Result<T, StoreError>) -> Option<T> {
    result
        .inspect_err(
            |error| warn!(error = %Chain(error), "access to the state of remote write failed"),
        )
        .ok()
}
