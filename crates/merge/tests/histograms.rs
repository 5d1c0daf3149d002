//! Rates of histograms that are read as columns equal those of single histograms, wherever their rows lie.
//!
//! `PLEIADES_DIFFERENTIAL_CASES` sets the number of cases, as for the tests of `tsdb`.
mod history;

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use merge::{GroupReader, Groups, SliceVisitor};
use model::{
    GroupKey, Histogram, HistogramSample, Labels, ResetHint, RowHeader, STALE_NAN, Sample, Steps,
    Timestamp, Value, histogram::CUSTOM_BUCKETS_SCHEMA,
};
use promql::{
    EvalError, Evaluation, QueryOptions, QueryValue,
    partial::Partial,
    source::{SelectionSize, SeriesVisitor, Source},
};
use proptest::{prelude::*, test_runner::TestRng};
use store::MemoryStore;
use tsdb::{Needs, Options, PushedSamples, RowValues, Tsdb};

use self::history::{CASES_PER_DATABASE, INTERVAL, MINUTE, N_SLOTS, STAMP, START};

const N_PODS: usize = 12;
/// Those with `instance` have one series in each result.
const QUERIES: [&str; 8] = [
    "sum by (instance, code) (rate(h[13m]))",
    "sum by (instance, code) (increase(h[5m] offset 7m) * 2)",
    "max by (instance, code) (histogram_quantile(0.9, rate(h[30m])))",
    "sum by (instance, code) (histogram_avg(rate(h[13m])))",
    "histogram_sum(sum by (instance, code) (rate(h[13m])))",
    "sum by (zone) (rate(h[13m]))",
    "avg by (zone) (rate(h[13m]))",
    "count by (zone) (histogram_count(increase(h[20m])) > 5)",
];

/// A series whose buckets come and go.
#[derive(Clone, Default)]
struct Counter {
    /// The zero bucket, six positive and two negative ones.
    counts: [f64; 9],
    sum: f64,
    schema: i32,
}

struct World {
    rng: TestRng,
    db: Tsdb,
    counters: Vec<[Counter; 2]>,
    /// The number of series that were read as columns.
    n_columns: AtomicUsize,
    n_compared: usize,
}

fn labels(pod: usize, code: usize) -> Labels {
    Labels::from_pairs([
        ("__name__", "h"),
        ("code", &code.to_string()),
        ("instance", &pod.to_string()),
        ("zone", &(pod % 3).to_string()),
    ])
}

impl World {
    fn below(&mut self, n: u64) -> u64 {
        self.rng.next_u64() % n
    }

    /// Returns the next sample of a series, if it has one. Those of the zone 0 are often odd, and the zone 2 has custom buckets.
    fn sample(&mut self, pod: usize, code: usize) -> Option<Value> {
        let mut own = self.counters[pod][code].clone();
        match self.below(40) {
            0 => return None,
            1 => return Some(Value::Float(STALE_NAN)),
            2 => own.counts = [0.0; 9],
            // Only this bucket shows the reset.
            3 => own.counts[self.below(9) as usize] = 0.0,
            _ => {}
        }
        let is_custom = pod % 3 == 2;
        for _ in 0..self.below(12) {
            let bucket = if is_custom {
                1 + self.below(6)
            } else {
                self.below(9)
            };
            own.counts[bucket as usize] += 0.1 * (1 + self.below(20)) as f64;
            own.sum += self.below(100) as f64 / 7.0 - 3.0;
        }

        let buckets = |counts: &[f64]| {
            let all = [0, 1, 2, 4, 5, 7].into_iter().zip(counts.iter().copied());
            all.filter(|(index, n)| *n > 0.0 || *index == 1).collect()
        };
        let mut histogram = Histogram {
            schema: own.schema,
            zero_threshold: 1e-3,
            zero_count: own.counts[0],
            count: own.counts.iter().sum(),
            sum: own.sum,
            positive: buckets(&own.counts[1..7]),
            negative: buckets(&own.counts[7..]),
            ..Histogram::default()
        };
        if is_custom {
            (histogram.schema, histogram.zero_threshold) = (CUSTOM_BUCKETS_SCHEMA, 0.0);
            histogram.negative = Default::default();
            histogram.custom_values = (1..=8).map(f64::from).collect();
        }
        match self.below(if pod.is_multiple_of(3) { 200 } else { u64::MAX }) {
            0 => return Some(Value::Float(own.sum)),
            1 => own.schema = 1 - own.schema,
            2 => histogram.reset_hint = ResetHint::Gauge,
            3 => histogram.zero_threshold = 1.5,
            4 => histogram.count = f64::NAN,
            _ => {}
        }
        match self.below(60) {
            0 => histogram.reset_hint = ResetHint::Reset,
            1 => histogram.sum = STALE_NAN,
            2 => {
                histogram = Histogram {
                    sum: STALE_NAN,
                    ..Histogram::default()
                }
            }
            _ => {}
        }
        self.counters[pod][code] = own;
        Some(Value::Histogram(Arc::new(histogram)))
    }

