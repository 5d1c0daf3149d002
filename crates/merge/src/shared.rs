//! Merges the series that occur in more than one group, such as an imported series and its continuation by scrapes.
use std::{ops::Range, sync::OnceLock};

use column::DecodeBuffer;
use foldhash::{HashMap, HashMapExt as _};
use model::{GroupSlice, Labels, Outcome, Series, TimeRange, Timestamp, is_stale_nan};
use promql::{EvalError, source::SeriesVisitor};

use super::{
    expand::Rows,
    group_series,
    sample::{FullSample, clear, finish, in_order},
};

/// The series that several groups have.
#[derive(Debug, Default)]
pub(super) struct SharedSeries {
    /// The places of each series, in the order of the groups.
    places: Vec<Vec<Place>>,
    /// For each group, whether each series of its slices is shared. Empty if none is.
    marks: Vec<Vec<bool>>,
    /// The shared series of each group with several slices, sorted by labels.
    merged: Vec<OnceLock<Vec<Series>>>,
}

/// A group, and the index of a series among those of all its slices.
#[derive(Clone, Copy, Debug)]
struct Place {
    group: usize,
    index: usize,
}

/// What is needed to read the series of one group.
struct OpenGroup<'g> {
    /// Set if the group is a single slice.
    rows: Option<Rows<'g>>,
    /// For each end of the group, the time from its staleness markers to its slot.
    ends: Vec<TimeRange>,
}

impl SharedSeries {
    pub(super) fn find(groups: &[Vec<GroupSlice>]) -> Self {
        let mut shared = Self::default();
        if groups.len() < 2 {
            return shared;
        }
        let n_series =
            |slices: &Vec<GroupSlice>| slices.iter().map(|slice| slice.series.len()).sum::<usize>();
        // The first place of each series, and its number if it is shared.
        let mut seen: HashMap<&Labels, (Place, Option<usize>)> =
            HashMap::with_capacity(groups.iter().map(n_series).sum());
        for (group, slices) in groups.iter().enumerate() {
            for (index, labels) in all_labels(slices).enumerate() {
                let place = Place { group, index };
                let (first, number) = seen.entry(labels).or_insert((place, None));
                match number.map(|number| &mut shared.places[number]) {
                    Some(places) if places[places.len() - 1].group != group => places.push(place),
                    None if first.group != group => {
                        *number = Some(shared.places.len());
                        shared.places.push(vec![*first, place]);
                    }
                    _ => {}
                }
            }
        }
        if !shared.places.is_empty() {
            shared.marks = groups
                .iter()
                .map(|slices| vec![false; n_series(slices)])
                .collect();
            shared.merged = vec![OnceLock::new(); groups.len()];
            for place in shared.places.iter().flatten() {
                shared.marks[place.group][place.index] = true;
            }
        }
        shared
    }

    pub(super) fn len(&self) -> usize {
        self.places.len()
    }

    /// Returns true if the series `index` of a `group` with a single slice is shared.
    pub(super) fn contains(&self, group: usize, index: usize) -> bool {
        self.marks.get(group).is_some_and(|marks| marks[index])
    }

    /// Returns the labels of the shared series of a `group` with `slices`.
    pub(super) fn labels_in<'g>(
        &self,
        group: usize,
        slices: &'g [GroupSlice],
    ) -> foldhash::HashSet<&'g Labels> {
        all_labels(slices)
            .enumerate()
            .filter_map(|(index, labels)| self.contains(group, index).then_some(labels))
            .collect()
    }

    /// Calls `each` with the series that have these `numbers`. At equal times, the earlier group wins.
    pub(super) fn visit(
        &self,
        groups: &[Vec<GroupSlice>],
        range: TimeRange,
        numbers: Range<usize>,
        each: &mut SeriesVisitor<'_>,
    ) -> Result<(), EvalError> {
        let empty = || Series::from_samples(Labels::empty(), Vec::new());
        let (mut open, mut buffer) = (
            HashMap::<usize, OpenGroup<'_>>::new(),
            DecodeBuffer::default(),
        );
        let mut parts: Vec<Series> = Vec::new();
        for places in &self.places[numbers] {
            let labels = &groups[places[0].group]
                .iter()
                .flat_map(|slice| &slice.series)
                .nth(places[0].index)
                .expect("a place has a series")
                .labels;
            parts.resize_with(places.len(), empty);
            for (&Place { group, index }, part) in places.iter().zip(&mut parts) {
                let slices = &groups[group];
                if let Some(rows) = &open
                    .entry(group)
                    .or_insert_with(|| OpenGroup::new(slices, range))
                    .rows
                {
                    rows.expand(&slices[0].series[index], &mut buffer, part);
                    continue;
                }
                let merged = self.merged[group].get_or_init(|| {
                    let shared = self.labels_in(group, slices);
                    group_series(slices, range, |labels| shared.contains(labels))
                });
                match merged.binary_search_by(|series| series.labels.cmp(labels)) {
                    Ok(found) => part.clone_from(&merged[found]),
                    Err(_) => clear(part),
                }
            }
            for (own, place) in places.iter().enumerate() {
                remove_continued_ends(&mut parts, own, &open[&place.group].ends);
            }
            let united = unite(&mut parts);
            if !united.is_empty() {
                united.labels.clone_from(labels);
                finish(united);
                each(united)?;
            }
            // A series with times of its own is the only one of its slice, whose rows are not needed again.
            for place in places
                .iter()
                .filter(|place| self.marks[place.group].len() == 1)
            {
                open.remove(&place.group);
            }
        }
        Ok(())
    }
}

