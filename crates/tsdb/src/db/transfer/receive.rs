//! Stores the rows that another ingester has exported, or that come from another system.
//!
//! Received rows become blocks at once, with dictionaries of their own. Readers merge them with the other rows of their
//! group, as they merge the head with segments and blocks.
mod blocks;
mod dictionary;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use model::{GroupKey, GroupSlice, Labels, RowHeader, SeriesSlice, Stamp, TimeRange, Timestamp};
use roaring::RoaringBitmap;
use store::Batch;

use self::blocks::{ReceivedBlock, ReceivedColumn, build_blocks};
use crate::{
    activity::MAX_SILENCE,
    block::{Compression, compacted_order},
    db::{
        Tsdb,
        state::{
            archiving::hours_with, arrivals::Arrival, commit::Change,
            head::dictionary_ids::first_position, stored_block::BlockId,
        },
        upkeep::seal::has_ended,
    },
    dictionary::Dictionary,
    error::{ErrorKind, TsdbError},
    index::PresentSeries,
    keys::FamilyKind,
    recent_rows::reach,
    row::DictionaryId,
    table::{
        Column,
        timelines::{self, Timeline},
    },
    volume::IndexId,
};

/// What [`Tsdb::receive`] stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransferOutcome {
    /// The number of rows.
    pub n_rows: u64,
    /// The number of samples.
    pub n_samples: u64,
}

/// A transfer that is not written yet.
struct PendingTransfer {
    /// The dictionaries that the transfer creates have greater IDs.
    number: DictionaryId,
    batch: Batch,
    /// The position of the next block. No other transfer has the same positions, so that blocks with the same dictionary
    /// have different keys.
    next_position: i64,
    /// The series of the blocks, by day.
    series: BTreeMap<i64, PresentSeries>,
    dictionaries: HashMap<DictionaryId, Dictionary>,
    /// Which of them each group and day has used last.
    last_used: HashMap<(GroupKey, i64), DictionaryId>,
    /// The slots of the rows of each group and day.
    slots: Vec<(GroupKey, TimeRange)>,
    /// The starts of the hours that have rows.
    hours: BTreeSet<Timestamp>,
    outcome: TransferOutcome,
}

/// The rows and columns of a slice, of which some are new.
struct ReceivedRows {
    group: GroupKey,
    rows: Vec<RowHeader>,
    /// The indexes of the new rows.
    new: Vec<usize>,
    columns: Vec<(Labels, Column)>,
}

type FindNew<'f> = dyn Fn(GroupSlice) -> Result<ReceivedRows, TsdbError> + 'f;

impl Tsdb {
    /// Stores what [`Tsdb::export`] of another database returned, with its [`Arrival`]s.
    ///
    /// The rows are visible and durable on return. Of two rows of a scraped group for one slot, the one with the better
    /// stamp wins. A pushed group gets the samples that it lacks. Rows before [`Tsdb::first_kept`] and data that is stored
    /// already are skipped, so that a transfer can be repeated.
    /// A row of a scraped group counts as stored only if all its series can be read.
    ///
    /// Samples that were deleted in the other database stay deleted. `deletion` is the last one that it had applied before the
    /// export began; later ones that this database knows are applied to the slices.
    ///
    /// A call writes one batch, syncs once, and keeps other transfers waiting. Callers pass many groups at once, but only
    /// some megabytes.
    ///
    /// # Errors
    /// An error of the store. The call can be repeated.
    pub fn receive(
        &self,
        slices: Vec<GroupSlice>,
        arrivals: &[Arrival],
        deletion: u64,
    ) -> Result<TransferOutcome, TsdbError> {
        self.receive_with(slices, arrivals, &|slice| {
            self.find_new_rows(slice, deletion)
        })
    }

    /// Stores `slices` of pushed groups without looking for their samples among the stored ones.
    pub(crate) fn receive_new(
        &self,
        slices: Vec<GroupSlice>,
        arrivals: &[Arrival],
    ) -> Result<TransferOutcome, TsdbError> {
        self.receive_with(slices, arrivals, &|slice| {
            Ok(ReceivedRows {
                group: slice.group,
                new: (0..slice.rows.len()).collect(),
                rows: slice.rows,
                columns: slice.series.into_iter().map(Column::of_series).collect(),
            })
        })
    }

