//! Merges the replicas of each group into one series per label set.
//!
//! ```text
//! replica A   slot 10 S   slot 20 F   slot 30 S              S: success, F: failure
//! replica B   slot 10 S   slot 20 S               slot 40 S
//! merged      slot 10 A   slot 20 B   slot 30 A   slot 40 B   one whole row per slot
//! ```
//!
//! **Scraped groups.** The samples of a slot all come from one row, chosen by [`model::Stamp::supersedes`]. Staleness is
//! derived from the chosen rows: if a series is in one row and not in the next one, it gets a staleness marker at the time
//! of the next row. Failed scrapes, whose rows contain only `up` and other synthetic series, and removed targets, whose last
//! row is empty, end their series in the same way, unless another group continues a series of a removed target
//! ([`model::Outcome::End`]). A missing slot has no meaning. A deleted sample is stored as [`model::DELETED_NAN`]:
//! it counts as present, but is not returned.
//!
//! **Pushed groups.** Their rows are partial, and replicas may have received different batches. The samples of a series are the
//! union over all replicas. If two replicas have different values for one time, the row that supersedes the other wins.
//! Absence has no meaning.
//!
//! A range may begin between two rows, so that a staleness marker in its first row is lost. That changes no result: the marker
//! would only end a sample before the range.
//!
//! **Thinned series** ([`SeriesSlice::omitted`]) are only joined with series that lie before or after them: see [`Slices::needs_raw_samples`].
//!
//! [`Slices`] collects what arrives and drops duplicates. [`Merged`] expands it to samples, group by group, when the evaluation
//! asks for it. An ingester whose replica of a group is the result of the merge can [`aggregate()`] the group itself.
mod aggregate;
mod expand;
pub mod gaps;
mod group;
mod points;
mod pushed;
mod sample;
mod shared;
mod sharing;
#[cfg(test)]
mod tests;
mod thinned;

use std::{collections::BTreeMap, ops::Range};

use model::{
    GroupKey, GroupSlice, Labels, Matcher, Omitted, Sample, Series, SeriesSlice, TimeRange,
};
use promql::{
    EvalError,
    source::{SelectionSize, SeriesVisitor},
};

pub use aggregate::{
    Aggregated, GroupReader, GroupVisitor, Groups, ReadBatch, ReadWhole, SliceVisitor, aggregate,
};
use expand::Rows;
use sample::finish;
use shared::SharedSeries;
pub use sharing::Sharing;
use thinned::is_thinned;
pub use thinned::n_omitted;

/// Returns the merged series of one group that `wants` selects, sorted by labels, with the samples in `range`.
fn group_series(
    replicas: &[GroupSlice],
    range: TimeRange,
    wants: impl Fn(&Labels) -> bool,
) -> Vec<Series> {
    if replicas
        .first()
        .is_some_and(|slice| slice.group.is_pushed())
    {
        pushed::series(replicas, range, wants)
    } else {
        group::series(replicas, range, wants)
    }
}

/// Returns a series for each label set among `columns`, the series of all replicas, sorted by labels. `merge` appends the
/// samples of the columns with the same labels; a series without samples is left out.
fn merge_columns<C>(
    mut columns: Vec<C>,
    labels: impl Fn(&C) -> &Labels,
    mut merge: impl FnMut(&[C], &mut Series),
) -> Vec<Series> {
    // Replicas send their series in nearly the same order, so the sort finds long sorted runs.
    columns.sort_by(|a, b| labels(a).cmp(labels(b)));
    let merged = |columns: &[C]| {
        let mut series = Series::from_samples(labels(&columns[0]).clone(), Vec::new());
        merge(columns, &mut series);
        (!series.is_empty()).then_some(series)
    };
    columns
        .chunk_by(|a, b| labels(a) == labels(b))
        .filter_map(merged)
        .collect()
}

/// Merges `slices`, which one or more ingesters sent in any order. Returns series sorted by labels, with the samples in `range`.
///
/// If two groups have a series with the same labels, its samples are merged by time; at equal times the group with the lower
/// key wins. Explicit timestamps behave as in Prometheus: unless [`model::TimestampRules`] say otherwise, samples that are older than
/// the one before are dropped, and the series gets no staleness markers.
pub fn merge(slices: impl IntoIterator<Item = GroupSlice>, range: TimeRange) -> Vec<Series> {
    let mut collected = Slices::default();
    for slice in slices {
        collected.add(slice);
    }
    let merged = Merged::new(collected, range);
    let mut series: Vec<Series> = Vec::new();
    for part in 0..merged.size().n_parts {
        let collect = &mut |one: &Series| {
            series.push(one.clone());
            Ok(())
        };
        merged.part(part, collect).expect("collecting cannot fail");
    }
    series.sort_by(|a, b| a.labels.cmp(&b.labels));
    series
}

