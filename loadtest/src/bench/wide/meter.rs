//! Measures many processes together.
use std::{fs, time::Duration};

use anyhow::{Context as _, ensure};
use harness::{Api, Query};
use tokio::time::{Instant, sleep};

use crate::usage::ThreadTimes;

/// How long a query is repeated, and how long the background is measured before.
const QUERY_TIME: Duration = Duration::from_secs(5);

/// The IDs of the processes.
pub(super) struct Meter(pub(super) Vec<u32>);

impl Meter {
    /// Returns what they have written to files and sockets since their starts.
    pub(super) fn written_bytes(&self) -> anyhow::Result<f64> {
        let of = |pid: &u32| {
            let io = fs::read_to_string(format!("/proc/{pid}/io"))?;
            let field = io.lines().find_map(|line| line.strip_prefix("wchar: "));
            Ok(field.context("/proc/PID/io has no wchar")?.parse::<f64>()?)
        };
        self.0.iter().map(of).sum()
    }

    /// Returns their use of the CPU during the next `time`.
    pub(super) async fn millicores(&self, time: Duration) -> anyhow::Result<f64> {
        let (before, began) = (ThreadTimes::of(&self.0)?, Instant::now());
        sleep(time).await;
        Ok(ThreadTimes::of(&self.0)?.millis_since(&before) / began.elapsed().as_secs_f64())
    }

    /// Returns the CPU milliseconds that a `query` adds to their other work.
    pub(super) async fn query_millis(
        &self,
        api: &Api,
        query: impl Fn() -> Query,
    ) -> anyhow::Result<f64> {
        api.answer(&query()).await?;
        let background = self.millicores(QUERY_TIME).await?;
        let (before, began, mut n_queries) = (ThreadTimes::of(&self.0)?, Instant::now(), 0.0);
        while began.elapsed() < QUERY_TIME {
            let answer = api.answer(&query()).await?;
            ensure!(
                answer["warnings"].is_null(),
                "{}: {}",
                query(),
                answer["warnings"]
            );
            n_queries += 1.0;
        }
        let used = ThreadTimes::of(&self.0)?.millis_since(&before);
        Ok((used - background * began.elapsed().as_secs_f64()) / n_queries)
    }
}
