//! What the disk remembers of the cluster. Discoverers that have lost their state restore it from this.
use std::sync::Arc;

use cluster::{Disk, Past, Seen};
use proto::v1;
use tokio::sync::watch;
use tsdb::Tsdb;

use super::Replica;
use crate::{settings::Settings, storage::state::SavedState};

/// Returns what the previous process has left in `saved` and `db`.
pub(crate) fn recall(
    settings: &Settings,
    saved: &SavedState,
    db: &Tsdb,
    disk: watch::Receiver<Disk>,
) -> Past {
    let is_bound = !settings.is_only_ingester;
    let state = saved.cluster.clone().filter(|_| is_bound);
    let (version, epoch) = state.as_ref().map_or((0, 0), |s| (s.version, s.epoch));
    let seen = Seen {
        cluster: state.as_ref().map_or(0, |_| saved.identity),
        version: version.max(saved.checkpoint.cluster_version),
        epoch: epoch.max(saved.epoch),
        last_deletion: db.last_deletion(),
    };
    let config = saved.config.clone();
    Past {
        disk,
        seen: Some(seen),
        state: state.map(|state| Arc::new(v1::ClusterState { config, ..state })),
        is_bound,
    }
}

/// Saves each version of the cluster's state.
pub(crate) async fn remember(replica: Arc<Replica>) {
    let (mut states, mut saved) = (replica.node.cluster.clone(), 0);
    loop {
        let newer = states.wait_for(|cluster| cluster.epoch > 0 && cluster.version != saved);
        let Ok(cluster) = newer.await.map(|cluster| Arc::clone(&cluster)) else {
            return;
        };
        saved = cluster.version;
        replica
            .storage
            .save("cluster", move |state| state.save_cluster(&cluster))
            .await;
    }
}
