//! Samples that were read together, in the order in which they are sent.
use std::{ops::Range, sync::Arc};

use foldhash::HashMap;
use model::{Exemplar, GroupKey, GroupSlice, Labels, Millis, Sample, TimeRange, Timestamp};
use tsdb::{Tsdb, TsdbError};

use super::{
    journal::{Record, half_open},
    marks::{Mark, Single},
};
use crate::storage::metadata::MetricMetadata;

/// A shorter time of a group is read at once, without looking at its size.
const MIN_PIECE: Millis = Millis::from_seconds(60);

/// A sample or a staleness marker in a [`Part`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Point {
    pub(super) sample: Sample,
    pub(super) row: u32,
    pub(super) series: u32,
    /// The index among the values of the series; for a marker, that of the sample before it.
    pub(super) index: u32,
    /// The index of its part in the chunk.
    pub(super) part: u32,
    /// Whether its part has no later point of the series.
    pub(super) is_last: bool,
    /// Whether the mark of its series cannot tell if it was sent.
    pub(super) is_single: bool,
}

/// What is to be sent of one group and time.
pub(super) struct Part {
    pub(super) slice: GroupSlice,
    /// Sorted by row.
    pub(super) points: Vec<Point>,
    /// By series, oldest first.
    pub(super) exemplars: HashMap<Labels, Vec<Exemplar>>,
    /// What was sent of the group when the receiver has this part.
    pub(super) mark: Mark,
    /// The metadata of its target, if another ingester has lent it.
    pub(super) metadata: Vec<Arc<MetricMetadata>>,
}

impl Part {
    /// `points` are sorted by series. Leaves out the single ones that were `sent`.
    pub(super) fn new(slice: GroupSlice, mut points: Vec<Point>, mark: Mark, sent: &Mark) -> Self {
        if !sent.records.is_empty() {
            points.retain(|point| {
                let series = &slice.series[point.series as usize].labels;
                !sent.has(series, Single::Sample(point.sample.at))
            });
        }
        for of_series in points.chunk_by_mut(|a, b| a.series == b.series) {
            of_series[of_series.len() - 1].is_last = true;
        }
        points.sort_by_key(|point| point.row);
        Self {
            slice,
            points,
            exemplars: HashMap::default(),
            mark,
            metadata: Vec::new(),
        }
    }

    /// Adds those exemplars of `record` that were not `sent`.
    pub(super) fn add_exemplars(&mut self, record: &Record, sent: &Mark) {
        for (series, exemplar) in record
            .content
            .exemplars
            .iter()
            .flat_map(proto::exemplars_of)
            .filter(|(series, one)| !sent.has(series, Single::exemplar(one)))
        {
            let all = self.exemplars.entry(series).or_default();
            all.insert(
                all.partition_point(|other| other.at <= exemplar.at),
                exemplar,
            );
        }
    }
}

impl Point {
    pub(super) const fn new(series: usize, row: u32, index: usize, sample: Sample) -> Self {
        Self {
            sample,
            row,
            series: series as u32,
            index: index as u32,
            part: 0,
            is_last: false,
            is_single: false,
        }
    }
}

/// Returns the times of `range`, unless it is empty.
pub(super) fn closed(range: &Range<Timestamp>) -> Option<TimeRange> {
    TimeRange::new(range.start, range.end - Millis::new(1)).ok()
}

/// Divides `time` into ranges in which the samples of each of `groups` fit into memory.
pub(super) fn pieces(
    db: &Tsdb,
    groups: &[GroupKey],
    time: Range<Timestamp>,
) -> Result<Vec<Range<Timestamp>>, TsdbError> {
    let Some(all) = closed(&time) else {
        return Ok(Vec::new());
    };
    let mut bounds = vec![time.start, time.end];
    for group in groups.iter().filter(|_| time.end - time.start > MIN_PIECE) {
        bounds.extend(
            db.pieces(*group, all)?
                .into_iter()
                .map(|piece| half_open(piece).end),
        );
    }
    bounds.sort_unstable();
    bounds.dedup();
    Ok(bounds.windows(2).map(|pair| pair[0]..pair[1]).collect())
}
