//! The cluster that is attacked: real processes, which `pleiades local` starts.
use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use anyhow::Context as _;

use crate::{
    api,
    compare::Client,
    local::{self, Member},
    process::Process,
};

/// The memory limit of each process. Queries and scrapes may use all of it, so that only the limit of the process protects it.
pub(super) const MEMORY_LIMIT: u64 = 512 << 20;
/// The web configuration of the discoverers. The hash has bcrypt's default cost and belongs to no known password.
const WEB_CONFIG: &str =
    "basic_auth_users: {admin: $2y$10$.....................................................}";

/// A running cluster.
#[derive(Debug)]
pub(super) struct Cluster {
    pub(super) members: Vec<Member>,
    pub(super) querier: SocketAddr,
    /// The directory of the configuration.
    pub(super) dir: PathBuf,
    /// The configuration without an attack, which ends with its scrape jobs.
    config: String,
}

impl Cluster {
    /// Starts a cluster in `dir` that scrapes the targets in the file `targets`. Also returns the process that supervises it.
    pub(super) async fn start(
        binary: &Path,
        targets: &Path,
        dir: &Path,
    ) -> anyhow::Result<(Process, Self)> {
        let config = format!(
            "global: {{scrape_interval: 5s, evaluation_interval: 1s}}\n\
             scrape_configs:\n\
             - {{job_name: fleet, file_sd_configs: [{{files: [{targets:?}]}}]}}\n"
        );
        fs::write(dir.join("prometheus.yml"), &config)?;
        fs::write(dir.join("web.yml"), WEB_CONFIG)?;
        let querier = runtime::free_listener()?.local_addr()?;
        let (data, path) = (dir.join("data"), dir.display());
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
        ];
        let supervisor =
            local::up(binary, &data, &dir.join("prometheus.yml"), querier, flags).await?;
        let members = local::members(&data)?;
        let cluster = Self {
            members,
            querier,
            dir: dir.to_owned(),
            config,
        };
        Ok((supervisor, cluster))
    }

    /// Returns a new client of the querier.
    pub(super) fn client(&self) -> anyhow::Result<Client> {
        api::client(self.querier)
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
            self.client()?.post("/-/reload").await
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
