//! Selects run while rows are appended, flushed, compacted and dropped. No row may be missing or returned twice.
use std::{
    sync::atomic::{AtomicI64, Ordering},
    thread,
};

use model::Sample;

use super::*;
use crate::PushedSamples;

const STEP: i64 = 600_000;
/// A hundred hours: rows are flushed every 80 minutes, compacted every two hours, and dropped by day.
const N_ROWS: i64 = 600;
/// The number of rows that readers select, well within retention.
const WINDOW: i64 = 100;
/// How many rows the writer may be ahead of the readers.
const AHEAD: i64 = 20;
const GROUPS: [GroupKey; 2] = [GroupKey(7), GroupKey(0x0001_0000_0000_0007)];

fn pods() -> Vec<Labels> {
    ["1", "2", "3"].map(|pod| series("a", pod)).to_vec()
}

fn pushed() -> Labels {
    Labels::from_pairs([("__name__", "a"), ("job", "j"), ("instance", "i")])
}

/// Appends row `i` to every group, with the value `i` for each series.
fn append_all(db: &Tsdb, i: i64) {
    for group in GROUPS {
        let defined = db.define(group, &pods());
        let mut values = RowValues::new(defined.dictionary);
        for ordinal in defined.ordinals {
            values.set(ordinal, i as f64, None);
        }
        db.append(group, head(i * STEP), &values).unwrap();
    }
    let sample = Sample {
        at: at(i * STEP),
        value: i as f64,
    };
    let (labels, samples) = (pushed(), [sample]);
    let pushed = PushedSamples::floats(&labels, &samples);
    db.append_pushed(&[pushed], &|_| head(0).stamp).unwrap();
}

/// Checks that each group has the rows `first..=last` once, with the right value of each series.
#[track_caller]
fn check(slices: &[GroupSlice], first: i64, last: i64) {
    let expected: Vec<i64> = (first..=last).collect();
    assert_eq!(slices.len(), GROUPS.len() + 1);
    for slice in slices {
        let rows: Vec<i64> = slice.rows.iter().map(|r| r.at.as_millis() / STEP).collect();
        assert_eq!(rows, expected, "rows of {}", slice.group);
        let n_series = if slice.group.is_pushed() { 1 } else { 3 };
        assert_eq!(slice.series.len(), n_series);
        for series in &slice.series {
            let values: Vec<i64> = series
                .values
                .to_numbers()
                .iter()
                .map(|v| *v as i64)
                .collect();
            assert_eq!(values, expected, "values of {}", series.labels);
            assert!(series.rows.iter().eq(0..expected.len() as u32));
        }
    }
}

/// Ends the other threads when one fails.
struct EndOnDrop<'n>(&'n AtomicI64);

impl Drop for EndOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(N_ROWS - 1, Ordering::SeqCst);
    }
}

#[test]
fn a_select_returns_each_row_once_while_rows_move() {
    let options = Options {
        retention: Some(Millis::from_seconds(24 * 3600)),
        rows_per_segment: 8,
        ..Options::default()
    };
    let db = Tsdb::open(Arc::new(MemoryStore::new()), options, at(0)).unwrap();
    let newest = AtomicI64::new(-1);
    let checked = [AtomicI64::new(0), AtomicI64::new(0)];
    thread::scope(|scope| {
        scope.spawn(|| {
            let _end = EndOnDrop(&newest);
            for i in 0..N_ROWS {
                // The rows that a reader selects must not be dropped before it reads them.
                let is_behind = |reader: &AtomicI64| reader.load(Ordering::SeqCst) < i - AHEAD;
                while checked.iter().any(is_behind) {
                    thread::yield_now();
                }
                append_all(&db, i);
                newest.store(i, Ordering::SeqCst);
                // The clock must advance often enough, since rows may not be far ahead of it.
                if i % 4 == 0 {
                    db.maintain(at(i * STEP)).unwrap();
                }
            }
        });
        for reader in &checked {
            let (db, newest) = (&db, &newest);
            scope.spawn(move || {
                let _end = EndOnDrop(reader);
                let mut last = -1;
                while last < N_ROWS - 1 {
                    last = newest.load(Ordering::SeqCst);
                    if last < 0 {
                        thread::yield_now();
                        continue;
                    }
                    let first = (last - WINDOW).max(0);
                    let range = TimeRange::new(at(first * STEP), at(last * STEP)).unwrap();
                    let found = db.select(&[], range).unwrap().map(Result::unwrap);
                    check(&Vec::from_iter(found), first, last);
                    reader.store(last, Ordering::SeqCst);
                }
            });
        }
    });
    let oldest = db.stats().time_range.unwrap().start();
    assert!(oldest > at(0), "nothing was dropped");
}

#[test]
fn a_selection_does_not_return_half_of_a_row_with_newer_series() {
    let db = open(&MemoryStore::new(), 0);
    let samples = [(series("a", "1"), 1.0), (series("a", "2"), 2.0)];
    append(&db, head(10), &samples[..1]).unwrap();
    let selection = db.select(&[], TimeRange::ALL).unwrap();
    append(&db, head(20), &samples).unwrap();
    let slices: Vec<_> = selection.map(Result::unwrap).collect();
    assert_eq!(slices[0].rows, [head(10)]);
}

#[test]
fn a_query_finds_the_series_of_an_index_that_is_being_replaced() {
    let (source, db) = (open(&MemoryStore::new(), 0), open(&MemoryStore::new(), 0));
    append(&source, head(0), &[(series("a", "1"), 1.0)]).unwrap();
    db.receive(select(&source, &[], TimeRange::ALL), &[], 0)
        .unwrap();
    let rebuild = |_| db.build_index(crate::volume::IndexId::Day(0)).unwrap();
    thread::scope(|scope| {
        let rebuilds = scope.spawn(|| (0..2000).for_each(rebuild));
        while !rebuilds.is_finished() {
            assert_eq!(select(&db, &[], TimeRange::ALL).len(), 1);
        }
    });
}
