//! Reads the rows that are not flushed yet.
//!
//! The last row stands alone only if nothing older can matter: its sample follows all earlier ones, no stored block reaches its
//! time, and no other replica is merged with it.
use std::collections::{BTreeMap, BTreeSet};

use model::{GroupKey, Millis, RowHeader, TimeRange, Timestamp};
use roaring::RoaringBitmap;

use super::select::{GroupSelection, ReadView};
use crate::{
    db::state::{families::slots_around, head::Head},
    dictionary::Dictionary,
    group::HeadRow,
    keys::FamilyKind,
    row::PackedRow,
    table::Table,
};

/// The row of the head from which some series were read, without their older samples.
pub(crate) struct LastRow {
    /// Stored data from this time on may supersede the row, or hide its samples.
    pub(crate) since: Timestamp,
    /// The selected series whose latest sample may be in another row.
    pub(crate) others: GroupSelection,
}

/// Returns the last of `rows` up to the time `at`, and the times up to `at` that follow all samples and markers of earlier rows.
fn last_row(rows: &[HeadRow], at: Timestamp) -> Option<(&HeadRow, TimeRange)> {
    let index = rows.iter().rposition(|row| row.header.at <= at)?;
    let earlier = rows[..index].iter().map(|row| times_of(row).end());
    let first = earlier
        .max()
        .map_or(Timestamp::MIN, |newest| newest + Millis::new(1));
    // The reset hint of a histogram depends on the one before it.
    let row = Some(&rows[index]).filter(|row| row.values.extras().is_none())?;
    Some((row, TimeRange::new(first, at).ok()?))
}

/// Returns the range of the slot, the time and the explicit timestamps of `row`.
fn times_of(row: &HeadRow) -> TimeRange {
    let own = TimeRange::between(row.header.slot, row.header.at);
    row.values
        .time_bounds()
        .map_or(own, |explicit| explicit.union(own))
}

/// Returns the rows of a `head`, unless all of them are too new to have a sample in `range`.
pub(super) fn rows_unless_after(head: &[HeadRow], range: TimeRange) -> &[HeadRow] {
    match head.first() {
        Some(first) if first.header.slot <= slots_around(range).end() => head,
        _ => &[],
    }
}

/// Returns false if `head` has no row or sample in `range`.
pub(super) fn may_reach(head: &[HeadRow], range: TimeRange) -> bool {
    let mut rows = rows_unless_after(head, range).iter().rev();
    rows.any(|row| times_of(row).overlaps(range))
}

impl Head {
    /// Appends the head of `group` with its samples in `range`, and the labels of the selected series whose dictionary is in memory.
    ///
    /// If only the latest samples at the time `latest` are needed, series in the last row until then get no older ones.
    pub(crate) fn read_head(
        &self,
        group: GroupKey,
        selection: &GroupSelection,
        (range, latest): (TimeRange, Option<Timestamp>),
        view: &ReadView,
        tables: &mut Vec<Table>,
        add_labels: &mut dyn FnMut(&Dictionary, &RoaringBitmap),
    ) -> Option<LastRow> {
        let group = self.group(group)?;
        let group = group.lock();
        let head = view.head_of(&group);
        let last = latest
            .and_then(|at| last_row(&head, at))
            .filter(|(row, _)| range.contains(row.header.at));
        let (mut is_found, mut others) = (false, GroupSelection::new());
        for dictionary in &group.dictionaries {
            let mut rows: Vec<(RowHeader, &PackedRow)> = Vec::with_capacity(head.len());
            let own = head
                .iter()
                .filter(|row| row.values.dictionary() == dictionary.id);
            rows.extend(own.map(|row| (row.header, &row.values)));
            // Rows outside the range keep their headers, since they may supersede a stored row of their slot.
            let mut table = Table::without_columns(dictionary.id, &rows);
            if let Some(ordinals) = selection.get(&dictionary.id) {
                add_labels(dictionary, ordinals);
                let is_in = |(header, row): &(RowHeader, &PackedRow)| {
                    range.contains(header.at)
                        || row.time_bounds().is_some_and(|times| times.overlaps(range))
                };
                let first = rows.iter().position(is_in).unwrap_or(0);
                let end = rows.iter().rposition(is_in).map_or(0, |last| last + 1);
                if let Some((last, newest)) = last
                    && let Some(index) = rows.iter().rposition(|(row, _)| *row == last.header)
                {
                    let is_present = |ordinal: &u32| {
                        let time = last.values.explicit_time(*ordinal as usize);
                        last.values.has(*ordinal as usize)
                            && newest.contains(time.unwrap_or(last.header.at))
                    };
                    let absent: RoaringBitmap =
                        ordinals.iter().filter(|o| !is_present(o)).collect();
                    table.columns.reserve(ordinals.len() as usize);
                    table.add_columns(&rows, index..end, ordinals.iter().filter(is_present));
                    is_found = true;
                    let elsewhere = selection.iter().filter(|(id, _)| **id != dictionary.id);
                    elsewhere.for_each(|(id, ordinals)| others.of_mut(*id).clone_from(ordinals));
                    if !absent.is_empty() {
                        table.add_columns(&rows, first..end, absent.iter());
                        *others.of_mut(dictionary.id) = absent;
                    }
                } else {
                    table.add_columns(&rows, first..end, ordinals.iter());
                }
            }
            tables.extend((!rows.is_empty()).then_some(table));
        }
        let (last, _) = last.filter(|_| is_found)?;
        Some(LastRow {
            since: times_of(last).start(),
            others,
        })
    }

    /// Appends the head of a pushed group, and the labels of the selected series whose dictionary is in memory.
    pub(crate) fn read_pushed_head(
        &self,
        group: GroupKey,
        selection: &GroupSelection,
        range: TimeRange,
        tables: &mut Vec<Table>,
        add_labels: &mut dyn FnMut(&Dictionary, &RoaringBitmap),
    ) {
        let Some(group) = self.pushed_group(group) else {
            return;
        };
        let group = group.lock();
        for page in &group.pages {
            let id = page.dictionary.id;
            if let Some(ordinals) = selection.get(&id) {
                add_labels(&page.dictionary, ordinals);
                let ordinals = ordinals.iter().filter_map(|o| u16::try_from(o).ok());
                tables.extend(page.head.tables(id, range, ordinals, |_| 0));
            }
        }
    }

    /// Returns the headers of the rows of `group`, among them those in `slots`.
    pub(super) fn headers(&self, group: GroupKey, slots: TimeRange) -> Vec<RowHeader> {
        match self.group(group) {
            Some(scraped) => scraped.lock().rows.iter().map(|row| row.header).collect(),
            None => self
                .read_whole_head(group, slots)
                .into_iter()
                .flat_map(|table| table.rows)
                .collect(),
        }
    }

    /// Returns the head of `group`.
    pub(crate) fn read_whole_head(&self, group: GroupKey, range: TimeRange) -> Vec<Table> {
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
    pub(crate) fn days_in_memory(&self) -> BTreeSet<(GroupKey, i64)> {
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
