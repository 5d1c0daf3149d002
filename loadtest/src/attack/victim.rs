//! The limits and the configuration of the cluster that is attacked.
use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use harness::{Api, Cluster, Member, ShiftedClock};
use tokio::process::Command;

/// The memory limit of each process. Queries and scrapes may use all of it, so that only the limit of the process protects it.
pub(super) const MEMORY_LIMIT: u64 = 512 << 20;
/// The web configuration of the discoverers. The hash has bcrypt's default cost and belongs to no known password.
const WEB_CONFIG: &str =
    "basic_auth_users: {admin: $2y$10$.....................................................}";

/// What attacks know of a running cluster.
#[derive(Debug)]
pub(super) struct Victim {
    pub(super) members: Vec<Member>,
    pub(super) querier: SocketAddr,
    /// The directory of the configuration.
    pub(super) dir: PathBuf,
    /// The configuration without an attack, which ends with its scrape jobs.
    config: String,
    /// The clock of the ingester with the faults.
    pub(super) clock: ShiftedClock,
}

impl Victim {
    /// Starts a cluster in `dir` that scrapes the targets in the file `targets`.
    pub(super) async fn start(
        binary: &Path,
        targets: &Path,
        dir: &Path,
    ) -> anyhow::Result<(Cluster, Self)> {
        let config = format!(
            "global: {{scrape_interval: 5s, evaluation_interval: 1s}}\n\
             scrape_configs:\n\
             - {{job_name: fleet, file_sd_configs: [{{files: [{targets:?}]}}]}}\n"
        );
        fs::write(dir.join("prometheus.yml"), &config)?;
        fs::write(dir.join("web.yml"), WEB_CONFIG)?;
        let path = dir.display();
        let flags: &[&str] = &[
            &format!("--discoverer-arg=--web.config.file={path}/web.yml"),
            &format!("--discoverer-arg=--memory.limit={MEMORY_LIMIT}B"),
            &format!("--ingester-arg=--memory.limit={MEMORY_LIMIT}B"),
            &format!("--querier-arg=--memory.limit={MEMORY_LIMIT}B"),
            &format!("--ingester-arg=--scrape.max-total-memory={MEMORY_LIMIT}B"),
            &format!("--querier-arg=--query.max-total-memory={MEMORY_LIMIT}B"),
            // The dashboard repeats its queries, and would measure only the cache.
            "--querier-arg=--query.cache-size=0B",
            "--querier-arg=--web.enable-lifecycle",
            "--querier-arg=--web.enable-remote-write-receiver",
        ];
        let cluster = Cluster::start(Command::new(binary), dir, flags).await?;
        let victim = Self {
            members: cluster.members()?,
            querier: cluster.member("querier-0")?.http,
            dir: dir.to_owned(),
            config,
            clock: ShiftedClock::new(dir, 0).await?,
        };
        Ok((cluster, victim))
    }

    /// Returns a new client of the querier.
    pub(super) fn client(&self) -> Api {
        Api::new(self.querier)
    }

    pub(super) fn member(&self, id: &str) -> anyhow::Result<&Member> {
        let member = self.members.iter().find(|member| member.id == id);
        member.with_context(|| format!("there is no {id}"))
    }

    /// Runs `attack` while `text` is appended to the configuration.
    pub(super) async fn with_config<T>(
        &self,
        text: &str,
        attack: impl Future<Output = anyhow::Result<T>>,
    ) -> anyhow::Result<T> {
        let reload = async |text| {
            fs::write(self.dir.join("prometheus.yml"), self.config.clone() + text)?;
            self.client().post("/-/reload").await
        };
        reload(text).await?;
        let result = attack.await;
        reload("").await?;
        result
    }

    /// Returns how often the logs of all members contain `text`.
    pub(super) fn count_in_logs(&self, text: &str) -> anyhow::Result<usize> {
        let count = |member: &Member| {
            let path = self.dir.join(format!("data/{}.log", member.id));
            let log =
                fs::read_to_string(&path).with_context(|| format!("read {}", path.display()))?;
            Ok(log.matches(text).count())
        };
        self.members.iter().map(count).sum()
    }
}
