//! Merges the tables of a pushed group: of several samples of one series and time, the first that was pushed wins.
use model::{
    DynSort as _, GroupKey, GroupSlice, Labels, RowHeader, SeriesSlice, TimeRange, Timestamp,
};

use super::{
    Column, MergedRows, Table,
    gather::{RowMapping, gather},
    sort_rows,
};
use crate::{
    keys::FamilyKind,
    row::{DictionaryId, Ordinal},
};

/// Sorts `tables` by the order in which their samples were pushed, and merges their rows.
///
/// Removes deleted samples: unlike in a scraped group, absence from a row has no meaning that they would have to
/// preserve.
pub(super) fn merge_rows(tables: &mut [Table]) -> MergedRows {
    let columns = tables.iter_mut().flat_map(|table| &mut table.columns);
    columns.for_each(remove_deleted);
    let first_slot = |table: &Table| table.rows.first().map(|row| row.slot);
    let mut by_time: Vec<&Table> = tables.iter().filter(|t| !t.rows.is_empty()).collect();
    by_time.dyn_sort_by_key(|table| first_slot(table));
    if by_time.is_sorted_by(|a, b| a.rows.last().map(|row| row.slot) < first_slot(b)) {
        tables.dyn_sort_by_key(first_slot);
        return MergedRows::of_disjoint(tables).expect("the tables follow each other");
    }
    // Blocks of different periods, and those that were flushed together, have no sample in common. Sorting them by time makes most
    // columns ascending. The head may have samples of any period.
    tables.dyn_sort_by_key(|table| {
        let first = first_slot(table);
        let period = first.map(|slot| FamilyKind::Segments.span_at(slot));
        let is_head = table.position == i64::MAX;
        // Volumes have no sample in common, either.
        let dictionary = (!table.is_sealed).then_some(table.dictionary);
        (dictionary, is_head, period, table.position, first)
    });
    let mut places: Vec<(Timestamp, u32, u32)> =
        Vec::with_capacity(tables.iter().map(|t| t.rows.len()).sum());
    for (table, t) in tables.iter().zip(0..) {
        places.extend(table.rows.iter().zip(0..).map(|(row, r)| (row.slot, t, r)));
    }
    // The sort is stable, so the first header of each slot stays.
    places.sort_by_key(|(slot, ..)| *slot);
    let mut mappings: Vec<_> = tables.iter().map(|t| vec![None; t.rows.len()]).collect();
    let mut rows: Vec<RowHeader> = Vec::new();
    for (slot, t, r) in places {
        if rows.last().is_none_or(|last| last.slot != slot) {
            rows.push(tables[t as usize].rows[r as usize]);
        }
        mappings[t as usize][r as usize] = Some(rows.len() as u32 - 1);
    }
    let mappings = mappings.into_iter().map(RowMapping::of).collect();
    MergedRows { rows, mappings }
}

fn remove_deleted(column: &mut Column) {
    if !column.values.are_finite() {
        column.retain(|_, value| !model::is_deleted_nan(value));
    }
}

/// Sorts the samples of `column` by row and keeps the first of each row.
pub(super) fn first_of_each_row(column: Column) -> Column {
    let column = sort_rows(column);
    if column.rows.is_ascending() {
        return column;
    }
    let mut first = Column::new(column.ordinal);
    let samples = column.samples();
    for (i, row) in column.rows.iter().enumerate() {
        if first.rows.last() != Some(row) {
            first.push_sample(row, &samples, i);
        }
    }
    first
}

/// Merges the tables of a pushed group into its series in `range` and the rows that have a sample of any of them.
///
/// `labels` returns the labels of a column. Returns `None` if there is no such row.
pub(crate) fn slice<'a>(
    group: GroupKey,
    mut tables: Vec<Table>,
    range: TimeRange,
    labels: impl FnMut(DictionaryId, Ordinal) -> Option<&'a Labels>,
) -> Option<GroupSlice> {
    let mut merged = merge_rows(&mut tables);
    let first = merged.rows.partition_point(|row| row.at < range.start());
    merged.keep_range(first..merged.rows.partition_point(|row| row.at <= range.end()));
    let used = used_rows(merged.rows.len(), &tables, &merged.mappings);
    if !used.iter().fold(true, |all, is_used| all & is_used) {
        merged.keep(&used);
    }
    let MergedRows { rows, mappings } = merged;
    let series = |(labels, column): (&Labels, Column)| {
        let column = first_of_each_row(column);
        (!column.rows.is_empty()).then(|| SeriesSlice {
            labels: labels.clone(),
            rows: column.rows,
            values: column.values,
            times: Vec::new(),
            histograms: column.histograms,
            starts: column.starts,
            omitted: column.omitted,
        })
    };
    let columns = gather(tables, &mappings, labels);
    let series: Vec<SeriesSlice> = columns.into_iter().filter_map(series).collect();
    (!series.is_empty()).then_some(GroupSlice {
        group,
        rows,
        series,
    })
}

