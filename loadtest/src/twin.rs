//! Runs Prometheus and Pleiades side by side on the same targets, rule files and Alertmanager, and compares what they do.
//!
//! ```text
//! seed -> script of events -> values, failures, edits, reloads -> Prometheus -> timelines ─┐
//!                          └> the same, and renames and kills  -> Pleiades   -> timelines ─┴> differences -> shortest script
//! ```
//!
//! `docs/reference/differences.md` lists the intended differences. Prometheus is spared the events behind them, so that it shows an undisturbed course.
mod api;
mod backtest;
mod exporters;
mod installation;
mod mocks;
mod observe;
mod requests;
mod script;
mod sending;
mod stalls;
mod station;
mod system;
mod timeline;
mod trial;

use std::{collections::BTreeMap, path::PathBuf, sync::OnceLock};

use anyhow::{Context as _, ensure};
use futures::{StreamExt as _, future::join_all, stream};

use self::{
    script::{STEP, Script},
    trial::{Binaries, Verdict},
};
use crate::{pleiades_binary, print_line};

/// The seconds between two scrapes, and between two evaluations. An unoptimized cluster must keep this pace on a busy machine.
const INTERVAL: f64 = 2.0;
/// The number of differences that are printed for a seed.
const N_SHOWN: usize = 6;

/// The share of the time of each deployment that must be compared. The rest may follow a stall of the machine.
const MIN_COMPARED: f64 = 0.4;

/// Arguments of `twin`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The binary of Prometheus, 2.42 or later.
    #[arg(long, default_value = "prometheus")]
    pub prometheus: PathBuf,
    /// The binary of Pleiades. The default is in the directory of this program.
    #[arg(long)]
    pub pleiades: Option<PathBuf>,
    /// How Pleiades runs.
    #[arg(long, value_enum, default_value = "both")]
    pub deployment: Deployment,
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    pub first_seed: u64,
    /// The number of seeds.
    #[arg(long, default_value_t = 100)]
    pub seeds: u64,
    /// The number of steps of each seed. A step takes 14 s.
    #[arg(long, default_value_t = 8)]
    pub steps: usize,
    /// The number of seeds that run at once. An overloaded machine causes differences.
    #[arg(long, default_value_t = 10)]
    pub jobs: usize,
    /// Do not search for the shortest script that shows a difference.
    #[arg(long)]
    pub no_shrinking: bool,
    /// Test remote write: compare what each system has stored with what its receiver has. A seed takes about a minute.
    #[arg(long, conflicts_with = "steps")]
    pub sending: bool,
    /// Test the HTTP API: each seed is one request, whose answers must have the same status, content type and shape.
    #[arg(long, conflicts_with_all = ["steps", "sending"])]
    pub http: bool,
}

/// How Pleiades runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Deployment {
    /// `pleiades all`.
    All,
    /// A cluster of processes, whose members are killed.
    Cluster,
    /// A cluster for odd seeds.
    Both,
}

impl Deployment {
    fn is_cluster(self, seed: u64) -> bool {
        match self {
            Self::Both => seed % 2 == 1,
            other => other == Self::Cluster,
        }
    }
}

/// Returns `n` intervals as a duration of Prometheus' files.
fn intervals(n: u32) -> String {
    format!("{}s", f64::from(n) * INTERVAL)
}

