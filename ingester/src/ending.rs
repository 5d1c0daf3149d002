//! Why an ingester ends, and what it does before.
use std::{sync::Arc, time::Duration};

use cluster::Membership;
use proto::v1::Role;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

use crate::{
    error::Error,
    forward::Forwarding,
    node::Node,
    replication::ship::Shipping,
    storage::{Storage, disk::PATIENCE, ticks},
    targets::Targets,
};

/// How long an ingester that stops waits for the discoverers.
const MAX_RESIGNATION: Duration = Duration::from_millis(1500);
/// How long the ingester goes on after that, until the writers know, too, and its last rows are shipped.
const LINGER: Duration = Duration::from_millis(300);
/// How often a store that keeps failing is examined.
const PROBE_PERIOD: Duration = Duration::from_secs(2);

/// Why an ingester ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    Shutdown,
    /// Its disk belongs to another cluster.
    ForeignDisk,
    /// Its store refuses all writes since an error, although the disk works.
    StuckStore,
}

/// Returns when the tasks of the ingester have to end.
pub(crate) async fn wait(
    node: &Node,
    storage: &Storage,
    forwarding: &Forwarding,
    shipping: &Shipping,
    membership: &Membership,
    shutdown: &CancellationToken,
) -> Ending {
    tokio::select! {
        biased;
        () = shutdown.cancelled() => {}
        () = membership.refused() => return Ending::ForeignDisk,
        () = until_stuck(node, storage) => return Ending::StuckStore,
    }
    // Whoever continues must know what was sent before this ingester has no lease.
    forwarding.stop().await;
    let n_ingesters = node.cluster.borrow().members_of(Role::Ingester).count();
    if n_ingesters > 1 && membership.is_leased() {
        let resigned = resign(node, storage, &shipping.targets, membership);
        if timeout(MAX_RESIGNATION, resigned).await.is_err() {
            debug!("stopping without an answer of the discoverers");
        }
        shipping.outbox.close();
        sleep(LINGER).await;
    }
    Ending::Shutdown
}

/// Lets others stand in while this ingester still works, so that no push waits for its lease to expire.
async fn resign(node: &Node, storage: &Storage, targets: &Targets, membership: &Membership) {
    storage.coverage().end(node.now());
    // Otherwise the next process would claim the time in which writers skip it.
    let is_saved = storage.save_coverage(|now| targets.watermark(now)).await;
    if is_saved && storage.with_db(tsdb::Tsdb::sync).await.is_ok() {
        membership.resign().await;
    }
}

/// Returns when the store has to be opened again. Until then, health shows whether the disk is broken.
async fn until_stuck(node: &Node, storage: &Storage) {
    let (mut ticks, mut works_since) = (ticks(PROBE_PERIOD), None);
    loop {
        ticks.tick().await;
        let failure = storage
            .disk
            .is_broken()
            .then_some("writes to the disk keep failing; see the log for the cause");
        node.components.health.set_failure(failure);
        storage.report_full_disk();
        let store = Arc::clone(&storage.snapshots.store);
        let is_stuck =
            storage.disk.keeps_failing() && node.offload().run(move || store.can_reopen()).await;
        works_since = is_stuck.then(|| works_since.unwrap_or_else(Instant::now));
        // After a full disk, the store mostly resumes by itself when it has noticed the room.
        let may_resume = failure.is_none() && !storage.disk.is_read_only();
        if works_since.is_some_and(|since| !may_resume || since.elapsed() >= PATIENCE) {
            return;
        }
    }
}

impl Ending {
    /// Closes the storage after all tasks have ended. `may_adopt` allows a disk of another cluster to join this one.
    pub(crate) fn finish(
        self,
        node: &Node,
        storage: &Storage,
        may_adopt: bool,
    ) -> Result<(), Error> {
        let closed = storage.db.close().map_err(Error::Sync);
        match self {
            // A read-only process has nothing to sync.
            Self::Shutdown if storage.disk.is_read_only() => Ok(()),
            Self::Shutdown => closed,
            Self::StuckStore => Err(Error::Restart(
                "the store refuses writes, but the disk works again",
            )),
            Self::ForeignDisk if !may_adopt => Err(Error::ForeignDisk),
            Self::ForeignDisk => {
                warn!("adopting the disk of another cluster; its samples get no further copies");
                storage
                    .db
                    .record_unreplicated(node.now())
                    .map_err(Error::Sync)?;
                storage.state.forget_cluster().map_err(Error::SavedState)?;
                Err(Error::Restart("the disk joins another cluster"))
            }
        }
    }
}
