//! Measures how the costs of one workload grow with the number of ingesters: real processes with TLS and two copies.
pub(super) mod growth;
mod meter;

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use axum::{Router, body::Bytes};
use futures::future::OptionFuture;
use harness::{Cluster, Process, Query, command, equal, free_address};
use model::Millis;
use tokio::{
    net::TcpListener,
    time::{Instant, sleep},
};

use self::meter::{Meter, System, query_millis};
use super::{scraper::scrape_config, victoria::Programs};
use crate::{
    fleet_process::FleetProcess,
    now, pleiades_binary, print_line,
    table::{Costs, Table, format_number},
};

const N_TARGETS: usize = 300;
const N_SERIES: usize = 100;
const INTERVAL: Millis = Millis::from_seconds(15);
/// The time in which each target is scraped twice, VictoriaMetrics shows the samples, and idle connections close.
const SETTLING: Duration = Duration::from_secs(70);
/// The time over which a steady state is measured: two intervals.
const WINDOW: Duration = Duration::from_secs(30);
const START_LIMIT: Duration = Duration::from_secs(300);

/// Arguments of `bench wide`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The sizes of the clusters.
    #[arg(long, value_delimiter = ',', default_values_t = [3, 10, 20, 100])]
    ingesters: Vec<usize>,
    /// The cluster of this size also gets a rolling restart.
    #[arg(long, default_value_t = 20)]
    rolled: usize,
    /// A directory with vmagent, vminsert, vmselect and vmstorage, to compare with.
    #[arg(long)]
    victoria_metrics: Option<PathBuf>,
    /// The pleiades binary. The default is the one in the directory of this program.
    #[arg(long)]
    pleiades: Option<PathBuf>,
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    let workload = Workload::start(args.pleiades.as_deref()).await?;
    let mut columns = Vec::new();
    for &n in &args.ingesters {
        print_line(&format!("{n} ingesters …"));
        let costs = measure(&args, &workload, n).await?;
        // A later size may fail, after many minutes.
        for (name, cost) in &costs {
            print_line(&format!("  {name}: {}", format_number(*cost)));
        }
        columns.push(costs);
    }

    let mut table = Table::default();
    table.push(
        ["ingesters".to_owned()]
            .into_iter()
            .chain(args.ingesters.iter().map(ToString::to_string)),
    );
    for (name, _) in columns
        .iter()
        .max_by_key(|costs| costs.len())
        .into_iter()
        .flatten()
    {
        let cell = |costs: &Costs| {
            costs
                .iter()
                .find(|(other, _)| other == name)
                .map_or_else(String::new, |(_, cost)| format_number(*cost))
        };
        table.push(
            [(*name).to_owned()]
                .into_iter()
                .chain(columns.iter().map(cell)),
        );
    }
    print_line(&format!(
        "{N_TARGETS} targets x {N_SERIES} series every 15s:\n\n{table}"
    ));
    workload.fleet.stop().await
}

/// The targets, and a directory for the clusters that scrape them.
struct Workload {
    fleet: FleetProcess,
    binary: PathBuf,
    work: tempfile::TempDir,
}

impl Workload {
    async fn start(binary: Option<&Path>) -> anyhow::Result<Self> {
        let work = tempfile::tempdir()?;
        let flags = [
            format!("--targets={N_TARGETS}"),
            format!("--series={N_SERIES}"),
        ];
        Ok(Self {
            fleet: FleetProcess::start(&flags, work.path()).await?,
            binary: pleiades_binary(binary)?,
            work,
        })
    }

    /// Writes a `prometheus.yml` that ends with `more` into the directory `name`, and returns that directory.
    fn configure(&self, name: &str, more: &str) -> anyhow::Result<PathBuf> {
        let dir = self.work.path().join(name);
        fs::create_dir_all(&dir)?;
        fs::write(
            dir.join("prometheus.yml"),
            scrape_config(&[&self.fleet.targets], INTERVAL) + more,
        )?;
        Ok(dir)
    }

    /// Starts a cluster in the directory `name`, and waits until all its members are ready.
    async fn cluster(&self, name: &str, n_ingesters: usize) -> anyhow::Result<Cluster> {
        let flags = [
            "--discoverers=1",
            &format!("--ingesters={n_ingesters}"),
            "--querier-arg=--query.cache-size=0",
            "--querier-arg=--web.enable-lifecycle",
            "--querier-arg=--web.enable-remote-write-receiver",
        ];
        Cluster::start_within(
            START_LIMIT,
            free_address(),
            command(&self.binary),
            &self.configure(name, "")?,
            &flags,
        )
        .await
    }
}

