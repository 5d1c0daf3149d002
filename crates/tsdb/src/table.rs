//! Tables: rows and columns of one dictionary. The head, segments and blocks are read as tables, which are then merged.
mod gather;
pub(crate) mod interleaved;
mod slice;
pub(crate) mod timelines;
mod transpose;
pub(crate) mod union;

use std::{borrow::Cow, ops::Range, sync::Arc};

use column::Values;
use model::{
    GroupKey, Histogram, Labels, Presence, RowHeader, SeriesSlice, SparseColumn, TimeRange,
    Timestamp,
};

use crate::row::{DictionaryId, OWN_TIME, Ordinal};
use gather::{RowMapping, concat_columns};
pub use slice::merge_replicas;
pub(crate) use slice::{RowRange, slice, slices};

/// Some rows of a group and some of their columns.
#[derive(Clone, Debug, Default)]
pub(crate) struct Table {
    pub(crate) dictionary: DictionaryId,
    /// Orders the tables of a pushed group and dictionary: samples of a lower position were pushed first.
    pub(crate) position: i64,
    /// Whether the table is from a volume. It then precedes all others, which are its sources or came later.
    pub(crate) is_sealed: bool,
    /// Ascending by slot.
    pub(crate) rows: Vec<RowHeader>,
    pub(crate) columns: Vec<Column>,
}

/// The samples of a column, with decoded values.
pub(crate) struct Samples<'c> {
    pub(crate) values: Cow<'c, [f64]>,
    column: &'c Column,
}

/// One series of a [`Table`].
#[derive(Clone, Debug, Default)]
pub(crate) struct Column {
    pub(crate) ordinal: Ordinal,
    /// The rows in which the series is present.
    pub(crate) rows: Presence,
    /// One value for each of `rows`. The value of a histogram is its sum.
    pub(crate) values: Values,
    /// Empty, or one entry for each of `rows`: an explicit timestamp or [`OWN_TIME`].
    pub(crate) times: Vec<i64>,
    /// The histograms, by their index in `values`.
    pub(crate) histograms: SparseColumn<Arc<Histogram>>,
    /// The start timestamps that are known, by their index in `values`.
    pub(crate) starts: SparseColumn<Timestamp>,
    /// The samples that were left out, by the index of the sample before them.
    pub(crate) omitted: SparseColumn<model::Omitted>,
}

impl Column {
    pub(crate) fn new(ordinal: Ordinal) -> Self {
        Self {
            ordinal,
            ..Self::default()
        }
    }

    /// Returns a series as a column without an ordinal.
    pub(crate) fn of_series(series: SeriesSlice) -> (Labels, Self) {
        let column = Self {
            ordinal: Ordinal::default(),
            rows: series.rows,
            values: series.values,
            times: series.times.iter().map(|at| at.as_millis()).collect(),
            histograms: series.histograms,
            starts: series.starts,
            omitted: series.omitted,
        };
        (series.labels, column)
    }

    /// Appends a sample. `row` must be greater than the rows before it.
    #[inline]
    pub(crate) fn push(&mut self, row: u32, value: f64, time: i64) {
        if time != OWN_TIME && self.times.is_empty() {
            self.times.resize(self.values.len(), OWN_TIME);
        }
        if time != OWN_TIME || !self.times.is_empty() {
            self.times.push(time);
        }
        self.rows.push(row);
        self.values.push(value);
    }