    fn scrape(&mut self, pod: usize, at: Timestamp) {
        let key = GroupKey::for_target((pod << 50 | pod) as u64);
        let defined = self.db.define(key, &[labels(pod, 0), labels(pod, 1)]);
        let mut values = RowValues::new(defined.dictionary);
        for (code, ordinal) in defined.ordinals.into_iter().enumerate() {
            match self.sample(pod, code) {
                Some(Value::Float(value)) => values.set(ordinal, value, None),
                Some(Value::Histogram(histogram)) => values.set_histogram(ordinal, histogram, None),
                None => false,
            };
        }
        let header = RowHeader {
            slot: at,
            at,
            stamp: STAMP,
        };
        self.db.append(key, header, &values).unwrap();
    }

    fn push(&mut self, pod: usize, at: Timestamp) {
        for code in 0..2 {
            let (labels, mut floats, mut histograms) = (labels(pod, code), vec![], vec![]);
            match self.sample(pod, code) {
                Some(Value::Float(value)) => floats.push(Sample { at, value }),
                Some(Value::Histogram(histogram)) => {
                    histograms.push(HistogramSample { at, histogram })
                }
                None => continue,
            }
            let pushed = PushedSamples {
                histograms: &histograms,
                ..PushedSamples::floats(&labels, &floats)
            };
            self.db.append_unordered(&[pushed], &|_| STAMP).unwrap();
        }
    }

    fn evaluate(
        &self,
        query: &str,
        steps: Steps,
        with_columns: bool,
    ) -> Result<Evaluation, EvalError> {
        let plan = promql::plan(
            &promql::parse(query).unwrap(),
            steps,
            &QueryOptions::default(),
        )
        .unwrap();
        let selection = &plan.selections[0];
        let pinned = self
            .db
            .select(&selection.matchers, selection.range)
            .unwrap()
            .pin()
            .unwrap();
        assert!(plan.takes_histogram_columns(0), "{query}");
        let needs = Needs {
            takes_columns: with_columns,
            ..Needs::default()
        };
        let groups = Groups {
            selection: 0,
            keys: &Vec::from_iter(pinned.groups()),
            bundle_sizes: &[],
            is_nested: false,
            n_series: &|_, key| pinned.n_series(key),
            read_whole: &|_, _, _| unreachable!("there are no bundles"),
            read_batch: &|_, keys, visit| {
                let mut floats = pinned.floats(needs);
                keys.iter().try_for_each(|key| {
                    let group = floats.read(*key);
                    let n = group
                        .into_iter()
                        .flatten()
                        .filter(|series| series.columns.is_some());
                    self.n_columns.fetch_add(n.count(), Ordering::Relaxed);
                    visit(group)
                })
            },
            read: |_, key| {
                let group = pinned.open(key, needs, u64::MAX).unwrap();
                let parts = move |visit: &mut SliceVisitor<'_>| {
                    group.parts().try_for_each(|part| visit(&part.unwrap()))
                };
                Ok(Box::new(parts) as GroupReader<'_>)
            },
        };
        let states = merge::aggregate(&plan, &groups, &|_| Ok(()), None)?.partials;
        promql::evaluate(&plan, &States(states), &|_| Ok(()))
    }

