//! An export leaves out what its receiver has, and nothing else.
use model::Shard;

use super::*;

/// Returns a database with two days of a scraped and a pushed series, as it is at `now`.
fn replica(store: &MemoryStore, now: i64) -> Tsdb {
    let db = open_with(store, None, 2 * DAY);
    for time in hours(0..2) {
        append(&db, head(time), &[(series("a", "1"), 1.0)]).unwrap();
    }
    push(&db, &pod("a"), hours(0..2), 1.0);
    db.compact(at(now)).unwrap();
    db
}

/// Copies all that `source` has, and returns the numbers of sealed groups and of other samples that were sent.
fn transfer(source: &Tsdb, receiver: &Tsdb) -> (usize, usize) {
    let mut export = source.export(Shard::all(), TimeRange::ALL).unwrap();
    assert!(export.is_worth_comparing());
    export.skip_equal(
        receiver
            .inventory(Shard::all(), TimeRange::ALL, export.arrivals())
            .unwrap(),
    );
    let sent = graft::send(export, source, receiver, TimeRange::ALL);
    (sent.n_sealed, sent.n_decoded)
}

#[test]
fn equal_replicas_send_nothing_however_far_they_are_sealed() {
    let replicas = [2 * DAY, 3 * DAY, 5 * DAY].map(|now| replica(&MemoryStore::new(), now));
    for source in &replicas {
        for receiver in &replicas {
            assert_eq!(transfer(source, receiver), (0, 0));
        }
    }
}

#[test]
fn only_the_periods_that_differ_are_sent() {
    let [source, receiver] = [(); 2].map(|()| replica(&MemoryStore::new(), 2 * DAY));
    // Both have the same number of samples in this period.
    push(&source, &pod("a"), [DAY + 1], 2.0);
    push(&receiver, &pod("a"), [DAY + 2], 2.0);
    let mut better = select(
        &source,
        &[Matcher::equal("pod", "1")],
        range(30 * HOUR, 30 * HOUR),
    );
    better[0].rows[0].stamp.epoch += 1;
    better[0].series[0].values = vec![7.0].into();
    source.receive(better, &[], 0).unwrap();
    assert_eq!(transfer(&source, &receiver), (0, 3 + 2));
    assert_eq!(transfer(&receiver, &source), (0, 4));
    assert_eq!(all(&receiver), all(&source));
}

#[test]
fn deleted_samples_that_were_pushed_again_are_sent() {
    let [source, receiver] = [(); 2].map(|()| replica(&MemoryStore::new(), 3 * DAY));
    for db in [&source, &receiver] {
        delete(db, &[Matcher::equal("job", "j")], range(0, HOUR), 3 * DAY);
    }
    push(&source, &pod("a"), [0, HOUR], 1.0);
    source.clean_tombstones().unwrap();
    transfer(&source, &receiver);
    assert_eq!(all(&receiver), all(&source));
}

#[test]
fn damaged_blocks_are_not_in_the_inventory() {
    let store = MemoryStore::new();
    let db = replica(&store, 3 * DAY);
    let first_days = || {
        let entries = db.inventory(Shard::all(), TimeRange::ALL, &[]).unwrap();
        Vec::from_iter(
            entries
                .iter()
                .map(|entry| entry.slots.start().as_millis() / DAY),
        )
    };
    assert_eq!(first_days(), [0, 1, 0, 1]);
    let (family, mut batch) = (
        db.families.volumes.shelf().of_day(0).unwrap().family(),
        Batch::new(),
    );
    for (key, _) in store
        .scan(&family, KeyRange::prefix(&[1]))
        .unwrap()
        .map(Result::unwrap)
    {
        if key[9] == PAGE {
            batch.put(&family, key, "garbage");
        }
    }
    store.write(batch).unwrap();
    assert_eq!(first_days(), [1, 1]);
}

