//! What the tests share beyond `harness`: the binary under test, targets to scrape, and checks of data directories.
mod native;
mod pages;
mod programs;
mod releases;
mod stored;

use std::{
    sync::LazyLock,
    time::{SystemTime, UNIX_EPOCH},
};

use tokio::sync::{Semaphore, SemaphorePermit};

pub(crate) use self::{
    pages::{Pages, known_value},
    programs::{
        BINARY, assert_prints, output, pleiades, printed, prometheus, prometheus_on, start_all,
        start_cluster, without_privileges,
    },
    releases::test_each_release,
    stored::{assert_same_samples, assert_samples, pleiades_at, problems, stored_samples, unpack},
};

/// Waits until few enough other tests run. Clusters mostly wait for timers, but more of them would delay each other's scrapes.
///
/// CI has the time to run them one by one, and its machines are often shared.
pub(crate) async fn turn() -> SemaphorePermit<'static> {
    static TURNS: LazyLock<Semaphore> =
        LazyLock::new(|| Semaphore::new(if testdata::is_ci() { 1 } else { 3 }));
    TURNS.acquire().await.expect("it is never closed")
}

/// Returns the seconds since the Unix epoch.
pub(crate) fn now() -> f64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.expect("the clock is past the epoch").as_millis() as f64 / 1000.0
}
