//! The state of a queue that outlasts edits of its settings, and its access to the own disk.
mod fitness;
mod journal;
mod keys;
mod listing;
mod naming;
mod open_writes;
mod origins;
mod pages;
mod read;

use std::sync::Arc;

use coverage::{Coverage, ShardSet};
use foldhash::HashSet;
use model::{GroupKey, Millis, Timestamp};
use parking_lot::{Mutex, MutexGuard};
use prost::Message as _;
use proto::v1;
use runtime::Chain;
use store::{Batch, Store, StoreError};
use tokio::sync::{Notify, Semaphore};
use tracing::warn;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use self::{
    fitness::Fitness,
    journal::Journal,
    keys::{FAMILY, Keys},
    open_writes::OpenWrite,
};
pub(super) use self::{fitness::PROBE_LIMIT, naming::Naming, open_writes::OpenWrites};
use super::decide::{HEAD_START, Position, State, next_page};
use crate::{node::Node, storage::Storage, targets::Targets};

/// The reported part of the coverage begins at a multiple of this time, so that it mostly stays the same.
const REPORTED_STEP: Millis = Millis::from_seconds(600);

/// The target and slot of a row that waits until this value is dropped, since its overflow has earlier samples of its series.
pub(crate) type HeldRow = OpenWrite<(GroupKey, Timestamp)>;

/// What all queues use of their ingester.
pub(super) struct Host {
    pub(super) node: Arc<Node>,
    pub(super) storage: Arc<Storage>,
    pub(super) targets: Targets,
    /// The groups of each push.
    pub(super) pushes: Arc<OpenWrites<HashSet<GroupKey>>>,
    pub(super) overflow: Arc<OpenWrites<(GroupKey, Timestamp)>>,
    /// Keeps reading and encoding to one core, however far the queues are behind.
    pub(super) core: Semaphore,
    /// Orders the writes of positions, so that none overtakes a newer one, or lands under a name that has moved.
    pub(super) saving: Mutex<()>,
}

/// What the sender of a queue shares with pushes and with calls of other members.
pub(super) struct Queue {
    pub(super) name: String,
    pub(super) host: Arc<Host>,
    /// Begins the next round early, since another ingester has let go of shards.
    pub(super) wake: Notify,
    pub(super) fitness: Fitness,
    pub(super) naming: Mutex<Naming>,
    keys: Keys,
    /// Its holder takes no other lock, and does not use the disk. The queue shares it with what is left of its earlier names.
    state: Arc<Mutex<State>>,
}

impl Host {
    /// Returns the time before which retention, by time or by size, has deleted the samples here.
    pub(super) fn first_stored(&self) -> Timestamp {
        let db = &self.storage.db;
        db.first_kept().max(db.dropped_until())
    }
}

impl Queue {
    /// Continues at the saved position, or begins now. Blocks.
    pub(super) fn open(name: &str, naming: Naming, host: &Arc<Host>) -> Self {
        let now = host.node.now();
        let saved = logged(host.storage.state.queue_position(name)).flatten();
        let expired_until = saved.as_ref().and_then(|saved| saved.expired_until_millis);
        let expired_until =
            expired_until.map_or_else(|| host.first_stored(), Timestamp::from_millis);
        let state = State::new(name, expired_until);
        let keys = match &saved {
            Some(saved) => saved.key_prefix.map_or_else(|| Keys::of(name), Keys),
            None => Keys::new(name, now),
        };
        let queue = Self::with_state(name, naming, host, keys, Arc::new(Mutex::new(state)));

        let saved = saved.as_ref().and_then(Position::of_message);
        let mut position = saved.unwrap_or_else(|| Position::new(now - HEAD_START));
        position.follow_clock(now, Millis::ZERO);
        queue.state().sent_until = position.first_unsent();
        queue.state().position = position;
        logged(queue.load(now));
        queue.save();
        queue
    }

    /// Returns the same queue under another `name`. Pushes and requests that are under way may still use this value.
    pub(super) fn renamed(&self, name: &str, naming: Naming) -> Self {
        Self::with_state(name, naming, &self.host, self.keys, Arc::clone(&self.state))
    }

    fn with_state(
        name: &str,
        naming: Naming,
        host: &Arc<Host>,
        keys: Keys,
        state: Arc<Mutex<State>>,
    ) -> Self {
        Self {
            name: name.to_owned(),
            host: Arc::clone(host),
            wake: Notify::new(),
            fitness: Fitness::new(name),
            naming: Mutex::new(naming),
            keys,
            state,
        }
    }

    fn load(&self, now: Timestamp) -> Result<(), StoreError> {
        self.store().create_family(FAMILY)?;
        for entry in self.store().scan(FAMILY, self.keys.marks())? {
            let mark = Vec::from_iter(v1::Mark::decode(&*entry?.1));
            self.state().marks.add_messages(mark, now);
        }
        self.journal().load()
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    fn store(&self) -> &dyn Store {
        &*self.host.storage.snapshots.store
    }

    pub(super) fn journal(&self) -> Journal<'_> {
        Journal {
            store: self.store(),
            keys: self.keys,
            state: &self.state,
        }
    }

