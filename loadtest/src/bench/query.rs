//! Measures dashboard queries on systems with the same series.
//!
//! ```text
//! corpus ─> remote write ─> all systems ─> each query on the systems in turn ─> a table
//! ```
//!
//! The queries start when all systems have processed the samples. The systems alternate within each query, so that other
//! load on the machine affects all of them. The memory peak is reset before the queries.
mod cluster;
mod queries;

use std::time::{Duration, Instant};

use anyhow::ensure;
use model::{Millis, Timestamp};
use serde_json::Value;
use tokio::time::sleep;

use self::queries::{DashboardQuery, QUERIES};
use super::{SystemArgs, dataset::DatasetArgs, receiver::Receiver};
use crate::{
    compare::verdict,
    print_line,
    table::{Table, format_number, with_ratio},
};

/// The number of consecutive queries to one system.
const QUERIES_PER_TURN: usize = 5;

/// The CPU usage below which the systems are idle, in cores.
const IDLE_CORES: f64 = 0.05;
/// The interval at which CPU usage is measured.
const MEASURE_INTERVAL: Duration = Duration::from_millis(500);
/// How long to wait until the systems are idle.
const MAX_WAIT: Duration = Duration::from_secs(30);

/// Arguments of `bench query`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    dataset: DatasetArgs,
    /// The number of times that each query is sent to each system.
    #[arg(long, default_value_t = 25)]
    repeat: usize,
    /// Run only queries whose name contains this text.
    #[arg(long, default_value = "")]
    only: String,
    /// Compare a cluster of three ingesters with `pleiades all`, with and without pushdown. Other systems only load a dashboard.
    #[arg(long)]
    cluster: bool,
    /// Let Pleiades scrape the series for the time of --span, instead of pushing them.
    #[arg(long, requires = "cluster")]
    scrape: bool,
    #[command(flatten)]
    systems: SystemArgs,
}

/// The costs of one query on one system.
struct Measurement {
    /// The latencies in ascending order.
    times: Vec<Duration>,
    cpu_seconds: f64,
}

impl Measurement {
    /// Returns a quantile of the latencies in milliseconds.
    fn quantile(&self, q: f64) -> f64 {
        let last = self.times.len() - 1;
        self.times[(last as f64 * q).round() as usize].as_secs_f64() * 1e3
    }

    fn cpu_millis(&self) -> f64 {
        self.cpu_seconds * 1e3 / self.times.len() as f64
    }
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    ensure!(args.repeat > 0, "--repeat must not be zero");
    if args.cluster {
        return cluster::run(args).await;
    }
    let installed = args.systems.find().await?;
    let work = args.systems.work_dir()?;
    let mut systems = Vec::new();
    for one in &installed {
        print_line(&format!("{} {} …", one.system, one.version));
        systems.push(Receiver::start(one, work.path()).await?);
    }
    let end = args.dataset.fill(Millis::ZERO, &systems).await?.end;
    wait_until_idle(&mut systems).await?;
    let mut before = Vec::new();
    for system in &mut systems {
        system.reset_peak()?;
        before.push(system.usage()?.rss_bytes);
    }
    let mut table = Table::new(["query", "system", "p50 ms", "p95 ms", "CPU ms", "results"]);
    let selected = QUERIES
        .iter()
        .filter(|query| query.name.contains(&args.only));
    for query in selected {
        measure(query, &systems, end, args.repeat, &mut table).await?;
    }
    let mut memory = Table::new(["system", "RSS before, MiB", "peak during queries, MiB"]);
    let mebibytes = |bytes: u64| format_number(bytes as f64 / f64::from(1 << 20));
    for (system, before) in systems.iter_mut().zip(before) {
        let peak = system.usage()?.peak_rss_bytes;
        memory.push([system.name.clone(), mebibytes(before), mebibytes(peak)]);
    }
    print_line(&format!(
        "(ratios to {})\n\n{table}\n{memory}",
        installed[0].system
    ));
    Ok(())
}

/// Waits until the systems have processed the samples, at most for [`MAX_WAIT`].
async fn wait_until_idle(systems: &mut [Receiver]) -> anyhow::Result<()> {
    let mut cpu_seconds = || -> anyhow::Result<f64> {
        let each = systems
            .iter_mut()
            .map(|system| Ok(system.usage()?.cpu_seconds));
        each.sum()
    };
    let started = Instant::now();
    let mut before = cpu_seconds()?;
    while started.elapsed() < MAX_WAIT {
        sleep(MEASURE_INTERVAL).await;
        let now = cpu_seconds()?;
        if now - before < MEASURE_INTERVAL.as_secs_f64() * IDLE_CORES {
            break;
        }
        before = now;
    }
    Ok(())
}

/// Measures a query on all systems and adds a row for each.
async fn measure(
    query: &DashboardQuery,
    systems: &[Receiver],
    end: Timestamp,
    repeat: usize,
    table: &mut Table,
) -> anyhow::Result<()> {
    let path = query.path_and_query(end);
    let requests: Vec<_> = systems
        .iter()
        .map(|system| (system, path.clone()))
        .collect();
    let (answers, measured) = measure_in_turns(&requests, repeat).await?;
    let first = &measured[0];
    for ((system, one), answer) in systems.iter().zip(&measured).zip(&answers) {
        table.push([
            query.name.to_owned(),
            system.name.clone(),
            with_ratio(one.quantile(0.5), first.quantile(0.5)),
            with_ratio(one.quantile(0.95), first.quantile(0.95)),
            with_ratio(one.cpu_millis(), first.cpu_millis()),
            verdict(&answers[0], answer),
        ]);
    }
    Ok(())
}

/// Sends each request to its system `repeat` times. Also returns the responses.
async fn measure_in_turns(
    requests: &[(&Receiver, String)],
    repeat: usize,
) -> anyhow::Result<(Vec<Value>, Vec<Measurement>)> {
    let (mut answers, mut measured) = (Vec::new(), Vec::new());
    for (system, path) in requests {
        answers.push(system.client.get(path).await?);
        measured.push(Measurement {
            times: Vec::with_capacity(repeat),
            cpu_seconds: 0.0,
        });
    }
    while measured[0].times.len() < repeat {
        for ((system, path), measured) in requests.iter().zip(&mut measured) {
            let before = system.cpu_seconds()?;
            for _ in 0..QUERIES_PER_TURN.min(repeat - measured.times.len()) {
                let started = Instant::now();
                system.client.body(path).await?;
                measured.times.push(started.elapsed());
            }
            measured.cpu_seconds += system.cpu_seconds()? - before;
        }
    }
    for one in &mut measured {
        one.times.sort();
    }
    Ok((answers, measured))
}
