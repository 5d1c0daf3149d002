//! The endpoints that every process has: `/metrics`, `/-/healthy`, `/-/ready`.
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use axum::{
    Router,
    extract::State,
    http::{HeaderMap, StatusCode, header},
    response::IntoResponse,
    routing::get,
};
use parking_lot::Mutex;

use crate::{Components, Exposed, exposed::Exposition};

/// Whether the process is ready. Clones share the state, which starts as not ready.
#[derive(Clone, Debug, Default)]
pub struct Readiness(Arc<AtomicBool>);

impl Readiness {
    /// Sets the state.
    pub fn set(&self, ready: bool) {
        self.0.store(ready, Ordering::Relaxed);
    }

    /// Returns true if the process is ready.
    pub fn get(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// Whether a role of the process cannot do its job. Clones share the state, which starts as healthy.
#[derive(Clone, Debug, Default)]
pub struct Health(Arc<Mutex<Option<&'static str>>>);

impl Health {
    /// Sets why the process is neither healthy nor ready; `None` if nothing is wrong.
    pub fn set_failure(&self, reason: Option<&'static str>) {
        *self.0.lock() = reason;
    }

    fn check(&self) -> Result<(), (StatusCode, String)> {
        let unavailable = |reason| {
            (
                StatusCode::SERVICE_UNAVAILABLE,
                format!("Service Unavailable: {reason}\n"),
            )
        };
        self.0.lock().map(unavailable).map_or(Ok(()), Err)
    }
}

/// Returns the routes `/metrics`, `/-/healthy` and `/-/ready`, which answer like those of Prometheus.
pub fn base_router(components: &Components, readiness: Readiness) -> Router {
    let health = components.health.clone();
    let healthy = move || async move { health.check().map(|()| "Pleiades is Healthy.\n") };
    let health = components.health.clone();
    let ready = move || async move {
        health.check().map(|()| {
            if readiness.get() {
                (StatusCode::OK, "Pleiades is Ready.\n")
            } else {
                (StatusCode::SERVICE_UNAVAILABLE, "Service Unavailable\n")
            }
        })
    };
    Router::new()
        .route("/-/healthy", get(healthy))
        .route("/-/ready", get(ready))
        .route(
            "/metrics",
            get(metrics).with_state(components.exposed.clone()),
        )
}

async fn metrics(State(exposed): State<Exposed>, headers: HeaderMap) -> impl IntoResponse {
    let accept = headers.get(header::ACCEPT).and_then(|v| v.to_str().ok());
    let format = Exposition::accepted(accept.unwrap_or_default());
    let content_type = format.content_type();
    (
        [
            (header::CONTENT_TYPE, content_type),
            (header::VARY, "Accept"),
        ],
        exposed.page(format),
    )
}
