//! An ingester with a fake discoverer and a fake exporter, in one process and with paused time.
mod discoverer;
mod exporter;

use std::{sync::Arc, time::Duration};

use axum::{Router, routing::any};
use cluster::{MemberChannels as _, MemberSettings};
use futures::TryStreamExt as _;
use ingester::{Limits, Settings};
use model::{
    GroupSlice, Labels, Matcher, Millis, NodeId, Target, TargetSettings, TimeRange, Timestamp,
};
use proto::v1::{self, ingester_client::IngesterClient};
use runtime::{Components, InProcess, Offload, TokioClock, TracedChannel, serve_grpc};
use store::Store;
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

use self::{discoverer::Discoverer, exporter::Exporter};

pub(crate) const START: i64 = 1_700_000_000_000;
pub(crate) const EXPORTER: &str = "exporter.inside:9100";
/// A configuration with the job `a`.
pub(crate) const CONFIG: &str = "scrape_configs: [{job_name: a}]";
/// The number of the ingester.
pub(crate) const NODE: NodeId = NodeId(7);
/// The names and numbers of the ingesters. Only [`Harness::replicas`] has more than the first one.
const MEMBERS: [(&str, NodeId); 3] = [
    ("ingester", NODE),
    ("peer", NodeId(8)),
    ("third", NodeId(9)),
];
pub(crate) const INGESTER: &str = "ingester.inside:1";

/// Advances the clock.
pub(crate) async fn seconds(n: u64) {
    tokio::time::sleep(Duration::from_secs(n)).await;
}

/// Returns all messages of a stream.
pub(crate) async fn all<M>(response: tonic::Response<tonic::Streaming<M>>) -> Vec<M> {
    response.into_inner().try_collect().await.unwrap()
}

/// The components of a test. Dropping it stops the exporter and the discoverer.
pub(crate) struct Harness {
    pub(crate) components: Components,
    pub(crate) exporter: Exporter,
    pub(crate) discoverer: Discoverer,
    pub(crate) store: Arc<dyn Store>,
    pub(crate) limits: Limits,
    max_scrape_memory: Option<u64>,
    ingester: Option<(
        CancellationToken,
        AbortOnDropHandle<Result<(), ingester::Error>>,
    )>,
    exporter_stop: CancellationToken,
    discoverer_stop: CancellationToken,
}

impl Harness {
    /// Starts only the exporter.
    pub(crate) async fn new() -> Self {
        let network = InProcess::default();
        let clock = TokioClock::starting_at(Timestamp::from_millis(START));
        let components = Components::new(Arc::new(clock), Arc::new(network), Offload::Inline);
        Self::with_components(components, EXPORTER).await.0
    }

    /// Starts an exporter on `address`, with other components. Returns the address that it is bound to.
    pub(crate) async fn with_components(components: Components, address: &str) -> (Self, String) {
        let harness = Self {
            exporter: Exporter::default(),
            discoverer: Discoverer::new(),
            store: Arc::new(store::MemoryStore::default()),
            limits: Limits::default(),
            max_scrape_memory: None,
            ingester: None,
            exporter_stop: CancellationToken::new(),
            discoverer_stop: CancellationToken::new(),
            components,
        };
        let listener = harness
            .components
            .network
            .listen(address.to_owned())
            .await
            .unwrap();
        let pages = Router::new()
            .fallback(any(Exporter::respond))
            .with_state(harness.exporter.clone());
        let address = listener.local_addr().to_string();
        tokio::spawn(web::serve(listener, pages, harness.exporter_stop.clone()));
        (harness, address)
    }

