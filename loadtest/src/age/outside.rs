//! What surrounds the cluster: the exporter of all targets, and the receiver of remote write.
use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard},
};

use axum::{
    Router,
    extract::{Path, State},
    routing::{get, post},
};
use bytes::Bytes;
use http::StatusCode;
use tokio::{net::TcpListener, task::JoinSet};

/// The metric whose value is the number of the page.
pub(super) const SERIAL: &str = "age_page";
/// The number of series of that metric on a page.
const N_PARTS: usize = 20;

/// Values by time, for each metric and target.
pub(super) type Samples = BTreeMap<(String, u64), BTreeMap<i64, f64>>;

/// A page that was served.
#[derive(Clone, Copy, Debug)]
pub(super) struct Page {
    pub(super) target: u64,
    /// The time by the real clock.
    pub(super) at: i64,
}

/// All requests so far.
#[derive(Debug, Default)]
pub(super) struct Requests {
    /// The pages by their numbers.
    pub(super) pages: Vec<Page>,
    pub(super) received: Samples,
}

/// The server of both. It ends on drop.
#[derive(Debug)]
pub(super) struct Outside {
    pub(super) address: SocketAddr,
    requests: Arc<Mutex<Requests>>,
    _server: JoinSet<std::io::Result<()>>,
}

impl Outside {
    pub(super) async fn start() -> anyhow::Result<Self> {
        let (listener, requests) = (TcpListener::bind("127.0.0.1:0").await?, Arc::default());
        let routes = Router::new()
            .route("/metrics/{target}", get(page))
            .route("/write", post(receive));
        let (address, mut server) = (listener.local_addr()?, JoinSet::new());
        server.spawn(axum::serve(listener, routes.with_state(Arc::clone(&requests))).into_future());
        Ok(Self {
            address,
            requests,
            _server: server,
        })
    }

    pub(super) fn requests(&self) -> MutexGuard<'_, Requests> {
        lock(&self.requests)
    }
}

fn lock(requests: &Mutex<Requests>) -> MutexGuard<'_, Requests> {
    requests.lock().expect("no request panics")
}

async fn page(State(requests): State<Arc<Mutex<Requests>>>, Path(target): Path<u64>) -> String {
    let pages = &mut lock(&requests).pages;
    let (number, at) = (pages.len(), crate::now().as_millis());
    pages.push(Page { target, at });
    Vec::from_iter((0..N_PARTS).map(|part| format!("{SERIAL}{{part=\"{part}\"}} {number}\n")))
        .concat()
}

async fn receive(
    State(requests): State<Arc<Mutex<Requests>>>,
    body: Bytes,
) -> Result<(), StatusCode> {
    let body = remote::decompress(&body, usize::MAX, &mut |_| true)
        .map_err(|_| StatusCode::BAD_REQUEST)?;
    let received = &mut lock(&requests).received;
    let read = remote::read(&body, &mut |_| true, |series| {
        let labels = remote::decode_labels(&body[series.labels.clone()]).unwrap_or_default();
        let key = (
            labels.metric_name().to_owned(),
            labels.value("instance").parse().unwrap_or_default(),
        );
        let samples = series
            .samples
            .iter()
            .filter(|sample| !sample.value.is_nan());
        received
            .entry(key)
            .or_default()
            .extend(samples.map(|sample| (sample.at.as_millis(), sample.value)));
        Ok(())
    });
    read.map(drop).map_err(|_| StatusCode::BAD_REQUEST)
}
