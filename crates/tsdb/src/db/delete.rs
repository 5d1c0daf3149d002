//! Deletion: a tombstone hides the samples at once; compaction and [`Tsdb::clean_tombstones`](super::Tsdb::clean_tombstones) remove them from disk.
//!
//! The discoverers number all deletions. A database stores the number of the last one with its tombstone, so that each is applied
//! once, and applies them to what it imports.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{
            AtomicBool, AtomicU64,
            Ordering::{Acquire, Relaxed, Release},
        },
    },
};

use model::{Deletion, GroupKey, Labels, Millis, TimeRange, Timestamp};
use parking_lot::{Mutex, RwLock};
use roaring::RoaringBitmap;
use store::{Batch, KeyRange, Store};

use super::{
    Database,
    blocks::{BlockReader, ReadPurpose, StoredBlock},
    damage::Damage,
    families::Families,
    flush::Flusher,
    head::Head,
    maintain::Maintenance,
    select::{GroupSelection, SeriesReader},
    series_labels::SeriesLabels,
    time_bounds::TimeBounds,
    volumes::Shelf,
};
use crate::{
    block::BlockHead,
    error::TsdbError,
    index::matching,
    keys::{FamilyKind, META},
    row::{DictionaryId, Ordinal},
    table::{Column, Table},
    tombstone::Tombstone,
};

/// The prefix of the keys of tombstones in [`META`]; a number follows.
const PREFIX: &[u8] = b"tombstone ";
/// The key in [`META`] of the number of the last deletion.
const LAST_DELETION_KEY: &[u8] = b"last deletion";

/// The tombstones of a database.
#[derive(Debug, Default)]
pub(super) struct Tombstones {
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
    /// The last deletions, for imports from databases that have not applied them.
    deletions: Arc<Vec<Deletion>>,
}

/// The tombstones at one moment, by number.
pub(super) type TombstoneSet = Arc<BTreeMap<u64, Tombstone>>;

