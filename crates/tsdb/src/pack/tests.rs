//! Packs return what the database has, download little, and notice any damage.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use model::{
    Deletion, GroupKey, GroupSlice, Histogram, HistogramSample, Labels, MatchOp, Matcher, NodeId,
    Outcome, RowHeader, Sample, Stamp, StartTimestamp, Timestamp, TimestampRules,
};
use proptest::prelude::*;
use store::{MemoryStore, Store as _};

use super::*;
use crate::{Options, PushedSamples, RowValues, SeriesName, Tsdb};

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;
/// The samples lie around the end of a day.
const START: i64 = 22 * HOUR;
const END: i64 = 26 * HOUR;
const TARGETS: [GroupKey; 2] = [GroupKey(1), GroupKey(0xf000 << 48)];
const STAMP: Stamp = Stamp {
    outcome: Outcome::Success,
    epoch: 1,
    rank: 0,
    node: NodeId(1),
    timestamps: TimestampRules::NONE,
};

fn at(millis: i64) -> Timestamp {
    Timestamp::from_millis(millis)
}

fn scope(start: i64, end: i64) -> Scope {
    Scope {
        slots: TimeRange::between(at(start), at(end - 1)),
        shards: Shard(0)..=Shard(u16::MAX),
    }
}

fn series(name: &str, id: u64) -> Labels {
    // A capital letter sorts before the name.
    Labels::from_pairs([("__name__", name), ("Id", &id.to_string()), ("job", "j")])
}

/// Returns a number that depends only on its arguments.
fn noise(seed: u64, a: i64, b: u64) -> u64 {
    xxhash_rust::xxh3::xxh3_64_with_seed(&[a.to_le_bytes(), b.to_le_bytes()].concat(), seed)
}

/// Scrapes `up`, a metric that ends after an hour, and two metrics of containers with times of their own, by `node`.
fn scrape(db: &Tsdb, seed: u64, node: u32) {
    let mut all = vec![series("up", 0), series("brief", 0)];
    all.extend((0..3).flat_map(|id| [series("container_cpu", id), series("container_memory", id)]));
    for group in TARGETS {
        let defined = db.define(group, &all);
        for slot in (START..END)
            .step_by(MINUTE as usize)
            .filter(|slot| !noise(seed, *slot, 99).is_multiple_of(40))
        {
            let mut row = RowValues::new(defined.dictionary);
            for (ordinal, index) in defined.ordinals.iter().zip(0..) {
                let own_time =
                    (index >= 2).then(|| at(slot - (noise(seed, slot, index / 2) % 9000) as i64));
                if index != 1 || slot < START + HOUR {
                    row.set(
                        *ordinal,
                        (slot / MINUTE) as f64 + (noise(seed, slot, index) % 4) as f64,
                        own_time,
                    );
                }
            }
            let stamp = Stamp {
                node: NodeId(node),
                ..STAMP
            };
            db.append(
                group,
                RowHeader {
                    slot: at(slot),
                    at: at(slot),
                    stamp,
                },
                &row,
            )
            .unwrap();
        }
    }
}

/// Returns a database with scraped series, pushed ones with times of their own, native histograms and start timestamps.
fn database(seed: u64) -> Tsdb {
    let db = Tsdb::open(Arc::new(MemoryStore::new()), Options::default(), at(END)).unwrap();
    scrape(&db, seed, 1);
    for id in 0..3 {
        let times = (START..END)
            .step_by(30_000)
            .map(|slot| at(slot + (noise(seed, slot, id) % 9000) as i64));
        let samples = Vec::from_iter(times.map(|at| Sample {
            at,
            value: (at.as_millis() / 7000) as f64,
        }));
        let histogram = |one: &Sample| HistogramSample {
            at: one.at,
            histogram: Arc::new(Histogram {
                sum: one.value,
                count: 2.0,
                zero_count: 2.0,
                ..Histogram::default()
            }),
        };
        let histograms = Vec::from_iter(samples.iter().step_by(50).map(histogram));
        let starts = [StartTimestamp {
            at: samples[0].at,
            start: at(START - HOUR),
        }];
        let (floats, native) = (series("pushed", id), series("native", id));
        let native = PushedSamples {
            series: SeriesName::Labels(&native),
            samples: &[],
            histograms: &histograms,
            starts: &starts,
        };
        db.append_unordered(&[PushedSamples::floats(&floats, &samples), native], &|_| {
            STAMP
        })
        .unwrap();
    }
    db
}

