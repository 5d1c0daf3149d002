//! Thinned series, which lack the samples that a query does not need one by one, and so cannot be merged with others.
use std::collections::hash_map::Entry;

use foldhash::HashMap;
use model::{GroupSlice, OmittedSamples, Series, SeriesSlice, TimeRange, Timestamp};

use super::hash;

/// Returns true if any series of `slice` lacks samples.
pub(super) fn is_thinned(slice: &GroupSlice) -> bool {
    slice.series.iter().any(|series| !series.omitted.is_empty())
}

/// Returns the number of samples that were left out of a slice.
pub fn n_omitted(slice: &GroupSlice) -> u64 {
    let entries = slice.series.iter().flat_map(|series| series.omitted.iter());
    entries.map(|(_, omitted)| u64::from(omitted.n)).sum()
}

/// Returns true if a thinned series of `groups` would have to be merged: if another slice has its labels, or rows of its scraped
/// group. The chunks of a large pushed group have different series, and need no merge.
pub(super) fn needs_merge<'s>(groups: impl Iterator<Item = &'s Vec<GroupSlice>> + Clone) -> bool {
    if !groups.clone().flatten().any(is_thinned) {
        return false;
    }
    let competes = |replicas: &Vec<GroupSlice>| {
        replicas.len() > 1 && !replicas[0].group.is_pushed() && replicas.iter().any(is_thinned)
    };
    let mut is_thinned_by_hash = HashMap::default();
    let is_repeated = |series: &SeriesSlice| {
        let is_thinned = !series.omitted.is_empty();
        match is_thinned_by_hash.entry(hash(&series.labels)) {
            Entry::Occupied(other) => is_thinned || *other.get(),
            Entry::Vacant(place) => {
                place.insert(is_thinned);
                false
            }
        }
    };
    let mut series = groups.clone().flatten().flat_map(|slice| &slice.series);
    series.any(is_repeated) || groups.into_iter().any(competes)
}

/// Gives `series` the omitted samples of its `column` that follow a sample in `range`. `row_time` returns the time of a row.
pub(super) fn add_omitted(
    column: &SeriesSlice,
    row_time: impl Fn(usize) -> Timestamp,
    range: TimeRange,
    series: &mut Series,
) {
    series.omitted.reserve(column.omitted.len());
    for (i, omitted) in column.omitted.iter() {
        let of_row = || Some(row_time(column.rows.get(i as usize)? as usize));
        let after = column.times.get(i as usize).copied().or_else(of_row);
        if let Some(after) = after.filter(|at| range.contains(*at)) {
            series.omitted.push(OmittedSamples {
                after,
                omitted: *omitted,
            });
        }
    }
    // Explicit timestamps may be out of order.
    if !column.times.is_empty() {
        series.omitted.sort_by_key(|entry| entry.after);
    }
}
