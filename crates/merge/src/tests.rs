use std::{collections::BTreeMap, sync::Arc};

use expect_test::{Expect, expect};
use model::{
    Histogram, HistogramSample, NodeId, Outcome, ResetHint, RowHeader, STALE_NAN, Sample,
    SeriesSlice, Stamp, StartTimestamp, Timestamp, is_stale_nan,
};
use proptest::prelude::*;

use super::*;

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
                if let Some((time, value)) = found
                    && time > newest
                {
                    newest = time;
                    samples.entry(time).or_insert(value);
                }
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

/// Returns a row of group 1 with `samples` of the form `a=1 b=2@5`.
fn scraped(slot: i64, stamp: Stamp, samples: &str) -> Row {
    let sample = |text: &str| {
        let (name, value) = text.split_once('=').unwrap();
        let (value, time) = match value.split_once('@') {
            Some((value, time)) => (value, Some(time.parse().unwrap())),
            None => (value, None),
        };
        let bits = value.parse::<f64>().unwrap().to_bits();
        (name.to_owned(), (bits, time))
    };
    Row {
        group: 1,
        slot,
        at: slot,
        stamp,
        samples: samples.split_whitespace().map(sample).collect(),
    }
}

#[track_caller]
fn check(replicas: &[Vec<Row>], expect: Expect) {
    let merged = merge(replicas.iter().flat_map(|h| slices(h)), TimeRange::ALL);
    let mut text = String::new();
    for series in merged {
        text.push_str(series.labels.metric_name());
        for Sample { at, value } in series.samples {
            if is_stale_nan(value) {
                text.push_str(&format!(" stale@{}", at.as_millis()))
            } else {
                text.push_str(&format!(" {value}@{}", at.as_millis()))
            }
        }
        text.push('\n');
    }
    expect.assert_eq(&text);
}

const OK: Outcome = Outcome::Success;

