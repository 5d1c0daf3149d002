//! Turns the columns of a group into the samples that Prometheus would have logged, row by row.
use std::collections::BTreeMap;

use column::DecodeBuffer;
use foldhash::HashMap;
use model::{GroupKey, GroupSlice, Millis, STALE_NAN, Sample, Timestamp, is_deleted_nan};
use parking_lot::Mutex;

/// A series without samples keeps its mark for one or two of these.
const MARK_LIFETIME: Millis = Millis::from_seconds(3600);

/// A sample or a staleness marker in a slice.
#[derive(Clone, Copy, Debug)]
pub(super) struct Point {
    pub(super) row: u32,
    pub(super) series: u32,
    /// The index among the values of the series; for a marker, that of the sample before it.
    pub(super) index: u32,
    pub(super) sample: Sample,
    /// The time of the sample before it, or [`Timestamp::MIN`].
    pub(super) previous: Timestamp,
}

/// The time of the last sample that was sent of each pushed series, by the hash of its labels.
#[derive(Default)]
pub(super) struct Marks {
    groups: Mutex<BTreeMap<GroupKey, HashMap<u64, Timestamp>>>,
    expired_at: Mutex<Timestamp>,
}

impl Marks {
    /// Lets the samples from `now` on pass, after the clock was set back.
    pub(super) fn set_back(&self, now: Timestamp) {
        *self.expired_at.lock() = Timestamp::MIN;
        for marks in self.groups.lock().values_mut() {
            marks.retain(|_, at| *at <= now);
        }
    }

    pub(super) fn expire(&self, position: Timestamp) {
        let mut expired_at = self.expired_at.lock();
        if *expired_at + MARK_LIFETIME < position {
            *expired_at = position;
            self.groups.lock().retain(|_, marks| {
                marks.retain(|_, at| *at + MARK_LIFETIME > position);
                !marks.is_empty()
            });
        }
    }
}

/// Returns what is new in `slice`, sorted by row: the scraped rows from the slot `first` on, or the pushed samples after their marks.
pub(super) fn points(slice: &GroupSlice, first: Timestamp, marks: &Marks) -> Vec<Point> {
    let (rows, is_pushed) = (&slice.rows, slice.group.is_pushed());
    let (mut points, mut buffer) = (
        Vec::with_capacity(slice.series.len()),
        DecodeBuffer::default(),
    );
    let mut groups = marks.groups.lock();
    let mut marks = is_pushed.then(|| groups.entry(slice.group).or_default());
    for (number, series) in slice.series.iter().enumerate() {
        let mut unmarked = Timestamp::MIN;
        let last = match &mut marks {
            Some(marks) => marks
                .entry(series.labels.fingerprint().0[0])
                .or_insert(unmarked),
            None => &mut unmarked,
        };
        let mut add = |row: u32, index: usize, sample: Sample| {
            // An exporter repeats an explicit timestamp until it has a new value.
            if sample.at > *last {
                let previous = std::mem::replace(last, sample.at);
                if is_pushed || rows[row as usize].slot >= first {
                    points.push(Point {
                        row,
                        series: number as u32,
                        index: index as u32,
                        sample,
                        previous,
                    });
                }
            }
        };
        let values = series
            .rows
            .iter()
            .zip(series.values.numbers(&mut buffer))
            .enumerate();
        for (index, (row, value)) in values.filter(|(_, (_, value))| !is_deleted_nan(**value)) {
            let header = &rows[row as usize];
            let at = series.times.get(index).copied().unwrap_or(header.at);
            add(row, index, Sample { at, value: *value });
            let can_end =
                !is_pushed && (at == header.at || header.stamp.timestamps.tracks_staleness);
            if let Some(next) = rows.get(row as usize + 1)
                && can_end
                && series.rows.get(index + 1) != Some(row + 1)
            {
                add(
                    row + 1,
                    index,
                    Sample {
                        at: next.at,
                        value: STALE_NAN,
                    },
                );
            }
        }
    }
    points.sort_by_key(|point| point.row);
    points
}

#[cfg(test)]
mod tests {
    use model::{Labels, NodeId, Outcome, RowHeader, SeriesSlice, Stamp, TimestampRules};

    use super::*;

    /// Returns the points from the time 20 on, of series with these rows and explicit times in rows at 10, 20 and 30.
    fn listed(group: GroupKey, columns: &[(&[u32], &[i64])], marks: &Marks) -> String {
        let at = Timestamp::from_millis;
        let stamp = Stamp {
            outcome: Outcome::Success,
            epoch: 1,
            rank: 0,
            node: NodeId(1),
            timestamps: TimestampRules::NONE,
        };
        let series = columns
            .iter()
            .zip(["a", "b", "c"])
            .map(|((rows, times), name)| SeriesSlice {
                labels: Labels::from_pairs([("__name__", name)]),
                rows: rows.to_vec().into(),
                values: vec![1.0; rows.len()].into(),
                times: times.iter().copied().map(at).collect(),
                ..SeriesSlice::default()
            });
        let rows = [10, 20, 30]
            .map(|time| RowHeader {
                slot: at(time),
                at: at(time),
                stamp,
            })
            .into();
        let slice = GroupSlice {
            group,
            rows,
            series: series.collect(),
        };
        let text = |point: &Point| {
            format!(
                "{}@{}={}",
                point.series,
                point.sample.at.as_millis(),
                point.sample.value
            )
        };
        Vec::from_iter(points(&slice, at(20), marks).iter().map(text)).join(" ")
    }

    #[test]
    fn scraped_series_end_with_a_marker_and_explicit_timestamps_are_not_repeated() {
        let columns: [(&[u32], &[i64]); 3] =
            [(&[0, 2], &[]), (&[0, 1, 2], &[5, 5, 25]), (&[1], &[15])];
        assert_eq!(
            listed(GroupKey(1), &columns, &Marks::default()),
            "0@20=NaN 2@15=1 0@30=1 1@25=1"
        );
    }

    #[test]
    fn a_late_push_repeats_nothing_of_its_group() {
        let (group, marks) = (GroupKey(u64::MAX), Marks::default());
        assert_eq!(listed(group, &[(&[0, 1], &[])], &marks), "0@10=1 0@20=1");
        assert_eq!(
            listed(group, &[(&[0, 1, 2], &[]), (&[0], &[])], &marks),
            "1@10=1 0@30=1"
        );
    }
}
