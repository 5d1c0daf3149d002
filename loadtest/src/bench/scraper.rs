//! A system that scrapes the fleet.
use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context as _;
use harness::{Api, Process, Wait, equal};
use model::{Millis, format_duration};
use tokio::time::Instant;

use super::system::Installation;
use crate::{
    now,
    usage::{Usage, disk_bytes},
};

/// How long a system may take to return the expected result.
const TIMEOUT: Duration = Duration::from_secs(300);

/// A running system.
#[derive(Debug)]
pub(super) struct Scraper {
    installed: Installation,
    folder: PathBuf,
    process: Process,
    client: Api,
}

impl Scraper {
    /// Starts a system without data in a subdirectory of `work`. It scrapes the targets in the files `targets`.
    pub(super) fn start(
        installed: &Installation,
        work: &Path,
        targets: &[&Path],
        interval: Millis,
    ) -> anyhow::Result<Self> {
        let folder = installed.prepare(work, &scrape_config(targets, interval))?;
        Self::launch(installed.clone(), folder)
    }

    pub(super) fn launch(installed: Installation, folder: PathBuf) -> anyhow::Result<Self> {
        let (process, client) = installed.command(&folder).spawn()?;
        Ok(Self {
            installed,
            folder,
            process,
            client: client.with_timeout(TIMEOUT),
        })
    }

    /// Waits until the query `text` returns `expected` at `at`, which is the current time by default. Returns how long
    /// this took.
    pub(super) async fn wait_for_value(
        &mut self,
        text: &str,
        at: Option<f64>,
        expected: f64,
    ) -> anyhow::Result<Duration> {
        let started = Instant::now();
        let is_expected = async || {
            let at = at.unwrap_or_else(|| now().as_seconds());
            equal(self.client.find_value(text, at).await?, Some(expected))
        };
        let condition = format!("{text} returns {expected}");
        self.process
            .wait_until(Wait::at_most(TIMEOUT), &condition, is_expected)
            .await?;
        Ok(started.elapsed())
    }

    /// Evaluates the query `text` at `at`, which returns at most one series.
    pub(super) async fn query(&self, text: &str, at: f64) -> anyhow::Result<Option<f64>> {
        self.client.find_value(text, at).await
    }

    /// Returns the resource usage since the last start.
    pub(super) fn usage(&mut self) -> anyhow::Result<Usage> {
        self.process.check_running()?;
        Usage::of(self.process.pid())
    }

    /// Kills the system and starts it again with its data.
    pub(super) async fn kill_and_restart(self) -> anyhow::Result<Self> {
        self.process.kill().await?;
        Self::launch(self.installed, self.folder)
    }

    /// Stops the system and returns the size of its data in bytes.
    pub(super) async fn stop(self) -> anyhow::Result<u64> {
        self.process.stop().await?;
        let data = self.folder.join("data");
        disk_bytes(&data).with_context(|| format!("measure {}", data.display()))
    }
}

/// Returns a configuration that scrapes the targets in the files `targets`.
pub(super) fn scrape_config(targets: &[&Path], interval: Millis) -> String {
    let interval = format_duration(interval);
    let targets: Vec<_> = targets
        .iter()
        .map(|file| file.display().to_string())
        .collect();
    format!(
        "global:\n  scrape_interval: {interval}\n  scrape_timeout: {interval}\nscrape_configs:\n- job_name: fleet\n  \
             file_sd_configs:\n  - files: [{}]\n",
        targets.join(", ")
    )
}
