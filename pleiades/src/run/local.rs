//! `pleiades local`: a cluster of real processes on loopback, for evaluation and testing.
//!
//! `up` starts the members and stays in the foreground. The other commands send it requests through a socket in its
//! data directory, where `cluster.json` always lists the members and their states.

mod control;
mod default_config;
mod layout;
mod processes;
mod ready;
mod roster;
mod settle;
pub(crate) mod supervisor;

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use cluster::Discoverers;
use control::Request;
use runtime::{ClusterTlsArgs, Components, TelemetryArgs};

use crate::run::{certificates, drain, scale};

/// Starts and controls a local cluster.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start a cluster and stay in the foreground. SIGTERM or Ctrl-C stops it gracefully.
    Up(supervisor::Up),
    /// Show the members with their states, process IDs and addresses.
    Status(DataDir),
    /// Kill a member (SIGKILL).
    Kill(Member),
    /// Stop a member gracefully (SIGTERM).
    Stop(Member),
    /// Freeze a member (SIGSTOP).
    Pause(Member),
    /// Resume a paused member (SIGCONT).
    Resume(Member),
    /// Start a member that is down. It keeps its data.
    Start(Member),
    /// Add or remove ingesters, and wait until the targets are rebalanced. Ingesters are removed once others have their
    /// samples. Or change the replication factor.
    Scale(Scale),
}

/// Selects a cluster.
#[derive(Debug, Args)]
pub(crate) struct DataDir {
    /// The data directory of the cluster, as set for `local up`.
    #[arg(long, default_value = "data")]
    data_dir: PathBuf,
}

impl DataDir {
    /// Fails unless `local up` has used the directory.
    fn require(&self) -> anyhow::Result<()> {
        anyhow::ensure!(
            may_have_cluster(&self.data_dir),
            "{} is not the data directory of a local cluster: set --data-dir, or start a cluster with `pleiades local up`.\n\
             `pleiades all` is one process without members to control. `pleiades check ready --url URL` says whether it runs.",
            self.data_dir.display()
        );
        Ok(())
    }
}

/// Returns true also for a directory that cannot be read, so that the caller reports that error.
fn may_have_cluster(data_dir: &Path) -> bool {
    roster::Roster::path(data_dir).try_exists().unwrap_or(true)
}

/// The way to a running cluster: by its discoverers, or by the data directory of a local one.
#[derive(Debug, Args)]
pub(crate) struct ClusterArgs {
    /// Comma-separated gRPC addresses of the discoverers. By default those of the local cluster in --data-dir.
    #[arg(long, env = "PLEIADES_DISCOVERERS", value_delimiter = ',')]
    discoverers: Vec<String>,
    /// The data directory of a local cluster.
    #[arg(long, default_value = "data", conflicts_with = "discoverers")]
    data_dir: PathBuf,
    /// Certificates for gRPC. Those of a local cluster are in its data directory.
    #[command(flatten)]
    tls: ClusterTlsArgs,
}

impl ClusterArgs {
    /// Returns whether calls use TLS, as those to a local cluster always do.
    pub(crate) fn has_tls(&self) -> bool {
        self.discoverers.is_empty() || self.tls.tls_cert_file.is_some()
    }

    /// Fails unless the flags name a cluster. `advice` says what users of `pleiades all` can do instead.
    pub(crate) fn require(&self, advice: &str) -> anyhow::Result<()> {
        anyhow::ensure!(
            !self.discoverers.is_empty() || may_have_cluster(&self.data_dir),
            "{} is not the data directory of a local cluster: set --data-dir or --discoverers.\n{advice}",
            self.data_dir.display()
        );
        Ok(())
    }

    /// Returns a client of the discoverers. In a local cluster, it has the certificate of `role`.
    pub(crate) fn connect(self, role: &str) -> anyhow::Result<(Discoverers, Components)> {
        let (addresses, tls) = if self.discoverers.is_empty() {
            (discoverers(&self.data_dir)?, tls(&self.data_dir, role))
        } else {
            (self.discoverers, self.tls)
        };
        let components = tls.components(addresses.iter().map(String::as_str))?;
        let discoverers = Discoverers::new(addresses, components.channels.clone());
        Ok((discoverers, components))
    }
}

/// Selects a member of a cluster.
#[derive(Debug, Args)]
pub(crate) struct Member {
    /// The ID of the member, such as ingester-0.
    id: String,
    #[command(flatten)]
    cluster: DataDir,
}

/// Arguments of `local scale`.
#[derive(Debug, Args)]
pub(crate) struct Scale {
    #[command(flatten)]
    change: scale::Change,
    #[command(flatten)]
    cluster: DataDir,
}

/// Runs a command. The members that it starts log and trace according to `telemetry`.
pub(crate) async fn run(command: Command, telemetry: &TelemetryArgs) -> anyhow::Result<()> {
    let (cluster, request) = match command {
        Command::Up(up) => return supervisor::up(up, telemetry).await,
        Command::Status(cluster) => return status(&cluster),
        Command::Kill(member) => (member.cluster, Request::Kill { id: member.id }),
        Command::Stop(member) => (member.cluster, Request::Stop { id: member.id }),
        Command::Pause(member) => (member.cluster, Request::Pause { id: member.id }),
        Command::Resume(member) => (member.cluster, Request::Resume { id: member.id }),
        Command::Start(member) => (member.cluster, Request::Start { id: member.id }),
        Command::Scale(Scale { change, cluster }) => {
            cluster.require()?;
            let addresses = discoverers(&cluster.data_dir)?;
            let channels = tls(&cluster.data_dir, "discoverer")
                .components([])?
                .channels;
            let discoverers = Discoverers::new(addresses, channels);
            change.apply_to_shards(&discoverers).await?;
            let Some(ingesters) = change.ingesters else {
                return Ok(());
            };
            drain::keep_first(&discoverers, ingesters).await?;
            (cluster, Request::Scale { ingesters })
        }
    };
    cluster.require()?;
    let message = control::send(&cluster.data_dir, &request).await?;
    crate::print(&message);
    Ok(())
}

/// Returns the gRPC addresses of the discoverers of the cluster in `data_dir`.
pub(crate) fn discoverers(data_dir: &Path) -> anyhow::Result<Vec<String>> {
    Ok(roster::Roster::read(data_dir)?.discoverers())
}

/// Returns the flags with which a process can call the members of the cluster in `data_dir` as a member with `role` does.
pub(crate) fn tls(data_dir: &Path, role: &str) -> ClusterTlsArgs {
    certificates::flags(&layout::certificates_dir(data_dir), role)
}

fn status(cluster: &DataDir) -> anyhow::Result<()> {
    cluster.require()?;
    let roster = roster::Roster::read(&cluster.data_dir)?;
    crate::print(&roster.table());
    Ok(())
}
