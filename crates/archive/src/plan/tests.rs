//! Plans for catalogs that are written as text.
use std::sync::Arc;

use expect_test::{Expect, expect};
use model::{Deletion, Matcher, TimeRange};

use super::*;
use crate::{DeletionId, HOUR, Owner, PackName, Policy, Receipt};

/// Returns the time `hours` after the start of day 0.
fn at(hours: i64) -> Timestamp {
    Timestamp::from_millis(hours * HOUR.as_millis())
}

/// Returns the pack `id` of a day in January 1970, whose name is abbreviated: `02/day_0000-ffff`.
fn pack(name: &str, id: u64, written: i64, inputs: &[&Pack]) -> Pack {
    let name: PackName = format!("1970-01-{name}_{id:016x}").parse().unwrap();
    let mut receipt = Receipt {
        bytes: 100,
        samples: 10,
        inputs: inputs.iter().map(|pack| pack.name).collect(),
        ..Receipt::default()
    };
    receipt.add_disk(1, 7);
    Pack {
        name,
        receipt: Arc::new(receipt),
        is_present: true,
        written: at(written),
        replaced: None,
    }
}

fn gone(pack: &Pack) -> Pack {
    Pack {
        is_present: false,
        ..pack.clone()
    }
}

/// The bucket's clock shows the hour `now`.
fn catalog(now: i64, packs: &[&Pack]) -> Catalog {
    let catalog = Catalog {
        owners: vec![Owner {
            number: 1,
            cluster: 1,
            since: at(0),
        }],
        newest: at(now),
        ..Catalog::default()
    };
    catalog.with_packs(packs.iter().copied().cloned())
}

fn pending(day: i64, number: u64, n_bytes: u64) -> Disks {
    let day_of_disk = PendingDay {
        numbers: [(1, number)].into(),
        n_bytes,
        is_busy: false,
    };
    Disks {
        until: Timestamp::MIN,
        pending: [(day, day_of_disk)].into(),
    }
}

fn dropped(until: i64) -> Disks {
    Disks {
        until: at(until),
        ..Disks::default()
    }
}

/// Checks the jobs of days, and the number of those of hours.
#[track_caller]
fn check(catalog: &Catalog, disks: &Disks, now: Timestamp, expected: &Expect) {
    let (hours, days): (Vec<_>, Vec<_>) =
        (jobs(catalog, disks, now).into_iter()).partition(|job| job.reason == Reason::Hour);
    let text = |job: &Job| {
        format!(
            "{:?} {}/{:x}",
            job.reason,
            job.span.day,
            job.partition.first().0
        )
    };
    let days = Vec::from_iter(days.iter().map(text));
    expected.assert_eq(&format!("{} hours; {}", hours.len(), days.join(", ")));
}

#[test]
fn hours_are_packed_until_their_day_is() {
    let first = pack("01/00_0000-ffff", 1, 2, &[]);
    let few = catalog(2, &[&first]);
    check(&few, &Disks::default(), at(3), &expect!["1 hours; "]);
    check(
        &few,
        &Disks::default(),
        at(3) + HOUR_DELAY,
        &expect!["2 hours; "],
    );
    check(
        &few,
        &pending(0, 7, 1),
        at(27),
        &expect!["2 hours; Disks 0/0"],
    );
    let day = pack("01/day_0000-ffff", 2, 27, &[&first]);
    check(
        &catalog(27, &[&first, &day]),
        &pending(0, 7, 1),
        at(27),
        &expect!["2 hours; "],
    );
}

#[test]
fn packs_of_times_that_had_not_ended_stand_for_no_hour_and_are_replaced_by_no_shorter_one() {
    let (past, mut day) = (
        pack("01/00_0000-ffff", 1, 1, &[]),
        pack("02/day_0000-ffff", 2, 2, &[]),
    );
    Arc::make_mut(&mut day.receipt).holes = day.name.pairs();
    let early = pack("01/01_0000-ffff", 3, 2, &[]);
    let listed = || catalog(2, &[&past, &day, &early]);
    let first = listed().with_premature(&Catalog::default(), at(1) + HOUR_DELAY);
    assert_eq!(first.packed_until(), Some(at(1)));
    let summary = first.summary(at(1), at(0));
    assert_eq!(
        (summary.time, summary.holes),
        (Some(at(0)..at(1)), ShardTimes::new())
    );

    let later = listed().with_premature(&first, at(26));
    let jobs = jobs(&later, &Disks::default(), at(26));
    let inputs = jobs.iter().flat_map(|job| job.inputs(&later));
    assert_eq!(Vec::from_iter(inputs.map(|pack| pack.name)), [early.name]);
    assert_eq!((jobs.len(), later.packed_until()), (24, Some(at(1))));
}

#[test]
fn a_day_is_packed_again_for_writes_and_for_a_pack_that_is_gone() {
    let day = pack("01/day_0000-ffff", 1, 27, &[]);
    let (whole, broken) = (catalog(27, &[&day]), catalog(27, &[&gone(&day)]));
    assert!(whole.has_disk(0, 1, 7) && !whole.has_disk(0, 1, 8) && !broken.has_disk(0, 1, 7));
    let mut written = pending(0, 8, 1);
    check(&whole, &written, at(27), &expect!["2 hours; Disks 0/0"]);
    written.pending.get_mut(&0).unwrap().is_busy = true;
    check(&whole, &written, at(27), &expect!["2 hours; "]);
    check(
        &broken,
        &Disks::default(),
        at(27),
        &expect!["2 hours; Disks 0/0"],
    );
    check(&broken, &dropped(24), at(27), &expect!["2 hours; "]);
}

