//! Compares the merge of random rows with a naive one.
mod pushed;
mod scraped;
mod thinned;

use std::{collections::BTreeMap, sync::Arc};

use expect_test::{Expect, expect};
use model::{
    Histogram, HistogramSample, NodeId, Outcome, ResetHint, RowHeader, STALE_NAN, Sample,
    SeriesSlice, Stamp, StartTimestamp, Timestamp, is_stale_nan,
};
use proptest::prelude::*;

use super::*;

const OK: Outcome = Outcome::Success;

fn at(millis: i64) -> Timestamp {
    Timestamp::from_millis(millis)
}

fn labels(name: &str) -> Labels {
    Labels::from_pairs([("__name__", name)])
}

/// A row that one ingester wrote.
#[derive(Clone, Debug, PartialEq)]
struct Row {
    group: u64,
    slot: i64,
    at: i64,
    stamp: Stamp,
    /// Name, value, and the explicit timestamp if there is one.
    samples: BTreeMap<String, (u64, Option<i64>)>,
}

/// Returns the rows as a replica sends them: one slice per group.
fn slices(rows: &[Row]) -> Vec<GroupSlice> {
    let mut groups: BTreeMap<u64, Vec<&Row>> = BTreeMap::new();
    for row in rows {
        groups.entry(row.group).or_default().push(row);
    }
    let slice = |(group, mut rows): (u64, Vec<&Row>)| {
        rows.sort_by_key(|row| row.slot);
        let mut series: BTreeMap<&str, SeriesSlice> = BTreeMap::new();
        let explicit: Vec<&str> = (rows.iter())
            .flat_map(|row| row.samples.iter())
            .filter(|(_, (_, time))| time.is_some())
            .map(|(name, _)| name.as_str())
            .collect();
        for (i, row) in rows.iter().enumerate() {
            for (name, (value, time)) in &row.samples {
                let column = series.entry(name).or_insert_with(|| SeriesSlice {
                    labels: labels(name),
                    ..SeriesSlice::default()
                });
                column.rows.push(i as u32);
                column.values.push(f64::from_bits(*value));
                if explicit.contains(&name.as_str()) {
                    column.times.push(at(time.unwrap_or(row.at)));
                }
            }
        }
        let head = |row: &&Row| RowHeader {
            slot: at(row.slot),
            at: at(row.at),
            stamp: row.stamp,
        };
        GroupSlice {
            group: GroupKey(group),
            rows: rows.iter().map(head).collect(),
            series: series.into_values().collect(),
        }
    };
    groups.into_iter().map(slice).collect()
}

/// Merges by brute force: the best row of each slot, then every series row by row.
fn naive(rows: &[Row], range: TimeRange) -> Vec<Series> {
    let mut best: BTreeMap<(u64, i64), &Row> = BTreeMap::new();
    for row in rows {
        let held = best.entry((row.group, row.slot)).or_insert(row);
        if row.stamp.supersedes(&held.stamp) {
            *held = row;
        }
    }
    let names: std::collections::BTreeSet<&String> =
        rows.iter().flat_map(|row| row.samples.keys()).collect();
    let mut all = Vec::new();
    for name in names {
        let mut samples: BTreeMap<i64, f64> = BTreeMap::new();
        let groups: std::collections::BTreeSet<u64> = rows.iter().map(|row| row.group).collect();
        for group in groups {
            // The time of the previous row, if it has the series without a timestamp.
            let (mut newest, mut present) = (i64::MIN, None);
            let (mut leading_marker, mut first) = (None, i64::MAX);
            for row in best.values().filter(|row| row.group == group) {
                let marker = present.map(|_| (row.at, STALE_NAN));
                let before = present.take();
                let found = match row.samples.get(name) {
                    Some((_, Some(time))) if *time != row.at && Some(*time) < before => marker,
                    Some((value, time)) => {
                        present = Some(row.at).filter(|at| time.is_none_or(|time| time == *at));
                        Some((time.unwrap_or(row.at), f64::from_bits(*value)))
                    }
                    None => marker,
                };
                let Some((time, value)) = found else { continue };
                if value.is_nan() && before.is_some_and(|before| at(before) < range.start()) {
                    leading_marker = Some(time);
                } else if time > newest {
                    newest = time;
                    if range.contains(at(time)) {
                        first = first.min(time);
                    }
                    samples.entry(time).or_insert(value);
                }
            }
            if let Some(time) = leading_marker.filter(|time| *time < first) {
                samples.entry(time).or_insert(STALE_NAN);
            }
        }
        let within = |(time, _): &(i64, f64)| range.contains(at(*time));
        let sample = |(time, value)| Sample {
            at: at(time),
            value,
        };
        let samples: Vec<Sample> = samples.into_iter().filter(within).map(sample).collect();
        if !samples.is_empty() {
            all.push(Series::from_samples(labels(name), samples));
        }
    }
    all
}