    fn receive_with(
        &self,
        slices: Vec<GroupSlice>,
        arrivals: &[Arrival],
        find_new: &FindNew<'_>,
    ) -> Result<TransferOutcome, TsdbError> {
        let outcome = {
            let n_series = slices.iter().map(|slice| slice.series.len()).max();
            let _turn = self.turns.for_group(n_series.unwrap_or(0));
            // Nothing else may add to an index, delete samples or drop days meanwhile.
            let _transfers = self.transfers.lock();
            let pushed = slices.iter().filter(|slice| slice.group.is_pushed());
            let last_pushed = Vec::from_iter(
                pushed.filter_map(|slice| Some((slice.group, slice.rows.last()?.at))),
            );
            let outcome = self.store_slices(slices, arrivals, find_new);
            for (key, last) in last_pushed {
                if last >= self.times.now() - MAX_SILENCE
                    && let Some(group) = self.head.pushed_group(key)
                {
                    group.lock().n_unrecalled += 1;
                }
            }
            // A transfer that has failed before its commit must end, too.
            self.head.dictionary_ids.lock().end_transfer();
            outcome?
        };
        // Rows that were skipped must be durable, too.
        self.store.sync()?;
        Ok(outcome)
    }

    /// Stores the new rows and samples of `slices`. The caller must hold the lock of transfers.
    fn store_slices(
        &self,
        slices: Vec<GroupSlice>,
        arrivals: &[Arrival],
        find_new: &FindNew<'_>,
    ) -> Result<TransferOutcome, TsdbError> {
        let number = self
            .head
            .dictionary_ids
            .lock()
            .allocate_for_transfer(&*self.store)?;
        let mut transfer = PendingTransfer {
            number,
            batch: Batch::new(),
            next_position: first_position(number),
            series: BTreeMap::new(),
            dictionaries: HashMap::new(),
            last_used: HashMap::new(),
            slots: Vec::new(),
            hours: BTreeSet::new(),
            outcome: TransferOutcome::default(),
        };
        for slice in slices {
            let received = find_new(slice)?;
            let day = |row: &usize| FamilyKind::Blocks.span_at(received.rows[*row].slot);
            for new in received.new.chunk_by(|a, b| day(a) == day(b)) {
                self.stage_day(&mut transfer, &received, day(&new[0]), new)?;
            }
        }
        self.stage_index_entries(&mut transfer)?;

        let change = Change::Received {
            groups: &transfer.slots,
            hours: &transfer.hours,
            arrivals,
        };
        self.commit(&change, transfer.batch, |batch| {
            let written = self.families.write(batch);
            self.head.dictionary_ids.lock().end_transfer();
            written
        })?;
        Ok(transfer.outcome)
    }

    /// Finds the rows and samples of `slice` that are not stored yet.
    fn find_new_rows(&self, slice: GroupSlice, deletion: u64) -> Result<ReceivedRows, TsdbError> {
        let GroupSlice {
            group,
            rows,
            series,
        } = slice;
        let mut columns: Vec<(Labels, Column)> =
            series.into_iter().map(Column::of_series).collect();
        let tombstones = &self.tombstones;
        tombstones.delete_received(group, &rows, &mut columns, deletion);
        let slots = rows.iter().map(|row| TimeRange::at(row.slot));
        let slots = slots.reduce(TimeRange::union);
        let mut is_new = vec![false; rows.len()];
        if let Some(slots) = slots.filter(|_| group.is_pushed()) {
            self.remove_stored_samples(group, slots, &rows, &mut columns)?;
            for row in columns.iter().flat_map(|(_, column)| &column.rows) {
                is_new[row as usize] = true;
            }
        } else if let Some(slots) = slots {
            let stored = self.stored_stamps(group, slots)?;
            for (row, is_new) in rows.iter().zip(&mut is_new) {
                let stored = stored.get(&row.slot);
                *is_new = stored.is_none_or(|stored| row.stamp.supersedes(stored));
            }
        }
        // The caller relies on having all rows from the horizon on, whatever the clock says.
        let is_new = |row: &usize| is_new[*row] && rows[*row].slot >= self.times.first_kept();
        Ok(ReceivedRows {
            group,
            new: (0..rows.len()).filter(is_new).collect(),
            rows,
            columns,
        })
    }