    fn check(&mut self, query: &str, now: i64) {
        let age = [0, self.below((now - START) as u64) as i64][self.below(2) as usize];
        let (end, length) = (now - age, [0, 30, 300][self.below(3) as usize] * MINUTE);
        let range = [end - length, end].map(Timestamp::from_millis);
        let steps = Steps::Range {
            range: model::TimeRange::between(range[0], range[1]),
            step: std::num::NonZero::new(3 * MINUTE as u64).unwrap(),
        };

        let [found, expected] = [true, false].map(|it| self.evaluate(query, steps, it));
        let (found, expected) = match (found, expected) {
            (Ok(found), Ok(expected)) => (found, expected),
            (found, expected) => return assert_eq!(found.err(), expected.err(), "{query}"),
        };
        assert_eq!(found.annotations, expected.annotations, "{query}");
        assert_eq!(found.samples.total, expected.samples.total, "{query}");
        // The order of summands shows in the last digit.
        let digits = if query.contains("instance") { 20 } else { 9 };
        let text = |value: &QueryValue| format!("{value:.digits$?}");
        assert_eq!(
            text(&found.value),
            text(&expected.value),
            "{query} in {range:?}"
        );
        self.n_compared += 1;
    }
}

/// A source without series.
struct States(Vec<(usize, Partial)>);

impl Source for States {
    fn size(&self, _: usize) -> SelectionSize {
        SelectionSize::default()
    }

    fn visit_part(&self, _: usize, _: usize, _: &mut SeriesVisitor<'_>) -> Result<(), EvalError> {
        Ok(())
    }

    fn partials(&self, cut: usize) -> &[Partial] {
        let own = self.0.iter().find(|(index, _)| *index == cut);
        own.map_or(&[], |(_, state)| std::slice::from_ref(state))
    }
}

fn live(rng: TestRng) -> World {
    let options = Options {
        rows_per_segment: 6,
        ..Options::default()
    };
    let db = Tsdb::open(
        Arc::new(MemoryStore::new()),
        options,
        Timestamp::from_millis(START),
    );
    let mut world = World {
        rng,
        db: db.unwrap(),
        counters: vec![Default::default(); N_PODS],
        n_columns: AtomicUsize::new(0),
        n_compared: 0,
    };
    for number in 0..N_SLOTS {
        let slot = START + number * INTERVAL;
        for pod in 0..N_PODS {
            let at = Timestamp::from_millis(slot + pod as i64 * 1000);
            match pod % 2 {
                0 => world.scrape(pod, at),
                _ => world.push(pod, at),
            }
        }
        let now = slot + INTERVAL;
        while world
            .db
            .maintain(Timestamp::from_millis(now))
            .unwrap()
            .has_more
        {}
        world.check(QUERIES[number as usize % QUERIES.len()], now);
    }
    world
}

#[test]
fn differential_rates_of_histogram_columns() {
    let n_cases = std::env::var("PLEIADES_DIFFERENTIAL_CASES").map_or(0, |n| n.parse().unwrap());
    let config = ProptestConfig::with_cases((n_cases / CASES_PER_DATABASE).max(2));
    proptest!(config, |(rng in Just(()).prop_perturb(|(), rng| rng))| {
        let world = live(rng);
        let n_slots = N_SLOTS as usize;
        prop_assert!(world.n_compared > n_slots / 2);
        prop_assert!(world.n_columns.into_inner() > n_slots * N_PODS);
    });
}
