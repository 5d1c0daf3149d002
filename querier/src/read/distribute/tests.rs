//! Compares divided and cached queries with the evaluation over the merge of all replicas.
mod allocations;
mod grammar;
mod history;
mod ingesters;
mod latest;

use std::{
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    num::NonZeroU64,
    sync::Arc,
    time::Duration,
};

use cluster::IngesterError;
use merge::Slices;
use model::{GroupKey, Labels, Millis, NodeId, Outcome, RowHeader, Stamp, Steps, TimeRange, Value};
use promql::{EvalError, Evaluation, Plan, QueryOptions, QueryValue};
use runtime::{Canceled, MemoryLimits};
use store::MemoryStore;
use tokio::time::Instant;
use tsdb::{RowValues, Tsdb};

use self::{
    history::{History, INTERVAL, N_SLOTS, at},
    ingesters::{
        Behaviour::{self, Fails, SendsAtOnce, Takes},
        Trial,
    },
};
use crate::{
    cache::{Basis, Cache, Key},
    query::evaluate::evaluate,
    read::Data,
    read::DataState,
    read::ReadError,
};

const HEDGE: Duration = Duration::from_millis(50);

/// Returns the number of random clusters.
fn n_seeds() -> u64 {
    std::env::var("PLEIADES_QUERY_SEEDS").map_or(100, |n| n.parse().unwrap())
}

/// Reproducible random choices.
#[derive(Clone, Copy)]
struct Dice(u64);

impl Dice {
    fn below(&mut self, n: usize) -> usize {
        self.0 = BuildHasherDefault::<DefaultHasher>::new().hash_one(self.0);
        self.0 as usize % n
    }

