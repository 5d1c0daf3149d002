//! Shows the first row after a gap to all selections of a query, also to those that have no series in it.
//!
//! A replica that has just got a target may be the only one with its newest row. It does not know the series that this row ends, so a
//! selection of them would not find the group here, and would get the previous scrape from another replica.
use std::collections::BTreeMap;

use model::{GroupKey, GroupSlice};

use super::PinnedSelection;
use crate::group::HeadRow;

impl PinnedSelection {
    /// Returns slices without series for each of the `selections` of a query: the newest rows that follow a gap, of all selected groups,
    /// unless a row has a series of that selection.
    pub fn absences(selections: &[&Self]) -> Vec<Vec<GroupSlice>> {
        let rows = BTreeMap::from_iter(selections.iter().flat_map(|one| one.rows_after_gaps()));
        let of_selection = |selection: &&Self| {
            let lacking = rows.iter().filter(|(key, row)| {
                selection.range.contains(row.header.at) && !selection.has_series_in(**key, row)
            });
            let slices = lacking.map(|(key, row)| GroupSlice {
                group: *key,
                rows: vec![row.header],
                series: Vec::new(),
            });
            slices.collect()
        };
        selections.iter().map(of_selection).collect()
    }

    /// Iterates over the selected groups whose newest visible row follows a gap, with this row.
    fn rows_after_gaps(&self) -> impl Iterator<Item = (GroupKey, HeadRow)> {
        self.groups.iter().filter_map(|(key, group)| {
            let head = group.head.as_ref()?.lock();
            let rows = self.view.head_of(&head);
            let newest = rows.last()?;
            (Some(newest.header.slot) == head.resumed_at).then(|| (*key, newest.clone()))
        })
    }

    fn has_series_in(&self, key: GroupKey, row: &HeadRow) -> bool {
        let group = self.groups.get(&key);
        let selected = group.and_then(|group| group.series.get(&row.values.dictionary()));
        let mut ordinals = selected.into_iter().flatten();
        ordinals.any(|ordinal| row.values.has(ordinal as usize))
    }
}