fn pack(db: &Tsdb, scope: &Scope) -> Vec<u8> {
    let (scratch, mut bytes) = (MemoryStore::new(), Vec::new());
    db.pack(scope, b"notes".to_vec(), &scratch, &mut bytes)
        .unwrap();
    assert_eq!(
        scratch.families().unwrap(),
        MemoryStore::new().families().unwrap()
    );
    bytes
}

/// Returns the slices, and the ranges that were downloaded for them.
fn read(
    packs: &[Vec<u8>],
    matchers: &[Matcher],
    range: TimeRange,
) -> Result<(Vec<GroupSlice>, Vec<Range<u64>>), Obstacle> {
    let sizes = Vec::from_iter(packs.iter().map(|pack| pack.len() as u64));
    let (mut slices, mut downloads) = (Vec::new(), Vec::new());
    let download = |pack: usize, range: Range<u64>| {
        downloads.push(range.clone());
        packs[pack][range.start as usize..range.end as usize].to_vec()
    };
    let read = PackRead::new(&sizes, matchers, range, None)
        .visit_all(download, |slice| slices.push(slice));
    read.map(|()| (slices, downloads))
        .map_err(|(_, obstacle)| obstacle)
}

/// Returns a line for each sample in `range` with all its parts, and for each row there of a target with such a sample.
fn lines(slices: &[GroupSlice], range: TimeRange) -> BTreeSet<String> {
    let mut all = Vec::new();
    for GroupSlice {
        group,
        rows,
        series,
    } in slices
    {
        let row = |row: &RowHeader| {
            format!(
                "{group} {} {} {}",
                row.slot.as_millis(),
                row.at.as_millis(),
                row.stamp.node.0
            )
        };
        let n_before = all.len();
        for one in series {
            for (i, (index, value)) in one.rows.iter().zip(&*one.values.to_numbers()).enumerate() {
                let time = one
                    .times
                    .get(i)
                    .unwrap_or(&rows[index as usize].at)
                    .as_millis();
                if !range.contains(at(time)) || model::is_deleted_nan(*value) {
                    continue;
                }
                let count = one.histograms.get(i).map(|native| native.count);
                let start = one.starts.get(i).map(|start| start.as_millis());
                all.push(format!(
                    "{} {} {time} {:x} {count:?} {start:?}",
                    row(&rows[index as usize]),
                    one.labels,
                    value.to_bits()
                ));
            }
        }
        if all.len() > n_before {
            all.extend(
                rows.iter()
                    .filter(|row| !group.is_pushed() && range.contains(row.at))
                    .map(row),
            );
        }
    }
    let distinct = BTreeSet::from_iter(all.iter().cloned());
    assert_eq!(distinct.len(), all.len());
    distinct
}

fn stored(db: &Tsdb, matchers: &[Matcher], range: TimeRange) -> BTreeSet<String> {
    lines(
        &Vec::from_iter(db.select(matchers, range).unwrap().map(Result::unwrap)),
        range,
    )
}

