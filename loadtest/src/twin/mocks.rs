//! The targets of both systems, and an Alertmanager for each.
use std::{
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard},
};

use axum::{
    Router,
    extract::{Path, State},
    http::{StatusCode, header},
    routing::{get, post},
};
use bytes::Bytes;
use serde_json::{Value, json};
use tokio::{net::TcpListener, task::JoinSet};

use super::installation::{Installation, N_LANES};

/// What the mocks serve and receive.
#[derive(Debug, Default)]
pub(super) struct Outside {
    pub(super) installation: Installation,
    /// The alerts that each system has sent, with the Unix times at which they arrived.
    pub(super) notifications: [Vec<(f64, Value)>; 2],
}

type Shared = Arc<Mutex<Outside>>;

/// The server of the mocks, which ends when this is dropped.
pub(super) struct Mocks {
    address: SocketAddr,
    outside: Shared,
    _server: JoinSet<std::io::Result<()>>,
}

impl Mocks {
    pub(super) async fn start() -> anyhow::Result<Self> {
        let (listener, outside) = (TcpListener::bind("127.0.0.1:0").await?, Shared::default());
        let router = Router::new()
            .route("/lanes/{lane}", get(page))
            .route("/{system}/api/v2/alerts", post(receive))
            .with_state(Arc::clone(&outside));
        let (address, mut server) = (listener.local_addr()?, JoinSet::new());
        server.spawn(axum::serve(listener, router).into_future());
        Ok(Self {
            address,
            outside,
            _server: server,
        })
    }

    pub(super) fn outside(&self) -> MutexGuard<'_, Outside> {
        lock(&self.outside)
    }

    /// Returns the `prometheus.yml` of the system with the index `system`.
    pub(super) fn configuration(&self, system: usize) -> String {
        let targets = json!([self.address]);
        let target = |lane| {
            let labels =
                json!({"lane": format!("{lane}"), "__metrics_path__": format!("/lanes/{lane}")});
            json!({"targets": targets, "labels": labels})
        };
        let alertmanager =
            json!({"path_prefix": format!("/{system}"), "static_configs": [{"targets": targets}]});
        let configuration = json!({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s", "external_labels": {"region": "eu"}},
            "rule_files": ["rules.yml"],
            "alerting": {"alertmanagers": [alertmanager]},
            "scrape_configs": [{"job_name": "twin", "static_configs": Vec::from_iter((0..N_LANES).map(target))}],
        });
        configuration.to_string()
    }
}

fn lock(outside: &Shared) -> MutexGuard<'_, Outside> {
    outside.lock().expect("no holder of the lock panics")
}

async fn page(
    State(outside): State<Shared>,
    Path(lane): Path<usize>,
) -> Result<([(header::HeaderName, &'static str); 1], String), StatusCode> {
    let page = lock(&outside).installation.page(lane);
    let headers = [(header::CONTENT_TYPE, "text/plain; version=0.0.4")];
    Ok((headers, page.ok_or(StatusCode::SERVICE_UNAVAILABLE)?))
}

async fn receive(
    State(outside): State<Shared>,
    Path(system): Path<usize>,
    body: Bytes,
) -> Result<(), StatusCode> {
    let alerts: Vec<Value> = serde_json::from_slice(&body).map_err(|_| StatusCode::BAD_REQUEST)?;
    let mut outside = lock(&outside);
    let received = outside
        .notifications
        .get_mut(system)
        .ok_or(StatusCode::NOT_FOUND)?;
    let now = crate::now().as_seconds();
    received.extend(alerts.into_iter().map(|alert| (now, alert)));
    Ok(())
}
