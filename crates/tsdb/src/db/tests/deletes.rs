//! Deletions: what they hide, what stays visible, and how the data is removed.
use model::{Sample, SeriesQuery, is_deleted_nan};
use store::Store;

use super::*;
use crate::PushedSamples;

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;

fn from_to(from: i64, to: i64) -> TimeRange {
    TimeRange::new(at(from), at(to)).unwrap()
}

/// Deletes samples of the series `name` at the given minute.
fn delete(db: &Tsdb, name: &str, range: TimeRange, minute: i64) {
    let selector = [Matcher::equal("__name__", name)];
    super::delete(db, &selector, range, minute * MINUTE);
}

/// Returns the values of a series with their times in minutes.
fn values(db: &Tsdb, name: &str) -> Vec<(i64, f64)> {
    let mut values = Vec::new();
    for slice in select(db, &[Matcher::equal("__name__", name)], TimeRange::ALL) {
        for series in &slice.series {
            for (row, value) in series.rows.iter().zip(&*series.values.to_numbers()) {
                if !is_deleted_nan(*value) {
                    values.push((slice.rows[row as usize].at.as_millis() / MINUTE, *value));
                }
            }
        }
    }
    values
}

fn push(db: &Tsdb, name: &str, minute: i64, value: f64) {
    let (labels, at) = (series(name, "1"), at(minute * MINUTE));
    let samples = [Sample { at, value }];
    let pushed = PushedSamples::floats(&labels, &samples);
    let written = db.append_unordered(&[pushed], &|_| head(0).stamp).unwrap();
    assert_eq!(written.n_stored, 1);
}

fn scrape(db: &Tsdb, minute: i64) {
    let samples = ["a", "b"].map(|name| (series(name, "1"), minute as f64));
    append(db, head(minute * MINUTE), &samples).unwrap();
}

#[test]
fn deleted_samples_are_hidden_at_once_and_later_ones_are_visible() {
    let store = MemoryStore::new();
    let db = open(&store, HOUR);
    for minute in 0..10 {
        scrape(&db, minute);
        push(&db, "p", minute, 1.0);
        push(&db, "q", minute, 1.0);
    }
    delete(&db, "a", from_to(3 * MINUTE, 99 * MINUTE), 9);
    delete(&db, "p", TimeRange::ALL, 9);
    for minute in 10..12 {
        scrape(&db, minute);
        push(&db, "p", minute, 1.0);
    }
    // One is the newest deleted sample, the other an older one.
    push(&db, "p", 9, 2.0);
    push(&db, "p", 5, 2.0);
    let after_a = [0, 1, 2, 10, 11].map(|minute| (minute, minute as f64));
    let after_p = [(5, 2.0), (9, 2.0), (10, 1.0), (11, 1.0)];
    store.crash();
    let check = |db: &Tsdb| {
        assert_eq!(values(db, "a")[..3], after_a[..3]);
        assert_eq!(
            values(db, "b")[..10],
            [0, 1, 2, 3, 4, 5, 6, 7, 8, 9].map(|m| (m, m as f64))
        );
        assert_eq!(values(db, "q").len(), 10);
    };
    check(&db);
    assert_eq!(values(&db, "a"), after_a);
    assert_eq!(values(&db, "p"), after_p);
    // The deletion survives a crash together with all data before it; later samples were not synced.
    let db = open(&store, HOUR);
    check(&db);
    assert_eq!(values(&db, "p"), []);
}

#[test]
fn a_deleted_sample_differs_from_an_absent_one() {
    let db = open(&MemoryStore::new(), HOUR);
    (0..3).for_each(|minute| scrape(&db, minute));
    delete(&db, "a", from_to(MINUTE, MINUTE), 2);
    let found = select(&db, &[Matcher::equal("__name__", "a")], TimeRange::ALL);
    let values = found[0].series[0].values.to_numbers();
    let is_deleted = values.iter().map(|v| is_deleted_nan(*v));
    assert!(is_deleted.eq([false, true, false]));
}

