//! Compares Pleiades, Prometheus and VictoriaMetrics on one machine: each system does the same work.
//!
//! ```text
//! fleet (its own process) <- scrapes - one system (an empty directory, loopback) <- queries - bench
//!                                      |
//!                                      +- /proc/PID: CPU, memory, bytes written
//! ```
//!
//! The systems run with their default settings. Only the ratios within one run are meaningful, as machines differ.

mod backlog;
mod backtest;
mod block;
mod compliance;
mod dataset;
mod disk;
mod history;
mod ingest;
mod jitter;
mod kubernetes;
mod logins;
mod otlp;
mod packs;
mod pods;
mod push;
mod query;
mod receiver;
mod report;
mod requests;
mod restart;
mod scraper;
mod send;
mod server;
mod system;
mod teams;
mod turns;
mod upkeep;
mod victoria;
mod why;
mod wide;

use std::path::PathBuf;

use anyhow::Context as _;

use self::{
    server::Server,
    system::{Installation, System},
};
use crate::{print_line, table::Table};

/// The benchmarks.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum Command {
    /// Compare the results of PromLabs' compliance suite with those of Prometheus.
    Compliance(compliance::Args),
    /// Measure the disk space of some hours of samples.
    Disk(disk::Args),
    /// Measure what a long history costs: CPU, disk space, the start, and queries over all days.
    History(history::Args),
    /// Measure the costs of scraping: CPU per sample, memory per series, bytes written.
    Ingest(ingest::Args),
    /// Measure how far scrapes deviate from their interval with many targets.
    Jitter(jitter::Args),
    /// Measure the work of a Kubernetes installation: its exporters, rules and dashboards.
    Kubernetes(kubernetes::Args),
    /// Measure queries that take one metric from thousands of pods: in the head, in today's blocks and in a sealed day.
    Pods(pods::Args),
    /// Measure the costs of remote write: CPU per sample, bytes written and stored.
    Push(push::Args),
    /// Measure the latency and CPU time of dashboard queries, and compare the results.
    Query(query::Args),
    /// Measure lists, native histograms, rarer PromQL, remote read, federation and status pages.
    Requests(requests::Args),
    /// Measure the time from kill -9 to the first complete query results.
    Restart(restart::Args),
    /// Measure the CPU time of sending scraped samples by remote write.
    Send(send::Args),
    /// Measure how an edge cluster catches up with a central one, where its team is near its limit.
    Backlog(backlog::Args),
    /// Measure the CPU time of receiving OTLP.
    Otlp(otlp::Args),
    /// Measure the backtest of an alerting rule.
    Backtest(backtest::Args),
    /// Measure the search for the labels that explain a spike, in a cluster.
    Why(why::Args),
    /// Measure the time and the memory of compacting, copying and sealing a day of one large target.
    Upkeep(upkeep::Args),
    /// Measure the packs of a stored day: size, CPU time, and the downloads of queries.
    Packs(packs::Args),
    /// Measure a long history in an archive: packing, size, and queries through a slow bucket.
    Archive(history::archive::Args),
    /// Measure what logins and teams cost a dashboard, and what one team's flood of queries and series does to another.
    Teams(teams::Args),
    /// Measure what many senders with passwords of their own cost beside one, and what a wrong password does to them.
    Logins(logins::Args),
    /// Measure how the costs of one workload grow with the number of ingesters.
    Wide(wide::Args),
    /// Measure graphs across the growth of a cluster, beside a cluster that was large from the start.
    Growth(wide::growth::Args),
}

/// The systems to measure.
#[derive(Clone, Debug, clap::Args)]
struct SystemArgs {
    /// The systems to measure, in this order. Ratios refer to the first one.
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = [System::Pleiades, System::Prometheus, System::VictoriaMetrics])]
    systems: Vec<System>,
    /// The pleiades binary. The default is the one in the directory of this program.
    #[arg(long)]
    pleiades: Option<PathBuf>,
    /// Directory for the data of the systems, which is removed at the end. The default is the temporary directory.
    #[arg(long)]
    work_dir: Option<PathBuf>,
}

