//! Lets Prometheus and Pleiades send by remote write, and compares what each has stored with what its receiver has.
//!
//! ```text
//! seed -> script -> targets, edits, restarts -> system -> proxy (outages, refusals) -> receiver
//!                                                 └─> raw samples -> differences <- raw samples ─┘
//! ```
//!
//! Only the differences of Pleiades fail a seed. Prometheus drops unsent samples at restarts and edits.
mod difference;
mod mocks;
mod outside;
mod receiver;
mod report;
mod samples;
mod script;
mod settings;
mod side;
mod trial;

use std::fs;

use futures::{StreamExt as _, stream};

use self::{report::Outcome, script::Script};
use super::{Args, N_SHOWN, trial::Binaries};
use crate::print_line;

/// Runs all seeds and prints their results. Returns true if all have passed.
pub(super) async fn run(args: &Args, binaries: &Binaries) -> bool {
    let seeds = args.first_seed..args.first_seed + args.seeds;
    let trials = seeds.map(|seed| async move {
        let script = Script::draw(seed, args.deployment.is_cluster(seed));
        let deployment = if script.is_cluster { "cluster" } else { "all" };
        let title = format!("seed {seed} ({deployment})");
        let outcome = run_seed(binaries, &script, &title).await;
        outcome.unwrap_or_else(|error| {
            print_line(&format!("{title}: {}: {error:#}", Outcome::Error));
            Outcome::Error
        })
    });
    let trials = stream::iter(trials).buffer_unordered(args.jobs.max(1));
    let outcomes: Vec<_> = trials.collect().await;
    let count = |outcome| outcomes.iter().filter(|own| **own == outcome).count();
    print_line(&format!(
        "{} seeds: {} equal, {} with differences, {} with differences only in series that two targets wrote, {} with too few samples, {} with errors",
        outcomes.len(),
        count(Outcome::Equal),
        count(Outcome::Different),
        count(Outcome::DifferentInShared),
        count(Outcome::TooFew),
        count(Outcome::Error),
    ));
    count(Outcome::Equal) == outcomes.len()
}

/// Runs one seed and prints its result. Keeps its files unless it passes.
async fn run_seed(binaries: &Binaries, script: &Script, title: &str) -> anyhow::Result<Outcome> {
    let dir = tempfile::tempdir()?;
    let reports = match trial::run(binaries, script, dir.path()).await {
        Ok(reports) => reports,
        Err(error) => {
            let logs = dir.keep();
            anyhow::bail!("{error:#}\n{script}  see the logs in {}", logs.display());
        }
    };
    let outcome = reports.pleiades.outcome();
    print_line(&format!("{title}: {outcome}, {}", reports.pleiades));
    print_line(&format!(
        "  for information, Prometheus: {}",
        reports.prometheus
    ));
    if outcome != Outcome::Equal {
        print_line(script.to_string().trim_end());
        for difference in reports.pleiades.differences.iter().take(N_SHOWN) {
            print_line(&format!("  {difference}"));
        }
        let details = format!(
            "{script}\nPleiades: {}\nPrometheus: {}",
            reports.pleiades.details(),
            reports.prometheus.details()
        );
        fs::write(dir.path().join("report.txt"), details)?;
        print_line(&format!("  see the logs in {}", dir.keep().display()));
    }
    Ok(outcome)
}
