//! Takes the tables of many timelines apart for a query. Their union would have to sort about a row for each sample.
use std::collections::BTreeMap;

use foldhash::HashMap;
use model::{Labels, Presence, Timestamp};

use super::{Column, Table};
use crate::row::{DictionaryId, Ordinal};

/// Fewer rows, and those of fewer timelines, are quickly united.
const MIN_ROWS: usize = if cfg!(test) { 16 } else { 2048 };
const MIN_TIMELINES: usize = 4;
/// With more samples in each row, sharing the rows saves more than their union costs.
const MAX_SAMPLES_PER_ROW: usize = 4;

/// Returns true if most of the series in `tables` have times of their own.
pub(crate) fn are_interleaved(tables: &[Table]) -> bool {
    if tables.iter().map(|table| table.rows.len()).sum::<usize>() < MIN_ROWS {
        return false;
    }
    let longest_column = |table: &&Table| table.columns.first().map(|column| column.rows.len());
    let Some(probe) = tables
        .iter()
        .max_by_key(longest_column)
        .and_then(|table| table.rows.get(table.rows.len() / 2))
    else {
        return false;
    };
    let (mut next_times, mut n_series) = (Vec::<Timestamp>::new(), 0);
    for table in tables {
        let next = table.rows.partition_point(|row| row.slot < probe.slot);
        if (1..table.rows.len()).contains(&next) {
            next_times.push(table.rows[next].slot);
            n_series += table.columns.len();
        }
    }
    next_times.sort_unstable();
    next_times.dedup();
    next_times.len() >= MIN_TIMELINES && n_series <= MAX_SAMPLES_PER_ROW * next_times.len()
}

/// Returns the tables of each series, which have only its rows, in the order of the labels. `labels` returns the labels of a column.
pub(super) fn by_series<'a>(
    tables: Vec<Table>,
    labels: impl Fn(DictionaryId, Ordinal) -> Option<&'a Labels>,
) -> impl Iterator<Item = Vec<Table>> {
    // The series of a single dictionary may have been reduced to equal labels.
    let has_one_dictionary = tables
        .windows(2)
        .all(|pair| pair[0].dictionary == pair[1].dictionary);
    // Both maps give the index of a series in `all`. The slower look-up by labels is needed only once for each ordinal.
    let mut by_labels: BTreeMap<(&Labels, Option<u32>), usize> = BTreeMap::new();
    let mut by_ordinal: HashMap<(DictionaryId, Ordinal), Option<usize>> = HashMap::default();
    let mut all: Vec<Vec<Table>> = Vec::new();
    for mut table in tables {
        while let Some(column) = table.columns.pop() {
            let find = || {
                let labels = labels(table.dictionary, column.ordinal)?;
                let key = (labels, has_one_dictionary.then_some(column.ordinal.0));
                let index = *by_labels.entry(key).or_insert(all.len());
                all.resize_with(by_labels.len(), Vec::new);
                Some(index)
            };
            let known = by_ordinal.entry((table.dictionary, column.ordinal));
            let Some(index) = *known.or_insert_with(find) else {
                continue;
            };
            let rows = if table.columns.is_empty() && column.rows.len() == table.rows.len() {
                std::mem::take(&mut table.rows)
            } else {
                column
                    .rows
                    .iter()
                    .map(|row| table.rows[row as usize])
                    .collect()
            };
            let columns = vec![Column {
                rows: Presence::from_range(0..rows.len() as u32),
                ..column
            }];
            all[index].push(Table {
                rows,
                columns,
                ..table
            });
        }
    }
    by_labels
        .into_values()
        .map(move |index| std::mem::take(&mut all[index]))
}
