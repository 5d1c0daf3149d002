//! Merges the series that occur in more than one group.
use model::{GroupSlice, Labels, Outcome, Series, TimeRange, Timestamp, is_stale_nan};

use super::{
    expand::Rows,
    group_series,
    sample::{FullSample, in_order},
    thinned::is_thinned,
};

/// The samples that one group has of a series.
struct Contribution {
    series: Series,
    /// For each end of the group, the time from its staleness markers to its slot.
    ends: Vec<TimeRange>,
}

/// Returns the series of `groups` that `is_shared` selects, sorted by labels. At equal times, the earlier group wins.
pub(super) fn series(
    groups: &[Vec<GroupSlice>],
    range: TimeRange,
    is_shared: impl Fn(&Labels) -> bool,
) -> Vec<Series> {
    let mut all = Vec::new();
    for replicas in groups {
        let mut columns = replicas.iter().flat_map(|slice| &slice.series);
        if !columns.any(|column| is_shared(&column.labels)) {
            continue;
        }
        let ends = ends(replicas);
        let series = match &replicas[..] {
            [slice] if is_thinned(slice) => {
                let (mut expanded, columns) = (
                    Vec::new(),
                    slice
                        .series
                        .iter()
                        .filter(|column| is_shared(&column.labels)),
                );
                let collect = &mut |series: &Series| {
                    expanded.push(series.clone());
                    Ok(())
                };
                Rows::of(slice, range)
                    .visit(columns, collect)
                    .expect("collecting cannot fail");
                expanded
            }
            _ => group_series(replicas, range, &is_shared),
        };
        all.extend(series.into_iter().map(|series| Contribution {
            series,
            ends: ends.clone(),
        }));
    }
    // The sort is stable, so that the contributions to a series stay in the order of their groups.
    all.sort_by(|a, b| a.series.labels.cmp(&b.series.labels));
    let by_labels = all.chunk_by(|a, b| a.series.labels == b.series.labels);
    by_labels.map(unite).collect()
}

fn ends(replicas: &[GroupSlice]) -> Vec<TimeRange> {
    let rows = replicas.iter().flat_map(|slice| &slice.rows);
    let rows = rows.filter(|row| row.stamp.outcome == Outcome::End && row.at < row.slot);
    rows.filter_map(|row| TimeRange::new(row.at, row.slot).ok())
        .collect()
}

/// Returns the samples of all `contributions`, without the ends of groups that another one continues.
fn unite(contributions: &[Contribution]) -> Series {
    let has_sample = |series: &Series, time: &TimeRange| {
        FullSample::all(series)
            .any(|full| time.contains(full.sample.at) && !is_stale_nan(full.sample.value))
    };
    let mut samples = Vec::new();
    for (own, Contribution { series, ends }) in contributions.iter().enumerate() {
        let others = contributions.iter().enumerate().filter(|(i, _)| *i != own);
        let mut void: Vec<Timestamp> = Vec::new();
        for end in ends {
            if others
                .clone()
                .any(|(_, other)| has_sample(&other.series, end))
            {
                void.extend([end.start(), end.end()]);
            } else if has_sample(series, end) {
                void.push(end.start());
            }
        }
        let is_void = |full: &FullSample<'_>| {
            is_stale_nan(full.sample.value) && void.contains(&full.sample.at)
        };
        samples.extend(FullSample::all(series).filter(|full| !is_void(full)));
    }
    let mut united = in_order(contributions[0].series.labels.clone(), samples);
    united
        .omitted
        .extend(contributions.iter().flat_map(|one| &one.series.omitted));
    united.omitted.sort_by_key(|entry| entry.after);
    united
}
