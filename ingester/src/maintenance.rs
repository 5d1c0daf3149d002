//! Periodic work on the database: syncing, and flushing, compacting and dropping what is due.
use std::{sync::Arc, time::Duration};

use model::Millis;
use runtime::{Chain, Tasks};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval};
use tracing::{error, info, warn};
use tsdb::TsdbError;

use crate::{metrics::Metrics, shared::Shared};

/// How often the database checks what is due.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(5);

/// How often the same jump of the clock is reported.
const REPORT_INTERVAL: Millis = Millis::from_seconds(3600);

/// Starts the periodic tasks. A `sync_interval` of zero means that rows are synced when they are appended.
pub(crate) fn start(tasks: &mut Tasks, shared: &Arc<Shared>, sync_interval: Duration) {
    if !sync_interval.is_zero() {
        tasks.spawn_until_stopped("sync", sync(Arc::clone(shared), sync_interval));
    }
    tasks.spawn_until_stopped("maintain", maintain(Arc::clone(shared)));
}

/// Syncs the database periodically. A failed sync is retried: a full disk may get space.
async fn sync(shared: Arc<Shared>, period: Duration) {
    let (mut log, mut ticks) = (FailureLog::new("sync"), ticks(period));
    loop {
        ticks.tick().await;
        let (db, started) = (shared.db.clone(), Instant::now());
        let sync = shared.offload().run(move || db.sync());
        let result = shared.disk.watch(sync).await;
        shared.metrics.sync_duration.observe(started.elapsed());
        log.record(&shared.metrics, result);
    }
}

/// Maintains the database periodically.
async fn maintain(shared: Arc<Shared>) {
    let (mut log, mut ticks) = (FailureLog::new("maintain"), ticks(MAINTENANCE_INTERVAL));
    let mut reported = None;
    loop {
        ticks.tick().await;
        let (db, now, started) = (shared.db.clone(), shared.now(), Instant::now());
        let result = shared.offload().run(move || db.maintain(now)).await;
        shared.metrics.maintain_duration.observe(started.elapsed());
        // Retention may have dropped a day.
        shared.coverage.begin_with(&shared.db, shared.now());
        if let Ok(stats) = &result
            && let Some(jump) = stats.jump
            && reported.is_none_or(|at| now < at || at + REPORT_INTERVAL < now)
        {
            warn!(jump = ?jump.to_std(), "time has jumped ahead: check the clock. Old data is kept for another day");
            reported = Some(now);
        }
        log.record(&shared.metrics, result.map(drop));
    }
}

/// Returns an interval that waits a full `period` after a tick was late.
pub(crate) fn ticks(period: Duration) -> Interval {
    let mut ticks = interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}

/// Counts the failures of a periodic operation. Logs when it begins to fail and when it recovers.
struct FailureLog {
    operation: &'static str,
    is_failing: bool,
}

impl FailureLog {
    fn new(operation: &'static str) -> Self {
        Self {
            operation,
            is_failing: false,
        }
    }

    fn record(&mut self, metrics: &Metrics, result: Result<(), TsdbError>) {
        let (operation, was_failing) = (self.operation, self.is_failing);
        self.is_failing = result.is_err();
        match result {
            Ok(()) if was_failing => info!(operation, "storage operation works again"),
            Ok(()) => {}
            Err(error) => {
                metrics.storage_failures.inc();
                if !was_failing {
                    error!(operation, error = %Chain(&error), "storage operation failed");
                }
            }
        }
    }
}
