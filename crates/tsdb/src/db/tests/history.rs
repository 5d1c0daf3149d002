//! Rows over time: segments, blocks, retention and damage.
use model::SeriesQuery;

use super::*;
use crate::keys::FamilyKind;

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;

/// Appends one row of two series per minute from `from` up to `to`, with maintenance.
fn run(db: &Tsdb, from: i64, to: i64) {
    for slot in (from..to).step_by(MINUTE as usize) {
        let (n, pod) = (slot / MINUTE, (slot / HOUR).to_string());
        append(
            db,
            head(slot),
            &[(series("a", "1"), n as f64), (series("b", &pod), 1.0)],
        )
        .unwrap();
        db.maintain(at(slot)).unwrap();
    }
}

fn names(families: &[String], kind: FamilyKind) -> Vec<i64> {
    kind.spans(families)
}

#[test]
fn rows_are_flushed_and_compacted_and_read_as_one() {
    let store = MemoryStore::new();
    let db = open(&store, 0);
    run(&db, 0, 26 * HOUR);
    let families = db.store.families().unwrap();
    assert_eq!(names(&families, FamilyKind::Blocks), [0]);
    assert_eq!(names(&families, FamilyKind::Segments), [12]);
    assert!(names(&families, FamilyKind::Rows).len() <= 6);
    for db in [db.clone(), open(&store, 26 * HOUR)] {
        assert!(db.stats().n_head_rows < 96);
        let slices = select(&db, &[Matcher::equal("__name__", "a")], TimeRange::ALL);
        assert_eq!(slices.len(), 1);
        assert_eq!(slices[0].rows.len(), 26 * 60);
        let values: Vec<f64> = (0..26 * 60).map(f64::from).collect();
        assert_eq!(slices[0].series[0].values, values.into());
        // A range within one block that includes the row without the series.
        let range = TimeRange::new(at(5 * HOUR - MINUTE), at(5 * HOUR)).unwrap();
        assert_eq!(
            text(&select(&db, &[Matcher::equal("pod", "4")], range)),
            ["17940000: b/4=1", "18000000:"]
        );
        let stats = db.stats();
        let range = TimeRange::new(at(0), at(26 * HOUR - MINUTE)).unwrap();
        assert_eq!(stats.time_range, Some(range));
        assert_eq!(stats.totals.damaged, 0);
    }
}

#[test]
fn labels_of_old_data_are_found_by_period() {
    let db = open(&MemoryStore::new(), 0);
    run(&db, 0, 50 * HOUR);
    let values = |from, to, limit| {
        let query = SeriesQuery {
            selectors: vec![vec![Matcher::equal("__name__", "b")]],
            range: TimeRange::new(at(from), at(to)).unwrap(),
            limit,
        };
        let values = db.label_values("pod", &query).unwrap();
        assert_eq!(db.series(&query).unwrap().len(), values.len());
        assert_eq!(
            db.label_names(&SeriesQuery {
                limit: None,
                ..query
            })
            .unwrap(),
            ["__name__", "pod"]
        );
        values
    };
    let sorted = |range: std::ops::Range<i64>| {
        let mut values: Vec<String> = range.map(|i| i.to_string()).collect();
        values.sort();
        values
    };
    assert_eq!(values(3 * HOUR, 4 * HOUR, None), sorted(2..6));
    assert_eq!(values(0, 50 * HOUR, None), sorted(0..50));
    assert_eq!(values(0, 50 * HOUR, Some(3)), ["0", "1", "10"]);
}

#[test]
fn a_group_that_returns_is_not_mixed_with_its_old_data() {
    let store = MemoryStore::new();
    let mut db = open(&store, 0);
    append(&db, head(0), &[(series("old", "1"), 1.0)]).unwrap();
    for hour in 1..6 {
        db.maintain(at(hour * HOUR)).unwrap();
    }
    assert_eq!(db.stats().n_groups, 0);
    assert_eq!(db.stats().n_series, 0);
    db = open(&store, 6 * HOUR);
    append(&db, head(6 * HOUR), &[(series("new", "1"), 2.0)]).unwrap();
    for db in [db.clone(), open(&store, 6 * HOUR)] {
        assert_eq!(
            text(&select(&db, &[], TimeRange::ALL)),
            ["0: old/1=1", "21600000: new/1=2"]
        );
    }
}

