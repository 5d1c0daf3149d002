//! A pack may replace another one only if it has all its rows.
use super::*;

const STRICT: Tolerance<'static> = Tolerance {
    has_expired: &|_| false,
    allows_other_values: false,
};

fn begin<'p>(packs: &'p [&[u8]]) -> (PackRead, impl FnMut(usize, Range<u64>) -> Vec<u8> + 'p) {
    let sizes = Vec::from_iter(packs.iter().map(|pack| pack.len() as u64));
    let download = |index: usize, range: Range<u64>| {
        packs[index][range.start as usize..range.end as usize].to_vec()
    };
    (
        PackRead::new(&sizes, &[], scope(START, END).slots, None),
        download,
    )
}

fn digests(packs: &[&[u8]]) -> Digests {
    let ((read, mut download), mut digests) = (begin(packs), Digests::default());
    read.add_digests(&mut download, &mut digests).unwrap();
    digests
}

fn lacking(
    old: &[u8],
    new: &[u8],
    deletions: &[Deletion],
    tolerance: &Tolerance<'_>,
) -> Option<i64> {
    let (groups, packs) = (digests(&[old]).differences(&digests(&[new])), [old, new]);
    let (mut read, mut download) = begin(&packs);
    read.set_deletions(0, deletions.to_vec());
    let row = read
        .find_lacking(&mut download, &groups, tolerance)
        .unwrap();
    row.map(|row| row.slot.as_millis() - START)
}

fn pack_of(write: impl Fn(&Tsdb)) -> Vec<u8> {
    let db = Tsdb::open(Arc::new(MemoryStore::new()), Options::default(), at(END)).unwrap();
    write(&db);
    pack(&db, &scope(START, END))
}

fn pushed(samples: &[(i64, f64)]) -> Vec<u8> {
    let samples = Vec::from_iter(samples.iter().map(|(time, value)| Sample {
        at: at(START + time),
        value: *value,
    }));
    let history = model::Series::from_samples(series("pushed", 0), samples);
    pack_of(|db| {
        assert_eq!(
            db.store_history(vec![history.clone()]).unwrap().n_refused,
            0
        )
    })
}

#[test]
fn the_digests_of_hours_add_up_to_those_of_their_day() {
    let db = database(1);
    let [first, second, both] = [(0, 1), (1, 2), (0, 2)]
        .map(|(from, to)| pack(&db, &scope(START + from * HOUR, START + to * HOUR)));
    assert_eq!(
        digests(&[&first, &second]).differences(&digests(&[&both])),
        BTreeSet::new()
    );
    assert!(digests(&[&first]).differences(&digests(&[&both])).len() > TARGETS.len());
    assert_eq!(lacking(&first, &both, &[], &STRICT), None);
    assert!(lacking(&both, &first, &[], &STRICT) >= Some(HOUR));
}

#[test]
fn a_scraped_row_gives_way_only_to_a_better_one() {
    let [better, worse, other_slots] =
        [(1, 1), (1, 2), (2, 1)].map(|(seed, node)| pack_of(|db| scrape(db, seed, node)));
    assert_eq!(lacking(&worse, &better, &[], &STRICT), None);
    assert!(lacking(&better, &worse, &[], &STRICT).is_some());
    assert!(lacking(&better, &other_slots, &[], &STRICT).is_some());
}

#[test]
fn a_pushed_sample_goes_only_by_a_deletion_or_by_retention() {
    let old = pushed(&[(1, 1.0), (3, f64::NAN)]);
    let (shorter, changed) = (
        pushed(&[(1, 1.0), (4, 1.0)]),
        pushed(&[(1, 2.0), (3, f64::NAN)]),
    );
    assert_eq!(
        lacking(
            &old,
            &pushed(&[(1, 1.0), (2, 5.0), (3, f64::NAN)]),
            &[],
            &STRICT
        ),
        None
    );
    assert_eq!(lacking(&old, &pushed(&[]), &[], &STRICT), Some(1));
    assert_eq!(lacking(&old, &changed, &[], &STRICT), Some(1));
    let lenient = Tolerance {
        allows_other_values: true,
        ..STRICT
    };
    assert_eq!(lacking(&old, &changed, &[], &lenient), None);
    assert_eq!(lacking(&old, &shorter, &[], &lenient), Some(3));
    let expired = Tolerance {
        has_expired: &|_| true,
        ..STRICT
    };
    assert_eq!(lacking(&old, &shorter, &[], &expired), None);
    let deletion = |time| Deletion {
        number: 1,
        selectors: vec![vec![Matcher::equal("job", "j")]],
        range: TimeRange::at(at(START + time)),
        committed: at(END),
    };
    assert_eq!(lacking(&old, &shorter, &[deletion(3)], &STRICT), None);
    assert_eq!(lacking(&old, &shorter, &[deletion(1)], &STRICT), Some(3));
}
