//! Runs simulations in processes of their own.
//!
//! | variable | effect |
//! |---|---|
//! | `CI` | every scenario runs, and 12 seeds with random faults in place of 2 |
//! | `PLEIADES_SIM_FIRST_SEED` | the first seed in place of 0. Every scenario runs |
//! | `PLEIADES_SIM_SEEDS` | the number of seeds with random faults. From 100 on, every scenario runs once for each 100 |
#![allow(clippy::print_stdout, reason = "long runs show their progress")]

use std::{collections::BTreeMap, env, process::Command, thread};

use parking_lot::Mutex;
use sim::SCENARIOS;

/// Each scenario runs once for this number of seeds.
const SEEDS_PER_SCENARIO: u64 = 100;
/// The scenarios that run unless all are asked for.
const QUICK_SCENARIOS: &[&str] = &["discovery-during-crash", "graceful-stop"];
/// Over all scenarios, no check may excuse more than this many cases for each that it judges.
const MAX_EXCUSED_PER_JUDGED: u64 = 4;

/// A simulation that has ended.
struct Run {
    arguments: String,
    is_success: bool,
    output: String,
}

impl Run {
    fn simulate(arguments: &str) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_sim"));
        let output = command.args(arguments.split(' ')).output().unwrap();
        Self {
            arguments: arguments.to_owned(),
            is_success: output.status.success(),
            output: String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
        }
    }

    /// Returns the faults and violations of a failed run, or its panic, with the command that replays it.
    fn failure(&self) -> Option<String> {
        let start = self.output.rfind("\nseed ").unwrap_or(0);
        let lines = self.output[start..].trim().lines();
        let summary: Vec<_> = lines.filter(|line| !line.starts_with("checked ")).collect();
        let profile = if cfg!(debug_assertions) {
            ""
        } else {
            " --release"
        };
        let replay = format!("cargo run{profile} -p sim {}", self.arguments);
        (!self.is_success)
            .then(|| format!("`{replay}` replays this failure:\n{}", summary.join("\n")))
    }

    /// Adds the counts of each check to `totals`.
    fn count(&self, totals: &mut BTreeMap<String, Counts>) {
        for line in self
            .output
            .lines()
            .filter_map(|line| line.strip_prefix("checked "))
        {
            let (subject, counts) = line.split_once(": ").unwrap();
            let mut numbers = counts.split(' ').flat_map(str::parse::<u64>);
            let total = totals.entry(subject.to_owned()).or_default();
            total.n_judged += numbers.next().unwrap();
            total.n_excused += numbers.next().unwrap();
        }
    }
}

/// The cases of one check in several runs.
#[derive(Default)]
struct Counts {
    n_judged: u64,
    n_excused: u64,
}

/// The runs that the environment asks for.
struct Plan {
    first_seed: u64,
    n_seeds: u64,
    has_all_scenarios: bool,
}

impl Plan {
    fn from_env() -> Self {
        let number = |name| {
            let parsed = env::var(name).ok()?.parse::<u64>();
            Some(parsed.unwrap_or_else(|error| panic!("{name} is not a number: {error}")))
        };
        let is_ci = env::var("CI").is_ok_and(|value| !["", "0", "false"].contains(&&*value));
        let first_seed = number("PLEIADES_SIM_FIRST_SEED");
        let n_seeds = number("PLEIADES_SIM_SEEDS").unwrap_or(if is_ci { 12 } else { 2 });
        Self {
            first_seed: first_seed.unwrap_or(0),
            n_seeds,
            has_all_scenarios: is_ci || first_seed.is_some() || n_seeds >= SEEDS_PER_SCENARIO,
        }
    }

    fn seeds(&self, n: u64) -> impl Iterator<Item = u64> {
        (0..n).map(|i| self.first_seed.wrapping_add(i))
    }
}

/// Runs `sim` with each of `arguments` on all cores. Returns all failures, and the counts of each check.
fn simulate_all(
    arguments: impl Iterator<Item = String> + Send,
) -> (Vec<String>, BTreeMap<String, Counts>) {
    let queue = Mutex::new(arguments);
    let failures = Mutex::new(Vec::new());
    let totals = Mutex::new(BTreeMap::new());
    let next = || queue.lock().next();
    let work = || {
        while let Some(arguments) = next() {
            let run = Run::simulate(&arguments);
            println!(
                "sim {arguments}: {}",
                if run.is_success { "ok" } else { "FAILED" }
            );
            failures.lock().extend(run.failure());
            run.count(&mut totals.lock());
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let totals = totals.into_inner();
    for (subject, counts) in &totals {
        println!(
            "{subject}: {} judged, {} excused",
            counts.n_judged, counts.n_excused
        );
    }
    (failures.into_inner(), totals)
}

#[test]
fn the_guarantees_hold_in_the_scenarios() {
    let plan = Plan::from_env();
    let names = if plan.has_all_scenarios {
        SCENARIOS.iter().map(|scenario| scenario.name).collect()
    } else {
        QUICK_SCENARIOS.to_vec()
    };
    let seeds = plan.seeds((plan.n_seeds / SEEDS_PER_SCENARIO).max(1));
    let runs = seeds.flat_map(|seed| names.iter().map(move |name| format!("{seed} {name}")));
    let (mut failures, totals) = simulate_all(runs);
    if totals.is_empty() {
        failures.push("no run has reported its checks".to_owned());
    }
    for (subject, counts) in totals {
        if plan.has_all_scenarios && counts.n_judged * MAX_EXCUSED_PER_JUDGED <= counts.n_excused {
            failures.push(format!("the scenarios judge too few {subject}"));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[test]
fn the_guarantees_hold_with_random_faults() {
    let plan = Plan::from_env();
    let (failures, _) = simulate_all(plan.seeds(plan.n_seeds).map(|seed| seed.to_string()));
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[test]
fn a_seed_always_gives_the_same_run() {
    // The calls to a paused process are cancelled, and answered later.
    let [once, again] = ["0 short-pause"; 2].map(|arguments| Run::simulate(arguments).output);
    // The first different line shows where the runs diverge.
    assert_eq!(once.lines().zip(again.lines()).find(|(a, b)| a != b), None);
    assert!(once.contains("digest") && once == again);
}