impl SystemArgs {
    /// Finds all systems on this machine.
    async fn find(&self) -> anyhow::Result<Vec<Installation>> {
        anyhow::ensure!(!self.systems.is_empty(), "--systems is empty");
        let mut all = Vec::new();
        for system in &self.systems {
            all.push(Installation::find(*system, self.pleiades.as_deref()).await?);
        }
        Ok(all)
    }

    /// Returns one process of each system, and `with_cluster` a cluster after Pleiades.
    async fn servers(&self, with_cluster: bool) -> anyhow::Result<Vec<Server>> {
        let mut servers = Vec::new();
        for installed in self.find().await? {
            let is_pleiades = installed.system == System::Pleiades;
            servers.push(Server::Single(installed.clone()));
            servers.extend((with_cluster && is_pleiades).then_some(Server::Cluster(installed)));
        }
        Ok(servers)
    }

    /// Creates a working directory that is removed on drop.
    fn work_dir(&self) -> anyhow::Result<tempfile::TempDir> {
        let directory = match &self.work_dir {
            Some(parent) => tempfile::tempdir_in(parent),
            None => tempfile::tempdir(),
        };
        directory.context("create the working directory")
    }
}

/// Measures one system after the other.
async fn measure_each<M>(
    all: &[Installation],
    measure: impl AsyncFn(&Installation) -> anyhow::Result<M>,
) -> anyhow::Result<Vec<M>> {
    let mut measurements = Vec::new();
    for one in all {
        print_line(&format!("{} {} …", one.system, one.version));
        let measurement = measure(one).await;
        measurements.push(measurement.with_context(|| format!("measure {}", one.system))?);
    }
    Ok(measurements)
}

/// Returns a table with the name, the version and the `cells` of each system.
fn system_table<'a, M, Cells: IntoIterator<Item = (&'a str, String)>>(
    all: &[Installation],
    measured: &[M],
    cells: impl Fn(&M) -> Cells,
) -> Table {
    let mut table = Table::default();
    for (one, measurement) in all.iter().zip(measured) {
        let names = [
            ("system", one.system.to_string()),
            ("version", one.version.clone()),
        ];
        table.push_named(names.into_iter().chain(cells(measurement)));
    }
    table
}

/// Runs a benchmark and prints a table.
///
/// # Errors
/// If a system is not installed, does not start, or returns wrong results.
pub async fn run(command: Command) -> anyhow::Result<()> {
    match command {
        Command::Compliance(args) => compliance::run(args).await,
        Command::Disk(args) => disk::run(args).await,
        Command::History(args) => history::run(args).await,
        Command::Ingest(args) => ingest::run(args).await,
        Command::Jitter(args) => jitter::run(args).await,
        Command::Kubernetes(args) => kubernetes::run(args).await,
        Command::Pods(args) => pods::run(args).await,
        Command::Push(args) => push::run(args).await,
        Command::Query(args) => query::run(args).await,
        Command::Requests(args) => requests::run(args).await,
        Command::Send(args) => send::run(args).await,
        Command::Backlog(args) => backlog::run(args).await,
        Command::Why(args) => why::run(args).await,
        Command::Backtest(args) => backtest::run(args).await,
        Command::Otlp(args) => otlp::run(args).await,
        Command::Upkeep(args) => upkeep::run(args).await,
        Command::Packs(args) => packs::run(&args),
        Command::Archive(args) => history::archive::run(args).await,
        Command::Teams(args) => teams::run(args).await,
        Command::Logins(args) => logins::run(args).await,
        Command::Wide(args) => wide::run(args).await,
        Command::Growth(args) => wide::growth::run(args).await,
        Command::Restart(args) => restart::run(args).await,
    }
}
