//! `sim SEED [SCENARIO]` runs one simulation and prints its events. See the library for why each run needs its own process.
#![allow(clippy::print_stdout, reason = "this is the output of the program")]

use std::{env, process::ExitCode};

use sim::SCENARIOS;

fn main() -> ExitCode {
    let seed = env::args().nth(1).and_then(|seed| seed.parse().ok());
    let name = env::args().nth(2);
    let scenario = SCENARIOS.iter().find(|s| Some(s.name) == name.as_deref());
    let other_kind: Option<fn(u64) -> sim::Outcome> = match name.as_deref() {
        Some("archive") => Some(sim::run_archive),
        Some("sending") => Some(sim::run_sending),
        Some("shrinking") => Some(sim::run_shrinking),
        Some("teams") => Some(sim::run_teams),
        _ => None,
    };
    let Some(seed) = seed.filter(|_| other_kind.is_some() || name.is_some() == scenario.is_some())
    else {
        let names: Vec<_> = SCENARIOS.iter().map(|scenario| scenario.name).collect();
        println!(
            "usage: sim SEED [SCENARIO]\nscenarios: archive sending shrinking teams {}",
            names.join(" ")
        );
        return ExitCode::from(2);
    };
    env::set_current_dir(env!("CARGO_MANIFEST_DIR")).expect("the checkout of this build exists");
    let outcome = other_kind.map_or_else(|| sim::run(seed, scenario), |run| run(seed));
    for line in &outcome.lines {
        println!("{line}");
    }
    println!("seed {seed}: {}", outcome.faults.join(", "));
    println!(
        "{} queries, {} without a complete answer; {} events, digest {:016x}",
        outcome.n_queries, outcome.n_incomplete, outcome.n_events, outcome.digest
    );
    for verdict in &outcome.verdicts {
        println!("checked {verdict}");
    }
    for violation in &outcome.violations {
        println!("violation: {violation}");
    }
    ExitCode::from(u8::from(!outcome.violations.is_empty()))
}