#[test]
fn a_pack_is_replaced_only_when_its_successors_have_all_its_shards() {
    let old = pack("01/day_0000-ffff", 1, 27, &[]);
    let large = pending(0, 8, MAX_PACK_BYTES + 1);
    check(
        &catalog(27, &[&old]),
        &large,
        at(27),
        &expect!["4 hours; Disks 0/0, Disks 0/8000"],
    );
    let (low, high) = (
        pack("01/day_0000-7fff", 2, 28, &[&old]),
        pack("01/day_8000-ffff", 3, 30, &[&old]),
    );
    let half = catalog(99, &[&old, &low]);
    check(
        &half,
        &dropped(24),
        at(27),
        &expect!["4 hours; Joining 0/8000"],
    );
    assert_eq!(garbage(&half, at(99)), [""; 0]);
    assert_eq!(
        garbage(&catalog(99, &[&old, &low, &gone(&high)]), at(99)),
        [""; 0]
    );
    let garbage_at = |bucket, own| garbage(&catalog(bucket, &[&old, &low, &high]), at(own));
    assert_eq!(garbage_at(54, 54), [old.name.receipt(), old.name.object()]);
    assert!(garbage_at(53, 999).is_empty() && garbage_at(999, 53).is_empty());
}

#[test]
fn the_packs_of_two_packers_are_joined_and_inputs_go_first() {
    let (a, b) = (
        pack("01/day_0000-ffff", 1, 27, &[]),
        pack("01/day_0000-ffff", 2, 27, &[]),
    );
    check(
        &catalog(27, &[&a, &b]),
        &pending(0, 7, 1),
        at(27),
        &expect!["2 hours; Joining 0/0"],
    );
    let joined = pack("01/day_0000-ffff", 3, 28, &[&a, &b]);
    let last = pack("01/day_0000-ffff", 4, 29, &[&joined]);
    let objects = |packs: &[&Pack]| {
        Vec::from_iter(
            packs
                .iter()
                .flat_map(|one| [one.name.receipt(), one.name.object()]),
        )
    };
    assert_eq!(
        garbage(&catalog(99, &[&a, &b, &joined, &last]), at(99)),
        objects(&[&a, &b])
    );
    assert_eq!(
        garbage(&catalog(99, &[&joined, &last]), at(99)),
        objects(&[&joined])
    );
}

#[test]
fn a_pack_without_a_receipt_stays_until_a_later_one_has_its_rows() {
    let (orphan, day) = (
        pack("01/day_0000-ffff", 1, 30, &[]),
        pack("01/day_0000-ffff", 2, 31, &[]),
    );
    let garbage_beside = |packs: &[&Pack]| {
        let mut catalog = catalog(99, packs);
        catalog.unverified.push((orphan.name, orphan.written));
        garbage(&catalog, at(99))
    };
    assert!(
        garbage_beside(&[]).is_empty()
            && garbage_beside(&[&pack("01/day_0000-ffff", 2, 29, &[])]).is_empty()
    );
    assert_eq!(garbage_beside(&[&day]), [orphan.name.object()]);
}

#[test]
fn a_deletion_reaches_only_the_packs_of_its_time_that_lack_it() {
    let (first, third) = (
        pack("01/day_0000-ffff", 1, 27, &[]),
        pack("03/day_0000-ffff", 2, 75, &[]),
    );
    let mut catalog = catalog(75, &[&first, &third]);
    let deletion = Deletion {
        number: 1,
        selectors: vec![vec![Matcher::equal("a", "b")]],
        range: TimeRange::between(at(0), at(30)),
        committed: at(70),
    };
    catalog.deletions.insert(
        DeletionId {
            owner: 1,
            number: 1,
        },
        deletion,
    );
    check(
        &catalog,
        &dropped(72),
        at(75),
        &expect!["2 hours; Deletion 0/0"],
    );
}

#[test]
fn retention_waits_for_its_delay_and_for_the_disks_and_ignores_a_jump_of_the_clock() {
    let packs = Vec::from_iter(
        (1..=9).map(|day| pack(&format!("{day:02}/day_0000-ffff"), 1, 24 * day + 3, &[])),
    );
    let with_policy = |written: i64, now: i64| {
        let mut catalog = catalog(now, &Vec::from_iter(&packs));
        let policy = Arc::new(Policy::parse("default: 6d").unwrap());
        catalog.policies.insert(1, (at(written), policy));
        catalog
    };
    let now = 9 * 24 + 3;
    check(
        &with_policy(now - 71, now),
        &dropped(216),
        at(now),
        &expect!["2 hours; "],
    );
    let removals = with_policy(now - 71, now)
        .summary(at(now), at(216))
        .removals;
    assert_eq!(
        (&removals[0].time, removals[0].not_before),
        (&(at(0)..at(72)), at(now + 1))
    );
    let all = expect!["2 hours; Retention 2/0, Retention 1/0, Retention 0/0"];
    check(&with_policy(now - 72, now), &dropped(216), at(now), &all);
    check(
        &with_policy(0, now),
        &dropped(24),
        at(now),
        &expect!["2 hours; Retention 0/0"],
    );
    let later = now + 2400;
    check(&with_policy(0, later), &dropped(later - 3), at(later), &all);
}
