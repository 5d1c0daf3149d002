//! Examples of scraped groups: staleness, timestamps, ends and histograms.
use super::*;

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
fn an_end_that_the_last_row_of_a_move_has_overtaken_takes_effect_at_its_slot() {
    let staying = vec![scraped(10, stamp(OK, 0), "a=1 b=1"), end(1, 20)];
    let moved = vec![scraped(20, stamp(OK, 1), "a=2 b=2")];
    let successor = vec![Row {
        group: 2,
        ..scraped(32, stamp(OK, 0), "b=3")
    }];
    check(
        &[staying, moved, successor],
        expect![[r#"
        a 1@10 2@20 stale@35
        b 1@10 2@20 3@32
    "#]],
    );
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
        assert_eq!(replica_samples.groups[&(GroupKey(1), 0)], slices(&whole));
    }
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
