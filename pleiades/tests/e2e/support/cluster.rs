//! A local cluster, controlled through `pleiades local` and `pleiades ring`.
use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use cluster::Discoverers;
use proto::v1;
use runtime::ClusterTlsArgs;
use rustix::process::Signal;
use serde::Deserialize;
use tokio::{process::Command, task::JoinSet};
use tonic::Streaming;

use super::{Api, BINARY, Process, clean, equal, free_address, pleiades, process};

/// An entry of `cluster.json`.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Member {
    pub(crate) role: String,
    pub(crate) id: String,
    pub(crate) pid: u32,
    pub(crate) http: String,
    pub(crate) grpc: String,
    pub(crate) state: String,
}

impl Member {
    /// Returns true if the process of this member is running.
    pub(crate) fn is_running(&self) -> bool {
        let command = fs::read(format!("/proc/{}/cmdline", self.pid)).unwrap_or_default();
        let flag = format!("--id={}", self.id);
        command
            .split(|byte| *byte == 0)
            .any(|arg| arg == flag.as_bytes())
    }
}

/// The output of `pleiades ring --json`.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Ring {
    pub(crate) epoch: u64,
    pub(crate) leader: String,
    pub(crate) members: Vec<RingMember>,
    /// With `--shards`: the owners of each shard, sorted by rank.
    #[serde(default)]
    pub(crate) shards: Vec<Vec<u32>>,
}

/// A member in the output of `pleiades ring`.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct RingMember {
    pub(crate) id: String,
    pub(crate) role: String,
    pub(crate) state: String,
}

impl Ring {
    /// Returns the states of the ingesters, ordered by ID.
    pub(crate) fn ingesters(&self) -> Vec<&str> {
        let mut ingesters: Vec<_> = self
            .members
            .iter()
            .filter(|m| m.role == "ingester")
            .collect();
        ingesters.sort_by_key(|member| &member.id);
        ingesters.into_iter().map(|m| m.state.as_str()).collect()
    }
}

/// The streams of cluster states of several discoverers.
pub(crate) struct LeaderWatch(Vec<(String, Streaming<v1::ClusterState>)>);

impl LeaderWatch {
    /// Waits until one of the discoverers reports itself as the leader, and returns its ID.
    pub(crate) async fn elected(self) -> String {
        let mut claims = JoinSet::new();
        for (id, mut states) in self.0 {
            claims.spawn(async move {
                loop {
                    let state = states
                        .message()
                        .await
                        .expect("a running discoverer sends its state");
                    if state
                        .expect("the stream of a running discoverer does not end")
                        .leader
                        == id
                    {
                        return id;
                    }
                }
            });
        }
        let first = claims
            .join_next()
            .await
            .expect("at least one discoverer is running");
        first.expect("no watching task panics")
    }
}

/// A local cluster. All of its processes are killed on drop.
pub(crate) struct Cluster {
    dir: PathBuf,
    supervisor: Process,
    web: String,
}

impl Cluster {
    /// Starts a cluster with the default numbers of members and the configuration `config` in `dir`.
    pub(crate) async fn with_config(dir: &Path, config: &str) -> Self {
        fs::write(dir.join("prometheus.yml"), config).expect("the directory is writable");
        Self::up(dir, &[]).await
    }

    /// Starts a cluster with the default numbers of members in `dir`, which contains a `prometheus.yml`.
    pub(crate) async fn up(dir: &Path, more: &[&str]) -> Self {
        Self::within(clean(Command::new(BINARY)), dir, more).await
    }

    /// Like [`Self::up`], through `command`.
    pub(crate) async fn within(command: Command, dir: &Path, more: &[&str]) -> Self {
        let web = free_address();
        let config = format!("--config.file={}", dir.join("prometheus.yml").display());
        let data = format!("--data-dir={}", data(dir).display());
        let listen = format!("--web.listen-address={web}");
        let mut args = vec!["local", "up", &config, &data, &listen];
        args.extend(more);
        let mut cluster = Self {
            dir: dir.to_owned(),
            supervisor: Process::within(command, &args),
            web,
        };
        cluster
            .supervisor
            .prints("ready", Duration::from_secs(60))
            .await;
        cluster
    }

    /// Returns the API of the querier.
    pub(crate) fn api(&self) -> Api {
        Api::new(&self.web)
    }

    /// Reads `cluster.json`.
    pub(crate) fn members(&self) -> Vec<Member> {
        let text = fs::read_to_string(data(&self.dir).join("cluster.json"));
        text.ok()
            .and_then(|text| serde_json::from_str(&text).ok())
            .unwrap_or_default()
    }

    /// Returns the member `id`.
    pub(crate) fn member(&self, id: &str) -> Member {
        let found = self.members().into_iter().find(|member| member.id == id);
        found.unwrap_or_else(|| panic!("there is no {id}"))
    }

