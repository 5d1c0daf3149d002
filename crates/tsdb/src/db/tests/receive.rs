//! Export and transfer between databases that scraped the same targets and received the same pushes, each with gaps.
mod random;

use std::collections::{BTreeMap, BTreeSet};

use model::{
    Histogram, HistogramSample, Sample, SeriesQuery, Shard, StartTimestamp, is_deleted_nan,
};

use super::{
    differential::{cases, fingerprint, pushed_name, pushed_sample},
    *,
};
use crate::{PushedSamples, TransferOutcome};
use store::Store;

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;
const GROUPS: [GroupKey; 3] = [GroupKey(1), GroupKey(2 << 48), GroupKey((2 << 48) + 7)];

fn from_to(from: i64, to: i64) -> TimeRange {
    TimeRange::new(at(from), at(to)).unwrap()
}

/// The samples of a row: fingerprints and explicit timestamps. Deleted samples are left out.
type Samples = BTreeMap<Labels, (u64, Option<Timestamp>)>;

/// All that is stored.
#[derive(Clone, Debug, Default, PartialEq)]
struct Contents {
    /// By group and slot.
    rows: BTreeMap<(GroupKey, i64), (RowHeader, Samples)>,
    /// By series and time.
    pushed: BTreeMap<(Labels, i64), u64>,
}

impl Contents {
    fn of(slices: &[GroupSlice]) -> Self {
        let mut contents = Self::default();
        for slice in slices {
            let slot = |row: &RowHeader| (slice.group, row.slot.as_millis());
            if !slice.group.is_pushed() {
                let rows = slice
                    .rows
                    .iter()
                    .map(|row| (slot(row), (*row, Samples::new())));
                contents.rows.extend(rows);
            }
            for series in &slice.series {
                for (i, (row, value)) in (series.rows.iter())
                    .zip(&*series.values.to_numbers())
                    .enumerate()
                {
                    if is_deleted_nan(*value) {
                        continue;
                    }
                    let row = &slice.rows[row as usize];
                    let histogram = series.histograms.get(i).map(|h| &**h);
                    let value = fingerprint(*value, histogram, series.starts.get(i));
                    let labels = series.labels.clone();
                    let previous = if slice.group.is_pushed() {
                        let time = row.slot.as_millis();
                        contents.pushed.insert((labels, time), value).is_some()
                    } else {
                        let (_, samples) = contents.rows.get_mut(&slot(row)).unwrap();
                        let time = series.times.get(i).copied();
                        let time = time.filter(|time| *time != row.at);
                        samples.insert(labels, (value, time)).is_some()
                    };
                    assert!(!previous, "a sample came twice");
                }
            }
        }
        contents
    }

    /// Adds what `other` has, by the rules of the stamps.
    fn merge(&mut self, other: &Self) {
        for (slot, row) in &other.rows {
            let stored = self.rows.get(slot);
            if stored.is_none_or(|stored| row.0.stamp.supersedes(&stored.0.stamp)) {
                self.rows.insert(*slot, row.clone());
            }
        }
        for (key, value) in &other.pushed {
            self.pushed.entry(key.clone()).or_insert(*value);
        }
    }
}

fn export(db: &Tsdb, range: TimeRange) -> (Vec<GroupSlice>, Vec<Arrival>) {
    let export = db.export(Shard::all(), range).unwrap();
    let arrivals = export.arrivals().to_vec();
    (export.map(Result::unwrap).collect(), arrivals)
}

/// Returns all that is stored. Checks that a select of all series returns the same.
fn contents(db: &Tsdb) -> Contents {
    let (exported, _) = export(db, TimeRange::ALL);
    let with_series = exported.iter().filter(|slice| !slice.series.is_empty());
    let with_series: BTreeSet<GroupKey> = with_series.map(|slice| slice.group).collect();
    let with_series = exported.iter().filter(|s| with_series.contains(&s.group));
    let with_series: Vec<GroupSlice> = with_series.cloned().collect();
    let selected = select(db, &[], TimeRange::ALL);
    assert_eq!(Contents::of(&selected), Contents::of(&with_series));
    Contents::of(&exported)
}

fn receive(from: &Tsdb, to: &Tsdb, range: TimeRange) -> TransferOutcome {
    let (slices, arrivals) = export(from, range);
    to.receive(slices, &arrivals, from.last_deletion()).unwrap()
}

