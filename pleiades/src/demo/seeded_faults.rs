//! `why` names the faults that are seeded into a larger checkout-api, and names no label without one.
use std::f64::consts::TAU;

use fastrand::Rng;
use model::{Labels, METRIC_NAME, Series, Steps, TimeRange, Timestamp, Value};
use rules::{
    Memory,
    replay::{History, Overlay, ReplayError},
};

use super::{
    shop::{self, DAY, Fault, HOUR},
    traffic::{Process, ROUTES},
};

const ERRORS: &str =
    r#"sum(rate(http_requests_total{code=~"5.."}[5m])) / sum(rate(http_requests_total[5m]))"#;
const N_RUNS: u64 = 40;

#[derive(Clone, Copy, Debug)]
enum Seeded {
    Nothing,
    Everything,
    Version,
    Node,
    Zone,
    RouteOfVersion,
    Shift,
    TwoAtOnce,
}

struct Shop(Memory);

impl History for Shop {
    fn query(
        &self,
        expr: &str,
        steps: Steps,
        overlay: &Overlay,
    ) -> Result<(Vec<Series>, Option<String>), ReplayError> {
        Ok((
            self.0.query(expr, steps, overlay).unwrap().into_series(),
            None,
        ))
    }

    fn now(&self) -> Timestamp {
        self.0.now
    }
}

fn poisson(rng: &mut Rng, mean: f64) -> f64 {
    if mean > 50.0 {
        return (mean + (-2.0 * mean * (1.0 - rng.f64()).ln()).sqrt() * (TAU * rng.f64()).cos())
            .round();
    }
    let arrivals = std::iter::successors(Some(0.0), |at| Some(at - (1.0 - rng.f64()).ln()));
    arrivals.skip(1).take_while(|at| *at < mean).count() as f64
}

/// Returns 18 pods on six nodes in three zones. Six have the new version, and no two of those share a node.
fn pods(rng: &mut Rng) -> Vec<Labels> {
    let pod = |number: usize| {
        let node = if number < 12 {
            number % 6
        } else {
            rng.usize(..6)
        };
        Labels::from_pairs([
            ("job", "checkout-api"),
            ("instance", &format!("pod-{number}")),
            ("version", if number < 6 { "new" } else { "old" }),
            ("node", &node.to_string()),
            ("zone", &(node % 3).to_string()),
        ])
    };
    (0..18).map(pod).collect()
}

/// Returns the seeded causes and the named ones.
fn run(seeded: Seeded, seed: u64) -> [Vec<Labels>; 2] {
    let mut rng = Rng::with_seed(seed * 8 + seeded as u64);
    let one = |name, value: &str| Labels::from_pairs([(name, value)]);
    let node = one("node", &rng.usize(..6).to_string());
    let route = one("route", ROUTES[rng.usize(..ROUTES.len())].path);
    let mut causes = match seeded {
        Seeded::Nothing => vec![],
        Seeded::Everything => vec![Labels::empty()],
        Seeded::Version => vec![one("version", "new")],
        Seeded::Node => vec![node],
        Seeded::Zone => vec![one("zone", &rng.usize(..3).to_string())],
        Seeded::RouteOfVersion => vec![route.with("version", "new")],
        Seeded::Shift => vec![one("route", "/pay")],
        Seeded::TwoAtOnce => vec![node, one("version", "new")],
    };
    let start = (DAY * (1.0 + rng.f64())).floor();
    let end = start + 60.0 * f64::from(rng.u8(5..30));
    // The errors rise by this factor, or by so many times the mean of all routes. In a shift, the traffic rises by this factor.
    let strength = 3.0 + 17.0 * rng.f64();
    let is_factor = rng.bool();
    let at = |seconds: f64| Timestamp::from_millis(seconds as i64 * 1000);
    let mut memory = Memory::new(promql::Options::ALL, promql::QueryOptions::default());
    memory.now = at(end);
    for pod in pods(&mut rng) {
        let mut workload = shop::workloads()[0];
        workload.fault = Fault::None;
        let mut process = Process::new(workload, rng.usize(..1000));
        // The exact counter, and one that counts random events at its rate.
        let mut counters = [(0.0, 0.0); 2 * ROUTES.len()];
        for time in (-6..)
            .map(|minute| start - HOUR + 60.0 * f64::from(minute))
            .take_while(|time| *time <= end)
        {
            for route in process.routes.iter_mut().filter(|_| time == start + 60.0) {
                let own = pod.with("route", route.path);
                if causes.iter().any(|cause| cause.with_defaults(&own) == own) {
                    match seeded {
                        Seeded::Shift => route.traffic *= strength,
                        _ if is_factor => route.failures *= strength,
                        _ => route.failures += strength,
                    }
                }
            }
            let mut counters = counters.iter_mut();
            process.sample(time, &mut |name, labels, value| {
                if name == "http_requests_total" {
                    let (exact, random) = counters.next().unwrap();
                    *random += poisson(&mut rng, value - std::mem::replace(exact, value));
                    let labels = Labels::from_pairs(labels.iter().copied())
                        .with(METRIC_NAME, name)
                        .with_defaults(&pod);
                    memory.write([(labels, at(time), Value::Float(*random))]);
                }
            });
        }
    }
    let question = why::Question {
        expr: ERRORS.to_owned(),
        scope: Labels::empty(),
        marked: TimeRange::between(at(start), at(end)),
        baseline: None,
        warnings: Vec::new(),
    };
    let answer = why::explain(&Shop(memory), &[], &question).unwrap();
    causes.retain(|cause| !cause.is_empty());
    [
        causes,
        answer
            .causes
            .into_iter()
            .map(|cause| Labels::from_pairs(cause.labels))
            .collect(),
    ]
}

/// Returns the runs whose first answers are not the seeded causes.
fn misses(seeded: Seeded) -> Vec<String> {
    let miss = |seed| {
        let [causes, named] = run(seeded, seed);
        let first = &named[..named.len().min(causes.len().max(1))];
        let is_right = first.len() == causes.len() && first.iter().all(|one| causes.contains(one));
        (!is_right).then(|| format!("{seeded:?} {seed}: {causes:?}, not {named:?}"))
    };
    (0..N_RUNS).filter_map(miss).collect()
}

#[test]
fn each_kind_of_fault_is_named_first_in_nine_of_ten_runs() {
    let all = [
        Seeded::Version,
        Seeded::Node,
        Seeded::Zone,
        Seeded::RouteOfVersion,
        Seeded::Shift,
        Seeded::TwoAtOnce,
    ]
    .map(misses);
    assert!(
        all.iter().all(|misses| misses.len() as u64 <= N_RUNS / 10),
        "{all:#?}"
    );
}

#[test]
fn without_a_fault_of_some_series_a_label_is_named_in_at_most_one_of_twenty_runs() {
    let all = [Seeded::Nothing, Seeded::Everything].map(misses);
    assert!(
        all.iter().all(|misses| misses.len() as u64 <= N_RUNS / 20),
        "{all:#?}"
    );
}
