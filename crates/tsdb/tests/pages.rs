//! Small targets share pages by metric in a sealed day. The unit tests cannot show that, since they seal one block at a time.
use std::{collections::BTreeMap, sync::Arc};

use model::{
    Deletion, GroupKey, Labels, Matcher, NodeId, Outcome, RowHeader, Shard, Stamp, TimeRange,
    Timestamp, TimestampRules,
};
use store::{Batch, KeyRange, MemoryStore, Reads, Store as _};
use tsdb::{Grafter, Needs, Options, RowValues, SealedPart, Tsdb};

const MINUTE: i64 = 60_000;
const NOW: i64 = 27 * 60 * MINUTE;
const N_PODS: u64 = 40;
const N_ROWS: i64 = 120;
/// Where a key of a volume says what its entry is, and the values for a page of samples and for labels.
const PART: usize = 9;
const PAGE: u8 = 6;
const LABELS: u8 = 3;

/// The times and values of each series.
type Samples = BTreeMap<Labels, Vec<(i64, f64)>>;

fn at(millis: i64) -> Timestamp {
    Timestamp::from_millis(millis)
}

fn open(store: &MemoryStore) -> Tsdb {
    Tsdb::open(Arc::new(store.clone()), Options::default(), at(NOW)).unwrap()
}

fn key(pod: u64) -> GroupKey {
    GroupKey::for_target(pod << 50 | pod)
}

/// Returns `up`, and ten metrics with two series each.
fn labels(pod: u64) -> Vec<Labels> {
    let target = Labels::from_pairs([("instance", pod.to_string())]);
    let counters = (0..20).map(|i| {
        let coded = target.with("code", &(i % 2).to_string());
        coded.with("__name__", &format!("m{}", i / 2))
    });
    [target.with("__name__", "up")]
        .into_iter()
        .chain(counters)
        .collect()
}

/// Returns a sample of a counter, or of `up`. The second series of a metric follows the first, so that it is stored relative to it.
fn value(pod: u64, series: usize, row: i64) -> Option<f64> {
    let noise = (pod * 7919 + series.div_ceil(2) as u64 * 104_729 + row as u64).pow(3) % 997;
    match series {
        0 => Some(1.0),
        20 if row < 30 => None,
        _ => Some((row as u64 * 1000 + noise + series as u64) as f64),
    }
}

fn scrape(db: &Tsdb, pod: u64, row: i64) {
    let defined = db.define(key(pod), &labels(pod));
    let mut values = RowValues::new(defined.dictionary);
    for (series, ordinal) in defined.ordinals.iter().enumerate() {
        if let Some(value) = value(pod, series, row) {
            values.set(*ordinal, value, None);
        }
    }
    let stamp = Stamp {
        outcome: Outcome::Success,
        epoch: 1,
        rank: 0,
        node: NodeId(1),
        timestamps: TimestampRules::NONE,
    };
    let (slot, at) = (at(row * MINUTE), at(row * MINUTE));
    db.append(key(pod), RowHeader { slot, at, stamp }, &values)
        .unwrap();
}

fn sealed(store: &MemoryStore) -> Tsdb {
    let db = open(store);
    (0..N_PODS).for_each(|pod| (0..N_ROWS).for_each(|row| scrape(&db, pod, row)));
    db.compact(at(NOW)).unwrap();
    db
}

/// Returns what was scraped of `metric` from the pods that `is_kept` accepts.
fn scraped(metric: &str, is_kept: impl Fn(u64) -> bool) -> Samples {
    let mut all = Samples::new();
    for pod in (0..N_PODS).filter(|pod| is_kept(*pod)) {
        for (series, labels) in labels(pod).into_iter().enumerate() {
            let sample = |row| Some((row * MINUTE, value(pod, series, row)?));
            if labels.metric_name() == metric {
                all.insert(labels, (0..N_ROWS).filter_map(sample).collect());
            }
        }
    }
    all
}

/// Reads `metric` as an aggregation does.
fn read(db: &Tsdb, metric: &str) -> Samples {
    let range = TimeRange::between(at(0), at(N_ROWS * MINUTE));
    let selected = db.select(&[Matcher::equal("__name__", metric)], range);
    let pinned = selected.unwrap().pin().unwrap();
    let (mut floats, mut all) = (pinned.floats(Needs::default()), Samples::new());
    for key in pinned.groups() {
        for series in floats.read(key).expect("no group needs a merge") {
            let samples = series.samples.iter().map(|s| (s.at.as_millis(), s.value));
            all.insert(series.labels.clone(), samples.collect());
        }
    }
    all
}

/// Returns what a query for `up` reads of the store, once the index and the lists of blocks are cached.
fn cost_of_up(db: &Tsdb, store: &MemoryStore) -> Reads {
    read(db, "up");
    store.take_reads();
    read(db, "up");
    store.take_reads()
}

