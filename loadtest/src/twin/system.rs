//! One running system: Prometheus, `pleiades all`, or a cluster.
use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use harness::{Api, Cluster, Member, ServerCommand, Wait};
use serde_json::Value;
use tokio::process::Command;

use crate::processes::Processes;

/// What kind of process a system is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Prometheus,
    All,
    Cluster,
}

/// A running system.
pub(super) struct System {
    kind: Kind,
    dir: PathBuf,
    processes: Processes,
    /// The clients of its API, of which any one may be down.
    clients: Vec<Api>,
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
        let command = Command::new(binary);
        let (processes, clients) = if kind == Kind::Cluster {
            let flags = [
                "--discoverers=3",
                "--queriers=2",
                "--rulers=2",
                "--querier-arg=--web.enable-lifecycle",
            ];
            let cluster = Cluster::start(command, &dir, &flags).await?;
            let queriers = cluster.members_of("querier")?;
            let clients = queriers.iter().map(Member::api).collect();
            (Processes::Cluster(Box::new(cluster)), clients)
        } else {
            let server = if kind == Kind::All {
                ServerCommand::pleiades(command, &config, &data)
            } else {
                ServerCommand::prometheus(command, &config, &data)
            };
            let (process, api) = server.flags(["--web.enable-lifecycle"]).start().await?;
            (Processes::Single(process), vec![api])
        };
        Ok(Self {
            kind,
            dir,
            processes,
            clients,
        })
    }

    /// Returns the successful answer at `path` of the first API that has one without warnings.
    pub(super) async fn get(&self, path: &str) -> anyhow::Result<Value> {
        self.first_success(async |api| api.data(path).await).await
    }

    async fn first_success<T>(
        &self,
        call: impl AsyncFn(&Api) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let mut last = None;
        for client in &self.clients {
            match call(client).await {
                Ok(answer) => return Ok(answer),
                Err(error) => last = Some(error),
            }
        }
        Err(last.context("there is no API")?)
    }

    /// Waits until the answer at `path` `is_expected`.
    pub(super) async fn wait_for(
        &self,
        path: &str,
        is_expected: fn(&Value) -> bool,
    ) -> anyhow::Result<()> {
        let check = async || {
            let answer = self.get(path).await?;
            ensure!(is_expected(&answer), "the answer is {answer}");
            Ok(())
        };
        let condition = format!("{:?} answers {path} as expected", self.kind);
        Wait::default().until(&condition, check).await
    }

    /// Replaces the files and reloads them. A cluster may have to elect a leader first.
    pub(super) async fn reload(&self, configuration: &str, rules: &str) -> anyhow::Result<()> {
        for (name, text) in [("prometheus.yml", configuration), ("rules.yml", rules)] {
            fs::write(self.dir.join("new"), text)?;
            fs::rename(self.dir.join("new"), self.dir.join(name))?;
        }
        let post = async |api: &Api| api.post("/-/reload").await.map(drop);
        let reload = async || self.first_success(post).await;
        Wait::default().until("the reload succeeds", reload).await
    }

    /// Leaves the file `name` empty until `end`, as a program does that writes it slowly.
    pub(super) async fn rewrite(
        &self,
        name: &str,
        end: impl Future<Output = ()>,
    ) -> std::io::Result<()> {
        let path = self.dir.join(name);
        let text = fs::read(&path)?;
        fs::write(&path, "")?;
        end.await;
        fs::write(path, text)
    }

    /// Runs `pleiades local` with `command` for each of `members`.
    pub(super) async fn control(&self, command: &str, members: &[String]) -> anyhow::Result<()> {
        let cluster = self.processes.cluster().context("it is no cluster")?;
        for member in members {
            cluster.local(&[command, member]).await?;
        }
        Ok(())
    }

    pub(super) async fn stop(self) -> anyhow::Result<()> {
        match self.processes {
            Processes::Cluster(cluster) => cluster.stop().await,
            Processes::Single(process) => process.kill().await,
        }
    }
}