    /// Runs blocking `work`.
    pub(super) async fn offload<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> T {
        let queue = Arc::clone(self);
        self.host.node.offload().run(move || work(&queue)).await
    }

    /// Adds the position of another ingester. Returns `None` if it is invalid.
    pub(super) fn merge(&self, message: &v1::QueuePosition) -> Option<()> {
        let theirs = Position::of_message(message)?;
        let now = self.host.node.now();
        self.state().merge(&theirs, now);
        Some(())
    }

    /// Returns the position, as other ingesters are told it.
    pub(super) fn position_message(&self, is_brief: bool) -> v1::QueuePosition {
        let state = self.state();
        if is_brief {
            state
                .position
                .brief(&state.holding.claimed())
                .message(&self.name)
        } else {
            state.position.message(&self.name)
        }
    }

    /// Returns the position, and what this ingester has of the unsent time.
    pub(super) fn report(&self, inquiry: &v1::Inquiry) -> v1::ExchangeResponse {
        let now = self.host.node.now();
        let position = Some(self.position_message(inquiry.is_brief));
        let start = self.state().position.first_unsent().floor(REPORTED_STEP);
        let part = |all: &Coverage| (&all.part(&ShardSet::ALL, start..Timestamp::MAX)).into();

        let mut tracker = self.host.storage.coverage();
        let (version, current) = tracker.current(now);
        let coverage_digest = xxh3_64_with_seed(&start.as_millis().to_le_bytes(), version);
        let coverage = if coverage_digest == inquiry.coverage_digest {
            v1::Coverage {
                watermark_millis: current.watermark.as_millis(),
                ..Default::default()
            }
        } else {
            part(&current)
        };
        let (unconfirmed, version) = (
            tracker.unconfirmed(now).map(part),
            tracker.known().cluster_version,
        );
        drop(tracker);

        v1::ExchangeResponse {
            position,
            coverage: Some(coverage),
            coverage_digest,
            unconfirmed,
            version,
            is_aside: self.fitness.is_aside(),
            // The origins come last, so that they include those of all rows up to the watermark.
            origins: inquiry
                .origins
                .as_ref()
                .and_then(|request| self.origins(request)),
        }
    }

    /// Writes the position, which the next sync makes durable. Blocks.
    pub(super) fn save(&self) {
        let _saving = self.host.saving.lock();
        let position = Vec::from_iter(self.saved_position());
        logged(
            self.host
                .storage
                .state
                .save_queue_positions(&[], &position, None),
        );
    }

    /// Gives each of some queues another name in the store, or none. The `config` that says so is saved with that,
    /// so that a start finds each position under the name that its configuration has for it. Blocks.
    pub(super) fn move_positions(
        host: &Host,
        moves: &[(&Self, Option<&str>)],
        config: &v1::ConfigBundle,
    ) {
        if moves.is_empty() {
            return;
        }

        let _saving = host.saving.lock();
        let (mut vacated, mut positions) = (Vec::new(), Vec::new());
        for (queue, name) in moves {
            vacated.push(&*queue.name);
            queue.state().saved_as = name.map(str::to_owned);
            positions.extend(queue.saved_position());
        }
        logged(
            host.storage
                .state
                .save_queue_positions(&vacated, &positions, Some(config)),
        );
    }

    /// Returns the position as it is stored, unless the queue was removed.
    fn saved_position(&self) -> Option<v1::QueuePosition> {
        let state = self.state();
        Some(v1::QueuePosition {
            key_prefix: Some(self.keys.0),
            expired_until_millis: Some(state.expired_until.as_millis()),
            ..state.position.message(state.saved_as.as_ref()?)
        })
    }

    /// Writes the position and the marks, or deletes the marks and the journal of a removed queue. Blocks.
    pub(super) fn save_all(&self) {
        self.save();
        let mut batch = Batch::new();
        batch.delete_range(FAMILY, self.keys.marks());
        let mut next = Some(GroupKey(0));
        if self.state().saved_as.is_none() {
            batch.delete_range(FAMILY, self.keys.journal());
            next = None;
        }
        while let Some(first) = next {
            let page = self.state().marks.page(&ShardSet::ALL, first);
            for mark in &page {
                let key = self.keys.mark(GroupKey(mark.group));
                batch.put(FAMILY, key, mark.encode_to_vec());
            }
            next = next_page(&page);
        }
        logged(self.store().write(batch));
    }

    /// Trims the journal and the state. Blocks.
    pub(super) fn expire(&self, sent_until: Timestamp) {
        let kept = self.host.storage.db.first_kept()..Timestamp::MAX;
        let unsent = self.state().position.unsent().within(kept);
        let trimmed = logged(self.journal().trim(sent_until, &unsent));
        self.state().expire(sent_until, trimmed.is_some());
    }
}

pub(super) fn logged<T>(result: Result<T, StoreError>) -> Option<T> {
    if let Err(error) = &result {
        warn!(error = %Chain(error), "access to the state of remote write failed");
    }
    result.ok()
}
