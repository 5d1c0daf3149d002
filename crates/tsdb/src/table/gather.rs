//! Merges the columns of several tables, series by series.
use std::{collections::BTreeMap, ops::Range};

use foldhash::{HashMap, HashMapExt as _};
use model::{Labels, Presence};

use super::{Column, MergedRows, Table, crop_times};
use crate::row::{DictionaryId, Ordinal};

/// Where the rows of a table are among the merged rows.
#[derive(Clone, Debug)]
pub(super) enum RowMapping {
    Run(RowRun),
    /// The merged row of each row, or `None` if it has none. The list may be shorter than the table, whose further rows have none.
    Listed(Vec<Option<u32>>),
}

impl RowMapping {
    /// Returns the mapping of rows to `merged`, as a run if it is one.
    pub(super) fn of(merged: Vec<Option<u32>>) -> Self {
        RowRun::of(&merged).map_or(Self::Listed(merged), Self::Run)
    }

    /// Returns the mapping of `n` rows that begin at the merged row `first`.
    pub(super) fn consecutive(first: usize, n: usize) -> Self {
        Self::Run(RowRun {
            rows: 0..n as u32,
            merged: first as u32,
        })
    }

    /// Returns the merged row of `row`.
    pub(super) fn get(&self, row: u32) -> Option<u32> {
        match self {
            Self::Run(RowRun { rows, merged }) => {
                rows.contains(&row).then(|| merged + (row - rows.start))
            }
            Self::Listed(merged) => merged.get(row as usize).copied().flatten(),
        }
    }

    /// Sets the entries of `marks` for the merged rows of `rows`.
    pub(super) fn mark(&self, rows: Range<u32>, marks: &mut [bool]) {
        match self {
            Self::Run(run) => marks[run.merged_of(rows)].fill(true),
            Self::Listed(_) => rows
                .filter_map(|row| self.get(row))
                .for_each(|row| marks[row as usize] = true),
        }
    }

    /// Returns the ranges of rows below `n_rows` that map to a merged row which is not set in `marks`.
    pub(super) fn unmarked(&self, n_rows: u32, marks: &[bool]) -> Vec<Range<u32>> {
        let mut runs: Vec<Range<u32>> = Vec::new();
        if let Self::Run(run) = self
            && (marks[run.merged_of(0..n_rows)].iter()).fold(true, |all, mark| all & mark)
        {
            return runs;
        }
        let is_unmarked = |row: &u32| self.get(*row).is_some_and(|row| !marks[row as usize]);
        for row in (0..n_rows).filter(is_unmarked) {
            match runs.last_mut() {
                Some(run) if run.end == row => run.end += 1,
                _ => runs.push(row..row + 1),
            }
        }
        runs
    }

    fn renumber(&mut self, new: impl Fn(u32) -> Option<u32>) {
        let n_rows = match self {
            Self::Run(run) => run.rows.end,
            Self::Listed(merged) => merged.len() as u32,
        };
        *self = Self::of(
            (0..n_rows)
                .map(|row| self.get(row).and_then(&new))
                .collect(),
        );
    }
}

impl MergedRows {
    /// Removes the rows that are not `kept`, and closes the gaps.
    pub(super) fn keep(&mut self, kept: &[bool]) {
        let first = kept.iter().position(|is_kept| *is_kept).unwrap_or(0);
        let end = kept
            .iter()
            .rposition(|is_kept| *is_kept)
            .map_or(0, |last| last + 1);
        if !kept[first..end].contains(&false) {
            return self.keep_range(first..end);
        }
        let mut next = 0;
        let renumber = |is_kept: &bool| {
            next += u32::from(*is_kept);
            is_kept.then(|| next - 1)
        };
        let renumbered: Vec<Option<u32>> = kept.iter().map(renumber).collect();
        for mapping in &mut self.mappings {
            mapping.renumber(|merged| renumbered[merged as usize]);
        }
        let mut kept = kept.iter();
        self.rows.retain(|_| kept.next() == Some(&true));
    }

