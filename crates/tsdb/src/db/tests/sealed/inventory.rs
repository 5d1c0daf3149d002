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
    let sealed = Vec::from_iter(std::iter::from_fn(|| export.next_sealed().unwrap()));
    let slices = Vec::from_iter(export.map(Result::unwrap));
    let sent = (sealed.len(), samples(slices.clone()).len());
    receiver
        .receive_sealed(sealed, source.last_deletion())
        .unwrap();
    receiver
        .receive(slices, &[], source.last_deletion())
        .unwrap();
    sent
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
        if key[9] == state::stored_block::CHUNK {
            batch.put(&family, key, "garbage");
        }
    }
    store.write(batch).unwrap();
    assert_eq!(first_days(), [1, 1]);
}
