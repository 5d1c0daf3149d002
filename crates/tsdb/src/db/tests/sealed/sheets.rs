//! Sheets spare a query the heads of sealed blocks, and change none of its answers.
use model::GroupSummary;

use super::*;
use crate::{Needs, PinnedSelection, db::state::stored_block::BlockId};

const MINUTE: i64 = 60_000;
const STEP: i64 = 30 * MINUTE;
const N_ROWS: i64 = DAY / STEP;
const NOW: i64 = DAY + 5 * HOUR;
/// Its times are irregular, so that no sheet has it.
const LATE_POD: i64 = 3;

fn time(pod: i64, row: i64) -> i64 {
    row * STEP + if pod == LATE_POD { row % 3 } else { 0 }
}

/// Returns a sealed day of pods, every second one of which is pushed.
fn sealed_pods(store: &MemoryStore, n_pods: i64) -> Tsdb {
    let db = open(store, DAY);
    for row in 0..N_ROWS {
        for pod in 0..n_pods {
            let instance = pod.to_string();
            let labels = ["a", "m"]
                .map(|name| Labels::from_pairs([("__name__", name), ("instance", &instance)]));
            let value = (100 * pod + row) as f64;
            if pod % 2 == 0 {
                (labels.iter()).for_each(|labels| push(&db, labels, [time(pod, row)], value));
                continue;
            }
            let key = GroupKey::for_target(pod as u64);
            let defined = db.define(key, &labels);
            let mut values = RowValues::new(defined.dictionary);
            for ordinal in defined.ordinals {
                values.set(ordinal, value, None);
            }
            db.append(key, head(time(pod, row)), &values).unwrap();
        }
    }
    settle(&db, NOW);
    assert_eq!(volumes(&db), [(0, 1)]);
    db
}

fn pin(db: &Tsdb) -> PinnedSelection {
    let range = range(10 * STEP - MINUTE, 11 * STEP + MINUTE);
    let selected = db.select(&[Matcher::equal("__name__", "m")], range);
    selected.unwrap().pin().unwrap()
}

/// Returns the samples of each pod that a batch can read.
fn read(db: &Tsdb) -> BTreeMap<i64, Vec<(i64, f64)>> {
    let (pinned, mut found) = (pin(db), BTreeMap::new());
    let keys = Vec::from_iter(pinned.groups());
    let read = pinned.floats(Needs::default()).read_all(&keys, |all| {
        for series in all.unwrap_or_default() {
            let samples = series.samples.iter().map(|s| (s.at.as_millis(), s.value));
            let pod = series.labels.value("instance").parse()?;
            found.insert(pod, samples.collect());
        }
        Ok::<_, std::num::ParseIntError>(())
    });
    read.unwrap();
    found
}

fn expected(pods: impl Iterator<Item = i64>) -> BTreeMap<i64, Vec<(i64, f64)>> {
    let sample = |pod, row| (time(pod, row), (100 * pod + row) as f64);
    (pods.map(|pod| (pod, vec![sample(pod, 10), sample(pod, 11)]))).collect()
}

fn summaries(db: &Tsdb) -> Result<Vec<Option<GroupSummary>>, TsdbError> {
    let options = SummaryOptions {
        with_instances: true,
        with_running_digests: true,
        ..SummaryOptions::default()
    };
    let pinned = pin(db);
    let keys = pinned.groups_to_summarize();
    keys.map(|key| pinned.summarize(key, options)).collect()
}

/// Returns the family of the volume, and the head of the scraped `pod`.
fn head_entry(db: &Tsdb, pod: u64) -> (String, store::Entry) {
    let family = db.families.volumes.stored()[0].family();
    let mut entries = db.store.scan(&family, KeyRange::prefix(&[])).unwrap();
    let is_wanted = |id: BlockId| id.group == GroupKey::for_target(pod);
    let found =
        entries.find(|entry| BlockId::of_head(&entry.as_ref().unwrap().0).is_some_and(is_wanted));
    (family.clone(), found.unwrap().unwrap())
}

#[test]
fn a_further_pod_takes_no_look_up_but_that_of_its_page() {
    let n_look_ups = |n_pods| {
        let store = MemoryStore::new();
        let db = sealed_pods(&store, n_pods);
        assert_eq!(read(&db), expected(0..n_pods));

        db.families.head_cache.clear();
        db.families.day_lookups.labels.clear();
        store.take_reads();
        assert_eq!(read(&db), expected(0..n_pods));
        store.take_reads().n_entries
    };
    // These tests seal in steps of one group, so that each has a page of its own.
    assert_eq!(n_look_ups(30) - n_look_ups(10), 20);
}

#[test]
fn summaries_and_samples_are_the_same_without_sheets() {
    let store = MemoryStore::new();
    sealed_pods(&store, 10);
    // After a restart, digests come from the blocks.
    let (with, without) = (open(&store.copy(), NOW), open(&store.copy(), NOW));
    without.families.day_lookups.sheets.set_capacity(0);

    assert_eq!(summaries(&with).unwrap().iter().flatten().count(), 10);
    assert_eq!(summaries(&with).unwrap(), summaries(&without).unwrap());
    assert_eq!(read(&with), read(&without));
    assert_eq!(with.families.day_lookups.sheets.len(), 3);
}

#[test]
fn a_damaged_head_is_left_to_the_read_that_reports_it() {
    let store = MemoryStore::new();
    let db = sealed_pods(&store, 10);
    let (family, (key, mut value)) = head_entry(&db, 5);
    value[3] ^= 4;
    let mut batch = Batch::new();
    batch.put(&family, key, value);
    store.write(batch).unwrap();

    for _ in 0..2 {
        assert_eq!(read(&db), expected((0..10).filter(|pod| *pod != 5)));
    }
    let all = db.select(&[], TimeRange::ALL).unwrap();
    let mut errors = all.filter_map(Result::err);
    assert_eq!(errors.next().unwrap().kind(), ErrorKind::Corrupt);
}

#[test]
fn a_change_of_a_volume_hides_its_sheets() {
    let db = sealed_pods(&MemoryStore::new(), 10);
    assert_eq!(read(&db), expected(0..10));

    let (family, (key, _)) = head_entry(&db, 5);
    let mut batch = Batch::new();
    batch.delete(&family, key);
    db.families.write(batch).unwrap();
    assert_eq!(read(&db), expected((0..10).filter(|pod| *pod != 5)));
}
