//! The stream of cluster states to one watcher.
use std::{sync::Arc, time::Duration};

use model::NodeId;
use proto::v1;
use tokio::sync::watch;
use tonic::Status;

use super::{MIN_PAUSE, Service, updates::Updates};
use crate::{
    lease::Load,
    raft::Leadership,
    state::{State, VERSION_GAP},
    watcher::Watcher,
};

/// How often the leader sends the loads of members if nothing else changes.
const LOAD_INTERVAL: Duration = Duration::from_secs(5);
/// A discoverer that knows no leader for this long is cut off from the majority, since elections are faster.
const MAX_TIME_WITHOUT_LEADER: Duration = Duration::from_secs(3);

/// The states for one watcher.
///
/// A discoverer that is cut off sends its last state, without a leader, so that members can start while there is no quorum. Then it
/// ends the stream, and the watcher tries the next discoverer.
pub(super) struct StateUpdates {
    service: Service,
    /// The role of the watcher.
    role: v1::Role,
    state: watch::Receiver<Arc<State>>,
    leadership: watch::Receiver<Leadership>,
    teams_of_start: watch::Receiver<Option<v1::TeamsFile>>,
    watcher: Watcher,
    /// The version of the last message.
    sent: Option<u64>,
}

impl StateUpdates {
    pub(super) fn new(service: &Service, request: v1::WatchRequest) -> Self {
        Self {
            role: request.role(),
            state: service.group.state(),
            leadership: service.group.leadership(),
            teams_of_start: service.reloader.teams_of_start.subscribe(),
            watcher: Watcher::new(request.with_earlier_maps),
            sent: None,
            service: service.clone(),
        }
    }

    fn sends_loads(&self) -> bool {
        self.role != v1::Role::Ingester && self.service.check_leader().is_ok()
    }
}

impl Updates for StateUpdates {
    type Message = v1::ClusterState;

    async fn next(&mut self) -> Option<Result<v1::ClusterState, Status>> {
        if self.sent.is_some() {
            tokio::time::sleep(MIN_PAUSE).await;
            let has_leader = *self.leadership.borrow() != Leadership::Nobody;
            let sends_loads = self.sends_loads();
            tokio::select! {
                changed = self.state.changed() => changed.ok()?,
                changed = self.leadership.changed() => changed.ok()?,
                changed = self.teams_of_start.changed() => changed.ok()?,
                () = tokio::time::sleep(LOAD_INTERVAL), if sends_loads => {}
                () = tokio::time::sleep(MAX_TIME_WITHOUT_LEADER), if !has_leader => {
                    let id = &self.service.id;
                    let text = format!("{id} is cut off from the majority of discoverers");
                    return Some(Err(Status::unavailable(text)));
                }
            }
        }
        let state = self.state.borrow_and_update().clone();
        let sent = self.sent.replace(state.version);
        if sent.is_some_and(|sent| state.version >= sent + VERSION_GAP) {
            // Changes cannot describe that.
            return Some(Err(Status::unavailable("the state was restored")));
        }
        self.leadership.mark_unchanged();
        let loads = if self.sends_loads() {
            self.service.loads()
        } else {
            Vec::new()
        };
        let leader = self.service.group.leader_id(&self.service.id);
        let mut message = self.watcher.message(&state, leader, loads);
        message.has_reload_failed = self.service.reloader.metrics.has_reload_failed();
        message.awaits_teams = self.service.reloader.awaits_teams(&state);
        if self.role != v1::Role::Ingester {
            message.deletions.clear();
        }
        if let Some(config) = message.config.take() {
            let (role, offload) = (self.role, self.service.reloader.source.offload);
            let readable = move || cluster::readable_config(role, config);
            message.config = offload.run(readable).await;
        }
        Some(Ok(message))
    }
}

impl Service {
    /// Returns what the members have reported last.
    pub(super) fn loads(&self) -> Vec<v1::MemberLoad> {
        let state = self.group.current();
        self.leases.with(|leases, now| {
            let message = |(node, load): (NodeId, &Load)| v1::MemberLoad {
                node: node.0,
                n_series: load.n_series,
                n_targets: load.n_targets,
                n_lacking_shards: load.n_lacking_shards,
                usage: load.usage.clone(),
                aside: leases.aside(&state, node, now),
            };
            let loads = leases
                .loads()
                .filter(|(node, _)| state.members.contains_key(node));
            loads.map(message).collect()
        })
    }
}
