//! Follows the state of the cluster: one discoverer at a time, the next one when a stream ends or lags, and the ingesters while none answers.
mod replacement;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use futures::{Stream, StreamExt as _, stream};
use proto::v1;
use runtime::{Chain, Channels, Tasks};
use tokio::sync::{Notify, watch};
use tonic::{Code, Status, Streaming};
use tracing::{debug, warn};

use self::replacement::ForeignAnswers;
use crate::{Cluster, Discoverers, Past, cache};

/// The pause before the next discoverer is watched.
const RETRY: Duration = Duration::from_millis(250);
/// How long a discoverer may take to send a state that the leader has.
const MIN_PATIENCE: Duration = Duration::from_secs(2);
/// That time doubles up to this one while no discoverer keeps it, since the state may be large.
const MAX_PATIENCE: Duration = Duration::from_secs(64);
/// The least time between two requests to the ingesters.
const CACHE_INTERVAL: Duration = Duration::from_secs(1);

/// Starts a task that follows the state of the cluster, with the configuration that `role` may read.
pub fn follow(
    tasks: &mut Tasks,
    discoverers: Discoverers,
    role: v1::Role,
) -> watch::Receiver<Arc<Cluster>> {
    follow_after(
        tasks,
        discoverers,
        role,
        Past::default(),
        watch::Sender::default(),
    )
}

/// Like [`follow`], but ignores states that do not continue `past`.
///
/// If another cluster has replaced the own one, a member without data follows it. One whose disk is bound sets `is_foreign`.
pub(crate) fn follow_after(
    tasks: &mut Tasks,
    discoverers: Discoverers,
    role: v1::Role,
    past: Past,
    is_foreign: watch::Sender<bool>,
) -> watch::Receiver<Arc<Cluster>> {
    let own = discoverers.channels.cluster().clone();
    own.set(past.reported(&Cluster::default()).cluster);

    let (to, cluster) = watch::channel(Arc::default());
    tasks.spawn_until_stopped("cluster watch", async move {
        let (unanswered, channels) = (Notify::new(), &discoverers.channels);
        let has_offered = AtomicBool::new(false);
        let watch = async {
            discoverers.choose_cluster().await;

            let mut patience = MIN_PATIENCE;
            let mut foreign = ForeignAnswers::default();
            for address in discoverers.addresses().iter().cycle() {
                let follow = async {
                    match open(&discoverers, address, role).await {
                        Ok(states) => publish(states, address, role, &past, &has_offered, channels, &to).await,
                        Err(status) => {
                            unanswered.notify_one();
                            status
                        }
                    }
                };
                let ended = tokio::select! {
                    biased;
                    ended = follow => ended,
                    () = until_behind(&discoverers, &to, &mut patience) => Status::unavailable("it lags behind the leader"),
                };
                debug!(%address, error = ended.message(), "cluster watch ended");
                if ended.code() == Code::Aborted {
                    let request = past.offer(&Arc::clone(&to.borrow()));
                    has_offered.store(discoverers.offer(request).await, Relaxed);
                }

                foreign.record(&ended);
                let has_reached = to.borrow().version > 0;
                match foreign.replacement(discoverers.addresses().len(), has_reached) {
                    Some(_) if past.is_bound => _ = is_foreign.send_replace(true),
                    Some(cluster) if role != v1::Role::Discoverer => {
                        warn!(cluster, "all discoverers belong to another cluster, following it");
                        own.set(cluster);
                    }
                    _ => {}
                }
                tokio::time::sleep(RETRY).await;
            }
        };
        let ask_ingesters = async {
            while !discoverers.ingesters.is_empty() {
                unanswered.notified().await;
                let known = Arc::clone(&to.borrow());
                if let Some(newer) = cache::newer_state(&discoverers, role, &known).await {
                    let states = stream::iter([Ok(newer)]);
                    publish(states, "an ingester", role, &past, &has_offered, channels, &to).await;
                }
                tokio::time::sleep(CACHE_INTERVAL).await;
            }
        };
        tokio::join!(biased; watch, ask_ingesters);
    });
    cluster
}

