//! Prometheus' HTTP API, as far as Grafana and other clients use it.
//!
//! Source: Prometheus, `web/api/v1/api.go`.
mod admin;
mod admission;
mod archive;
mod backfill;
mod backtest;
mod body;
mod cardinality;
mod cluster;
mod cors;
mod drop;
mod error;
mod exemplars;
mod explanation;
mod features;
mod federate;
mod form;
mod import;
mod labels;
mod lifecycle;
mod local_replay;
mod members;
mod metadata;
mod notifications;
mod openapi;
mod otlp;
mod params;
mod push;
mod queries;
mod query;
mod relabelling;
mod remote_read;
mod replay;
mod reply;
mod result;
mod retention;
mod routes;
mod routing;
mod rule_check;
mod rules;
mod search;
mod self_metrics;
mod senders;
mod status;
mod storage;
mod targets;
mod trace;
mod tree;
mod tsdb;
mod unrouted;
mod usage;
mod whoami;
mod write;

use std::{ops::Deref, sync::Arc};

use ::cluster::Discoverers;
use axum::{Router, middleware, routing::get};
use model::Timestamp;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

pub(crate) use error::ApiError;
pub use local_replay::LocalReplay;
pub(crate) use notifications::Notifications;
pub(crate) use params::Params;
pub(crate) use push::Receiver;
pub(crate) use replay::Replays;
pub(crate) use reply::{Answered, Reply};

use crate::{
    Settings,
    access::{Access, Guard},
    query::{Engine, TeamPlaces},
};

/// The state of a handler, made for its request.
pub(crate) struct Api {
    /// Evaluates queries and calls the ingesters. It reads only the series that the caller may see.
    pub(crate) engine: Engine,
    pub(crate) access: Access,
    pub(crate) shared: Arc<ApiState>,
}

impl Deref for Api {
    type Target = ApiState;

    fn deref(&self) -> &ApiState {
        &self.shared
    }
}

/// The state that all requests share.
pub(crate) struct ApiState {
    pub(crate) guard: Arc<Guard>,
    /// Reads all series, for answers that depend on those of other teams.
    pub(crate) whole: Engine,
    /// The active series of each team.
    pub(crate) team_series: watch::Receiver<Option<proto::v1::TeamSeries>>,
    /// Calls the leading discoverer.
    pub(crate) discoverers: Discoverers,
    /// Accepts remote writes.
    pub(crate) receiver: Receiver,
    /// The settings of the querier.
    pub(crate) settings: Settings,
    /// The time at which the querier started.
    pub(crate) started: Timestamp,
    /// One for each remote read that may run.
    pub(crate) remote_reads: TeamPlaces,
    pub(crate) replays: Replays,
    pub(crate) notifications: Notifications,
    /// Stops the process.
    pub(crate) shutdown: CancellationToken,
}

/// Returns the routes of the API and of the web UI, with `probes`.
pub(crate) fn router(api: Arc<Api>, probes: Router) -> Router {
    let cors = middleware::from_fn_with_state(api.settings.cors_origin.clone(), cors::allow);
    let (mut v1, mut others) = (Router::new(), Router::new());
    for route in routes::all() {
        match route.path.strip_prefix("/api/v1") {
            Some(path) => v1 = v1.route(path, route.handler),
            None => others = others.route(route.path, route.handler),
        }
    }
    // A browser asks with OPTIONS before it learns that a path is unknown.
    let v1 = v1
        .fallback(unrouted::wrong_path)
        .method_not_allowed_fallback(unrouted::wrong_method);
    let (v1, guard) = (v1.layer(cors), Arc::clone(&api));
    others
        .nest("/api/v1", v1.clone())
        // Mimir has the API there.
        .nest("/prometheus/api/v1", v1)
        .route(otlp::GRPC_PATH, routes::otlp_grpc())
        .route("/-/reload", get(lifecycle::wrong_method))
        .route("/-/quit", get(lifecycle::wrong_method))
        .route("/runbooks/{name}", get(crate::runbooks::runbook))
        .merge(crate::page::router())
        .fallback(unrouted::wrong_path)
        .with_state(api)
        .merge(probes)
        .method_not_allowed_fallback(unrouted::wrong_method)
        .layer(middleware::from_fn_with_state(
            guard,
            admission::guard_others,
        ))
}
