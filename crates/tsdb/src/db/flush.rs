//! Flushing: the oldest rows of a group's head become segments.
use std::{collections::BTreeMap, sync::atomic::Ordering::Relaxed};

use model::{GroupKey, RowHeader, Timestamp};
use store::Batch;

use super::{Database, blocks::BlockId, flush_marks};
use crate::{
    block::{BlockBuilder, Compression},
    dictionary::{Dictionary, PendingLabels},
    error::TsdbError,
    group::{Group, HeadRow},
    keys::FamilyKind,
    row::PackedRow,
    table::Table,
};

/// The largest segment. Segments mostly have 32 rows, but the head may grow while maintenance is delayed.
const MAX_ROWS: usize = 1024;

impl Database {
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
            let dictionary_id = rows[0].values.dictionary();
            let Some(dictionary) = group.dictionary(dictionary_id) else {
                // Only rows without values may outlive their dictionary.
                continue;
            };
            let last_slot = rows[rows.len() - 1].header.slot;
            let rows: Vec<(RowHeader, &PackedRow)> =
                rows.iter().map(|row| (row.header, &row.values)).collect();
            let table = Table::of_rows(dictionary_id, &rows, dictionary.order().iter().copied());
            let (period, labels) = stage_segment(
                &mut batch,
                group.key,
                dictionary,
                table,
                last_slot.as_millis(),
            );
            last_slots.insert(dictionary_id, last_slot);
            written.push((dictionary_id, period, labels));
            n_segments += 1;
        }
        // The mark is also written next to the row records, since the segments may be dropped before them.
        let generation = self.head.generations.lock().add(0);
        let family = FamilyKind::Rows.family(generation);
        for (dictionary_id, last_slot) in last_slots {
            let mark = flush_marks::value(last_slot.as_millis(), last_slot);
            batch.put(&family, flush_marks::key(group.key, dictionary_id), mark);
        }
        self.families.write(batch)?;
        for (dictionary_id, period, labels) in written {
            let Some(dictionary) = group.dictionary_mut(dictionary_id) else {
                continue;
            };
            dictionary.last_period = dictionary.last_period.max(Some(period));
            if let Some(labels) = labels {
                dictionary.confirm_stored(labels);
            }
        }
        let mut generations = self.head.generations.lock();
        for row in group.rows.drain(..n_rows) {
            generations.remove(row.generation, 1);
        }
        group.rows.shrink_to(self.head.rows_per_segment);
        group.flush_threshold = self.head.rows_per_segment.max(1);
        self.counters.segments.fetch_add(n_segments as u64, Relaxed);
        Ok(n_segments)
    }
}

/// Puts `table`, which must lie in one period, into `batch` as a segment of `group`, with its flush mark at `position`. Returns the
/// period, and the labels that `batch` stores because the day lacks them.
pub(super) fn stage_segment(
    batch: &mut Batch,
    group: GroupKey,
    dictionary: &Dictionary,
    table: Table,
    position: i64,
) -> (i64, Option<PendingLabels>) {
    let last = table.rows[table.rows.len() - 1].slot;
    let mut builder = BlockBuilder::new(table.rows, Compression::Fast);
    for column in table.columns {
        builder.push(column);
    }
    let (end, block) = builder.finish();
    let id = BlockId {
        group,
        end,
        dictionary: dictionary.id,
        position,
    };
    let period = FamilyKind::Segments.span_at(last);
    let family = FamilyKind::Segments.family(period);
    for (key, value) in id.entries(block) {
        batch.put(&family, key, value);
    }
    let mark = flush_marks::value(position, last);
    batch.put(&family, flush_marks::key(group, dictionary.id), mark);
    let day = FamilyKind::Series.span_at(last);
    let labels = (!dictionary.is_stored(day)).then(|| dictionary.store(group, day, batch));
    (period, labels)
}
