//! Summaries of what an ingester has of a group. They show which replica has the result of merging all replicas.
use std::ops::Range;

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::{
    GroupKey, INSTANCE_LABEL, JOB_LABEL, Labels, Millis, RowHeader, Stamp, TimeRange, Timestamp,
};

/// What one ingester has of one group for a selection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupSummary {
    /// The group.
    pub group: GroupKey,
    /// The number of series that match, including those without a sample in the range.
    pub n_series: u64,
    /// The instances of these series, if they were requested.
    pub instances: Vec<InstanceHash>,
    /// Their label sets, if these were requested.
    pub label_sets: Vec<LabelSetHash>,
    /// The same with only the labels by which a nested aggregation groups them, if these were named.
    pub groupings: Vec<LabelSetHash>,
    /// The identity of their samples.
    pub content: GroupContent,
}

/// The hash of the labels `job` and `instance`, which is the same in all processes and releases.
///
/// Groups without a common instance have no label set in common, with or without the name of the metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct InstanceHash(pub u64);

impl InstanceHash {
    /// The labels that are hashed.
    pub const LABELS: [&str; 2] = [JOB_LABEL, INSTANCE_LABEL];

    /// Hashes the values of [`Self::LABELS`].
    pub fn new([job, instance]: [&str; 2]) -> Self {
        Self(xxh3_64_with_seed(
            instance.as_bytes(),
            xxh3_64(job.as_bytes()),
        ))
    }

    /// Returns the instance of a series.
    pub fn of(labels: &Labels) -> Self {
        Self::new(Self::LABELS.map(|name| labels.value(name)))
    }
}

/// The hash of the labels of a series without its name, type and unit, which is the same in all processes and releases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LabelSetHash(pub u64);

impl LabelSetHash {
    /// Hashes the labels whose names do not begin with two underscores.
    pub fn of(labels: &Labels) -> Self {
        Self::of_pairs(labels.iter())
    }

    /// Like [`Self::of`], for only the labels with these `names`.
    pub fn of_some(labels: &Labels, names: &[String]) -> Self {
        Self::of_pairs((labels.iter()).filter(|(name, _)| names.iter().any(|other| other == name)))
    }

    fn of_pairs<'l>(pairs: impl Iterator<Item = (&'l str, &'l str)>) -> Self {
        let texts = pairs
            .filter(|(name, _)| !name.starts_with("__"))
            .flat_map(|(name, value)| [name, value]);
        Self(texts.fold(0, |hash, text| xxh3_64_with_seed(text.as_bytes(), hash)))
    }
}

/// What a [`GroupSummary`] contains.
#[derive(Clone, Copy, Debug, Default)]
pub struct SummaryOptions {
    /// Whether it lists the instances of the selected series.
    pub with_instances: bool,
    /// Whether it lists their label sets, too.
    pub with_label_sets: bool,
    /// Whether a pushed group may be described by [`GroupContent::RunningDigest`].
    pub with_running_digests: bool,
    /// Whether the content is an empty list of rows, because no other replica exists to compare it with.
    pub without_content: bool,
}

/// Identifies the selected samples of a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum GroupContent {
    /// The rows of a scraped group, ascending by slot. Rows with the same slot and stamp are copies of one scrape.
    Rows(Vec<RowRun>),
    /// A hash of the selected samples of a pushed group, whose stamps say nothing about them.
    Digest(u64),
    /// A hash of all samples of a pushed group in and around the range, which is known without reading them. Replicas with different
    /// hashes may still have the same selected samples.
    RunningDigest(u64),
}

/// Evenly spaced rows with the same stamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RowRun {
    /// The slot of the first row.
    pub first: Timestamp,
    /// The time between two slots.
    pub interval: Millis,
    /// The number of rows.
    pub n_rows: u32,
    /// The stamp of all rows.
    pub stamp: Stamp,
    /// Whether the times of the rows are in the selected range. Other rows may have explicit timestamps in it.
    pub is_in_range: bool,
}

impl RowRun {
    /// Appends a row to `runs`, whose slots are earlier.
    #[inline]
    pub fn push(runs: &mut Vec<Self>, slot: Timestamp, stamp: Stamp, is_in_range: bool) {
        let last = runs.last_mut();
        match last.filter(|run| (run.stamp, run.is_in_range) == (stamp, is_in_range)) {
            Some(run) if run.n_rows == 1 => (run.interval, run.n_rows) = (slot - run.first, 2),
            Some(run) if run.slot(run.n_rows) == slot => run.n_rows += 1,
            _ => runs.push(Self {
                first: slot,
                interval: Millis::ZERO,
                n_rows: 1,
                stamp,
                is_in_range,
            }),
        }
    }

    /// Like [`Self::push`] for each of some `rows` of `run`, in constant time.
    pub fn push_all(runs: &mut Vec<Self>, run: &Self, mut rows: Range<u32>, is_in_range: bool) {
        // After three rows, the last of `runs` has their interval.
        for row in rows.by_ref().take(3) {
            Self::push(runs, run.slot(row), run.stamp, is_in_range);
        }
        if let Some(last) = runs.last_mut() {
            last.n_rows += rows.len() as u32;
        }
    }

    fn slot(&self, i: u32) -> Timestamp {
        self.first + Millis::new(self.interval.as_millis().saturating_mul(i.into()))
    }
}

impl GroupContent {
    /// Summarizes `rows`, which ascend by slot, for a selection of `range`.
    pub fn of_rows(rows: &[RowHeader], range: TimeRange) -> Self {
        let mut runs: Vec<RowRun> = Vec::new();
        for row in rows {
            RowRun::push(&mut runs, row.slot, row.stamp, range.contains(row.at));
        }
        Self::Rows(runs)
    }

    /// Returns true if a merge with `other` would change nothing.
    pub fn includes(&self, other: &Self) -> bool {
        if self == other {
            return true;
        }
        let (Self::Rows(own), Self::Rows(others)) = (self, other) else {
            return false;
        };
        // Replicas mostly differ only in their last rows, and a year has millions of others.
        let n_equal = own.iter().zip(others).take_while(|(a, b)| a == b).count();
        let (own, others) = (&own[n_equal..], &others[n_equal..]);
        let start = |run: &RowRun| (run.first, run.interval, run.stamp, run.is_in_range);
        let n_skipped = match (own.first(), others.first()) {
            (Some(a), Some(b)) if start(a) == start(b) => a.n_rows.min(b.n_rows),
            _ => 0,
        };
        let mut own = rows(own, n_skipped);
        rows(others, n_skipped).all(|(slot, other)| {
            own.find(|(own_slot, _)| *own_slot >= slot)
                .is_some_and(|(own_slot, own)| {
                    own_slot == slot
                        && !other.stamp.supersedes(&own.stamp)
                        && (own.is_in_range || !other.is_in_range)
                })
        })
    }
}

/// Iterates over the slots of all rows, each with its run. Skips `n_skipped` rows of the first run.
fn rows(runs: &[RowRun], mut n_skipped: u32) -> impl Iterator<Item = (Timestamp, &RowRun)> {
    runs.iter().flat_map(move |run| {
        (std::mem::take(&mut n_skipped)..run.n_rows).map(move |i| (run.slot(i), run))
    })
}