    /// Returns the data directory of the member `id`.
    pub(crate) fn data(&self, id: &str) -> PathBuf {
        data(&self.dir).join(id)
    }

    /// Runs `pleiades local` with `args`. Returns its standard output, or standard error if it fails.
    pub(crate) async fn local(&self, args: &[&str]) -> Result<String, String> {
        let data = format!("--data-dir={}", data(&self.dir).display());
        let mut all = vec!["local"];
        all.extend(args);
        all.push(&data);
        let output = pleiades(&all).await;
        let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).trim().to_owned();
        if output.status.success() {
            Ok(text(output.stdout))
        } else {
            Err(text(output.stderr))
        }
    }

    /// Returns the flags with the certificate of `role`.
    pub(crate) fn tls(&self, role: &str) -> ClusterTlsArgs {
        let file = |name| Some(data(&self.dir).join("tls").join(role).join(name));
        ClusterTlsArgs {
            tls_cert_file: file("tls.crt"),
            tls_key_file: file("tls.key"),
            tls_ca_file: file("ca.crt"),
            insecure: false,
        }
    }

    /// Kills the process of `id` directly, not through the control socket.
    pub(crate) fn kill_process(&self, id: &str) {
        process::signal(self.member(id).pid, Signal::KILL);
    }

    /// Watches the cluster state on all discoverers except `excluded`.
    pub(crate) async fn watch_leader(&self, excluded: &str) -> LeaderWatch {
        let mut states = Vec::new();
        for member in self.members() {
            if member.role != "discoverer" || member.id == excluded {
                continue;
            }
            let channels = self.tls("querier").components([]).unwrap().channels;
            let mut client = Discoverers::new([], channels).client(&member.grpc).unwrap();
            let request = v1::WatchRequest::default();
            let mut stream = client.watch(request).await.unwrap().into_inner();
            // The first message is the current state.
            stream.message().await.unwrap();
            states.push((member.id, stream));
        }
        LeaderWatch(states)
    }

    /// Runs `pleiades ring --json` with additional flags.
    pub(crate) async fn ring(&self, more: &[&str]) -> Result<Ring, String> {
        let data = format!("--data-dir={}", data(&self.dir).display());
        let mut args = vec!["ring", "--json", &data];
        args.extend(more);
        let output = pleiades(&args).await;
        if output.status.success() {
            serde_json::from_slice(&output.stdout).map_err(|error| error.to_string())
        } else {
            Err(String::from_utf8_lossy(&output.stderr).into_owned())
        }
    }

    /// Returns the sum of the targets that the running ingesters scrape.
    pub(crate) async fn n_copies(&self) -> Result<u64, String> {
        self.sum("pleiades_ingester_targets").await
    }

    /// Succeeds if every running ingester has all samples of its shards.
    pub(crate) async fn is_repaired(&self) -> Result<(), String> {
        equal(self.sum("pleiades_ingester_lacking_shards").await?, 0)
    }

    /// Returns the sum of a metric over the running ingesters.
    async fn sum(&self, metric: &str) -> Result<u64, String> {
        let mut sum = 0;
        for member in self.members() {
            if member.role != "ingester" || !member.is_running() {
                continue;
            }
            sum += self.metric(&member.id, metric).await?;
        }
        Ok(sum)
    }

    /// Returns the value of a metric without labels of the member `id`.
    pub(crate) async fn metric(&self, id: &str, metric: &str) -> Result<u64, String> {
        Api::new(&self.member(id).http).metric(metric).await
    }

    /// Returns the IDs of all processes, including the supervisor.
    pub(crate) fn pids(&self) -> Vec<u32> {
        let members = self.members();
        let pids = members.iter().map(|member| member.pid);
        pids.chain([self.supervisor.pid()]).collect()
    }

    /// Kills all processes, including the supervisor.
    pub(crate) fn kill(&self) {
        self.supervisor.signal(Signal::KILL);
        for member in self.members().iter().filter(|member| member.is_running()) {
            process::signal(member.pid, Signal::KILL);
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            self.show_logs();
        }
    }
}

impl Cluster {
    /// Prints the last lines of all logs, to explain the failure of a test.
    fn show_logs(&self) {
        use std::io::Write as _;
        for member in self.members() {
            let log = data(&self.dir).join(format!("{}.log", member.id));
            let log = fs::read_to_string(log).unwrap_or_default();
            let lines: Vec<&str> = log.lines().collect();
            let last = lines[lines.len().saturating_sub(15)..].join("\n");
            let _ = writeln!(
                std::io::stderr(),
                "--- {} ({})\n{last}",
                member.id,
                member.state
            );
        }
    }
}

fn data(dir: &Path) -> PathBuf {
    dir.join("data")
}
