//! Runs the queries of PromLabs' compliance suite on Pleiades and the distribution's Prometheus with the same series.
//!
//! Pleiades implements PromQL of Prometheus 3.x, while the distribution's Prometheus is older. Intended changes between
//! the two are listed in [`changes`] and do not count as differences. `docs/reference/differences.md` lists them, too.
mod changes;
mod demo;

use std::{collections::BTreeMap, path::PathBuf};

use anyhow::{Context as _, ensure};
use harness::{Query, write_request};
use model::{Millis, Timestamp};
use serde::Deserialize;
use serde_json::Value;

use super::{
    receiver::Receiver,
    system::{Installation, System},
};
use crate::{compare::distance, duration, now, print_line};

/// The interval between samples, in milliseconds.
const INTERVAL: i64 = 15_000;
/// The offset of the samples from the grid of the query steps, so that no sample is on the boundary of a range.
const OFFSET: i64 = 7_007;
/// The age of the newest sample, so that every system already returns it.
const AGE: i64 = 300_000;
/// Samples per series and request. Requests are in order of time, as Prometheus rejects samples that are more than an
/// hour older than its newest one.
const SAMPLES_PER_REQUEST: usize = 20;

/// Arguments of `bench compliance`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// File with a JSON object with the fields `query` and `should_fail` on each line.
    #[arg(long)]
    queries: PathBuf,
    /// The time range of the samples.
    #[arg(long, default_value = "2h", value_parser = duration)]
    span: Millis,
    /// The range of the range queries.
    #[arg(long, default_value = "10m", value_parser = duration)]
    range: Millis,
    /// The step of the range queries.
    #[arg(long, default_value = "10s", value_parser = duration)]
    step: Millis,
    /// The accepted relative difference of values, as the order of summation may differ.
    #[arg(long, default_value_t = 1e-9)]
    rounding: f64,
    /// The pleiades binary. The default is the one in the directory of this program.
    #[arg(long)]
    pleiades: Option<PathBuf>,
}

/// A line of the file.
#[derive(Debug, Deserialize)]
struct TestCase {
    query: String,
    #[serde(default)]
    should_fail: bool,
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    let text = std::fs::read_to_string(&args.queries)
        .with_context(|| format!("read the queries in {}", args.queries.display()))?;
    let work = tempfile::tempdir().context("create the working directory")?;
    let mut systems = Vec::new();
    for system in [System::Pleiades, System::Prometheus] {
        let installed = Installation::find(system, args.pleiades.as_deref()).await?;
        print_line(&format!("{} {} …", installed.system, installed.version));
        systems.push(Receiver::start(&installed, work.path()).await?);
    }
    let end = fill(args.span, &systems).await?;
    let (mut n_equal, mut n_different) = (0, 0);
    let mut intended: BTreeMap<&str, usize> = BTreeMap::new();
    for line in text.lines().filter(|line| !line.is_empty()) {
        let case: TestCase =
            serde_json::from_str(line).with_context(|| format!("read the query {line}"))?;
        for range in [None, Some((args.range, args.step))] {
            let query = Query {
                text: case.query.clone(),
                end: end.as_seconds(),
                range,
            };
            let (ours, theirs) = tokio::try_join!(
                systems[0].client.answer(&query),
                systems[1].client.answer(&query)
            )?;
            let different = difference(&case, &ours, &theirs, args.rounding);
            match (different, changes::reason(&case.query)) {
                (None, _) => n_equal += 1,
                (Some(_), Some(reason)) => *intended.entry(reason).or_default() += 1,
                (Some(how), None) => {
                    n_different += 1;
                    print_line(&format!("{query}: {how}"));
                }
            }
        }
    }
    for (reason, n) in intended {
        print_line(&format!("{n} results differ as intended: {reason}"));
    }
    print_line(&format!(
        "{n_equal} results are equal, {n_different} differ"
    ));
    ensure!(n_equal > 0, "no result is equal");
    ensure!(n_different == 0, "{n_different} results differ");
    Ok(())
}

/// Describes the difference between two responses, if there is one.
fn difference(case: &TestCase, ours: &Value, theirs: &Value, rounding: f64) -> Option<String> {
    let failed = |answer: &Value| answer["status"] != "success";
    match (failed(ours), failed(theirs)) {
        (true, true) => {
            let kinds = (&ours["errorType"], &theirs["errorType"]);
            (kinds.0 != kinds.1).then(|| format!("errors {} and {}", kinds.0, kinds.1))
        }
        (true, false) => Some(format!("only ours fails: {}", ours["error"])),
        (false, true) => Some(format!("only theirs fails: {}", theirs["error"])),
        (false, false) if case.should_fail => Some("both should fail".to_owned()),

        (false, false) => match distance(ours, theirs) {
            Ok(distance) if distance <= rounding => None,
            Ok(distance) => Some(format!("values differ by {distance:.1e}")),
            Err(why) => Some(why),
        },
    }
}

/// Sends the samples to all systems. Returns a time after the newest sample.
async fn fill(span: Millis, systems: &[Receiver]) -> anyhow::Result<Timestamp> {
    let now = now().as_millis();
    let end = (now - AGE) / 60_000 * 60_000;
    let times = (0..span.as_millis() / INTERVAL).map(|i| end - OFFSET - i * INTERVAL);
    let mut times: Vec<i64> = times.collect();
    times.reverse();
    let all_series = demo::series();
    for times in times.chunks(SAMPLES_PER_REQUEST) {
        let request = write_request(all_series.iter().map(|series| {
            let sample = |at: &i64| Some((*at, series.value(*at as f64 / 1e3)?));
            (series.labels.clone(), times.iter().filter_map(sample))
        }));
        let sends = systems.iter().map(|system| system.send(request.clone()));
        futures::future::try_join_all(sends).await?;
    }
    let end = Timestamp::from_millis(end);
    for system in systems {
        system
            .wait_for_value("count(demo_num_cpus)", end, 3.0)
            .await?;
        system.wait_until_idle().await?;
    }
    Ok(end)
}
