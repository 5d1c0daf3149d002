//! A cluster of real processes, which `pleiades local` starts and controls.
use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};

use super::relay::Relays;
use crate::{
    api,
    compare::{Client, Query},
    local::{self, Member},
    process::Process,
};

/// How long a querier may take to answer.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The interval at which a condition is checked.
const POLL: Duration = Duration::from_millis(100);
/// The number of members of each role at the start. Two queriers and rulers, so that one of them can always be restarted.
const ROLES: [(&str, usize); 4] = [
    ("discoverer", 3),
    ("ingester", INGESTERS),
    ("querier", 2),
    ("ruler", 2),
];
/// The number of ingesters at the start.
pub(super) const INGESTERS: usize = 3;

/// A running cluster.
#[derive(Debug)]
pub(super) struct LocalCluster {
    supervisor: Process,
    /// The binary that members are started from.
    program: PathBuf,
    data: PathBuf,
    queriers: Vec<Client>,
    pub(super) relays: Relays,
}

impl LocalCluster {
    /// Starts a cluster from a copy of `binary`. Its data and logs are in `dir`.
    pub(super) async fn start(binary: &Path, config: &Path, dir: &Path) -> anyhow::Result<Self> {
        let (program, data) = (dir.join("pleiades"), dir.join("data"));
        install(binary, &program)?;
        fs::create_dir(&data).with_context(|| format!("create {}", data.display()))?;
        let mut members = new_members()?;
        let relays = Relays::start(&mut members).await?;
        fs::write(
            data.join("cluster.json"),
            serde_json::to_string_pretty(&members)?,
        )?;
        let queriers: Vec<SocketAddr> = members
            .iter()
            .filter(|member| member.role == "querier")
            .map(|member| member.http)
            .collect();
        let counts = ROLES.map(|(role, count)| format!("--{role}s={count}"));
        let mut flags = vec!["--replication-factor=2"];
        flags.extend(counts.iter().map(String::as_str));
        let supervisor = local::up(&program, &data, config, queriers[0], &flags).await?;
        Ok(Self {
            supervisor,
            program,
            data,
            queriers: queriers
                .into_iter()
                .map(api::client)
                .collect::<Result<_, _>>()?,
            relays,
        })
    }

    /// Returns all members.
    pub(super) fn members(&self) -> anyhow::Result<Vec<Member>> {
        local::members(&self.data)
    }

    /// Returns the ingesters.
    pub(super) fn ingesters(&self) -> anyhow::Result<Vec<Member>> {
        let mut members = self.members()?;
        members.retain(|member| member.role == "ingester");
        Ok(members)
    }

    /// Returns the data directory of the member `id`.
    pub(super) fn data_dir(&self, id: &str) -> PathBuf {
        self.data.join(id)
    }

    /// Runs `pleiades local` with `args`.
    pub(super) async fn control(&self, args: &[&str]) -> anyhow::Result<()> {
        local::control(&self.program, &self.data, args).await
    }

    /// Starts the member `id` and waits until it is ready.
    pub(super) async fn start_member(&self, id: &str, limit: Duration) -> anyhow::Result<()> {
        self.control(&["start", id]).await?;
        self.wait_until_ready(id, limit).await
    }

    /// Waits until the member `id`, which was started, is ready.
    pub(super) async fn wait_until_ready(&self, id: &str, limit: Duration) -> anyhow::Result<()> {
        let started = Instant::now();
        loop {
            let members = self.members()?;
            let member = members.iter().find(|member| member.id == id);
            let state = &member.with_context(|| format!("there is no {id}"))?.state;
            match state.as_str() {
                "running" => return Ok(()),
                "down" => bail!("{id} ended after its start"),
                _ if started.elapsed() > limit => bail!("{id} was not ready after {limit:?}"),
                _ => sleep(POLL).await,
            }
        }
    }

    /// Undoes what an interrupted fault has left: connects, resumes and starts all members.
    pub(super) async fn recover(&self, limit: Duration) -> anyhow::Result<()> {
        self.relays.reconnect();
        for member in self.members()? {
            match member.state.as_str() {
                "paused" => self.control(&["resume", &member.id]).await?,
                "down" => self.start_member(&member.id, limit).await?,
                _ => {}
            }
        }
        Ok(())
    }

    /// Replaces the binary that members are started from.
    pub(super) fn replace_program(&self, binary: &Path) -> anyhow::Result<()> {
        install(binary, &self.program)
    }

    /// Returns the successful answer of the first querier that can be reached.
    pub(super) async fn query(&self, query: &Query) -> anyhow::Result<Value> {
        let path = query.path_and_query();
        let ask = async |client: &Client| client.get(&path).await;
        let answer = self.first_querier(ask).await?;
        ensure!(answer["status"] == "success", "{}", answer["error"]);
        Ok(answer)
    }

    /// Sends a remote write request to the first querier that accepts it.
    pub(super) async fn write(&self, request: &Bytes) -> anyhow::Result<()> {
        let write = async |client: &Client| client.write("/api/v1/write", request.clone()).await;
        self.first_querier(write).await
    }

    async fn first_querier<T>(
        &self,
        call: impl AsyncFn(&Client) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let mut last = None;
        for client in &self.queriers {
            match timeout(TIMEOUT, call(client)).await {
                Ok(Ok(answer)) => return Ok(answer),
                Ok(Err(error)) => last = Some(error),
                Err(_) => bail!("there was no answer after {TIMEOUT:?}"),
            }
        }
        Err(last.context("there is no querier")?)
    }

    /// Stops all members.
    pub(super) async fn stop(self) -> anyhow::Result<()> {
        self.supervisor.stop().await.context("stop the cluster")
    }
}

/// Replaces `program` by a copy of `binary`. Running processes keep the old one.
fn install(binary: &Path, program: &Path) -> anyhow::Result<()> {
    let new = program.with_extension("new");
    fs::copy(binary, &new).with_context(|| format!("copy {}", binary.display()))?;
    fs::rename(&new, program).with_context(|| format!("replace {}", program.display()))
}

/// Returns all members at the start, with free addresses.
fn new_members() -> anyhow::Result<Vec<Member>> {
    // The listeners stay open until all ports are chosen, so that none is chosen twice.
    let mut listeners = Vec::new();
    let mut free_address = || -> anyhow::Result<SocketAddr> {
        let listener = runtime::free_listener()?;
        let address = listener.local_addr()?;
        listeners.push(listener);
        Ok(address)
    };
    let mut members = Vec::new();
    for (role, count) in ROLES {
        for number in 0..count {
            members.push(Member {
                role: role.to_owned(),
                id: format!("{role}-{number}"),
                pid: 0,
                http: free_address()?,
                grpc: free_address()?,
                advertise: None,
                state: "down".to_owned(),
            });
        }
    }
    Ok(members)
}
