//! Starts, reconfigures and stops a system that keeps its data from one start to the next.
use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::ensure;
use harness::{Member, command, run};
use model::{Millis, format_duration};

use super::{DAY, block};
use crate::{
    bench::{
        receiver::{NO_TARGETS, Receiver},
        server::Server,
        system::System,
    },
    usage::cpu_seconds_of_ended_children,
};

/// The default retention of Prometheus and Pleiades.
const MIN_RETENTION_DAYS: i64 = 15;

/// A server with its directory.
pub(super) struct Candidate<'s> {
    pub(super) server: &'s Server,
    folder: PathBuf,
    retention_days: i64,
}

/// A [`Candidate`] between its start and its stop.
pub(super) struct RunningSystem {
    pub(super) kind: System,
    pub(super) receiver: Receiver,
}

impl<'s> Candidate<'s> {
    pub(super) fn new(server: &'s Server, age: Millis, work: &Path) -> anyhow::Result<Self> {
        Ok(Self {
            server,
            folder: tempfile::tempdir_in(work)?.keep(),
            retention_days: MIN_RETENTION_DAYS.max(age.as_millis() / DAY.as_millis() + 2),
        })
    }

    /// Returns the data directory of the stopped server.
    pub(super) fn data(&self) -> anyhow::Result<PathBuf> {
        Ok(match self.server {
            Server::Single(installed) => installed.prepare(&self.folder, NO_TARGETS)?.join("data"),
            Server::Cluster(_) => self.folder.join("cluster/data"),
        })
    }

    /// Creates the data directory of Prometheus from hard links to `blocks`.
    pub(super) async fn link_blocks(&self, blocks: &Path) -> anyhow::Result<()> {
        let data = self.data()?;
        run(command("cp").arg("-al").arg(blocks).arg(data))
            .await
            .map(drop)
    }

    /// Starts the server without targets and rules, and waits until it is ready.
    pub(super) async fn start(&self) -> anyhow::Result<RunningSystem> {
        let kind = self.server.system();
        let retention = kind.retention_flag(self.retention_days);
        // With a long retention, Prometheus would compact the generated blocks while it is measured.
        let block_length = format!(
            "--storage.tsdb.max-block-duration={}",
            format_duration(block::LENGTH)
        );
        let mut flags = match kind {
            System::Pleiades => vec!["--web.enable-lifecycle"],
            System::Prometheus => vec!["--web.enable-lifecycle", &block_length],
            System::VictoriaMetrics => vec!["-search.latencyOffset=1s"],
        };
        flags.extend(kind.raised_limits());
        let receiver = match self.server {
            Server::Single(installed) => {
                flags.push(&retention);
                Receiver::start_with(installed, &self.folder, NO_TARGETS, &flags).await?
            }
            Server::Cluster(installed) => {
                flags.push("--web.enable-admin-api");
                let mut flags =
                    Vec::from_iter(flags.iter().map(|flag| format!("--querier-arg={flag}")));
                flags.push(format!("--ingester-arg={retention}"));
                let flags = Vec::from_iter(flags.iter().map(String::as_str));
                Receiver::start_local(installed, &self.folder, NO_TARGETS, &flags).await?
            }
        };
        Ok(RunningSystem { kind, receiver })
    }
}

impl RunningSystem {
    pub(super) fn has_ruler(&self) -> bool {
        self.kind != System::VictoriaMetrics
    }

    /// Replaces the configuration by `text`.
    pub(super) async fn reload(&self, text: &str) -> anyhow::Result<()> {
        let file = self.receiver.data.with_file_name("prometheus.yml");
        let new = file.with_extension("new");
        fs::write(&new, text)?;
        fs::rename(new, file)?;
        self.receiver.client.post("/-/reload").await.map(drop)
    }

    /// Returns the sum of all series of the metric `name` on the system's own pages, which must have one.
    pub(super) async fn metric_sum(&self, name: &str) -> anyhow::Result<f64> {
        let clients = match self.receiver.processes.cluster() {
            Some(cluster) => cluster.members()?.iter().map(Member::api).collect(),
            None => vec![self.receiver.client.clone()],
        };
        let mut sums: Vec<f64> = Vec::new();
        for client in clients {
            sums.extend(client.find_metric_sum(name).await?);
        }
        ensure!(!sums.is_empty(), "no process has the metric {name}");
        Ok(sums.iter().sum())
    }

    pub(super) fn peak_mebibytes(&self) -> anyhow::Result<f64> {
        self.receiver
            .total(|usage| usage.peak_rss_bytes as f64 / f64::from(1 << 20))
    }

    /// Stops the system, and returns its CPU time including that of the shutdown. No other child process may end meanwhile.
    pub(super) async fn stop(self) -> anyhow::Result<f64> {
        let before = cpu_seconds_of_ended_children()?;
        self.receiver.stop().await?;
        Ok(cpu_seconds_of_ended_children()? - before)
    }
}
