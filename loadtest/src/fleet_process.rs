//! Runs the fleet in its own process, so that its costs are not measured.
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context as _;
use harness::{Api, Process};
use tokio::process::Command;

/// A running `loadtest fleet`.
#[derive(Debug)]
pub(super) struct FleetProcess {
    process: Process,
    client: Api,
    /// The file with its targets, for `file_sd_configs`.
    pub(super) targets: PathBuf,
}

impl FleetProcess {
    /// Starts `loadtest fleet` with `flags`. Its files are in the directory `work`.
    pub(super) async fn start(flags: &[String], work: &Path) -> anyhow::Result<Self> {
        let (targets, log) = (work.join("targets.json"), work.join("fleet.log"));
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["fleet", "--listen=127.0.0.1:0", "--ports"]);
        command.arg(format!("--write-file-sd={}", targets.display()));
        command.args(flags);
        let mut process = Process::start(&mut command, &log).context("start the fleet")?;
        let address = process.wait_for_line("listening on ").await;
        let address = address.context("start the fleet")?.parse()?;
        Ok(Self {
            process,
            client: Api::new(address),
            targets,
        })
    }

    /// Returns the number of samples served so far.
    pub(super) async fn samples(&self) -> anyhow::Result<u64> {
        self.stat("samples").await
    }

    /// Returns the number of series of all targets.
    pub(super) async fn series(&self) -> anyhow::Result<u64> {
        self.stat("series").await
    }

    async fn stat(&self, name: &str) -> anyhow::Result<u64> {
        let stats = self.client.get("/stats").await?;
        let stat = stats[name].as_u64();
        stat.with_context(|| format!("the fleet reports no {name}"))
    }

    /// Returns the times between two scrapes of a target, for all targets since the last call.
    pub(super) async fn gaps(&self) -> anyhow::Result<Vec<Duration>> {
        let gaps = self.client.get("/gaps").await?;
        let micros = gaps["micros"].as_array();
        let micros = micros.context("the fleet reports no gaps")?.iter();
        let gaps = micros.map(|gap| gap.as_u64().map(Duration::from_micros));
        gaps.collect::<Option<_>>().context("a gap is not a number")
    }

    /// Returns the number of requests since the last call, and for each target how many of them repeated a slot of `interval`.
    pub(super) async fn repeats(
        &self,
        interval: Duration,
    ) -> anyhow::Result<(usize, BTreeMap<u64, usize>)> {
        let mut gaps = self.client.get("/gaps").await?;
        let mut column = |name| serde_json::from_value::<Vec<u64>>(gaps[name].take());
        let (targets, micros) = (column("targets")?, column("micros")?);
        let mut repeats = BTreeMap::new();
        for (target, gap) in targets.iter().zip(micros) {
            *repeats.entry(*target).or_default() +=
                usize::from(Duration::from_micros(gap) < interval / 2);
        }
        Ok((targets.len(), repeats))
    }

    /// Stops the fleet.
    pub(super) async fn stop(self) -> anyhow::Result<()> {
        self.process.stop().await.context("stop the fleet")
    }
}
