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
        let targets: Arc<str> = self.targets_json().into();
        let samples: Arc<AtomicU64> = Arc::default();
        let gaps = Arc::new(Gaps::new(self.fleet.shape().targets));
        let all_targets = 0..self.fleet.shape().targets;
        let n_series: usize = all_targets.map(|i| self.fleet.n_series(i)).sum();
        let mut serving = JoinSet::new();
        for (i, listener) in self.listeners.into_iter().enumerate() {
            let pages = Pages {
                fleet: Arc::clone(&self.fleet),
                gzip: self.gzip,
                length: Arc::default(),
                samples: Arc::clone(&samples),
                gaps: Arc::clone(&gaps),
            };
            let router = match self.addresses {
                Addresses::PathPerTarget => {
                    Router::new().route("/t/{target}/metrics", get(by_path))
                }
                Addresses::PortPerTarget => Router::new().route(
                    "/metrics",
                    get(
                        async move |State(pages): State<Pages>, headers: HeaderMap| {
                            pages.respond(i, &headers)
                        },
                    ),
                ),
            };
            let targets = Arc::clone(&targets);
            let list = async move || {
                (
                    [(header::CONTENT_TYPE, "application/json")],
                    targets.to_string(),
                )
            };
            let samples = Arc::clone(&samples);
            let stats = async move || {
                let samples = samples.load(Ordering::Relaxed);
                json!({ "samples": samples, "series": n_series }).to_string()
            };
            let gaps = Arc::clone(&gaps);
            let gaps = async move || {
                let (targets, micros): (Vec<_>, Vec<_>) = gaps.take().into_iter().unzip();
                json!({ "targets": targets, "micros": micros }).to_string()
            };
            let router = router
                .route("/targets", get(list))
                .route("/gaps", get(gaps))
                .route("/stats", get(stats))
                .with_state(pages);
            serving.spawn(async move { axum::serve(listener, router).await });
        }
        while let Some(result) = serving.join_next().await {
            result.map_err(io::Error::other)??;
        }
        Ok(())
    }
}

async fn by_path(
    State(pages): State<Pages>,
    Path(target): Path<usize>,
    headers: HeaderMap,
) -> Response {
    if target < pages.fleet.shape().targets {
        pages.respond(target, &headers)
    } else {
        StatusCode::NOT_FOUND.into_response()
    }
}

/// The state of the request handlers.
#[derive(Clone)]
struct Pages {
    fleet: Arc<Fleet>,
    gzip: bool,
    /// The length of the last page, as the capacity for the next one.
    length: Arc<AtomicUsize>,
    /// The number of samples served to all scrapers.
    samples: Arc<AtomicU64>,
    gaps: Arc<Gaps>,
}

impl Pages {
    /// Returns the page of a target and counts its samples.
    fn respond(&self, target: usize, headers: &HeaderMap) -> Response {
        self.gaps.record(target, Instant::now());
        let expected = self.length.load(Ordering::Relaxed);
        let mut page = Vec::with_capacity(expected + expected / 16);
        self.fleet.write_page(target, now(), &mut page);
        self.length.store(page.len(), Ordering::Relaxed);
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