/// Runs all seeds and prints the differences. Returns true if there are none.
///
/// # Errors
/// If a system does not start or does not answer, or if the machine stalled so often that too little was compared.
pub async fn run(args: Args) -> anyhow::Result<bool> {
    let version = tokio::process::Command::new(&args.prometheus)
        .arg("--version")
        .output()
        .await;
    let version = version.with_context(|| format!("start {}", args.prometheus.display()))?;
    let version = [version.stdout, version.stderr].concat();
    let binaries = &Binaries {
        is_old: String::from_utf8_lossy(&version).contains("version 2."),
        prometheus: args.prometheus.clone(),
        pleiades: pleiades_binary(args.pleiades.as_deref())?,
    };
    if args.sending {
        return Ok(sending::run(&args, binaries).await);
    }
    if args.http {
        return api::run(&args, binaries).await;
    }
    let jobs = args.jobs.max(1);
    // After an error, the trials that run may end, so that they stop their processes.
    let failure = OnceLock::new();
    let seeds =
        (args.first_seed..args.first_seed + args.seeds).take_while(|_| failure.get().is_none());
    let trials = seeds.map(|seed| async move {
        let script = Script::draw(seed, args.steps, args.deployment.is_cluster(seed));
        let verdict = trial::run(binaries, &script).await;
        (seed, script, verdict)
    });
    let mut trials = stream::iter(trials).buffer_unordered(jobs);
    let mut different = Vec::new();
    let planned = args.steps as f64 * STEP;
    let mut compared = BTreeMap::<_, Vec<f64>>::new();
    while let Some((seed, script, verdict)) = trials.next().await {
        let mut verdict = match verdict.with_context(|| format!("seed {seed}")) {
            Ok(verdict) => verdict,
            Err(error) => {
                failure.get_or_init(|| error);
                continue;
            }
        };
        let (n_events, n_changes) = (script.events.len(), verdict.n_changes);
        let deployment = if script.is_cluster { "cluster" } else { "all" };
        let outcome = if verdict.differences.is_empty() {
            "equal"
        } else {
            "DIFFERENT"
        };
        print_line(&format!(
            "seed {seed} ({deployment}): {outcome} in {:.0} of {planned} s, {n_events} events, {n_changes} changes, {} firings in the backtest",
            verdict.compared, verdict.n_firings
        ));
        compared
            .entry(deployment)
            .or_default()
            .push(verdict.compared);
        if let Some(logs) = verdict.logs.take() {
            print_differences(&script, &verdict);
            print_line(&format!("  see the logs in {}", logs.keep().display()));
            different.push((seed, script, verdict));
        }
    }
    drop(trials);
    failure.into_inner().map_or(Ok(()), Err)?;
    print_line(&format!(
        "{} seeds, {} with differences",
        args.seeds,
        different.len()
    ));
    let is_equal = different.is_empty();
    if let Some((seed, script, verdict)) =
        different.into_iter().next().filter(|_| !args.no_shrinking)
    {
        print_line(&format!("searching for the shortest script of seed {seed}"));
        let (script, verdict) = shrink(binaries, script, verdict, jobs).await?;
        print_differences(&script, &verdict);
    }
    for (deployment, seconds) in compared {
        let share = seconds.iter().sum::<f64>() / (planned * seconds.len() as f64);
        ensure!(
            share >= MIN_COMPARED,
            "the machine stalled, so that only {:.0} % of the time of `{deployment}` was compared: stop other programs, or lower --jobs",
            share * 100.0
        );
    }
    Ok(is_equal)
}

fn print_differences(script: &Script, verdict: &Verdict) {
    print_line(&script.to_string());
    for difference in verdict.differences.iter().take(N_SHOWN) {
        print_line(&format!("  {difference}"));
    }
}

/// Removes events from `script` while it still shows a difference: first large parts, and at last single events.
async fn shrink(
    binaries: &Binaries,
    mut script: Script,
    mut verdict: Verdict,
    jobs: usize,
) -> anyhow::Result<(Script, Verdict)> {
    let mut n_parts = jobs.max(2);
    loop {
        script = script.until(verdict.differences[0].at);
        let trials = script
            .reductions(n_parts)
            .into_iter()
            .map(|smaller| async move {
                let verdict = trial::run(binaries, &smaller).await?;
                anyhow::Ok((smaller, verdict))
            });
        let mut trials = stream::iter(trials).chunks(jobs);
        let mut found = None;
        while found.is_none()
            && let Some(batch) = trials.next().await
        {
            let ended = join_all(batch)
                .await
                .into_iter()
                .collect::<Result<Vec<_>, _>>()?;
            let different = ended
                .into_iter()
                .filter(|(_, verdict)| !verdict.differences.is_empty());
            found = different.min_by_key(|(smaller, _)| smaller.events.len());
        }
        match found {
            Some(smaller) => (script, verdict) = smaller,
            None if n_parts < script.events.len() => n_parts *= 2,
            None => return Ok((script, verdict)),
        }
    }
}
