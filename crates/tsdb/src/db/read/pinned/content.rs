//! Identifies what a replica has of a group, without reading its sealed samples.
use std::sync::Arc;

use model::{GroupKey, RowRun, TimeRange, Timestamp};

use super::PinnedSelection;
use crate::{
    block::{PackedRows, SealedHead},
    db::{
        EXPLICIT_AFTER, EXPLICIT_BEFORE, read::store_reader::StoreReader,
        state::families::slots_around,
    },
    error::TsdbError,
    table::RowRange,
};

impl PinnedSelection {
    /// Returns false if no part of a group with selected series reaches into the range.
    pub(super) fn may_have_samples(
        &self,
        key: GroupKey,
        reader: &StoreReader<'_>,
    ) -> Result<bool, TsdbError> {
        let cursor = reader
            .cursor(key, RowRange::Times(self.range))
            .selecting(&self.groups[&key].series);
        for part in cursor.parts(&self.view.shelf) {
            if cursor.reaches(&part?) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the heads of the blocks of a group in volumes that may have data in `range`.
    fn sealed_heads(
        &self,
        key: GroupKey,
        range: TimeRange,
        reader: &StoreReader<'_>,
    ) -> Result<Vec<Arc<SealedHead>>, TsdbError> {
        let mut all = Vec::new();
        let cursor = reader
            .cursor(key, RowRange::Times(range))
            .selecting(&self.groups[&key].series);
        for block in self
            .view
            .shelf
            .with_slots_in(slots_around(range))
            .flat_map(|volume| cursor.sealed(volume))
        {
            let head = block?.head;
            if head.slots().overlaps(slots_around(range)) {
                all.extend(head.sealed);
            }
        }
        Ok(all)
    }

    /// Returns the best row of each slot of a scraped group that may have a sample in the range.
    pub(super) fn row_runs(
        &self,
        key: GroupKey,
        reader: &StoreReader<'_>,
    ) -> Result<Vec<RowRun>, TsdbError> {
        let (db, range, known) = (&self.db, self.range, &self.view.dictionaries);
        let slots = TimeRange::between(
            range.start() - EXPLICIT_AFTER,
            range.end() + EXPLICIT_BEFORE,
        );
        let mut rows = Vec::new();
        if let Some(group) = db.head.group(key) {
            let group = group.lock();
            let head = group
                .rows
                .iter()
                .filter(|row| known.contains(row.values.dictionary()))
                .filter(|row| {
                    let dictionary = group.dictionary(row.values.dictionary());
                    dictionary.is_none_or(|dictionary| self.view.includes(dictionary, &row.values))
                });
            rows.extend(head.map(|row| row.header));
        }
        let times = range.union(TimeRange::at(slots.start()));
        for block in reader.cursor(key, RowRange::Times(times)).unsealed() {
            let block = block?;
            if known.contains_block(block.id) {
                rows.extend(block.head.rows);
            }
        }
        let (mut runs, first_unsealed) = (Vec::new(), rows.iter().map(|row| row.slot).min());
        let mut sealed = Vec::new();
        for head in self.sealed_heads(key, times, reader)? {
            let all = head.rows.slots_of(0, head.rows.len() - 1);
            let is_before = first_unsealed.is_none_or(|first| all.end() < first);
            if sealed.is_empty() && is_before {
                push_sealed_runs(&mut runs, &head.rows, slots, range);
            } else {
                sealed.extend(head.rows.headers(0..head.rows.len()));
            }
        }
        rows.extend(sealed);
        rows.sort_by_key(|row| row.slot);
        rows.dedup_by(|row, best| {
            if row.slot == best.slot && row.stamp.supersedes(&best.stamp) {
                *best = *row;
            }
            row.slot == best.slot
        });
        rows.retain(|row| slots.contains(row.slot) || range.contains(row.at));
        for row in &rows {
            RowRun::push(&mut runs, row.slot, row.stamp, range.contains(row.at));
        }
        Ok(runs)
    }
}

/// Appends those `rows` to `runs` that have a slot in `slots` or a time in `range`.
fn push_sealed_runs(runs: &mut Vec<RowRun>, rows: &PackedRows, slots: TimeRange, range: TimeRange) {
    for (indexes, stamp) in &rows.stamps {
        for (slot, at) in rows.slots[indexes.clone()]
            .iter()
            .zip(&rows.times[indexes.clone()])
        {
            let (slot, at) = (Timestamp::from_millis(*slot), Timestamp::from_millis(*at));
            if range.contains(at) || slots.contains(slot) {
                RowRun::push(runs, slot, *stamp, range.contains(at));
            }
        }
    }
}
