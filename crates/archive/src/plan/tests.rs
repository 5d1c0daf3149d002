//! Plans for catalogs that are written as text.
use std::sync::Arc;

use expect_test::{Expect, expect};
use model::{Deletion, Matcher, TimeRange};

use super::*;
use crate::{Claimant, DiskRecord, Error, HOUR, Owner, Policy, Receipt, Refusal};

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
        checksum: "sum".to_owned(),
        checked: Some(
            inputs
                .iter()
                .map(|pack| (pack.name, pack.receipt.checksum.clone()))
                .collect(),
        ),
        inputs: inputs.iter().map(|pack| pack.name).collect(),
        ..Receipt::default()
    };
    receipt.add_disk(1, 7);
    Pack {
        name,
        receipt: Arc::new(receipt),
        condition: Condition::Intact,
        is_hidden: false,
        written: at(written),
        replaced: None,
    }
}

fn gone(pack: &Pack) -> Pack {
    Pack {
        condition: Condition::Gone,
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
            founder: true,
            ..Owner::default()
        }],
        newest: at(now),
        ..Catalog::default()
    };
    catalog.with_packs(packs.iter().copied().cloned())
}

fn pending(day: i64, number: u64, n_bytes: u64) -> Disks {
    let day_of_disk = PendingSpan {
        numbers: [(1, number)].into(),
        n_bytes,
        is_busy: false,
    };
    Disks {
        pending: [(Span::of_day(day), day_of_disk)].into(),
        ..Disks::default()
    }
}

fn dropped(until: i64) -> Disks {
    Disks {
        border: Border::new(at(0), at(until), None),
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
    let has =
        |catalog: &Catalog, number| catalog.has_disk(day.name.span, Partition::ALL, 1, number);
    assert!(has(&whole, 7) && !has(&whole, 8) && !has(&broken, 7));
    let mut written = pending(0, 8, 1);
    check(&whole, &written, at(27), &expect!["2 hours; Disks 0/0"]);
    written.pending.get_mut(&day.name.span).unwrap().is_busy = true;
    check(&whole, &written, at(27), &expect!["2 hours; "]);
    check(
        &broken,
        &pending(0, 7, 1),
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
    assert_eq!(garbage(&half, at(99)), []);
    assert_eq!(
        garbage(&catalog(99, &[&old, &low, &gone(&high)]), at(99)),
        []
    );
    let garbage_at = |bucket, own| garbage(&catalog(bucket, &[&old, &low, &high]), at(own));
    assert_eq!(garbage_at(54, 54), [old.name]);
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
    assert_eq!(
        garbage(&catalog(99, &[&a, &b, &joined, &last]), at(99)),
        [a.name, b.name]
    );
    assert_eq!(
        garbage(&catalog(99, &[&joined, &last]), at(99)),
        [joined.name]
    );
}

#[test]
fn a_pack_that_exists_goes_only_after_a_check() {
    let old = pack("01/day_0000-ffff", 1, 27, &[]);
    let bare = Pack {
        condition: Condition::WithoutReceipt,
        receipt: Arc::default(),
        ..old.clone()
    };
    let successor = |input: &Pack| pack("01/day_0000-ffff", 2, 28, &[input]);
    let unchecked = |checked| {
        let mut new = successor(&old);
        Arc::make_mut(&mut new.receipt).checked = checked;
        new
    };
    let (of_0_2, while_gone) = (unchecked(None), unchecked(Some(BTreeMap::new())));
    // The numbers of packs that are read, that are joined, and that are deleted.
    for (input, new, expected) in [
        (&old, &of_0_2, (1, 2, 0)),
        (&old, &while_gone, (2, 2, 0)),
        (&gone(&old), &while_gone, (1, 0, 1)),
        (&bare, &while_gone, (2, 2, 0)),
        (&bare, &successor(&bare), (1, 0, 1)),
        (&old, &successor(&bare), (2, 2, 0)),
    ] {
        let catalog = catalog(99, &[input, new]);
        let n_joined = jobs(&catalog, &dropped(24), at(27))
            .iter()
            .flat_map(|job| job.inputs(&catalog))
            .count();
        assert_eq!(
            (
                catalog.all_current().count(),
                n_joined,
                garbage(&catalog, at(99)).len()
            ),
            expected,
            "{input:?} {new:?}"
        );
    }
}

#[test]
fn a_pack_that_was_not_read_is_an_input_only_if_it_is_gone_and_the_disks_make_up_for_it() {
    let old = pack("01/day_0000-ffff", 1, 27, &[]);
    let cold = Pack {
        condition: Condition::Unreadable(Error::Cold(old.name.object())),
        ..old.clone()
    };
    for (input, until, samples, n_inputs) in [
        (&gone(&old), 0, 10, 1),
        (&gone(&old), 0, 9, 0),
        (&gone(&old), 24, 10, 0),
        (&cold, 0, 10, 0),
    ] {
        let (catalog, mut receipt) = (
            catalog(27, &[input]),
            Receipt {
                samples,
                ..Receipt::default()
            },
        );
        let job = jobs(&catalog, &pending(0, 8, 1), at(27)).pop().unwrap();
        job.finish_receipt(&mut receipt, &catalog, &dropped(until));
        assert_eq!(
            (receipt.inputs.len(), receipt.checked),
            (n_inputs, Some(BTreeMap::new()))
        );
    }
}

#[test]
fn an_hour_is_packed_again_for_late_samples_and_after_a_flush() {
    let (mut hour, mut late) = (pack("01/00_0000-ffff", 1, 1, &[]), pending(0, 8, 1));
    late.pending = late
        .pending
        .into_values()
        .map(|one| (hour.name.span, one))
        .collect();
    check(
        &catalog(2, &[&hour]),
        &late,
        at(2),
        &expect!["0 hours; Disks 0/0"],
    );
    let flushed = flush(&catalog(2, &[&hour]), &late, at(2) - HOUR_DELAY);
    assert_eq!(
        Vec::from_iter(flushed.iter().map(Job::time)),
        [at(0)..at(1), at(1)..at(2) - HOUR_DELAY]
    );
    Arc::make_mut(&mut hour.receipt).until = Some(1000);
    check(
        &catalog(2, &[&hour]),
        &Disks::default(),
        at(2),
        &expect!["1 hours; "],
    );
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
    let named = NamedDeletion::of(&deletion);
    // Receipts have this name, so it must never change.
    expect!["meta/deletion-3dd70d3a7e5f672e.json"].assert_eq(&named.object());
    catalog.deletions.insert(named.hash.clone(), named);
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

#[test]
fn an_owner_is_put_back_beside_its_packs_but_not_beside_a_stray_one() {
    let mut record = DiskRecord::default();
    (record.owner, record.border.first) = (catalog(0, &[]).owners.pop(), at(0));
    let mark = record.new_mark(1 << 20);
    let claimant = Claimant {
        cluster: 1,
        adopts: false,
        record: &record,
        has_all_answers: true,
        deletions: &[],
        now: at(99),
    };
    let beside = |name, mark| {
        let mut pack = pack(name, 1, 99, &[]);
        Arc::make_mut(&mut pack.receipt).marks.insert(1, mark);
        claimant.claim(&Catalog::default().with_packs([pack]))
    };
    assert_eq!(beside("01/day_0000-ffff", mark), Ok(record.owner.clone()));
    assert_eq!(beside("01/day_0000-ffff", mark + 1), Err(Refusal::Foreign));
    assert_eq!(beside("03/day_0000-ffff", mark), Err(Refusal::Vanished));
}
