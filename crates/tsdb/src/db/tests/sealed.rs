//! Days are sealed without a change to any answer, whatever happens meanwhile.
use std::collections::BTreeMap;

use model::{Sample, SummaryOptions};
use store::{Batch, KeyRange, Store};

use super::*;
use crate::{PushedSamples, db::state::stored_block::PAGE, volume::Volume};

pub(super) mod graft;
mod inventory;
mod pieces;
mod random;
mod sheets;
mod timelines;

const HOUR: i64 = 3_600_000;
const DAY: i64 = 24 * HOUR;

fn open_with(store: &MemoryStore, retention: Option<i64>, now: i64) -> Tsdb {
    let options = Options {
        retention: retention.map(Millis::new),
        ..Options::default()
    };
    Tsdb::open(Arc::new(store.clone()), options, at(now)).unwrap()
}

fn pod(name: &str) -> Labels {
    Labels::from_pairs([("__name__", "m"), ("instance", name), ("job", "j")])
}

fn push(db: &Tsdb, labels: &Labels, times: impl IntoIterator<Item = i64>, value: f64) {
    let samples = times.into_iter().map(|time| Sample {
        at: at(time),
        value,
    });
    let samples: Vec<Sample> = samples.collect();
    let pushed = [PushedSamples::floats(labels, &samples)];
    db.append_unordered(&pushed, &|_| head(0).stamp).unwrap();
}

fn hours(days: std::ops::Range<i64>) -> impl Iterator<Item = i64> {
    (days.start * 24..days.end * 24).map(|hour| hour * HOUR)
}

fn range(start: i64, end: i64) -> TimeRange {
    TimeRange::new(at(start), at(end)).unwrap()
}

/// The samples that are not deleted, by group, series and slot.
type Samples = BTreeMap<(GroupKey, Labels, i64), u64>;

fn samples(slices: impl IntoIterator<Item = GroupSlice>) -> Samples {
    let mut samples = Samples::new();
    for slice in slices {
        for series in &slice.series {
            for (row, value) in series.rows.iter().zip(&*series.values.to_numbers()) {
                let slot = slice.rows[row as usize].slot.as_millis();
                if !model::is_deleted_nan(*value) {
                    samples.insert((slice.group, series.labels.clone(), slot), value.to_bits());
                }
            }
        }
    }
    samples
}

fn all(db: &Tsdb) -> Samples {
    samples(select(db, &[], TimeRange::ALL))
}

/// Returns the first day and the number of days of each volume.
fn volumes(db: &Tsdb) -> Vec<(i64, i64)> {
    let shelf = db.families.volumes.shelf();
    shelf.iter().map(|v| (v.first_day, v.n_days)).collect()
}

/// Maintains the database as its timer does, from `now` until nothing is left to do.
fn settle(db: &Tsdb, now: i64) {
    for tick in 0..4 {
        while db.maintain(at(now + tick * 10_000)).unwrap().has_more {}
    }
}

#[test]
fn old_days_share_volumes_and_leave_no_other_families() {
    let (store, now) = (MemoryStore::new(), 38 * DAY + 3 * HOUR);
    let db = open_with(&store, None, now);
    push(&db, &pod("a"), hours(0..38), 1.0);
    let before = all(&db);
    settle(&db, now);
    assert_eq!(volumes(&db), [(0, 16), (16, 16), (32, 4), (36, 1), (37, 1)]);
    let mut families = store.families().unwrap();
    families.retain(|name| name != "meta" && !name.starts_with("rows-"));
    assert_eq!(families.len(), 2 * 5, "{families:?}");
    assert_eq!(all(&db), before);
    assert_eq!(db.stats().n_series, 0);

    settle(&db, 48 * DAY + 3 * HOUR);
    assert_eq!(volumes(&db), [(0, 16), (16, 16), (32, 16)]);
    assert_eq!(all(&open_with(&store, None, 49 * DAY)), before);
    assert_eq!(db.verify().unwrap().problems, [""; 0]);
}

#[test]
fn a_short_retention_keeps_volumes_short_and_drops_them() {
    let (store, now) = (MemoryStore::new(), 8 * DAY + 3 * HOUR);
    let db = open_with(&store, Some(15 * DAY), now);
    push(&db, &pod("a"), hours(0..8), 1.0);
    settle(&db, now);
    assert_eq!(volumes(&db), Vec::from_iter((0..8).map(|day| (day, 1))));
    for now in hours(8..21).skip(4).chain([21 * DAY]) {
        db.times.set_clock(at(now));
        push(&db, &pod("a"), [now], 1.0);
        settle(&db, now);
    }
    assert_eq!(volumes(&db), Vec::from_iter((6..20).map(|day| (day, 1))));
    assert_eq!(db.first_day(), Some(at(6 * DAY)));
}

