//! Waits until the ingesters have repaired what they lack.
use std::time::Duration;

use anyhow::ensure;
use harness::Wait;
use tokio::time::Instant;

use super::testbed::Testbed;

/// The number of shards of which an ingester lacks rows.
const METRIC: &str = "pleiades_ingester_lacking_shards";
/// An ingester needs some time to notice that it lacks rows.
const SETTLED: Duration = Duration::from_secs(5);
/// How long an ingester may take to answer.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The interval between two requests.
const POLL: Duration = Duration::from_millis(500);

/// Waits until all ingesters are ready and have reported for some seconds that they lack nothing. Returns how long the
/// repair took, or `None` if this release does not report it.
pub(super) async fn wait_until_repaired(
    testbed: &Testbed,
    limit: Duration,
) -> anyhow::Result<Option<Duration>> {
    let started = Instant::now();
    let mut complete_since: Option<Instant> = None;
    let is_settled = async || {
        // Each failed check begins the count anew.
        let since = complete_since.take().unwrap_or_else(Instant::now);
        let Some(n) = n_lacking(testbed).await? else {
            return Ok(None);
        };
        ensure!(n == 0, "rows of {n} shards are missing");
        complete_since = Some(since);
        ensure!(since.elapsed() >= SETTLED, "the repair has only just ended");
        Ok(Some(since - started))
    };
    let wait = Wait::at_most(limit + SETTLED).every(POLL);
    wait.until("the cluster is repaired", is_settled).await
}

/// Returns the number of shards that ingesters lack rows of. `None` if one of them does not report it.
async fn n_lacking(testbed: &Testbed) -> anyhow::Result<Option<u64>> {
    let mut total = Some(0);
    for member in testbed.cluster.members_of("ingester")? {
        let (id, state) = (&member.id, &member.state);
        ensure!(state == "running", "{id} is {state}");
        let n = member
            .api()
            .with_timeout(TIMEOUT)
            .find_metric(METRIC)
            .await?;
        total = total.zip(n).map(|(total, n)| total + n);
    }
    Ok(total)
}