    /// Returns the samples with decoded values.
    pub(crate) fn samples(&self) -> Samples<'_> {
        Samples {
            values: self.values.to_numbers(),
            column: self,
        }
    }

    /// Appends the sample `i` of `part` as the sample of `row`.
    pub(crate) fn push_sample(&mut self, row: u32, part: &Samples<'_>, i: usize) {
        let index = self.values.len() as u32;
        let Samples { values, column } = part;
        self.push(row, values[i], column.time(i));
        if let Some(omitted) = column.omitted.get(i) {
            self.omitted.push(index, *omitted);
        }
        if !column.is_plain() {
            if let Some(histogram) = column.histograms.get(i) {
                self.histograms.push(index, Arc::clone(histogram));
            }
            if let Some(start) = column.starts.get(i) {
                self.starts.push(index, *start);
            }
        }
    }

    /// Returns true if all samples are floats without start timestamps.
    pub(crate) fn is_plain(&self) -> bool {
        self.histograms.is_empty() && self.starts.is_empty()
    }

    /// Keeps the samples for which `is_kept` returns true. Its arguments are the row and the value.
    pub(crate) fn retain(&mut self, is_kept: impl Fn(u32, f64) -> bool) {
        let samples = self.samples();
        let mut all = self.rows.iter().zip(&*samples.values);
        if all.all(|(row, value)| is_kept(row, *value)) {
            return;
        }
        let mut kept = Self::new(self.ordinal);
        for (i, row) in self.rows.iter().enumerate() {
            if is_kept(row, samples.values[i]) {
                kept.push_sample(row, &samples, i);
            }
        }
        *self = kept;
    }

    /// Keeps the samples in the rows `kept`.
    fn crop(&mut self, kept: Range<u32>) {
        let bounds = [self.rows.get(0), self.rows.last()];
        if bounds.iter().flatten().all(|row| kept.contains(row)) {
            return;
        }
        if !self.is_plain() || !self.omitted.is_empty() {
            return self.retain(|row, _| kept.contains(&row));
        }
        let part = self.rows.count_below(kept.start)..self.rows.count_below(kept.end);
        self.rows = self.rows.slice(part.clone());
        self.times = crop_times(std::mem::take(&mut self.times), part.clone());
        let values = std::mem::take(&mut self.values);
        self.values.append(values, part);
    }

    /// Replaces the sample `i` by [`model::DELETED_NAN`].
    pub(crate) fn delete(&mut self, i: usize) {
        self.values.numbers_mut()[i] = model::DELETED_NAN;
        self.histograms.remove(i);
        self.starts.remove(i);
    }

    /// Returns true if all samples of the column are deleted.
    pub(crate) fn is_deleted(&self) -> bool {
        let values = &self.values;
        let are_deleted = |numbers: &[f64]| numbers.iter().copied().all(model::is_deleted_nan);
        // The first two checks rule out nearly all columns without decoding them.
        are_deleted(values.tail()) && !values.are_finite() && are_deleted(&values.to_numbers())
    }

    /// Returns a column without samples that has room for `n`.
    pub(crate) fn with_capacity(ordinal: Ordinal, n: usize) -> Self {
        Self {
            ordinal,
            values: Values::with_capacity(n),
            ..Self::default()
        }
    }

    /// Returns the indexes of the samples that are followed by omitted ones.
    pub(crate) fn gaps(&self) -> impl Iterator<Item = u32> {
        self.omitted.iter().map(|(i, _)| i)
    }

    /// Iterates over those of `rows` whose sample has an explicit timestamp in `range`.
    fn rows_with_times_in(&self, rows: &Range<u32>, range: TimeRange) -> impl Iterator<Item = u32> {
        let part = self.rows.count_below(rows.start)..self.rows.count_below(rows.end);
        let times = self.times.get(part.clone()).unwrap_or_default();
        let is_in =
            move |time: i64| time != OWN_TIME && range.contains(Timestamp::from_millis(time));
        let found = part.zip(times).filter(move |(_, time)| is_in(**time));
        found.filter_map(|(i, _)| self.rows.get(i))
    }

    /// Returns the explicit timestamp of the sample `i`, or [`OWN_TIME`].
    fn time(&self, i: usize) -> i64 {
        self.times.get(i).copied().unwrap_or(OWN_TIME)
    }
}

/// Returns a `part` of the times of a column, or none if that has no explicit timestamp.
#[inline]
fn crop_times(mut times: Vec<i64>, part: Range<usize>) -> Vec<i64> {
    match times.get(part.clone()) {
        Some(all) if all.len() == times.len() => times,
        Some(kept) if kept.iter().any(|time| *time != OWN_TIME) => {
            // A long part keeps its memory, into which the samples of later blocks are appended.
            if 2 * kept.len() < times.len() {
                return kept.to_vec();
            }
            times.truncate(part.end);
            times.drain(..part.start);
            times
        }
        _ => Vec::new(),
    }
}

impl Table {
    /// Returns a key that is lower for the table whose data was stored first.
    fn age(&self) -> (bool, DictionaryId) {
        (!self.is_sealed, self.dictionary)
    }

    /// Returns the table of `rows`, which are the rows from `first` on of the block that `columns` are from.
    pub(crate) fn cropped(rows: Vec<RowHeader>, first: u32, mut columns: Vec<Column>) -> Self {
        let kept = first..first + rows.len() as u32;
        for column in &mut columns {
            column.crop(kept.clone());
            if first > 0 {
                let mut rows = Presence::new();
                for run in column.rows.runs() {
                    rows.push_run(run.start - first..run.end - first);
                }
                column.rows = rows;
            }
        }
        columns.retain(|column| !column.rows.is_empty());
        Self {
            rows,
            columns,
            ..Self::default()
        }
    }
}

/// The rows of several tables as one list.
struct MergedRows {
    /// Ascending by slot, one for each slot.
    rows: Vec<RowHeader>,
    /// The mapping of each table.
    mappings: Vec<RowMapping>,
}

