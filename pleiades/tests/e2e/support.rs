//! Shared parts of the tests: targets to scrape, processes that end with their test, and a client of the HTTP API.
mod api;
mod cluster;
mod native;
mod pages;
mod process;
mod prometheus;
mod stored;
mod write_request;

use std::{
    fmt::Debug,
    path::Path,
    sync::LazyLock,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use http::Method;
use tokio::sync::{Semaphore, SemaphorePermit};

pub(crate) use self::{
    api::{Api, Series},
    cluster::Cluster,
    pages::{Pages, known_value},
    process::{BINARY, Process, clean, free_address, has_ended, pleiades, without_privileges},
    prometheus::prometheus,
    stored::{assert_same_samples, assert_samples, pleiades_at, problems, stored_samples, unpack},
    write_request::write_request,
};

/// How long a server may take to start.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// Waits until few enough other tests run. Clusters mostly wait for timers, but more of them would delay each other's scrapes.
///
/// CI has the time to run them one by one, and its machines are often shared.
pub(crate) async fn turn() -> SemaphorePermit<'static> {
    static TURNS: LazyLock<Semaphore> =
        LazyLock::new(|| Semaphore::new(if testdata::is_ci() { 1 } else { 3 }));
    TURNS.acquire().await.expect("it is never closed")
}

/// Retries `ask` until it succeeds. Panics with its last error after `limit`.
pub(crate) async fn until<T>(
    what: &str,
    limit: Duration,
    mut ask: impl AsyncFnMut() -> Result<T, String>,
) -> T {
    let started = Instant::now();
    loop {
        match ask().await {
            Ok(found) => return found,
            Err(why) if started.elapsed() > limit => {
                panic!("timed out after {limit:?} waiting until {what}: {why}")
            }
            Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
        }
    }
}

/// Starts `pleiades all` with the configuration file `config`, its data in `data` and the flags `more`. Returns when it is
/// ready.
pub(crate) async fn start_all(config: &Path, data: &Path, more: &[&str]) -> (Process, Api) {
    let address = free_address();
    let config = format!("--config.file={}", config.display());
    let data = format!("--storage.tsdb.path={}", data.display());
    let listen = format!("--web.listen-address={address}");
    let flags = ["all", &config, &data, &listen, "--log.level=warn"];
    let process = Process::start(&[&flags, more].concat());
    let api = Api::new(&address);
    until("the server is ready", START_TIMEOUT, async || {
        equal(api.send(Method::GET, "/-/ready").await?.0, 200)
    })
    .await;
    (process, api)
}

/// Runs the binary. Returns its exit code, and all that it has printed.
pub(crate) async fn printed(args: &[&str]) -> (i32, String) {
    let output = pleiades(args).await;
    (
        output.status.code().unwrap(),
        String::from_utf8([output.stderr, output.stdout].concat()).unwrap(),
    )
}

#[track_caller]
pub(crate) fn assert_prints((code, output): (i32, String), wanted: i32, part: &str) {
    assert!(code == wanted && output.contains(part), "{code}: {output}");
}

/// Returns `Ok` if both are equal, otherwise a description of the difference.
pub(crate) fn equal<T: PartialEq + Debug>(have: T, wanted: T) -> Result<(), String> {
    if have == wanted {
        Ok(())
    } else {
        Err(format!("{have:?} instead of {wanted:?}"))
    }
}

/// Returns the seconds since the Unix epoch.
pub(crate) fn now() -> f64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.expect("the clock is past the epoch").as_millis() as f64 / 1000.0
}