/// A group with more slices has been divided by series, and is not searched for duplicates.
const MAX_COMPARED: usize = 16;

/// The slices of one selection, from all ingesters.
#[derive(Debug, Default)]
pub struct Slices {
    /// By group, and by the number of the selector if [several were joined](Self::join).
    groups: BTreeMap<(GroupKey, usize), Vec<GroupSlice>>,
}

impl Slices {
    /// Returns the number of samples, counting every replica.
    pub fn n_samples(&self) -> usize {
        self.groups.values().flatten().map(n_samples).sum()
    }

    /// Returns all slices.
    pub fn iter(&self) -> impl Iterator<Item = &GroupSlice> {
        self.groups.values().flatten()
    }

    /// Takes all slices.
    pub fn into_slices(self) -> impl Iterator<Item = GroupSlice> {
        self.groups.into_values().flatten()
    }

    /// Returns the group and the labels of each series, once for each replica.
    pub fn series(&self) -> impl Iterator<Item = (GroupKey, &Labels)> {
        let slices = self.groups.values().flatten();
        slices.flat_map(|slice| slice.series.iter().map(|s| (slice.group, &s.labels)))
    }

    /// Returns true if a thinned series would have to be merged with another slice. The selection must then be read again, with all
    /// samples.
    pub fn needs_raw_samples(&self) -> bool {
        thinned::needs_merge(self.groups.values())
    }

    /// Returns the series that match any of `selectors`, from the slices of each. The slices of different selectors are no replicas of each other.
    pub fn join(selectors: &[Vec<Matcher>], all: impl Iterator<Item = Self>) -> Self {
        let mut joined = Self::default();
        for (number, of_selector) in all.enumerate() {
            let is_new = |series: &SeriesSlice| {
                !selectors[..number]
                    .iter()
                    .any(|earlier| Matcher::all_match(earlier, &series.labels))
            };
            for ((group, _), mut slices) in of_selector.groups {
                slices
                    .iter_mut()
                    .for_each(|slice| slice.series.retain(is_new));
                // A scraped row without the series may win its slot.
                slices.retain(|slice| !group.is_pushed() || !slice.series.is_empty());
                joined
                    .groups
                    .extend((!slices.is_empty()).then_some(((group, number), slices)));
            }
        }
        joined
    }

    /// Adds a slice, and drops it or others if their samples are duplicates.
    pub fn add(&mut self, slice: GroupSlice) -> Dropped {
        let slices = self.groups.entry((slice.group, 0)).or_default();
        // Omitted samples cannot be compared.
        if slices.is_empty()
            || slices.len() > MAX_COMPARED
            || is_thinned(&slice)
            || slices.iter().any(is_thinned)
        {
            slices.push(slice);
            return Dropped::default();
        }
        let adds_nothing = if slice.group.is_pushed() {
            pushed::adds_nothing
        } else {
            group::adds_nothing
        };
        if slices.iter().any(|other| adds_nothing(&slice, other)) {
            let mut dropped = Dropped::default();
            dropped.add(&slice);
            return dropped;
        }
        let mut dropped = Dropped::default();
        slices.retain(|other| {
            let is_needed = !adds_nothing(other, &slice);
            if !is_needed {
                dropped.add(other);
            }
            is_needed
        });
        slices.push(slice);
        dropped
    }
}

/// The size of slices that were dropped.
#[derive(Clone, Copy, Debug, Default)]
pub struct Dropped {
    /// The number of samples.
    pub n_samples: usize,
    /// The size in bytes.
    pub n_bytes: usize,
}

impl Dropped {
    fn add(&mut self, slice: &GroupSlice) {
        self.n_samples += n_samples(slice);
        self.n_bytes += n_bytes(slice);
    }
}

/// Returns the approximate size of a slice in bytes. Its labels may be shared.
pub fn n_bytes(slice: &GroupSlice) -> usize {
    let of_series = |series: &SeriesSlice| {
        let histograms: usize = series.histograms.iter().map(|(_, h)| h.n_bytes()).sum();
        let times = size_of_val(&series.times[..]);
        let omitted = series.omitted.len() * size_of::<(u32, Omitted)>();
        size_of::<SeriesSlice>() + series.values.n_bytes() + times + histograms + omitted
    };
    slice.series.iter().map(of_series).sum::<usize>() + size_of_val(&slice.rows[..])
}