    /// Also serves the exporter's pages with TLS on `address`. `cert` and `key` are PEM texts.
    pub(crate) async fn serve_tls(&self, address: &str, cert: &str, key: &str) {
        use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
        let chain = vec![CertificateDer::from_pem_slice(cert.as_bytes()).unwrap()];
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).unwrap();
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let mut config = rustls::ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(chain, key)
            .unwrap();
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));
        let mut listener = self
            .components
            .network
            .listen(address.to_owned())
            .await
            .unwrap();
        let exporter = self.exporter.clone();
        tokio::spawn(async move {
            loop {
                let connection = listener.accept().await;
                let Ok(stream) = acceptor.accept(connection).await else {
                    continue;
                };
                let pages = Router::new()
                    .fallback(any(Exporter::respond))
                    .with_state(exporter.clone());
                let service = hyper_util::service::TowerToHyperService::new(pages);
                tokio::spawn(async move {
                    let executor = hyper_util::rt::TokioExecutor::new();
                    let server = hyper_util::server::conn::auto::Builder::new(executor);
                    let io = hyper_util::rt::TokioIo::new(stream);
                    let _ = server.serve_connection(io, service).await;
                });
            }
        });
    }

    /// Returns the body of the ingester's HTTP page at `path`.
    pub(crate) async fn page(&self, path: &str) -> String {
        let (head, body) = self.get(path).await;
        assert!(head.starts_with("HTTP/1.1 200"), "{head}");
        body
    }

    /// Returns the head and the body of the response.
    pub(crate) async fn get(&self, path: &str) -> (String, String) {
        use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
        let connection = self
            .components
            .network
            .connect("ingester.inside:2".to_owned());
        let mut connection = connection.await.unwrap();
        let request = format!("GET {path} HTTP/1.1\r\nHost: i\r\nConnection: close\r\n\r\n");
        connection.write_all(request.as_bytes()).await.unwrap();
        let mut response = String::new();
        connection.read_to_string(&mut response).await.unwrap();
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        (head.to_owned(), body.to_owned())
    }

    pub(crate) async fn start_discoverer(&self) {
        let listener = self
            .components
            .network
            .listen(self.discoverer.address())
            .await
            .unwrap();
        let service = v1::cluster_server::ClusterServer::new(self.discoverer.clone());
        let routes = tonic::service::Routes::new(service);
        let own = cluster::callee(v1::Role::Discoverer, "discoverer-0");
        tokio::spawn(serve_grpc(
            listener,
            own,
            runtime::OwnCluster::default(),
            routes,
            self.discoverer_stop.clone(),
        ));
    }

    pub(crate) fn stop_discoverer(&mut self) {
        std::mem::take(&mut self.discoverer_stop).cancel();
    }

    pub(crate) fn start_ingester(&mut self) {
        let (name, discoverer) = (self.discoverer.member.0, self.discoverer.address());
        let settings = Settings {
            member: MemberSettings::in_process(name, v1::Role::Ingester, &discoverer),
            storage: ingester::StorageSettings {
                scrub_interval: Millis::ZERO,
                retention_delay: Millis::from_seconds(86_400),
                retention_time: ingester::RetentionTime::Chosen(Millis::ZERO),
                retention_size: 0,
                sync_interval: Millis::from_seconds(1),
            },

            scrape: ingester::ScrapeLimits {
                max_body_size: 1 << 20,
                max_scrape_memory: self.max_scrape_memory,
            },
            features: ingester::ScrapeFeatures {
                exemplars: true,
                ..Default::default()
            },
            limits: self.limits,
            snapshot_dir: "snapshots".into(),
            snapshot_subdir: "",
            is_only_ingester: false,
            archive: None,
            adopt_disk: false,
            ends_archive: false,
            holds_remote_write: false,
        };
        let stop = CancellationToken::new();
        let run = ingester::run(
            settings,
            self.components.clone(),
            Arc::clone(&self.store),
            stop.clone(),
        );
        self.ingester = Some((stop, AbortOnDropHandle::new(tokio::spawn(run))));
    }

    pub(crate) async fn stop_ingester(&mut self) {
        let (stop, task) = self.ingester.take().expect("the ingester is running");
        stop.cancel();
        task.await.unwrap().unwrap();
    }

    /// Ends all tasks of the ingester at once.
    pub(crate) async fn kill_ingester(&mut self) {
        let (_, task) = self.ingester.take().expect("the ingester is running");
        task.abort();
        assert!(task.await.unwrap_err().is_cancelled());
        seconds(1).await;
    }

    /// Waits until the ingester ends by itself.
    pub(crate) async fn ended(&mut self) -> Result<(), ingester::Error> {
        let (_, task) = self.ingester.take().expect("the ingester is running");
        task.await.unwrap()
    }

    /// Starts an ingester, and a discoverer with `config` and `targets`.
    pub(crate) async fn running(config: &str, targets: Vec<Target>) -> Self {
        Self::running_with_limits(Limits::default(), None, config, targets).await
    }

    /// Starts an ingester with `limits`, and a discoverer with `config` and `targets`.
    pub(crate) async fn running_with_limits(
        limits: Limits,
        max_scrape_memory: Option<u64>,
        config: &str,
        targets: Vec<Target>,
    ) -> Self {
        let mut harness = Self::new().await;
        (harness.limits, harness.max_scrape_memory) = (limits, max_scrape_memory);
        harness.discoverer.set_config(config);
        harness.discoverer.assign(targets);
        harness.start_discoverer().await;
        harness.start_ingester();
        harness
    }

    /// Starts `N` replicas of all shards, which scrape the exporter of the first one. Each has a discoverer of its own.
    pub(crate) async fn replicas<const N: usize>(config: &str, targets: Vec<Target>) -> [Self; N] {
        let mut all = vec![Self::new().await];
        for (name, _) in &MEMBERS[1..N] {
            let Components { clock, network, .. } = all[0].components.clone();
            let components = Components::new(clock, network, Offload::Inline);
            let unused = format!("exporter.{name}.inside:1");
            all.push(Self::with_components(components, &unused).await.0);
        }
        for (harness, member) in all.iter_mut().zip(MEMBERS) {
            (harness.discoverer.member, harness.discoverer.members) = (member, &MEMBERS[..N]);
            harness.discoverer.set_config(config);
            harness.discoverer.assign(targets.clone());
            harness.start_discoverer().await;
            harness.start_ingester();
        }
        all.try_into().ok().unwrap()
    }

    fn channel(&self) -> TracedChannel {
        let address = format!("{}.inside:1", self.discoverer.member.0);
        let channels = &self.components.channels;
        channels.to_any(v1::Role::Ingester, &address).unwrap()
    }

    pub(crate) fn client(&self) -> IngesterClient<TracedChannel> {
        IngesterClient::new(self.channel())
    }

    /// Asks for all samples of the series that match, once the ingester has applied `deletion`.
    pub(crate) async fn summarize(
        &self,
        matchers: &[Matcher],
        deletion: u64,
    ) -> Result<tonic::Response<tonic::Streaming<v1::SummarizeResponse>>, tonic::Status> {
        let mut request = tonic::Request::new(v1::SummarizeRequest {
            selections: vec![v1::summarize_request::Selection {
                selector: Some(matchers.into()),
                range: Some(TimeRange::ALL.into()),
                with_samples: true,
                ..Default::default()
            }],
            ..Default::default()
        });
        request
            .metadata_mut()
            .insert(proto::DELETION_KEY, deletion.into());
        let mut client = v1::pushdown_client::PushdownClient::new(self.channel());
        client.summarize(request).await
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.components.clock.now()
    }

    /// Returns all samples of the series that match.
    pub(crate) async fn select(&self, matchers: &[Matcher]) -> Vec<GroupSlice> {
        let answers = all(self.summarize(matchers, 0).await.unwrap()).await;
        let slices = Vec::from_iter(answers.into_iter().flat_map(|answer| answer.slices));
        proto::SliceJoiner::default().packed(&slices).unwrap()
    }

    /// Returns the values of the only series with the metric name `name`; empty if there is none.
    pub(crate) async fn values(&self, name: &str) -> Vec<f64> {
        let groups = self.select(&[Matcher::equal("__name__", name)]).await;
        let mut series = groups.into_iter().flat_map(|group| group.series);
        let values = series
            .next()
            .map(|series| series.values)
            .unwrap_or_default();
        assert!(series.next().is_none(), "{name} has several series");
        values.to_numbers().into_owned()
    }

    pub(crate) async fn targets(&self) -> Vec<v1::TargetStatus> {
        let response = self.client().targets(v1::TargetsRequest::default()).await;
        let batches = all(response.unwrap()).await.into_iter();
        batches.flat_map(|batch| batch.targets).collect()
    }

    /// Returns the last error of the only target after advancing the clock.
    pub(crate) async fn error_after(&self, seconds: u64) -> String {
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        let targets = self.targets().await;
        assert_eq!(targets.len(), 1);
        targets[0].last_error.clone()
    }
}

impl Drop for Harness {
    fn drop(&mut self) {
        self.exporter_stop.cancel();
        self.discoverer_stop.cancel();
    }
}

/// Returns a target of the exporter with an interval of 10 s and a timeout of 5 s.
pub(crate) fn target(job: &str, path: &str) -> Target {
    Target {
        section: 0,
        labels: Labels::from_pairs([("job", job), ("instance", "exporter:9100")]),
        discovered: Labels::from_pairs([("__address__", EXPORTER)]),
        job: job.to_owned(),
        settings: TargetSettings {
            scheme: "http".to_owned(),
            address: EXPORTER.to_owned(),
            metrics_path: path.to_owned(),
            params: vec![],
            interval: Millis::from_seconds(10),
            timeout: Millis::from_seconds(5),
            overrides: None,
        },
    }
}
