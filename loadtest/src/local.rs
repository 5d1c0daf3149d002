//! Starts clusters of real processes with `pleiades local`.
use std::{fs, net::SocketAddr, path::Path, time::Duration};

use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};
use tokio::process::Command;

use crate::process::Process;

/// How long a cluster may take to start.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// An entry of `cluster.json`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Member {
    pub(super) role: String,
    pub(super) id: String,
    pub(super) pid: u32,
    pub(super) http: SocketAddr,
    pub(super) grpc: SocketAddr,
    /// The address of the relay through which other members reach `grpc`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) advertise: Option<SocketAddr>,
    pub(super) state: String,
}

/// Starts a cluster in the directory `data` whose first querier listens on `web`. Returns its supervisor when it is ready.
pub(super) async fn up(
    binary: &Path,
    data: &Path,
    config: &Path,
    web: SocketAddr,
    flags: &[&str],
) -> anyhow::Result<Process> {
    let mut command = Command::new(binary);
    command.args(["local", "up", "--data-dir"]).arg(data);
    command.arg("--querier-arg=--web.enable-remote-write-receiver");
    command.arg("--config.file").arg(config);
    command.arg(format!("--web.listen-address={web}"));
    command.args(flags);
    let supervisor = Process::start(command, &data.with_file_name("local.log"))?;
    supervisor
        .wait_for("ready", START_TIMEOUT)
        .await
        .context("start the cluster")
}

/// Runs `pleiades local` with `args` on the cluster in the directory `data`.
pub(super) async fn control(binary: &Path, data: &Path, args: &[&str]) -> anyhow::Result<()> {
    let mut command = Command::new(binary);
    command.arg("local").args(args).arg("--data-dir").arg(data);
    let output = command.output().await?;
    let (args, error) = (args.join(" "), String::from_utf8_lossy(&output.stderr));
    ensure!(output.status.success(), "{args}: {}", error.trim());
    Ok(())
}

/// Returns the members of the cluster in the directory `data`.
pub(super) fn members(data: &Path) -> anyhow::Result<Vec<Member>> {
    serde_json::from_slice(&fs::read(data.join("cluster.json"))?).context("read cluster.json")
}
