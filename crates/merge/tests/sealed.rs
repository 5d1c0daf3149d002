//! Queries give the same results from hourly summaries, thinned blocks, packs and last rows as from all samples.
use std::{borrow::Cow, collections::BTreeMap, num::NonZeroU64, sync::Arc};

use merge::{Merged, Slices};
use model::{
    Deletion, GroupKey, GroupSlice, Labels, Matcher, NodeId, Outcome, RowHeader, STALE_NAN, Sample,
    Series, Shard, Stamp, Steps, TimeRange, Timestamp, TimestampRules,
};
use promql::{
    EvalError, QueryOptions, QueryValue,
    source::{SelectionSize, SeriesVisitor, Source},
};
use proptest::{prelude::*, test_runner::TestRng};
use store::{Batch, KeyRange, MemoryStore, Store};
use tsdb::{
    Options, PushedSamples, RowValues, Tsdb, TsdbError,
    pack::{PackRead, Scope},
};

#[path = "sealed/churn.rs"]
mod churn;

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;
/// The samples lie around the end of a day, so that they are in two blocks.
const START: i64 = 20 * HOUR;
const END: i64 = 28 * HOUR;
const SCRAPED: GroupKey = GroupKey(1);
/// The last two have the same explicit timestamps, and are no neighbors in a block.
const KINDS: [&str; 6] = ["counter", "gauge", "signed", "steps", "stamped", "lender"];
const FUNCTIONS: [&str; 15] = [
    "rate",
    "increase",
    "delta",
    "resets",
    "irate",
    "idelta",
    "changes",
    "count_over_time",
    "first_over_time",
    "last_over_time",
    "present_over_time",
    "min_over_time",
    "max_over_time",
    "sum_over_time",
    "avg_over_time",
];

fn at(millis: i64) -> Timestamp {
    Timestamp::from_millis(millis)
}

fn labels(kind: &str, job: &str) -> Labels {
    Labels::from_pairs([("__name__", "x"), ("job", job), ("kind", kind)])
}