    /// Returns the stamp of the best intact row that is stored for each slot of a scraped group.
    pub(super) fn stored_stamps(
        &self,
        group: GroupKey,
        slots: TimeRange,
    ) -> Result<HashMap<Timestamp, Stamp>, TsdbError> {
        let mut stamps = HashMap::new();
        for piece in self.pieces(group, slots)? {
            let rows = self
                .read_slots(group, piece)?
                .into_iter()
                .flat_map(|slice| slice.rows);
            stamps.extend(rows.map(|row| (row.slot, row.stamp)));
        }
        Ok(stamps)
    }

    /// Removes the samples from `columns` that are deleted, or for whose series and time a pushed group has one.
    fn remove_stored_samples(
        &self,
        group: GroupKey,
        slots: TimeRange,
        rows: &[RowHeader],
        columns: &mut [(Labels, Column)],
    ) -> Result<(), TsdbError> {
        for (_, column) in &mut *columns {
            column.retain(|_, value| !model::is_deleted_nan(value));
        }
        for piece in self.pieces(group, slots)? {
            let Some(stored) = self.read_slots(group, piece)? else {
                continue;
            };
            let by_labels = stored.series.iter().map(|series| (&series.labels, series));
            let by_labels: HashMap<&Labels, &SeriesSlice> = by_labels.collect();
            for (labels, column) in &mut *columns {
                if let Some(series) = by_labels.get(labels) {
                    let times = series.rows.iter().map(|row| stored.rows[row as usize].slot);
                    let times: Vec<Timestamp> = times.collect();
                    column.retain(|row, _| times.binary_search(&rows[row as usize].slot).is_err());
                }
            }
        }
        Ok(())
    }

    /// Adds the rows `new`, which belong to one day, to `transfer`.
    fn stage_day(
        &self,
        transfer: &mut PendingTransfer,
        received: &ReceivedRows,
        day: i64,
        new: &[usize],
    ) -> Result<(), TsdbError> {
        let ReceivedRows { group, rows, .. } = received;
        let is_new = |row: u32| new.binary_search(&(row as usize)).is_ok();
        let columns = received.columns.iter();
        let columns = columns.filter(|(_, column)| column.rows.iter().any(is_new));
        let columns: Vec<&(Labels, Column)> = columns.collect();
        let labels: Vec<Labels> = columns.iter().map(|(labels, _)| labels.clone()).collect();
        let dictionary = self.received_dictionary(transfer, *group, day, &labels)?;
        self.head
            .add_to_catalog(labels.iter().flat_map(Labels::iter));
        let ordinals = Vec::from_iter(dictionary.find_all(&labels));
        let in_order = compacted_order((0..).zip(labels)).into_iter();
        let mut columns = Vec::from_iter(in_order.filter_map(|index| {
            let (labels, column) = columns[index as usize];
            Some(ReceivedColumn {
                ordinal: ordinals[index as usize]?,
                labels,
                column,
            })
        }));
        columns.dedup_by_key(|one| one.ordinal);
        let series = transfer.series.entry(day).or_default();
        for ReceivedColumn {
            ordinal, column, ..
        } in &columns
        {
            if column.is_deleted() {
                series.add_deleted((*group, dictionary.id), [ordinal.0]);
                continue;
            }
            let mut own = column.rows.iter().filter(|row| is_new(*row));
            let slot = |row: u32| TimeRange::at(rows[row as usize].slot);
            // The last row of the column may be stored already, or belong to a later day.
            let last = column
                .rows
                .last()
                .unwrap_or(0)
                .min(new[new.len() - 1] as u32);
            let slots = slot(own.next().unwrap_or(last)).union(slot(last));
            series.add((*group, dictionary.id), slots, [ordinal.0]);
        }
        let found = group
            .is_pushed()
            .then(|| timelines::find(rows, columns.iter().map(|one| one.column)));
        let (mut blocks, compression) = (Vec::new(), self.compression(day));
        match found.flatten() {
            None => blocks = build_blocks(*group, rows, new, &columns, compression, 1),
            Some(all) => {
                let n_timelines = all.len();
                for Timeline { series, slots } in all {
                    let mut own = timelines::rows_of(rows, &slots);
                    own.retain(|row| is_new(*row as u32));
                    let columns: Vec<_> = series.into_iter().map(|i| columns[i]).collect();
                    blocks.extend(build_blocks(
                        *group,
                        rows,
                        &own,
                        &columns,
                        compression,
                        n_timelines,
                    ));
                }
            }
        }
        let family = FamilyKind::Blocks.family(day);
        for ReceivedBlock {
            end,
            encoded,
            n_samples,
            digest,
        } in blocks
        {
            let id = BlockId {
                group: *group,
                end,
                dictionary: dictionary.id,
                position: transfer.next_position,
            };
            transfer.next_position += 1;
            let digest = digest.map(|digest| id.digest_entry(digest));
            for (key, value) in id.entries(encoded).chain(digest) {
                transfer.batch.put(&family, key, value);
            }
            transfer.outcome.n_samples += n_samples;
        }
        let first = rows[new[0]].slot;
        let reaches = new.iter().map(|row| reach(rows[*row].slot, rows[*row].at));
        let slots = TimeRange::between(first, reaches.fold(first, Timestamp::max));
        transfer.slots.push((*group, slots));
        transfer
            .hours
            .extend(hours_with(new.iter().map(|row| rows[*row].slot)));
        transfer.outcome.n_rows += new.len() as u64;
        transfer.dictionaries.insert(dictionary.id, dictionary);
        Ok(())
    }

