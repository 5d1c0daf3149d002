//! Converts group slices to and from messages. Columns remain encoded.
use std::borrow::Cow;

use column::{EncodedRun, Reader, Values, put_uvarint};
use model::{
    GroupKey, GroupSlice, Labels, NodeId, Outcome, Presence, RowHeader, SeriesSlice, SparseColumn,
    Stamp, Timestamp, TimestampRules,
};

use crate::{SampleExtras, WireError, sample_extras, sample_extras_message, thinning, v1};

impl From<&GroupSlice> for v1::GroupSlice {
    fn from(slice: &GroupSlice) -> Self {
        let mut message = without_labels(slice, |_| true);
        for (message, series) in message.series.iter_mut().zip(&slice.series) {
            message.labels = Some((&series.labels).into());
        }
        message
    }
}

impl v1::GroupSlice {
    /// Replaces the explicit timestamps of each series by a reference, if an earlier series has the same.
    pub fn borrow_times(&mut self) {
        let mut lenders = foldhash::HashMap::<Vec<u8>, u32>::default();
        for (series, index) in self
            .series
            .iter_mut()
            .zip(0..)
            .filter(|(series, _)| !series.times.is_empty())
        {
            series.times_of = lenders.get(&series.times).copied();
            if series.times_of.is_some() {
                series.times = Vec::new();
            } else {
                lenders.insert(series.times.clone(), index);
            }
        }
    }
}

/// Returns the message of `slice` with the series that `is_included` accepts, without their labels.
pub(crate) fn without_labels(
    slice: &GroupSlice,
    mut is_included: impl FnMut(&SeriesSlice) -> bool,
) -> v1::GroupSlice {
    let series = slice.series.iter().filter(|series| is_included(series));
    let stamps = slice.rows.chunk_by(|a, b| a.stamp == b.stamp);
    v1::GroupSlice {
        is_continued: false,
        group: slice.group.0,
        slots: encode_times(slice.rows.iter().map(|row| row.slot)),
        times: encode_times(slice.rows.iter().map(|row| row.at)),
        stamps: stamps
            .map(|run| stamp_run(run[0].stamp, run.len() as u32))
            .collect(),
        series: series
            .map(|s| series_message(s, slice.rows.len()))
            .collect(),
    }
}

impl TryFrom<&v1::GroupSlice> for GroupSlice {
    type Error = WireError;

    fn try_from(message: &v1::GroupSlice) -> Result<Self, WireError> {
        let error = |what: &str| WireError::Column {
            group: message.group,
            what: what.to_owned(),
        };
        let slots = decode_times(&message.slots).ok_or_else(|| error("slots"))?;
        let times = decode_times(&message.times).ok_or_else(|| error("times"))?;
        let n_stamps: u64 = message.stamps.iter().map(|run| u64::from(run.n_rows)).sum();
        if times.len() != slots.len() || n_stamps != slots.len() as u64 {
            return Err(error("slots, times and stamps differ in length"));
        }
        let stamps = message
            .stamps
            .iter()
            .flat_map(|run| std::iter::repeat_n(stamp(run), run.n_rows as usize));
        let rows: Vec<RowHeader> = slots
            .into_iter()
            .zip(times)
            .zip(stamps)
            .map(|((slot, at), stamp)| RowHeader { slot, at, stamp })
            .collect();
        let no_labels = Labels::empty();
        let series = |series: &v1::SeriesSlice| {
            let rows = present_rows(&series.presence, rows.len())
                .ok_or_else(|| error("presence reaches past the rows"))?;
            let values = values(series, rows.len()).ok_or_else(|| error("values"))?;
            let lender = series
                .times_of
                .map_or(Some(series), |index| message.series.get(index as usize));
            let times = lender
                .and_then(|lender| decode_times(&lender.times))
                .ok_or_else(|| error("explicit times"))?;
            if values.len() != rows.len() || !(times.is_empty() || times.len() == rows.len()) {
                return Err(error("values and presence differ in length"));
            }
            // Only extras need decoded values.
            let sums = match series.beside {
                Some(_) => values.to_numbers(),
                None => Cow::default(),
            };
            let SampleExtras { histograms, starts } =
                sample_extras(series.beside.as_ref(), &sums).ok_or_else(|| error("extras"))?;
            let omitted = match &series.omitted {
                Some(omitted) => thinning::omitted(omitted, values.len())
                    .ok_or_else(|| error("omitted samples"))?,
                None => SparseColumn::new(),
            };
            Ok(SeriesSlice {
                labels: series
                    .labels
                    .as_ref()
                    .map_or_else(|| no_labels.clone(), Into::into),
                rows,
                values,
                times,
                histograms,
                starts,
                omitted,
            })
        };
        let series = message
            .series
            .iter()
            .map(series)
            .collect::<Result<_, _>>()?;
        Ok(Self {
            group: GroupKey(message.group),
            rows,
            series,
        })
    }
}

