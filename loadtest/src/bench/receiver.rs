//! A system that receives samples by remote write.
use std::{
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use harness::{Api, Cluster, Wait, equal, free_address};
use model::Timestamp;
use serde_json::Value;

use super::system::{Installation, System};
use crate::{
    processes::Processes,
    usage::{Usage, disk_bytes, reset_peak},
};

/// How long a request may take. Some peers need many minutes for a query over a long history.
const TIMEOUT: Duration = Duration::from_secs(3600);
/// How long to wait until a system is idle, in seconds.
const MAX_BUSY_SECONDS: usize = 60;
/// A system that uses less CPU time per second than this is idle.
const IDLE_CPU_SECONDS: f64 = 0.03;
/// A system that uses less CPU time per second than this has no work in the background.
const SETTLED_CPU_SECONDS: f64 = 0.1;
/// How long a system may work in the background.
const MAX_SETTLE_TIME: Duration = Duration::from_secs(3600);
/// How long a start may take, which includes the replay of logs and the repair of replicas.
const MAX_START_TIME: Duration = Duration::from_secs(900);

/// A configuration without targets.
pub(super) const NO_TARGETS: &str = "scrape_configs: []\n";

/// A running system.
#[derive(Debug)]
pub(super) struct Receiver {
    pub(super) name: String,
    pub(super) client: Api,
    pub(super) data: PathBuf,
    pub(super) processes: Processes,
}

impl Receiver {
    /// Starts a system in a subdirectory of `work` and waits until it is ready.
    pub(super) async fn start(installed: &Installation, work: &Path) -> anyhow::Result<Self> {
        let flags = installed.system.flag_against_cache();
        Self::start_with(installed, work, NO_TARGETS, flags.as_slice()).await
    }

    /// Starts a cluster of three ingesters with two replicas, the configuration `text` and more `flags`.
    pub(super) async fn start_cluster(
        pleiades: &Installation,
        work: &Path,
        text: &str,
        flags: &[&str],
    ) -> anyhow::Result<Self> {
        let sizes = [
            "--discoverers=1",
            "--ingesters=3",
            "--replication-factor=2",
            "--rulers=0",
        ];
        Self::start_local(pleiades, work, text, &[&sizes, flags].concat()).await
    }

    /// Starts `pleiades local up` with the configuration `text` and `flags`.
    pub(super) async fn start_local(
        pleiades: &Installation,
        work: &Path,
        text: &str,
        flags: &[&str],
    ) -> anyhow::Result<Self> {
        let dir = work.join("cluster");
        fs::create_dir_all(&dir)?;
        fs::write(dir.join("prometheus.yml"), text)?;
        let flags = [&["--querier-arg=--web.enable-remote-write-receiver"], flags].concat();
        let command = pleiades.program();
        let cluster =
            Cluster::start_within(MAX_START_TIME, free_address(), command, &dir, &flags).await?;
        Ok(Self {
            name: "cluster".to_owned(),
            client: cluster.api().with_timeout(TIMEOUT),
            data: dir.join("data"),
            processes: Processes::Cluster(Box::new(cluster)),
        })
    }

    /// Starts a system with the configuration `text` and more `flags`.
    pub(super) async fn start_with(
        installed: &Installation,
        work: &Path,
        text: &str,
        flags: &[&str],
    ) -> anyhow::Result<Self> {
        let folder = installed.prepare(work, text)?;
        let apis: &[&str] = match installed.system {
            System::Pleiades | System::Prometheus => &[
                "--web.enable-remote-write-receiver",
                "--web.enable-admin-api",
            ],
            System::VictoriaMetrics => &[],
        };
        let name = installed.system.to_string();
        let command = installed.command(&folder).flags(apis).flags(flags);
        let started = command.start_within(MAX_START_TIME);
        let (process, client) = started.await.with_context(|| format!("start {name}"))?;
        Ok(Self {
            name,
            client: client.with_timeout(TIMEOUT),
            data: folder.join("data"),
            processes: Processes::Single(process),
        })
    }

    /// Sends a remote write request, and retries it if the system is overloaded.
    pub(super) async fn send(&self, request: Bytes) -> anyhow::Result<()> {
        let condition = format!("{} accepts the samples", self.name);
        let write = async || self.client.write(request.clone()).await.map(drop);
        Wait::default().until(&condition, write).await
    }

    /// Waits until the query `text` returns `expected` at `at`.
    pub(super) async fn wait_for_value(
        &self,
        text: &str,
        at: Timestamp,
        expected: f64,
    ) -> anyhow::Result<()> {
        let condition = format!("{text} returns {expected} in {}", self.name);
        let is_expected = async || {
            let found = self.client.find_value(text, at.as_seconds()).await?;
            equal(found, Some(expected))
        };
        Wait::default().until(&condition, is_expected).await
    }

    /// Waits until the system is idle, at most for [`MAX_BUSY_SECONDS`].
    pub(super) async fn wait_until_idle(&self) -> anyhow::Result<()> {
        for _ in 0..MAX_BUSY_SECONDS {
            let before = self.cpu_seconds()?;
            tokio::time::sleep(Duration::from_secs(1)).await;
            if self.cpu_seconds()? - before < IDLE_CPU_SECONDS {
                break;
            }
        }
        Ok(())
    }

    /// Waits until the system has had no work in the background for the time `quiet`.
    pub(super) async fn wait_until_settled(&self, quiet: Duration) -> anyhow::Result<()> {
        let (started, mut last_busy) = (Instant::now(), Instant::now());
        while last_busy.elapsed() < quiet {
            let before = self.cpu_seconds()?;
            tokio::time::sleep(Duration::from_secs(1)).await;
            if self.cpu_seconds()? - before >= SETTLED_CPU_SECONDS {
                last_busy = Instant::now();
            }
            ensure!(
                last_busy - started < MAX_SETTLE_TIME,
                "it is still busy {MAX_SETTLE_TIME:?} after the last push"
            );
        }
        Ok(())
    }

    /// Lets Prometheus write a snapshot, which also turns its write-ahead log into a block. Returns the snapshot's directory.
    pub(super) async fn snapshot(&self) -> anyhow::Result<PathBuf> {
        let answer = self.client.post("/api/v1/admin/tsdb/snapshot").await?;
        let mut answer: Value = serde_json::from_slice(&answer)?;
        let name: String = serde_json::from_value(answer["data"]["name"].take())?;
        Ok(self.data.join("snapshots").join(name))
    }

    /// Lets VictoriaMetrics flush its buffers and begin to merge its parts.
    pub(super) async fn force_merge(&self) -> anyhow::Result<()> {
        for path in ["/internal/force_flush", "/internal/force_merge"] {
            self.client.body(path).await?;
        }
        Ok(())
    }

    /// Returns the CPU time of all its processes so far.
    pub(super) fn cpu_seconds(&self) -> anyhow::Result<f64> {
        self.total(|usage| usage.cpu_seconds)
    }

    /// Returns the sum of a `cost` over all its processes.
    pub(super) fn total(&self, cost: impl Fn(Usage) -> f64) -> anyhow::Result<f64> {
        let usages = self.processes.pids()?.into_iter().map(Usage::of);
        usages.map(|usage| Ok(cost(usage?))).sum()
    }

    /// Returns the resource usage so far of a system with one process.
    pub(super) fn usage(&mut self) -> anyhow::Result<Usage> {
        let Processes::Single(process) = &mut self.processes else {
            bail!("a cluster has several processes");
        };
        process.check_running()?;
        Usage::of(process.pid())
    }

    /// Resets the peak of the resident memory.
    pub(super) fn reset_peak(&self) -> anyhow::Result<()> {
        self.processes.pids()?.into_iter().try_for_each(reset_peak)
    }

    /// Stops the system and returns its data directory.
    pub(super) async fn stop(self) -> anyhow::Result<PathBuf> {
        self.processes.stop().await?;
        Ok(self.data)
    }
}

/// Returns the size of a data directory, or that of Prometheus' snapshot, which is then removed.
pub(super) fn stored_bytes(system: System, data: &Path) -> std::io::Result<u64> {
    if system != System::Prometheus {
        return disk_bytes(data);
    }
    let snapshots = data.join("snapshots");
    let bytes = disk_bytes(&snapshots)?;
    fs::remove_dir_all(snapshots)?;
    Ok(bytes)
}
