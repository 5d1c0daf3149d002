//! Measures what a long history costs: to push, to store, to start with, and to query.
//!
//! ```text
//! workload ─> remote write ─> one system ─> settles ─> restarts ─> queries ─> a column of the table
//! ```
//!
//! The systems run one after the other, so that each has the whole machine for its work in the background.
pub(super) mod archive;
mod panels;
mod pod;
mod report;
pub(super) mod server;
mod trial;
mod workload;

use std::num::NonZeroUsize;

use anyhow::{Context as _, ensure};
use model::Millis;

use self::{
    trial::Trial,
    workload::{Workload, WorkloadArgs},
};
use super::{
    SystemArgs,
    server::Server,
    system::{Installation, System},
};
use crate::{duration, now, print_line};

/// Arguments of `bench history`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    workload: WorkloadArgs,
    /// The number of times that each query is timed.
    #[arg(long, default_value = "7")]
    repeat: NonZeroUsize,
    /// How long a system must be idle until its work in the background counts as done.
    #[arg(long, default_value = "20s", value_parser = duration)]
    settle: Millis,
    /// Also measure a cluster of three ingesters with two replicas.
    #[arg(long)]
    cluster: bool,
    /// Keep the data of the systems, and print where it is.
    #[arg(long)]
    keep: bool,
    #[command(flatten)]
    systems: SystemArgs,
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    let workload = Workload::new(&args.workload, now())?;
    let installed = args.systems.find().await?;
    let mut servers = Vec::from_iter(installed.into_iter().map(Server::Single));
    if args.cluster {
        let pleiades = Installation::find(System::Pleiades, args.systems.pleiades.as_deref());
        servers.push(Server::Cluster(pleiades.await?));
    }
    let panels = panels::panels(workload.span(), workload.interval, workload.end);
    let mut work = args.systems.work_dir()?;
    work.disable_cleanup(args.keep);
    if args.keep {
        print_line(&format!("the data stays in {}", work.path().display()));
        for panel in &panels {
            print_line(&format!("{}: {}", panel.name, panel.query.path_and_query()));
        }
    }
    let trial = Trial {
        workload: &workload,
        panels: &panels,
        work: work.path(),
        settle: args.settle.to_std(),
        repeat: args.repeat,
    };
    let mut outcomes = Vec::new();
    for server in &servers {
        print_line(&format!("{server} …"));
        let outcome = trial.run(server).await;
        outcomes.push(outcome.with_context(|| format!("measure {server}"))?);
    }
    print_line(&report::table(&panels, &outcomes));
    let differences = report::differences(&panels, &outcomes);
    ensure!(
        differences.is_empty(),
        "results differ from those of Prometheus:\n{}",
        differences.join("\n")
    );
    Ok(())
}