/// Appends a row with the value `slot` for each series of `names`.
fn scrape(db: &Tsdb, row: RowHeader, names: &[&str]) {
    let samples: Vec<(Labels, f64)> = (names.iter())
        .map(|name| (series(name, "1"), row.slot.as_millis() as f64))
        .collect();
    append(db, row, &samples).unwrap();
}

fn stamped(slot: i64, outcome: Outcome, node: u32) -> RowHeader {
    let mut row = head(slot);
    row.stamp.outcome = outcome;
    row.stamp.node = NodeId(node);
    row
}

#[test]
fn received_rows_are_found_at_once_after_a_crash_and_after_compaction() {
    let (store, now) = (MemoryStore::new(), 30 * HOUR);
    let (a, b) = (open(&store, now), open(&MemoryStore::new(), now));
    // Node 1 missed most of the time, and for the rest its rows are better.
    for minute in (0..30 * 60).step_by(10) {
        let slot = minute * MINUTE;
        scrape(&b, stamped(slot, Outcome::Success, 2), &["up", "b"]);
        if !(60..28 * 60).contains(&minute) {
            scrape(&a, stamped(slot, Outcome::Success, 1), &["up", "a"]);
        }
    }
    b.compact(at(now)).unwrap();
    let outcome = receive(&b, &a, TimeRange::ALL);
    assert_eq!((outcome.n_rows, outcome.n_samples), (27 * 6, 27 * 12));
    let check = |db: &Tsdb| {
        let query = |selectors| SeriesQuery {
            selectors,
            range: from_to(5 * HOUR, 6 * HOUR),
            limit: None,
        };
        let names = db.label_values("__name__", &query(vec![])).unwrap();
        assert_eq!(names[names.len() - 2..], ["b", "up"]);
        let b = vec![vec![Matcher::equal("__name__", "b")]];
        assert_eq!(db.series(&query(b)).unwrap(), [series("b", "1")]);
        let up = select(db, &[Matcher::equal("__name__", "up")], TimeRange::ALL);
        assert_eq!(up[0].rows.len(), 30 * 6);
        assert_eq!(up[0].series[0].rows.len(), 30 * 6);
        let nodes = up[0].rows.iter().map(|row| row.stamp.node.0);
        let expected = |minute| {
            if (60..28 * 60).contains(&minute) {
                2
            } else {
                1
            }
        };
        assert!(nodes.eq((0..30 * 60).step_by(10).map(expected)));
        assert_eq!(db.stats().time_range, Some(from_to(0, now - 10 * MINUTE)));
        assert_eq!(db.verify().unwrap().problems, [""; 0]);
        contents(db)
    };
    let first = check(&a);
    store.crash();
    let a = open(&store, now);
    let lost = from_to(0, now);
    assert_eq!(receive(&b, &a, lost), TransferOutcome::default());
    a.compact(at(now + HOUR)).unwrap();
    assert_eq!(check(&a), first);
    assert_eq!(check(&open(&store, now)), first);
}

#[test]
fn rows_without_samples_end_series_after_a_transfer() {
    let (a, b) = (
        open(&MemoryStore::new(), HOUR),
        open(&MemoryStore::new(), HOUR),
    );
    scrape(&a, stamped(10, Outcome::Success, 1), &["up"]);
    scrape(&b, stamped(20, Outcome::End, 2), &[]);
    let outcome = receive(&b, &a, from_to(0, 30));
    assert_eq!((outcome.n_rows, outcome.n_samples), (1, 0));
    assert_eq!(
        text(&select(&a, &[], TimeRange::ALL)),
        ["10: up/1=10", "20:"]
    );
    // A success is better than an end.
    scrape(&b, stamped(30, Outcome::Success, 2), &["up"]);
    scrape(&a, stamped(30, Outcome::End, 1), &[]);
    receive(&b, &a, from_to(25, 30));
    let rows = text(&select(&a, &[], TimeRange::ALL));
    assert_eq!(rows, ["10: up/1=10", "20:", "30: up/1=30"]);
}

