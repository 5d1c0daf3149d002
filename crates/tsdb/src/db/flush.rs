//! Flushing: the oldest rows of a group's head become segments.
use std::{collections::BTreeMap, sync::atomic::Ordering::Relaxed};

use model::{RowHeader, Timestamp};
use store::Batch;

use super::{Inner, blocks::BlockId, flush_marks};
use crate::{
    block::{BlockBuilder, Compression},
    error::TsdbError,
    group::{Group, HeadRow},
    keys::FamilyKind,
    row::PackedRow,
    table::Table,
};

/// The largest segment. Segments mostly have 32 rows, but the head may grow while maintenance is delayed.
const MAX_ROWS: usize = 1024;

impl Inner {
    /// Writes the first `n_rows` rows of the head as segments and removes them from the head. Returns the number of
    /// segments.
    ///
    /// The rows of a segment belong to the same period of two hours and have the same dictionary.
    pub(super) fn flush(&self, group: &mut Group, n_rows: usize) -> Result<usize, TsdbError> {
        let period = |slot: Timestamp| FamilyKind::Segments.span_at(slot);
        let can_share_segment = |a: &HeadRow, b: &HeadRow| {
            period(a.header.slot) == period(b.header.slot)
                && a.values.dictionary() == b.values.dictionary()
        };
        let (mut batch, mut written, mut n_segments) = (Batch::new(), Vec::new(), 0);
        let mut last_slots = BTreeMap::new();
        let runs = group.rows[..n_rows].chunk_by(can_share_segment);
        for rows in runs.flat_map(|run| run.chunks(MAX_ROWS)) {
            let (dictionary_id, slot) = (rows[0].values.dictionary(), rows[0].header.slot);
            let Some(dictionary) = group.dictionary(dictionary_id) else {
                // Only rows without values may outlive their dictionary.
                continue;
            };
            let last_slot = rows[rows.len() - 1].header.slot;
            let rows: Vec<(RowHeader, &PackedRow)> =
                rows.iter().map(|row| (row.header, &row.values)).collect();
            let table = Table::of_rows(dictionary_id, &rows, dictionary.order().iter().copied());
            let mut builder = BlockBuilder::new(table.rows, Compression::Fast);
            for column in table.columns {
                builder.push(column);
            }
            let (end, block) = builder.finish();
            let id = BlockId {
                group: group.key,
                end,
                dictionary: dictionary_id,
                position: last_slot.as_millis(),
            };
            let family = FamilyKind::Segments.family(period(slot));
            for (key, value) in id.entries(block) {
                batch.put(&family, key, value);
            }
            let mark = flush_marks::value(last_slot.as_millis(), last_slot);
            batch.put(&family, flush_marks::key(group.key, dictionary_id), mark);
            last_slots.insert(dictionary_id, last_slot);
            let day = FamilyKind::Series.span_at(slot);
            let labels =
                (!dictionary.is_stored(day)).then(|| dictionary.store(group.key, day, &mut batch));
            written.push((dictionary_id, period(slot), labels));
            n_segments += 1;
        }
        // The mark is also written next to the row records, since the segments may be dropped before them.
        let generation = self.generations.lock().add(0);
        let family = FamilyKind::Rows.family(generation);
        for (dictionary_id, last_slot) in last_slots {
            let mark = flush_marks::value(last_slot.as_millis(), last_slot);
            batch.put(&family, flush_marks::key(group.key, dictionary_id), mark);
        }
        self.write(batch)?;
        for (dictionary_id, period, labels) in written {
            let Some(dictionary) = group.dictionary_mut(dictionary_id) else {
                continue;
            };
            dictionary.last_period = dictionary.last_period.max(Some(period));
            if let Some(labels) = labels {
                dictionary.confirm_stored(labels);
            }
        }
        let mut generations = self.generations.lock();
        for row in group.rows.drain(..n_rows) {
            generations.remove(row.generation, 1);
        }
        group.rows.shrink_to(self.options.rows_per_segment);
        group.flush_threshold = self.options.rows_per_segment.max(1);
        self.counters.segments.fetch_add(n_segments as u64, Relaxed);
        Ok(n_segments)
    }
}
