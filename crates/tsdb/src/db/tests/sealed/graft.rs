//! Sealed groups move to another database as they are, where it can take them.
use super::*;
use crate::{Export, Grafter, SealedPart};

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

/// What a transfer has sent.
pub(in crate::db::tests) struct Sent {
    pub(super) n_sealed: usize,
    pub(super) n_decoded: usize,
    n_new: u64,
}

fn parts(export: &mut Export) -> Vec<SealedPart> {
    std::iter::from_fn(|| export.next_sealed().unwrap()).collect()
}

/// Stores an `export` of `range` as an ingester does: sealed groups first, and those that are refused once more as rows.
pub(in crate::db::tests) fn send(
    mut export: Export,
    from: &Tsdb,
    to: &Tsdb,
    range: TimeRange,
) -> Sent {
    let (mut grafter, parts) = (Grafter::new(to, from.last_deletion()), parts(&mut export));
    let n_sealed = parts.iter().filter(|part| part.is_last).count();
    let n_grafted: u64 = (parts.chunks(3))
        .map(|parts| grafter.receive(parts.to_vec()).unwrap().n_samples)
        .sum();
    let refused = grafter.into_refused().into_iter().map(GroupKey::shard);
    let again = from.export(refused, range).unwrap();
    let slices: Vec<GroupSlice> = export.chain(again).map(Result::unwrap).collect();
    let n_decoded = samples(slices.clone()).len();
    let receive = |slice| {
        to.receive(vec![slice], &[], from.last_deletion())
            .unwrap()
            .n_samples
    };
    let n_new = n_grafted + slices.into_iter().map(receive).sum::<u64>();
    Sent {
        n_sealed,
        n_decoded,
        n_new,
    }
}

/// Returns the number of new samples, and the number of those that were sent decoded.
fn transfer(from: &Tsdb, to: &Tsdb, range: TimeRange) -> (u64, usize) {
    let shards = [GROUP, GroupKey::for_pushed(&pod("a"))].map(GroupKey::shard);
    let sent = send(from.export(shards, range).unwrap(), from, to, range);
    (sent.n_new, sent.n_decoded)
}

#[test]
fn an_empty_database_gets_the_volumes_and_decodes_only_late_samples() {
    let (from, store) = (source(), MemoryStore::new());
    let to = open_with(&store, None, NOW);
    assert_eq!(
        transfer(&from, &to, range(0, 5 * DAY - 1)),
        (2 * 120 + 1, 1)
    );
    assert_eq!(transfer(&from, &to, range(0, 5 * DAY - 1)).0, 0);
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

/// Returns a database whose first day has a sealed group of several chunks, and the parts of that group.
fn wide(n_series: usize, value: f64) -> (Tsdb, Vec<SealedPart>) {
    let db = open_with(&MemoryStore::new(), Some(15 * DAY), NOW);
    for slot in hours(0..1) {
        let row = (0..n_series).map(|i| {
            (
                series("a", &i.to_string()),
                value + (slot * i as i64) as f64,
            )
        });
        append(&db, head(slot), &Vec::from_iter(row)).unwrap();
    }
    db.compact(at(NOW)).unwrap();
    let parts = parts(&mut db.export([GROUP.shard()], TimeRange::ALL).unwrap());
    (db, parts)
}

fn receiver(store: &MemoryStore) -> Tsdb {
    open_with(store, Some(15 * DAY), NOW)
}

#[test]
fn a_group_is_invisible_until_its_last_part_and_an_interrupted_one_leaves_no_trace() {
    let ((_, interrupted), (from, parts)) = (wide(3000, 1.0), wide(1500, 2.0));
    assert!(parts.len() > 4, "{}", parts.len());
    for is_sealed_again in [false, true] {
        let store = MemoryStore::new();
        let to = receiver(&store);
        let mut grafter = Grafter::new(&to, 0);
        grafter
            .receive(interrupted[..interrupted.len() - 1].to_vec())
            .unwrap();
        assert_eq!(all(&to), Samples::new());
        assert_eq!(Vec::from_iter(grafter.into_refused()), [GROUP]);
        store.crash();
        let to = receiver(&store);
        let mut expected = all(&from);
        if is_sealed_again {
            push(&to, &pod("b"), [1], 3.0);
            to.compact(at(NOW)).unwrap();
            expected.extend(all(&to));
        }
        assert_eq!(to.verify().unwrap().problems, [""; 0]);
        assert_eq!(transfer(&from, &to, TimeRange::ALL), (1500 * 24, 0));
        assert_eq!(all(&to), expected);
        assert_eq!(
            self::parts(&mut to.export([GROUP.shard()], TimeRange::ALL).unwrap()),
            parts
        );
    }
}

#[test]
fn of_two_transfers_of_a_group_at_once_the_second_is_refused() {
    let ((from, mut first), (_, second)) = (wide(1500, 1.0), wide(1500, 2.0));
    let to = receiver(&MemoryStore::new());
    let (mut early, mut late) = (Grafter::new(&to, 0), Grafter::new(&to, 0));
    let last = first.split_off(first.len() - 1);
    early.receive(first).unwrap();
    assert_eq!(late.receive(second).unwrap().n_samples, 0);
    early.receive(last).unwrap();
    assert_eq!(
        (early.into_refused().len(), late.into_refused().len()),
        (0, 1)
    );
    assert_eq!(all(&to), all(&from));
}

#[test]
fn a_group_whose_volume_is_replaced_between_two_parts_is_refused() {
    let (_, mut parts) = wide(1500, 1.0);
    let to = receiver(&MemoryStore::new());
    let (mut grafter, last) = (Grafter::new(&to, 0), parts.split_off(parts.len() - 1));
    grafter.receive(parts).unwrap();
    push(&to, &pod("b"), [1], 3.0);
    to.compact(at(NOW)).unwrap();
    grafter.receive(last).unwrap();
    assert_eq!(Vec::from_iter(grafter.into_refused()), [GROUP]);
    assert_eq!(all(&to).len(), 1);
    assert_eq!(to.verify().unwrap().problems, [""; 0]);
}

#[test]
fn a_damaged_group_is_neither_sent_nor_accepted() {
    let (from, parts) = wide(1500, 1.0);
    let entries = Vec::from_iter(parts.iter().flat_map(|part| part.entries.clone()));
    // A query reads the samples in place of a missing summary.
    let is_summary = |index: &usize| entries[*index].0[9] == 2;
    for missing in (0..entries.len()).filter(|index| !is_summary(index)) {
        let mut part = SealedPart {
            entries: entries.clone(),
            is_last: true,
            ..parts[0].clone()
        };
        part.entries.remove(missing);
        let to = receiver(&MemoryStore::new());
        let error = Grafter::new(&to, 0).receive(vec![part]).unwrap_err();
        assert_eq!((error.kind(), all(&to).len()), (ErrorKind::Corrupt, 0));
    }

    damage(&*from.store, &only_volume(&from).family(), 1);
    let mut export = from.export([GROUP.shard()], TimeRange::ALL).unwrap();
    assert_eq!(export.next_sealed().unwrap(), None);
    assert!(export.any(|slice| slice.is_err()));
}