/// Returns when a state of the leader has not been published within `patience`.
async fn until_behind(
    discoverers: &Discoverers,
    published: &watch::Sender<Arc<Cluster>>,
    patience: &mut Duration,
) {
    let (mut committed, mut states) = (discoverers.committed.subscribe(), published.subscribe());
    loop {
        let version = *committed.borrow_and_update();
        let arrival = states.wait_for(|state| state.version >= version);
        if tokio::time::timeout(*patience, arrival).await.is_err() {
            *patience = MAX_PATIENCE.min(*patience * 2);
            return;
        }
        *patience = MIN_PATIENCE;
        // This cannot fail, since `discoverers` has the sender.
        let _ = committed.changed().await;
    }
}

/// Opens the stream of the discoverer at `address`.
async fn open(
    discoverers: &Discoverers,
    address: &str,
    role: v1::Role,
) -> Result<Streaming<v1::ClusterState>, Status> {
    let request = v1::WatchRequest {
        leader_only: false,
        with_earlier_maps: false,
        role: role.into(),
    };
    let mut client = discoverers.client(address)?;
    Ok(client.watch(request).await?.into_inner())
}

/// Publishes the states of one stream, except those that are older than the published one. Returns why the stream ended.
///
/// A state that lacks known ingesters ends the stream with [`Code::Aborted`], unless the member `has_offered` them to the leader.
async fn publish(
    mut messages: impl Stream<Item = Result<v1::ClusterState, Status>> + Unpin,
    address: &str,
    role: v1::Role,
    past: &Past,
    has_offered: &AtomicBool,
    channels: &Channels,
    to: &watch::Sender<Arc<Cluster>>,
) -> Status {
    // Each message builds on the previous one, even while the discoverer lags behind the one that was watched before.
    let mut reported = Arc::<Cluster>::default();
    while let Some(message) = messages.next().await {
        reported = match message.map(|message| reported.updated(message)) {
            Ok(Ok(cluster)) => Arc::new(cluster),
            Ok(Err(error)) => {
                warn!(%address, error = %Chain(&error), "invalid state from a discoverer");
                return Status::data_loss(error.to_string());
            }
            Err(status) => return status,
        };
        if past.admits(&to.borrow(), &reported) {
            if past.knows_more_ingesters(&to.borrow(), &reported) && !has_offered.load(Relaxed) {
                return Status::aborted("the state lacks ingesters");
            }
            has_offered.store(false, Relaxed);
            // A discoverer keeps the cluster of its own Raft log.
            if role != v1::Role::Discoverer || channels.cluster().get() == 0 {
                channels.cluster().set(reported.seen().cluster);
            }
            // Whoever sees a member must be able to reach it, however late its name resolves.
            channels.set_ips(reported.ips());
            to.send_replace(Arc::clone(&reported));
        }
    }
    Status::unavailable("the stream ended")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_states_of_a_lagging_discoverer_are_published_once_it_has_caught_up() {
        let member = |node: &u32| v1::Member {
            node: *node,
            ..Default::default()
        };
        let message = |version, changed: &[u32], removed: &[u32]| {
            Ok(v1::ClusterState {
                version,
                members: changed.iter().map(member).collect(),
                member_changes: version > 1,
                removed_members: removed.to_vec(),
                ..Default::default()
            })
        };
        let messages = [
            message(1, &[1, 2], &[]),
            message(2, &[3], &[1]),
            message(4, &[2, 4], &[]),
        ];
        let published = async |n_messages| {
            let to = watch::Sender::new(Arc::new(Cluster {
                version: 3,
                ..Cluster::default()
            }));
            let messages = stream::iter(messages.clone()).take(n_messages);
            let channels = Channels::new(Arc::new(runtime::Tcp));
            publish(
                messages,
                "discoverer",
                v1::Role::Querier,
                &Past::default(),
                &AtomicBool::new(false),
                &channels,
                &to,
            )
            .await;
            let cluster = to.borrow();
            (
                cluster.version,
                cluster.members.iter().map(|m| m.node).collect(),
            )
        };
        assert_eq!(published(2).await, (3, vec![]));
        assert_eq!(published(3).await, (4, vec![2, 3, 4]));
    }
}