fn all_labels(slices: &[GroupSlice]) -> impl Iterator<Item = &Labels> {
    slices
        .iter()
        .flat_map(|slice| &slice.series)
        .map(|series| &series.labels)
}

impl<'g> OpenGroup<'g> {
    fn new(slices: &'g [GroupSlice], range: TimeRange) -> Self {
        let rows = slices
            .iter()
            .filter(|slice| !slice.group.is_pushed())
            .flat_map(|slice| &slice.rows);
        let ends = rows.filter(|row| row.stamp.outcome == Outcome::End && row.at < row.slot);
        Self {
            rows: (slices.len() == 1).then(|| Rows::of(&slices[0], range)),
            ends: ends
                .map(|row| TimeRange::between(row.at, row.slot))
                .collect(),
        }
    }
}

/// Removes the staleness markers of the `ends` of a group from its part `own`, where any of `parts` continues the series.
fn remove_continued_ends(parts: &mut [Series], own: usize, ends: &[TimeRange]) {
    let mut void: Vec<Timestamp> = Vec::new();
    for end in ends {
        if parts
            .iter()
            .enumerate()
            .any(|(i, other)| i != own && has_sample(other, *end))
        {
            void.extend([end.start(), end.end()]);
        } else if has_sample(&parts[own], *end) {
            void.push(end.start());
        }
    }
    if !void.is_empty() {
        let is_kept = |at: Timestamp, value: f64| !(is_stale_nan(value) && void.contains(&at));
        parts[own]
            .samples
            .retain(|sample| is_kept(sample.at, sample.value));
        parts[own]
            .histograms
            .retain(|sample| is_kept(sample.at, sample.histogram.sum));
    }
}

/// Returns true if `series` has a sample at `time` that is no staleness marker.
fn has_sample(series: &Series, time: TimeRange) -> bool {
    let later = &series.samples[series
        .samples
        .partition_point(|sample| sample.at < time.start())..];
    later
        .iter()
        .take_while(|sample| sample.at <= time.end())
        .any(|sample| !is_stale_nan(sample.value))
        || series
            .histograms
            .iter()
            .any(|sample| time.contains(sample.at) && !is_stale_nan(sample.histogram.sum))
}

/// Returns one of `parts` with the samples of all. At equal times, the earlier part wins.
fn unite(parts: &mut [Series]) -> &mut Series {
    let mut omitted = Vec::from_iter(parts.iter().flat_map(|part| &part.omitted).copied());
    omitted.sort_by_key(|entry| entry.after);
    if parts
        .iter()
        .all(|part| part.histograms.is_empty() && part.starts.is_empty())
    {
        let (first, others) = parts.split_first_mut().expect("a series has parts");
        others.iter_mut().for_each(|other| add_floats(first, other));
    } else {
        parts[0] = in_order(
            Labels::empty(),
            parts.iter().flat_map(FullSample::all).collect(),
        );
    }
    parts[0].omitted = omitted;
    &mut parts[0]
}

/// Moves the floats of `other` to `series`, which wins at equal times. Mostly one follows the other, and only their overlap is sorted.
fn add_floats(series: &mut Series, other: &mut Series) {
    let (own, others) = (&mut series.samples, &mut other.samples);
    let overlap_from = own
        .first()
        .into_iter()
        .chain(others.first())
        .map(|sample| sample.at)
        .max();
    let mut rest = own.split_off(own.partition_point(|sample| Some(sample.at) < overlap_from));
    rest.extend(others.drain(others.partition_point(|sample| Some(sample.at) < overlap_from)..));
    rest.sort_by_key(|sample| sample.at);
    rest.dedup_by_key(|sample| sample.at);
    if own.is_empty() {
        std::mem::swap(own, others);
    }
    own.append(&mut rest);
}
