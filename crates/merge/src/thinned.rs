//! Thinned series, which lack the samples that a query does not need one by one, and so cannot be merged with others.
use foldhash::HashMap;
use model::{GroupSlice, Labels, OmittedSamples, Series, SeriesSlice, TimeRange, Timestamp};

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
    let mut by_labels: HashMap<&Labels, Vec<Place<'_>>> = HashMap::default();
    for replicas in groups.clone() {
        let is_only_slice = replicas.len() == 1 || super::pushed::is_divided(replicas);
        for slice in replicas {
            for series in &slice.series {
                let place = Place {
                    slice,
                    series,
                    is_only_slice,
                };
                let others = by_labels.entry(&series.labels).or_default();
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
    /// Returns true if this series is thinned, and `other` may have samples or markers among the omitted ones, or needs them one by one.
    fn is_disturbed_by(&self, other: &Self) -> bool {
        let is_apart = || {
            self.is_only_slice
                && other.is_only_slice
                && other.series.histograms.is_empty()
                && other.series.starts.is_empty()
                && self
                    .thinned_extent()
                    .zip(other.extent(0, other.series.values.len().saturating_sub(1)))
                    .is_some_and(|(own, other)| !own.overlaps(other))
        };
        !self.series.omitted.is_empty() && !is_apart()
    }

    /// Returns the times of the omitted samples and of two more on each side, which `irate` needs.
    fn thinned_extent(&self) -> Option<TimeRange> {
        let gaps = || self.series.omitted.iter().map(|(index, _)| index as usize);
        self.extent(
            gaps().next()?.saturating_sub(1),
            (gaps().last()? + 2).min(self.series.values.len() - 1),
        )
    }

    /// Returns the times from the sample `first` to the sample `last` or its staleness marker.
    fn extent(&self, first: usize, last: usize) -> Option<TimeRange> {
        let (rows, from, to) = (
            &self.slice.rows,
            self.series.rows.get(first)? as usize,
            self.series.rows.get(last)? as usize,
        );
        let extent = if self.slice.group.is_pushed() {
            TimeRange::between(rows[from].at, rows[to].at)
        } else {
            let of_rows = rows[from..rows.len().min(to + 2)]
                .iter()
                .flat_map(|row| [row.at, row.slot]);
            let explicit = self.series.times.get(first..=last).unwrap_or_default();
            of_rows
                .chain(explicit.iter().copied())
                .map(TimeRange::at)
                .reduce(TimeRange::union)?
        };
        // Omitted samples after the last one reach beyond the slice.
        let is_open = self.series.omitted.get(last).is_some();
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