/// A row with the value and the explicit timestamp of each kind of series that it has.
type Row = (RowHeader, BTreeMap<&'static str, (f64, Option<i64>)>);

/// Returns a row for most minutes. One in `rarity` events is a reset, gap, end, odd value or odd time.
fn history(rng: &mut TestRng, rarity: u64) -> Vec<Row> {
    let mut below = |n: u64| rng.next_u64() % n;
    let timestamps = TimestampRules {
        tracks_staleness: below(2) == 0,
        allows_out_of_order: below(8) == 0,
    };
    let (mut counter, mut level, mut rows) = (0.0, 0.0, Vec::new());
    let phase = [0, 0, 7_000, 59_999][below(4) as usize];
    for slot in (START + phase..END).step_by(MINUTE as usize) {
        let is_end = below(2 * rarity) == 0;
        let delay = match (is_end, below(rarity)) {
            (true, _) => -[30_000, 70_000][below(2) as usize],
            (false, 0) => 65_000,
            (false, n) => (n % 3) as i64,
        };
        let stamp = Stamp {
            outcome: [Outcome::Success, Outcome::End][usize::from(is_end)],
            epoch: 1,
            rank: 0,
            node: NodeId(1),
            timestamps,
        };
        counter = (counter + below(4) as f64 * 0.1) * f64::from(below(rarity.max(200)) != 0);
        level += f64::from(below(10) == 0);
        // The large values cancel out across hours, so that only the small ones remain.
        let large = [(30, 1e30), (90, -1e30)].into_iter();
        let large = large.filter(|(minute, _)| slot / MINUTE % 120 == *minute);
        let signed = large.map(|(_, value)| value).next();
        let values = [
            counter,
            below(1000) as f64 / 8.0,
            signed.unwrap_or(below(9) as f64),
            level,
            counter,
        ];
        let mut samples = BTreeMap::new();
        for (kind, value) in KINDS.into_iter().zip(values) {
            let odd = [f64::NAN, STALE_NAN, f64::INFINITY, -0.0, 1.7e308][below(5) as usize];
            let lag = match below(rarity) {
                0 => [-9 * MINUTE, MINUTE, 20 * MINUTE][below(3) as usize],
                n => (n % 2) as i64 * 20_000,
            };
            let value = if below(3 * rarity) == 0 { odd } else { value };
            if !is_end && below(rarity) != 0 {
                samples.insert(kind, (value, (kind == "stamped").then_some(slot - lag)));
            }
        }
        samples.extend(
            samples
                .get("stamped")
                .map(|(_, time)| ("lender", (level, *time))),
        );
        if below(rarity) != 0 {
            let (slot, at) = (at(slot), at(slot + delay));
            rows.push((RowHeader { slot, at, stamp }, samples));
        }
    }
    rows
}

/// Stores `rows` in a scraped and in a pushed group.
fn store(db: &Tsdb, rows: &[Row]) {
    let defined = db.define(SCRAPED, &KINDS.map(|kind| labels(kind, "scraped")));
    for (header, samples) in rows {
        let mut values = RowValues::new(defined.dictionary);
        for (kind, ordinal) in KINDS.iter().zip(&defined.ordinals) {
            if let Some((value, time)) = samples.get(kind) {
                values.set(*ordinal, *value, time.map(at));
            }
        }
        db.append(SCRAPED, *header, &values).unwrap();
    }
    for kind in KINDS {
        push(
            db,
            kind,
            rows.iter()
                .filter_map(|(header, samples)| Some((header.slot, samples.get(kind)?.0))),
        );
    }
}

const STAMP: Stamp = Stamp {
    outcome: Outcome::Success,
    epoch: 1,
    rank: 0,
    node: NodeId(1),
    timestamps: TimestampRules::NONE,
};

fn push(db: &Tsdb, kind: &str, samples: impl Iterator<Item = (Timestamp, f64)>) {
    let samples: Vec<Sample> = samples.map(|(at, value)| Sample { at, value }).collect();
    let labels = labels(kind, "pushed");
    db.append_unordered(&[PushedSamples::floats(&labels, &samples)], &|_| STAMP)
        .unwrap();
}

struct OneSelection(Merged);

impl Source for OneSelection {
    fn size(&self, _: usize) -> SelectionSize {
        self.0.size()
    }

    fn visit_part(
        &self,
        _: usize,
        part: usize,
        visit: &mut SeriesVisitor<'_>,
    ) -> Result<(), EvalError> {
        self.0.part(part, visit)
    }
}

/// Returns the result of `query`: from all samples, or from thinned ones in parts of `part_days` days of series.
fn evaluate(
    db: &Tsdb,
    query: &str,
    steps: Steps,
    part_days: Option<u64>,
) -> Result<Vec<Series>, TsdbError> {
    let expr = promql::parse(query).unwrap();
    let plan = promql::plan(&expr, steps, &QueryOptions::default()).unwrap();
    let (selection, mut slices) = (&plan.selections[0], Vec::new());
    let pinned = db.select(&selection.matchers, selection.range)?.pin()?;
    for key in pinned.groups() {
        match part_days {
            None => slices.extend(pinned.read(key)?.map(Cow::into_owned)),
            Some(u64::MAX) => {
                slices.extend(pinned.read_only_copy(key, selection.windows)?);
            }
            Some(days) => {
                for part in pinned
                    .open(
                        key,
                        tsdb::Needs {
                            windows: selection.windows,
                            labels: None,
                            is_read_once: true,
                            takes_columns: false,
                        },
                        days,
                    )?
                    .parts()
                {
                    slices.push(part?.into_owned());
                }
            }
        }
    }
    Ok(evaluate_slices(&plan, slices))
}

/// Returns the packs between `bounds`.
fn packs(db: &Tsdb, bounds: &[i64]) -> Vec<Vec<u8>> {
    let pack = |span: &[i64]| {
        let (slots, mut bytes) = (TimeRange::between(at(span[0]), at(span[1] - 1)), Vec::new());
        let scope = Scope {
            slots,
            shards: Shard(0)..=Shard(u16::MAX),
        };
        db.pack(&scope, Vec::new(), &MemoryStore::new(), &mut bytes)
            .unwrap();
        bytes
    };
    bounds.windows(2).map(pack).collect()
}

/// Returns the result of `query` from `packs`, and the number of samples that were left out for it.
fn evaluate_packs(packs: &[Vec<u8>], query: &str, steps: Steps) -> (Vec<Series>, u64) {
    let plan = promql::plan(
        &promql::parse(query).unwrap(),
        steps,
        &QueryOptions::default(),
    )
    .unwrap();
    let (selection, mut slices) = (&plan.selections[0], Vec::new());
    let sizes = Vec::from_iter(packs.iter().map(|pack| pack.len() as u64));
    PackRead::new(
        &sizes,
        &selection.matchers,
        selection.range,
        selection.windows,
    )
    .visit_all(
        |pack, range| packs[pack][range.start as usize..range.end as usize].to_vec(),
        |slice| slices.push(slice),
    )
    .unwrap();
    let n_omitted = slices.iter().map(merge::n_omitted).sum();
    (evaluate_slices(&plan, slices), n_omitted)
}

fn evaluate_slices(plan: &promql::Plan, slices: Vec<GroupSlice>) -> Vec<Series> {
    let mut all = Vec::from_iter(
        slices
            .into_iter()
            .flat_map(|slice| evaluate_slice(plan, slice)),
    );
    all.sort_by(|a, b| a.labels.cmp(&b.labels));
    all
}

fn evaluate_slice(plan: &promql::Plan, slice: GroupSlice) -> Vec<Series> {
    let (selection, mut slices) = (&plan.selections[0], Slices::default());
    slices.add(slice);
    let source = OneSelection(Merged::new(slices, selection.range));
    match promql::evaluate(plan, &source, &|_| Ok(())).unwrap().value {
        QueryValue::Matrix(series) => series,
        other => panic!("a range query returned {other:?}"),
    }
}

fn steps(first: i64, step: i64) -> Steps {
    Steps::Range {
        range: TimeRange::new(at(first), at(END + HOUR)).unwrap(),
        step: NonZeroU64::new(step as u64).unwrap(),
    }
}

fn assert_same(query: &str, found: &[Series], expected: &[Series]) {
    let points = |all: &[Series]| -> Vec<(Labels, Timestamp, f64)> {
        let points = all
            .iter()
            .flat_map(|s| s.samples.iter().map(move |p| (s, p)));
        points
            .map(|(s, p)| (s.labels.clone(), p.at, p.value))
            .collect()
    };
    let (found, expected) = (points(found), points(expected));
    let is_sum = query.starts_with("sum") || query.starts_with("avg");
    for (a, b) in found.iter().zip(&expected) {
        let is_rounded = (a.2 / b.2 - 1.0).abs() < 1e-14 || (a.2.is_nan() && b.2.is_nan());
        let is_same = a.2.to_bits() == b.2.to_bits() || (is_sum && is_rounded);
        assert!(
            (&a.0, a.1) == (&b.0, b.1) && is_same,
            "{query}: {a:?} is not {b:?}"
        );
    }
    assert_eq!(found.len(), expected.len(), "{query}");
}

fn open(store: &MemoryStore, now: i64) -> Tsdb {
    Tsdb::open(Arc::new(store.clone()), Options::default(), at(now)).unwrap()
}

fn rng(seed: [u8; 32]) -> TestRng {
    TestRng::from_seed(prop::test_runner::RngAlgorithm::ChaCha, &seed)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn results_do_not_depend_on_summaries(
        seed: [u8; 32],
        rarity in prop::sample::select(vec![30, 150, 1000]),
        now in prop::sample::select(vec![END + HOUR, 52 * HOUR]),
        first in prop::sample::select(vec![START, START, START + 3 * HOUR, START + 1_234_567]),
        step in prop::sample::select(vec![HOUR, HOUR, 2 * HOUR, 47 * MINUTE]),
        width in prop::sample::select(vec!["1m", "5m", "1h", "1h15s", "2h", "2h1m", "1d", "100m"]),
        later in 0..6,
        part_days in prop::sample::select(vec![1, 3, 100, u64::MAX, u64::MAX]),
    ) {
        let db = open(&MemoryStore::new(), now);
        store(&db, &history(&mut rng(seed), rarity));
        db.compact(at(now)).unwrap();
        if later < 2 {
            let deletion = Deletion {
                number: 1,
                selectors: vec![vec![Matcher::equal("kind", "counter")]],
                range: TimeRange::new(at(START + 70 * MINUTE), at(START + 100 * MINUTE)).unwrap(),
                committed: at(now),
            };
            db.apply_deletions(&Arc::new(vec![deletion])).unwrap();
        } else if later == 2 {
            push(&db, "gauge", [(at(START + 90 * MINUTE + 1), 1e6)].into_iter());
        }
        if later == 0 {
            db.clean_tombstones().unwrap();
        }
        let queries = FUNCTIONS.map(|function| format!("{function}(x[{width}])"));
        for query in queries.iter().map(String::as_str).chain(["x", "timestamp(x)"]) {
            let [found, expected] = [Some(part_days), None].map(|part_days| {
                evaluate(&db, query, steps(first, step), part_days).unwrap()
            });
            assert_same(query, &found, &expected);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn packs_give_the_results_of_all_samples(
        seed: [u8; 32],
        rarity in prop::sample::select(vec![30, 150, 1000]),
        bounds in prop::sample::select(vec![&[0, 24, 48][..], &[0, 48], &[20, 21, 22, 23, 24, 25, 26, 27, 28]]),
        first in prop::sample::select(vec![START, START, START + 3 * HOUR, START + 1_234_567]),
        step in prop::sample::select(vec![HOUR, HOUR, 2 * HOUR, 47 * MINUTE]),
        width in prop::sample::select(vec!["1m", "5m", "1h", "1h15s", "2h", "1d", "100m"]),
    ) {
        let db = open(&MemoryStore::new(), END);
        store(&db, &history(&mut rng(seed), rarity));
        let packs = packs(&db, &Vec::from_iter(bounds.iter().map(|hour| hour * HOUR)));
        let queries = FUNCTIONS.map(|function| format!("{function}(x[{width}])"));
        for query in queries.iter().map(String::as_str).chain(["x", "timestamp(x)"]) {
            let expected = evaluate(&db, query, steps(first, step), None).unwrap();
            assert_same(query, &evaluate_packs(&packs, query, steps(first, step)).0, &expected);
        }
    }
}

#[test]
fn aligned_queries_need_only_the_summaries_of_packs() {
    let db = open(&MemoryStore::new(), END);
    let mut rows = history(&mut rng([1; 32]), 1000);
    for (header, _) in &mut rows {
        header.stamp.timestamps.allows_out_of_order = false;
    }
    store(&db, &rows);
    let mut packs = packs(&db, &[0, 24 * HOUR, 48 * HOUR]);
    // The only page of chunks comes first.
    packs.iter_mut().for_each(|pack| pack[10] ^= 1);
    for query in [
        "x",
        "sum_over_time(x[2h])",
        r#"rate(x{kind=~"counter|stamped"}[2h15s])"#,
    ] {
        let (found, n_omitted) = evaluate_packs(&packs, query, steps(START, HOUR));
        assert_same(
            query,
            &found,
            &evaluate(&db, query, steps(START, HOUR), None).unwrap(),
        );
        assert!(n_omitted > 0, "{query}");
    }
}

fn delete_sealed_chunks(disk: &MemoryStore) {
    let mut batch = Batch::new();
    for family in disk
        .families()
        .unwrap()
        .iter()
        .filter(|f| f.starts_with("sealed-"))
    {
        let keys = disk
            .scan(family, KeyRange::prefix(&[1]))
            .unwrap()
            .map(|entry| entry.unwrap().0);
        // The byte after the tag and the group is 1 for the chunks of samples, and 6 for their pages.
        keys.filter(|key| [1, 6].contains(&key[9]))
            .for_each(|key| batch.delete(family, key));
    }
    disk.write(batch).unwrap();
}

#[test]
fn aligned_queries_need_only_the_summaries() {
    let (disk, now) = (MemoryStore::new(), 52 * HOUR);
    let db = open(&disk, now);
    let mut rows = history(&mut rng([1; 32]), 1000);
    for (header, _) in &mut rows {
        header.stamp.timestamps.allows_out_of_order = false;
    }
    store(&db, &rows);
    db.compact(at(now)).unwrap();
    let query = |function: &&str| match *function {
        "rate" | "increase" | "resets" => {
            format!(r#"{function}(x{{kind=~"counter|stamped"}}[2h15s])"#)
        }
        _ => format!("{function}(x[2h])"),
    };
    let functions = FUNCTIONS
        .iter()
        .filter(|f| !["irate", "idelta"].contains(f));
    let queries: Vec<String> = functions.map(query).chain(["x".to_owned()]).collect();
    let results = |query: &String, is_thinned: bool| {
        evaluate(
            &db,
            query,
            steps(START, HOUR),
            is_thinned.then_some(u64::MAX),
        )
    };
    let expected = Vec::from_iter(queries.iter().map(|query| results(query, false).unwrap()));

    delete_sealed_chunks(&disk);
    for (query, expected) in queries.iter().zip(expected) {
        assert_same(query, &results(query, true).unwrap(), &expected);
        assert!(results(query, false).is_err());
    }
}

#[test]
fn a_long_group_is_read_in_parts_that_ignore_later_rows() {
    let (now, rows) = (END + HOUR, history(&mut rng([2; 32]), 1000));
    let db = open(&MemoryStore::new(), now);
    let (last, earlier) = rows.split_last().unwrap();
    store(&db, earlier);
    db.compact(at(now)).unwrap();
    let pinned = db.select(&[], TimeRange::ALL).unwrap().pin().unwrap();
    let group = pinned.open(SCRAPED, tsdb::Needs::default(), 2).unwrap();
    let shapes = || {
        let parts = group.parts().map(Result::unwrap);
        Vec::from_iter(parts.map(|part| (part.series.len(), part.rows.len())))
    };
    let expected = [2, 2, 2].map(|n_series| (n_series, earlier.len()));
    assert_eq!(shapes(), expected);
    store(&db, std::slice::from_ref(last));
    assert_eq!(shapes(), expected);
}

/// Checks that instant selectors at `time` give the same results with and without the hint that only the last sample is needed.
fn assert_same_instant(db: &Tsdb, time: i64) {
    let instant = Steps::Range {
        range: TimeRange::at(at(time)),
        step: NonZeroU64::MIN,
    };
    for query in ["x", "timestamp(x)", "x{kind='gauge'}", "x{kind='stamped'}"] {
        let [found, expected] =
            [Some(u64::MAX), None].map(|days| evaluate(db, query, instant, days).unwrap());
        assert_same(&format!("{query} at {time}"), &found, &expected);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn instant_selectors_need_no_rows_before_the_last(seed: [u8; 32], rarity in 4..30_u64, rows_per_segment in 2..8_usize) {
        let options = Options { rows_per_segment, ..Options::default() };
        let db = Tsdb::open(Arc::new(MemoryStore::new()), options, at(START)).unwrap();
        for row in history(&mut rng(seed), rarity).chunks(1).take(60) {
            let slot = row[0].0.slot;
            db.maintain(slot).unwrap();
            store(&db, row);
            for delay in [-70_000, -10_000, 1, 70_000, 290_000] {
                assert_same_instant(&db, slot.as_millis() + delay);
            }
        }
    }
}

#[test]
fn the_last_row_stands_alone_unless_an_import_supersedes_it() {
    let mut rows = history(&mut rng([1; 32]), 1_000_000);
    let now = rows[3].0.slot.as_millis() + 1000;
    let [db, other] = [(); 2].map(|()| open(&MemoryStore::new(), now));
    store(&db, &rows[..4]);
    let plan = promql::plan(
        &promql::parse("x").unwrap(),
        Steps::Instant(at(now)),
        &QueryOptions::default(),
    );
    let selection = &plan.unwrap().selections[0];
    let pinned = db.select(&[], selection.range).unwrap().pin().unwrap();
    let slices = pinned.read_only_copy(SCRAPED, selection.windows);
    assert_eq!(merge::n_samples(&slices.unwrap()[0]), KINDS.len());

    (rows[3].0.stamp.epoch, rows[3].0.at) = (2, at(now + 1));
    store(&other, &rows[3..4]);
    let better = other
        .select(&[], TimeRange::ALL)
        .unwrap()
        .map(Result::unwrap);
    db.receive(Vec::from_iter(better), &[], 0).unwrap();
    assert_same_instant(&db, now);
}

#[test]
fn series_with_times_of_their_own_are_thinned_without_a_change_to_results() {
    let db = open(&MemoryStore::new(), END);
    let rows = history(&mut rng([7; 32]), 150);
    for container in 0..60 {
        let samples = rows.iter().filter_map(|(header, samples)| {
            let jitter = (header.slot.as_millis() / MINUTE * 7919 * (container + 1)) % 9973;
            Some((
                at(header.slot.as_millis() + jitter),
                samples.get(KINDS[container as usize % 4])?.0,
            ))
        });
        push(&db, &container.to_string(), samples);
    }
    db.compact(at(END + HOUR)).unwrap();
    for function in FUNCTIONS {
        let query = format!("{function}(x[1h])");
        let result = |part_days| evaluate(&db, &query, steps(START, HOUR), part_days).unwrap();
        let expected = result(None);
        assert_same(&query, &result(Some(u64::MAX)), &expected);
        assert_same(&query, &result(Some(3)), &expected);
    }
    let plan = promql::plan(
        &promql::parse("count_over_time(x[1h])").unwrap(),
        steps(START, HOUR),
        &QueryOptions::default(),
    )
    .unwrap();
    let pinned = db
        .select(&[], plan.selections[0].range)
        .unwrap()
        .pin()
        .unwrap();
    let slices = pinned
        .read_only_copy(pinned.groups().next().unwrap(), plan.selections[0].windows)
        .unwrap();
    assert_eq!(
        slices
            .iter()
            .filter(|slice| merge::n_omitted(slice) > 0)
            .count(),
        60
    );
}

fn only_step(time: i64) -> Steps {
    Steps::Range {
        range: TimeRange::at(at(time)),
        step: NonZeroU64::MIN,
    }
}

/// Changes the past of `db` in the way with the number `change`, if there is one.
fn change_the_past(db: &Tsdb, change: u64, now: i64, old_row: &Row) {
    let slot = old_row.0.slot.as_millis();
    match change {
        0 => push(db, "gauge", [(at(slot + 1), 1e6)].into_iter()),
        1 => push(db, &now.to_string(), [(at(slot), 1.0)].into_iter()),
        2 => {
            let (other, mut better) = (open(&MemoryStore::new(), now), old_row.clone());
            better.0.stamp.epoch = 2;
            better.1.values_mut().for_each(|(value, _)| *value = 0.5);
            store(&other, &[better]);
            let slices = other
                .select(&[], TimeRange::ALL)
                .unwrap()
                .map(Result::unwrap);
            db.receive(slices.collect(), &[], 0).unwrap();
        }
        3 | 4 => {
            let deletion = Deletion {
                number: now as u64,
                selectors: vec![vec![Matcher::equal("kind", "counter")]],
                range: TimeRange::between(at(slot), at(slot + 5 * MINUTE)),
                committed: at(now),
            };
            db.apply_deletions(&Arc::new(vec![deletion])).unwrap();
            if change == 3 {
                db.clean_tombstones().unwrap();
            }
        }
        5 => drop(db.compact(at(now)).unwrap()),
        _ => {}
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn a_moving_window_has_the_results_of_all_samples(
        seed: [u8; 32],
        rarity in prop::sample::select(vec![15, 150, 1000]),
        width in prop::sample::select(vec!["1h", "100m", "4h", "1d"]),
        functions in prop::sample::subsequence(&FUNCTIONS[..], 3),
        n_earlier in 300..380_usize,
    ) {
        let mut rng = rng(seed);
        let rows = history(&mut rng, rarity);
        let options = Options { rows_per_segment: 8, ..Options::default() };
        let db = Tsdb::open(Arc::new(MemoryStore::new()), options, rows[n_earlier].0.slot).unwrap();
        store(&db, &rows[..n_earlier]);
        db.compact(rows[n_earlier].0.slot).unwrap();
        for row in rows[n_earlier..].chunks(1).take(40) {
            let now = row[0].0.slot.as_millis();
            db.maintain(at(now)).unwrap();
            store(&db, row);
            change_the_past(&db, rng.next_u64() % 60, now, &rows[n_earlier - rng.next_u64() as usize % 150]);
            let time = now + [-90_000, 0, 1, 30_000][rng.next_u64() as usize % 4];
            for function in &functions {
                let query = format!("{function}(x[{width}])");
                let [found, expected] = [Some(u64::MAX), None].map(|days| evaluate(&db, &query, only_step(time), days).unwrap());
                assert_same(&format!("{query} at {time}"), &found, &expected);
            }
        }
    }
}

#[test]
fn a_moving_window_reads_no_block_again() {
    let disk = MemoryStore::new();
    let db = open(&disk, END);
    let mut rows = history(&mut rng([1; 32]), 1000);
    rows.iter_mut()
        .for_each(|(header, _)| header.stamp.timestamps.allows_out_of_order = false);
    store(&db, &rows);
    db.compact(at(END)).unwrap();
    let query = "rate(x[6h10m])";
    let result = |time, days| evaluate(&db, query, only_step(time), days);
    let expected = result(END + 1000, None).unwrap();
    result(END, Some(u64::MAX)).unwrap();
    delete_sealed_chunks(&disk);
    assert_same(query, &result(END + 1000, Some(1)).unwrap(), &expected);
    assert!(result(END + 16 * MINUTE, Some(1)).is_err());
}