#[test]
fn a_restart_continues_at_the_group_that_was_next() {
    let (store, now) = (MemoryStore::new(), DAY + 3 * HOUR);
    let db = open_with(&store, None, now);
    (0..6).for_each(|i| push(&db, &pod(&i.to_string()), hours(0..1), 1.0));
    let before = all(&db);
    db.maintain(at(now)).unwrap();
    for _ in 0..4 {
        assert!(db.maintain(at(now + 60_000)).unwrap().has_more);
    }
    db.sync().unwrap();
    store.crash();
    let db = open_with(&store, None, now + 60_000);
    assert_eq!((all(&db), volumes(&db)), (before.clone(), vec![]));
    db.maintain(at(now + 60_000)).unwrap();
    db.maintain(at(now + 60_000)).unwrap();
    assert_eq!((all(&db), volumes(&db)), (before, vec![(0, 1)]));
}

#[test]
fn a_selection_keeps_its_sources_until_it_ends() {
    let (store, now) = (MemoryStore::new(), DAY + 3 * HOUR);
    let db = open_with(&store, None, now);
    push(&db, &pod("a"), hours(0..1), 1.0);
    let (before, selection) = (all(&db), db.select(&[], TimeRange::ALL).unwrap());
    settle(&db, now);
    assert_eq!((all(&db), volumes(&db)), (before.clone(), vec![(0, 1)]));
    assert_eq!(samples(selection.map(Result::unwrap)), before);
    assert!(db.families.contains("series-0"));
    settle(&db, now + 60_000);
    assert!(!db.families.contains("series-0"));
}

#[test]
fn a_few_late_samples_wait_and_are_absorbed_later() {
    let (store, now) = (MemoryStore::new(), 16 * DAY + 3 * HOUR);
    let db = open_with(&store, None, now);
    (0..30).for_each(|i| push(&db, &pod(&i.to_string()), hours(0..16), 1.0));
    settle(&db, now);
    push(&db, &pod("3"), [HOUR, HOUR + 1], 2.0);
    let expected = all(&db);
    let value = |slot| expected[&(GroupKey::for_pushed(&pod("3")), pod("3"), slot)];
    assert_eq!([HOUR, HOUR + 1].map(value), [1.0, 2.0].map(f64::to_bits));
    settle(&db, now + HOUR);
    assert_eq!(db.stats().n_unsealed_days, 1);
    settle(&db, now + 3 * HOUR);
    assert_eq!(db.stats().n_unsealed_days, 0);
    assert_eq!(all(&db), expected);
    assert_eq!(db.verify().unwrap().problems, [""; 0]);
}

#[test]
fn cleaning_removes_a_deleted_series_and_its_labels_from_volumes() {
    let (store, now) = (MemoryStore::new(), 4 * DAY + 3 * HOUR);
    let db = open_with(&store, None, now);
    push(&db, &pod("secret"), hours(0..4), 1.0);
    push(&db, &pod("other"), hours(0..4), 1.0);
    settle(&db, now);
    delete(
        &db,
        &[Matcher::equal("instance", "secret")],
        TimeRange::ALL,
        now,
    );
    assert_eq!(all(&db).len(), 4 * 24);
    db.clean_tombstones().unwrap();
    assert_eq!(all(&db).len(), 4 * 24);
    for family in store.families().unwrap() {
        for entry in store.scan(&family, KeyRange::ALL).unwrap() {
            let (key, value) = entry.unwrap();
            assert!(
                ![key, value].concat().windows(6).any(|w| w == b"secret"),
                "{family}"
            );
        }
    }
}

/// Damages the entries of `part` of all groups in `family`.
fn damage(store: &dyn Store, family: &str, part: u8) {
    let mut batch = Batch::new();
    for entry in store.scan(family, KeyRange::prefix(&[1])).unwrap() {
        let (key, mut value) = entry.unwrap();
        value[1] ^= 1;
        if key[9] == part {
            batch.put(family, key, value);
        }
    }
    assert!(!batch.is_empty());
    store.write_synced(batch).unwrap();
}

fn only_volume(db: &Tsdb) -> Volume {
    db.families.volumes.shelf().iter().next().unwrap()
}

