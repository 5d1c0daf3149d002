//! The normal users of the cluster: a dashboard, and the health checks of Kubernetes.
use std::{cell::Cell, time::Duration};

use anyhow::{Context as _, ensure};
use harness::{Api, Query, write_request};
use model::{Labels, Millis, Timestamp};
use tokio::time::{Instant, sleep, timeout};

use super::{POLL, TIMEOUT, victim::Victim};
use crate::{
    now,
    usage::{self, Usage},
};

/// The number of normal targets.
pub(super) const TARGETS: usize = 50;
/// The metric with an hour of history.
pub(super) const HISTORY: &str = "requests_total";
/// The queries of the dashboard, over that hour.
const PANELS: [&str; 3] = [
    "sum by (service) (rate(requests_total[5m]))",
    "topk(5, rate(requests_total{service='1'}[5m]))",
    "requests_total{pod='1'}",
];
const HOUR: Millis = Millis::from_seconds(3600);
const STEP: Millis = Millis::from_seconds(15);
/// Counts the normal targets that are up.
const N_UP: &str = "sum(min_over_time(up{job='fleet'}[10s]))";
/// The time between two requests of a user.
const PAUSE: Duration = Duration::from_millis(20);

/// What the users experienced during some time.
#[derive(Clone, Debug, Default)]
pub(super) struct Measurement {
    pub(super) slowest_health_check: Duration,
    pub(super) query_p99: Duration,
    /// The peak of the resident memory of the largest process.
    pub(super) peak_bytes: u64,
    /// The first failure of a health check, query or scrape.
    pub(super) failure: Option<String>,
}

/// The users of a cluster.
pub(super) struct Users<'c> {
    cluster: &'c Victim,
    client: Api,
    /// The end of the history.
    end: Timestamp,
}

impl<'c> Users<'c> {
    /// Writes the history of `n_series` series, and waits until all targets are up.
    pub(super) async fn prepare(cluster: &'c Victim, n_series: usize) -> anyhow::Result<Self> {
        let users = Self {
            cluster,
            client: cluster.client(),
            end: now(),
        };
        let labels = |i: usize| {
            Labels::from_pairs([
                ("__name__", HISTORY.to_owned()),
                ("pod", i.to_string()),
                ("service", (i % 10).to_string()),
            ])
        };
        let all: Vec<_> = (0..n_series).map(labels).collect();
        let (start, step) = ((users.end - HOUR).as_millis(), STEP.as_millis());
        for i in 0..HOUR.as_millis() / step {
            let sample = (start + i * step, (i * i) as f64);
            let series = all.iter().map(|labels| (labels.clone(), [sample]));
            let request = write_request(series);
            users.client.write(request).await?;
        }
        let are_up = async || users.check_targets().await;
        POLL.until("all targets are up", are_up).await?;
        Ok(users)
    }

    /// Uses the cluster until `during` ends.
    pub(super) async fn measure<T>(
        &self,
        during: impl Future<Output = T>,
    ) -> anyhow::Result<(T, Measurement)> {
        let members = &self.cluster.members;
        members
            .iter()
            .try_for_each(|member| usage::reset_peak(member.pid))?;
        let (is_done, failure) = (Cell::new(false), Cell::new(None));
        let during = async {
            let output = during.await;
            is_done.set(true);
            output
        };
        let health = latencies(&is_done, &failure, async |i| self.check_health(i).await);
        let queries = latencies(&is_done, &failure, async |i| self.query(i).await);
        let (output, health, queries) = tokio::join!(during, health, queries);
        let failure = failure.take().or(self.check_targets().await.err());
        let mut peak_bytes = 0;
        for member in members {
            let usage =
                Usage::of(member.pid).with_context(|| format!("{} has ended", member.id))?;
            peak_bytes = peak_bytes.max(usage.peak_rss_bytes);
        }
        let measurement = Measurement {
            slowest_health_check: health[health.len() - 1],
            query_p99: queries[(queries.len() * 99).div_ceil(100) - 1],
            peak_bytes,
            failure: failure.map(|error| format!("{error:#}")),
        };
        Ok((output, measurement))
    }

    /// Checks the next member on a new connection, as kubelet does.
    async fn check_health(&self, i: usize) -> anyhow::Result<()> {
        let member = &self.cluster.members[i % self.cluster.members.len()];
        let response = member.api().body("/-/healthy").await;
        response
            .map(drop)
            .with_context(|| format!("check the health of {}", member.id))
    }

    /// Sends the next query of the dashboard.
    async fn query(&self, i: usize) -> anyhow::Result<()> {
        let query = Query {
            text: PANELS[i % PANELS.len()].to_owned(),
            end: self.end.as_seconds(),
            range: Some((HOUR, STEP)),
        };
        let answer = self.client.answer(&query).await?;
        let (error, warnings) = (&answer["error"], &answer["warnings"]);
        let is_complete = answer["data"]["result"][0].is_object() && warnings.is_null();
        ensure!(is_complete, "{query}: error {error}, warnings {warnings}");
        Ok(())
    }

    async fn check_targets(&self) -> anyhow::Result<()> {
        let n_up = self.client.find_value(N_UP, now().as_seconds()).await?;
        let n_up = n_up.unwrap_or(0.0) as usize;
        ensure!(n_up == TARGETS, "{n_up} of {TARGETS} targets are up");
        Ok(())
    }
}

/// Repeats `request` with its number until `is_done`. Returns the sorted latencies, at least one, and keeps the first `failure`.
async fn latencies(
    is_done: &Cell<bool>,
    failure: &Cell<Option<anyhow::Error>>,
    request: impl AsyncFn(usize) -> anyhow::Result<()>,
) -> Vec<Duration> {
    let mut latencies = Vec::new();
    while latencies.is_empty() || !is_done.get() {
        let started = Instant::now();
        let result = timeout(TIMEOUT, request(latencies.len())).await;
        latencies.push(started.elapsed());
        let error = result.context("wait for a response").flatten().err();
        failure.set(failure.take().or(error));
        sleep(PAUSE).await;
    }
    latencies.sort_unstable();
    latencies
}
