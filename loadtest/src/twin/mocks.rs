//! The mock and real targets of both systems, and an Alertmanager for each.
use std::{
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use axum::{
    Router,
    extract::{Path, Request, State},
    http::{HeaderMap, StatusCode, header},
    middleware::map_request_with_state,
    routing::{get, post},
};
use bytes::Bytes;
use serde_json::{Value, json};
use tokio::{net::TcpListener, task::JoinSet, time::sleep};

use super::{
    exporters::Exporters,
    installation::{Installation, N_LANES},
    intervals,
    requests::{self, Requests, SerialExporter},
    station::Reply,
};

/// What the mocks serve and receive.
#[derive(Debug, Default)]
pub(super) struct Outside {
    pub(super) installation: Installation,
    /// The alerts that each system has sent, with the Unix times at which they arrived.
    pub(super) notifications: [Vec<(f64, Value)>; 2],
    pub(super) requests: Requests,
    /// Each system has its own.
    serial_exporters: [SerialExporter; 2],
}

type Shared = Arc<Mutex<Outside>>;

/// The server of the mocks, which ends when this is dropped.
pub(super) struct Mocks {
    address: SocketAddr,
    outside: Shared,
    pub(super) exporters: Exporters,
    _server: JoinSet<std::io::Result<()>>,
}

impl Mocks {
    pub(super) async fn start(dir: &std::path::Path) -> anyhow::Result<Self> {
        let (listener, outside) = (TcpListener::bind("127.0.0.1:0").await?, Shared::default());
        let router = Router::new()
            .route("/lanes/{lane}", get(page))
            .route("/stations/{station}/{metric}/{path}", get(station_page))
            .route(
                "/hosts/{host}",
                get(async || text("present 1\n".to_owned())),
            )
            .route("/fragile/serial", get(serial_page))
            .route(
                "/fragile/hanging",
                get(async || answer(Reply::Hanging, String::new()).await),
            )
            .route("/fragile/failing", get(StatusCode::SERVICE_UNAVAILABLE))
            .route_layer(map_request_with_state(Arc::clone(&outside), count))
            .route("/inventory/main", get(inventory))
            .route("/inventory/standby", get(StatusCode::SERVICE_UNAVAILABLE))
            .route("/site", get(site))
            .route("/{system}/api/v2/alerts", post(receive))
            .with_state(Arc::clone(&outside));
        let (address, mut server) = (listener.local_addr()?, JoinSet::new());
        server.spawn(axum::serve(listener, router).into_future());
        Ok(Self {
            address,
            outside,
            exporters: Exporters::start(dir)?,
            _server: server,
        })
    }

    pub(super) fn outside(&self) -> MutexGuard<'_, Outside> {
        lock(&self.outside)
    }

    /// Returns the `prometheus.yml` of the system with the index `system`. Old releases do not know `track_timestamps_staleness`.
    pub(super) fn configuration(&self, system: usize, can_track: bool) -> String {
        let targets = json!([self.address]);
        let target = |lane| {
            let labels =
                json!({"lane": format!("{lane}"), "__metrics_path__": format!("/lanes/{lane}")});
            json!({"targets": targets, "labels": labels})
        };
        let alertmanager =
            json!({"path_prefix": format!("/{system}"), "static_configs": [{"targets": targets}]});
        let lanes =
            json!({"job_name": "twin", "static_configs": Vec::from_iter((0..N_LANES).map(target))});
        let stations = self.outside().installation.stations.into_iter().enumerate();
        let stations =
            stations.map(|(number, station)| station.job.config(number, self.address, can_track));
        let sources = ["main", "standby"].map(|name| json!({"url": format!("http://{}/inventory/{name}", self.address), "refresh_interval": "1s"}));
        let inventory = json!({"job_name": "inventory", "http_sd_configs": sources});
        let jobs = stations.chain(self.exporters.jobs(self.address)).chain([
            lanes,
            inventory,
            requests::job(self.address),
        ]);
        let configuration = json!({
            "global": {"scrape_interval": intervals(1), "evaluation_interval": intervals(1), "external_labels": {"region": "eu"}},
            "rule_files": ["rules.yml"],
            "alerting": {"alertmanagers": [alertmanager]},
            "scrape_configs": Vec::from_iter(jobs),
        });
        configuration.to_string()
    }
}

fn lock(outside: &Shared) -> MutexGuard<'_, Outside> {
    outside.lock().expect("no holder of the lock panics")
}

type Text = ([(header::HeaderName, &'static str); 1], String);

const fn text(page: String) -> Text {
    ([(header::CONTENT_TYPE, "text/plain; version=0.0.4")], page)
}

async fn page(State(outside): State<Shared>, Path(lane): Path<usize>) -> Result<Text, StatusCode> {
    let page = lock(&outside).installation.page(lane);
    page.map(text).ok_or(StatusCode::SERVICE_UNAVAILABLE)
}

async fn station_page(
    State(outside): State<Shared>,
    Path((station, metric, _)): Path<(usize, String, String)>,
) -> Result<Text, StatusCode> {
    let station = lock(&outside).installation.stations.get(station).copied();
    let page = station.ok_or(StatusCode::NOT_FOUND)?.page;
    let content = page.text(&metric, crate::now().as_millis());
    answer(page.reply, content).await
}

/// Returns the index of the system that has sent a request.
fn system_of(headers: &HeaderMap) -> usize {
    let agent = headers
        .get(header::USER_AGENT)
        .and_then(|agent| agent.to_str().ok());
    usize::from(agent.is_some_and(|agent| agent.contains("Pleiades")))
}

async fn count(State(outside): State<Shared>, request: Request) -> Request {
    let path = request.uri().path().to_owned();
    lock(&outside).requests.entry(path).or_default()[system_of(request.headers())]
        .push(crate::now().as_seconds());
    request
}

async fn serial_page(State(outside): State<Shared>, headers: HeaderMap) -> Text {
    let n_hiccups = lock(&outside).installation.n_hiccups;
    let seconds = lock(&outside).serial_exporters[system_of(&headers)]
        .collect(crate::now().as_seconds(), n_hiccups);
    sleep(Duration::from_secs_f64(seconds)).await;
    text("temperature 40\n".to_owned())
}

async fn inventory(State(outside): State<Shared>, headers: HeaderMap) -> Text {
    let (hosts, address) = (
        lock(&outside).installation.hosts,
        headers[header::HOST].to_str().ok(),
    );
    let groups = (0..8).filter(|host| hosts >> host & 1 == 1).map(|host| {
        let labels = json!({"station": "inventory", "host": host.to_string(), "__metrics_path__": format!("/hosts/{host}")});
        json!({"targets": [address], "labels": labels})
    });
    (
        [(header::CONTENT_TYPE, "application/json")],
        Value::from_iter(groups).to_string(),
    )
}

async fn site(State(outside): State<Shared>) -> Result<Text, StatusCode> {
    let reply = lock(&outside).installation.site;
    answer(reply, String::new()).await
}

async fn answer(reply: Reply, content: String) -> Result<Text, StatusCode> {
    sleep(reply.delay()).await;
    match reply {
        Reply::Unavailable => Err(StatusCode::SERVICE_UNAVAILABLE),
        _ => Ok(text(content)),
    }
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
    received.extend(
        alerts
            .into_iter()
            .filter(|alert| alert["labels"]["alertname"] != super::backtest::NAME)
            .map(|alert| (now, alert)),
    );
    Ok(())
}
