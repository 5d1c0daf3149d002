//! One running system: Prometheus, `pleiades all`, or a cluster.
use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use harness::{Api, Cluster, Member, Series, ServerCommand, TIMEOUT, Wait};
use serde_json::Value;
use tokio::{process::Command, time::sleep};

use crate::processes::Processes;

/// What kind of process a system is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Prometheus,
    All,
    /// It has a spare member of each role.
    Cluster,
    /// It has three ingesters, and one member of each other role.
    SmallCluster,
}

impl Kind {
    /// Returns the flags for the numbers of members, if it is a cluster.
    const fn cluster_flags(self) -> Option<&'static [&'static str]> {
        match self {
            Self::Prometheus | Self::All => None,
            Self::Cluster => Some(&["--discoverers=3", "--queriers=2", "--rulers=2"]),
            Self::SmallCluster => Some(&["--discoverers=1", "--queriers=1", "--rulers=1"]),
        }
    }
}

/// How a process is restarted.
#[derive(Clone, Copy, Debug)]
pub(super) struct Restart {
    /// Whether it gets SIGTERM, or else SIGKILL.
    pub(super) is_graceful: bool,
    /// The time between its end and its start.
    pub(super) downtime: Duration,
}

/// A running system.
pub(super) struct System {
    kind: Kind,
    binary: PathBuf,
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
        fs::create_dir(&dir)?;
        fs::write(dir.join("prometheus.yml"), configuration)?;
        fs::write(dir.join("rules.yml"), rules)?;
        Self::launch(kind, binary.to_owned(), dir).await
    }

    /// Starts the processes with the files and data in `dir`.
    async fn launch(kind: Kind, binary: PathBuf, dir: PathBuf) -> anyhow::Result<Self> {
        let (config, data) = (dir.join("prometheus.yml"), dir.join("data"));
        let command = Command::new(&binary);
        let (processes, clients) = if let Some(sizes) = kind.cluster_flags() {
            let flags = [sizes, &["--querier-arg=--web.enable-lifecycle"]].concat();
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
            binary,
            dir,
            processes,
            clients,
        })
    }

    /// Restarts the only process, or the `member` of a cluster, and returns when that is ready.
    pub(super) async fn restart(
        mut self,
        member: Option<&str>,
        how: Restart,
    ) -> anyhow::Result<Self> {
        match self.processes {
            Processes::Several(_) => anyhow::bail!("the twin starts no system of several programs"),
            Processes::Cluster(cluster) => {
                let member = member.context("no member is named")?;
                let command = if how.is_graceful { "stop" } else { "kill" };
                cluster.local(&[command, member]).await?;
                sleep(how.downtime).await;
                cluster.start_member(member, TIMEOUT).await?;
                self.processes = Processes::Cluster(cluster);
                Ok(self)
            }
            Processes::Single(process) => {
                let log = process.log().to_owned();
                if how.is_graceful {
                    process.stop().await?;
                } else {
                    process.kill().await?;
                }
                // The next process begins its log anew.
                let ended = crate::now().as_millis();
                fs::rename(&log, log.with_extension(format!("{ended}.log")))?;
                sleep(how.downtime).await;
                Self::launch(self.kind, self.binary, self.dir).await
            }
        }
    }

    /// Returns the result of `expr` at the Unix time `time`, from the first API that has one without warnings.
    pub(super) async fn query(&self, expr: &str, time: f64) -> anyhow::Result<Vec<Series>> {
        self.first_success(async |api| api.query(expr, Some(time)).await)
            .await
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
            Processes::Single(process) => process.kill().await,
            others => others.stop().await,
        }
    }
}