impl MergedRows {
    /// Returns the rows of `tables` one after the other, if that sorts them.
    fn of_disjoint(tables: &[Table]) -> Option<Self> {
        let bounds = |t: &Table| Some((t.rows.first()?.slot, t.rows.last()?.slot));
        let bounds = tables.iter().filter_map(bounds);
        if !bounds.is_sorted_by(|a, b| a.1 < b.0) {
            return None;
        }
        let mut rows = Vec::with_capacity(tables.iter().map(|table| table.rows.len()).sum());
        let mapping = |table: &Table| {
            rows.extend_from_slice(&table.rows);
            RowMapping::consecutive(rows.len() - table.rows.len(), table.rows.len())
        };
        let mappings = tables.iter().map(mapping).collect();
        Some(Self { rows, mappings })
    }
}

/// Merges the rows of `tables`. The best row of each slot wins as a whole.
fn merge_rows(tables: &[Table]) -> MergedRows {
    if let Some(merged) = MergedRows::of_disjoint(tables) {
        return merged;
    }
    let mut all: Vec<(RowHeader, usize, usize)> = Vec::new();
    for (t, table) in tables.iter().enumerate() {
        all.extend(table.rows.iter().enumerate().map(|(r, head)| (*head, t, r)));
    }
    all.sort_by_key(|(head, ..)| head.slot);
    let mut mappings: Vec<_> = tables.iter().map(|t| vec![None; t.rows.len()]).collect();
    let mut rows = Vec::with_capacity(all.len());
    for same_slot in all.chunk_by(|a, b| a.0.slot == b.0.slot) {
        let best = same_slot.iter().reduce(|best, row| {
            let (a, b) = (&best.0.stamp, &row.0.stamp);
            // The same row is in two tables while it is being flushed, and if it was sent again after its group was
            // evicted. The first copy has the older dictionary.
            let is_older = || tables[row.1].age() < tables[best.1].age();
            if b.supersedes(a) || (!a.supersedes(b) && is_older()) {
                row
            } else {
                best
            }
        });
        let (head, t, r) = best.expect("a chunk is never empty");
        mappings[*t][*r] = Some(rows.len() as u32);
        rows.push(*head);
    }
    let mappings = mappings.into_iter().map(RowMapping::of).collect();
    MergedRows { rows, mappings }
}

/// Merges tables of one dictionary of `group` into one.
pub(crate) fn concat(group: GroupKey, mut tables: Vec<Table>) -> Table {
    let (merged, in_order): (_, fn(Column) -> Column) = if group.is_pushed() {
        (union::merge_rows(&mut tables), union::first_of_each_row)
    } else {
        (merge_rows(&tables), sort_rows)
    };
    let Some(first) = tables.first() else {
        return Table::default();
    };
    Table {
        dictionary: first.dictionary,
        position: first.position,
        is_sealed: false,
        rows: merged.rows,
        columns: concat_columns(tables, &merged.mappings)
            .map(in_order)
            .filter(|column| !column.rows.is_empty())
            .collect(),
    }
}

/// Sorts the samples of `column` by row; the order of samples of the same row stays. Most columns are sorted already.
fn sort_rows(column: Column) -> Column {
    if column.rows.is_ascending() {
        return column;
    }
    if let Some(sorted) = sort_runs(&column) {
        return sorted;
    }
    let mut order: Vec<(u32, usize)> = column.rows.iter().zip(0..).collect();
    order.sort_by_key(|(row, _)| *row);
    let mut sorted = Column::new(column.ordinal);
    let samples = column.samples();
    for (row, i) in order {
        sorted.push_sample(row, &samples, i);
    }
    sorted
}

/// Sorts a column of floats by moving whole runs of rows, as after the repair of a hole. Returns `None` if a row has several samples.
fn sort_runs(column: &Column) -> Option<Column> {
    let (rows, mut runs, mut next) = (column.rows.to_list(), Vec::new(), 0);
    for run in rows.chunk_by(|a, b| a + 1 == *b) {
        runs.push(next..next + run.len());
        next += run.len();
    }
    runs.sort_by_key(|run| rows[run.start]);
    if !column.is_plain() || !runs.is_sorted_by(|a, b| rows[a.end - 1] < rows[b.start]) {
        return None;
    }
    let (values, omitted) = (
        column.values.to_numbers(),
        Vec::from_iter(column.omitted.iter()),
    );
    let (mut sorted, mut numbers) = (
        Column::new(column.ordinal),
        Vec::with_capacity(values.len()),
    );
    for run in runs {
        let n_before = |index: usize| omitted.partition_point(|(i, _)| (*i as usize) < index);
        for (i, entry) in &omitted[n_before(run.start)..n_before(run.end)] {
            sorted
                .omitted
                .push(i - run.start as u32 + numbers.len() as u32, **entry);
        }
        sorted.rows.push_run(rows[run.start]..rows[run.end - 1] + 1);
        sorted
            .times
            .extend_from_slice(column.times.get(run.clone()).unwrap_or_default());
        numbers.extend_from_slice(&values[run]);
    }
    Some(Column {
        values: numbers.into(),
        ..sorted
    })
}
