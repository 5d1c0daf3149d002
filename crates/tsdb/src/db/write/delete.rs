//! Deletion: a tombstone hides the samples at once; compaction and [`Tsdb::clean_tombstones`] remove them from disk.
//!
//! The discoverers number all deletions. A database stores the number of the last one with its tombstone, so that each is applied
//! once, and applies them to what it receives.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use model::{Deletion, GroupKey, TimeRange};
use roaring::RoaringBitmap;
use store::Batch;

use crate::{
    block::{BlockHead, deleted},
    db::{
        Tsdb,
        read::{
            select::{GroupSelection, Matches},
            series_labels::SeriesLabels,
            store_reader::ReadPurpose,
        },
        state::{
            commit::Change,
            stored_block::{HEAD, StoredBlock},
            tombstones::TombstoneSet,
            volumes::Shelf,
        },
    },
    error::TsdbError,
    index::matching,
    keys::FamilyKind,
    row::DictionaryId,
    tombstone::Tombstone,
    volume::IndexId,
};

/// The size at which rewritten chunks are stored.
const BATCH_BYTES: usize = if cfg!(test) { 1 } else { 16 << 20 };

impl Tsdb {
    /// Returns the number of the last deletion that was applied, or 0.
    pub fn last_deletion(&self) -> u64 {
        self.tombstones.last_deletion()
    }

    /// Applies those of `deletions` that are newer than [`Tsdb::last_deletion`]. They are sorted by number, and replace those of the
    /// last call.
    ///
    /// Readers that begin afterwards do not see the deleted samples. Samples that are pushed later are visible, whatever their time.
    /// The deletions are durable on return.
    ///
    /// # Errors
    /// An error of the store. The call can be repeated.
    pub fn apply_deletions(&self, deletions: &Arc<Vec<Deletion>>) -> Result<(), TsdbError> {
        // Nothing else may flush, compact or receive meanwhile.
        let _maintenance = self.maintenance.lock();
        let _transfers = self.transfers.lock();
        let last = self.tombstones.last_deletion();
        for deletion in deletions.iter().filter(|deletion| deletion.number > last) {
            self.delete(deletion)?;
        }
        self.tombstones.set_deletions(deletions);
        Ok(())
    }

    /// Removes the samples that `tombstones` cover from segments and blocks. No volume may have such samples. The caller must hold the lock
    /// of maintenance.
    ///
    /// Returns the indexes of the days that may list series without samples now.
    pub(crate) fn remove_deleted(
        &self,
        tombstones: &TombstoneSet,
    ) -> Result<BTreeSet<IndexId>, TsdbError> {
        let ranges = tombstones.values().map(|tombstone| tombstone.range);
        let Some(range) = ranges.reduce(TimeRange::union) else {
            return Ok(BTreeSet::new());
        };
        let mut matches = Matches::default();
        let (mut damage, no_volumes) = (Vec::new(), Shelf::default());
        for tombstone in tombstones.values() {
            for matchers in &tombstone.selectors {
                self.find_active(|index| matching(index, matchers), &mut matches)?;
                let days = self.indexes(&no_volumes, tombstone.range);
                let days = days.map(|index| (index, None));
                damage.extend(self.find_stored(matchers, days, &mut matches)?);
            }
        }
        if let Some(error) = damage.pop() {
            // A damaged index may hide series that must be cleaned.
            return Err(error);
        }
        let (groups, mut families) = (matches.into_groups(), BTreeSet::new());
        for (group, selection) in &groups {
            self.flush_group(*group)?;
            let labels = self
                .reader(ReadPurpose::Maintenance)
                .series_labels(*group, selection, range)?;
            for kind in [FamilyKind::Segments, FamilyKind::Blocks] {
                for span in self.families.spans_in(kind, range) {
                    let family = kind.family(span);
                    self.clean_group(&family, *group, selection, &labels, tombstones)?;
                    // Also if nothing has changed: an earlier attempt may have cleaned the family, and failed to compact it.
                    families.insert(family);
                }
            }
        }
        self.store.sync()?;
        for family in families {
            self.store.compact(&family)?;
        }
        let days = self.indexes(&no_volumes, range);
        Ok(days.filter(|_| !groups.is_empty()).collect())
    }

