//! Reads the rows that are not flushed yet.
use std::collections::{BTreeMap, BTreeSet};

use model::{GroupKey, RowHeader, TimeRange};

use super::Head;
use crate::{
    db::{
        select::{GroupSelection, ReadView},
        series_labels::SeriesLabels,
    },
    keys::FamilyKind,
    row::PackedRow,
    table::Table,
};

impl Head {
    /// Appends the head of `group`, and the labels of the selected series whose dictionary is in memory.
    pub(in crate::db) fn read_head(
        &self,
        group: GroupKey,
        selection: &GroupSelection,
        view: &ReadView,
        tables: &mut Vec<Table>,
        labels: &mut SeriesLabels,
    ) {
        let Some(group) = self.group(group) else {
            return;
        };
        let group = group.lock();
        for dictionary in &group.dictionaries {
            let ordinals = selection.get(&dictionary.id);
            if let Some(ordinals) = ordinals {
                labels.insert(dictionary, ordinals);
            }
            let rows: Vec<(RowHeader, &PackedRow)> = group
                .rows
                .iter()
                .filter(|row| row.values.dictionary() == dictionary.id)
                .filter(|row| view.includes(dictionary, &row.values))
                .map(|row| (row.header, &row.values))
                .collect();
            if !rows.is_empty() {
                let ordinals = ordinals.into_iter().flatten();
                tables.push(Table::of_rows(dictionary.id, &rows, ordinals));
            }
        }
    }

    /// Appends the head of a pushed group, and the labels of the selected series whose dictionary is in memory.
    pub(in crate::db) fn read_pushed_head(
        &self,
        group: GroupKey,
        selection: &GroupSelection,
        range: TimeRange,
        tables: &mut Vec<Table>,
        labels: &mut SeriesLabels,
    ) {
        let Some(group) = self.pushed_group(group) else {
            return;
        };
        let group = group.lock();
        for page in &group.pages {
            let id = page.dictionary.id;
            if let Some(ordinals) = selection.get(&id) {
                labels.insert(&page.dictionary, ordinals);
                let ordinals = ordinals.iter().filter_map(|o| u16::try_from(o).ok());
                tables.extend(page.head.tables(id, range, ordinals, |_| 0));
            }
        }
    }

    /// Returns the head of `group`.
    pub(in crate::db) fn read_whole_head(&self, group: GroupKey, range: TimeRange) -> Vec<Table> {
        if let Some(group) = self.pushed_group(group) {
            let group = group.lock();
            let tables = group.pages.iter().flat_map(|page| {
                let ordinals = 0..page.dictionary.len() as u16;
                page.head.tables(page.dictionary.id, range, ordinals, |_| 0)
            });
            return tables.collect();
        }
        let Some(group) = self.group(group) else {
            return Vec::new();
        };
        let group = group.lock();
        let mut rows: BTreeMap<_, Vec<(RowHeader, &PackedRow)>> = BTreeMap::new();
        for row in group.rows.iter().filter(|r| range.contains(r.header.slot)) {
            let same_dictionary = rows.entry(row.values.dictionary()).or_default();
            same_dictionary.push((row.header, &row.values));
        }
        let table = |(id, rows): (_, Vec<(RowHeader, &PackedRow)>)| {
            let n_series = group.dictionary(id).map_or(0, |d| d.len());
            Table::of_rows(id, &rows, 0..n_series as u32)
        };
        rows.into_iter().map(table).collect()
    }

    /// Returns the groups that have rows in memory, each with the days of these rows.
    pub(in crate::db) fn parts_in_memory(&self) -> BTreeSet<(GroupKey, i64)> {
        let mut parts = BTreeSet::new();
        for group in self.all_groups() {
            let group = group.lock();
            if let (Some(first), Some(last)) = (group.rows.first(), group.rows.last()) {
                let day = |slot| FamilyKind::Blocks.span_at(slot);
                let days = day(first.header.slot)..=day(last.header.slot);
                parts.extend(days.map(|day| (group.key, day)));
            }
        }
        for group in self.all_pushed_groups() {
            let group = group.lock();
            let days = group.pages.iter().flat_map(|page| page.head.days());
            parts.extend(days.map(|day| (group.key, day)));
        }
        parts
    }
}
