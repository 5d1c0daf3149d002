//! Prometheus' HTTP API, as far as Grafana and other clients use it.
//!
//! Source: Prometheus, `web/api/v1/api.go`.
mod admin;
mod archive;
mod backfill;
mod backtest;
mod body;
mod cardinality;
mod cluster;
mod cors;
mod error;
mod exemplars;
mod explanation;
mod features;
mod federate;
mod import;
mod labels;
mod lifecycle;
mod local_replay;
mod metadata;
mod notifications;
mod openapi;
mod otlp;
mod params;
mod push;
mod query;
mod relabelling;
mod remote_read;
mod replay;
mod reply;
mod result;
mod routes;
mod routing;
mod rule_check;
mod rulers;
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
mod write;

use std::sync::Arc;

use ::cluster::Discoverers;
use axum::{
    Router,
    http::StatusCode,
    middleware,
    routing::{get, post},
};
use model::Timestamp;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

pub(crate) use error::ApiError;
pub use local_replay::LocalReplay;
pub(crate) use notifications::Notifications;
pub(crate) use params::Params;
pub(crate) use push::Receiver;
pub(crate) use replay::Replays;
pub(crate) use reply::{Answered, Reply};

use crate::{Settings, query::Engine};

/// The state that the handlers share.
pub(crate) struct Api {
    /// Evaluates queries and calls the ingesters.
    pub(crate) engine: Engine,
    /// Calls the leading discoverer.
    pub(crate) discoverers: Discoverers,
    /// Accepts remote writes.
    pub(crate) receiver: Receiver,
    /// The settings of the querier.
    pub(crate) settings: Settings,
    /// The time at which the querier started.
    pub(crate) started: Timestamp,
    /// One for each remote read that may run.
    pub(crate) remote_reads: Arc<Semaphore>,
    pub(crate) replays: Replays,
    pub(crate) notifications: Notifications,
    /// Stops the process.
    pub(crate) shutdown: CancellationToken,
}

/// Returns the routes of the API and of the web UI.
pub(crate) fn router(api: Arc<Api>) -> Router {
    let cors = middleware::from_fn_with_state(api.settings.cors_origin.clone(), cors::allow);
    let (mut v1, mut others) = (Router::new(), Router::new());
    for route in routes::all() {
        match route.path.strip_prefix("/api/v1") {
            Some(path) => v1 = v1.route(path, route.handler),
            None => others = others.route(route.path, route.handler),
        }
    }
    others
        .nest("/api/v1", v1.layer(cors))
        .route(
            "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export",
            post(otlp::grpc),
        )
        .route("/-/reload", get(lifecycle::wrong_method))
        .route("/-/quit", get(lifecycle::wrong_method))
        .merge(crate::page::router())
        .fallback(async || (StatusCode::NOT_FOUND, "404 page not found\n"))
        .with_state(api)
}
