//! Runs simulations in processes of their own.
use std::{env, process::Command, thread};

use parking_lot::Mutex;
use sim::SCENARIOS;

/// The number of seeds, unless `PLEIADES_SIM_SEEDS` sets another one.
const N_SEEDS: u64 = 12;
/// Each scenario runs once for this number of seeds.
const SEEDS_PER_SCENARIO: u64 = 100;

/// Runs `sim` with `arguments`. Returns whether it succeeded, and its output.
fn simulate(arguments: &str) -> (bool, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_sim"));
    let output = command.args(arguments.split(' ')).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat());
    (output.status.success(), text.unwrap())
}

#[test]
fn no_answer_lacks_samples_without_a_warning() {
    let parse = |text: String| text.parse().expect("PLEIADES_SIM_SEEDS is a number");
    let n_seeds = env::var("PLEIADES_SIM_SEEDS").map_or(N_SEEDS, parse);
    let scenarios = (0..n_seeds / SEEDS_PER_SCENARIO)
        .flat_map(|seed| SCENARIOS.iter().map(move |s| format!("{seed} {}", s.name)));
    let runs = Mutex::new(scenarios.chain((0..n_seeds).map(|seed| seed.to_string())));
    let next = || runs.lock().next();
    let work = || {
        while let Some(arguments) = next() {
            let (is_success, output) = simulate(&arguments);
            assert!(
                is_success,
                "{output}\n`cargo run -p sim {arguments}` replays this failure"
            );
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
}

#[test]
fn alerts_go_on_without_discoverers_and_through_a_crash_during_discovery() {
    for scenario in ["restarts-without-discoverers", "discovery-during-crash"] {
        let (is_success, output) = simulate(&format!("0 {scenario}"));
        assert!(is_success, "{output}");
    }
}

#[test]
fn the_cluster_heals_itself() {
    let of_cluster = [
        "rivals-without-coverage",
        "lost-discoverers",
        "removal-during-restart",
    ];
    let of_ingesters = ["failing-disk", "zone-change", "size-limit"];
    for scenario in of_cluster.into_iter().chain(of_ingesters) {
        let (is_success, output) = simulate(&format!("0 {scenario}"));
        assert!(is_success, "{output}");
    }
}

#[test]
fn sealed_days_survive_faults_and_scaling() {
    let (is_success, output) = simulate("0 sealed-days");
    assert!(is_success, "{output}");
}

#[test]
fn a_seed_always_gives_the_same_run() {
    // A run with a paused process may depend on real time; see the library.
    let [(_, once), (_, again)] = ["0 graceful-stop"; 2].map(simulate);
    // The first different line shows where the runs diverge.
    assert_eq!(once.lines().zip(again.lines()).find(|(a, b)| a != b), None);
    assert!(once.contains("digest") && once == again);
}