async fn measure(args: &Args, workload: &Workload, n: usize) -> anyhow::Result<Costs> {
    let (name, mut costs) = (format!("pleiades-{n}"), Costs::new());
    let start = async || {
        let began = Instant::now();
        let cluster = workload.cluster(&name, n).await?;
        let written = Meter(cluster.pids()?).written_bytes()?;
        anyhow::Ok((cluster, began.elapsed().as_secs_f64(), written / 1e6))
    };
    let (cluster, seconds, megabytes) = start().await?;
    costs.extend([("start, s", seconds), ("start, MB written", megabytes)]);

    let victoria = (args.victoria_metrics.as_deref())
        .map(|binaries| start_victoria(binaries, workload, n))
        .transpose()?;
    let peer = victoria.as_ref().map(|(system, _)| system);
    sleep(SETTLING).await;
    let names = [
        "all roles, millicores",
        "one ingester, millicores",
        "one ingester, kB/s",
    ];
    let of_peer = OptionFuture::from(peer.map(|peer| peer.meter.millicores(WINDOW)));
    let (own, of_peer) = tokio::join!(steady(&cluster), of_peer);
    costs.extend(names.into_iter().zip(own?));
    costs.extend(
        ["VictoriaMetrics: all roles, millicores"]
            .into_iter()
            .zip(of_peer.transpose()?),
    );

    let names = [
        "query of a pod, CPU ms",
        "VictoriaMetrics: query of a pod, CPU ms",
    ];
    costs.extend(names.into_iter().zip(pod_query(&cluster, peer).await?));
    if n == args.rolled {
        restart_in_turn(&cluster).await?;
        let names = [
            "query of a pod after a rolling restart, CPU ms",
            "VictoriaMetrics: query of a pod at that time, CPU ms",
        ];
        costs.extend(names.into_iter().zip(pod_query(&cluster, peer).await?));
    }
    drop(victoria);

    cluster.kill().await?;
    let (cluster, seconds, megabytes) = start().await?;
    costs.extend([
        ("start after all were killed, s", seconds),
        ("start after all were killed, MB written", megabytes),
    ]);

    let listener = TcpListener::bind("127.0.0.1:0").await?;
    workload.configure(
        &name,
        &format!(
            "remote_write: [{{url: 'http://{}'}}]\n",
            listener.local_addr()?
        ),
    )?;
    tokio::spawn(axum::serve(listener, Router::new().fallback(async |_: Bytes| ())).into_future());
    cluster.api().post("/-/reload").await?;
    sleep(WINDOW).await;
    let names = [
        "with remote_write: all roles, millicores",
        "with remote_write: one ingester, millicores",
        "with remote_write: one ingester, kB/s",
    ];
    costs.extend(names.into_iter().zip(steady(&cluster).await?));
    cluster.kill().await?;
    Ok(costs)
}

/// Returns the millicores of all roles, and the millicores and the kilobytes per second of an average ingester.
async fn steady(cluster: &Cluster) -> anyhow::Result<[f64; 3]> {
    let ingesters = Meter(
        cluster
            .members_of("ingester")?
            .iter()
            .map(|member| member.pid)
            .collect(),
    );
    let (all, n, before) = (
        Meter(cluster.pids()?),
        ingesters.0.len() as f64,
        ingesters.written_bytes()?,
    );
    let (of_all, of_ingesters) =
        tokio::try_join!(all.millicores(WINDOW), ingesters.millicores(WINDOW))?;
    let written = ingesters.written_bytes()? - before;
    Ok([
        of_all,
        of_ingesters / n,
        written / 1e3 / WINDOW.as_secs_f64() / n,
    ])
}

async fn restart_in_turn(cluster: &Cluster) -> anyhow::Result<()> {
    for member in cluster.members_of("ingester")? {
        cluster.local(&["stop", &member.id]).await?;
        // Its stand-ins need this time to cover its shards.
        sleep(Duration::from_secs(12)).await;
        cluster.start_member(&member.id, START_LIMIT).await?;
    }
    sleep(WINDOW).await;
    Ok(())
}

/// Returns the CPU milliseconds of a query for one metric of one target: in `cluster`, and then in `peer`.
async fn pod_query(cluster: &Cluster, peer: Option<&System>) -> anyhow::Result<Vec<f64>> {
    let own = System::of(cluster)?;
    let systems = Vec::from_iter([&own].into_iter().chain(peer));
    let text = r#"max_over_time(up{instance="target-7"}[10m])"#;
    for System { api, .. } in &systems {
        equal(api.value("sum(up)").await?, N_TARGETS as f64)?;
        equal(api.value(text).await?, 1.0)?;
    }
    query_millis(&systems, || Query::instant(text, now().as_seconds())).await
}

/// Starts a cluster of VictoriaMetrics with `n` storage nodes, from the programs in the directory `binaries`.
fn start_victoria(
    binaries: &Path,
    workload: &Workload,
    n: usize,
) -> anyhow::Result<(System, Vec<Process>)> {
    let folder = workload.configure(&format!("victoria-metrics-{n}"), "")?;
    let mut programs = Programs::new(
        binaries.canonicalize()?,
        &folder,
        &["-memory.allowedBytes=256MB"],
    );
    let system = System {
        api: programs.start_cluster(n, &["-search.disableCache"])?.api(),
        meter: Meter(programs.processes.iter().map(Process::pid).collect()),
    };
    Ok((system, programs.processes))
}
