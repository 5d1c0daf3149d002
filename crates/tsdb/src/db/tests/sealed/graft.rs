//! Sealed groups move to another database as they are, where it can take them.
use super::*;

const NOW: i64 = 5 * DAY + 3 * HOUR;

/// Returns a database with a volume of four days and one of the fifth day, and a late sample beside them.
fn source() -> Tsdb {
    let db = open_with(&MemoryStore::new(), None, NOW);
    for slot in hours(0..5) {
        append(&db, head(slot), &[(series("a", "1"), slot as f64)]).unwrap();
    }
    push(&db, &pod("a"), hours(0..5), 1.0);
    db.compact(at(NOW)).unwrap();
    push(&db, &pod("a"), [1], 2.0);
    db
}

/// Transfers `range` as an ingester does. Returns the number of new samples, and the number of those that were sent decoded.
fn transfer(from: &Tsdb, to: &Tsdb, range: TimeRange) -> (u64, usize) {
    let shards = [GROUP, GroupKey::for_pushed(&pod("a"))].map(GroupKey::shard);
    let (mut export, deletion) = (from.export(shards, range).unwrap(), from.last_deletion());
    let sealed = std::iter::from_fn(|| export.next_sealed().unwrap()).collect();
    let slices: Vec<GroupSlice> = export.map(Result::unwrap).collect();
    let n_decoded = samples(slices.clone()).len();
    let n_new = to.receive_sealed(sealed, deletion).unwrap().n_samples;
    (
        n_new + to.receive(slices, &[], deletion).unwrap().n_samples,
        n_decoded,
    )
}

#[test]
fn an_empty_database_gets_the_volumes_and_decodes_only_late_samples() {
    let (from, store) = (source(), MemoryStore::new());
    let to = open_with(&store, None, NOW);
    assert_eq!(
        transfer(&from, &to, range(0, 5 * DAY - 1)),
        (2 * 120 + 1, 1)
    );
    assert_eq!(transfer(&from, &to, range(0, 5 * DAY - 1)), (0, 1));
    store.crash();
    for to in [to, open_with(&store, None, NOW)] {
        assert_eq!((all(&to), volumes(&to)), (all(&from), vec![(0, 4), (4, 1)]));
        assert_eq!(to.families.spans(FamilyKind::Blocks), [0]);
        assert_eq!(to.first_day(), Some(at(0)));
        assert_eq!(to.verify().unwrap().problems, [""; 0]);
    }
}

#[test]
fn a_group_joins_a_volume_unseen_by_running_selections() {
    let (from, to) = (source(), open_with(&MemoryStore::new(), None, NOW));
    push(&to, &pod("b"), hours(0..5), 3.0);
    to.compact(at(NOW)).unwrap();
    append(&to, head(NOW), &[(series("a", "1"), 0.0)]).unwrap();
    let (mut expected, running) = (all(&to), to.select(&[], TimeRange::ALL).unwrap());
    transfer(&from, &to, TimeRange::ALL);
    assert_eq!(
        running
            .map(Result::unwrap)
            .find(|s| s.group == GROUP)
            .unwrap()
            .rows
            .len(),
        1
    );
    expected.extend(all(&from));
    assert_eq!(all(&to), expected);
    assert_eq!(to.families.spans(FamilyKind::Blocks), [0]);
    assert_eq!(to.verify().unwrap().problems, [""; 0]);
}

#[test]
fn groups_are_merged_where_the_volumes_or_their_rows_differ() {
    for retention in [None, Some(15 * DAY)] {
        let (from, to) = (source(), open_with(&MemoryStore::new(), retention, NOW));
        push(&to, &pod("a"), [7, 4 * DAY + 7], 3.0);
        to.compact(at(NOW)).unwrap();
        let mut expected = all(&to);
        expected.extend(all(&from));
        assert_eq!(transfer(&from, &to, TimeRange::ALL).0, 2 * 120 + 1);
        assert_eq!(all(&to), expected);
    }
}

#[test]
fn deletions_apply_on_whichever_side_they_are_known() {
    for is_known_to_source in [false, true] {
        let (from, to) = (source(), open_with(&MemoryStore::new(), None, NOW));
        let knowing = if is_known_to_source { &from } else { &to };
        delete(
            knowing,
            &[Matcher::equal("other", "")],
            range(0, DAY - 1),
            NOW,
        );
        transfer(&from, &to, TimeRange::ALL);
        assert_eq!(all(&to).len(), 2 * 96);
    }
}

#[test]
fn a_damaged_group_is_neither_sent_nor_accepted() {
    let from = source();
    let export = || from.export([GROUP.shard()], range(0, 4 * DAY - 1)).unwrap();
    let mut sealed = export().next_sealed().unwrap().unwrap();
    sealed.entries.remove(1);
    let to = open_with(&MemoryStore::new(), None, NOW);
    assert_eq!(
        to.receive_sealed(vec![sealed], 0).unwrap_err().kind(),
        ErrorKind::Corrupt
    );

    damage(&*from.store, &only_volume(&from).family(), 1);
    let mut export = export();
    assert_eq!(export.next_sealed().unwrap(), None);
    assert!(export.any(|slice| slice.is_err()));
}