fn named(pattern: &str) -> Matcher {
    Matcher::new(MatchOp::Regex, "__name__", pattern).unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn packs_of_any_spans_and_shards_return_what_the_database_has(
        seed: u64,
        upkeep in 0..4,
        cuts in prop::collection::btree_set(START + 1..END, 0..4),
        overlap in prop::option::of(START..END - HOUR),
        (from, length) in (START - HOUR..END, 0..5 * HOUR),
    ) {
        let db = database(seed);
        if upkeep >= 2 {
            let range = TimeRange::between(at(START + 10 * MINUTE), at(START + 3 * HOUR));
            let deletion = Deletion { number: 1, selectors: vec![vec![Matcher::equal("Id", "1")]], range, committed: at(END) };
            db.apply_deletions(&Arc::new(vec![deletion])).unwrap();
        }
        if upkeep % 2 == 1 {
            db.compact(at(END + HOUR)).unwrap();
        }
        let bounds = Vec::from_iter([START].into_iter().chain(cuts).chain([END]));
        let mut packs = Vec::from_iter(overlap.map(|start| pack(&db, &scope(start, start + HOUR))));
        for shards in [Shard(0)..=Shard(0x7fff), Shard(0x8000)..=Shard(u16::MAX)] {
            packs.extend(bounds.windows(2).map(|span| pack(&db, &Scope { shards: shards.clone(), ..scope(span[0], span[1]) })));
        }
        for range in [TimeRange::ALL, TimeRange::between(at(from), at(from + length))] {
            for matchers in [vec![], vec![named("brief")], vec![named("container_memory|pushed"), Matcher::equal("Id", "1")]] {
                let (found, expected) = (lines(&read(&packs, &matchers, range).unwrap().0, range), stored(&db, &matchers, range));
                let only_one = Vec::from_iter(found.symmetric_difference(&expected).take(5));
                prop_assert!(only_one.is_empty(), "{matchers:?}: {} for {}: {only_one:?}", found.len(), expected.len());
            }
        }
    }
}

#[test]
fn of_two_packs_with_a_row_the_better_one_wins() {
    let [first, second, both] = [(); 3]
        .map(|()| Tsdb::open(Arc::new(MemoryStore::new()), Options::default(), at(END)).unwrap());
    scrape(&first, 1, 2);
    scrape(&second, 2, 1);
    for replica in [&first, &second] {
        let all = replica
            .select(&[], TimeRange::ALL)
            .unwrap()
            .map(Result::unwrap);
        both.receive(Vec::from_iter(all), &[], 0).unwrap();
    }
    let packs = [&first, &second].map(|db| pack(db, &scope(START, END)));
    let expected = stored(&both, &[], TimeRange::ALL);
    assert_ne!(expected, stored(&second, &[], TimeRange::ALL));
    assert_eq!(
        lines(
            &read(&packs, &[], TimeRange::ALL).unwrap().0,
            TimeRange::ALL
        ),
        expected
    );
}

#[test]
fn a_metric_needs_no_bytes_of_others_and_shares_its_times_with_them() {
    let (db, mut bytes) = (database(1), Vec::new());
    let directory = db
        .pack(
            &scope(START, END),
            Vec::new(),
            &MemoryStore::new(),
            &mut bytes,
        )
        .unwrap();
    let (_, downloads) = read(&[bytes], &[named("up")], TimeRange::ALL).unwrap();
    let (own, rows) = (
        directory.metrics["up"].start..directory.metrics["up"].index.end,
        directory.sections[2].range(),
    );
    assert!(
        downloads
            .iter()
            .all(|range| own.start <= range.start && range.end <= own.end
                || rows.start <= range.start),
        "{downloads:?}"
    );
    // Each target has three containers.
    let n_times = |(group, entries): &(GroupKey, [Range<u64>; 3])| {
        (!group.is_pushed()).then(|| entries[1].end - entries[1].start)
    };
    assert_eq!(
        Vec::from_iter(directory.groups.iter().filter_map(n_times)),
        [3, 3]
    );
}