    /// Removes the rows before and after `kept`.
    pub(super) fn keep_range(&mut self, kept: Range<usize>) {
        self.rows.truncate(kept.end);
        self.rows.drain(..kept.start);
        let (first, end) = (kept.start as u32, kept.end as u32);
        for mapping in &mut self.mappings {
            let RowMapping::Run(RowRun { rows, merged }) = mapping else {
                mapping.renumber(|merged| (first..end).contains(&merged).then(|| merged - first));
                continue;
            };
            let row =
                |bound: u32| rows.start + bound.saturating_sub(*merged).min(rows.len() as u32);
            (*rows, *merged) = (row(first)..row(end), merged.saturating_sub(first));
        }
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
    let mut widths: BTreeMap<DictionaryId, usize> = BTreeMap::new();
    for (table, _) in &parts {
        let width = widths.entry(table.dictionary).or_default();
        *width = table.columns.len().max(*width);
    }
    // Most selections touch one dictionary, where the ordinal alone identifies a series, and many touch only one table.
    let (has_several_dictionaries, has_repeated_dictionary) =
        (widths.len() > 1, widths.len() < parts.len());
    let n_columns = widths.into_values().sum();
    let mut by_ordinal: HashMap<(DictionaryId, Ordinal), Option<usize>> =
        HashMap::with_capacity(if has_repeated_dictionary {
            n_columns
        } else {
            0
        });
    let mut by_labels: HashMap<&Labels, usize> =
        HashMap::with_capacity(if has_several_dictionaries {
            n_columns
        } else {
            0
        });
    // The labels of each series with the number of its timestamps, and the series of each column.
    let mut series: Vec<(&Labels, usize)> = Vec::with_capacity(n_columns);
    let mut indexes = Vec::with_capacity(parts.iter().map(|(table, _)| table.columns.len()).sum());
    for (table, _) in &parts {
        for column in &table.columns {
            let mut find = || {
                let (labels, next) = (labels(table.dictionary, column.ordinal)?, series.len());
                let index = if has_several_dictionaries {
                    *by_labels.entry(labels).or_insert(next)
                } else {
                    next
                };
                series.extend((index == next).then_some((labels, 0)));
                Some(index)
            };
            let index = if has_repeated_dictionary {
                *by_ordinal
                    .entry((table.dictionary, column.ordinal))
                    .or_insert_with(find)
            } else {
                find()
            };
            if let Some(index) = index {
                series[index].1 += column.times.len();
            }
            indexes.push(index);
        }
    }
    join(parts, &series, indexes)
}

/// Appends each column of `parts` to the one of `series` that `indexes` names. Series are numbered by their first column.
fn join<'a>(
    parts: Vec<(Table, &RowMapping)>,
    series: &[(&'a Labels, usize)],
    indexes: Vec<Option<usize>>,
) -> Vec<(&'a Labels, Column)> {
    let mut merged: Vec<(&Labels, Column)> = Vec::with_capacity(series.len());
    let mut indexes = indexes.into_iter();
    for (table, mapping) in parts {
        for (column, index) in table.columns.into_iter().zip(&mut indexes) {
            let Some(index) = index else { continue };
            let (labels, n_times) = series[index];
            let Some((_, target)) = merged.get_mut(index) else {
                merged.push((labels, mapped(column, mapping)));
                continue;
            };
            if !target.times.is_empty() {
                (target.times).reserve_exact(n_times.saturating_sub(target.times.len()));
            }
            append(target, column, mapping);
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
        for column in table.columns {
            let new = || Column::new(column.ordinal);
            append(
                merged.entry(column.ordinal).or_insert_with(new),
                column,
                mapping,
            );
        }
    }
    merged.into_values()
}

/// Returns the samples of `column` that are among the merged rows. Mostly all are, and only the numbers of their rows change.
#[inline]
fn mapped(mut column: Column, mapping: &RowMapping) -> Column {
    if let (RowMapping::Run(run), Some(rows)) = (mapping, column.rows.as_range())
        && let merged = run.merged_of(rows.clone())
        && merged.len() == rows.len()
        && column.is_plain()
    {
        column.rows = Presence::from_range(merged.start as u32..merged.end as u32);
        return column;
    }
    let mut target = Column::new(column.ordinal);
    append(&mut target, column, mapping);
    target
}

/// Appends `part` to `target`.
#[inline]
fn append(target: &mut Column, part: Column, mapping: &RowMapping) {
    match mapping {
        RowMapping::Run(run) if is_appendable(target, &part) => run.append(target, part),
        RowMapping::Listed(_)
            if is_appendable(target, &part)
                && part.times.is_empty()
                && part.omitted.is_empty()
                && part.rows.iter().all(|row| mapping.get(row).is_some()) =>
        {
            target
                .rows
                .extend(part.rows.iter().filter_map(|row| mapping.get(row)));
            target.values.append(part.values, 0..part.rows.len());
        }
        _ => append_mapped(target, &part, mapping),
    }
}

/// Appends the samples of `part` whose rows are among the merged rows.
fn append_mapped(target: &mut Column, part: &Column, mapping: &RowMapping) {
    let samples = part.samples();
    for (i, row) in part.rows.iter().enumerate() {
        if let Some(merged) = mapping.get(row) {
            target.push_sample(merged, &samples, i);
        }
    }
}

/// Returns true if [`RowRun::append`] can append `part` to `target`: it has only floats, and timestamps only if `target` has.
fn is_appendable(target: &Column, part: &Column) -> bool {
    let have_like_times =
        target.rows.is_empty() || part.times.is_empty() == target.times.is_empty();
    have_like_times && part.is_plain() && part.rows.is_ascending()
}

/// A mapping of consecutive rows to consecutive merged rows.
#[derive(Clone, Debug)]
pub(super) struct RowRun {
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

    /// Returns the merged rows of those `rows` that have one.
    fn merged_of(&self, rows: Range<u32>) -> Range<usize> {
        let (from, to) = (self.rows.start.max(rows.start), self.rows.end.min(rows.end));
        let merged = |row: u32| (self.merged + (row - self.rows.start)) as usize;
        if from < to {
            merged(from)..merged(to)
        } else {
            0..0
        }
    }

    /// Appends all samples of `part` at once, leaving its values encoded.
    fn append(&self, target: &mut Column, part: Column) {
        let values = part.rows.count_below(self.rows.start)..part.rows.count_below(self.rows.end);
        if !values.is_empty() {
            for rows in part
                .rows
                .runs()
                .map(|rows| self.merged_of(rows))
                .filter(|rows| !rows.is_empty())
            {
                target.rows.push_run(rows.start as u32..rows.end as u32);
            }
            let shift = |i: u32| i - values.start as u32 + target.values.len() as u32;
            for (i, omitted) in part.omitted {
                if values.contains(&(i as usize)) {
                    target.omitted.push(shift(i), omitted);
                }
            }
            if target.times.is_empty() {
                target.times = crop_times(part.times, values.clone());
            } else if let Some(times) = part.times.get(values.clone()) {
                target.times.extend_from_slice(times);
            }
            target.values.append(part.values, values);
        }
    }
}
