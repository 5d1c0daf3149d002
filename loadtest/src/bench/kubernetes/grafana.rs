//! Loads a dashboard as Grafana does: several panels at once, with compressed answers.
use std::time::Instant;

use anyhow::Context as _;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use harness::Query;

use crate::{bench::receiver::Receiver, usage::ThreadTimes};

/// A browser has this many connections to Grafana.
const N_PANELS_AT_ONCE: usize = 6;

/// Whether a server may use its cache of results.
#[derive(Clone, Copy)]
pub(super) enum Cache {
    Used,
    Bypassed,
}

impl Cache {
    /// Returns the end of a request's URL.
    pub(super) const fn parameters(self) -> &'static str {
        match self {
            Self::Used => "",
            // The first is for VictoriaMetrics. Pleiades caches no query that names a strategy, even the default one.
            Self::Bypassed => "&nocache=1&strategy=pushdown",
        }
    }
}

/// The time that a dashboard takes.
#[derive(Clone, Copy)]
pub(super) struct LoadTime {
    /// The sum over all processes of the system.
    pub(super) cpu_millis: f64,
    pub(super) wall_millis: f64,
}

/// Sends `queries` to `system`.
pub(super) async fn load(
    system: &Receiver,
    queries: &[Query],
    cache: Cache,
) -> anyhow::Result<LoadTime> {
    let client = &system.client.with_header("accept-encoding", "gzip");
    let pids = system.processes.pids()?;
    let before = ThreadTimes::of(&pids)?;
    let begun = Instant::now();
    let requests = Vec::from_iter(queries.iter().map(|query| async move {
        let body = client
            .body(&(query.path_and_query() + cache.parameters()))
            .await;
        body.map(drop).with_context(|| format!("query {query}"))
    }));
    stream::iter(requests)
        .buffer_unordered(N_PANELS_AT_ONCE)
        .try_collect::<()>()
        .await?;
    Ok(LoadTime {
        wall_millis: begun.elapsed().as_secs_f64() * 1e3,
        cpu_millis: ThreadTimes::of(&pids)?.millis_since(&before),
    })
}