fn volume(store: &MemoryStore) -> (String, Vec<store::Entry>) {
    let mut families = store.families().unwrap();
    families.retain(|family| family.starts_with("sealed-"));
    let [family] = <[String; 1]>::try_from(families).unwrap();
    let entries = store.scan(&family, KeyRange::prefix(&[1])).unwrap();
    (family, entries.map(Result::unwrap).collect())
}

fn parts(db: &Tsdb) -> Vec<SealedPart> {
    let mut export = db.export(Shard::all(), TimeRange::ALL).unwrap();
    std::iter::from_fn(|| export.next_sealed().unwrap()).collect()
}

#[test]
fn a_day_of_up_reads_one_page_and_less_than_a_twentieth_of_the_samples() {
    let store = MemoryStore::new();
    let db = sealed(&store);
    for metric in ["up", "m0", "m9"] {
        assert_eq!(read(&db, metric), scraped(metric, |_| true));
    }

    // Without pages, each pod has one chunk with all its series.
    let pages = volume(&store)
        .1
        .into_iter()
        .filter(|(key, _)| key[PART] == PAGE);
    let n_bytes: usize = pages.map(|(_, page)| page.len()).sum();
    let cost = cost_of_up(&db, &store);
    assert_eq!(cost.n_entries, 1);
    assert!(20 * cost.n_bytes < n_bytes, "{cost:?} of {n_bytes}");
    assert_eq!(db.verify().unwrap().problems, [""; 0]);
}

#[test]
fn groups_that_another_ingester_sends_share_pages_again() {
    let (from, store) = (sealed(&MemoryStore::new()), MemoryStore::new());
    let (to, sent) = (open(&store), parts(&from));
    let mut grafter = Grafter::new(&to, 0);
    for half in sent.chunks(sent.len() / 2) {
        grafter.receive(half.to_vec()).unwrap();
    }
    assert!(grafter.into_refused().is_empty());

    store.crash();
    let to = open(&store);
    assert_eq!(read(&to, "m9"), scraped("m9", |_| true));
    assert_eq!(cost_of_up(&to, &store).n_entries, 2);
    assert_eq!(parts(&to), sent);
    assert_eq!(to.verify().unwrap().problems, [""; 0]);
}

#[test]
fn the_pages_of_a_rewritten_volume_have_the_other_groups_and_nothing_of_a_deleted_one() {
    let store = MemoryStore::new();
    let db = sealed(&store);
    let size = || {
        let entries = volume(&store).1.into_iter();
        let pages = entries.filter(|(key, _)| key[PART] == PAGE);
        pages.map(|(_, page)| page.len()).sum::<usize>()
    };
    let (before, mut first) = (size(), parts(&db).remove(0));
    first.entries.retain(|(key, _)| key[PART] == 1);

    // The pages are stored under the key of the first pod.
    let deletion = Deletion {
        number: 1,
        selectors: vec![vec![Matcher::equal("instance", "0")]],
        range: TimeRange::ALL,
        committed: at(NOW),
    };
    db.apply_deletions(&Arc::new(vec![deletion])).unwrap();
    db.clean_tombstones().unwrap();

    assert_eq!(read(&db, "m9"), scraped("m9", |pod| pod > 0));
    let n_deleted: usize = first.entries.iter().map(|(_, chunk)| chunk.len()).sum();
    assert_eq!(size(), before - n_deleted);
    assert_eq!(cost_of_up(&db, &store).n_entries, 1);
    assert_eq!(db.verify().unwrap().problems, [""; 0]);
}

#[test]
fn a_damaged_or_missing_page_is_reported_for_each_group_and_repaired_from_a_replica() {
    let intact = MemoryStore::new();
    let replica = sealed(&intact);
    for is_missing in [false, true] {
        let (store, (family, entries)) = (intact.copy(), volume(&intact));
        let first_page = entries.into_iter().find(|(key, _)| key[PART] > LABELS);
        let ((key, page), mut batch) = (first_page.unwrap(), Batch::new());
        match is_missing {
            true => batch.delete(&family, key),
            false => batch.put(&family, key, vec![0; page.len()]),
        }
        store.write_synced(batch).unwrap();

        let db = open(&store);
        let n_errors = |metric| {
            let selected = db.select(&[Matcher::equal("__name__", metric)], TimeRange::ALL);
            selected.unwrap().filter(Result::is_err).count() as u64
        };
        assert_eq!(["m0", "m1"].map(n_errors), [N_PODS, 0]);

        let damaged = db.take_damaged_ranges();
        assert_eq!(damaged.len() as u64, N_PODS);
        for damaged in damaged {
            let shard = damaged.group.unwrap().shard();
            let export = replica.export([shard], damaged.range).unwrap();
            db.receive(export.map(Result::unwrap).collect(), &[], 0)
                .unwrap();
            db.finish_repair(&damaged).unwrap();
        }
        db.compact(at(NOW)).unwrap();
        assert_eq!(read(&db, "m0"), scraped("m0", |_| true));
        assert_eq!(cost_of_up(&db, &store).n_entries, 1);
        assert_eq!(db.verify().unwrap().problems, [""; 0]);
    }
}