    /// Applies one deletion. The caller must hold the lock of maintenance.
    fn delete(&self, deletion: &Deletion) -> Result<(), TsdbError> {
        self.head.dictionary_ids.lock().reserve(&*self.store)?;
        let tombstone = Tombstone {
            selectors: deletion.selectors.clone(),
            range: deletion.range,
            committed: deletion.committed,
            next_dictionary: self.head.dictionary_ids.lock().allocate(),
            positions: BTreeMap::new(),
        };
        let saved = self.find_positions(tombstone).and_then(|tombstone| {
            self.tombstones
                .save(&*self.store, tombstone, deletion.number)
        });
        let until = deletion.range.end().min(self.times.latest());
        self.commit(&Change::Deleted { until }, Batch::new(), |_| {
            self.tombstones.finish(saved, deletion.number)
        })
    }

    /// Adds the current positions of the selected dictionaries to a tombstone.
    fn find_positions(&self, mut tombstone: Tombstone) -> Result<Tombstone, TsdbError> {
        // From here on, no selected series is added to an existing dictionary. Those that are in one are in the index.
        self.tombstones.begin(tombstone.clone());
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
                self.flush_pushed(&mut group, |page| page.dictionary.id == id)?;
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
            self.flush_pushed(&mut group.lock(), |_| true)?;
        }
        if let Some(group) = self.head.group(key) {
            let mut group = group.lock();
            let n_rows = group.rows.len();
            if n_rows > 0 {
                self.flush(&mut group, n_rows)?;
            }
        }
        Ok(())
    }

    /// Rewrites the chunks of a group's blocks in `family` that contain deleted samples.
    fn clean_group(
        &self,
        family: &str,
        group: GroupKey,
        selection: &GroupSelection,
        labels: &SeriesLabels,
        tombstones: &TombstoneSet,
    ) -> Result<(), TsdbError> {
        let (mut batch, mut n_bytes) = (Batch::new(), 0);
        let reader = self.reader(ReadPurpose::Maintenance);
        for block in reader.blocks(family, group)? {
            let StoredBlock { id, head, .. } = &block;
            let Some(selected) = selection.get(&id.dictionary) else {
                continue;
            };
            let mut emptied = RoaringBitmap::new();
            for (chunk, ordinals) in chunks_to_clean(head, selected) {
                let (columns, mut errors) = reader.decode(&block, &ordinals)?;
                let mut table = block.table(columns);
                if let Some(error) = errors.pop() {
                    reader.skip(error);
                } else if labels.hide_deleted(tombstones, group, &mut table) {
                    let deleted = table.columns.iter().filter(|column| column.is_deleted());
                    emptied.extend(deleted.map(|column| column.ordinal.0));
                    let (key, value) = id.replaced_columns(head, chunk, table.columns);
                    n_bytes += value.len();
                    batch.put(family, key, value);
                    batch.delete(family, id.digest_key());
                }
                // The tombstones stay until all chunks are written.
                if n_bytes >= BATCH_BYTES {
                    self.families.write(std::mem::take(&mut batch))?;
                    n_bytes = 0;
                }
            }
            // A head with its columns inside was built anew above.
            if !head.is_inline() && !emptied.is_empty() {
                let key = id.key(HEAD).bytes();
                let stored = self.store.get(family, &key)?.unwrap_or_default();
                let corrupt = |source| TsdbError::corrupt(family, id.description(), source);
                let value = deleted::add_to_head(&stored, &emptied).map_err(corrupt)?;
                batch.put(family, key, value);
            }
        }
        if !batch.is_empty() {
            self.families.write(batch)?;
        }
        Ok(())
    }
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