#[test]
fn only_the_wanted_shards_and_slots_are_exported() {
    let db = open(&MemoryStore::new(), HOUR);
    let labels = [series("a", "1")];
    for group in GROUPS {
        for slot in [10, 20, 30] {
            let defined = db.define(group, &labels);
            let mut values = RowValues::new(defined.dictionary);
            values.set(defined.ordinals[0], 1.0, None);
            let row = RowHeader {
                at: at(slot + 15),
                ..head(slot)
            };
            db.append(group, row, &values).unwrap();
        }
    }
    let exported = |shards: &[u16], range| {
        let export = db.export(shards.iter().copied().map(Shard), range).unwrap();
        let slices = export.map(Result::unwrap);
        let rows = |slice: GroupSlice| {
            let slots = slice.rows.iter().map(|row| row.slot.as_millis());
            (slice.group, slots.collect::<Vec<_>>())
        };
        slices.map(rows).collect::<Vec<_>>()
    };
    for _ in 0..2 {
        assert_eq!(exported(&[0], from_to(20, 29)), [(GROUPS[0], vec![20])]);
        let expected = [(GROUPS[1], vec![10, 20]), (GROUPS[2], vec![10, 20])];
        assert_eq!(exported(&[1, 2], from_to(0, 20)), expected);
        assert_eq!(exported(&[1, 3], TimeRange::ALL), []);
        assert_eq!(exported(&[0, 1, 2], from_to(40, 50)), []);
        db.compact(at(4 * HOUR)).unwrap();
    }
}

#[test]
fn a_select_that_began_before_a_transfer_has_no_rows_without_its_series() {
    let (a, b) = (
        open(&MemoryStore::new(), HOUR),
        open(&MemoryStore::new(), HOUR),
    );
    for slot in [10, 20, 30] {
        scrape(&a, stamped(slot, Outcome::Success, 2), &["up"]);
        scrape(&b, stamped(slot, Outcome::Success, 1), &["up"]);
    }
    let before = a.select(&[], TimeRange::ALL).unwrap();
    assert_eq!(receive(&b, &a, from_to(10, 20)).n_rows, 2);
    let nodes = |slices: &[GroupSlice]| {
        assert_eq!(text(slices), ["10: up/1=10", "20: up/1=20", "30: up/1=30"]);
        slices[0]
            .rows
            .iter()
            .map(|row| row.stamp.node.0)
            .collect::<Vec<_>>()
    };
    let before: Vec<GroupSlice> = before.map(Result::unwrap).collect();
    assert_eq!(nodes(&before), [2, 2, 2]);
    assert_eq!(nodes(&select(&a, &[], TimeRange::ALL)), [1, 1, 2]);
}

#[test]
fn a_select_after_the_first_transfer_has_the_series_of_the_second() {
    let [from, to] = [(); 2].map(|()| open(&MemoryStore::new(), HOUR));
    scrape(&from, head(10), &["a"]);
    receive(&from, &to, from_to(0, 10));
    scrape(&from, head(30), &["a"]);
    scrape(&to, head(40), &["a"]);
    let mut selection = to.select(&[], from_to(20, 40)).unwrap();
    receive(&from, &to, from_to(20, 40));
    let slice = selection.next().unwrap().unwrap();
    assert_eq!(slice.series[0].rows.len(), slice.rows.len());
}

