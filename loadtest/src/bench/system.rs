//! The systems to compare: finds their binaries and versions, and starts them.
use std::{
    env, fmt, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use anyhow::{Context as _, bail};
use harness::{ServerCommand, ShiftedClock};
use tokio::process::Command;

/// A monitoring system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum System {
    /// `pleiades all`.
    Pleiades,
    /// `prometheus` in the PATH.
    Prometheus,
    /// `victoria-metrics` in the PATH: the single-node version.
    #[value(name = "victoria-metrics")]
    VictoriaMetrics,
}

impl System {
    pub(super) fn retention_flag(self, days: i64) -> String {
        match self {
            Self::Pleiades | Self::Prometheus => format!("--storage.tsdb.retention.time={days}d"),
            Self::VictoriaMetrics => format!("-retentionPeriod={days}d"),
        }
    }

    /// Returns the flags with which a peer answers queries over all days. Pleiades has to answer them with its defaults.
    pub(super) fn raised_limits(self) -> &'static [&'static str] {
        match self {
            Self::Pleiades => &[],
            Self::Prometheus => &["--query.max-samples=2000000000", "--query.timeout=30m"],
            Self::VictoriaMetrics => &[
                "-search.maxSamplesPerQuery=100000000000",
                "-search.maxQueryDuration=30m",
            ],
        }
    }

    /// Returns the flag without which repeated queries are answered from a cache.
    pub(super) fn flag_against_cache(self) -> Option<&'static str> {
        match self {
            Self::Pleiades => Some("--query.cache-size=0B"),
            Self::Prometheus => None,
            Self::VictoriaMetrics => Some("-search.disableCache"),
        }
    }
}

impl fmt::Display for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Pleiades => "pleiades",
            Self::Prometheus => "prometheus",
            Self::VictoriaMetrics => "victoria-metrics",
        })
    }
}

/// A system that is installed on this machine.
#[derive(Clone, Debug)]
pub(super) struct Installation {
    pub(super) system: System,
    binary: PathBuf,
    /// The version that the binary or its package reports.
    pub(super) version: String,
    /// The clock of its processes, unless that is the real one.
    clock: Option<Arc<ShiftedClock>>,
}

impl Installation {
    /// Finds `system`. `pleiades` is the path of that binary, by default in the directory of this program.
    pub(super) async fn find(system: System, pleiades: Option<&Path>) -> anyhow::Result<Self> {
        let binary = match system {
            System::Pleiades => crate::pleiades_binary(pleiades)?,
            System::Prometheus | System::VictoriaMetrics => PathBuf::from(system.to_string()),
        };
        let flag = match system {
            System::VictoriaMetrics => "-version",
            System::Pleiades | System::Prometheus => "--version",
        };
        let output = match Command::new(&binary).arg(flag).output().await {
            Ok(output) => output,
            Err(e) if e.kind() == io::ErrorKind::NotFound => bail!(
                "{} is not installed: {}",
                binary.display(),
                match system {
                    System::Pleiades => "build it, or set --pleiades",
                    _ => "`make bench` installs it, or exclude it with --systems",
                }
            ),
            Err(e) => return Err(e).with_context(|| format!("run {}", binary.display())),
        };
        let text =
            String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        let version = match version(&text) {
            Some(version) => version.to_owned(),
            None => package_version(system)
                .await
                .unwrap_or("unknown".to_owned()),
        };
        Ok(Self {
            system,
            binary,
            version,
            clock: None,
        })
    }

    /// Returns the path of the binary.
    pub(super) fn binary(&self) -> &Path {
        &self.binary
    }

    /// Gives the processes that are started from now on another clock.
    pub(super) fn set_clock(&mut self, clock: ShiftedClock) {
        self.clock = Some(Arc::new(clock));
    }

    /// Returns a command that runs the binary without arguments.
    pub(super) fn program(&self) -> Command {
        match &self.clock {
            Some(clock) => clock.command(&self.binary),
            None => Command::new(&self.binary),
        }
    }

    /// Creates the directory of the system in `work` unless it exists, and writes the configuration `text`.
    pub(super) fn prepare(&self, work: &Path, text: &str) -> anyhow::Result<PathBuf> {
        let folder = work.join(self.system.to_string());
        std::fs::create_dir_all(&folder).with_context(|| format!("create {}", folder.display()))?;
        std::fs::write(folder.join("prometheus.yml"), text)?;
        Ok(folder)
    }

    /// Returns the command that runs the system with its default settings in a `folder` from [`Self::prepare`].
    pub(super) fn command(&self, folder: &Path) -> ServerCommand {
        let (config, data) = (folder.join("prometheus.yml"), folder.join("data"));
        let command = self.program();
        match self.system {
            System::Pleiades => ServerCommand::pleiades(command, &config, &data),
            System::Prometheus => ServerCommand::prometheus(command, &config, &data),
            // The default limit rejects queries for all series of large runs.
            System::VictoriaMetrics => ServerCommand::victoria_metrics(command, &config, &data)
                .flags(["-search.maxUniqueTimeseries=10000000"]),
        }
    }
}

/// Returns the version of the distribution's package, for binaries that do not report their version. Another binary may come first in the PATH.
async fn package_version(system: System) -> Option<String> {
    let path = env::var_os("PATH")?;
    let first = env::split_paths(&path).find(|folder| folder.join(system.to_string()).exists())?;
    (first.canonicalize().ok()? == Path::new("/usr/bin")).then_some(())?;

    let mut query = Command::new("dpkg-query");
    query.args(["-W", "-f=${Version}", &system.to_string()]);
    let output = query.output().await.ok()?;
    let version = String::from_utf8(output.stdout).ok()?;
    (!version.is_empty()).then_some(version)
}

/// Returns the version in texts such as "prometheus, version 2.42.0+ds" or "victoria-metrics-1.79.5".
fn version(text: &str) -> Option<&str> {
    let words = text.split(|c: char| c.is_whitespace() || c == '-' || c == ',');
    let mut words = words.map(|word| word.trim_start_matches('v'));
    words.find(|word| {
        let digits = word.bytes().take_while(u8::is_ascii_digit).count();
        digits > 0 && word[digits..].starts_with('.')
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_found_in_the_output_of_programs() {
        for (text, expected) in [
            ("pleiades 0.1.0\n", "0.1.0"),
            (
                "prometheus, version 2.42.0+ds (branch: debian/sid)",
                "2.42.0+ds",
            ),
            ("victoria-metrics-20220101-tags-v1.79.5", "1.79.5"),
        ] {
            assert_eq!(version(text), Some(expected));
        }
        assert_eq!(version("no number here"), None);
    }
}