#[test]
fn a_vanished_series_gets_one_staleness_marker() {
    let rows = vec![
        scraped(10, stamp(OK, 0), "a=1 b=1"),
        scraped(20, stamp(OK, 0), "b=2"),
        scraped(30, stamp(OK, 0), "b=3"),
        scraped(40, stamp(OK, 0), "a=4 b=4"),
    ];
    check(
        &[rows],
        expect![[r#"
            a 1@10 stale@20 4@40
            b 1@10 2@20 3@30 4@40
        "#]],
    );
}

#[test]
fn deleted_samples_are_hidden_and_cause_no_staleness_marker() {
    let deleted = |slot, stamp, samples| {
        let mut row = scraped(slot, stamp, samples);
        for (bits, _) in row.samples.values_mut() {
            *bits = model::DELETED_NAN.to_bits();
        }
        row
    };
    let rows = |rank| {
        vec![
            scraped(10, stamp(OK, rank), "a=1 b=1"),
            deleted(20, stamp(OK, rank), "a=2 b=2"),
            scraped(30, stamp(OK, rank), "a=3"),
            deleted(40, stamp(OK, rank), "a=4"),
            scraped(50, stamp(OK, rank), "c=5"),
        ]
    };
    let expected = expect![[r#"
        a 1@10 3@30
        b 1@10
        c 5@50
    "#]];
    check(&[rows(0)], expected);
    let (first, mut second) = (rows(0), rows(1));
    second.push(scraped(60, stamp(OK, 1), "c=6"));
    check(
        &[first, second],
        expect![[r#"
            a 1@10 3@30
            b 1@10
            c 5@50 6@60
        "#]],
    );
}

#[test]
fn a_replica_fills_the_gaps_of_another() {
    let first = vec![
        scraped(10, stamp(OK, 0), "a=1 b=1"),
        scraped(30, stamp(OK, 0), "a=3 b=3"),
    ];
    let second = vec![scraped(20, stamp(OK, 1), "a=2")];
    check(
        std::slice::from_ref(&first),
        expect![[r#"
            a 1@10 3@30
            b 1@10 3@30
        "#]],
    );
    check(
        &[first, second],
        expect![[r#"
            a 1@10 2@20 3@30
            b 1@10 stale@20 3@30
        "#]],
    );
}

#[test]
fn a_failed_scrape_and_a_removed_target_end_their_series() {
    let rows = vec![
        scraped(10, stamp(OK, 0), "a=1 up=1"),
        scraped(20, stamp(Outcome::Failed, 0), "up=0"),
        scraped(30, stamp(OK, 0), "a=3 up=1"),
        scraped(40, stamp(Outcome::End, 0), ""),
    ];
    check(
        &[rows],
        expect![[r#"
            a 1@10 stale@20 3@30 stale@40
            up 1@10 0@20 1@30 stale@40
        "#]],
    );
}

#[test]
fn rows_of_two_replicas_are_never_mixed() {
    let first = vec![scraped(10, stamp(OK, 0), "a=1")];
    let second = vec![scraped(10, stamp(OK, 1), "a=9 b=9")];
    check(
        &[second, first],
        expect![[r#"
            a 1@10
        "#]],
    );
}

#[test]
fn explicit_timestamps_only_ascend_and_cause_no_staleness_markers() {
    let rows = vec![
        scraped(10, stamp(OK, 0), "a=1@7"),
        scraped(20, stamp(OK, 0), "a=2@7"),
        scraped(30, stamp(OK, 0), "a=3@6"),
        scraped(40, stamp(OK, 0), "a=4@37"),
        scraped(50, stamp(OK, 0), "b=5"),
    ];
    check(
        &[rows],
        expect![[r#"
            a 1@7 4@37
            b 5@50
        "#]],
    );
}

fn with_rules(tracks_staleness: bool, allows_out_of_order: bool) -> Stamp {
    let timestamps = model::TimestampRules {
        tracks_staleness,
        allows_out_of_order,
    };
    Stamp {
        timestamps,
        ..stamp(OK, 0)
    }
}

#[test]
fn tracked_series_with_timestamps_end_whichever_replica_has_the_next_row() {
    let tracked = with_rules(true, false);
    let first = vec![scraped(10, tracked, "a=1@7 b=1@7 c=1@7 ahead=1@25")];
    let second = vec![
        scraped(20, tracked, "b=2@17 c=2@17"),
        scraped(30, stamp(Outcome::Failed, 1), ""),
        scraped(40, tracked, "c=4@37"),
        end(1, 50),
    ];
    let expected = || {
        expect![[r#"
        a 1@7 stale@20
        ahead 1@25
        b 1@7 2@17 stale@30
        c 1@7 2@17 stale@30 4@37 stale@50
    "#]]
    };
    check(&[[first.clone(), second.clone()].concat()], expected());
    check(&[first, second], expected());
}

#[test]
fn a_series_that_can_end_does_when_its_timestamps_step_back() {
    for (rules, first) in [(stamp(OK, 0), "a=1"), (with_rules(true, false), "a=1@10")] {
        let rows = vec![scraped(10, rules, first), scraped(20, rules, "a=2@3")];
        check(
            &[rows],
            expect![[r#"
            a 1@10 stale@20
        "#]],
        );
    }
}

#[test]
fn a_window_admits_timestamps_that_step_back() {
    let rows = vec![
        scraped(10, with_rules(false, true), "a=1@7"),
        scraped(20, with_rules(false, true), "a=2@3"),
        scraped(30, with_rules(false, true), "a=3@7"),
        scraped(40, with_rules(false, false), "a=4@5"),
        scraped(50, with_rules(false, true), "a=5@47"),
    ];
    check(
        &[rows],
        expect![[r#"
        a 2@3 1@7 5@47
    "#]],
    );
}

/// Returns the row that ends `group` at `time`, unless its series continue within 15 ms.
fn end(group: u64, time: i64) -> Row {
    Row {
        group,
        at: time,
        ..scraped(time + 15, stamp(Outcome::End, 0), "")
    }
}

#[test]
fn a_series_that_another_target_continues_in_time_does_not_end() {
    let successor = |slot, samples| Row {
        group: 2,
        ..scraped(slot, stamp(OK, 0), samples)
    };
    let rows = vec![
        scraped(10, stamp(OK, 0), "before=1 at=1 after=1 late=1 gone=1"),
        end(1, 20),
        successor(15, "before=2"),
        successor(20, "before=3 at=3"),
        successor(35, "before=4 at=4 after=4"),
        successor(36, "before=5 at=5 after=5 late=5"),
    ];
    check(
        &[rows],
        expect![[r#"
        after 1@10 4@35 5@36
        at 1@10 3@20 4@35 5@36
        before 1@10 2@15 3@20 4@35 5@36
        gone 1@10 stale@20
        late 1@10 stale@20 5@36
    "#]],
    );
}

#[test]
fn a_group_ends_after_the_last_row_of_any_replica() {
    let early = vec![scraped(10, stamp(OK, 0), "a=1"), end(1, 20)];
    let late = vec![scraped(20, stamp(OK, 1), "a=2"), end(1, 30)];
    let expected = || {
        expect![[r#"
        a 1@10 2@20 stale@30
    "#]]
    };
    check(&[[early.clone(), late.clone()].concat()], expected());
    check(&[early, late], expected());
}

#[test]
fn the_lower_group_key_wins_if_two_groups_have_a_series() {
    let mut pushed = scraped(20, stamp(OK, 0), "a=9");
    pushed.group = 2;
    let mut later = scraped(25, stamp(OK, 0), "a=10");
    later.group = 2;
    let scraped = vec![
        scraped(10, stamp(OK, 0), "a=1"),
        scraped(20, stamp(OK, 0), "a=2"),
    ];
    check(
        &[vec![pushed, later], scraped],
        expect![[r#"
            a 1@10 2@20 10@25
        "#]],
    );
}

#[test]
fn a_duplicate_replica_is_dropped_in_any_order() {
    let whole = vec![
        scraped(10, stamp(OK, 0), "a=1"),
        scraped(20, stamp(OK, 0), "a=2"),
    ];
    let part = vec![scraped(20, stamp(OK, 1), "a=2 b=9")];
    for order in [[&whole, &part], [&part, &whole], [&whole, &whole]] {
        let mut replica_samples = Slices::default();
        let n_sent: usize = order
            .iter()
            .map(|rows| rows.iter().map(|r| r.samples.len()).sum::<usize>())
            .sum();
        let n_dropped: usize = order
            .iter()
            .flat_map(|rows| slices(rows))
            .map(|s| replica_samples.add(s).n_samples)
            .sum();
        assert_eq!(n_sent - n_dropped, 2);
        assert_eq!(replica_samples.groups[&GroupKey(1)], slices(&whole));
    }
}

/// The samples that one replica has of the group [`PUSHED`]: the bits of the value by series and time.
type ReplicaSamples = BTreeMap<(String, i64), u64>;

const PUSHED: GroupKey = GroupKey(1 << 47);

/// Returns the slice of a replica, whose rows are partial.
fn pushed_slice(rank: u8, replica_samples: &ReplicaSamples) -> GroupSlice {
    let mut times: Vec<i64> = replica_samples.keys().map(|(_, time)| *time).collect();
    times.sort_unstable();
    times.dedup();
    let mut series: BTreeMap<&str, SeriesSlice> = BTreeMap::new();
    for ((name, time), bits) in replica_samples {
        let column = series.entry(name).or_insert_with(|| SeriesSlice {
            labels: labels(name),
            ..SeriesSlice::default()
        });
        let row = times.binary_search(time).unwrap();
        if let Some(histogram) = native(*bits) {
            (column.histograms).push(column.rows.len() as u32, Arc::new(histogram));
        }
        column.rows.push(row as u32);
        column.values.push(f64::from_bits(*bits));
    }
    let head = |time: &i64| RowHeader {
        slot: at(*time),
        at: at(*time),
        stamp: stamp(OK, rank),
    };
    GroupSlice {
        group: PUSHED,
        rows: times.iter().map(head).collect(),
        series: series.into_values().collect(),
    }
}

/// Returns the gauge histogram that the bits of its sum encode.
fn native(bits: u64) -> Option<Histogram> {
    (bits > 2).then(|| Histogram {
        reset_hint: ResetHint::Gauge,
        count: bits as f64,
        sum: f64::from_bits(bits),
        ..Histogram::default()
    })
}

fn replica_samples() -> impl Strategy<Value = ReplicaSamples> {
    prop::collection::btree_map(("[a-c]", 0_i64..20), 0_u64..6, 0..30)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn a_pushed_group_is_the_union_of_its_replicas(
        replicas in prop::collection::vec(replica_samples(), 1..4), start in 0_i64..20, span in 0_i64..20,
    ) {
        let range = TimeRange::new(at(start), at(start + span)).unwrap();
        // The lower rank is believed.
        let mut expected: BTreeMap<String, BTreeMap<i64, u64>> = BTreeMap::new();
        for ((name, time), bits) in replicas.iter().rev().flatten() {
            if range.contains(at(*time)) {
                expected.entry(name.clone()).or_default().insert(*time, *bits);
            }
        }
        let series = |(name, samples): (String, BTreeMap<i64, u64>)| {
            let mut series = Series::from_samples(labels(&name), Vec::new());
            for (time, bits) in samples {
                let (at, value) = (at(time), f64::from_bits(bits));
                match native(bits).map(Arc::new) {
                    Some(histogram) => series.histograms.push(HistogramSample { at, histogram }),
                    None => series.samples.push(Sample { at, value }),
                }
            }
            series
        };
        let expected: Vec<Series> = expected.into_iter().map(series).collect();
        let sent: Vec<GroupSlice> = (0..).zip(&replicas).map(|(rank, replica_samples)| pushed_slice(rank, replica_samples)).collect();
        prop_assert_eq!(&merge(sent.clone(), range), &expected);
        prop_assert_eq!(&merge(sent.into_iter().rev(), range), &expected);
    }
}

#[test]
fn a_pushed_replica_without_further_samples_is_dropped() {
    let replica_samples = |samples: &[(&str, i64)]| -> ReplicaSamples {
        let sample = |(name, time): &(&str, i64)| (((*name).to_owned(), *time), 1);
        samples.iter().map(sample).collect()
    };
    let whole = pushed_slice(0, &replica_samples(&[("a", 10), ("a", 20), ("b", 15)]));
    let part = pushed_slice(1, &replica_samples(&[("a", 20), ("b", 15)]));
    let other = pushed_slice(1, &replica_samples(&[("a", 30)]));
    let mut slices = Slices::default();
    assert_eq!(slices.add(part.clone()).n_samples, 0);
    assert_eq!(slices.add(whole.clone()).n_samples, 2);
    assert_eq!(slices.add(part).n_samples, 2);
    assert_eq!(slices.add(other).n_samples, 0);
    let held: usize = slices.groups.values().flatten().map(n_samples).sum();
    assert_eq!(held, 4);
}

/// Returns the slice of a replica with one series; `rows` are slot, rank and the histogram's count, if it is present.
fn counters(rows: &[(i64, u8, Option<f64>)]) -> GroupSlice {
    let mut series = SeriesSlice {
        labels: labels("h"),
        ..SeriesSlice::default()
    };
    for (i, (slot, rank, count)) in rows.iter().enumerate() {
        let Some(count) = count else { continue };
        let place = series.rows.len() as u32;
        let histogram = Histogram {
            count: *count,
            sum: f64::from(*rank),
            ..Histogram::default()
        };
        series.rows.push(i as u32);
        series.values.push(histogram.sum);
        series.histograms.push(place, histogram.into());
        series.starts.push(place, at(*slot - 1));
    }
    let head = |(slot, rank, _): &(i64, u8, Option<f64>)| RowHeader {
        slot: at(*slot),
        at: at(*slot),
        stamp: stamp(OK, *rank),
    };
    GroupSlice {
        group: GroupKey(1),
        rows: rows.iter().map(head).collect(),
        series: vec![series],
    }
}

#[test]
fn resets_are_detected_between_the_histograms_of_the_chosen_rows() {
    let range = TimeRange::new(at(0), at(100)).unwrap();
    let first = counters(&[(10, 0, Some(5.0)), (20, 0, Some(7.0)), (40, 0, None)]);
    let second = counters(&[(10, 1, Some(9.0)), (30, 1, Some(6.0)), (50, 1, Some(8.0))]);
    let only = merge([first.clone()], range);
    let hints = |series: &[Series]| -> Vec<_> {
        let histograms = series[0].histograms.iter();
        let hint =
            |h: &HistogramSample| (h.at.as_millis(), h.histogram.count, h.histogram.reset_hint);
        histograms.map(hint).collect()
    };
    use ResetHint::{NotReset, Unknown};
    assert_eq!(hints(&only), [(10, 5.0, Unknown), (20, 7.0, NotReset)]);
    assert_eq!(only[0].samples.len(), 1);
    assert_eq!(only[0].samples[0].at, at(40));
    for replicas in [[first.clone(), second.clone()], [second, first]] {
        let both = merge(replicas, range);
        // The marker at 40 stands between the last two.
        let expected = [
            (10, 5.0, Unknown),
            (20, 7.0, NotReset),
            (30, 6.0, Unknown),
            (50, 8.0, Unknown),
        ];
        assert_eq!(hints(&both), expected);
        let start = |slot| StartTimestamp {
            at: at(slot),
            start: at(slot - 1),
        };
        assert_eq!(both[0].starts, [10, 20, 30, 50].map(start));
    }
}
