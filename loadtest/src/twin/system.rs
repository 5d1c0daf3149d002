//! One running system: Prometheus, `pleiades all`, or a cluster.
use std::{
    fs,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    sync::atomic::{AtomicU8, Ordering},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use serde_json::Value;
use tokio::{
    process::Command,
    time::{Instant, sleep},
};

use crate::{api, compare::Client, local, process::Process};

/// The time after which a system must have done what is waited for.
const PATIENCE: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(100);

/// What kind of process a system is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Prometheus,
    All,
    Cluster,
}

/// A running system.
pub(super) struct System {
    pub(super) kind: Kind,
    binary: PathBuf,
    dir: PathBuf,
    process: Process,
    /// The clients of its API, of which any one may be down.
    clients: Vec<Client>,
}

impl System {
    /// Starts a system in the new directory `dir`.
    pub(super) async fn start(
        kind: Kind,
        binary: &Path,
        dir: PathBuf,
        configuration: &str,
        rules: &str,
    ) -> anyhow::Result<Self> {
        let (config, data) = (dir.join("prometheus.yml"), dir.join("data"));
        fs::create_dir(&dir)?;
        fs::write(&config, configuration)?;
        fs::write(dir.join("rules.yml"), rules)?;
        let web = runtime::free_listener_on(next_host())?.local_addr()?;
        let (process, addresses) = if kind == Kind::Cluster {
            let flags = [
                "--discoverers=3",
                "--queriers=2",
                "--rulers=2",
                "--querier-arg=--web.enable-lifecycle",
            ];
            let supervisor = local::up(binary, &data, &config, web, &flags).await?;
            let queriers = local::members(&data)?
                .into_iter()
                .filter(|m| m.role == "querier");
            (supervisor, queriers.map(|querier| querier.http).collect())
        } else {
            let mut command = Command::new(binary);
            command.args((kind == Kind::All).then_some("all"));
            command
                .arg("--config.file")
                .arg(config)
                .arg("--storage.tsdb.path")
                .arg(data);
            command.args([
                &format!("--web.listen-address={web}"),
                "--web.enable-lifecycle",
            ]);
            (Process::start(command, &dir.join("log"))?, vec![web])
        };
        Ok(Self {
            kind,
            binary: binary.to_owned(),
            dir,
            process,
            clients: addresses
                .into_iter()
                .map(api::client)
                .collect::<Result<_, _>>()?,
        })
    }

    /// Returns the successful answer at `path` of the first API that has one without warnings.
    pub(super) async fn get(&self, path: &str) -> anyhow::Result<Value> {
        let mut last = None;
        for client in &self.clients {
            last = Some(match client.get(path).await {
                Ok(mut answer) if answer["status"] == "success" && answer["warnings"].is_null() => {
                    return Ok(answer["data"].take());
                }
                Ok(answer) => anyhow::anyhow!("{answer}"),
                Err(error) => error,
            });
        }
        Err(last.context("there is no API")?)
    }

    /// Waits until the answer at `path` `is_expected`.
    pub(super) async fn wait_for(
        &self,
        path: &str,
        is_expected: fn(&Value) -> bool,
    ) -> anyhow::Result<()> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let answer = self.get(path).await;
            if answer.as_ref().is_ok_and(is_expected) {
                return Ok(());
            }
            ensure!(
                Instant::now() < deadline,
                "{} still answers {path} with {}",
                self.binary.display(),
                answer?
            );
            sleep(POLL).await;
        }
    }

    /// Replaces the files and reloads them. A cluster may have to elect a leader first.
    pub(super) async fn reload(&self, configuration: &str, rules: &str) -> anyhow::Result<()> {
        for (name, text) in [("prometheus.yml", configuration), ("rules.yml", rules)] {
            fs::write(self.dir.join("new"), text)?;
            fs::rename(self.dir.join("new"), self.dir.join(name))?;
        }
        let deadline = Instant::now() + PATIENCE;
        for client in self.clients.iter().cycle() {
            match client.post("/-/reload").await {
                Ok(_) => break,
                Err(error) if Instant::now() > deadline => return Err(error),
                Err(_) => sleep(POLL).await,
            }
        }
        Ok(())
    }

    /// Runs `pleiades local` with `command` for each of `members`.
    pub(super) async fn control(&self, command: &str, members: &[String]) -> anyhow::Result<()> {
        for member in members {
            local::control(&self.binary, &self.dir.join("data"), &[command, member]).await?;
        }
        Ok(())
    }

    pub(super) async fn stop(self) -> anyhow::Result<()> {
        match self.kind {
            Kind::Cluster => self.process.stop().await,
            Kind::Prometheus | Kind::All => self.process.kill().await,
        }
    }
}

/// Returns a loopback address for one system, so that no other one takes the ports of members that are starting or down.
pub(super) fn next_host() -> Ipv4Addr {
    static N_SYSTEMS: AtomicU8 = AtomicU8::new(0);
    let [.., process] = std::process::id().to_be_bytes();
    Ipv4Addr::new(127, process, N_SYSTEMS.fetch_add(1, Ordering::Relaxed), 2)
}
