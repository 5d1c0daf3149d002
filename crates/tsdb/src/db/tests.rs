//! Tests of the public interface over a store in memory.
use std::sync::Arc;

use model::{
    Deletion, GroupKey, GroupSlice, Labels, Matcher, Millis, NodeId, Outcome, RowHeader,
    SeriesQuery, Stamp, TimeRange, Timestamp,
};
use store::MemoryStore;

use super::*;
use crate::{DictionaryId, ErrorKind, Ordinal, RowValues};

pub(super) const GROUP: GroupKey = GroupKey(0x0001_0000_0000_0007);

pub(super) fn at(millis: i64) -> Timestamp {
    Timestamp::from_millis(millis)
}

pub(super) fn head(slot: i64) -> RowHeader {
    RowHeader {
        slot: at(slot),
        at: at(slot),
        stamp: Stamp {
            outcome: Outcome::Success,
            epoch: 1,
            rank: 0,
            node: NodeId(1),
            timestamps: model::TimestampRules::NONE,
        },
    }
}

pub(super) fn series(name: &str, pod: &str) -> Labels {
    Labels::from_pairs([("__name__", name), ("pod", pod)])
}

pub(super) fn open(store: &MemoryStore, now: i64) -> Tsdb {
    Tsdb::open(Arc::new(store.clone()), Options::default(), at(now)).unwrap()
}

pub(super) fn append(
    db: &Tsdb,
    head: RowHeader,
    samples: &[(Labels, f64)],
) -> Result<AppendOutcome, TsdbError> {
    let labels: Vec<Labels> = samples.iter().map(|(l, _)| l.clone()).collect();
    let defined = db.define(GROUP, &labels);
    let mut values = RowValues::new(defined.dictionary);
    for (ordinal, (_, value)) in defined.ordinals.iter().zip(samples) {
        values.set(*ordinal, *value, None);
    }
    db.append(GROUP, head, &values)
}

/// Deletes samples of the series that match `selector`, in a deletion that was committed at `committed`.
pub(super) fn delete(db: &Tsdb, selector: &[Matcher], range: TimeRange, committed: i64) {
    let deletion = Deletion {
        number: db.last_deletion() + 1,
        selectors: vec![selector.to_vec()],
        range,
        committed: at(committed),
    };
    db.apply_deletions(&Arc::new(vec![deletion])).unwrap();
}

pub(super) fn select(db: &Tsdb, matchers: &[Matcher], range: TimeRange) -> Vec<GroupSlice> {
    let slices = db.select(matchers, range).unwrap();
    slices.map(Result::unwrap).collect()
}

/// Formats each row as `slot: name/pod=value …`.
pub(super) fn text(slices: &[GroupSlice]) -> Vec<String> {
    let mut lines = Vec::new();
    for slice in slices {
        for (i, row) in slice.rows.iter().enumerate() {
            let mut samples: Vec<String> = slice
                .series
                .iter()
                .filter_map(|s| {
                    let at = s.rows.iter().position(|r| r as usize == i)?;
                    let time = s.times.get(at).map_or(String::new(), |t| format!("@{t}"));
                    let (name, pod) = (s.labels.metric_name(), s.labels.value("pod"));
                    Some(format!(" {name}/{pod}={}{time}", s.values.to_numbers()[at]))
                })
                .collect();
            samples.sort();
            lines.push(format!("{}:{}", row.slot.as_millis(), samples.concat()));
        }
    }
    lines
}

#[test]
fn rows_are_visible_at_once_and_after_a_crash_if_synced() {
    let store = MemoryStore::new();
    let db = open(&store, 0);
    append(
        &db,
        head(10),
        &[(series("a", "1"), 1.0), (series("b", "1"), 2.0)],
    )
    .unwrap();
    append(
        &db,
        head(20),
        &[(series("b", "1"), 3.0), (series("b", "2"), 4.0)],
    )
    .unwrap();
    db.sync().unwrap();
    append(&db, head(30), &[(series("c", "1"), 5.0)]).unwrap();
    let all = ["10: a/1=1 b/1=2", "20: b/1=3 b/2=4", "30: c/1=5"];
    assert_eq!(text(&select(&db, &[], TimeRange::ALL)), all);
    // A crash of the process loses nothing, …
    assert_eq!(text(&select(&open(&store, 0), &[], TimeRange::ALL)), all);
    // … a crash of the machine loses what was not synced.
    store.crash();
    let db = open(&store, 0);
    assert_eq!(text(&select(&db, &[], TimeRange::ALL)), all[..2]);
    append(&db, head(30), &[(series("d", "1"), 6.0)]).unwrap();
    let matcher = Matcher::equal("__name__", "b");
    assert_eq!(
        text(&select(&db, &[matcher], TimeRange::ALL)),
        ["10: b/1=2", "20: b/1=3 b/2=4", "30:"]
    );
    let matcher = Matcher::equal("__name__", "a");
    let range = TimeRange::new(at(15), at(40)).unwrap();
    assert_eq!(select(&db, &[matcher], range), []);
}

