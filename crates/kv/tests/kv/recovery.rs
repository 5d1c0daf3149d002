//! The database over RocksDB: recovery after a kill, and hours of operation.
use std::{path::Path, process::Command, sync::Arc};

use kv::{Db, Tuning};
use model::{
    GroupKey, GroupSlice, Labels, NodeId, Outcome, RowHeader, Stamp, TimeRange, Timestamp,
};
use store::{MemoryStore, Store};
use tsdb::{Options, RowValues, Tsdb};

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;
/// Set for the process that will be killed, to its data directory.
const VICTIM: &str = "PLEIADES_TEST_VICTIM";

fn at(millis: i64) -> Timestamp {
    Timestamp::from_millis(millis)
}

fn open(store: Arc<dyn Store>, now: i64) -> Tsdb {
    Tsdb::open(store, Options::default(), at(now)).unwrap()
}

fn database(path: &Path, now: i64) -> Tsdb {
    open(Arc::new(Db::open(path, Tuning::default()).unwrap()), now)
}

/// Appends one row per minute to each of three groups with 60 series, one of which changes every hour.
fn run(db: &Tsdb, from: i64, to: i64) {
    for slot in (from..to).step_by(MINUTE as usize) {
        for group in 1..=3u64 {
            let group = GroupKey(group << 48);
            let pod = |i: i64| if i == 0 { slot / HOUR } else { i }.to_string();
            let labels: Vec<Labels> = (0..60)
                .map(|i| Labels::from_pairs([("__name__", format!("m{}", i % 7)), ("pod", pod(i))]))
                .collect();
            let defined = db.define(group, &labels);
            let mut values = RowValues::new(defined.dictionary);
            for (i, ordinal) in defined.ordinals.iter().enumerate() {
                values.set(*ordinal, (slot / MINUTE * i as i64) as f64 / 8.0, None);
            }
            let stamp = Stamp {
                outcome: Outcome::Success,
                epoch: 1,
                rank: 0,
                node: NodeId(1),
                timestamps: model::TimestampRules::NONE,
            };
            let (slot, at) = (at(slot), at(slot));
            db.append(group, RowHeader { slot, at, stamp }, &values)
                .unwrap();
        }
        db.maintain(at(slot)).unwrap();
    }
}

fn all(db: &Tsdb) -> Vec<GroupSlice> {
    let slices = db.select(&[], TimeRange::ALL).unwrap();
    let mut slices: Vec<GroupSlice> = slices.map(Result::unwrap).collect();
    for slice in &mut slices {
        slice.series.sort_by(|a, b| a.labels.cmp(&b.labels));
    }
    slices
}

#[test]
fn nothing_is_lost_when_the_process_is_killed() {
    if let Ok(path) = std::env::var(VICTIM) {
        let db = database(Path::new(&path), 0);
        run(&db, 0, 5 * HOUR + 17 * MINUTE);
        // No destructor runs, and nothing is flushed or closed.
        std::process::abort();
    }
    let folder = tempfile::tempdir().unwrap();
    let status = Command::new(std::env::current_exe().unwrap())
        .args([
            "--exact",
            "recovery::nothing_is_lost_when_the_process_is_killed",
        ])
        .env(VICTIM, folder.path())
        .status()
        .unwrap();
    assert!(!status.success());
    let now = 5 * HOUR + 17 * MINUTE;
    let recovered = database(folder.path(), now);
    let whole = open(Arc::new(MemoryStore::new()), 0);
    run(&whole, 0, now);
    assert_eq!(all(&recovered), all(&whole));
    assert_eq!(recovered.stats().totals.damaged, 0);
    // The recovered database accepts rows.
    run(&recovered, now, now + 3 * HOUR);
    run(&whole, now, now + 3 * HOUR);
    assert_eq!(all(&recovered), all(&whole));
}

#[test]
fn a_disk_and_memory_return_the_same_data() {
    let folder = tempfile::tempdir().unwrap();
    let db = Arc::new(Db::open(folder.path(), Tuning::default()).unwrap());
    let start = 20 * HOUR;
    let (disk, memory) = (
        open(db.clone(), start),
        open(Arc::new(MemoryStore::new()), start),
    );
    run(&disk, start, 27 * HOUR);
    run(&memory, start, 27 * HOUR);
    assert_eq!(all(&disk), all(&memory));
    // The first day was sealed two hours after its end.
    let families = db.families().unwrap();
    let sealed = families.iter().find(|f| f.starts_with("sealed-0+1-"));
    assert!(db.size_bytes(sealed.expect("a volume")).unwrap() > 0);
    assert!(!families.contains(&"blocks-0".to_owned()));
    drop(disk);
    assert_eq!(all(&open(db, 27 * HOUR)), all(&memory));
}
