//! Serves the exporters of a cluster on loopback, and describes them as scrape jobs.
use std::{
    io::Write as _,
    net::SocketAddr,
    path::PathBuf,
    sync::{Arc, OnceLock},
};

use axum::{
    Router,
    extract::{Path, State},
    response::IntoResponse,
    routing::get,
};
use flate2::{Compression, write::GzEncoder};
use http::{StatusCode, header};
use model::{Labels, Millis, Timestamp, format_duration};
use serde_json::{Value, json};
use tokio::{net::TcpListener, task::JoinSet};

use super::{cluster::Cluster, exporters, page::Page, signal::Signal};
use crate::now;

/// The value of the label `cluster`.
pub(super) const CLUSTER_NAME: &str = "bench";
const N_APISERVERS: u32 = 3;

/// A kind of target.
#[derive(Clone, Copy, Debug, serde::Deserialize, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
enum Job {
    Apiserver,
    Cadvisor,
    KubeStateMetrics,
    Kubelet,
    NodeExporter,
}

/// The server of all pages, which runs until it is dropped.
pub(super) struct Exporters {
    cluster: Cluster,
    address: SocketAddr,
    _server: JoinSet<std::io::Result<()>>,
}

impl Job {
    const ALL: [Self; 5] = [
        Self::Apiserver,
        Self::Cadvisor,
        Self::KubeStateMetrics,
        Self::Kubelet,
        Self::NodeExporter,
    ];

    /// Returns the labels of each target.
    fn targets(self, cluster: Cluster) -> Vec<Value> {
        let nodes = (0..cluster.n_scraped_nodes).map(Cluster::node_name);
        let of_kubelet = |path: &'static str| move |node| json!({"job": "kubelet", "instance": node, "node": node, "metrics_path": path});
        match self {
            Self::Apiserver => (0..N_APISERVERS)
                .map(|i| json!({"instance": format!("api-{i}")}))
                .collect(),
            Self::Cadvisor => nodes.map(of_kubelet("/metrics/cadvisor")).collect(),
            Self::KubeStateMetrics => vec![json!({"instance": "kube-state-metrics"})],
            Self::Kubelet => nodes.map(of_kubelet("/metrics")).collect(),
            Self::NodeExporter => nodes.map(|node| json!({"instance": node})).collect(),
        }
    }

    /// Returns the page at the time `at`. No timestamp precedes `since`, because Prometheus does not forward samples from before its start.
    fn page(self, cluster: Cluster, target: u32, since: Timestamp, at: Timestamp) -> String {
        let mut page = Page::new(since, at, cluster.has_jitter.then_some(target.into()));
        self.write(&mut page, cluster, target, at);
        page.into_text()
    }

    /// Returns the series of the page at the time `at`.
    fn signals(self, cluster: Cluster, target: u32, at: Timestamp) -> Vec<(Labels, Signal)> {
        let page = Page::new(at, at, cluster.has_jitter.then_some(target.into()));
        page.list(|page| self.write(page, cluster, target, at))
    }

    fn write(self, page: &mut Page, cluster: Cluster, target: u32, at: Timestamp) {
        match self {
            Self::Apiserver => exporters::apiserver(page),
            Self::Cadvisor => exporters::cadvisor(page, cluster, target, at),
            Self::KubeStateMetrics => exporters::kube_state_metrics(page, cluster, at),
            Self::Kubelet => exporters::kubelet(page, target),
            Self::NodeExporter => exporters::node_exporter(page),
        }
    }
}

impl Exporters {
    pub(super) async fn start(cluster: Cluster) -> anyhow::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (address, mut server) = (listener.local_addr()?, JoinSet::new());
        let router = Router::new().route("/{job}/{target}", get(serve));
        server.spawn(
            axum::serve(listener, router.with_state((cluster, Arc::default()))).into_future(),
        );
        Ok(Self {
            cluster,
            address,
            _server: server,
        })
    }

    /// Returns a `prometheus.yml` that scrapes all targets and evaluates `rule_files` every `interval`.
    pub(super) fn config(&self, interval: Millis, rule_files: &[PathBuf]) -> Value {
        let jobs = Job::ALL.map(|job| {
            let name = json!(job);
            let targets = job.targets(self.cluster).into_iter().zip(0..);
            let groups = targets.map(|(mut labels, target): (Value, u32)| {
                let path = format!("/{}/{target}", name.as_str().unwrap_or_default());
                (labels["__metrics_path__"], labels["cluster"]) = (path.into(), CLUSTER_NAME.into());
                json!({"targets": [self.address], "labels": labels})
            });
            json!({"job_name": name, "honor_labels": true, "static_configs": Vec::from_iter(groups)})
        });
        let interval = format_duration(interval);
        json!({
            "global": {"scrape_interval": interval, "scrape_timeout": interval, "evaluation_interval": interval},
            "scrape_configs": jobs,
            "rule_files": rule_files,
        })
    }
}

/// Returns the number of targets of `cluster`.
pub(super) fn n_targets(cluster: Cluster) -> usize {
    Job::ALL.iter().map(|job| job.targets(cluster).len()).sum()
}

/// Returns the labels of each target, and the series of its page at the time `at`.
pub(super) fn signals_by_target(
    cluster: Cluster,
    at: Timestamp,
) -> impl Iterator<Item = (Labels, Vec<(Labels, Signal)>)> {
    Job::ALL.into_iter().flat_map(move |job| {
        let targets = job.targets(cluster).into_iter().zip(0..);
        targets.map(move |(own, target)| {
            let objects = [json!({"job": job, "cluster": CLUSTER_NAME}), own];
            let pairs = objects.iter().filter_map(Value::as_object).flatten();
            let labels =
                Labels::from_pairs(pairs.filter_map(|(name, value)| Some((name, value.as_str()?))));
            (labels, job.signals(cluster, target, at))
        })
    })
}

async fn serve(
    State((cluster, first_scrape)): State<(Cluster, Arc<OnceLock<Timestamp>>)>,
    Path((job, target)): Path<(Job, u32)>,
) -> Result<impl IntoResponse, StatusCode> {
    let since = *first_scrape.get_or_init(now);
    let compressed = tokio::task::spawn_blocking(move || {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(job.page(cluster, target, since, now()).as_bytes())?;
        encoder.finish()
    });
    let Ok(Ok(body)) = compressed.await else {
        return Err(StatusCode::INTERNAL_SERVER_ERROR);
    };
    let headers = [
        (header::CONTENT_TYPE, "text/plain; version=0.0.4"),
        (header::CONTENT_ENCODING, "gzip"),
    ];
    Ok((headers, body))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_hundred_nodes_have_about_440_000_distinct_series() {
        let cluster = Cluster::new(100, Millis::from_seconds(3600));
        let n_series = Job::ALL.map(|job| {
            let at = Timestamp::from_millis(1_795_000_000_000);
            let page = job.page(cluster, 0, at, at);
            let series = BTreeSet::from_iter(page.lines().map(|line| line.split(' ').next()));
            assert_eq!(series.len(), page.lines().count(), "{job:?}");
            series.len() * job.targets(cluster).len()
        });
        assert_eq!(n_series, [29_160, 210_000, 105_800, 23_600, 72_300]);
    }
}
