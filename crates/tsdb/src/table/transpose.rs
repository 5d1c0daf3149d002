//! Turns the rows of the head into columns.
use std::{ops::Range, sync::Arc};

use column::Values;
use model::{Presence, RowHeader, Timestamp};

use super::{Column, Table};
use crate::{
    codec::trimmed::Cursor,
    row::{DictionaryId, OWN_TIME, Ordinal, PackedRow},
};

type Rows<'r> = [(RowHeader, &'r PackedRow)];

impl Table {
    /// Transposes `rows` into the columns of `ordinals`, without those that have no sample.
    pub(crate) fn of_rows(
        dictionary: DictionaryId,
        rows: &Rows<'_>,
        ordinals: impl Iterator<Item = u32>,
    ) -> Self {
        let mut table = Self::without_columns(dictionary, rows);
        table.add_columns(rows, 0..rows.len(), ordinals);
        table
    }

    /// Returns a table with the headers of `rows`.
    pub(crate) fn without_columns(dictionary: DictionaryId, rows: &Rows<'_>) -> Self {
        Self {
            dictionary,
            position: i64::MAX,
            is_sealed: false,
            rows: rows.iter().map(|(header, _)| *header).collect(),
            columns: Vec::new(),
        }
    }

    /// Adds the columns of those `ordinals` that have samples in a `part` of the table's `rows`, with only these samples.
    pub(crate) fn add_columns(
        &mut self,
        rows: &Rows<'_>,
        part: Range<usize>,
        ordinals: impl Iterator<Item = u32>,
    ) {
        let (first, rows) = (part.start as u32, &rows[part]);
        let mut ordinals = ordinals.peekable();
        if let Some(ordinal) = ordinals.peek() {
            // Each row has memory of its own, and a loop that does nothing else waits for all of them at once.
            let loaded = rows.iter().map(|(_, row)| row.prefetch(*ordinal as usize));
            std::hint::black_box(loaded.sum::<usize>());
        }
        let mut cursors: Vec<Cursor<'_>> = rows.iter().map(|(_, row)| row.cursor()).collect();
        let has_times = rows.iter().any(|(_, row)| row.has_times());
        let has_extras = rows.iter().any(|(_, row)| row.extras().is_some());
        self.columns.reserve(ordinals.size_hint().0);
        for ordinal in ordinals {
            let (index, mut values) = (ordinal as usize, Values::with_capacity(rows.len()));
            for cursor in &mut cursors {
                if let Some(value) = cursor.get(index) {
                    values.push(value);
                }
            }
            if values.is_empty() {
                continue;
            }
            let is_full = values.len() == rows.len();
            let present = || {
                (first..)
                    .zip(rows)
                    .filter(|(_, (_, row))| is_full || row.has(index))
            };
            let mut column = Column {
                rows: if is_full {
                    Presence::from_range(first..first + rows.len() as u32)
                } else {
                    present().map(|(row, _)| row).collect()
                },
                values,
                ..Column::new(Ordinal(ordinal))
            };
            let times = || present().map(|(_, (_, row))| row.explicit_time(index));
            if has_times && times().any(|time| time.is_some()) {
                column.times.reserve_exact(column.rows.len());
                column
                    .times
                    .extend(times().map(|time| time.map_or(OWN_TIME, Timestamp::as_millis)));
            }
            if has_extras {
                column.add_extras(present().map(|(_, (_, row))| *row));
            }
            self.columns.push(column);
        }
    }
}

impl Column {
    /// Adds the histograms and start timestamps from the row of each sample.
    fn add_extras<'r>(&mut self, rows: impl Iterator<Item = &'r PackedRow>) {
        let index = self.ordinal.0 as usize;
        for (sample, extras) in (0..)
            .zip(rows)
            .filter_map(|(sample, row)| Some((sample, row.extras()?)))
        {
            if let Some(histogram) = extras.histograms.get(index) {
                self.histograms.push(sample, Arc::clone(histogram));
            }
            if let Some(start) = extras.starts.get(index) {
                self.starts.push(sample, *start);
            }
        }
    }
}