    /// Sealing will encode a day that has ended again. Until then, its size matters only to a size limit.
    fn compression(&self, day: i64) -> Compression {
        if has_ended(day, self.times.now()) && self.times.retention.read().bytes.is_none() {
            Compression::Fast
        } else {
            Compression::Small
        }
    }

    /// Adds the new series to the indexes of their days.
    fn stage_index_entries(&self, transfer: &mut PendingTransfer) -> Result<(), TsdbError> {
        let damaged = self.damage.damaged_indexes();
        let dictionaries = &transfer.dictionaries;
        let mut labels = |_, id: DictionaryId, ordinals: &RoaringBitmap| {
            Ok(dictionaries[&id].labels_of(ordinals, None))
        };
        for (day, series) in &transfer.series {
            // A damaged index will be rebuilt from all blocks, including the new ones.
            let index = IndexId::Day(*day);
            if damaged.contains(&index) {
                continue;
            }
            let family = index.family();
            let stored = self.families.index(index);
            let additions = if dictionaries.keys().all(|id| *id > transfer.number) {
                stored.additions_of_new(series, &mut labels)
            } else {
                stored.additions(series, &mut labels)
            };
            match additions {
                Ok(entries) => {
                    for (key, value) in entries {
                        transfer.batch.put(&family, key, value);
                    }
                }
                Err(error) if error.kind() == ErrorKind::Corrupt => {
                    self.damage.mark_index_damaged(index, &error);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use model::Shard;
    use store::MemoryStore;

    use super::*;
    use crate::db::tests::{append, at, head, open, select, series, text};

    #[test]
    fn a_crash_before_the_sync_leaves_nothing_of_a_transfer() {
        let (store, source) = (MemoryStore::new(), open(&MemoryStore::new(), 0));
        for slot in [10, 20] {
            append(&source, head(slot), &[(series("a", "1"), 1.0)]).unwrap();
        }
        let export = || -> Vec<GroupSlice> {
            let export = source.export(Shard::all(), TimeRange::ALL).unwrap();
            export.map(Result::unwrap).collect()
        };
        let db = open(&store, 0);
        db.sync().unwrap();
        db.store_slices(export(), &[], &|slice| db.find_new_rows(slice, 0))
            .unwrap();
        db.head.dictionary_ids.lock().end_transfer();
        let expected = ["10: a/1=1", "20: a/1=1"];
        assert_eq!(text(&select(&db, &[], TimeRange::ALL)), expected);
        store.crash();
        let db = open(&store, 0);
        assert_eq!(select(&db, &[], TimeRange::ALL), []);
        assert_eq!(db.verify().unwrap().problems, [""; 0]);
        assert_eq!(db.receive(export(), &[], 0).unwrap().n_rows, 2);
        store.crash();
        let db = open(&store, 0);
        assert_eq!(text(&select(&db, &[], TimeRange::ALL)), expected);
        assert_eq!(db.stats().time_range, TimeRange::new(at(10), at(20)).ok());
    }
}