fn series_message(series: &SeriesSlice, n_rows: usize) -> v1::SeriesSlice {
    v1::SeriesSlice {
        labels: None,
        times_of: None,
        presence: presence_runs(&series.rows, n_rows),
        packs: series.values.runs().iter().map(run_message).collect(),
        values: encode_numbers(series.values.tail()),
        times: if series.times.is_empty() {
            Vec::new()
        } else {
            encode_times(series.times.iter().copied())
        },
        beside: sample_extras_message(&series.histograms, &series.starts),
        omitted: thinning::omitted_message(&series.omitted),
    }
}

/// Returns the lengths of runs of absent, present, absent, … rows as varints, without trailing absent rows. Empty if the
/// series is present in all rows.
fn presence_runs(rows: &Presence, n_rows: usize) -> Vec<u8> {
    let (mut runs, mut next) = (Vec::new(), 0);
    if rows.len() == n_rows {
        return runs;
    }
    if rows.as_range().is_none() {
        // An imported series with times of its own has a run for each sample.
        runs.reserve(3 * rows.len());
    }
    rows.runs().for_each(|run| {
        put_uvarint(&mut runs, (run.start - next).into());
        put_uvarint(&mut runs, (run.end - run.start).into());
        next = run.end;
    });
    if runs.is_empty() {
        put_uvarint(&mut runs, n_rows as u64);
    }
    runs
}

/// The maximum number of values in an [`EncodedRun`], which bounds the memory for decoding one.
const MAX_RUN_VALUES: usize = 1 << 16;

/// Decodes [`presence_runs`]. Returns `None` if the runs exceed `n_rows`.
fn present_rows(runs: &[u8], n_rows: usize) -> Option<Presence> {
    let n_rows = u32::try_from(n_rows).ok()?;
    if runs.is_empty() {
        return Some(Presence::from_range(0..n_rows));
    }
    let (mut reader, mut rows, mut end) = (Reader::new(runs), Vec::new(), 0);
    let end_of_run = |reader: &mut Reader<'_>, start: u32| {
        let length = u32::try_from(reader.uvarint().ok()?).ok()?;
        start.checked_add(length).filter(|end| *end <= n_rows)
    };
    while !reader.rest().is_empty() {
        let start = end_of_run(&mut reader, end)?;
        if reader.rest().is_empty() {
            break;
        }
        end = end_of_run(&mut reader, start)?;
        if rows.is_empty() {
            if reader.rest().is_empty() {
                return Some(Presence::from_range(start..end));
            }
            rows.reserve(runs.len() / 2);
        }
        match end - start {
            1 => rows.push(start),
            _ => rows.extend(start..end),
        }
    }
    Some(rows.into())
}

pub(crate) fn stamp_run(stamp: Stamp, n_rows: u32) -> v1::StampRun {
    let outcome = match stamp.outcome {
        Outcome::End => v1::stamp_run::Outcome::End,
        Outcome::Failed => v1::stamp_run::Outcome::Failed,
        Outcome::Success => v1::stamp_run::Outcome::Success,
    };
    v1::StampRun {
        n_rows,
        outcome: outcome.into(),
        epoch: stamp.epoch,
        rank: u32::from(stamp.rank),
        node: stamp.node.0,
        tracks_staleness: stamp.timestamps.tracks_staleness,
        allows_out_of_order: stamp.timestamps.allows_out_of_order,
    }
}

pub(crate) fn stamp(run: &v1::StampRun) -> Stamp {
    Stamp {
        outcome: match run.outcome() {
            v1::stamp_run::Outcome::End => Outcome::End,
            v1::stamp_run::Outcome::Failed => Outcome::Failed,
            v1::stamp_run::Outcome::Success => Outcome::Success,
        },
        epoch: run.epoch,
        rank: u8::try_from(run.rank).unwrap_or(u8::MAX),
        node: NodeId(run.node),
        timestamps: TimestampRules {
            tracks_staleness: run.tracks_staleness,
            allows_out_of_order: run.allows_out_of_order,
        },
    }
}

fn encode_times(times: impl Iterator<Item = Timestamp>) -> Vec<u8> {
    Vec::from_iter(times.map(|at| at.as_millis().to_le_bytes())).into_flattened()
}

fn decode_times(bytes: &[u8]) -> Option<Vec<Timestamp>> {
    let (words, rest) = bytes.as_chunks::<8>();
    let time = |word: &[u8; 8]| Timestamp::from_millis(i64::from_le_bytes(*word));
    rest.is_empty().then(|| words.iter().map(time).collect())
}