/// Returns for each merged row whether it has a sample.
fn used_rows(n_rows: usize, tables: &[Table], mappings: &[RowMapping]) -> Vec<bool> {
    let mut used = vec![false; n_rows];
    for (table, mapping) in tables.iter().zip(mappings) {
        for alike in table.columns.chunk_by(|a, b| a.rows == b.rows) {
            alike[0]
                .rows
                .runs()
                .for_each(|rows| mapping.mark(rows, &mut used));
            if alike[0].rows.len() == table.rows.len() {
                break;
            }
        }
    }
    used
}

#[cfg(test)]
mod tests {
    use model::{NodeId, Outcome, Presence, Stamp, Timestamp};

    use super::*;
    use crate::row::OWN_TIME;

    /// A table with rows at `times`; `columns` are the ordinal and the samples of each column.
    fn table(
        dictionary: u32,
        position: i64,
        times: &[i64],
        columns: &[(u32, &[(u32, f64)])],
    ) -> Table {
        let row = |at: &i64| RowHeader {
            slot: Timestamp::from_millis(*at),
            at: Timestamp::from_millis(*at),
            stamp: Stamp {
                outcome: Outcome::Success,
                epoch: position as u64,
                rank: 0,
                node: NodeId(1),
                timestamps: model::TimestampRules::NONE,
            },
        };
        let column = |(ordinal, samples): &(u32, &[(u32, f64)])| {
            let mut column = Column::new(Ordinal(*ordinal));
            for (row, value) in *samples {
                column.push(*row, *value, OWN_TIME);
            }
            column
        };
        Table {
            is_sealed: false,
            dictionary: DictionaryId(dictionary),
            position,
            rows: times.iter().map(row).collect(),
            columns: columns.iter().map(column).collect(),
        }
    }

    #[test]
    fn the_first_value_of_a_series_and_time_wins() {
        let later = table(
            1,
            2,
            &[5, 10],
            &[(0, &[(0, 1.0), (1, 2.0)]), (1, &[(1, 3.0)])],
        );
        let first = table(1, 1, &[10, 20], &[(0, &[(0, 4.0), (1, 5.0)])]);
        let group = GroupKey::for_pushed(&Labels::default());
        let whole = crate::table::concat(group, vec![later.clone(), first.clone()]);
        let times: Vec<i64> = whole.rows.iter().map(|r| r.slot.as_millis()).collect();
        assert_eq!(times, [5, 10, 20]);
        assert_eq!(whole.rows[1].stamp.epoch, 1);
        let columns = whole
            .columns
            .iter()
            .map(|c| (c.rows.clone(), c.values.tail()));
        let expected: [(Presence, &[f64]); 2] = [
            (Presence::from_range(0..3), &[1.0, 4.0, 5.0]),
            (Presence::from_range(1..2), &[3.0]),
        ];
        assert!(columns.eq(expected));

        // A series moved to another page; rows without a selected series are skipped.
        let moved = table(2, 0, &[10, 30], &[(7, &[(0, 9.0), (1, 6.0)])]);
        let name = Labels::from_pairs([("__name__", "a")]);
        let labels = |number: DictionaryId, ordinal: Ordinal| {
            matches!((number.0, ordinal.0), (1, 0) | (2, 7)).then_some(&name)
        };
        let range = TimeRange::new(Timestamp::from_millis(6), Timestamp::from_millis(30));
        let found = slice(
            GroupKey(1),
            vec![moved, later, first],
            range.unwrap(),
            labels,
        )
        .unwrap();
        let times: Vec<i64> = found.rows.iter().map(|r| r.slot.as_millis()).collect();
        assert_eq!(times, [10, 20, 30]);
        assert_eq!(found.series[0].values.tail(), [4.0, 5.0, 6.0]);
    }
}
