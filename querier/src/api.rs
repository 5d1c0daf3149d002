//! Prometheus' HTTP API, as far as Grafana and other clients use it.
//!
//! Source: Prometheus, `web/api/v1/api.go`.
mod admin;
mod body;
mod cardinality;
mod cluster;
mod cors;
mod error;
mod exemplars;
mod explanation;
mod features;
mod labels;
mod lifecycle;
mod metadata;
mod otlp;
mod params;
mod push;
mod query;
mod relabelling;
mod reply;
mod result;
mod routing;
mod rulers;
mod rules;
mod status;
mod targets;
mod times;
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

pub(crate) use error::ApiError;
pub(crate) use params::Params;
pub(crate) use push::Receiver;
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
}

/// Returns the routes of the API and of the web UI.
pub(crate) fn router(api: Arc<Api>) -> Router {
    let v1 = Router::new()
        .route("/query", get(query::instant).post(query::instant))
        .route("/query_range", get(query::range).post(query::range))
        .route(
            "/query_exemplars",
            get(exemplars::query).post(exemplars::query),
        )
        .route("/format_query", get(query::format).post(query::format))
        .route("/parse_query", get(tree::parse).post(tree::parse))
        .route("/labels", get(labels::names).post(labels::names))
        .route("/label/{name}/values", get(labels::values))
        .route("/series", get(labels::series).post(labels::series))
        .route("/targets", get(targets::targets))
        .route("/targets/metadata", get(metadata::of_targets))
        .route("/targets/relabel_steps", get(relabelling::steps))
        .route("/targets/trace", get(trace::trace))
        .route("/scrape_pools", get(targets::pools))
        .route("/metadata", get(metadata::of_metrics))
        .route("/rules", get(rules::rules))
        .route("/alerts", get(rules::alerts))
        .route("/alerts/routing", get(routing::routing))
        .route("/alertmanagers", get(rules::alertmanagers))
        .route("/write", post(write::write))
        .route("/otlp/v1/metrics", post(otlp::http))
        .route(
            "/admin/tsdb/delete_series",
            post(admin::delete_series).put(admin::delete_series),
        )
        .route(
            "/admin/tsdb/clean_tombstones",
            post(admin::clean_tombstones).put(admin::clean_tombstones),
        )
        .route(
            "/admin/tsdb/snapshot",
            post(admin::snapshot).put(admin::snapshot),
        )
        .route("/status/buildinfo", get(status::build_info))
        .route("/status/cardinality", get(cardinality::cardinality))
        .route("/status/cluster", get(cluster::cluster))
        .route("/status/config", get(status::config))
        .route("/status/flags", get(status::flags))
        .route("/status/runtimeinfo", get(status::runtime_info))
        .route("/status/walreplay", get(status::wal_replay))
        .route("/notifications", get(status::notifications))
        .route("/features", get(features::features))
        .route("/status/tsdb", get(tsdb::tsdb))
        .layer(middleware::from_fn_with_state(
            api.settings.cors_origin.clone(),
            cors::allow,
        ));
    Router::new()
        .nest("/api/v1", v1)
        .route(
            "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export",
            post(otlp::grpc),
        )
        .route(
            "/-/reload",
            post(lifecycle::reload)
                .put(lifecycle::reload)
                .get(lifecycle::wrong_method),
        )
        .merge(crate::page::router())
        .fallback(async || (StatusCode::NOT_FOUND, "404 page not found\n"))
        .with_state(api)
}