#[test]
fn a_damaged_volume_is_reported_kept_and_repaired_by_a_transfer() {
    let stores = [MemoryStore::new(), MemoryStore::new()];
    let [db, replica] = stores.each_ref().map(|store| {
        let db = open_with(store, None, DAY + 3 * HOUR);
        for slot in hours(0..1) {
            append(&db, head(slot), &[(series("a", "1"), slot as f64)]).unwrap();
        }
        db.compact(at(DAY + 3 * HOUR)).unwrap();
        db
    });
    damage(&stores[0], &only_volume(&db).family(), PAGE);
    assert!(
        db.select(&[], TimeRange::ALL)
            .unwrap()
            .any(|slice| slice.is_err())
    );
    // The damage keeps the day out of a longer volume.
    settle(&db, 4 * DAY + 3 * HOUR);
    assert_eq!(volumes(&db), [(0, 1)]);

    let [damaged] = db.take_damaged_ranges()[..] else {
        panic!("one range is damaged");
    };
    let export = replica.export([GROUP.shard()], damaged.range).unwrap();
    db.receive(export.map(Result::unwrap).collect(), &[], 0)
        .unwrap();
    db.finish_repair(&damaged).unwrap();
    settle(&db, 4 * DAY + 4 * HOUR);
    assert_eq!((all(&db), volumes(&db)), (all(&replica), vec![(0, 4)]));
    assert_eq!(db.verify().unwrap().problems, [""; 0]);
}

#[test]
fn a_lost_index_of_a_volume_is_rebuilt() {
    let (store, now) = (MemoryStore::new(), DAY + 3 * HOUR);
    let db = open_with(&store, None, now);
    push(&db, &pod("a"), hours(0..1), 1.0);
    settle(&db, now);
    let (before, index) = (all(&db), crate::volume::IndexId::Volume(only_volume(&db)));
    store.drop_family(&index.family()).unwrap();
    let db = open_with(&store, None, now);
    assert!(
        db.select(&[], TimeRange::ALL)
            .unwrap()
            .any(|slice| slice.is_err())
    );
    db.maintain(at(now)).unwrap();
    assert_eq!(all(&db), before);
}

#[test]
fn a_full_disk_frees_the_incomplete_volume_and_loses_nothing() {
    let (store, now) = (MemoryStore::new(), DAY + 3 * HOUR);
    let db = open_with(&store, None, now);
    (0..3).for_each(|i| push(&db, &pod(&i.to_string()), hours(0..1), 1.0));
    let before = all(&db);
    db.maintain(at(now)).unwrap();
    assert!(db.maintain(at(now + 60_000)).unwrap().has_more);
    store.set_full(true);
    assert_eq!(
        db.maintain(at(now + 60_000)).unwrap_err().kind(),
        ErrorKind::Limit
    );
    assert_eq!(db.families.volumes.stored(), []);
    store.set_full(false);
    settle(&db, now + HOUR);
    assert_eq!((all(&db), volumes(&db)), (before, vec![(0, 1)]));
}

#[test]
fn series_and_labels_are_listed_by_periods_of_two_hours() {
    // First from the index of the day, then from that of a volume.
    for now in [20 * HOUR, 2 * DAY] {
        let db = open_with(&MemoryStore::new(), None, now);
        push(&db, &pod("gone"), [3 * HOUR], 1.0);
        push(&db, &pod("alive"), (3..12).map(|hour| hour * HOUR), 1.0);
        db.compact(at(now)).unwrap();
        for (start, expected) in [(3 * HOUR, &["alive", "gone"][..]), (7 * HOUR, &["alive"])] {
            for selectors in [vec![], vec![vec![Matcher::equal("job", "j")]]] {
                let query = SeriesQuery {
                    selectors,
                    range: range(start, start + HOUR / 4),
                    limit: None,
                };
                assert_eq!(db.label_values("instance", &query).unwrap(), expected);
                assert_eq!(db.series(&query).unwrap().len(), expected.len());
            }
        }
    }
}

