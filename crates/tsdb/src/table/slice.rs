//! Merges the tables of a group into slices. Readers get scraped and pushed groups in the same way.
use model::{
    DynSort as _, GroupKey, GroupSlice, Labels, RowHeader, SeriesSlice, TimeRange, Timestamp,
};

use super::{
    Column, MergedRows, Table,
    gather::{RowMapping, gather},
    interleaved, merge_rows, sort_rows, union,
};
use crate::{
    db::slots_around,
    row::{DictionaryId, OWN_TIME, Ordinal},
};

/// The rows of a group that belong to a slice.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RowRange {
    /// The rows whose own time is in the range, or the explicit timestamp of one of their samples.
    Times(TimeRange),
    /// The rows whose slot is in the range.
    Slots(TimeRange),
}

impl RowRange {
    /// Returns the slots among which these rows of `group` lie. The samples of a pushed row have its slot as their time.
    pub(crate) fn slots_of(self, group: GroupKey) -> TimeRange {
        match self {
            Self::Times(times) if !group.is_pushed() => slots_around(times),
            Self::Times(range) | Self::Slots(range) => range,
        }
    }

    /// Returns for each of the merged `rows` whether it belongs to the slice.
    fn select(self, rows: &[RowHeader], tables: &[Table], mappings: &[RowMapping]) -> Vec<bool> {
        let range = match self {
            Self::Times(range) => range,
            Self::Slots(range) => return rows.iter().map(|r| range.contains(r.slot)).collect(),
        };
        let mut selected: Vec<bool> = rows.iter().map(|row| range.contains(row.at)).collect();
        for (table, mapping) in tables.iter().zip(mappings) {
            let timed = table.columns.iter().filter(|c| !c.times.is_empty());
            if timed.clone().next().is_none() {
                continue;
            }
            for rows in mapping.unmarked(table.rows.len() as u32, &selected) {
                let found = timed
                    .clone()
                    .flat_map(|column| column.rows_with_times_in(&rows, range));
                found.for_each(|row| mapping.mark(row..row + 1, &mut selected));
            }
        }
        selected
    }
}

/// Merges the tables of a group into its rows in `range` and their series. `labels` returns the labels of a column.
///
/// Returns `None` if there is no row. A scraped row counts also without a series, since it may supersede that of another replica.
pub(crate) fn slice<'a>(
    group: GroupKey,
    tables: Vec<Table>,
    range: RowRange,
    labels: impl FnMut(DictionaryId, Ordinal) -> Option<&'a Labels>,
) -> Option<GroupSlice> {
    if group.is_pushed() {
        return union::slice(group, tables, range.slots_of(group), labels);
    }
    let slice = scraped_slice(group, tables, range, labels);
    (!slice.rows.is_empty()).then_some(slice)
}

/// Like [`slice()`], but for a query, pushed series with different timestamps get a slice each.
/// The result must not be merged with the slices of another replica, so a query gets no slice without a series.
pub(crate) fn slices<'a>(
    group: GroupKey,
    tables: Vec<Table>,
    range: RowRange,
    labels: impl Fn(DictionaryId, Ordinal) -> Option<&'a Labels> + Copy,
) -> Vec<GroupSlice> {
    let is_query = matches!(range, RowRange::Times(_));
    if is_query && group.is_pushed() && interleaved::are_interleaved(&tables) {
        let all = interleaved::by_series(tables, labels);
        return Vec::from_iter(all.filter_map(|tables| slice(group, tables, range, labels)));
    }
    let whole = slice(group, tables, range, labels);
    Vec::from_iter(whole.filter(|slice| !is_query || !slice.series.is_empty()))
}

/// Merges what two replicas have of a group: the better row of each scraped slot, and all pushed samples.
pub fn merge_replicas(a: GroupSlice, b: GroupSlice) -> GroupSlice {
    let group = a.group;
    let mut labels = Vec::new();
    let mut tables = Vec::new();
    for (replica, number) in [a, b]
        .into_iter()
        .zip(0..)
        .filter(|(one, _)| !one.rows.is_empty())
    {
        let table = tables.push_mut(Table {
            dictionary: DictionaryId(number),
            rows: replica.rows,
            ..Table::default()
        });
        for (series, column) in replica.series.into_iter().map(Column::of_series) {
            let ordinal = Ordinal(labels.len() as u32);
            table.columns.push(Column { ordinal, ..column });
            labels.push(series);
        }
    }
    let merged = slice(
        group,
        tables,
        RowRange::Slots(TimeRange::ALL),
        |_, ordinal| labels.get(ordinal.0 as usize),
    );
    merged.unwrap_or(GroupSlice {
        group,
        rows: Vec::new(),
        series: Vec::new(),
    })
}

fn scraped_slice<'a>(
    group: GroupKey,
    mut tables: Vec<Table>,
    range: RowRange,
    mut labels: impl FnMut(DictionaryId, Ordinal) -> Option<&'a Labels>,
) -> GroupSlice {
    // In this order most columns are merged by appending.
    tables.dyn_sort_by_key(|table| table.rows.first().map(|row| row.slot));
    let mut merged = merge_rows(&tables);
    merged.keep(&range.select(&merged.rows, &tables, &merged.mappings));
    let MergedRows { rows, mappings } = merged;
    let mut series = Vec::new();
    match &mut tables[..] {
        // The columns of a table that has all the rows need no merging.
        [table] if table.rows == rows => {
            series.reserve_exact(table.columns.len());
            for column in std::mem::take(&mut table.columns) {
                if let Some(labels) = labels(table.dictionary, column.ordinal) {
                    push_series(&mut series, labels, column, &rows);
                }
            }
        }
        _ => {
            let columns = gather(tables, &mappings, labels);
            series.reserve_exact(columns.len());
            for (labels, column) in columns {
                push_series(&mut series, labels, column, &rows);
            }
        }
    }
    GroupSlice {
        group,
        rows,
        series,
    }
}

/// Appends `column` of `rows` to `all`, unless it has no sample.
#[inline(always)]
fn push_series(
    all: &mut Vec<SeriesSlice>,
    labels: &Labels,
    mut column: Column,
    rows: &[RowHeader],
) {
    if column.rows.as_range().is_none() {
        column = sort_rows(column);
    }
    if column.rows.is_empty() {
        return;
    }
    let sample_time = |(time, row): (i64, u32)| match time {
        OWN_TIME => rows[row as usize].at,
        time => Timestamp::from_millis(time),
    };
    let times = if column.times.contains(&OWN_TIME) {
        (column.times.into_iter().zip(&column.rows).map(sample_time)).collect()
    } else {
        // This reuses the memory, and copies nothing.
        column
            .times
            .into_iter()
            .map(Timestamp::from_millis)
            .collect()
    };
    all.push(SeriesSlice {
        labels: labels.clone(),
        rows: column.rows,
        values: column.values,
        times,
        histograms: column.histograms,
        starts: column.starts,
        omitted: column.omitted,
    });
}
