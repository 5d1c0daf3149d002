//! Measures the work of a Kubernetes installation: scraping a cluster's exporters, evaluating rules, and loading dashboards.
//!
//! All systems scrape the same generated cluster at the same time, because the speed of a virtual machine drifts within minutes, and
//! together they leave the cores mostly idle. [`equality`] then compares their results.
mod cluster;
mod equality;
mod exporters;
mod page;
mod server;
mod trial;
mod workload;

use std::{iter::once, num::NonZeroU32, path::PathBuf};

use anyhow::{Context as _, ensure};
use model::Millis;

use self::{
    cluster::Cluster,
    server::Exporters,
    trial::{Costs, Trial},
    workload::Workload,
};
use super::{
    server::Server,
    system::{Installation, System},
};
use crate::{
    duration, print_line,
    table::{Table, format_number},
};

/// A value of `--systems`.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Setup {
    /// `prometheus` in the PATH.
    Prometheus,
    /// `pleiades all`.
    Pleiades,
    /// Three discoverers, three ingesters with two copies, a querier and a ruler.
    Cluster,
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
    /// The interval of scrapes and rules.
    #[arg(long, default_value = "30s", value_parser = duration)]
    interval: Millis,
    /// The number of intervals for which the systems run. The last three are measured.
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
    let work = tempfile::tempdir().context("create the working directory")?;
    let workload = match &args.kube_prometheus {
        Some(checkout) => Workload::of_kube_prometheus(checkout)?,
        None => Workload::load(&args.rules, &args.dashboards)?,
    };
    let mut systems = Vec::new();
    for setup in &args.systems {
        let find = |system| Installation::find(system, args.pleiades.as_deref());
        systems.push(match setup {
            Setup::Prometheus => Server::Single(find(System::Prometheus).await?),
            Setup::Pleiades => Server::Single(find(System::Pleiades).await?),
            Setup::Cluster => Server::Cluster(find(System::Pleiades).await?),
        });
    }
    let cluster = Cluster {
        n_nodes: args.nodes.get() + args.unscraped_nodes,
        n_scraped_nodes: args.nodes.get(),
        pod_lifetime: args.churn,
    };
    let exporters = Exporters::start(cluster).await?;
    let trial = Trial {
        cluster,
        exporters: &exporters,
        workload: &workload,
        interval: args.interval.to_std(),
        n_rounds: args.rounds,
    };
    let costs = trial.run(&systems, work.path()).await?;
    let columns = Vec::from_iter(systems.iter().map(Server::to_string).zip(costs));
    print_line(&table(&columns).to_string());
    let (prometheus, pleiades): (Vec<_>, Vec<_>) =
        (systems.iter()).partition(|server| server.system() == System::Prometheus);
    match prometheus.first() {
        Some(prometheus) if !pleiades.is_empty() => {
            equality::check(prometheus, &pleiades, &workload, work.path()).await
        }
        _ => Ok(()),
    }
}

/// Returns the costs of each system, with their ratios to those of the first.
fn table(columns: &[(String, Costs)]) -> Table {
    let mut table = Table::default();
    table.push(once(String::new()).chain(columns.iter().map(|(name, _)| name.clone())));
    for (row, (name, reference)) in columns[0].1.iter().enumerate() {
        let others = columns[1..].iter().map(|(_, costs)| {
            let cost = costs[row].1;
            format!("{} ({:.2}x)", format_number(cost), cost / reference)
        });
        table.push(
            [name.clone(), format_number(*reference)]
                .into_iter()
                .chain(others),
        );
    }
    table
}