/// Returns the number of samples in a slice, without omitted ones.
pub fn n_samples(slice: &GroupSlice) -> usize {
    slice.series.iter().map(|series| series.values.len()).sum()
}

/// The series of one selection, which are merged when a part is read.
#[derive(Debug)]
pub struct Merged {
    /// The slices of each group, sorted by group key. Each slice of a [divided](pushed::is_divided) group counts as a group.
    groups: Vec<Vec<GroupSlice>>,
    range: TimeRange,
    shared: SharedSeries,
    parts: Vec<MergeUnit>,
}

/// Series that are merged together.
#[derive(Clone, Debug)]
enum MergeUnit {
    /// Some series of a group that arrived as a single slice.
    Series { group: usize, indexes: Range<usize> },
    /// All series of a group with several slices.
    Group(usize),
    /// Some of the series that occur in more than one group.
    Shared(Range<usize>),
}

/// The number of series per part: enough to outweigh the overhead, and few enough to spread a large group over all threads.
const PART_SERIES: usize = 64;

impl Merged {
    /// Prepares the merge of `slices`, cut to `range`.
    pub fn new(slices: Slices, range: TimeRange) -> Self {
        let mut groups: Vec<Vec<GroupSlice>> = Vec::with_capacity(slices.groups.len());
        for of_group in slices.groups.into_values() {
            if pushed::is_divided(&of_group) {
                groups.extend(of_group.into_iter().map(|slice| vec![slice]));
            } else {
                groups.push(of_group);
            }
        }
        let shared = SharedSeries::find(&groups);
        let divide = |n: usize| {
            (0..n)
                .step_by(PART_SERIES)
                .map(move |from| from..n.min(from + PART_SERIES))
        };
        let mut parts = Vec::new();
        for (group, replicas) in groups.iter().enumerate() {
            match &replicas[..] {
                [slice] => {
                    let own = divide(slice.series.len()).filter(|indexes| {
                        !indexes.clone().all(|index| shared.contains(group, index))
                    });
                    parts.extend(own.map(|indexes| MergeUnit::Series { group, indexes }));
                }
                _ => parts.push(MergeUnit::Group(group)),
            }
        }
        parts.extend(divide(shared.len()).map(MergeUnit::Shared));
        Self {
            groups,
            range,
            shared,
            parts,
        }
    }

    /// Returns the size of the data.
    pub fn size(&self) -> SelectionSize {
        let slices = self.groups.iter().flatten();
        SelectionSize {
            n_parts: self.parts.len(),
            n_series: slices.clone().map(|slice| slice.series.len()).sum(),
            n_samples: slices.map(n_samples).sum(),
        }
    }

    /// Returns the approximate memory that [`Self::part`] allocates at once for part `part`, in bytes.
    pub fn part_bytes(&self, part: usize) -> usize {
        let replicas = match &self.parts[part] {
            MergeUnit::Group(group) => &self.groups[*group..=*group],
            MergeUnit::Shared(numbers) if numbers.start == 0 => &self.groups,
            MergeUnit::Series { .. } | MergeUnit::Shared(_) => return 0,
        };
        let series = replicas
            .iter()
            .filter(|slices| slices.len() > 1)
            .filter_map(|slices| slices.iter().map(n_samples).max());
        series.sum::<usize>() * size_of::<Sample>()
    }

    /// Calls `each` with the series of part `part`. Parts are sorted by group key; series of several groups come last.
    pub fn part(&self, part: usize, each: &mut SeriesVisitor<'_>) -> Result<(), EvalError> {
        match &self.parts[part] {
            MergeUnit::Series { group, indexes } => {
                let slice = &self.groups[*group][0];
                let columns = indexes
                    .clone()
                    .filter(|index| !self.shared.contains(*group, *index))
                    .map(|index| &slice.series[index]);
                Rows::of(slice, self.range).visit(columns, each)
            }
            MergeUnit::Group(group) => {
                let shared = self.shared.labels_in(*group, &self.groups[*group]);
                let mut series = group_series(&self.groups[*group], self.range, |labels| {
                    !shared.contains(labels)
                });
                series.iter_mut().for_each(finish);
                series.iter().try_for_each(each)
            }
            MergeUnit::Shared(numbers) => {
                self.shared
                    .visit(&self.groups, self.range, numbers.clone(), each)
            }
        }
    }
}
