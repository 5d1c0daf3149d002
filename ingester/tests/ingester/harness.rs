//! An ingester with a fake discoverer and a fake exporter, in one process and with paused time.
use std::{
    collections::HashMap,
    num::NonZeroU16,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use axum::{Router, extract::State, http::HeaderMap, http::Uri, response::Response, routing::any};
use cluster::MemberSettings;
use coverage::ShardSet;
use futures::{TryStreamExt as _, stream::BoxStream};
use hashring::{Health, Member, ShardMap, Topology, place};
use ingester::{Limits, Settings};
use model::{
    GroupSlice, Labels, Matcher, Millis, NodeId, ReplicationFactor, Target, TargetSettings,
    TimeRange, Timestamp,
};
use parking_lot::Mutex;
use proto::v1::{self, cluster_server::Cluster, ingester_client::IngesterClient};
use runtime::{Components, InProcess, Offload, TokioClock, TracedChannel, serve_grpc};
use store::Store;
use tokio::sync::broadcast;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Status};

pub(crate) const START: i64 = 1_700_000_000_000;
pub(crate) const EXPORTER: &str = "exporter.inside:9100";
/// A configuration with the job `a`.
pub(crate) const CONFIG: &str = "scrape_configs: [{job_name: a}]";
/// The number of the ingester.
pub(crate) const NODE: NodeId = NodeId(7);
/// The names and numbers of the ingesters. Only [`Harness::pair`] has the second one.
const MEMBERS: [(&str, NodeId); 2] = [("ingester", NODE), ("peer", NodeId(8))];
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
        tokio::task::JoinHandle<Result<(), ingester::Error>>,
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
        tokio::spawn(serve_grpc(listener, routes, self.discoverer_stop.clone()));
    }

    pub(crate) fn stop_discoverer(&self) {
        self.discoverer_stop.cancel();
    }

    pub(crate) fn start_ingester(&mut self) {
        let (name, discoverer) = (self.discoverer.member.0, self.discoverer.address());
        let settings = Settings {
            member: MemberSettings::in_process(name, v1::Role::Ingester, &discoverer),
            storage: ingester::StorageSettings {
                scrub_interval: Millis::ZERO,
                retention_delay: Millis::from_seconds(86_400),
                retention_time: Millis::ZERO,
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
            holds_remote_write: false,
        };
        let stop = CancellationToken::new();
        let run = ingester::run(
            settings,
            self.components.clone(),
            Arc::clone(&self.store),
            stop.clone(),
        );
        self.ingester = Some((stop, tokio::spawn(run)));
    }

    pub(crate) async fn stop_ingester(&mut self) {
        let (stop, task) = self.ingester.take().expect("the ingester is running");
        stop.cancel();
        task.await.unwrap().unwrap();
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

    /// Starts two replicas of all shards, which scrape the exporter of the first one. Each has a discoverer of its own.
    pub(crate) async fn pair(config: &str, targets: Vec<Target>) -> [Self; 2] {
        let first = Self::new().await;
        let Components { clock, network, .. } = first.components.clone();
        let components = Components::new(clock, network, Offload::Inline);
        let mut pair = [
            first,
            Self::with_components(components, "unused.inside:1").await.0,
        ];
        for (harness, member) in pair.iter_mut().zip(MEMBERS) {
            (harness.discoverer.member, harness.discoverer.members) = (member, &MEMBERS);
            harness.discoverer.set_config(config);
            harness.discoverer.assign(targets.clone());
            harness.start_discoverer().await;
            harness.start_ingester();
        }
        pair
    }

    pub(crate) fn client(&self) -> IngesterClient<TracedChannel> {
        let address = format!("{}.inside:1", self.discoverer.member.0);
        IngesterClient::new(self.components.channels.to(&address).unwrap())
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.components.clock.now()
    }

    /// Returns all samples of the series that match.
    pub(crate) async fn select(&self, matchers: &[Matcher]) -> Vec<GroupSlice> {
        let request = v1::SelectRequest {
            selector: Some(matchers.into()),
            range: Some(TimeRange::ALL.into()),
        };
        let mut stream = self.client().select(request).await.unwrap().into_inner();
        let mut groups = Vec::new();
        while let Some(batch) = stream.message().await.unwrap() {
            groups.extend(
                batch
                    .groups
                    .iter()
                    .map(|g| GroupSlice::try_from(g).unwrap()),
            );
        }
        groups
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
        let response = self.client().targets(v1::TargetsRequest {}).await;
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

/// Returns the response for one path.
pub(crate) type Handler = Arc<dyn Fn(&HeaderMap) -> BoxResponse + Send + Sync>;
type BoxResponse = futures::future::BoxFuture<'static, Response>;

/// Serves the pages that tests set.
#[derive(Clone, Default)]
pub(crate) struct Exporter {
    handlers: Arc<Mutex<HashMap<String, Handler>>>,
    n_requests: Arc<AtomicU64>,
}

impl Exporter {
    /// Serves a text page.
    pub(crate) fn page(&self, path: &str, page: impl Into<String>) {
        let page = page.into();
        self.on(path, move |_| {
            let response = Response::builder().header("content-type", "text/plain; version=0.0.4");
            response.body(page.clone().into()).unwrap()
        });
    }

    /// Serves the responses of `handler`.
    pub(crate) fn on(
        &self,
        path: &str,
        handler: impl Fn(&HeaderMap) -> Response + Send + Sync + 'static,
    ) {
        let handler: Handler = Arc::new(move |headers| {
            let response = handler(headers);
            Box::pin(async move { response })
        });
        self.handlers.lock().insert(path.to_owned(), handler);
    }

    /// Accepts requests but never responds.
    pub(crate) fn hang(&self, path: &str) {
        let handler: Handler = Arc::new(|_| Box::pin(futures::future::pending()));
        self.handlers.lock().insert(path.to_owned(), handler);
    }

    pub(crate) fn n_requests(&self) -> u64 {
        self.n_requests.load(Ordering::Relaxed)
    }

    async fn respond(State(exporter): State<Self>, uri: Uri, headers: HeaderMap) -> Response {
        exporter.n_requests.fetch_add(1, Ordering::Relaxed);
        let handler = exporter.handlers.lock().get(uri.path()).cloned();
        match handler {
            Some(handler) => handler(&headers).await,
            None => Response::builder().status(404).body("".into()).unwrap(),
        }
    }
}

/// A discoverer with the configuration and the targets that tests set. It is always the leader.
#[derive(Clone)]
pub(crate) struct Discoverer {
    /// The ingester that follows it.
    member: (&'static str, NodeId),
    members: &'static [(&'static str, NodeId)],
    config: Arc<Mutex<v1::ConfigBundle>>,
    assigned: Arc<Mutex<Vec<v1::Assignment>>>,
    config_changed: broadcast::Sender<()>,
    deltas: broadcast::Sender<v1::AssignmentDelta>,
    deletions: Arc<Mutex<Vec<v1::Deletion>>>,
    version: Arc<AtomicU64>,
    /// The epoch of complete sets of targets.
    epoch: Arc<AtomicU64>,
    /// The number of assignment streams that were opened.
    n_streams: Arc<AtomicU64>,
    pub(crate) n_heartbeats: Arc<AtomicU64>,
    /// The number of targets in the last heartbeat.
    pub(crate) reported_targets: Arc<AtomicU64>,
}

impl Discoverer {
    fn new() -> Self {
        Self {
            member: MEMBERS[0],
            members: &MEMBERS[..1],
            config: Arc::default(),
            assigned: Arc::default(),
            config_changed: broadcast::channel(16).0,
            deltas: broadcast::channel(16).0,
            deletions: Arc::default(),
            version: Arc::new(AtomicU64::new(1)),
            epoch: Arc::new(AtomicU64::new(3)),
            n_streams: Arc::default(),
            n_heartbeats: Arc::default(),
            reported_targets: Arc::default(),
        }
    }

    fn address(&self) -> String {
        format!("discoverer.{}.inside:1", self.member.0)
    }

    pub(crate) fn set_config(&self, text: &str) {
        let mut config = self.config.lock();
        config.version = self.version.fetch_add(1, Ordering::Relaxed);
        config.path = "/etc/prometheus/prometheus.yml".to_owned();
        config.main = text.to_owned();
        let _ = self.config_changed.send(());
    }

    /// Commits a deletion of all samples of the series `name`.
    pub(crate) fn delete(&self, name: &str, committed: Timestamp) {
        let mut deletions = self.deletions.lock();
        let number = deletions.len() as u64 + 1;
        deletions.push(v1::Deletion {
            number,
            selectors: vec![(&[Matcher::equal("__name__", name)][..]).into()],
            range: Some(TimeRange::ALL.into()),
            committed_millis: committed.as_millis(),
        });
        self.version.fetch_add(1, Ordering::Relaxed);
        let _ = self.config_changed.send(());
    }

    pub(crate) fn assign(&self, targets: Vec<Target>) {
        let assignments: Vec<_> = targets
            .iter()
            .map(|target| v1::Assignment {
                target: Some(target.into()),
                key: target.key().0,
                ..Default::default()
            })
            .collect();
        self.assigned.lock().extend(assignments.clone());
        let _ = self.deltas.send(v1::AssignmentDelta {
            upserts: assignments,
            ..Default::default()
        });
    }

    pub(crate) fn unassign(&self, target: &Target, reason: v1::unassignment::Reason) {
        let key = target.key().0;
        self.assigned
            .lock()
            .retain(|assignment| assignment.key != key);
        let _ = self.deltas.send(v1::AssignmentDelta {
            removes: vec![v1::Unassignment {
                key,
                reason: reason.into(),
            }],
            ..Default::default()
        });
    }

    /// Sets the epoch of complete sets of targets. The epoch of the cluster remains 3.
    pub(crate) fn set_epoch(&self, epoch: u64) {
        self.epoch.store(epoch, Ordering::Relaxed);
    }

    /// Returns the number of assignment streams that were opened.
    pub(crate) fn n_streams(&self) -> u64 {
        self.n_streams.load(Ordering::Relaxed)
    }

    fn state(&self) -> v1::ClusterState {
        let deletions = self.deletions.lock().clone();
        v1::ClusterState {
            version: self.version.load(Ordering::Relaxed),
            epoch: 3,
            replication_factor: self.members.len() as u32,
            members: Vec::from_iter(self.members.iter().map(|(name, node)| v1::Member {
                node: node.0,
                id: (*name).to_owned(),
                grpc: format!("{name}.inside:1"),
                role: v1::Role::Ingester.into(),
                state: v1::MemberState::Active.into(),
                joined_millis: START,
                ..Default::default()
            })),
            maps: vec![v1::EpochMap {
                epoch: 3,
                from_millis: START,
                map: map(self.members).encode(),
            }],
            config: Some(self.config.lock().clone()),
            leader: "discoverer-0".to_owned(),
            last_deletion: deletions.len() as u64,
            deletions,
            ..Default::default()
        }
    }
}

/// Returns the map in which each of `members` owns all shards.
fn map(members: &[(&str, NodeId)]) -> ShardMap {
    let member = |(_, node): &(&str, NodeId)| Member {
        node: *node,
        weight: NonZeroU16::MIN,
        zone: String::new(),
        health: Health::Active,
    };
    let factor = ReplicationFactor::new(members.len().try_into().unwrap()).unwrap();
    let topology = Topology::new(factor, members.iter().map(member));
    place(&topology, &ShardMap::empty())
}

type Reply<T> = Result<tonic::Response<T>, Status>;

#[tonic::async_trait]
impl Cluster for Discoverer {
    type WatchStream = BoxStream<'static, Result<v1::ClusterState, Status>>;
    type DiscoveredTargetsStream =
        BoxStream<'static, Result<v1::DiscoveredTargetsResponse, Status>>;
    type AssignmentsStream = BoxStream<'static, Result<v1::AssignmentDelta, Status>>;

    async fn join(&self, _: Request<v1::JoinRequest>) -> Reply<v1::JoinResponse> {
        Ok(tonic::Response::new(v1::JoinResponse {
            node: self.member.1.0,
        }))
    }

    async fn restore(&self, _: Request<v1::RestoreRequest>) -> Reply<v1::RestoreResponse> {
        Err(Status::unimplemented("this discoverer loses nothing"))
    }

    async fn heartbeat(
        &self,
        request: Request<v1::HeartbeatRequest>,
    ) -> Reply<v1::HeartbeatResponse> {
        self.n_heartbeats.fetch_add(1, Ordering::Relaxed);
        let n_targets = request.into_inner().n_targets;
        self.reported_targets.store(n_targets, Ordering::Relaxed);
        Ok(tonic::Response::new(v1::HeartbeatResponse::default()))
    }

    async fn drain(&self, _: Request<v1::DrainRequest>) -> Reply<v1::DrainResponse> {
        Err(Status::unimplemented("not part of the test"))
    }

    async fn leave(&self, _: Request<v1::LeaveRequest>) -> Reply<v1::LeaveResponse> {
        Err(Status::unimplemented("not part of the test"))
    }

    async fn set_replication(
        &self,
        _: Request<v1::SetReplicationRequest>,
    ) -> Reply<v1::SetReplicationResponse> {
        Err(Status::unimplemented("not part of the test"))
    }

    async fn delete(&self, _: Request<v1::DeleteRequest>) -> Reply<v1::DeleteResponse> {
        Err(Status::unimplemented("not part of the test"))
    }

    async fn watch(&self, _: Request<v1::WatchRequest>) -> Reply<Self::WatchStream> {
        let (this, changed) = (self.clone(), self.config_changed.subscribe());
        let states = futures::stream::unfold(
            (this, changed, true),
            |(this, mut changed, first)| async move {
                if !first {
                    changed.recv().await.ok()?;
                }
                Some((Ok(this.state()), (this, changed, false)))
            },
        );
        Ok(tonic::Response::new(Box::pin(states)))
    }

    async fn assignments(
        &self,
        _: Request<v1::AssignmentsRequest>,
    ) -> Reply<Self::AssignmentsStream> {
        self.n_streams.fetch_add(1, Ordering::Relaxed);
        let deltas = self.deltas.subscribe();
        let full = v1::AssignmentDelta {
            epoch: self.epoch.load(Ordering::Relaxed),
            full: true,
            upserts: self.assigned.lock().clone(),
            shards: Some(ShardSet::ALL.encode()),
            ..Default::default()
        };
        let deltas =
            futures::stream::unfold((Some(full), deltas), |(full, mut deltas)| async move {
                match full {
                    Some(full) => Some((Ok(full), (None, deltas))),
                    None => Some((Ok(deltas.recv().await.ok()?), (None, deltas))),
                }
            });
        Ok(tonic::Response::new(Box::pin(deltas)))
    }

    async fn reload(&self, _: Request<v1::ReloadRequest>) -> Reply<v1::ReloadResponse> {
        Err(Status::unimplemented("not part of the test"))
    }

    type AlertmanagersStream = BoxStream<'static, Result<v1::AlertmanagersResponse, Status>>;

    async fn alertmanagers(
        &self,
        _: Request<v1::AlertmanagersRequest>,
    ) -> Reply<Self::AlertmanagersStream> {
        Err(Status::unimplemented("not part of the test"))
    }

    async fn search_targets(
        &self,
        _: Request<v1::SearchTargetsRequest>,
    ) -> Reply<v1::SearchTargetsResponse> {
        Err(Status::unimplemented("ingesters do not search targets"))
    }

    async fn discovered_targets(
        &self,
        _: Request<v1::DiscoveredTargetsRequest>,
    ) -> Reply<Self::DiscoveredTargetsStream> {
        Err(Status::unimplemented("not part of the test"))
    }
}