#[test]
fn compaction_and_cleaning_remove_deleted_samples() {
    let store = MemoryStore::new();
    let db = open(&store, 0);
    let run = |hours: std::ops::Range<i64>| {
        for minute in hours.start * 60..hours.end * 60 {
            scrape(&db, minute);
            push(&db, "p", minute, minute as f64);
            db.maintain(at(minute * MINUTE)).unwrap();
        }
    };
    run(0..5);
    let mut expected: Vec<(i64, f64)> =
        (0..12 * 60).map(|minute| (minute, minute as f64)).collect();
    // One hour is in blocks, the other is not.
    for (from, to) in [(60, 120), (290, 310)] {
        delete(&db, "a", from_to(from * MINUTE, to * MINUTE), 299);
        delete(&db, "p", from_to(from * MINUTE, to * MINUTE), 299);
        expected.retain(|(minute, _)| !(from..=to.min(299)).contains(minute));
    }
    run(5..12);
    assert_eq!(
        (values(&db, "a"), values(&db, "p")),
        (expected.clone(), expected.clone())
    );
    let tombstones = |db: &Tsdb| db.tombstones.current().len();
    assert_eq!(tombstones(&db), 4);
    db.clean_tombstones().unwrap();
    store.sync().unwrap();
    for db in [db.clone(), open(&store, 12 * HOUR)] {
        assert_eq!(tombstones(&db), 0);
        assert_eq!(
            (values(&db, "a"), values(&db, "p")),
            (expected.clone(), expected.clone())
        );
        assert_eq!(values(&db, "b").len(), 12 * 60);
        assert_eq!(db.stats().totals.damaged, 0);
    }
}

#[test]
fn a_completely_deleted_series_is_not_added_to_the_index() {
    let store = MemoryStore::new();
    let db = open(&store, 0);
    (0..30).for_each(|minute| scrape(&db, minute));
    delete(&db, "a", TimeRange::ALL, 29);
    for minute in (30..300).step_by(5) {
        append(&db, head(minute * MINUTE), &[(series("b", "1"), 1.0)]).unwrap();
        db.maintain(at(minute * MINUTE)).unwrap();
    }
    for quarter in 0..20 {
        db.maintain(at(5 * HOUR + quarter * HOUR / 4)).unwrap();
    }
    let query = SeriesQuery {
        selectors: Vec::new(),
        range: TimeRange::ALL,
        limit: None,
    };
    assert_eq!(db.label_values("__name__", &query).unwrap(), ["b"]);
}

#[test]
fn retention_removes_tombstones() {
    let options = Options {
        retention: Some(Millis::new(24 * HOUR)),
        ..Options::default()
    };
    let db = Tsdb::open(Arc::new(MemoryStore::new()), options, at(0)).unwrap();
    scrape(&db, 0);
    delete(&db, "a", TimeRange::ALL, 0);
    // The day of the deleted sample is dropped when all of it has expired.
    for hour in 1..50 {
        scrape(&db, hour * 60);
        db.maintain(at(hour * HOUR)).unwrap();
    }
    assert!(db.tombstones.current().is_empty());
}

#[test]
fn each_deletion_is_applied_once_and_up_to_its_commit() {
    let store = MemoryStore::new();
    let db = open(&store, HOUR);
    // The deletion is applied late, when there are newer rows and the series has vanished.
    (0..10).for_each(|minute| scrape(&db, minute));
    push(&db, "p", 3, 1.0);
    let deletion = |number, name| Deletion {
        number,
        selectors: vec![vec![Matcher::equal("__name__", name)]],
        range: TimeRange::ALL,
        committed: at(4 * MINUTE),
    };
    let deletions = Arc::new(vec![deletion(3, "a"), deletion(5, "p")]);
    db.apply_deletions(&deletions).unwrap();
    let after_a = [5, 6, 7, 8, 9].map(|minute| (minute, minute as f64));
    assert_eq!(
        (values(&db, "a"), values(&db, "p")),
        (after_a.to_vec(), vec![])
    );
    push(&db, "p", 3, 2.0);
    db.sync().unwrap();
    store.crash();
    let db = open(&store, HOUR);
    assert_eq!(db.last_deletion(), 5);
    db.apply_deletions(&deletions).unwrap();
    assert_eq!(values(&db, "a"), after_a);
    assert_eq!(values(&db, "p"), [(3, 2.0)]);
}