#[test]
fn a_transfer_brings_no_deleted_samples_back() {
    let (a, b) = (
        open(&MemoryStore::new(), HOUR),
        open(&MemoryStore::new(), HOUR),
    );
    let deletion = |number, name: &str| Deletion {
        number,
        selectors: vec![vec![Matcher::equal("__name__", name)]],
        range: TimeRange::ALL,
        committed: at(15),
    };
    let [x, y, z] = [(1, "x"), (2, "y"), (3, "z")].map(|(number, name)| deletion(number, name));
    let apply = |db: &Tsdb, deletions: &[&Deletion]| {
        let deletions = deletions.iter().copied().cloned().collect();
        db.apply_deletions(&Arc::new(deletions)).unwrap();
    };
    scrape(&b, head(10), &["x", "y", "z"]);
    let push = |value| {
        let (labels, at) = (series("y", "pushed"), at(12));
        let samples = [Sample { at, value }];
        let pushed = PushedSamples::floats(&labels, &samples);
        b.append_unordered(&[pushed], &|_| head(0).stamp).unwrap();
    };
    push(1.0);
    apply(&b, &[&x]);
    // The other one has applied more, even if the samples of its tombstones are gone.
    apply(&a, &[&x, &y]);
    a.clean_tombstones().unwrap();
    receive(&b, &a, TimeRange::ALL);
    let visible = |db: &Tsdb| {
        let contents = contents(db);
        let samples = contents
            .rows
            .values()
            .flat_map(|(_, samples)| samples.keys());
        samples
            .map(|labels| labels.metric_name().to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(visible(&a), ["z"]);
    assert!(contents(&a).pushed.is_empty());
    apply(&a, &[&x, &y, &z]);
    assert_eq!(visible(&a), [""; 0]);
    a.clean_tombstones().unwrap();
    assert_eq!(visible(&a), [""; 0]);
    // The row exists, so that nothing is received again.
    assert_eq!(receive(&b, &a, TimeRange::ALL).n_rows, 0);
    // What is stored after a deletion stays, whatever its time.
    scrape(&b, head(20), &["y"]);
    apply(&b, &[&x, &y, &z]);
    push(2.0);
    receive(&b, &a, TimeRange::ALL);
    assert_eq!(visible(&a), ["y"]);
    assert_eq!(contents(&a).pushed.len(), 1);
}

#[test]
fn rows_that_lost_a_series_are_not_exported() {
    let store = MemoryStore::new();
    let db = open(&store, 5 * HOUR);
    let pods = || (0..100).map(|pod| (series("a", &pod.to_string()), 1.0));
    for hour in [0, 3] {
        append(&db, head(hour * HOUR), &pods().collect::<Vec<_>>()).unwrap();
    }
    db.compact(at(5 * HOUR)).unwrap();
    let damage = |family: &str| {
        let (key, mut value) = store.last(family, store::KeyRange::ALL).unwrap().unwrap();
        value[9] ^= 1;
        let mut batch = Batch::new();
        batch.put(family, key, value);
        store.write(batch).unwrap();
    };
    let export = || {
        let export = db.export(Shard::all(), TimeRange::ALL).unwrap();
        let (slices, errors): (Vec<_>, Vec<_>) = export.partition(Result::is_ok);
        let slices = slices.into_iter().map(Result::unwrap);
        let slots = slices
            .flat_map(|slice| slice.rows)
            .map(|row| row.slot.as_millis() / HOUR);
        (slots.collect::<Vec<_>>(), errors.len())
    };
    assert_eq!(export(), (vec![0, 3], 0));
    damage("blocks-0");
    assert_eq!(export(), (vec![0], 1));
    damage("series-0");
    assert_eq!(export(), (vec![], 2));
}

#[test]
fn a_repeated_push_counts_as_arrived_again() {
    let (store, first) = (MemoryStore::new(), 20 * HOUR);
    let db = open(&store, first);
    let labels = pushed_name(0, 0);
    let sample = Sample {
        at: at(HOUR),
        value: 1.0,
    };
    let push = || {
        let pushed = PushedSamples::floats(&labels, std::slice::from_ref(&sample));
        db.append_unordered(&[pushed], &|_| head(0).stamp).unwrap()
    };
    let n_exported = |db: &Tsdb, from, to| {
        let (slices, _) = export(db, from_to(from, to));
        Contents::of(&slices).pushed.len()
    };
    assert_eq!(push().n_stored, 1);
    assert_eq!(n_exported(&db, first, first), 1);
    let second = first + 45 * MINUTE;
    let missed = (first + 31 * MINUTE, second - 7_000);
    // Maintenance would compact the sample, and the second push could not be compared with it.
    db.times.clock.store(second, Ordering::Relaxed);
    assert_eq!(n_exported(&db, second, second), 0);
    assert_eq!(push().identical.len(), 1);
    db.sync().unwrap();
    store.crash();
    for db in [&db, &open(&store, second)] {
        assert_eq!(n_exported(db, second, second), 1);
        assert_eq!(n_exported(db, missed.0, missed.1), 0);
        assert_eq!(n_exported(db, missed.0, missed.1 + 1_000), 1);
    }
}

#[test]
fn rows_outside_of_retention_are_not_received() {
    let options = Options {
        retention: Some(Millis::new(24 * HOUR)),
        ..Options::default()
    };
    let now = 100 * HOUR;
    let a = Tsdb::open(Arc::new(MemoryStore::new()), options, at(now)).unwrap();
    let b = open(&MemoryStore::new(), now);
    scrape(&a, head(now), &["up"]);
    a.maintain(at(now)).unwrap();
    for hour in [50, 71, 72, 100] {
        scrape(&b, stamped(hour * HOUR, Outcome::Success, 2), &["up"]);
    }
    assert_eq!(receive(&b, &a, TimeRange::ALL).n_rows, 1);
    let slots: Vec<i64> = contents(&a)
        .rows
        .keys()
        .map(|(_, slot)| slot / HOUR)
        .collect();
    assert_eq!(slots, [72, 100]);
}