fn stamp(outcome: Outcome, rank: u8) -> Stamp {
    Stamp {
        outcome,
        epoch: 1,
        rank,
        node: NodeId(u32::from(rank) + 1),
        timestamps: model::TimestampRules::NONE,
    }
}

fn row() -> impl Strategy<Value = Row> {
    let samples = prop::collection::btree_map(
        "[a-d]",
        (0_u64..4, prop::option::weighted(0.1, 0_i64..90)),
        0..5,
    );
    let outcome = prop_oneof![
        8 => Just(Outcome::Success),
        2 => Just(Outcome::Failed),
        1 => Just(Outcome::End),
    ];
    (0_u64..3, 0_i64..8, 0_i64..3, outcome, 0_u8..3, samples).prop_map(
        |(group, slot, late, outcome, rank, mut samples)| {
            match outcome {
                Outcome::Success => {}
                Outcome::Failed => {
                    samples = BTreeMap::from([("up".to_owned(), (0, None))]);
                }
                Outcome::End => samples.clear(),
            }
            let slot = slot * 10 + group as i64;
            Row {
                group,
                slot,
                at: slot + late,
                stamp: stamp(outcome, rank),
                samples,
            }
        },
    )
}

/// Generates rows with unique pairs of slot and stamp, since an ingester writes a slot once.
fn rows() -> impl Strategy<Value = Vec<Row>> {
    prop::collection::vec(row(), 0..40).prop_map(|rows| {
        let mut kept: Vec<Row> = Vec::new();
        for row in rows {
            let same = |k: &Row| (k.group, k.slot, k.stamp) == (row.group, row.slot, row.stamp);
            if !kept.iter().any(same) {
                kept.push(row);
            }
        }
        kept
    })
}

/// Generates rows, and up to four replicas that have all of them together.
fn replicas() -> impl Strategy<Value = (Vec<Row>, Vec<Vec<Row>>)> {
    rows().prop_flat_map(|rows| {
        let n = rows.len();
        (Just(rows), prop::collection::vec(1_u8..16, n)).prop_map(|(rows, held)| {
            let replica = |bit: u8| -> Vec<Row> {
                let holds = |(_, mask): &(&Row, &u8)| **mask & (1 << bit) != 0;
                (rows.iter().zip(&held))
                    .filter(holds)
                    .map(|(row, _)| row.clone())
                    .collect()
            };
            let replicas = (0..4).map(replica).collect();
            (rows, replicas)
        })
    })
}

/// Returns the slices of one replica, which has only the best row of each slot.
fn sent(replica: &[Row]) -> Vec<GroupSlice> {
    let mut best: BTreeMap<(u64, i64), &Row> = BTreeMap::new();
    for row in replica {
        let held = best.entry((row.group, row.slot)).or_insert(row);
        if row.stamp.supersedes(&held.stamp) {
            *held = row;
        }
    }
    slices(&best.into_values().cloned().collect::<Vec<_>>())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn replicas_that_have_all_rows_together_merge_exactly(
        (rows, replicas) in replicas(), start in 0_i64..90, span in 0_i64..90,
    ) {
        let range = TimeRange::new(at(start), at(start + span)).unwrap();
        let merged = merge(replicas.iter().flat_map(|h| sent(h)), range);
        prop_assert_eq!(&merged, &naive(&rows, range));
        let backwards = merge(replicas.iter().rev().flat_map(|h| sent(h)), range);
        prop_assert_eq!(&merged, &backwards);
        let twice = replicas.iter().chain(&replicas).flat_map(|h| sent(h));
        prop_assert_eq!(&merged, &merge(twice, range));
    }

    #[test]
    fn a_failed_row_never_replaces_a_success(rows in rows()) {
        let failed: Vec<Row> = rows.iter().map(|row| Row {
            stamp: Stamp { outcome: Outcome::Failed, epoch: 9, rank: 0, node: NodeId(0), timestamps: model::TimestampRules::NONE },
            samples: BTreeMap::from([("up".to_owned(), (0, None))]),
            ..row.clone()
        }).collect();
        let succeeded: Vec<Row> =
            rows.into_iter().filter(|row| row.stamp.outcome == Outcome::Success).collect();
        let of_same_slots: Vec<Row> = (failed.into_iter())
            .filter(|f| succeeded.iter().any(|s| (s.group, s.slot) == (f.group, f.slot)))
            .collect();
        let both = [sent(&of_same_slots), sent(&succeeded)].concat();
        prop_assert_eq!(merge(both, TimeRange::ALL), merge(sent(&succeeded), TimeRange::ALL));
    }
}
