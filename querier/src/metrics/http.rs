//! The requests to each route, under the names of Prometheus.
//!
//! Source: `web/web.go` in Prometheus.
use axum::{
    Router,
    extract::{MatchedPath, Request, State},
    middleware::{self, Next},
    response::Response,
};
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, gauge::Gauge, histogram::Histogram},
    registry::Registry,
};
use runtime::Register as _;
use tokio::time::Instant;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ByHandler {
    handler: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ByHandlerAndCode {
    code: u16,
    handler: String,
}

/// The metrics of the HTTP server. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct HttpMetrics {
    requests: Family<ByHandlerAndCode, Counter>,
    seconds: Family<ByHandler, Histogram>,
    pub(crate) ready: Gauge,
}

impl HttpMetrics {
    pub(crate) fn new(r: &mut Registry) -> Self {
        let seconds = || Histogram::new([0.1, 0.2, 0.4, 1.0, 3.0, 8.0, 20.0, 60.0, 120.0]);
        Self {
            requests: r.add(
                "prometheus_http_requests",
                "Answered requests, by route and status",
            ),
            seconds: r.add_with(
                "prometheus_http_request_duration_seconds",
                "Time until the answer to a request begins",
                Family::new_with_constructor(seconds),
            ),
            ready: r.add(
                "prometheus_ready",
                "1 from the end of the start until the shutdown begins",
            ),
        }
    }

    /// Returns `router` with its routes observed. Unknown paths do not count, so clients cannot create series.
    pub(crate) fn observe(self, router: Router) -> Router {
        router.layer(middleware::from_fn_with_state(self, record))
    }
}

async fn record(
    State(metrics): State<HttpMetrics>,
    route: Option<MatchedPath>,
    request: Request,
    next: Next,
) -> Response {
    let begun = Instant::now();
    let response = next.run(request).await;
    let Some(route) = route else {
        return response;
    };
    let label = ByHandler {
        handler: route.as_str().replace("{name}", ":name"),
    };
    metrics
        .seconds
        .get_or_create(&label)
        .observe(begun.elapsed().as_secs_f64());
    let labels = ByHandlerAndCode {
        code: response.status().as_u16(),
        handler: label.handler,
    };
    metrics.requests.get_or_create(&labels).inc();
    response
}
