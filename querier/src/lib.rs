//! The querier: Prometheus' HTTP API over a cluster of ingesters.
//!
//! ```text
//! request -> parameters -> plan -> samples or aggregates from the ingesters -> merge -> evaluation -> JSON
//! ```
//!
//! A querier has no state of its own but a cache: membership comes from the discoverers, samples from the ingesters, rules from the
//! rulers.

mod access;
mod activity;
pub mod answers;
mod api;
mod args;
mod cache;
mod configuration;
mod delete;
mod embedded;
mod grpc;
mod json;
mod limits;
mod metrics;
mod number;
mod page;
mod query;
mod read;
mod read_counts;
mod ready;
mod runbooks;
mod settings;
#[cfg(test)]
mod testing;
mod times;
mod union;
mod usage;
mod visible;
mod write;

pub use api::LocalReplay;
pub use args::{ApiArgs, Args, QueryArgs};
pub use embedded::{Answered, Embedded};
pub use limits::ApiLimits;
pub use query::REFUSED_FOR_MEMORY;
pub use settings::{HaSettings, PushSettings, QuerySettings, Settings, Strategy};

use std::{sync::Arc, time::Duration};

use cluster::{Cluster, Load, Membership, Past};
use futures::{FutureExt as _, future::BoxFuture};
use prometheus_client::registry::Registry;
use proto::v1::{
    activity_server::ActivityServer,
    querier_server::{Querier, QuerierServer},
};
use runtime::{Components, Readiness, RunError, TaskError, Tasks, base_router};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{
    access::{Access, Guard},
    api::{Api, ApiState, Notifications, Receiver},
    metrics::{AccessMetrics, HttpMetrics, Metrics, WriteMetrics},
    query::{Engine, View},
};

/// How long running queries may go on after shutdown.
const GRACE: Duration = Duration::from_secs(10);

/// Runs a querier until `shutdown`.
///
/// # Errors
/// [`RunError`]
pub fn run(
    mut settings: Settings,
    components: Components,
    shutdown: CancellationToken,
) -> BoxFuture<'static, Result<(), RunError>> {
    Box::pin(async move {
        let listeners = settings.member.listen(&components).await?;
        let mut tasks = Tasks::new(shutdown.clone());
        let membership = Membership::start(
            &mut tasks,
            &components,
            &settings.member,
            Past::default(),
            Load::default,
        );

        let mut registry = Registry::default();
        let metrics = Arc::new(Metrics::new(&mut registry));
        let receiver = Receiver::new(
            WriteMetrics::new(&mut registry),
            components.memory.capacity(),
        );
        let guard = Arc::new(Guard::new(
            components.clone(),
            membership.cluster(),
            settings.is_teams_dry_run,
            access::OnlyTenant {
                chosen: settings.push.only_tenant.clone(),
                accepts_writes: settings.enable_remote_write_receiver
                    || settings.push.enable_otlp
                    || settings.enable_import_api,
                cluster: membership.cluster(),
                discoverers: membership.discoverers().clone(),
            },
            AccessMetrics::new(&mut registry),
        ));
        let http_metrics = HttpMetrics::new(&mut registry);
        // The ingester of the same process has a gauge with this name.
        if !settings.waits_for_ingester {
            metrics::register_lowest_timestamp(&mut registry);
        }
        let _exposed = components.exposed.add(registry);
        let readiness = Readiness::default();
        let probes = base_router(&components, readiness.clone());
        let started = components.clock.now();
        let view = view(&mut tasks, &components, membership.cluster());
        let until_ready = if settings.waits_for_ingester {
            ready::of_process(view.clone(), components.local.clone()).boxed()
        } else {
            ready::of_querier(view.clone()).boxed()
        };
        let mut engine = Engine::new(components, view, settings.query, metrics);
        engine.explosions = membership.explosions();
        tasks.spawn_until_stopped(
            "catalogs",
            engine.reader.ingesters.clone().follow_catalogs(),
        );

        let ready = http_metrics.ready.clone();
        let (member, ingesters) = (membership.clone(), engine.reader.ingesters.clone());
        tasks.spawn("readiness", move |stop| async move {
            let set_ready = |is_ready: bool| {
                ready.set(is_ready.into());
                readiness.set(is_ready);
            };
            let report = async {
                until_ready.await;
                ready::while_connected(member, ingesters, &set_ready).await;
            };
            stop.run_until_cancelled(report).await;
            set_ready(false);
            Ok::<_, TaskError>(())
        });
        let service = Arc::new(grpc::Service {
            engine: engine.for_rules(),
            guard: Arc::clone(&guard),
        });
        let _registration = (engine.components.local)
            .register::<dyn Querier>(settings.member.identity.grpc.clone(), service.clone());
        let service =
            QuerierServer::from_arc(service).max_encoding_message_size(proto::MAX_MESSAGE_BYTES);
        let activity = ActivityServer::new(activity::Service(engine.clone()))
            .max_encoding_message_size(proto::MAX_MESSAGE_BYTES);
        if let Some(counts) = engine.read_counts.clone() {
            let (engine, id) = (engine.clone(), settings.member.identity.id.clone());
            tasks.spawn("usage", |stop| usage::saving::run(engine, counts, id, stop));
        }
        let shared = Arc::new(ApiState {
            notifications: Notifications::start(
                &mut tasks,
                &engine,
                membership.clone(),
                Arc::clone(&guard),
                &settings,
            ),
            replays: api::Replays::default(),
            waiting_room: query::WaitingRoom::new(
                settings.member.web.max_connections,
                engine.reader.max_total_memory,
            ),
            remote_reads: query::TeamPlaces::new(match settings.limits.concurrent_reads {
                0 => usize::MAX,
                n => n,
            }),
            shutdown,
            guard,
            whole: engine.clone(),
            team_series: membership.team_series(),
            discoverers: membership.discoverers().clone(),
            receiver,
            settings,
            started,
        });
        let api = Api {
            engine,
            access: Access::default(),
            shared,
        };
        let preflights = api::preflights(api.settings.cors_origin.clone());
        let router = http_metrics.observe(api::router(Arc::new(api), probes));
        let http = listeners.http.with_preflights(preflights);
        tasks.spawn("http", |stop| {
            http.with_further_logins().serve(router, stop)
        });
        let routes = tonic::service::Routes::new(service).add_service(activity);
        listeners.grpc.start(&mut tasks, routes);
        Ok(tasks.run(GRACE).await?)
    })
}

/// Starts to follow the cluster's state and configuration.
fn view(
    tasks: &mut Tasks,
    components: &Components,
    cluster: watch::Receiver<Arc<Cluster>>,
) -> View {
    let (to, configuration) = watch::channel(Arc::default());
    let follow = configuration::follow(components.clone(), cluster.clone(), to);
    tasks.spawn_until_stopped("configuration", follow);
    View {
        cluster,
        configuration,
    }
}
