//! Measures many processes together.
use std::{fs, time::Duration};

use anyhow::{Context as _, ensure};
use futures::future::try_join_all;
use harness::{Api, Cluster, Query};
use tokio::time::{Instant, sleep};

use crate::usage::ThreadTimes;

/// How long the other work is measured before the queries.
const IDLE_TIME: Duration = Duration::from_secs(5);
/// Each system repeats a query for this time, in each of [`N_TURNS`].
const TURN: Duration = Duration::from_secs(1);
const N_TURNS: usize = 10;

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
}

/// The processes of a cluster, and its HTTP API.
pub(super) struct System {
    pub(super) meter: Meter,
    pub(super) api: Api,
}

/// What some queries have taken, together with the other work of that time.
#[derive(Clone, Default)]
struct Usage {
    n_queries: f64,
    cpu_millis: f64,
    seconds: f64,
}

impl System {
    pub(super) fn of(cluster: &Cluster) -> anyhow::Result<Self> {
        Ok(Self {
            meter: Meter(cluster.pids()?),
            api: cluster.api(),
        })
    }

    /// Repeats `query` for one turn, and adds that to `usage`.
    async fn take_turn(&self, query: impl Fn() -> Query, usage: &mut Usage) -> anyhow::Result<()> {
        let (before, began) = (ThreadTimes::of(&self.meter.0)?, Instant::now());
        while began.elapsed() < TURN {
            let answer = self.api.answer(&query()).await?;
            ensure!(
                answer["warnings"].is_null(),
                "{}: {}",
                query(),
                answer["warnings"]
            );
            usage.n_queries += 1.0;
        }
        usage.cpu_millis += ThreadTimes::of(&self.meter.0)?.millis_since(&before);
        usage.seconds += began.elapsed().as_secs_f64();
        Ok(())
    }
}

/// Returns the CPU milliseconds that `query` adds to the other work of each of `systems`.
///
/// The systems take turns, since the speed of a virtual machine can change by half within a minute.
pub(super) async fn query_millis(
    systems: &[&System],
    query: impl Fn() -> Query,
) -> anyhow::Result<Vec<f64>> {
    for system in systems {
        system.api.answer(&query()).await?;
    }
    let idle = systems.iter().map(|one| one.meter.millicores(IDLE_TIME));
    let idle = try_join_all(idle).await?;

    let mut usages = vec![Usage::default(); systems.len()];
    for _ in 0..N_TURNS {
        for (system, usage) in systems.iter().zip(&mut usages) {
            system.take_turn(&query, usage).await?;
        }
    }

    let added = |(usage, millicores): (&Usage, f64)| {
        (usage.cpu_millis - millicores * usage.seconds) / usage.n_queries
    };
    Ok(usages.iter().zip(idle).map(added).collect())
}
