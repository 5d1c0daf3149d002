//! Serves a fleet over HTTP.
use std::{
    io::{self, Write as _},
    net::{IpAddr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
    time::Instant,
};

use axum::{
    Router,
    extract::{Path, State},
    response::{IntoResponse, Response},
    routing::get,
};
use http::{HeaderMap, StatusCode, header};
use serde_json::json;
use tokio::{net::TcpListener, task::JoinSet};

use super::{Fleet, gaps::Gaps};
use crate::now;

/// The addressing scheme of the targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Addresses {
    /// One port with the paths `/t/0/metrics`, `/t/1/metrics` and so on.
    PathPerTarget,
    /// Consecutive ports, or free ones if the first is 0, with the path `/metrics`.
    PortPerTarget,
}

/// The server of a fleet.
#[derive(Debug)]
pub struct Server {
    fleet: Arc<Fleet>,
    listeners: Vec<TcpListener>,
    /// The addresses of the listeners.
    bound: Vec<SocketAddr>,
    addresses: Addresses,
    advertised: Option<String>,
    name: String,
    gzip: bool,
}

impl Server {
    /// Listens on the ports that `fleet` needs, starting with `first`.
    ///
    /// # Errors
    /// If a port is not available.
    pub async fn bind(
        fleet: Arc<Fleet>,
        first: SocketAddr,
        addresses: Addresses,
        gzip: bool,
    ) -> io::Result<Self> {
        let n_ports = match addresses {
            Addresses::PathPerTarget => 1,
            Addresses::PortPerTarget => fleet.shape().targets.max(1),
        };
        let (mut listeners, mut bound) = (Vec::new(), Vec::new());
        for i in 0..n_ports {
            let mut address = first;
            if first.port() != 0 {
                let port = usize::from(first.port()) + i;
                let port = u16::try_from(port)
                    .map_err(|_| io::Error::other("the port numbers exceed 65535"))?;
                address.set_port(port);
            }
            let listener = TcpListener::bind(address).await?;
            bound.push(listener.local_addr()?);
            listeners.push(listener);
        }
        Ok(Self {
            fleet,
            listeners,
            bound,
            addresses,
            advertised: None,
            name: "target".to_owned(),
            gzip,
        })
    }

    /// Sets the host name of the targets in service discovery. `None` is the address of the listener.
    #[must_use]
    pub fn advertised_as(mut self, host: Option<String>) -> Self {
        self.advertised = host;
        self
    }

    /// Sets the prefix of the label `instance`.
    #[must_use]
    pub fn named(self, name: String) -> Self {
        Self { name, ..self }
    }

    /// Returns the address of the first listener.
    pub fn address(&self) -> SocketAddr {
        self.bound[0]
    }

    /// Returns the targets in the format of file and HTTP service discovery.
    pub fn targets_json(&self) -> String {
        let groups: Vec<_> = (0..self.fleet.shape().targets)
            .map(|target| self.target_group(target))
            .collect();
        json!(groups).to_string()
    }

    fn target_group(&self, target: usize) -> serde_json::Value {
        let (bound, path) = match self.addresses {
            Addresses::PathPerTarget => (self.bound[0], format!("/t/{target}/metrics")),
            Addresses::PortPerTarget => (self.bound[target], "/metrics".to_owned()),
        };
        let host = match (&self.advertised, bound.ip()) {
            (Some(host), _) => host.clone(),
            (None, IpAddr::V6(ip)) => format!("[{ip}]"),
            (None, IpAddr::V4(ip)) => ip.to_string(),
        };
        json!({
            "targets": [format!("{host}:{}", bound.port())],
            "labels": { "__metrics_path__": path, "instance": format!("{}-{target}", self.name) },
        })
    }

