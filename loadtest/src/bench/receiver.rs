//! A system that receives samples by remote write.
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail};
use bytes::Bytes;
use model::Timestamp;
use serde_json::Value;

use super::system::{Installation, System};
use crate::{api, compare::Client, local, process::Process, usage::Usage};

/// How long a system may take to start, to accept samples or to return the expected result.
const TIMEOUT: Duration = Duration::from_secs(120);
/// The interval between two attempts.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How long to wait until a system is idle, in seconds.
const MAX_BUSY_SECONDS: usize = 60;
/// A system that uses less CPU time per second than this is idle.
const IDLE_CPU_SECONDS: f64 = 0.03;

/// A configuration without targets.
pub(super) const NO_TARGETS: &str = "scrape_configs: []\n";

/// A running system.
#[derive(Debug)]
pub(super) struct Receiver {
    pub(super) name: String,
    pub(super) client: Client,
    pub(super) data: PathBuf,
    process: Process,
    /// The IDs of the processes that it has started, by name.
    pub(super) members: BTreeMap<String, u32>,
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
        let (config, data) = (work.join("cluster.yml"), work.join("cluster"));
        std::fs::write(&config, text)?;
        let listen = runtime::free_listener()?.local_addr()?;
        let process = local::up(pleiades.binary(), &data, &config, listen, flags).await?;
        let members = local::members(&data)?.into_iter();
        Ok(Self {
            name: "cluster".to_owned(),
            client: api::client(listen)?,
            data,
            process,
            members: members.map(|member| (member.id, member.pid)).collect(),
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
        let apis = [
            "--web.enable-remote-write-receiver",
            "--web.enable-admin-api",
        ];
        let (ready, apis) = match installed.system {
            System::Pleiades | System::Prometheus => ("/-/ready", &apis[..]),
            System::VictoriaMetrics => ("/health", &[][..]),
        };
        let (process, client) = installed.launch(&folder, &[apis, flags].concat())?;
        let mut receiver = Self {
            name: installed.system.to_string(),
            client,
            data: folder.join("data"),
            process,
            members: BTreeMap::new(),
        };
        let started = Instant::now();
        while let Err(error) = receiver.client.body(ready).await {
            let context = || format!("start {}", receiver.name);
            receiver.process.check_running().with_context(context)?;
            if started.elapsed() > TIMEOUT {
                return Err(error).with_context(|| format!("wait for {}", receiver.name));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(receiver)
    }

    /// Sends a remote write request, and retries it if the system is overloaded.
    pub(super) async fn send(&self, request: Bytes) -> anyhow::Result<()> {
        let started = Instant::now();
        while let Err(error) = self.client.write("/api/v1/write", request.clone()).await {
            if started.elapsed() > TIMEOUT {
                return Err(error).with_context(|| format!("send samples to {}", self.name));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Waits until the query `text` returns `expected` at `at`.
    pub(super) async fn wait_for_value(
        &self,
        text: &str,
        at: Timestamp,
        expected: f64,
    ) -> anyhow::Result<()> {
        let started = Instant::now();
        loop {
            let found = api::query_number(&self.client, text, at.as_seconds()).await?;
            if found == Some(expected) {
                return Ok(());
            }
            if started.elapsed() > TIMEOUT {
                bail!("{text} returns {found:?} in {}, not {expected}", self.name);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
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
        let members = self.members.values().map(|pid| Usage::of(*pid));
        let usages = members.chain([self.process.usage()]);
        usages.map(|usage| Ok(cost(usage?))).sum()
    }

    /// Returns the resource usage so far.
    pub(super) fn usage(&mut self) -> anyhow::Result<Usage> {
        self.process.check_running()?;
        self.process.usage()
    }

    /// Resets the peak of the resident memory.
    pub(super) fn reset_peak(&self) -> anyhow::Result<()> {
        self.process.reset_peak()
    }

    /// Stops the system and returns its data directory.
    pub(super) async fn stop(self) -> anyhow::Result<PathBuf> {
        self.process.stop().await?;
        Ok(self.data)
    }
}
