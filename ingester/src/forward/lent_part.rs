//! Converts the parts of a loan to and from messages.
use std::sync::Arc;

use model::{GroupKey, GroupSlice, Labels, Sample, Timestamp};
use proto::v1;
use tonic::Status;

use super::{
    chunk::{Part, Point},
    marks::Mark,
};
use crate::{
    storage::metadata::{from_message, to_message},
    targets::Targets,
};

/// The series of one message.
const N_SERIES: usize = 1024;

impl Part {
    /// Divides it by series. With `targets`, the messages have the metadata of its target.
    pub(super) fn into_messages(mut self, targets: Option<&Targets>) -> Vec<v1::LentPart> {
        let GroupSlice {
            group,
            rows,
            series,
        } = self.slice;
        let target = targets.and_then(|all| all.get(GroupKey::for_target(group.0)));
        let metadata = target.map(|state| state.metadata()).unwrap_or_default();
        let range = self.mark.range().message(group);
        let (n_messages, mut series) = (series.len().div_ceil(N_SERIES).max(1), series.into_iter());
        let exemplars_message = |(labels, all): (Labels, Vec<_>)| v1::SeriesExemplars {
            labels: Some((&labels).into()),
            exemplars: all.iter().map(Into::into).collect(),
        };
        let next_message = || {
            let slice = GroupSlice {
                group,
                rows: rows.clone(),
                series: series.by_ref().take(N_SERIES).collect(),
            };
            let own =
                (slice.series.iter()).filter_map(|one| self.exemplars.remove_entry(&one.labels));
            v1::LentPart {
                exemplars: own.map(exemplars_message).collect(),
                slice: Some((&slice).into()),
                mark: Some(range.clone()),
                metadata: metadata.iter().map(|one| to_message(one)).collect(),
                ..Default::default()
            }
        };
        let mut messages = Vec::from_iter(std::iter::repeat_with(next_message).take(n_messages));
        messages[0].mark = Some(self.mark.message(group));
        (messages[0].exemplars).extend(self.exemplars.into_iter().map(exemplars_message));
        for point in self.points {
            let message = &mut messages[point.series as usize / N_SERIES];
            message.series.push(point.series % N_SERIES as u32);
            message.rows.push(point.row);
            message.indexes.push(point.index);
            message.times_millis.push(point.sample.at.as_millis());
            message.values.push(point.sample.value);
            message.are_single.push(point.is_single);
        }
        messages
    }

    pub(super) fn of_message(message: v1::LentPart) -> Result<Self, Status> {
        let invalid = || Status::data_loss("a lent part is incomplete");
        let slice = GroupSlice::try_from(message.slice.as_ref().ok_or_else(invalid)?)?;
        let point = |number: usize| {
            let sample = Sample {
                at: Timestamp::from_millis(*message.times_millis.get(number)?),
                value: *message.values.get(number)?,
            };
            let (series, row) = (message.series[number] as usize, *message.rows.get(number)?);
            slice.series.get(series).zip(slice.rows.get(row as usize))?;
            Some(Point {
                is_single: *message.are_single.get(number)?,
                ..Point::new(series, row, *message.indexes.get(number)? as usize, sample)
            })
        };
        let points: Option<Vec<Point>> = (0..message.series.len()).map(point).collect();
        let mut points = points.ok_or_else(invalid)?;
        points.sort_by_key(|point| point.series);
        let mark = Mark::of_message(message.mark.ok_or_else(invalid)?);
        let mut part = Self::new(slice, points, mark, &Mark::default());
        for (series, exemplar) in message.exemplars.iter().flat_map(proto::exemplars_of) {
            part.exemplars.entry(series).or_default().push(exemplar);
        }
        let metadata = message.metadata.into_iter().map(from_message);
        part.metadata = metadata.map(Arc::new).collect();
        Ok(part)
    }
}

#[cfg(test)]
mod tests {
    use model::{Exemplar, RowHeader, STALE_NAN, SeriesSlice, Stamp};

    use super::*;

    /// Returns the points and exemplars of `parts` as sorted lines.
    fn listed(parts: &[Part]) -> Vec<String> {
        let mut lines = Vec::new();
        for part in parts {
            for point in &part.points {
                let labels = &part.slice.series[point.series as usize].labels;
                let (at, bits) = (point.sample.at, point.sample.value.to_bits());
                let place = (point.row, point.index, point.is_last, point.is_single);
                lines.push(format!("{labels:?} {at} {bits} {place:?}"));
            }
            lines.extend(part.exemplars.iter().map(|one| format!("{one:?}")));
        }
        lines.sort();
        lines
    }

    #[test]
    fn a_large_part_arrives_in_several_with_the_same_samples_and_marks() {
        let (at, n_series) = (Timestamp::from_millis, 2 * N_SERIES + 1);
        let labels = |number: usize| Labels::from_pairs([("n", &*number.to_string())]);
        let series = (0..n_series).map(|number| SeriesSlice {
            labels: labels(number),
            rows: vec![0].into(),
            values: vec![number as f64].into(),
            ..SeriesSlice::default()
        });
        let rows = [10, 20].map(|time| RowHeader {
            slot: at(time),
            at: at(time),
            stamp: Stamp::HISTORY,
        });
        let points = (0..n_series).flat_map(|number| {
            [(0, number as f64), (1, STALE_NAN)].map(|(row, value)| {
                let at = rows[row as usize].at;
                Point {
                    is_single: row == 1,
                    ..Point::new(number, row, 0, Sample { at, value })
                }
            })
        });
        let slice = GroupSlice {
            group: GroupKey(1),
            rows: rows.into(),
            series: series.collect(),
        };
        let mark = Mark {
            since: at(5),
            until: at(21),
            rows: [at(10), at(20)].into_iter().collect(),
            ..Mark::default()
        };
        let mut part = Part::new(slice, points.collect(), mark.clone(), &Mark::default());
        for number in [N_SERIES + 1, n_series] {
            let exemplar = Exemplar::from(&v1::Exemplar::default());
            part.exemplars.insert(labels(number), vec![exemplar]);
        }
        let sent = listed(std::slice::from_ref(&part));
        let messages = part.into_messages(None).into_iter();
        let parts = Vec::from_iter(messages.map(|one| Part::of_message(one).unwrap()));
        assert_eq!((parts.len(), listed(&parts)), (3, sent));
        assert_eq!(parts[0].mark, mark);
        assert!(parts[1].exemplars.contains_key(&labels(N_SERIES + 1)));
    }
}
