//! Measures the work of a Kubernetes installation: scraping a cluster's exporters, evaluating rules, and loading dashboards.
//!
//! All systems scrape the same generated cluster at the same time, because the speed of a virtual machine drifts within minutes, and
//! together they leave the cores mostly idle. [`equality`] then compares their results.
//! With `--age`, the cluster has a history: see [`aged`].
mod aged;
mod cluster;
mod contender;
mod equality;
mod exporters;
mod grafana;
mod page;
mod server;
mod signal;
mod trial;
mod view;
mod workload;

use std::{num::NonZeroU32, path::PathBuf};

use anyhow::{Context as _, bail, ensure};
use model::Millis;

use self::{
    cluster::Cluster, contender::Contender, server::Exporters, trial::Trial, workload::Workload,
};
use super::{
    report,
    server::Server,
    system::{Installation, System},
};
use crate::{duration, print_line};

/// A value of `--systems`.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Setup {
    /// `prometheus` in the PATH.
    Prometheus,
    /// Two of them, only without --age.
    PrometheusPair,
    /// `pleiades all`.
    Pleiades,
    /// Three discoverers, three ingesters with two copies, a querier and a ruler.
    Cluster,
    /// `victoria-metrics` and `vmalert` in the PATH. With --age, it neither scrapes nor evaluates rules.
    VictoriaMetrics,
    /// Three of `vmstorage` with two copies, `vminsert`, `vmselect`, `vmagent` and `vmalert` in the PATH, only without --age.
    VictoriaCluster,
}

/// Arguments of `bench kubernetes`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The number of nodes. Each has 30 pods and about 4,000 series.
    #[arg(long, default_value = "100")]
    nodes: NonZeroU32,
    /// The number of further nodes that only kube-state-metrics describes, with about 1,000 series each.
    #[arg(long, default_value_t = 0)]
    unscraped_nodes: u32,
    /// How long a pod lives until one with another name replaces it.
    #[arg(long, default_value = "6h", value_parser = duration)]
    churn: Millis,
    /// Give cAdvisor's samples the time of the scrape in place of timestamps of their own.
    #[arg(long)]
    no_own_timestamps: bool,
    /// The interval of scrapes and rules.
    #[arg(long, default_value = "30s", value_parser = duration)]
    interval: Millis,
    /// The number of intervals for which the systems run. The last three are measured; with --age, more follow until each rule group has run.
    #[arg(long, default_value_t = 9, value_parser = clap::value_parser!(u32).range(5..))]
    rounds: u32,
    /// Rule files, or folders of them.
    #[arg(long, value_delimiter = ',', default_value = "deploy/base/rules")]
    rules: Vec<PathBuf>,
    /// Grafana's JSON files of dashboards, or folders of them.
    #[arg(long, value_delimiter = ',', default_values = workload::SHIPPED_DASHBOARDS)]
    dashboards: Vec<PathBuf>,
    /// A checkout of kube-prometheus, whose rules and dashboards replace those of this repository.
    #[arg(long, conflicts_with_all = ["rules", "dashboards"])]
    kube_prometheus: Option<PathBuf>,
    /// What to measure. Ratios refer to the first one.
    #[arg(
        long,
        value_enum,
        value_delimiter = ',',
        default_value = "prometheus,pleiades,cluster"
    )]
    systems: Vec<Setup>,
    /// The pleiades binary. The default is the one in the directory of this program.
    #[arg(long)]
    pleiades: Option<PathBuf>,
    /// Another pleiades binary, which gets the last columns. If it has an older storage format, it needs --history imported or pushed.
    #[arg(long, requires = "age")]
    baseline: Option<PathBuf>,
    /// Keep the data and the logs of the systems, and print where they are.
    #[arg(long)]
    keep: bool,
    #[command(flatten)]
    aged: aged::AgeArgs,
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    ensure!(
        args.interval >= Millis::from_seconds(1),
        "--interval must be at least 1s"
    );
    ensure!(
        args.churn >= args.interval,
        "--churn must be at least --interval"
    );
    let mut work = tempfile::tempdir().context("create the working directory")?;
    work.disable_cleanup(args.keep);
    if args.keep {
        print_line(&format!("the data stays in {}", work.path().display()));
    }
    let workload = match &args.kube_prometheus {
        Some(checkout) => Workload::of_kube_prometheus(checkout)?,
        None => Workload::load(&args.rules, &args.dashboards)?,
    };
    let contenders = find_contenders(&args).await?;
    let cluster = Cluster {
        n_nodes: args.nodes.get() + args.unscraped_nodes,
        n_scraped_nodes: args.nodes.get(),
        pod_lifetime: args.churn,
        has_own_timestamps: !args.no_own_timestamps,
        has_jitter: args.aged.age.is_some(),
    };
    let exporters = Exporters::start(cluster).await?;
    let trial = Trial {
        cluster,
        exporters: &exporters,
        workload: &workload,
        interval: args.interval.to_std(),
        n_rounds: args.rounds,
    };
    if let Some(age) = args.aged.age {
        let pleiades = Installation::find(System::Pleiades, args.pleiades.as_deref()).await?;
        let server = |contender| match contender {
            Contender::Server(server) => Ok(server),
            other => bail!("--age cannot give a history to the {other}"),
        };
        let servers = (contenders.into_iter().map(server)).collect::<anyhow::Result<Vec<_>>>()?;
        return aged::run(age, &args.aged, &trial, &servers, &pleiades, work.path()).await;
    }
    let costs = trial.run(&contenders, work.path()).await?;
    print_line(&report::table(&contenders, &costs).to_string());

    let servers = contenders
        .into_iter()
        .filter_map(|contender| match contender {
            Contender::Server(server) => Some(server),
            Contender::Pair(installed) => Some(Server::Single(installed)),
            Contender::Victoria(_) | Contender::VictoriaCluster => None,
        });
    let servers = Vec::from_iter(servers);
    let (prometheus, pleiades): (Vec<_>, Vec<_>) =
        (servers.iter()).partition(|server| server.system() == System::Prometheus);
    match prometheus.first() {
        Some(prometheus) if !pleiades.is_empty() => {
            equality::check(prometheus, &pleiades, &workload, work.path()).await
        }
        _ => Ok(()),
    }
}

/// Returns the columns of the benchmark.
async fn find_contenders(args: &Args) -> anyhow::Result<Vec<Contender>> {
    let find = |system| Installation::find(system, args.pleiades.as_deref());
    let single = |installed| Contender::Server(Server::Single(installed));
    let cluster = |installed| Contender::Server(Server::Cluster(installed));
    let mut all = Vec::new();
    for setup in &args.systems {
        all.push(match setup {
            Setup::Prometheus => single(find(System::Prometheus).await?),
            Setup::PrometheusPair => Contender::Pair(find(System::Prometheus).await?),
            Setup::Pleiades => single(find(System::Pleiades).await?),
            Setup::Cluster => cluster(find(System::Pleiades).await?),
            Setup::VictoriaMetrics if args.aged.age.is_some() => {
                single(find(System::VictoriaMetrics).await?)
            }
            Setup::VictoriaMetrics => Contender::Victoria(find(System::VictoriaMetrics).await?),
            Setup::VictoriaCluster => Contender::VictoriaCluster,
        });
    }

    if let Some(binary) = &args.baseline {
        let baseline = Installation::find(System::Pleiades, Some(binary)).await?;
        all.extend(args.systems.iter().filter_map(|setup| match setup {
            Setup::Pleiades => Some(single(baseline.clone())),
            Setup::Cluster => Some(cluster(baseline.clone())),
            _ => None,
        }));
    }
    Ok(all)
}