#[test]
fn a_changed_byte_or_a_cut_never_changes_an_answer() {
    let bytes = pack(&database(1), &scope(START, START + 10 * MINUTE));
    let answer = |bytes: Vec<u8>| {
        read(&[bytes], &[], TimeRange::ALL).map(|(slices, _)| lines(&slices, TimeRange::ALL))
    };
    let expected = answer(bytes.clone()).unwrap();
    let mut outcomes: BTreeMap<bool, usize> = BTreeMap::new();
    for position in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[position] ^= 1 << (position % 8);
        let found = answer(changed);
        assert!(
            found.as_ref().map_or_else(
                |error| matches!(error, Obstacle::Damaged(_)),
                |lines| *lines == expected
            ),
            "{position}"
        );
        *outcomes.entry(found.is_err()).or_default() += 1;
        assert!(
            matches!(
                answer(bytes[..position].to_vec()),
                Err(Obstacle::Damaged(_))
            ),
            "{position}"
        );
    }
    // Only the pages of summaries are not read.
    assert!(outcomes[&true] > 10 * outcomes[&false], "{outcomes:?}");
}

#[test]
fn a_later_format_is_named_and_a_pack_may_be_empty() {
    let mut bytes = pack(&database(1), &scope(0, HOUR));
    assert_eq!(read(&[bytes.clone()], &[], TimeRange::ALL).unwrap().0, []);
    bytes.truncate(bytes.len() - 17);
    bytes.extend(
        [
            &crate::codec::seal(vec![2, 0, 0, 0, 0, 0, 0, 0, 0])[..],
            b"PLPK",
        ]
        .concat(),
    );
    assert_eq!(
        read(&[bytes], &[], TimeRange::ALL).unwrap_err(),
        Obstacle::NewerFormat(2)
    );
}

#[test]
fn the_first_format_gives_the_same_samples_and_summaries() {
    let fixture = include_bytes!("../../../../testdata/release/pack-1/pack").to_vec();
    let db = database(1);
    let (slices, _) = read(std::slice::from_ref(&fixture), &[], TimeRange::ALL).unwrap();
    assert_eq!(
        lines(&slices, TimeRange::ALL),
        stored(&db, &[], TimeRange::ALL)
    );
    let hour = model::Millis::new(HOUR);
    let windows = model::Windows {
        first_end: at(START),
        step: hour,
        n_steps: 5,
        width: hour,
        statistic: model::Statistic::Sum,
    };
    let [old, new] = [fixture, pack(&db, &scope(START, END))].map(|bytes| {
        let (mut read, mut slices) = (
            PackRead::new(&[bytes.len() as u64], &[], TimeRange::ALL, Some(windows)),
            Vec::new(),
        );
        let download =
            |_, range: Range<u64>| bytes[range.start as usize..range.end as usize].to_vec();
        read.visit_all(download, |slice| slices.push(slice))
            .unwrap();
        assert_eq!(read.directory(0).unwrap().notes, b"notes");
        slices
    });
    assert!(
        old.iter()
            .flat_map(|slice| &slice.series)
            .any(|series| !series.omitted.is_empty() && !series.times.is_empty())
    );
    assert_eq!(old, new);
}

#[test]
fn the_rows_of_a_pack_make_the_same_pack_again() {
    let whole = scope(START, END);
    let bytes = pack(&database(1), &whole);
    let options = Options {
        retention: None,
        ..Options::default()
    };
    let copy = Tsdb::open(Arc::new(MemoryStore::new()), options, at(END)).unwrap();
    let mut n_slices = 0;
    for shards in [0..=1, 2..=u16::MAX] {
        let read = PackRead::new(&[bytes.len() as u64], &[], whole.slots, None);
        let download =
            |_, range: Range<u64>| bytes[range.start as usize..range.end as usize].to_vec();
        let store = |slice| {
            n_slices += 1;
            copy.receive(vec![slice], &[], 0).is_ok()
        };
        (read
            .within(shards.map(Shard))
            .of_local_files()
            .visit_rows(download, store))
        .unwrap();
    }
    let [old, new] =
        [bytes, pack(&copy, &whole)].map(|bytes| read(&[bytes], &[], TimeRange::ALL).unwrap().0);
    assert!(n_slices > 2 * old.len(), "{n_slices}");
    assert_eq!(lines(&new, TimeRange::ALL), lines(&old, TimeRange::ALL));
}

mod compare;