fn run_message(run: &EncodedRun) -> v1::EncodedRun {
    let run = run.to_portable();
    let range = run.part();
    v1::EncodedRun {
        encoded: run.bytes().to_vec(),
        n: run.n_encoded() as u32,
        from: range.start as u32,
        to: range.end as u32,
    }
}

/// Returns the values of `series`, which are at most `n`, or `None` if they are invalid.
fn values(series: &v1::SeriesSlice, n: usize) -> Option<Values> {
    let run = |run: &v1::EncodedRun| {
        let range = run.from as usize..run.to as usize;
        let is_bounded = (run.n as usize) <= MAX_RUN_VALUES && range.len() <= n;
        let encoded = run.encoded.clone().into_boxed_slice();
        is_bounded.then(|| EncodedRun::new(encoded, run.n as usize, range).ok())?
    };
    let mut values: Values = series.packs.iter().map(run).collect::<Option<_>>()?;
    let numbers = Values::from(decode_numbers(&series.values)?);
    let n_numbers = numbers.len();
    values.append(numbers, 0..n_numbers);
    Some(values)
}

fn encode_numbers(numbers: &[f64]) -> Vec<u8> {
    numbers.iter().flat_map(|n| n.to_le_bytes()).collect()
}

fn decode_numbers(bytes: &[u8]) -> Option<Vec<f64>> {
    let (words, rest) = bytes.as_chunks::<8>();
    rest.is_empty()
        .then(|| words.iter().map(|word| f64::from_le_bytes(*word)).collect())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use model::{Histogram, KahanSum, Omitted, ResetHint, STALE_NAN, histogram::Buckets};
    use proptest::prelude::*;

    use super::*;

    fn row(i: i64) -> RowHeader {
        RowHeader {
            slot: Timestamp::from_millis(i * 15_000 + 7),
            at: Timestamp::from_millis(i * 15_000 + 9),
            stamp: Stamp {
                outcome: Outcome::Success,
                epoch: (i / 3) as u64,
                rank: 1,
                node: NodeId(4),
                timestamps: TimestampRules {
                    tracks_staleness: true,
                    allows_out_of_order: false,
                },
            },
        }
    }

    proptest! {
        #[test]
        fn a_slice_survives_the_conversion(present in prop::collection::vec(any::<bool>(), 0..40), has_times: bool, has_extras: bool, statistic in prop::array::uniform2(-1..2)) {
            let rows: Presence = (0..present.len() as u32).filter(|i| present[*i as usize]).collect();
            let times = if has_times { rows.iter().map(|i| Timestamp::from_millis(i64::from(i) * 3)).collect() } else { Vec::new() };
            let mut series = SeriesSlice {
                labels: Labels::from_pairs([("__name__", "up")]),
                values: rows.iter().map(|i| if i % 5 == 0 { STALE_NAN } else { f64::from(i) }).collect(),
                rows,
                times,
                ..SeriesSlice::default()
            };
            for (i, value) in series.values.tail().iter().enumerate().filter(|(i, _)| has_extras && i % 3 == 0) {
                series.starts.push(i as u32, Timestamp::from_millis(-7));
                series.histograms.push(i as u32, Arc::new(Histogram {
                    reset_hint: ResetHint::Gauge,
                    schema: i as i32 - 2,
                    zero_threshold: -0.0,
                    zero_count: -0.0,
                    count: STALE_NAN,
                    sum: *value,
                    positive: Buckets::from_first(-3, vec![1.0, -0.0]),
                    negative: Buckets::from_first(9, vec![0.5; i]),
                    custom_values: [0.1, f64::INFINITY].into(),
                }));
            }
            for i in (0..series.values.len() as u32).filter(|i| !has_extras && i % 3 != 1) {
                let [sum, compensation] = statistic.map(|factor| f64::from(factor) * f64::from(i));
                series.omitted.push(i, Omitted { n: i + 1, statistic: KahanSum { sum, compensation } });
            }
            let slice = GroupSlice {
                group: GroupKey(u64::MAX),
                rows: (0..present.len() as i64).map(row).collect(),
                series: vec![series],
            };
            let sent = v1::GroupSlice::from(&slice);
            prop_assert_eq!(GroupSlice::try_from(&sent).unwrap(), slice);
        }
    }

    #[test]
    fn equal_timestamps_travel_once() {
        let mut slice = slice_of_values(vec![1.0].into());
        slice.series = [5, 6, 5, 6]
            .map(|at| SeriesSlice {
                times: vec![Timestamp::from_millis(at)],
                ..slice.series[0].clone()
            })
            .into();
        let mut sent = v1::GroupSlice::from(&slice);
        sent.borrow_times();
        assert_eq!(
            Vec::from_iter(sent.series.iter().map(|series| series.times.len())),
            [8, 8, 0, 0]
        );
        assert_eq!(GroupSlice::try_from(&sent).unwrap(), slice);
        sent.series[3].times_of = Some(4);
        assert!(GroupSlice::try_from(&sent).is_err());
    }

    #[test]
    fn presence_has_the_encoding_of_older_releases() {
        use prost::Message as _;

        #[derive(Clone, PartialEq, prost::Message)]
        struct Older {
            #[prost(uint32, repeated, tag = "2")]
            presence: Vec<u32>,
        }
        let cases: [(&[u32], &[u32]); 4] = [
            (&[], &[70_000]),
            (&[200, 201], &[200, 2]),
            (&[0, 300, 301, 69_999], &[0, 1, 299, 2, 69_697, 1]),
            (&Vec::from_iter(0..70_000), &[]),
        ];
        for (rows, runs) in cases {
            let rows = Presence::from(rows.to_vec());
            let own = v1::SeriesSlice {
                presence: presence_runs(&rows, 70_000),
                ..Default::default()
            };
            let presence = runs.to_vec();
            assert_eq!(own.encode_to_vec(), Older { presence }.encode_to_vec());
            assert_eq!(present_rows(&own.presence, 70_000), Some(rows));
        }
    }

    #[test]
    fn presence_beyond_the_rows_is_rejected() {
        let slice = GroupSlice {
            group: GroupKey(1),
            rows: vec![row(0)],
            series: vec![],
        };
        let mut sent = v1::GroupSlice::from(&slice);
        sent.series.push(v1::SeriesSlice {
            presence: vec![1, 1],
            values: encode_numbers(&[1.0]),
            ..Default::default()
        });
        assert!(GroupSlice::try_from(&sent).is_err());
    }

    /// Returns a slice with one series, which is present in all rows.
    fn slice_of_values(values: Values) -> GroupSlice {
        let n_rows = values.len() as u32;
        GroupSlice {
            group: GroupKey(1),
            rows: (0..n_rows.into()).map(row).collect(),
            series: vec![SeriesSlice {
                rows: Presence::from_range(0..n_rows),
                values,
                ..SeriesSlice::default()
            }],
        }
    }

    #[test]
    fn encoded_values_are_sent_without_decoding() {
        let numbers: Vec<f64> = (0..100).map(f64::from).collect();
        let mut encoded = Vec::new();
        column::floats::encode(&mut encoded, &numbers);
        let mut values = Values::read(&mut Reader::new(&encoded), 100, 20..90)
            .expect("the column was encoded above");
        assert_eq!(values.runs().len(), 1);
        values.push(f64::NAN);
        let slice = slice_of_values(values);
        let mut sent = v1::GroupSlice::from(&slice);
        assert_eq!(
            (sent.series[0].packs.len(), sent.series[0].values.len()),
            (1, 8)
        );
        let back = GroupSlice::try_from(&sent).unwrap();
        assert_eq!(back, slice);
        assert_eq!(back.series[0].values.to_numbers()[..70], numbers[20..90]);
        // Invalid runs, and runs with more values than rows, are rejected without decoding them.
        for corrupt in [
            |run: &mut v1::EncodedRun| run.encoded[0] = 0xff,
            |run: &mut v1::EncodedRun| run.encoded.truncate(1),
            |run: &mut v1::EncodedRun| run.from = 91,
            |run: &mut v1::EncodedRun| (run.n, run.to) = (u32::MAX, u32::MAX),
        ] {
            let before = sent.series[0].packs[0].clone();
            corrupt(&mut sent.series[0].packs[0]);
            assert!(GroupSlice::try_from(&sent).is_err());
            sent.series[0].packs[0] = before;
        }
    }

    #[test]
    fn a_histogram_without_a_value_is_rejected() {
        let slice = GroupSlice {
            group: GroupKey(1),
            rows: vec![row(0)],
            series: vec![],
        };
        let sent = |index| {
            let mut sent = v1::GroupSlice::from(&slice);
            sent.series.push(v1::SeriesSlice {
                values: encode_numbers(&[1.0]),
                beside: Some(v1::SampleExtras {
                    histogram_places: vec![index],
                    histograms: vec![v1::Histogram::default()],
                    ..Default::default()
                }),
                ..Default::default()
            });
            GroupSlice::try_from(&sent)
        };
        assert!(sent(0).is_ok());
        assert!(sent(1).is_err());
    }
}