#[test]
fn retention_drops_days_by_age_and_by_size() {
    let store = MemoryStore::new();
    let options = Options {
        retention: Some(Millis::new(24 * HOUR)),
        ..Options::default()
    };
    let db = Tsdb::open(Arc::new(store.clone()), options, at(0)).unwrap();
    run(&db, 0, 49 * HOUR);
    let first = |db: &Tsdb| select(db, &[], TimeRange::ALL)[0].rows[0].slot.as_millis();
    assert_eq!(first(&db), 24 * HOUR);
    let families = db.store.families().unwrap();
    assert_eq!(names(&families, FamilyKind::Blocks), [1]);
    assert_eq!(names(&families, FamilyKind::Series), [1, 2]);
    // Later settings replace the options.
    db.set_retention(Retention {
        time: Some(Millis::new(HOUR / 2)),
        bytes: None,
    });
    db.maintain(at(49 * HOUR)).unwrap();
    assert_eq!(first(&db), 48 * HOUR);
    drop(db);
    let store = MemoryStore::new();
    let db = open(&store, 0);
    run(&db, 0, 49 * HOUR);
    assert_eq!(first(&db), 0);
    drop(db);
    let options = Options {
        retention_bytes: Some(10),
        ..Options::default()
    };
    let db = Tsdb::open(Arc::new(store.clone()), options, at(49 * HOUR)).unwrap();
    assert_eq!(db.dropped_until(), at(0));
    db.maintain(at(49 * HOUR)).unwrap();
    assert_eq!(first(&db), 48 * HOUR);
    assert_eq!(db.first_day(), Some(at(48 * HOUR)));
    store.crash();
    assert_eq!(open(&store, 49 * HOUR).dropped_until(), at(48 * HOUR));
}

#[test]
fn damaged_data_is_reported_and_the_rest_is_returned() {
    let store = MemoryStore::new();
    let db = open(&store, 0);
    run(&db, 0, 10 * HOUR);
    let entry = store.scan("blocks-0", store::KeyRange::ALL).unwrap().next();
    let (key, mut value) = entry.unwrap().unwrap();
    value[9] ^= 1;
    let mut batch = Batch::new();
    batch.put("blocks-0", key, value);
    store.write(batch).unwrap();
    let mut select = db
        .select(&[Matcher::equal("__name__", "a")], TimeRange::ALL)
        .unwrap();
    let slice = select.next().unwrap().unwrap();
    assert_eq!(slice.rows[0].slot, at(2 * HOUR));
    let error = select.next().unwrap().unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Corrupt);
    expect_test::expect!["read the group 0001000000000007: decode the block of group 0001000000000007 up to 7140.000 with dictionary 0 in the family blocks-0: checksum does not match at byte 47"].assert_eq(&error.chain());
    assert!(select.next().is_none());
    assert_eq!(db.stats().totals.damaged, 1);
}

