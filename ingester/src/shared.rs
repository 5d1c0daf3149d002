//! The state that scraping and serving share.
use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU32, Ordering},
};

use cluster::Cluster;
use hashring::Replicas;
use model::{Exemplar, GroupKey, Labels, Millis, NodeId, Outcome, Stamp, Timestamp};
use runtime::{Chain, Components, MemoryLimits, Offload};
use tokio::sync::{Semaphore, watch};
use tracing::{debug, error, info};
use tsdb::{ErrorKind, Exemplars, Tsdb, TsdbError};

use crate::{
    buffers::PageBuffers,
    coverage::CoverageTracker,
    disk::DiskState,
    limits::SeriesLimiter,
    metrics::Metrics,
    scrape::OverflowQueue,
    service::Declined,
    settings::{ScrapeFeatures, Settings},
    ship::{Inbox, Outbox},
    snapshots::Snapshots,
    state_store::{SavedState, StateStore},
    storage::Storage,
    targets::Targets,
};

/// The database, the cluster's state, and everything else that all parts of one ingester use.
pub(crate) struct Shared {
    pub(crate) components: Components,
    pub(crate) metrics: Metrics,
    pub(crate) db: Tsdb,
    pub(crate) state_store: StateStore,
    pub(crate) targets: Targets,
    pub(crate) coverage: CoverageTracker,
    pub(crate) declined: Declined,
    pub(crate) inbox: Inbox,
    pub(crate) outbox: Outbox,
    pub(crate) overflow: OverflowQueue,
    pub(crate) started_at: Timestamp,
    /// `None` if exemplars are not stored.
    pub(crate) exemplars: Option<Exemplars>,
    pub(crate) snapshots: Snapshots,
    pub(crate) disk: DiskState,
    pub(crate) features: ScrapeFeatures,
    pub(crate) buffers: PageBuffers,
    /// Limits how many pages are parsed at once to the number of cores: more would only need more memory.
    pub(crate) cores: Semaphore,
    /// The same limit for huge pages, which take seconds. Other pages do not wait for them.
    pub(crate) cores_for_huge_pages: Semaphore,
    /// The memory of the pages that are being fetched and parsed.
    pub(crate) scrape_memory: Arc<MemoryLimits>,
    pub(crate) cluster: watch::Receiver<Arc<Cluster>>,
    /// Whether each row is synced when it is appended.
    pub(crate) sync_each_row: bool,
    pub(crate) is_only_ingester: bool,
    pub(crate) limiter: SeriesLimiter,
    /// This node's number; 0 before it first joins the cluster.
    node: AtomicU32,
    /// The newest epoch that the previous process knew.
    saved_epoch: u64,
    /// True while rows cannot be stored.
    appends_fail: AtomicBool,
}

impl Shared {
    pub(crate) fn new(
        settings: &Settings,
        components: Components,
        metrics: Metrics,
        cluster: watch::Receiver<Arc<Cluster>>,
        storage: Storage,
        saved: &SavedState,
    ) -> Self {
        let coverage = CoverageTracker::new(
            saved.coverage.clone(),
            saved.checkpoint,
            saved.shards.clone(),
            components.clock.now(),
        );
        coverage.begin_with(&storage.db, components.clock.now());
        let n_cores = std::thread::available_parallelism().map_or(1, usize::from);
        let scrape_memory = settings.limits.max_scrape_memory;
        let scrape_memory = scrape_memory.unwrap_or_else(|| components.memory.capacity() / 3);
        let scrape_memory = MemoryLimits::within(&components.memory, None, scrape_memory);
        Self {
            started_at: components.clock.now(),
            components,
            metrics,
            db: storage.db,
            state_store: storage.state_store,
            targets: storage.targets,
            coverage,
            declined: Declined::default(),
            inbox: Inbox::default(),
            outbox: Outbox::default(),
            overflow: OverflowQueue::default(),
            exemplars: storage.exemplars,
            snapshots: storage.snapshots,
            disk: storage.disk,
            features: ScrapeFeatures {
                exemplars: settings.exemplar_storage,
                start_timestamps: settings.start_timestamps,
                extra_scrape_metrics: settings.extra_scrape_metrics,
                type_and_unit_labels: settings.type_and_unit_labels,
            },
            buffers: PageBuffers::default(),
            cores: Semaphore::new(n_cores),
            cores_for_huge_pages: Semaphore::new(n_cores.div_ceil(2)),
            scrape_memory,
            cluster,
            sync_each_row: settings.sync_interval.is_zero(),
            is_only_ingester: settings.is_only_ingester,
            limiter: SeriesLimiter::new(settings.limits),
            node: AtomicU32::new(saved.disk.node.0),
            saved_epoch: saved.epoch,
            appends_fail: AtomicBool::new(false),
        }
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.components.clock.now()
    }