    fn percent(&mut self, chance: usize) -> bool {
        self.below(100) < chance
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    fn fork(&mut self) -> Self {
        Self(!self.below(usize::MAX) as u64)
    }
}

fn steps(start: i64, end: i64, step: u64) -> Steps {
    Steps::Range {
        range: TimeRange::new(at(start), at(end)).unwrap(),
        step: NonZeroU64::new(step * 1000).unwrap(),
    }
}

fn plan(text: &str, steps: Steps, options: &QueryOptions) -> Plan {
    let expr = promql::parse_with(text, promql::Options::ALL).expect(text);
    promql::plan(&expr, steps, options).expect(text)
}

fn result(plan: &Plan, data: Data) -> Result<Evaluation, EvalError> {
    evaluate(
        plan,
        data,
        None,
        &Canceled::default(),
        &MemoryLimits::new(None, 1 << 40).new_request(),
    )
}

/// Evaluates `plan` over the merge of all replicas.
fn reference(plan: &Plan, databases: &[Tsdb]) -> Result<Evaluation, EvalError> {
    let mut data = Data::default();
    for selection in &plan.selections {
        let mut slices = Slices::default();
        for db in databases {
            let selected = db.select(&selection.matchers, selection.range).unwrap();
            let pinned = selected.pin().unwrap();
            for slice in pinned.groups().filter_map(|key| pinned.read(key).unwrap()) {
                slices.add(slice.into_owned());
            }
        }
        data.slices.push(slices);
    }
    result(plan, data)
}

/// Returns all numbers of a result in order, each with its place.
fn numbers(value: &QueryValue) -> Vec<(String, f64)> {
    let mut numbers = Vec::new();
    let mut add = |labels: &Labels, at, value| match value {
        Value::Float(value) => numbers.push((format!("{labels} {at}"), value)),
        Value::Histogram(h) => {
            let all = [(i32::MIN, h.count), (i32::MAX, h.sum)]
                .into_iter()
                .chain(h.positive.iter());
            numbers.extend(all.map(|(i, n)| (format!("{labels} {at} {} {i}", h.schema), n)));
        }
    };
    match value {
        QueryValue::Vector(samples) => samples
            .iter()
            .for_each(|s| add(&s.labels, s.at, s.value.clone())),
        QueryValue::Matrix(all) => {
            for series in all {
                series
                    .samples
                    .iter()
                    .for_each(|s| add(&series.labels, s.at, Value::Float(s.value)));
                series
                    .histograms
                    .iter()
                    .for_each(|s| add(&series.labels, s.at, Value::Histogram(s.histogram.clone())));
            }
        }
        other => panic!("{other:?}"),
    }
    numbers
}

/// Compares bit for bit. Only a mean, which is rounded twice, may differ in the last place.
fn assert_same(found: &QueryValue, expected: &QueryValue, case: &str) {
    let (found, expected) = (numbers(found), numbers(expected));
    assert_eq!(found.len(), expected.len(), "{case}");
    for ((place, a), (expected_place, b)) in found.into_iter().zip(expected) {
        // Where values cancel out, the last place is that of the compensation.
        let is_close = case.contains("avg")
            && (a.to_bits().abs_diff(b.to_bits()) == 1 || (a - b).abs() < 1e-24);
        let is_same = a.to_bits() == b.to_bits() || (a.is_nan() && b.is_nan()) || is_close;
        assert!(
            is_same && place == expected_place,
            "{case}: {place} {a:?}, not {expected_place} {b:?}"
        );
    }
}

type Counts = fn(&Plan, &Data, usize) -> bool;

/// Iterates over the cuts of which several states are merged.
fn merged_cuts(data: &Data) -> impl Iterator<Item = usize> {
    let merged = data.partials.iter().filter(|(_, states)| states.len() > 1);
    merged.map(|(cut, _)| *cut)
}

/// Evaluates a trial with pushdown, or else with one copy. Also returns whether the case `counts`, by the plan, the data and the number of picked groups. Returns `None` if an ingester
/// fails and cannot be replaced.
async fn divided(
    trial: &Trial<'_>,
    counts: Counts,
) -> Option<(Result<Evaluation, EvalError>, bool)> {
    for may_aggregate in [true, false] {
        let (data, n_picked) = match trial.data(may_aggregate).await {
            Err(ReadError::Ingester(IngesterError::Rejected(_))) => continue,
            data => data.ok()?,
        };
        let is_counted = counts(trial.plan, &data, n_picked);
        match result(trial.plan, data) {
            Err(EvalError::Indivisible(_)) => {}
            result => return Some((result, is_counted)),
        }
    }
    panic!("{} has no result with one copy", trial.text);
}

#[tokio::test(start_paused = true)]
async fn a_divided_query_has_the_result_of_merging_all_replicas() {
    let n_merged = check_divided("Q", false, |_, data, _| merged_cuts(data).count() > 0).await;
    assert!(
        n_merged > 4 * n_seeds(),
        "only {n_merged} queries were pushed down"
    );
}

#[tokio::test(start_paused = true)]
async fn a_query_with_picks_has_the_result_of_merging_all_replicas() {
    let n_picking = check_divided("Q", true, |_, _, n_picked| n_picked > 0).await;
    assert!(
        n_picking > 4 * n_seeds(),
        "only {n_picking} queries had picks"
    );
}

#[tokio::test(start_paused = true)]
async fn a_nested_aggregation_has_the_result_of_merging_all_replicas() {
    let is_nested = |plan: &Plan, data: &Data, _| {
        let mut nested = (0..plan.selections.len()).filter_map(|index| plan.nested_cut_of(index));
        nested.any(|(index, _)| merged_cuts(data).any(|cut| cut == index))
    };
    let n_merged = check_divided("N", false, is_nested).await;
    assert!(
        n_merged > n_seeds(),
        "only {n_merged} outer aggregations were pushed down"
    );
}

/// Checks random queries that the grammar derives from `symbol`. Returns the number of queries that `counts` accepts.
async fn check_divided(symbol: &str, has_picks: bool, counts: Counts) -> u64 {
    let mut n_counted = 0;
    for seed in 0..n_seeds() {
        let dice = &mut Dice(seed);
        let mut history = History::new(dice);
        (0..N_SLOTS).for_each(|slot| history.advance(slot, dice));
        for _ in 0..20 {
            let (text, start) = (&grammar::expand(symbol, dice), dice.below(130) as i64);
            let options = QueryOptions {
                lookback_delta: Millis::from_seconds(dice.pick(&[12, 300])),
                delayed_name_removal: dice.percent(20),
                per_step_stats: dice.percent(50),
                measure_parts: dice.percent(20),
                ..QueryOptions::default()
            };
            let plan = &plan(
                text,
                dice.pick(&[Steps::Instant(at(start)), steps(start, start + 50, 13)]),
                &options,
            );
            let behaviours = &[(); 4].map(|()| {
                let fault = dice.pick(&[Takes(70), Takes(9000), Fails(1), Fails(70), SendsAtOnce]);
                if dice.percent(25) {
                    fault
                } else {
                    Takes(dice.below(20) as u64)
                }
            });
            let trial = Trial {
                databases: &history.databases,
                behaviours,
                n_dispensable: 0,
                with_running_digests: dice.percent(70),
                with_label_sets: dice.percent(50) && !has_picks,
                picks: has_picks.then(|| dice.fork()),
                max_samples: dice.pick(&[0, 1000, usize::MAX]),
                text,
                plan,
            };
            let case = format!("seed {seed}, {text}");
            let Some((found, is_counted)) = divided(&trial, counts).await else {
                assert!(behaviours.iter().any(|b| matches!(b, Fails(_))), "{case}");
                continue;
            };
            n_counted += u64::from(is_counted);
            let expected = reference(plan, &history.databases);
            let details = |Evaluation {
                               annotations,
                               samples,
                               ..
                           }: &Evaluation| {
                let mut notes = [annotations.warnings(text), annotations.infos(text)];
                notes.iter_mut().for_each(|notes| notes.sort());
                (notes, samples.total, samples.by_step.clone())
            };
            assert_eq!(
                found.as_ref().map(details),
                expected.as_ref().map(details),
                "{case}"
            );
            if let (Ok(found), Ok(expected)) = (found, expected) {
                assert_same(&found.value, &expected.value, &case);
            }
        }
    }
    n_counted
}

#[test]
fn cached_steps_are_those_of_a_new_evaluation() {
    let (mut n_hits, mut n_late_hits) = (0, 0);
    for seed in 0..n_seeds() {
        let dice = &mut Dice(seed);
        let (mut history, cache) = (History::new(dice), Cache::new(1 << 24));
        history.introduce_series();
        let text = &grammar::expand("Q", dice);
        for slot in 0..N_SLOTS {
            history.advance(slot, dice);
            // Starts before the first sample and ends after the last one, so that no row is at an edge of the range.
            let steps = steps(dice.pick(&[-50, -60]), (slot + 5) * INTERVAL, 10);
            let plan = plan(text, steps, &QueryOptions::default());
            // Up to one ingester is late for the changes, and up to one for the read.
            let n = history.databases.len();
            let [late, unread] =
                [(); 2].map(|()| (n > 1 && dice.percent(20)).then(|| dice.below(n)));
            let without = |absent| {
                let all = history.databases.iter().cloned().enumerate();
                all.filter(move |(i, _)| Some(*i) != absent)
            };
            let read = Vec::from_iter(without(unread).map(|(_, db)| db));
            let result = reference(&plan, &read).map(|result| result.value);
            let (Some(key), Ok(QueryValue::Matrix(mut series))) =
                (Key::of(text, &plan, &Default::default()), result)
            else {
                break;
            };
            let entry = cache.get(&key);
            let [state, read] = [late, unread].map(|absent| {
                let changes = without(absent).map(|(i, db)| {
                    let version = entry
                        .as_ref()
                        .and_then(|entry| entry.version(NodeId(i as u32)));
                    (
                        NodeId(i as u32),
                        db.changes_since(version.unwrap_or_default()),
                    )
                });
                DataState {
                    last_deletion: 0,
                    changes: changes.collect(),
                }
            });
            let mut basis = Basis::of(&read);
            if let Some(entry) = entry
                && let Some(last) = steps
                    .iter()
                    .take(entry.n_valid(steps, &state, |_| true))
                    .last()
            {
                let expected = QueryValue::Matrix(series.clone());
                series.retain_mut(|series| {
                    series.samples.retain(|sample| sample.at > last);
                    series.histograms.retain(|sample| sample.at > last);
                    !series.is_empty()
                });
                series = entry.joined(TimeRange::new(steps.start(), last).unwrap(), series);
                basis = entry.continued(&state, last + Millis::from_seconds(10), &read);
                match late.map(|i| entry.version(NodeId(i as u32))) {
                    // As soon as all answer, no trace of an earlier absence is left.
                    None if unread.is_none() => {
                        let found = QueryValue::Matrix(series.clone());
                        assert_same(&found, &expected, &format!("seed {seed}, {text}"));
                        n_hits += u64::from(last > at(0));
                    }
                    Some(Some(_)) => {
                        assert_eq!(entry.n_valid(steps, &state, |_| false), 0);
                        n_late_hits += 1;
                    }
                    _ => {}
                }
                let after_deletion = DataState {
                    last_deletion: 1,
                    ..state
                };
                assert_eq!(entry.n_valid(steps, &after_deletion, |_| true), 0);
            }
            cache.insert(key, basis, steps, &series);
        }
    }
    assert!(n_hits > n_seeds() / 2, "only {n_hits} hits");
    assert!(n_late_hits > n_seeds() / 10, "only {n_late_hits} late hits");
}

/// Returns the sum of four groups and how long it takes, or `None` if it fails. Each of the two ingesters has the row of the
/// ingester in `scrapers`, whose number is its value. The rows of number 0 are empty.
async fn sum(
    scrapers: [u32; 2],
    behaviours: [Behaviour; 2],
    n_dispensable: usize,
) -> Option<(f64, Duration)> {
    let databases = &scrapers.map(|node| {
        let db = Tsdb::open(
            Arc::new(MemoryStore::default()),
            tsdb::Options::default(),
            at(0),
        )
        .unwrap();
        for key in (0..4).map(GroupKey) {
            let labels = Labels::from_pairs([("__name__", "a"), ("instance", &key.to_string())]);
            let defined = db.define(key, &[labels]);
            let mut values = RowValues::new(defined.dictionary);
            if node > 0 {
                values.set(defined.ordinals[0], node.into(), None);
            }
            let stamp = Stamp {
                outcome: Outcome::Success,
                epoch: 1,
                rank: 0,
                node: NodeId(node),
                timestamps: model::TimestampRules::NONE,
            };
            let header = RowHeader {
                slot: at(0),
                at: at(0),
                stamp,
            };
            db.append(key, header, &values).unwrap();
        }
        db
    });
    let (text, begun) = ("sum(a)", Instant::now());
    let plan = &plan(text, Steps::Instant(at(0)), &QueryOptions::default());
    let (result, _) = divided(
        &Trial {
            max_samples: usize::MAX,
            databases,
            behaviours: &behaviours,
            n_dispensable,
            with_running_digests: true,
            with_label_sets: false,
            picks: None,
            text,
            plan,
        },
        |_, _, _| true,
    )
    .await?;
    let numbers = numbers(&result.unwrap().value);
    Some((
        numbers.iter().map(|(_, number)| number).sum(),
        begun.elapsed(),
    ))
}

#[tokio::test(start_paused = true)]
async fn a_slow_ingester_is_replaced_if_others_cover_its_data() {
    let (millis, slow) = (Duration::from_millis, [Takes(9000), Takes(10)]);
    assert_eq!(sum([1, 1], slow, 0).await, Some((4.0, HEDGE + millis(30))));
    assert_eq!(sum([1, 2], slow, 1).await, Some((8.0, HEDGE + millis(10))));
    assert_eq!(sum([1, 2], slow, 0).await, Some((4.0, millis(9000))));
}

#[tokio::test(start_paused = true)]
async fn groups_are_never_left_out_because_all_replicas_are_slow_or_fail() {
    assert_eq!(
        sum([1, 2], [Takes(9000); 2], 1).await,
        Some((4.0, Duration::from_secs(9)))
    );
    assert_eq!(sum([1, 1], [Fails(1); 2], 1).await, None);
    assert_eq!(sum([1, 2], [Fails(1), Takes(1)], 0).await, None);
}

#[tokio::test(start_paused = true)]
async fn the_better_scrape_of_a_slot_counts_also_if_it_lacks_the_selected_series() {
    for behaviour in [Takes(1), SendsAtOnce] {
        let (total, _) = sum([0, 2], [behaviour; 2], 0).await.unwrap();
        assert_eq!(total, 0.0, "{behaviour:?}");
    }
}
