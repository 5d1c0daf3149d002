//! Starts the tasks of a ruler.
use std::{sync::Arc, time::Duration};

use cluster::{Cluster, Configurations, Disk, Load, Membership};
use futures::future::BoxFuture;
use prometheus_client::registry::Registry;
use proto::v1::ruler_server::RulerServer;
use runtime::{Components, ListenError, Readiness, TaskError, Tasks, base_router, serve_grpc};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{
    Settings,
    alertmanagers::{self, DiscoveredAlertmanagers},
    configuration::watch_configuration,
    groups::{self, Evaluator, GroupStatuses},
    metrics::Metrics,
    notify::Notifier,
    service::Service,
};

/// How long running evaluations may take to finish at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

/// Why a ruler stopped.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A listener could not be bound.
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// A task failed.
    #[error(transparent)]
    Task(#[from] TaskError),
}

/// Runs a ruler until `shutdown` is cancelled.
///
/// # Errors
/// [`Error`]
pub fn run(
    mut settings: Settings,
    components: Components,
    shutdown: CancellationToken,
) -> BoxFuture<'static, Result<(), Error>> {
    Box::pin(async move {
        let listeners = settings.member.listen(&components).await?;
        let mut tasks = Tasks::new(shutdown);
        let mut registry = Registry::default();
        let metrics = Metrics::new(&mut registry);
        let exposed = components.exposed.clone();
        let _exposed = exposed.add(registry);
        let readiness = Readiness::default();

        let membership = Membership::start(
            &mut tasks,
            &components,
            &settings.member,
            Disk::none(),
            Load::default,
        );
        let discoverers = membership.discoverers().clone();
        let committed = Configurations::of(membership.cluster(), components.offload);
        let config = watch_configuration(&mut tasks, committed);
        let notifier = Notifier::new(metrics.clone());
        let status = GroupStatuses::default();

        let (mut node, mut cluster) = (membership.node(), membership.cluster());
        let ready = readiness.clone();
        tasks.spawn("readiness", move |stop| async move {
            let joined = async {
                let node = node.wait_for(Option::is_some).await.is_ok();
                let has_config = |cluster: &Arc<Cluster>| cluster.config.is_some();
                let config = cluster.wait_for(has_config).await.is_ok();
                ready.set(node && config);
            };
            stop.run_until_cancelled(joined).await;
            stop.cancelled().await;
            Ok::<_, TaskError>(())
        });
        let evaluator = Evaluator {
            components: components.clone(),
            membership,
            notifier: notifier.clone(),
            external_url: settings.external_url,
            metrics,
            status: Arc::clone(&status),
        };
        let (found, alertmanagers) = watch::channel(DiscoveredAlertmanagers::default());
        tasks.spawn_until_stopped("alertmanagers", alertmanagers::follow(discoverers, found));
        let service = Service {
            status,
            notifier: notifier.clone(),
            config: config.clone(),
        };
        let group_config = config.clone();
        tasks.spawn("groups", move |stop| {
            groups::run(evaluator, group_config, stop)
        });
        tasks.spawn("notifications", move |stop| async move {
            notifier.run(config, alertmanagers, components, stop).await;
            Ok::<_, TaskError>(())
        });
        let routes = tonic::service::Routes::new(RulerServer::new(service));
        tasks.spawn("grpc", move |stop| serve_grpc(listeners.grpc, routes, stop));
        let router = base_router(exposed, readiness);
        tasks.spawn("http", move |stop| listeners.http.serve(router, stop));
        Ok(tasks.run(SHUTDOWN_TIMEOUT).await?)
    })
}