    pub(crate) fn offload(&self) -> Offload {
        self.components.offload
    }

    pub(crate) fn node(&self) -> NodeId {
        NodeId(self.node.load(Ordering::Relaxed))
    }

    pub(crate) fn set_node(&self, node: NodeId) {
        self.node.store(node.0, Ordering::Relaxed);
    }

    /// Returns the newest known epoch.
    pub(crate) fn epoch(&self) -> u64 {
        self.cluster.borrow().epoch.max(self.saved_epoch)
    }

    /// Returns the stamp of a row that this node makes now.
    pub(crate) fn stamp(&self, outcome: Outcome, rank: u8) -> Stamp {
        Stamp {
            outcome,
            epoch: self.epoch(),
            rank,
            node: self.node(),
            timestamps: model::TimestampRules::NONE,
        }
    }

    /// Stores exemplars if exemplar storage is enabled. Failures are only counted: samples matter more.
    pub(crate) fn store_exemplars(&self, new: impl IntoIterator<Item = (Labels, Exemplar)>) {
        let Some(exemplars) = &self.exemplars else {
            return;
        };
        let metrics = &self.metrics;
        match exemplars.add(new) {
            Ok(added) => {
                metrics.exemplars.inc_by(added.n_stored);
                metrics.out_of_order_exemplars.inc_by(added.n_out_of_order);
            }
            Err(error) => {
                metrics.storage_failures.inc();
                debug!(error = %Chain(&error), "storing exemplars failed");
            }
        }
    }

    /// Records the hole of a row that was not stored. Logs when the store begins to fail, and when it recovers.
    pub(crate) fn record_append<T>(
        &self,
        group: GroupKey,
        slot: Timestamp,
        result: &Result<T, TsdbError>,
    ) {
        self.disk.record(result);
        let Err(cause) = result else {
            // The load avoids a write to shared memory for each row.
            if self.appends_fail.load(Ordering::Relaxed)
                && self.appends_fail.swap(false, Ordering::Relaxed)
            {
                info!("storing rows works again");
            }
            return;
        };
        let error = Chain(cause);
        if cause.kind() == ErrorKind::Invalid {
            debug!(%group, %error, "row rejected");
            self.metrics.rejected_rows.inc();
            return self.coverage.miss(group, slot..slot + Millis::new(1));
        }
        self.metrics.append_failures.inc();
        self.coverage.lose_rows();
        if !self.appends_fail.swap(true, Ordering::Relaxed) {
            error!(%group, %error, "storing rows failed");
        }
    }

    /// Returns this node's rank among the current replicas of a group; 0 if it has none.
    pub(crate) fn rank(&self, key: GroupKey) -> u8 {
        self.replicas().rank(key.shard(), self.node()).unwrap_or(0)
    }

    pub(crate) fn replicas(&self) -> Arc<Replicas> {
        Arc::clone(&self.cluster.borrow().replicas)
    }

    /// Returns true if `zone` and the zone of this node are known and differ.
    pub(crate) fn is_other_zone(&self, zone: &str) -> bool {
        !zone.is_empty() && !["", zone].contains(&self.replicas().zone(self.node()))
    }

    /// Returns true if `epoch` is the current one and this node owns the group.
    pub(crate) fn owns(&self, key: GroupKey, epoch: u64) -> bool {
        let cluster = self.cluster.borrow();
        let map = cluster.map().filter(|_| cluster.epoch == epoch);
        map.is_some_and(|map| map.owners(key.shard()).any(|node| node == self.node()))
    }
}
