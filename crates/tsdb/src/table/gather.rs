//! Merges the columns of several tables, series by series.
use std::{collections::BTreeMap, ops::Range};

use foldhash::{HashMap, HashMapExt as _};
use model::Labels;

use super::{Column, Table};
use crate::row::{DictionaryId, Ordinal};

/// For each row of a table, its index among the merged rows, or `None` if it is not among them.
pub(super) type RowMapping = Vec<Option<u32>>;

/// Removes the merged rows that are not `kept` from the mappings and closes the gaps.
pub(super) fn keep_rows(kept: &[bool], mappings: &mut [RowMapping]) {
    let mut next = 0;
    let renumbered: RowMapping = (kept.iter())
        .map(|kept| {
            next += u32::from(*kept);
            kept.then(|| next - 1)
        })
        .collect();
    for merged in mappings.iter_mut().flatten() {
        *merged = merged.and_then(|merged| renumbered[merged as usize]);
    }
}

/// Merges the columns of each series, table after table. `labels` returns the labels of a column.
pub(super) fn gather<'a>(
    tables: Vec<Table>,
    mappings: &[RowMapping],
    mut labels: impl FnMut(DictionaryId, Ordinal) -> Option<&'a Labels>,
) -> Vec<(&'a Labels, Column)> {
    let has_columns = |(table, _): &(Table, &RowMapping)| !table.columns.is_empty();
    let parts = tables.into_iter().zip(mappings).filter(has_columns);
    let parts: Vec<(Table, &RowMapping)> = parts.collect();
    // Most selections touch one dictionary, where the ordinal alone identifies a series.
    let has_several_dictionaries = parts
        .windows(2)
        .any(|p| p[0].0.dictionary != p[1].0.dictionary);
    let n_columns = parts.first().map_or(0, |(table, _)| table.columns.len());
    let mut merged: Vec<(&Labels, Column)> = Vec::with_capacity(n_columns);
    let mut by_ordinal: HashMap<(DictionaryId, Ordinal), Option<usize>> =
        HashMap::with_capacity(n_columns);
    let mut by_labels: HashMap<&Labels, usize> = HashMap::default();
    for (table, mapping) in parts {
        let run = RowRun::of(mapping);
        for column in table.columns {
            let index =
                *(by_ordinal.entry((table.dictionary, column.ordinal))).or_insert_with(|| {
                    let labels = labels(table.dictionary, column.ordinal)?;
                    let mut add = || {
                        merged.push((labels, Column::new(column.ordinal)));
                        merged.len() - 1
                    };
                    Some(if has_several_dictionaries {
                        *by_labels.entry(labels).or_insert_with(add)
                    } else {
                        add()
                    })
                });
            if let Some(index) = index {
                append(&mut merged[index].1, column, mapping, run.as_ref());
            }
        }
    }
    merged
}

/// Merges the columns of tables with the same dictionary, by ordinal.
pub(super) fn concat_columns(
    tables: Vec<Table>,
    mappings: &[RowMapping],
) -> impl Iterator<Item = Column> {
    let mut merged = BTreeMap::new();
    for (table, mapping) in tables.into_iter().zip(mappings) {
        let run = RowRun::of(mapping);
        for column in table.columns {
            let new = || Column::new(column.ordinal);
            append(
                merged.entry(column.ordinal).or_insert_with(new),
                column,
                mapping,
                run.as_ref(),
            );
        }
    }
    merged.into_values()
}

/// Appends `part` to `target`. `run` is the `mapping` of its rows, if that is a run.
#[inline]
fn append(target: &mut Column, part: Column, mapping: &[Option<u32>], run: Option<&RowRun>) {
    match run.filter(|_| is_appendable(target, &part)) {
        Some(run) => run.append(target, part),
        None => append_mapped(target, &part, mapping),
    }
}

/// Appends the samples of `part` whose rows are among the merged rows.
fn append_mapped(target: &mut Column, part: &Column, mapping: &[Option<u32>]) {
    let samples = part.samples();
    for (i, row) in part.rows.iter().enumerate() {
        if let Some(merged) = mapping[row as usize] {
            target.push_sample(merged, &samples, i);
        }
    }
}

/// Returns true if [`RowRun::append`] can append `part` to `target`: it has no gaps and only floats without timestamps.
fn is_appendable(target: &Column, part: &Column) -> bool {
    let is_simple = part.is_plain() && part.times.is_empty() && target.times.is_empty();
    is_simple && part.rows.as_range().is_some()
}

/// A mapping of consecutive rows to consecutive merged rows.
struct RowRun {
    /// The rows of the table; all others are not among the merged rows.
    rows: Range<u32>,
    /// The merged row of the first of them.
    merged: u32,
}

impl RowRun {
    /// Returns `mapping` as a run, if it is one.
    fn of(mapping: &[Option<u32>]) -> Option<Self> {
        let first = mapping.iter().position(Option::is_some)?;
        let end = mapping.iter().rposition(Option::is_some)? + 1;
        let merged = mapping[first]?;
        let mut expected = (merged..).zip(&mapping[first..end]);
        expected
            .all(|(next, merged)| *merged == Some(next))
            .then_some(Self {
                rows: first as u32..end as u32,
                merged,
            })
    }

    /// Appends all samples of `part` at once, leaving its values encoded.
    fn append(&self, target: &mut Column, part: Column) {
        let present = part.rows.as_range().unwrap_or_default();
        let first = present.start;
        let (from, to) = (self.rows.start.max(first), self.rows.end.min(present.end));
        if from < to {
            let merged = self.merged + (from - self.rows.start);
            target.rows.push_run(merged..merged + (to - from));
            let values = (from - first) as usize..(to - first) as usize;
            target.values.append(part.values, values);
        }
    }
}
