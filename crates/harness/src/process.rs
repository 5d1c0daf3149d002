//! Child processes that do not outlive their owner.
use std::{
    ffi::OsStr,
    fs::{self, File},
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    process::{Child, Command},
    time::timeout,
};

use crate::{TIMEOUT, Wait};

/// The number of log lines that explain a failure.
const N_SHOWN_LINES: usize = 15;

/// Returns a command that has no standard input, is killed on drop, and inherits no `PLEIADES_` variables.
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.stdin(Stdio::null()).kill_on_drop(true);
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("PLEIADES_") {
            command.env_remove(name);
        }
    }
    command
}

/// Runs `command` to a successful end, and returns its trimmed standard output.
pub async fn run(command: &mut Command) -> anyhow::Result<String> {
    let output = command.output().await;
    let command = command.as_std();
    let output = output.with_context(|| format!("run {command:?}"))?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{command:?}: {}", error.trim());
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// A running process. It is killed on drop, and a panic shows the end of its log.
#[derive(Debug)]
pub struct Process {
    child: Child,
    pid: u32,
    log: PathBuf,
}

impl Process {
    /// Starts `command` with all its output in the file `log`.
    pub fn start(command: &mut Command, log: &Path) -> anyhow::Result<Self> {
        let file = File::create(log).with_context(|| format!("create {}", log.display()))?;
        let child = command
            .stdin(Stdio::null())
            .stdout(file.try_clone()?)
            .stderr(file)
            .kill_on_drop(true)
            .spawn()
            .with_context(|| format!("start {}", command.as_std().get_program().display()))?;
        let pid = child.id().context("the process ended at once")?;
        Ok(Self {
            child,
            pid,
            log: log.to_owned(),
        })
    }

    /// Returns the process ID.
    pub const fn pid(&self) -> u32 {
        self.pid
    }

    /// Returns the path of the file with the output.
    pub fn log(&self) -> &Path {
        &self.log
    }

    /// Fails with the end of the log if the process has ended.
    pub fn check_running(&mut self) -> anyhow::Result<()> {
        match self.child.try_wait()? {
            Some(status) => bail!("the process ended with {status}\n{}", tail(&self.log)),
            None => Ok(()),
        }
    }

    /// Like [`Wait::until`], but fails at once if the process ends.
    pub async fn wait_until<T>(
        &mut self,
        wait: Wait,
        condition: &str,
        check: impl AsyncFnMut() -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        tokio::select! {
            result = wait.until(condition, check) => result,
            status = self.child.wait() => {
                bail!("the process ended with {} before {condition}\n{}", status?, tail(&self.log))
            }
        }
    }

    /// Waits until the process prints a line that begins with `prefix`, and returns the rest of that line.
    pub async fn wait_for_line(&mut self, prefix: &str) -> anyhow::Result<String> {
        self.wait_for_line_within(TIMEOUT, prefix).await
    }

    pub(crate) async fn wait_for_line_within(
        &mut self,
        limit: Duration,
        prefix: &str,
    ) -> anyhow::Result<String> {
        let log = self.log.clone();
        let find = async || {
            let text = fs::read_to_string(&log)?;
            let mut lines = text.split_inclusive('\n');
            let rest = lines.find_map(|line| line.strip_prefix(prefix)?.strip_suffix('\n'));
            rest.map(str::to_owned).with_context(|| tail(&log))
        };
        let condition = format!("{prefix:?} is printed");
        self.wait_until(Wait::at_most(limit), &condition, find)
            .await
    }

    /// Sends `signal`, unless the process has ended.
    pub fn signal(&self, signal: Signal) {
        if let Some(pid) = self.child.id() {
            send(pid, signal);
        }
    }

    /// Waits until the process exits, which it must do successfully.
    pub async fn ended(mut self) -> anyhow::Result<()> {
        let Ok(status) = timeout(TIMEOUT, self.child.wait()).await else {
            bail!(
                "the process still runs after {TIMEOUT:?}\n{}",
                tail(&self.log)
            );
        };
        if status?.success() {
            Ok(())
        } else {
            self.check_running()
        }
    }

    /// Sends SIGTERM, and waits for a successful exit.
    pub async fn stop(self) -> anyhow::Result<()> {
        self.signal(Signal::TERM);
        self.ended().await
    }

    /// Sends SIGKILL, and waits until the process has released its files. Fails if it had ended before.
    pub async fn kill(mut self) -> anyhow::Result<()> {
        self.check_running()?;
        self.child.kill().await.context("kill the process")
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        show_if_panicking(&self.log);
    }
}

/// Sends `signal` to the process `pid`, if it exists.
pub(crate) fn send(pid: u32, signal: Signal) {
    if let Some(pid) = i32::try_from(pid).ok().and_then(Pid::from_raw) {
        let _ = kill_process(pid, signal);
    }
}

#[expect(
    clippy::print_stderr,
    reason = "the test runner shows this output with the failed test"
)]
pub(crate) fn show_if_panicking(log: &Path) {
    if std::thread::panicking() {
        eprintln!("{}", tail(log));
    }
}

/// Returns the name and the last lines of `log`.
pub(crate) fn tail(log: &Path) -> String {
    let text = fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    let last = &lines[lines.len().saturating_sub(N_SHOWN_LINES)..];
    format!("--- {}\n{}", log.display(), last.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_early_exit_is_reported_with_the_log() {
        let log = tempfile::NamedTempFile::new().unwrap();
        let script = ["-c", "echo no space >&2; exit 3"];
        let mut process = Process::start(command("sh").args(script), log.path()).unwrap();
        let waited = process.wait_for_line("ready").await.unwrap_err();
        for error in [waited, process.stop().await.unwrap_err()] {
            let text = error.to_string();
            assert!(text.contains("exit status: 3"), "{text}");
            assert!(text.ends_with("no space"), "{text}");
        }
    }
}
