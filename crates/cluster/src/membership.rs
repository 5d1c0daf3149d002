//! Membership in the cluster: a member joins, renews its lease, and follows the cluster's state.
use std::{sync::Arc, time::Duration};

use model::{Millis, NodeId};
use proto::v1;
use runtime::{Components, Tasks};
use tokio::{
    sync::watch,
    time::{Instant, MissedTickBehavior},
};
use tonic::{Code, Status};
use tracing::{debug, info, warn};

use crate::{Cluster, Discoverers, Disk, Identity, MemberSettings, follow};

/// How long a member counts as healthy after its last heartbeat.
pub const LEASE: Duration = Duration::from_secs(10);
/// How often the lease is renewed.
const HEARTBEAT: Duration = Duration::from_secs(2);
/// The pause after a call that failed.
const RETRY: Duration = Duration::from_millis(250);

/// What a member reports with each heartbeat.
#[derive(Clone, Debug, Default)]
pub struct Load {
    /// Active series.
    pub n_series: u64,
    /// Scraped targets.
    pub n_targets: u64,
    /// The number of shards of which samples are missing.
    pub n_lacking_shards: u64,
    /// The number of series of each shard that has any.
    pub shards: Vec<v1::ShardLoad>,
    /// True while the member cannot store samples. It sends no heartbeats then, so that others stand in.
    pub is_disk_failing: bool,
    /// How long samples are kept; `None` if there is no limit.
    pub retention: Option<Millis>,
}

/// This process as a member of the cluster. Clones share their state.
#[derive(Clone)]
pub struct Membership {
    discoverers: Discoverers,
    node: watch::Receiver<Option<NodeId>>,
    renewed: watch::Receiver<Option<Renewal>>,
    cluster: watch::Receiver<Arc<Cluster>>,
}

/// A renewal of the lease.
#[derive(Clone, Copy, Debug)]
struct Renewal {
    /// When the heartbeat was sent.
    sent_at: Instant,
    /// The version of the cluster's state when the leader received it.
    version: u64,
}

impl Membership {
    /// Starts the tasks that join the cluster, renew the lease with the current `load`, and follow the cluster's state.
    ///
    /// The member joins again for each new version of `disk`.
    pub fn start(
        tasks: &mut Tasks,
        components: &Components,
        settings: &MemberSettings,
        disk: watch::Receiver<Disk>,
        load: impl Fn() -> Load + Send + Sync + 'static,
    ) -> Self {
        let discoverers = Discoverers::new(
            settings.discoverers.iter().cloned(),
            components.channels.clone(),
        )
        .with_ingesters(&settings.ingesters);
        let (node_to, node) = watch::channel(None);
        let (renewed_to, renewed) = watch::channel(None);
        let identity = settings.identity.clone();
        let lease = hold_lease(
            discoverers.clone(),
            identity,
            disk,
            load,
            node_to,
            renewed_to,
        );
        tasks.spawn_until_stopped("membership lease", lease);
        let cluster = follow(tasks, discoverers.clone(), settings.identity.role);
        Self {
            discoverers,
            node,
            renewed,
            cluster,
        }
    }

    /// Returns the discoverers.
    pub fn discoverers(&self) -> &Discoverers {
        &self.discoverers
    }

    /// Returns this member's number; `None` until it has joined, and after it has left.
    pub fn node(&self) -> watch::Receiver<Option<NodeId>> {
        self.node.clone()
    }

    /// Returns true while the lease is valid: the leader received a heartbeat less than [`LEASE`] ago.
    pub fn is_leased(&self) -> bool {
        let renewed = *self.renewed.borrow();
        renewed.is_some_and(|renewal| renewal.sent_at.elapsed() < LEASE)
    }

    /// Returns the time of the last heartbeat, if `cluster` includes all changes up to this time.
    pub fn confirmed(&self, cluster: &Cluster) -> Option<Instant> {
        let renewed = (*self.renewed.borrow())?;
        (cluster.version >= renewed.version).then_some(renewed.sent_at)
    }

    /// Returns the cluster's state.
    pub fn cluster(&self) -> watch::Receiver<Arc<Cluster>> {
        self.cluster.clone()
    }
}

/// Joins and renews the lease until the member has left; joins again when the leader does not know the node.
async fn hold_lease(
    discoverers: Discoverers,
    identity: Identity,
    mut disk: watch::Receiver<Disk>,
    load: impl Fn() -> Load,
    to: watch::Sender<Option<NodeId>>,
    renewed: watch::Sender<Option<Renewal>>,
) {
    let mut tick = tokio::time::interval(HEARTBEAT);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut node = disk.borrow().node;
    loop {
        let current = Disk {
            node,
            ..*disk.borrow_and_update()
        };
        let is_rejoin = to.borrow().is_some();
        node = join(&discoverers, &identity, current, is_rejoin).await;
        let is_new = to.send_if_modified(|known| known.replace(node) != Some(node));
        if is_new {
            info!(id = %identity.id, node = node.0, "joined the cluster");
        }
        loop {
            tokio::select! {
                _ = tick.tick() => {}
                Ok(()) = disk.changed() => break,
            }
            let load = load();
            if load.is_disk_failing {
                debug!("no heartbeat, since the disk is full or fails");
                continue;
            }
            // The lease starts when the heartbeat is sent, not when its answer arrives.
            let sent_at = Instant::now();
            match heartbeat(&discoverers, node, load).await {
                Ok(answer) if answer.has_left => {
                    info!(id = %identity.id, node = node.0, "left the cluster");
                    to.send_replace(None);
                    return to.closed().await;
                }
                Ok(answer) => {
                    let version = answer.version;
                    renewed.send_replace(Some(Renewal { sent_at, version }));
                }
                Err(status) if status.code() == Code::NotFound => break,
                Err(status) => {
                    debug!(error = status.message(), "heartbeat failed");
                    tick.reset_after(RETRY);
                }
            }
        }
    }
}

/// Joins with `disk`, and returns the number of the member.
async fn join(
    discoverers: &Discoverers,
    identity: &Identity,
    disk: Disk,
    is_rejoin: bool,
) -> NodeId {
    let mut is_rivalry_logged = false;
    loop {
        let request = v1::JoinRequest {
            id: identity.id.clone(),
            role: identity.role.into(),
            http: identity.http.clone(),
            grpc: identity.grpc.clone(),
            zone: identity.zone.clone(),
            node: disk.node.0,
            previous_disk_version: disk.previous_version,
            disk_version: disk.version,
            is_rejoin,
        };
        let joined = discoverers
            .on_leader(|mut client| {
                let request = request.clone();
                async move { client.join(request).await }
            })
            .await;
        match joined {
            Ok(answer) => return NodeId(answer.into_inner().node),
            Err(status) if status.code() == Code::AlreadyExists && !is_rivalry_logged => {
                warn!(error = status.message(), "waiting to join");
                is_rivalry_logged = true;
            }
            Err(status) => debug!(error = status.message(), "join failed"),
        }
        tokio::time::sleep(RETRY).await;
    }
}

async fn heartbeat(
    discoverers: &Discoverers,
    node: NodeId,
    load: Load,
) -> Result<v1::HeartbeatResponse, Status> {
    let request = v1::HeartbeatRequest {
        node: node.0,
        n_series: load.n_series,
        n_targets: load.n_targets,
        shards: load.shards,
        n_lacking_shards: load.n_lacking_shards,
        retention_millis: load.retention.map(Millis::as_millis),
    };
    let renewed = discoverers.on_leader(|mut client| {
        let request = request.clone();
        async move { client.heartbeat(request).await }
    });
    renewed.await.map(tonic::Response::into_inner)
}
