//! Runs Pleiades and Debian's Prometheus for comparisons, each with its own directory.
use std::{
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use loadtest::compare::{Client, Query};
use model::Timestamp;
use serde_json::Value;

/// A process that is killed when the test ends.
struct Process(Child);

impl Process {
    fn start(mut program: Command) -> Self {
        program
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        Self(program.spawn().unwrap())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A running server with Prometheus' flags and API.
pub(crate) struct Scraper {
    _process: Process,
    pub(crate) url: String,
    pub(crate) client: Client,
}

impl Scraper {
    /// Starts `program` with its data in `folder`. `job` is its only scrape configuration, as a YAML list item.
    pub(crate) fn start(mut program: Command, folder: &Path, job: &str) -> Self {
        std::fs::create_dir(folder).unwrap();
        let config = folder.join("prometheus.yml");
        std::fs::write(&config, format!("scrape_configs:\n{job}")).unwrap();
        let address = free_address();
        program
            .arg(format!("--config.file={}", config.display()))
            .arg(format!(
                "--storage.tsdb.path={}",
                folder.join("data").display()
            ))
            .arg(format!("--web.listen-address={address}"));
        let url = format!("http://{address}");
        Self {
            _process: Process::start(program),
            client: Client::new(url.parse().unwrap()),
            url,
        }
    }

    /// Returns the result of `expr` at `end`, which is empty while the server is starting.
    pub(crate) async fn series(&self, expr: &str, end: f64) -> Vec<Value> {
        let query = Query {
            text: expr.to_owned(),
            end,
            range: None,
        };
        let answer = self.client.query(&query).await.unwrap_or_default();
        let series = answer["data"]["result"].as_array();
        series.cloned().unwrap_or_default()
    }

    /// Waits until `expr` returns `n` series.
    pub(crate) async fn wait_for_series(&self, expr: &str, n: usize) {
        until(
            &format!("{} returns {n} series for {expr}", self.url),
            async || {
                let found = self.series(expr, now().as_seconds()).await.len();
                if found == n {
                    Ok(())
                } else {
                    Err(format!("{found} series"))
                }
            },
        )
        .await;
    }
}

/// Retries `ask` until it succeeds. Panics with its last error after 30 s.
pub(crate) async fn until<T>(what: &str, ask: impl AsyncFn() -> Result<T, String>) -> T {
    let started = Instant::now();
    loop {
        match ask().await {
            Ok(found) => return found,
            Err(why) if started.elapsed() > Duration::from_secs(30) => {
                panic!("timed out waiting until {what}: {why}")
            }
            Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
        }
    }
}

pub(crate) fn now() -> Timestamp {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    Timestamp::from_millis(since.as_millis() as i64)
}

/// Returns a free loopback address.
pub(crate) fn free_address() -> String {
    let listener = runtime::free_listener().unwrap();
    listener.local_addr().unwrap().to_string()
}

/// Returns the command `pleiades all`.
pub(crate) fn pleiades() -> Command {
    let mut all = Command::new(pleiades_binary());
    all.arg("all");
    all
}

/// Returns the binary in the target directory of this test.
pub(crate) fn pleiades_binary() -> PathBuf {
    let test = std::env::current_exe().unwrap();
    let folder: Option<PathBuf> = test.ancestors().nth(2).map(Path::to_owned);
    let program = folder.unwrap().join("pleiades");
    assert!(
        program.exists(),
        "{} is missing: run `cargo build -p pleiades` or `cargo test --workspace`",
        program.display()
    );
    program
}

/// Returns false if the calling test must be skipped, because one of `programs` is not installed.
pub(crate) fn are_installed(programs: &[&str]) -> bool {
    programs.iter().copied().all(testdata::has_program)
}

/// Starts a node exporter on `address`, which is killed when the returned value is dropped.
pub(crate) fn node_exporter(address: &str) -> impl Drop + use<> {
    let mut program = Command::new(NODE_EXPORTER);
    program.arg(format!("--web.listen-address={address}"));
    Process::start(program)
}

/// The binaries of Debian's packages.
pub(crate) const PROMETHEUS: &str = "prometheus";
pub(crate) const NODE_EXPORTER: &str = "prometheus-node-exporter";