#[test]
fn the_size_limit_takes_the_first_hours_of_a_single_large_day() {
    // First from blocks, then from a volume.
    for now in [DAY, 2 * DAY] {
        let store = MemoryStore::new();
        let db = open_with(&store, None, now);
        let noise = |time: i64| Sample {
            at: at(time),
            value: (time as f64).sin(),
        };
        let noise: Vec<Sample> = (0..20 * 240).map(|i| noise(i * 15_000)).collect();
        db.append_unordered(&[PushedSamples::floats(&pod("a"), &noise)], &|_| {
            head(0).stamp
        })
        .unwrap();
        db.compact(at(now)).unwrap();
        let size = || {
            db.days()
                .unwrap()
                .iter()
                .map(|day| day.n_bytes)
                .sum::<u64>()
        };
        let limit = size() / 2;
        db.set_retention(Retention {
            time: None,
            bytes: Some(limit),
        });
        settle(&db, now + HOUR);
        assert!(
            (limit / 2..=limit).contains(&size()),
            "{} of {limit}",
            size()
        );
        let slots: Vec<i64> = all(&db).into_keys().map(|(.., slot)| slot).collect();
        assert_eq!((slots[0], slots.len()), (12 * HOUR, 8 * 240));
        assert_eq!(db.dropped_until(), at(12 * HOUR));
        assert_eq!(db.verify().unwrap().problems, [""; 0]);
    }
}

#[test]
fn replicas_of_a_pushed_group_are_compared_without_reading_sealed_samples() {
    let content = |odd_value: f64, is_sealed_in_parts: bool| {
        let db = open_with(&MemoryStore::new(), None, 5 * DAY);
        push(&db, &pod("a"), [1], odd_value);
        for days in [0..2, 2..4] {
            push(&db, &pod("a"), hours(days), 1.0);
            if is_sealed_in_parts {
                db.compact(at(5 * DAY)).unwrap();
            }
        }
        db.compact(at(5 * DAY)).unwrap();
        let pinned = db.select(&[], range(0, 5 * DAY)).unwrap().pin().unwrap();
        let options = SummaryOptions {
            with_running_digests: true,
            ..SummaryOptions::default()
        };
        let summary = pinned.summarize(GroupKey::for_pushed(&pod("a")), options);
        summary.unwrap().unwrap().content
    };
    assert!(matches!(
        content(1.0, false),
        model::GroupContent::RunningDigest(_)
    ));
    assert_eq!(content(1.0, false), content(1.0, true));
    assert_ne!(content(1.0, false), content(2.0, false));
}

fn import(db: &Tsdb, labels: Labels, time: i64) {
    let sample = Sample {
        at: at(time),
        value: 1.0,
    };
    db.store_history(vec![model::Series::from_samples(labels, vec![sample])])
        .unwrap();
}

#[test]
fn an_import_does_not_wait_for_maintenance() {
    let db = open_with(&MemoryStore::new(), None, DAY);
    let _maintenance = db.maintenance.lock();
    let importer = db.clone();
    let (done, is_done) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        import(&importer, pod("a"), 0);
        done.send(()).unwrap();
    });
    is_done
        .recv_timeout(std::time::Duration::from_secs(60))
        .unwrap();
}

#[test]
fn samples_that_are_imported_while_their_days_are_sealed_stay() {
    let db = open_with(&MemoryStore::new(), None, 4 * DAY);
    let mut now = 4 * DAY;
    std::thread::scope(|scope| {
        let importer = scope.spawn(|| {
            (0..600).for_each(|i| import(&db, pod(&(i % 5).to_string()), i % 3 * DAY + i))
        });
        while !importer.is_finished() {
            now += HOUR;
            db.maintain(at(now)).unwrap();
        }
    });
    db.compact(at(now)).unwrap();
    assert_eq!(all(&db).len(), 600);
    assert_eq!(db.verify().unwrap().problems, [""; 0]);
}

#[test]
fn groups_before_and_after_the_range_claim_no_instance() {
    let db = open_with(&MemoryStore::new(), None, 2 * HOUR);
    import(&db, pod("a"), HOUR);
    append(&db, head(HOUR + 600_000), &[(pod("a"), 1.0)]).unwrap();
    let options = SummaryOptions {
        with_instances: true,
        without_content: true,
        ..SummaryOptions::default()
    };
    let claims = |times| {
        let pinned = db.select(&[], times).unwrap().pin().unwrap();
        assert_eq!(pinned.groups().count(), 2);
        Vec::from_iter(
            pinned
                .groups()
                .filter(|key| pinned.summarize(*key, options).unwrap().is_some()),
        )
    };
    assert_eq!(claims(range(0, HOUR)), [GroupKey::for_pushed(&pod("a"))]);
    assert_eq!(claims(range(HOUR + 1, 2 * HOUR)), [GROUP]);
    assert_eq!(claims(range(0, 2 * HOUR)).len(), 2);
}
