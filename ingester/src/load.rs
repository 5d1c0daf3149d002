//! Periodic statistics: for heartbeats, for metrics, and for the limits of series.
use std::{collections::HashSet, sync::Arc, time::Duration};

use cluster::Load;
use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use proto::v1;
use tracing::warn;
use tsdb::{Stats, Tsdb};

use crate::{
    disk::DiskState, maintenance::ticks, metrics::Metrics, shared::Shared, storage::Storage,
    targets::Targets,
};

/// How often statistics are collected, which visits every group of series.
const PERIOD: Duration = Duration::from_secs(10);

/// The load that heartbeats report. Clones share it.
#[derive(Clone)]
pub(crate) struct LoadStats {
    collected: Arc<Mutex<Load>>,
    targets: Targets,
    db: Tsdb,
    lacking_shards: Gauge,
    disk: DiskState,
}

impl LoadStats {
    pub(crate) fn new(storage: &Storage, metrics: &Metrics) -> Self {
        Self {
            collected: Arc::default(),
            targets: storage.targets.clone(),
            db: storage.db.clone(),
            lacking_shards: metrics.lacking_shards.clone(),
            disk: storage.disk.clone(),
        }
    }

    /// Returns the number of targets that are scraped now, including those that have moved to another ingester and are
    /// about to be dropped, with the series counts of the last refresh.
    pub(crate) fn current(&self) -> Load {
        Load {
            is_disk_failing: self.disk.is_failing(),
            n_targets: self.targets.n_scraped() as u64,
            n_lacking_shards: self.lacking_shards.get().unsigned_abs(),
            retention: self.db.retention().time,
            ..self.collected.lock().clone()
        }
    }

    /// Collects statistics periodically.
    pub(crate) async fn refresh(self, shared: Arc<Shared>) {
        let mut ticks = ticks(PERIOD);
        loop {
            ticks.tick().await;
            let db = shared.db.clone();
            let stats = shared.offload().run(move || db.stats()).await;
            shared.metrics.set_stats(&stats);
            for damage in shared.db.take_damage() {
                warn!(damage, "damaged data skipped");
            }
            let targets = shared.targets.all();
            shared.metrics.prometheus.set_targets(&targets);
            let keys: HashSet<_> = targets.iter().map(|state| state.key).collect();
            let limiter = &shared.limiter;
            limiter.set_active_series(stats.n_active_series);
            limiter.recount_jobs(|key| keys.contains(&key));
            shared.targets.prune_metadata();
            *self.collected.lock() = series_load(&stats);
        }
    }
}

fn series_load(stats: &Stats) -> Load {
    let shards = stats.active_series_by_shard.iter();
    let shards = shards.map(|(shard, n_series)| v1::ShardLoad {
        shard: u32::from(shard.0),
        n_series: *n_series,
    });
    Load {
        n_series: stats.n_active_series,
        shards: shards.collect(),
        disk_bytes: Some(stats.store.file_bytes),
        ..Load::default()
    }
}
