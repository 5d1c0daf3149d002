//! The gRPC service of a ruler.
use std::{sync::Arc, time::Duration};

use futures::stream::BoxStream;
use model::Labels;
use proto::v1::{self, ruler_server::Ruler};
use rules::AlertState;
use tokio::{sync::watch, time::timeout};
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use crate::{
    configuration::LoadedConfig,
    notify::Notifier,
    peers::{self, Peers},
    placement::owns,
    states::States,
    status,
};

/// How long a request waits for the configuration that its querier knows.
const MAX_CONFIG_DELAY: Duration = Duration::from_secs(1);

/// Serves queriers and other rulers.
pub(crate) struct Service {
    pub(crate) states: Arc<States>,
    pub(crate) notifier: Notifier,
    pub(crate) config: watch::Receiver<Arc<LoadedConfig>>,
    pub(crate) presence: watch::Receiver<v1::Presence>,
    pub(crate) peers: watch::Receiver<Peers>,
    pub(crate) stop: CancellationToken,
}

impl Service {
    /// Returns the labels of the firing alerts of the groups that this ruler evaluates.
    fn firing(&self) -> Vec<Labels> {
        let own = *self.presence.borrow();
        let others: Vec<_> = self.peers.borrow().values().flatten().copied().collect();
        let rules = self.states.rules();
        let groups = rules
            .groups
            .iter()
            .filter(|(key, _)| owns(**key, &own, &others));
        let alerts = groups
            .flat_map(|(_, group)| &group.rules)
            .flat_map(|rule| rule.alerts.iter());
        let firing = alerts.filter(|alert| alert.state() == AlertState::Firing);
        firing.map(|alert| alert.labels.clone()).collect()
    }
}

#[tonic::async_trait]
impl Ruler for Service {
    type FollowStream = BoxStream<'static, Result<v1::RulerUpdate, Status>>;

    async fn rules(
        &self,
        request: Request<v1::RulesRequest>,
    ) -> Result<Response<v1::RulesResponse>, Status> {
        let (request, mut version) = (request.into_inner(), self.states.version());
        let _ = timeout(
            MAX_CONFIG_DELAY,
            version.wait_for(|version| *version >= request.config_version),
        )
        .await;
        let rules = self.states.rules();
        let describe = |group| status::group(group, !request.without_alerts);
        Ok(Response::new(v1::RulesResponse {
            groups: rules.groups.values().map(describe).collect(),
            config_version: *version.borrow(),
        }))
    }

    async fn routing(
        &self,
        _: Request<v1::RoutingRequest>,
    ) -> Result<Response<v1::RoutingResponse>, Status> {
        let current = Arc::clone(&self.config.borrow());
        let routing = self.notifier.routing(&self.firing(), &current.config).await;
        Ok(Response::new(routing))
    }

    async fn follow(
        &self,
        request: Request<v1::FollowRequest>,
    ) -> Result<Response<Self::FollowStream>, Status> {
        cluster::check_role(&request, v1::Role::Ruler)?;
        if self.stop.is_cancelled() {
            return Err(Status::unavailable("it has stopped"));
        }
        let (states, presence) = (Arc::clone(&self.states), self.presence.clone());
        Ok(Response::new(Box::pin(peers::updates(
            states,
            presence,
            self.stop.clone(),
        ))))
    }
}