/// Returns a database that has imported a day of two series, and the clock of the day after it.
fn importer(store: &MemoryStore) -> Tsdb {
    let db = open_with(store, None, DAY + 3 * HOUR);
    import_hours(&db, ["a", "b"].map(|name| pod("a").with("__name__", name)));
    db
}

fn import_hours(db: &Tsdb, all: impl IntoIterator<Item = Labels>) {
    let samples = Vec::from_iter(hours(0..1).map(|time| Sample {
        at: at(time),
        value: time as f64,
    }));
    let series = |labels| model::Series::from_samples(labels, samples.clone());
    db.store_history(all.into_iter().map(series).collect())
        .unwrap();
}

fn inventory(db: &Tsdb) -> Vec<InventoryEntry> {
    db.inventory(Shard::all(), TimeRange::ALL, &[]).unwrap()
}

#[test]
fn an_imported_day_has_one_digest_before_during_and_after_its_sealing() {
    let db = importer(&MemoryStore::new());
    let imported = inventory(&db);
    assert_eq!(imported.len(), 1);
    // A reader keeps the sources of the volume.
    let reader = db.select(&[], TimeRange::ALL).unwrap();
    settle(&db, DAY + 3 * HOUR);
    assert_eq!(volumes(&db), [(0, 1)]);
    assert!(db.families.contains("blocks-0"));
    assert_eq!(inventory(&db), imported);
    drop(reader);
    settle(&db, DAY + 4 * HOUR);
    assert!(!db.families.contains("blocks-0"));
    assert_eq!(inventory(&db), imported);
}

#[test]
fn stored_digests_equal_those_of_the_samples_and_may_be_damaged() {
    let store = MemoryStore::new();
    let db = importer(&store);
    let (stored, mut batch) = (inventory(&db), Batch::new());
    let reader = db.reader(read::store_reader::ReadPurpose::Maintenance);
    for block in reader.all_blocks("blocks-0").unwrap().map(Result::unwrap) {
        assert!(reader.digest(&block).unwrap().is_some());
        batch.put("blocks-0", block.id.digest_key(), "garbage");
    }
    assert!(!batch.is_empty());
    store.write(batch).unwrap();
    assert_eq!(inventory(&db), stored);
}

#[test]
fn a_deletion_ends_the_stored_digest() {
    let [source, receiver] = [(); 2].map(|()| {
        let db = open_with(&MemoryStore::new(), None, DAY);
        import_hours(&db, [pod("a")]);
        db
    });
    for db in [&source, &receiver] {
        delete(db, &[Matcher::equal("job", "j")], range(0, DAY), DAY);
        db.clean_tombstones().unwrap();
    }
    import_hours(&source, [pod("a")]);
    // Sealing leaves only the second import, which equals the first one.
    source.compact(at(2 * DAY)).unwrap();
    receiver.set_clock(at(2 * DAY));
    transfer(&source, &receiver);
    assert_eq!(all(&receiver).len(), 24);
}

#[test]
fn a_short_hole_reads_no_imported_columns_until_damage_is_known() {
    let store = MemoryStore::new();
    let db = importer(&store);
    let now = DAY + 3 * HOUR;
    db.compact(at(now)).unwrap();
    let hole = range(now, now + 1000);
    let export = db.export(Shard::all(), hole).unwrap();
    let of_hole = || db.inventory(Shard::all(), hole, export.arrivals()).unwrap();
    let (intact, mut batch) = (of_hole(), Batch::new());
    assert_eq!(intact.len(), 1);
    let family = db.families.volumes.shelf().of_day(0).unwrap().family();
    for entry in store.scan(&family, KeyRange::prefix(&[1])).unwrap() {
        let (key, _) = entry.unwrap();
        if key[9] == PAGE {
            batch.put(&family, key, "garbage");
        }
    }
    store.write(batch).unwrap();
    assert_eq!(of_hole(), intact);
    let mut query = db.select(&[], TimeRange::ALL).unwrap();
    assert!(query.any(|slice| slice.is_err()));
    assert_eq!(of_hole(), []);
}
