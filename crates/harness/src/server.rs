//! Starts monitoring systems that run as one process.
use std::{
    ffi::OsStr,
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    sync::atomic::{AtomicU16, Ordering},
    time::Duration,
};

use tokio::process::Command;

use crate::{Api, Process, TIMEOUT, Wait};

/// The command line of a server. Its log is written beside its configuration file, with the extension `log`.
#[derive(Debug)]
#[must_use]
pub struct ServerCommand {
    command: Command,
    log: PathBuf,
    address: SocketAddr,
    address_flag: &'static str,
    ready_path: &'static str,
}

impl ServerCommand {
    /// Runs `pleiades all`. `command` runs the binary, directly or through another program.
    pub fn pleiades(mut command: Command, config: &Path, data: &Path) -> Self {
        command.arg("all");
        Self::prometheus(command, config, data)
    }

    /// Runs Prometheus with the configuration file `config` and the data directory `data`.
    pub fn prometheus(mut command: Command, config: &Path, data: &Path) -> Self {
        command.arg("--config.file").arg(config);
        command.arg("--storage.tsdb.path").arg(data);
        Self {
            command,
            log: config.with_extension("log"),
            address: free_address(),
            address_flag: "--web.listen-address",
            ready_path: "/-/ready",
        }
    }

    /// Runs the single-node version of VictoriaMetrics.
    pub fn victoria_metrics(mut command: Command, config: &Path, data: &Path) -> Self {
        command.arg(format!("-promscrape.config={}", config.display()));
        command.arg(format!("-storageDataPath={}", data.display()));
        Self {
            command,
            log: config.with_extension("log"),
            address: free_address(),
            address_flag: "-httpListenAddr",
            ready_path: "/health",
        }
    }

    /// Listens on `address` in place of a free one.
    pub fn listen_on(self, address: SocketAddr) -> Self {
        Self { address, ..self }
    }

    /// Appends `flags` to the command line.
    pub fn flags(mut self, flags: impl IntoIterator<Item: AsRef<OsStr>>) -> Self {
        self.command.args(flags);
        self
    }

    /// Returns the whole command, for a server that is expected to refuse its start.
    pub fn into_command(mut self) -> Command {
        self.command
            .arg(format!("{}={}", self.address_flag, self.address));
        self.command
    }

    /// Starts the server, and returns at once.
    pub fn spawn(self) -> anyhow::Result<(Process, Api)> {
        let api = Api::new(self.address);
        let log = self.log.clone();
        Ok((Process::start(&mut self.into_command(), &log)?, api))
    }

    /// Starts the server, and returns when it is ready.
    pub async fn start(self) -> anyhow::Result<(Process, Api)> {
        self.start_within(TIMEOUT).await
    }

    /// Like [`Self::start`], for a server that may need up to `limit`.
    pub async fn start_within(self, limit: Duration) -> anyhow::Result<(Process, Api)> {
        let path = self.ready_path;
        let (mut process, api) = self.spawn()?;
        // Benchmarks measure the time of a start.
        let wait = Wait::at_most(limit).every(Duration::from_millis(10));
        let is_ready = async || api.body(path).await;
        process.wait_until(wait, "it is ready", is_ready).await?;
        Ok((process, api))
    }
}

/// Returns a free address on a loopback host of its own, so that no other server takes the port of a process that is down.
///
/// # Panics
/// If no port can be bound.
pub fn free_address() -> SocketAddr {
    static NEXT: AtomicU16 = AtomicU16::new(1);
    let [high, low] = NEXT.fetch_add(1, Ordering::Relaxed).to_be_bytes();
    let process = 1 + (std::process::id() % 254) as u8;
    runtime::free_listener_on(Ipv4Addr::new(127, process, high, low))
        .and_then(|listener| listener.local_addr())
        .expect("loopback has a free port")
}
