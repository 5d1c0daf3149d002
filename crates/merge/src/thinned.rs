//! Thinned series, which lack the samples that a query does not need one by one, and so cannot be merged with others.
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

/// Returns true if a thinned series of `groups` would have to be merged: if another slice has its labels at the same times, or rows of its scraped
/// group. The chunks of a large pushed group have different series, and need no merge.
pub(super) fn needs_merge<'s>(groups: impl Iterator<Item = &'s Vec<GroupSlice>> + Clone) -> bool {
    if !groups.clone().flatten().any(is_thinned) {
        return false;
    }
    let competes = |replicas: &Vec<GroupSlice>| {
        replicas.len() > 1 && !replicas[0].group.is_pushed() && replicas.iter().any(is_thinned)
    };
    let mut by_hash: HashMap<u64, Vec<Place<'_>>> = HashMap::default();
    for replicas in groups.clone() {
        let is_only_slice = replicas.len() == 1 || super::pushed::is_divided(replicas);
        for slice in replicas {
            for series in &slice.series {
                let place = Place {
                    slice,
                    series,
                    is_only_slice,
                };
                let others = by_hash.entry(hash(&series.labels)).or_default();
                if others
                    .iter()
                    .any(|other| place.is_disturbed_by(other) || other.is_disturbed_by(&place))
                {
                    return true;
                }
                others.push(place);
            }
        }
    }
    groups.into_iter().any(competes)
}

/// A series in its slice.
struct Place<'s> {
    slice: &'s GroupSlice,
    series: &'s SeriesSlice,
    is_only_slice: bool,
}

impl Place<'_> {
    /// Returns true if this series is thinned, and `other` may have samples or markers among its own, or needs them one by one.
    fn is_disturbed_by(&self, other: &Self) -> bool {
        let is_apart = || {
            self.is_only_slice
                && other.is_only_slice
                && other.series.histograms.is_empty()
                && other.series.starts.is_empty()
                && self
                    .extent()
                    .zip(other.extent())
                    .is_some_and(|(own, other)| !own.overlaps(other))
        };
        !self.series.omitted.is_empty() && !is_apart()
    }

    /// Returns the times from the first sample to the last one or its staleness marker.
    fn extent(&self) -> Option<TimeRange> {
        let (rows, last) = (&self.slice.rows, self.series.rows.last()? as usize);
        let end = rows
            .len()
            .min(last + if self.slice.group.is_pushed() { 1 } else { 2 });
        let of_rows = rows[self.series.rows.get(0)? as usize..end]
            .iter()
            .flat_map(|row| [row.at, row.slot]);
        let extent = of_rows
            .chain(self.series.times.iter().copied())
            .map(TimeRange::at)
            .reduce(TimeRange::union)?;
        // Omitted samples after the last one reach beyond the slice.
        let is_open = self
            .series
            .omitted
            .get(self.series.values.len() - 1)
            .is_some();
        Some(if is_open {
            extent.union(TimeRange::at(Timestamp::MAX))
        } else {
            extent
        })
    }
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
