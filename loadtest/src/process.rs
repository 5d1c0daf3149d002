//! A child process, which is killed when this program ends.
use std::{
    fs::File,
    path::{Path, PathBuf},
    process::Stdio,
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};

use super::usage::{self, Usage};

/// How long a process may take to stop after SIGTERM.
const GRACE: Duration = Duration::from_secs(60);
/// The number of log lines in an error.
const SHOWN_LINES: usize = 5;

/// A running process, which is killed on drop.
#[derive(Debug)]
pub(super) struct Process {
    child: Child,
    pid: u32,
    log: PathBuf,
}

impl Process {
    /// Starts `command` with its output in the file `log`.
    pub(super) fn start(mut command: Command, log: &Path) -> anyhow::Result<Self> {
        let file =
            File::create(log).with_context(|| format!("create the log {}", log.display()))?;
        let program = command.as_std().get_program().display().to_string();
        let child = command
            .stdin(Stdio::null())
            .stdout(file.try_clone()?)
            .stderr(file)
            .kill_on_drop(true)
            .spawn()
            .with_context(|| format!("start {program}"))?;
        let pid = child.id().context("the process ended at once")?;
        Ok(Self {
            child,
            pid,
            log: log.to_owned(),
        })
    }

    pub(super) fn pid(&self) -> u32 {
        self.pid
    }

    /// Returns the resource usage so far.
    pub(super) fn usage(&self) -> anyhow::Result<Usage> {
        Usage::of(self.pid)
    }

    /// Resets the peak of the resident memory.
    pub(super) fn reset_peak(&self) -> anyhow::Result<()> {
        usage::reset_peak(self.pid)
    }

    /// Returns an error with the end of the log if the process has ended.
    pub(super) fn check_running(&mut self) -> anyhow::Result<()> {
        let Some(status) = self.child.try_wait()? else {
            return Ok(());
        };
        let log = std::fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        let last = &lines[lines.len().saturating_sub(SHOWN_LINES)..];
        bail!("the process ended with {status}: {}", last.join(" | "))
    }

    /// Waits until the process has printed `line`. Stops it if that takes longer than `limit`.
    pub(super) async fn wait_for(mut self, line: &str, limit: Duration) -> anyhow::Result<Self> {
        let started = Instant::now();
        while !std::fs::read_to_string(&self.log)?
            .lines()
            .any(|printed| printed == line)
        {
            self.check_running()?;
            if started.elapsed() > limit {
                self.stop().await?;
                bail!("the process did not print {line:?} within {limit:?}");
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        Ok(self)
    }

    /// Stops the process gracefully.
    pub(super) async fn stop(mut self) -> anyhow::Result<()> {
        let pid = i32::try_from(self.pid).ok().and_then(Pid::from_raw);
        kill_process(pid.context("process IDs are positive")?, Signal::TERM)?;
        match tokio::time::timeout(GRACE, self.child.wait()).await {
            Ok(status) => status.map(drop).context("wait for the process"),
            Err(_) => {
                self.child.kill().await?;
                bail!("the process did not stop within {GRACE:?} after SIGTERM")
            }
        }
    }

    /// Kills the process.
    pub(super) async fn kill(mut self) -> anyhow::Result<()> {
        self.child.kill().await.context("kill the process")
    }
}
