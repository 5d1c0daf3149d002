//! Runs Pleiades and Debian's Prometheus for comparisons, each with its own directory.
use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use axum::{Router, extract, routing::get};
use harness::{Api, Process, Series, ServerCommand, command, equal, until};
use loadtest::fleet::{Churn, Fleet, Shape};
use model::{Labels, Millis, Timestamp};
use runtime::{Clock as _, SystemClock};
use serde_json::{Value, json};
use tokio::{net::TcpListener, sync::watch};

/// Starts `pleiades all` in the new directory `folder`. `job` is its only scrape configuration, as a YAML list item.
pub(crate) async fn pleiades(folder: &Path, job: &str) -> (Process, Api) {
    let config = write_config(folder, job);
    let server = ServerCommand::pleiades(
        command(testdata::binary("pleiades")),
        &config,
        &folder.join("data"),
    );
    server.start().await.unwrap()
}

/// Starts Prometheus like [`pleiades`].
pub(crate) async fn prometheus(folder: &Path, job: &str) -> (Process, Api) {
    let config = write_config(folder, job);
    let server = ServerCommand::prometheus(command(PROMETHEUS), &config, &folder.join("data"));
    server.start().await.unwrap()
}

fn write_config(folder: &Path, job: &str) -> PathBuf {
    let config = folder.join("prometheus.yml");
    fs::create_dir(folder).unwrap();
    fs::write(&config, format!("scrape_configs:\n{job}")).unwrap();
    config
}

/// Waits until `expr` returns `n` series in all `servers`.
pub(crate) async fn wait_for_series(servers: [&Api; 2], expr: &str, n: usize) {
    for api in servers {
        until(&format!("{} has all of {expr}", api.url()), async || {
            equal(api.query(expr, None).await?.len(), n)
        })
        .await;
    }
}

/// Returns the labels of a series of a query result.
pub(crate) fn labels(series: &Series) -> Labels {
    let pairs = series.labels.as_object().unwrap().iter();
    Labels::from_pairs(pairs.map(|(name, value)| (name, value.as_str().unwrap())))
}

/// A fleet with explicit timestamps whose time only the test advances, so that even a slow scraper gets every sample.
pub(crate) struct SteppedFleet {
    pub(crate) fleet: Arc<Fleet>,
    /// The scrape configuration of its targets.
    pub(crate) job: String,
    time: watch::Sender<Timestamp>,
}

impl SteppedFleet {
    /// The time between two samples.
    pub(crate) const GRID: Millis = Millis::from_seconds(2);
    pub(crate) const TARGETS: usize = 3;

    /// Serves the fleet until the runtime of the test ends.
    pub(crate) async fn start(seed: u64) -> Self {
        let fleet = Arc::new(Fleet::new(Shape {
            seed,
            targets: Self::TARGETS,
            series: 300,
            churn: Churn {
                fraction: 0.0,
                every: Millis::from_seconds(3600),
            },
            explicit_grid: Some(Self::GRID),
        }));
        let (time, current) = watch::channel(fleet.values_at(SystemClock.now()));
        let served = Arc::clone(&fleet);
        let page = async move |extract::Path(target): extract::Path<usize>| {
            let mut page = Vec::new();
            served.write_page(target, *current.borrow(), &mut page);
            String::from_utf8(page).unwrap()
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let router = Router::new().route("/{target}", get(page));
        tokio::spawn(axum::serve(listener, router).into_future());
        let group = |target| {
            let labels = json!({"__metrics_path__": format!("/{target}"), "instance": format!("target-{target}")});
            json!({"targets": [address], "labels": labels})
        };
        let groups: Value = (0..Self::TARGETS).map(group).collect();
        let job = format!("- {{job_name: fleet, scrape_interval: 1s, static_configs: {groups}}}");
        Self { fleet, job, time }
    }

    /// Lets both `servers` store `n_samples` consecutive samples of each series. Returns the time of the last one.
    pub(crate) async fn play(&self, servers: [&Api; 2], n_samples: usize) -> Timestamp {
        for i in 0..n_samples {
            if i > 0 {
                self.time.send_modify(|time| *time = *time + Self::GRID);
            }
            // A page is stored atomically, so one metric stands for all.
            let seconds = self.time.borrow().as_seconds();
            let fresh =
                format!("count by (instance) (timestamp(app_http_requests_total) >= {seconds})");
            wait_for_series(servers, &fresh, Self::TARGETS).await;
        }
        *self.time.borrow()
    }
}

/// The binaries of Debian's packages.
pub(crate) const PROMETHEUS: &str = "prometheus";
pub(crate) const NODE_EXPORTER: &str = "prometheus-node-exporter";
