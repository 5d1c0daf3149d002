//! Fills a disk and makes room again, in a small file system that the test mounts.
use std::{
    fs,
    path::Path,
    process::Command,
    sync::Arc,
    time::{Duration, Instant},
};

use kv::{Db, Tuning};
use model::{GroupKey, Labels, NodeId, Outcome, RowHeader, Stamp, TimeRange, Timestamp};
use store::{Store, StoreErrorKind};
use tsdb::{ErrorKind, Options, RowValues, Tsdb, TsdbError};

/// Set for the process that runs in the file system, to the path where it is mounted.
const INSIDE: &str = "PLEIADES_TEST_SMALL_DISK";
const SIZE: &str = "size=24m";
const SECOND: i64 = 1000;
const GROUP: GroupKey = GroupKey(7);
const N_SERIES: usize = 500;

fn at(slot: i64) -> Timestamp {
    Timestamp::from_millis(slot * SECOND)
}

fn append(db: &Tsdb, slot: i64) -> Result<(), TsdbError> {
    let labels: Vec<Labels> = (0..N_SERIES)
        .map(|i| Labels::from_pairs([("__name__", format!("m{i}"))]))
        .collect();
    let defined = db.define(GROUP, &labels);
    let mut values = RowValues::new(defined.dictionary);
    for (i, ordinal) in defined.ordinals.iter().enumerate() {
        values.set(*ordinal, value(slot, i), None);
    }
    let stamp = Stamp {
        outcome: Outcome::Success,
        epoch: 1,
        rank: 0,
        node: NodeId(1),
        timestamps: model::TimestampRules::NONE,
    };
    let head = RowHeader {
        slot: at(slot),
        at: at(slot),
        stamp,
    };
    // Appends and maintenance fail independently, as in the ingester.
    let maintained = db.maintain(at(slot));
    db.append(GROUP, head, &values)?;
    db.sync()?;
    maintained.map(drop)
}

/// Appends rows until one is refused, and returns its error. `slot` advances to the slot of that row.
fn append_until_refused(db: &Tsdb, slot: &mut i64, accepted: &mut Vec<i64>) -> TsdbError {
    loop {
        *slot += 1;
        assert!(*slot < 5000, "the disk never becomes full");
        match append(db, *slot) {
            Ok(()) => accepted.push(*slot),
            Err(error) => return error,
        }
    }
}

/// Returns a value whose digits do not compress.
fn value(slot: i64, series: usize) -> f64 {
    let mixed = (slot as u64 * 1_000_003 + series as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    (mixed >> 12) as f64
}

/// Returns the slots that a query returns, after checking their values.
fn slots(db: &Tsdb) -> Vec<i64> {
    let select = db.select(&[], TimeRange::ALL).unwrap();
    let slices: Vec<_> = select.map(Result::unwrap).collect();
    let [slice] = &slices[..] else {
        return Vec::new();
    };
    assert_eq!(slice.series.len(), N_SERIES);
    for series in slice.series.iter().step_by(97) {
        let i = series.labels.get("__name__").unwrap()[1..].parse().unwrap();
        for (row, found) in series.rows.iter().zip(&*series.values.to_numbers()) {
            let slot = slice.rows[row as usize].slot.as_millis() / SECOND;
            assert_eq!(*found, value(slot, i));
        }
    }
    slice
        .rows
        .iter()
        .map(|row| row.slot.as_millis() / SECOND)
        .collect()
}

fn open(path: &Path, now: i64) -> (Arc<Db>, Tsdb) {
    let tuning = Tuning {
        write_buffer_bytes: 1 << 20,
        log_bytes: 1 << 20,
        ..Tuning::default()
    };
    let store = Arc::new(Db::open(path, tuning).unwrap());
    let db = Tsdb::open(store.clone(), Options::default(), at(now)).unwrap();
    (store, db)
}

/// Runs in a process of its own, which has a small file system at `disk`.
fn fill_and_free(disk: &Path) {
    // The disk becomes full while files of new families, the log or tables are written.
    for room in [512 << 10, 2 << 20] {
        fill(disk, room);
        fs::remove_dir_all(disk.join("data")).unwrap();
    }
}

/// Fills `disk` except for `room` bytes, appends until that fails, and frees the space.
fn fill(disk: &Path, room: u64) {
    let data = disk.join("data");
    let (store, db) = open(&data, 0);
    // Another file takes most of the disk.
    let ballast = disk.join("ballast");
    let mut file = fs::File::create(&ballast).unwrap();
    while std::io::Write::write_all(&mut file, &[1; 64 << 10]).is_ok() {}
    let size = file.metadata().unwrap().len();
    file.set_len(size - room).unwrap();
    drop(file);
    let (mut accepted, mut slot) = (Vec::new(), 0);
    let error = append_until_refused(&db, &mut slot, &mut accepted);
    assert_eq!(error.kind(), ErrorKind::Limit, "{error:?}");
    // Queries still return all accepted rows. The row that failed may be among them if only its sync failed.
    let found = slots(&db);
    assert!(found.starts_with(&accepted) && found.len() <= accepted.len() + 1);
    // One failed write does not mean that the next one fails: it may be smaller, or RocksDB may have deleted a file.
    let refused = append_until_refused(&db, &mut slot, &mut accepted);
    assert_eq!(refused.kind(), ErrorKind::Limit, "{refused:?}");
    // The ingester continues to sync, which must not make it worse. Small writes may still succeed.
    for _ in 0..3 {
        if let Err(unsynced) = db.sync() {
            assert_eq!(unsynced.kind(), ErrorKind::Limit, "{unsynced:?}");
        }
    }
    let uncreated = (1..500).find_map(|i| store.create_family(&format!("more-{i}")).err());
    assert_eq!(uncreated.unwrap().kind(), StoreErrorKind::Full);

    fs::remove_file(&ballast).unwrap();
    let begun = Instant::now();
    while let Err(error) = append(&db, slot) {
        assert!(
            begun.elapsed() < Duration::from_secs(60),
            "it does not resume: {error:?}"
        );
        std::thread::sleep(Duration::from_millis(200));
        slot += 1;
    }
    accepted.push(slot);
    for slot in slot + 1..slot + 5 {
        append(&db, slot).unwrap();
        accepted.push(slot);
    }
    let found = slots(&db);
    assert!(accepted.iter().all(|slot| found.contains(slot)));
    drop(db);
    drop(store);
    let (_, db) = open(&data, slot);
    let again = slots(&db);
    assert!(
        accepted.iter().all(|slot| again.contains(slot)),
        "{accepted:?} {again:?}"
    );
    assert_eq!(db.stats().totals.damaged, 0);
}

#[test]
fn a_full_disk_fails_only_appends() {
    if let Ok(path) = std::env::var(INSIDE) {
        return fill_and_free(Path::new(&path));
    }
    let folder = tempfile::tempdir().unwrap();
    let script = "mount -t tmpfs -o \"$1\" tmpfs \"$2\" && exec \"$3\" --exact full::a_full_disk_fails_only_appends --nocapture";
    let output = Command::new("unshare")
        .args(["-rm", "sh", "-c", script, "sh", SIZE])
        .arg(folder.path())
        .arg(std::env::current_exe().unwrap())
        .env(INSIDE, folder.path())
        .output()
        .unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(printed.contains("ok. 1 passed"), "{printed}");
}