impl Tombstones {
    /// Loads the tombstones, and returns an error for each that is corrupt.
    pub(super) fn load(store: &dyn Store) -> Result<(Self, Vec<TsdbError>), TsdbError> {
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

    /// Returns the deletions that were passed to [`Tsdb::apply_deletions`](super::Tsdb::apply_deletions) last.
    pub(super) fn deletions(&self) -> Arc<Vec<Deletion>> {
        Arc::clone(&self.state.read().deletions)
    }

    /// Returns the number of the last deletion that was applied, or 0.
    pub(super) fn last_deletion(&self) -> u64 {
        self.last_deletion.load(Acquire)
    }

    /// Returns the current tombstones.
    pub(super) fn current(&self) -> TombstoneSet {
        if self.any.load(Relaxed) {
            Arc::clone(&self.state.read().stored)
        } else {
            Arc::default()
        }
    }

    /// Calls `define` while no deletion can begin. Its argument returns whether a new series may be added to an
    /// existing dictionary: samples of a series that was deleted need a new one to be visible.
    pub(super) fn define<T>(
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

/// Applies deletions, and rewrites what they cover.
pub(super) struct Deleter<'d> {
    store: &'d dyn Store,
    head: &'d Head,
    families: &'d Families,
    blocks: &'d BlockReader,
    times: &'d TimeBounds,
    damage: &'d Damage,
    pub(super) tombstones: &'d Tombstones,
    maintenance: &'d Mutex<Maintenance>,
    reader: SeriesReader<'d>,
    flusher: Flusher<'d>,
}

impl<'d> Deleter<'d> {
    pub(super) fn new(db: &'d Database) -> Self {
        Self {
            store: &*db.store,
            head: &db.head,
            families: &db.families,
            blocks: &db.blocks,
            times: &db.times,
            damage: &db.damage,
            tombstones: &db.tombstones,
            maintenance: &db.maintenance,
            reader: SeriesReader::new(db),
            flusher: Flusher::new(db),
        }
    }

    pub(super) fn apply_deletions(&self, deletions: &Arc<Vec<Deletion>>) -> Result<(), TsdbError> {
        // Nothing else may flush, compact or import meanwhile.
        let _maintenance = self.maintenance.lock();
        let last = self.tombstones.last_deletion();
        for deletion in deletions.iter().filter(|deletion| deletion.number > last) {
            self.delete(deletion)?;
        }
        self.tombstones.state.write().deletions = Arc::clone(deletions);
        Ok(())
    }

    /// Removes the samples that `tombstones` cover from segments and blocks, and then the tombstones. No volume may have such samples. The
    /// caller must hold the lock of maintenance.
    pub(super) fn clean(&self, tombstones: &TombstoneSet) -> Result<(), TsdbError> {
        let ranges = tombstones.values().map(|tombstone| tombstone.range);
        let Some(range) = ranges.reduce(TimeRange::union) else {
            return Ok(());
        };
        let mut groups: BTreeMap<GroupKey, GroupSelection> = BTreeMap::new();
        let (mut damage, no_volumes) = (None, Shelf::default());
        for tombstone in tombstones.values() {
            for matchers in &tombstone.selectors {
                let on_damage = &mut |error| damage = Some(error);
                self.reader
                    .find_active(|index| matching(index, matchers), &mut groups)?;
                let days = self.reader.indexes(&no_volumes, tombstone.range);
                let days = days.map(|index| (index, None));
                self.reader
                    .find_stored(matchers, days, &mut groups, on_damage)?;
            }
        }
        if let Some(error) = damage {
            // A damaged index may hide series that must be cleaned.
            return Err(error);
        }
        let mut changed_families = BTreeSet::new();
        for (group, selection) in &groups {
            self.flush_group(*group)?;
            let labels = self.reader.series_labels(*group, selection, range)?;
            for kind in [FamilyKind::Segments, FamilyKind::Blocks] {
                for span in self.families.spans_in(kind, range) {
                    let family = kind.family(span);
                    if self.clean_group(&family, *group, selection, &labels, tombstones)? {
                        changed_families.insert(family);
                    }
                }
            }
        }
        self.store.sync()?;
        for family in changed_families {
            self.store.compact(&family)?;
        }
        self.forget_tombstones(|number, _| tombstones.contains_key(&number))
    }

    /// Applies one deletion. The caller must hold the lock of maintenance.
    fn delete(&self, deletion: &Deletion) -> Result<(), TsdbError> {
        self.head.dictionary_ids.lock().reserve(self.store)?;
        let tombstone = Tombstone {
            selectors: deletion.selectors.clone(),
            range: deletion.range,
            committed: deletion.committed,
            next_dictionary: self.head.dictionary_ids.lock().allocate(),
            positions: BTreeMap::new(),
        };
        let number = {
            let state = self.tombstones.state.read();
            state.stored.keys().next_back().map_or(0, |last| last + 1)
        };
        let stored = self.find_positions(tombstone).and_then(|tombstone| {
            let mut batch = Batch::new();
            batch.put(META, key(number), tombstone.encode());
            batch.put(META, LAST_DELETION_KEY, deletion.number.to_be_bytes());
            self.store.write_synced(batch)?;
            Ok(tombstone)
        });
        self.head
            .invalidate_digests(deletion.range.end().min(self.times.latest()));
        let mut state = self.tombstones.state.write();
        state.pending = None;
        Arc::make_mut(&mut state.stored).insert(number, stored?);
        self.tombstones.any.store(true, Relaxed);
        let last = &self.tombstones.last_deletion;
        last.store(deletion.number, Release);
        Ok(())
    }

    /// Adds the current positions of the selected dictionaries to a tombstone.
    fn find_positions(&self, mut tombstone: Tombstone) -> Result<Tombstone, TsdbError> {
        // From here on, no selected series is added to an existing dictionary. Those that are in one are in the index.
        self.tombstones.state.write().pending = Some(tombstone.clone());
        let mut dictionaries: BTreeSet<(GroupKey, DictionaryId)> = BTreeSet::new();
        {
            let index = self.head.index.read();
            for matchers in &tombstone.selectors {
                let ids = matching(&*index, matchers)?;
                let series = index.series_refs(&ids);
                dictionaries.extend(series.map(|series| (series.group, series.dictionary)));
            }
        }
        for (key, id) in dictionaries {
            let position = if key.is_pushed() {
                let Some(group) = self.head.pushed_group(key) else {
                    continue;
                };
                let mut group = group.lock();
                self.flusher
                    .flush_pushed(&mut group, |page| page.dictionary.id == id)?;
                group.forget_newest(id, |labels, at| {
                    tombstone.range.contains(at) && tombstone.selects(labels)
                });
                group.sequence as i64
            } else {
                tombstone.committed.as_millis()
            };
            tombstone.positions.insert((key, id), position);
        }
        Ok(tombstone)
    }

    /// Flushes the whole head of a group.
    fn flush_group(&self, key: GroupKey) -> Result<(), TsdbError> {
        if let Some(group) = self.head.pushed_group(key) {
            self.flusher.flush_pushed(&mut group.lock(), |_| true)?;
        }
        if let Some(group) = self.head.group(key) {
            let mut group = group.lock();
            let n_rows = group.rows.len();
            if n_rows > 0 {
                self.flusher.flush(&mut group, n_rows)?;
            }
        }
        Ok(())
    }

    /// Rewrites the chunks of a group's blocks in `family` that contain deleted samples. Returns true if there were
    /// any.
    fn clean_group(
        &self,
        family: &str,
        group: GroupKey,
        selection: &GroupSelection,
        labels: &SeriesLabels,
        tombstones: &TombstoneSet,
    ) -> Result<bool, TsdbError> {
        let mut batch = Batch::new();
        let mut on_damage = |error| self.damage.report(&error);
        let purpose = ReadPurpose::Maintenance;
        let heads = self
            .blocks
            .heads(purpose, family, group, TimeRange::ALL, &mut on_damage)?;
        for (id, head) in &heads {
            let id = *id;
            let Some(selected) = selection.get(&id.dictionary) else {
                continue;
            };
            let block = StoredBlock { family, id, head };
            for (chunk, ordinals) in chunks_to_clean(head, selected) {
                let table = self.blocks.read_whole_chunk(
                    purpose,
                    block,
                    chunk,
                    &ordinals,
                    &mut on_damage,
                )?;
                let Some(mut table) = table else {
                    continue;
                };
                let labels = |ordinal| labels.get(id.dictionary, ordinal);
                if hide_deleted(tombstones, group, &mut table, labels) {
                    let (key, value) = id.replaced_columns(head, chunk, table.columns);
                    batch.put(family, key, value);
                }
            }
        }
        let has_changes = !batch.is_empty();
        if has_changes {
            self.families.write(batch)?;
        }
        Ok(has_changes)
    }

    /// Removes the tombstones for which `is_done` returns true.
    pub(super) fn forget_tombstones(
        &self,
        is_done: impl Fn(u64, &Tombstone) -> bool,
    ) -> Result<(), TsdbError> {
        let mut state = self.tombstones.state.write();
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
        self.families.write_synced(batch)?;
        Arc::make_mut(&mut state.stored).retain(|number, _| !done.contains(number));
        self.tombstones.any.store(!state.stored.is_empty(), Relaxed);
        Ok(())
    }
}

/// Replaces all deleted samples of `table` by [`model::DELETED_NAN`]. Returns true if there were any.
pub(super) fn hide_deleted<'a>(
    tombstones: &TombstoneSet,
    group: GroupKey,
    table: &mut Table,
    labels: impl Fn(Ordinal) -> Option<&'a Labels>,
) -> bool {
    let mut has_deleted = false;
    for tombstone in tombstones.values() {
        has_deleted |= tombstone.hide_deleted(group, table, &labels);
    }
    has_deleted
}

/// Returns true if the column of the series `labels` can be removed from a block whose first row is at `first`.
///
/// All its samples must be deleted, and also those shortly before the block. Otherwise the absence of the series from the block would look
/// like its end.
pub(super) fn is_removable(
    tombstones: &TombstoneSet,
    labels: &Labels,
    first: Timestamp,
    column: &Column,
) -> bool {
    /// The time before a block within which its group surely has another row.
    const MAX_ROW_DISTANCE: Millis = Millis::from_seconds(3600);
    let covers = |t: &Tombstone| t.range.start() + MAX_ROW_DISTANCE <= first && t.selects(labels);
    tombstones.values().any(covers)
        && (column.values.to_numbers().iter()).all(|value| model::is_deleted_nan(*value))
}

/// Returns the chunks of a block that have a selected column, each with the ordinals of all its columns. The inline
/// columns of a head count as a chunk without a number.
fn chunks_to_clean(
    head: &BlockHead,
    selected: &RoaringBitmap,
) -> Vec<(Option<u16>, RoaringBitmap)> {
    if !head.is_inline() {
        let numbers = head.chunks_with(&selected.into()).into_iter();
        return numbers
            .map(|n| (Some(n), head.chunk_ordinals(n).iter().collect()))
            .collect();
    }
    let all: RoaringBitmap = head.ordinals.iter().copied().collect();
    if all.is_disjoint(selected) {
        Vec::new()
    } else {
        vec![(None, all)]
    }
}