#[test]
fn the_better_row_of_a_slot_replaces_the_other() {
    let store = MemoryStore::new();
    let db = open(&store, 0);
    let stamped = |slot, epoch| {
        let mut head = head(slot);
        head.stamp.epoch = epoch;
        head
    };
    let row = |value| [(series("a", "1"), value)];
    assert_eq!(
        append(&db, stamped(10, 2), &row(1.0)).unwrap(),
        AppendOutcome::Stored
    );
    assert_eq!(
        append(&db, stamped(20, 2), &row(2.0)).unwrap(),
        AppendOutcome::Stored
    );
    assert_eq!(
        append(&db, stamped(10, 2), &row(3.0)).unwrap(),
        AppendOutcome::Ignored
    );
    assert_eq!(
        append(&db, stamped(10, 1), &row(4.0)).unwrap(),
        AppendOutcome::Ignored
    );
    let better = [(series("b", "1"), 5.0)];
    assert_eq!(
        append(&db, stamped(10, 3), &better).unwrap(),
        AppendOutcome::Replaced
    );
    let error = append(&db, stamped(15, 9), &row(6.0)).unwrap_err();
    assert!(matches!(error, TsdbError::OutOfOrder { .. }));
    assert_eq!(error.kind(), ErrorKind::Invalid);
    let expected = ["10: b/1=5", "20: a/1=2"];
    assert_eq!(text(&select(&db, &[], TimeRange::ALL)), expected);
    assert_eq!(
        text(&select(&open(&store, 0), &[], TimeRange::ALL)),
        expected
    );
    assert_eq!(db.stats().totals.rows_rejected, 1);
}

#[test]
fn rows_far_from_the_clock_are_rejected() {
    let db = open(&MemoryStore::new(), 0);
    let error = append(&db, head(3_600_001), &[]).unwrap_err();
    assert!(matches!(error, TsdbError::OutOfBounds { .. }));
    db.maintain(at(1_000)).unwrap();
    append(&db, head(3_600_001), &[]).unwrap();
    let kept = Options::default().retention.unwrap_or(Millis::ZERO);
    let error = append(&db, head(-kept.as_millis()), &[]).unwrap_err();
    assert!(matches!(error, TsdbError::OutOfBounds { .. }));
}

#[test]
fn unknown_ordinals_are_rejected() {
    let db = open(&MemoryStore::new(), 0);
    let defined = db.define(GROUP, &[series("a", "1")]);
    let mut values = RowValues::new(defined.dictionary);
    values.set(Ordinal(1), 1.0, None);
    let error = db.append(GROUP, head(10), &values).unwrap_err();
    assert!(matches!(error, TsdbError::ReplacedDictionary { .. }));
    // An empty row may name any dictionary.
    let empty = RowValues::new(DictionaryId(999));
    assert_eq!(
        db.append(GROUP, head(10), &empty).unwrap(),
        AppendOutcome::Stored
    );
}

#[test]
fn a_sample_is_in_range_by_its_explicit_timestamp() {
    let db = open(&MemoryStore::new(), 0);
    let defined = db.define(GROUP, &[series("a", "1"), series("b", "1")]);
    for slot in [100_000, 200_000] {
        let mut values = RowValues::new(defined.dictionary);
        values.set(defined.ordinals[0], 1.0, Some(at(slot - 50_000)));
        values.set(defined.ordinals[1], 2.0, None);
        db.append(GROUP, head(slot), &values).unwrap();
    }
    let range = TimeRange::new(at(140_000), at(160_000)).unwrap();
    assert_eq!(
        text(&select(&db, &[Matcher::equal("__name__", "a")], range)),
        ["200000: a/1=1@150.000"]
    );
    assert_eq!(select(&db, &[Matcher::equal("__name__", "b")], range), []);
    // The timestamp is too old for the slot: the sample is dropped and counted.
    let mut values = RowValues::new(defined.dictionary);
    values.set(defined.ordinals[0], 1.0, Some(at(-4_000_000)));
    values.set(defined.ordinals[1], 2.0, None);
    db.append(GROUP, head(300_000), &values).unwrap();
    assert_eq!(db.stats().totals.samples_out_of_window, 1);
}

