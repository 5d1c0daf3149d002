//! The tombstones of a database, which hide deleted samples until they are removed from disk.
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{
            AtomicBool, AtomicU64,
            Ordering::{Acquire, Relaxed, Release},
        },
    },
};

use model::{Deletion, GroupKey, Labels, RowHeader};
use parking_lot::RwLock;
use store::{Batch, KeyRange, Store};

use super::families::Families;
use crate::{
    error::TsdbError,
    keys::META,
    row::DictionaryId,
    table::Column,
    tombstone::{Tombstone, delete_samples},
};

/// The prefix of the keys of tombstones in [`META`]; a number follows.
const PREFIX: &[u8] = b"tombstone ";

/// The key in [`META`] of the number of the last deletion.
const LAST_DELETION_KEY: &[u8] = b"last deletion";

/// The tombstones of a database.
#[derive(Debug, Default)]
pub(crate) struct Tombstones {
    state: RwLock<State>,
    /// Whether there are any, so that readers need no lock if there are none.
    any: AtomicBool,
    /// The number of the last deletion that was applied.
    last_deletion: AtomicU64,
}

#[derive(Debug, Default)]
struct State {
    /// By number. Readers keep the set with which they began.
    stored: Arc<BTreeMap<u64, Tombstone>>,
    /// The tombstone of the deletion that is in progress. It hides nothing yet, but it already keeps the series that it
    /// selects out of existing dictionaries.
    pending: Option<Tombstone>,
    /// The last deletions, for transfers from databases that have not applied them.
    deletions: Arc<Vec<Deletion>>,
}

/// The tombstones at one moment, by number.
pub(crate) type TombstoneSet = Arc<BTreeMap<u64, Tombstone>>;

impl Tombstones {
    /// Loads the tombstones, and returns an error for each that is corrupt.
    pub(crate) fn load(store: &dyn Store) -> Result<(Self, Vec<TsdbError>), TsdbError> {
        let (mut stored, mut errors) = (BTreeMap::new(), Vec::new());
        for entry in store.scan(META, KeyRange::prefix(PREFIX))? {
            let (key, value) = entry?;
            let number = key.get(PREFIX.len()..).and_then(|n| n.try_into().ok());
            let number = number.map_or(0, u64::from_be_bytes);
            match Tombstone::decode(&value) {
                Ok(tombstone) => {
                    stored.insert(number, tombstone);
                }
                Err(source) => {
                    let what = format!("tombstone {number}");
                    errors.push(TsdbError::corrupt(META, what, source));
                }
            }
        }
        let last_deletion = store.get(META, LAST_DELETION_KEY)?.unwrap_or_default();
        let last_deletion = last_deletion.as_slice().try_into();
        let tombstones = Self {
            any: AtomicBool::new(!stored.is_empty()),
            last_deletion: AtomicU64::new(last_deletion.map_or(0, u64::from_be_bytes)),
            state: RwLock::new(State {
                stored: Arc::new(stored),
                ..State::default()
            }),
        };
        Ok((tombstones, errors))
    }

    /// Returns the number of the last deletion that was applied, or 0.
    pub(crate) fn last_deletion(&self) -> u64 {
        self.last_deletion.load(Acquire)
    }

    /// Returns the current tombstones.
    pub(crate) fn current(&self) -> TombstoneSet {
        if self.any.load(Relaxed) {
            Arc::clone(&self.state.read().stored)
        } else {
            Arc::default()
        }
    }

    /// Keeps the series that `tombstone` selects out of existing dictionaries, until [`Self::finish`].
    pub(crate) fn begin(&self, tombstone: Tombstone) {
        self.state.write().pending = Some(tombstone);
    }

    /// Makes the tombstone of the deletion with the number `deletion` durable, and returns it with its own number.
    pub(crate) fn save(
        &self,
        store: &dyn Store,
        tombstone: Tombstone,
        deletion: u64,
    ) -> Result<(u64, Tombstone), TsdbError> {
        let number = self
            .state
            .read()
            .stored
            .keys()
            .next_back()
            .map_or(0, |last| last + 1);
        let mut batch = Batch::new();
        batch.put(META, key(number), tombstone.encode());
        batch.put(META, LAST_DELETION_KEY, deletion.to_be_bytes());
        store.write_synced(batch)?;
        Ok((number, tombstone))
    }

    /// Ends the deletion that has begun. If its tombstone was `saved`, new readers apply it.
    pub(crate) fn finish(
        &self,
        saved: Result<(u64, Tombstone), TsdbError>,
        deletion: u64,
    ) -> Result<(), TsdbError> {
        let mut state = self.state.write();
        state.pending = None;
        let (number, tombstone) = saved?;
        Arc::make_mut(&mut state.stored).insert(number, tombstone);
        self.any.store(true, Relaxed);
        self.last_deletion.store(deletion, Release);
        Ok(())
    }

    pub(crate) fn set_deletions(&self, deletions: &Arc<Vec<Deletion>>) {
        self.state.write().deletions = Arc::clone(deletions);
    }

    /// Removes the tombstones for which `is_done` returns true.
    pub(crate) fn forget(
        &self,
        families: &Families,
        is_done: impl Fn(u64, &Tombstone) -> bool,
    ) -> Result<(), TsdbError> {
        let mut state = self.state.write();
        let done = state
            .stored
            .iter()
            .filter(|(number, t)| is_done(**number, t));
        let done: Vec<u64> = done.map(|(number, _)| *number).collect();
        if done.is_empty() {
            return Ok(());
        }
        let mut batch = Batch::new();
        for number in &done {
            batch.delete(META, key(*number));
        }
        families.write_synced(batch)?;
        Arc::make_mut(&mut state.stored).retain(|number, _| !done.contains(number));
        self.any.store(!state.stored.is_empty(), Relaxed);
        Ok(())
    }

    /// Deletes the samples of `columns` that the deletions after the one with the number `applied` cover.
    pub(crate) fn delete_received(
        &self,
        group: GroupKey,
        rows: &[RowHeader],
        columns: &mut [(Labels, Column)],
        applied: u64,
    ) {
        let deletions = Arc::clone(&self.state.read().deletions);
        for deletion in deletions.iter().filter(|d| d.number > applied) {
            for (labels, column) in &mut *columns {
                if deletion.selects(labels) {
                    delete_samples(group, column, rows, deletion.range, deletion.committed);
                }
            }
        }
    }

    /// Calls `define` while no deletion can begin. Its argument returns whether a new series may be added to an
    /// existing dictionary: samples of a series that was deleted need a new one to be visible.
    pub(crate) fn define<T>(
        &self,
        define: impl FnOnce(&dyn Fn(&Labels, GroupKey, DictionaryId) -> bool) -> T,
    ) -> T {
        let state = self.state.read();
        let all = || state.stored.values().chain(&state.pending);
        define(&|labels, group, dictionary| {
            !all().any(|t| {
                let has_position = t.positions.contains_key(&(group, dictionary));
                dictionary < t.next_dictionary && !has_position && t.selects(labels)
            })
        })
    }
}

fn key(number: u64) -> Vec<u8> {
    [PREFIX, &number.to_be_bytes()].concat()
}