#[test]
fn lost_labels_are_not_replaced_by_others() {
    let store = MemoryStore::new();
    let db = open(&store, 0);
    append(&db, head(0), &[(series("a", "1"), 1.0)]).unwrap();
    append(
        &db,
        head(10),
        &[(series("a", "1"), 2.0), (series("b", "1"), 3.0)],
    )
    .unwrap();
    let last = store.last("series-0", store::KeyRange::ALL).unwrap();
    let (key, mut value) = last.unwrap();
    value[3] ^= 1;
    let mut batch = Batch::new();
    batch.put("series-0", key, value);
    store.write(batch).unwrap();
    let db = open(&store, 0);
    assert_eq!(db.take_damage().len(), 1);
    append(
        &db,
        head(20),
        &[(series("c", "1"), 4.0), (series("d", "1"), 5.0)],
    )
    .unwrap();
    for db in [db, open(&store, 0)] {
        let (mut slices, mut errors) = (Vec::new(), Vec::new());
        for found in db.select(&[], TimeRange::ALL).unwrap() {
            match found {
                Ok(slice) => slices.push(slice),
                Err(error) => errors.push(error),
            }
        }
        let expected = ["0: a/1=1", "10: a/1=2", "20: c/1=4 d/1=5"];
        assert_eq!(text(&slices), expected);
        // The loss is reported for the whole day.
        assert_eq!(errors.len(), 1);
    }
}

#[test]
fn explicit_timestamps_are_found_outside_of_their_block() {
    let store = MemoryStore::new();
    let db = open(&store, 0);
    for slot in (0..10 * HOUR).step_by(10 * MINUTE as usize) {
        let defined = db.define(GROUP, &[series("a", "1"), series("b", "1")]);
        let mut values = RowValues::new(defined.dictionary);
        values.set(
            defined.ordinals[0],
            slot as f64,
            Some(at(slot - 30 * MINUTE)),
        );
        values.set(
            defined.ordinals[1],
            slot as f64,
            Some(at(slot - 30 * MINUTE)),
        );
        db.append(GROUP, head(slot), &values).unwrap();
        db.maintain(at(slot)).unwrap();
    }
    for db in [db.clone(), open(&store, 10 * HOUR)] {
        let range = TimeRange::new(at(110 * MINUTE), at(110 * MINUTE)).unwrap();
        assert_eq!(
            text(&select(&db, &[Matcher::equal("__name__", "b")], range)),
            [
                "6600000: b/1=6600000@4800.000",
                "8400000: b/1=8400000@6600.000"
            ]
        );
    }
}

#[test]
fn a_clock_that_was_far_ahead_deletes_nothing_and_keeps_no_true_row_out() {
    const JUMP: i64 = 40 * 24 * HOUR;
    let store = MemoryStore::new();
    let options = Options {
        retention_delay: Millis::new(24 * HOUR),
        ..Options::default()
    };
    let open =
        |store: &MemoryStore, now| Tsdb::open(Arc::new(store.clone()), options, at(now)).unwrap();
    let mut db = open(&store, 0);
    let scrape = |db: &Tsdb, slot: i64| {
        db.maintain(at(slot)).unwrap();
        let sample = [(series("a", "1"), slot as f64)];
        // The first row after the jump needs a new dictionary.
        let appended = append(db, head(slot), &sample).or_else(|_| append(db, head(slot), &sample));
        assert_eq!(appended.unwrap(), AppendOutcome::Stored);
    };
    let hour = (0..HOUR).step_by(MINUTE as usize);
    hour.clone().for_each(|slot| scrape(&db, slot));
    db = open(&store, JUMP);
    hour.clone().for_each(|slot| scrape(&db, JUMP + slot));
    // The clock is corrected while the process runs, and later once more before a start.
    let mut n_rows = 120;
    for start in [HOUR, 2 * HOUR] {
        hour.clone().for_each(|slot| scrape(&db, start + slot));
        n_rows += 60;
        let found = select(&db, &[], TimeRange::ALL);
        assert_eq!(
            found.iter().map(|slice| slice.rows.len()).sum::<usize>(),
            n_rows
        );
        db = open(&store, start + HOUR);
    }
    let past = TimeRange::new(at(0), at(3 * HOUR)).unwrap();
    let slots: Vec<i64> = select(&db, &[], past)[0]
        .rows
        .iter()
        .map(|r| r.slot.as_millis())
        .collect();
    assert_eq!(
        slots,
        (0..3 * HOUR).step_by(MINUTE as usize).collect::<Vec<_>>()
    );
}