#[test]
fn a_mostly_unused_dictionary_is_replaced() {
    let store = MemoryStore::new();
    let db = open(&store, 0);
    let page = |from: usize, n| -> Vec<(Labels, f64)> {
        (from..from + n)
            .map(|i| (series("a", &i.to_string()), i as f64))
            .collect()
    };
    let old = db.define(
        GROUP,
        &page(0, 1000)
            .iter()
            .map(|(l, _)| l.clone())
            .collect::<Vec<_>>(),
    );
    append(&db, head(10), &page(0, 10)).unwrap();
    append(&db, head(20), &page(1000, 20)).unwrap();
    let new = db.define(GROUP, &[series("a", "1000")]);
    assert!(new.dictionary > old.dictionary);
    for db in [db.clone(), open(&store, 0)] {
        let slices = select(&db, &[], TimeRange::ALL);
        assert_eq!(slices[0].series.len(), 30);
        assert_eq!(slices[0].rows.len(), 2);
    }
}

#[test]
fn lists_are_empty_long_after_the_last_sample() {
    let (store, hour) = (MemoryStore::new(), 3_600_000);
    let db = open(&store, 0);
    append(&db, head(10), &[(series("a", "1"), 1.0)]).unwrap();

    for db in [db.clone(), open(&store, 0)] {
        for (start, n_series) in [(10, 1), (3 * hour, 0), (9000 * hour, 0)] {
            let query = SeriesQuery {
                selectors: Vec::new(),
                range: TimeRange::between(at(start), Timestamp::MAX),
                limit: None,
            };
            assert_eq!(db.label_names(&query).unwrap().len(), 2 * n_series);
            assert_eq!(db.label_values("pod", &query).unwrap().len(), n_series);
            assert_eq!(db.series(&query).unwrap().len(), n_series);
        }
    }
}

#[test]
fn labels_and_series_are_sorted_and_limited() {
    let db = open(&MemoryStore::new(), 0);
    append(
        &db,
        head(10),
        &[(series("b", "2"), 1.0), (series("a", "1"), 2.0)],
    )
    .unwrap();
    let query = |selectors: &[Vec<Matcher>], limit| SeriesQuery {
        selectors: selectors.to_vec(),
        range: TimeRange::ALL,
        limit,
    };
    assert_eq!(
        db.label_names(&query(&[], None)).unwrap(),
        ["__name__", "pod"]
    );
    assert_eq!(
        db.label_values("pod", &query(&[], None)).unwrap(),
        ["1", "2"]
    );
    assert_eq!(db.label_values("pod", &query(&[], Some(1))).unwrap(), ["1"]);
    let sets = [vec![Matcher::equal("__name__", "b")]];
    assert_eq!(db.label_values("pod", &query(&sets, None)).unwrap(), ["2"]);
    assert_eq!(
        db.series(&query(&[], None)).unwrap(),
        [series("a", "1"), series("b", "2")]
    );
}

#[test]
fn a_newer_format_is_rejected() {
    let store = MemoryStore::new();
    drop(open(&store, 0));
    let mut batch = Batch::new();
    batch.put(META, FORMAT_KEY, "9");
    store.write(batch).unwrap();
    let error = Tsdb::open(Arc::new(store), Options::default(), at(0)).unwrap_err();
    assert_eq!(
        error.to_string(),
        "its format is 9, this release knows 8: start the release that wrote it, or name another directory"
    );
}

#[test]
fn earlier_formats_are_read_and_closed_to_their_releases() {
    for format in ["2", "3", "4", "5", "6", "7"] {
        let store = MemoryStore::new();
        append(&open(&store, 0), head(10), &[(series("a", "1"), 1.0)]).unwrap();
        let mut batch = Batch::new();
        batch.put(META, FORMAT_KEY, format);
        store.write(batch).unwrap();
        assert_eq!(
            text(&select(&open(&store, 0), &[], TimeRange::ALL)),
            ["10: a/1=1"]
        );
        assert_eq!(store.get(META, FORMAT_KEY).unwrap().unwrap(), b"8");
    }
}

mod archived;
mod churn;
mod clock;
mod commit;
mod concurrent;
mod copies;
mod damage;
mod deleted_labels;
mod deletes;
mod differential;
mod extras;
mod history;
mod horizon;
mod isolation;
mod label_values;
mod model_based;
mod needs;
mod pushed;
mod receive;
mod running_digests;
mod sealed;