    /// Serves the fleet until the future is dropped.
    ///
    /// # Errors
    /// If a listener fails.
    pub async fn run(self) -> io::Result<()> {
        let n_targets = self.fleet.shape().targets;
        let pages = Arc::new(Pages {
            targets: self.targets_json(),
            n_series: (0..n_targets).map(|i| self.fleet.n_series(i)).sum(),
            fleet: self.fleet,
            gzip: self.gzip,
            lengths: self.bound.iter().map(|_| AtomicUsize::new(0)).collect(),
            samples: AtomicU64::new(0),
            gaps: Gaps::new(n_targets),
        });
        let mut serving = JoinSet::new();
        for (i, listener) in self.listeners.into_iter().enumerate() {
            let by_port =
                async move |pages: PagesState, headers: HeaderMap| pages.respond(i, &headers);
            let (path, page) = match self.addresses {
                Addresses::PathPerTarget => ("/t/{target}/metrics", get(by_path)),
                Addresses::PortPerTarget => ("/metrics", get(by_port)),
            };
            let router = Router::new()
                .route(path, page)
                .route("/targets", get(targets))
                .route("/gaps", get(gaps))
                .route("/stats", get(stats))
                .with_state(Arc::clone(&pages));
            serving.spawn(axum::serve(listener, router).into_future());
        }
        while let Some(result) = serving.join_next().await {
            result.map_err(io::Error::other)??;
        }
        Ok(())
    }
}

type PagesState = State<Arc<Pages>>;

async fn targets(pages: PagesState) -> impl IntoResponse {
    let json = (header::CONTENT_TYPE, "application/json");
    ([json], pages.targets.clone())
}

async fn gaps(pages: PagesState) -> String {
    let (targets, micros): (Vec<_>, Vec<_>) = pages.gaps.take().into_iter().unzip();
    json!({ "targets": targets, "micros": micros }).to_string()
}

async fn stats(pages: PagesState) -> String {
    let samples = pages.samples.load(Ordering::Relaxed);
    json!({ "samples": samples, "series": pages.n_series }).to_string()
}

async fn by_path(pages: PagesState, Path(target): Path<usize>, headers: HeaderMap) -> Response {
    if target < pages.fleet.shape().targets {
        pages.respond(target, &headers)
    } else {
        StatusCode::NOT_FOUND.into_response()
    }
}

/// The state of the request handlers.
struct Pages {
    fleet: Arc<Fleet>,
    targets: String,
    n_series: usize,
    gzip: bool,
    /// The length of the last page of each port, as the capacity for the next one.
    lengths: Vec<AtomicUsize>,
    /// The number of samples served to all scrapers.
    samples: AtomicU64,
    gaps: Gaps,
}

impl Pages {
    /// Returns the page of a target and counts its samples.
    fn respond(&self, target: usize, headers: &HeaderMap) -> Response {
        self.gaps.record(target, Instant::now());
        let length = &self.lengths[target % self.lengths.len()];
        let expected = length.load(Ordering::Relaxed);
        let mut page = Vec::with_capacity(expected + expected / 16);
        self.fleet.write_page(target, now(), &mut page);
        length.store(page.len(), Ordering::Relaxed);
        let n_samples = self.fleet.n_series(target) as u64;
        self.samples.fetch_add(n_samples, Ordering::Relaxed);
        let content_type = (
            header::CONTENT_TYPE,
            "text/plain; version=0.0.4; charset=utf-8",
        );
        if self.gzip && accepts_gzip(headers) {
            let encoding = (header::CONTENT_ENCODING, "gzip");
            ([content_type, encoding], compressed(&page)).into_response()
        } else {
            ([content_type], page).into_response()
        }
    }
}

fn accepts_gzip(headers: &HeaderMap) -> bool {
    headers
        .get(header::ACCEPT_ENCODING)
        .and_then(|accepted| accepted.to_str().ok())
        .is_some_and(|accepted| accepted.contains("gzip"))
}

fn compressed(page: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder
        .write_all(page)
        .and_then(|()| encoder.finish())
        .expect("writing to a Vec cannot fail")
}
