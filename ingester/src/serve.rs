//! Answers the calls of other members: reads, pushes, shipped rows and exports, and the pages of the HTTP server.
mod archived;
mod chunks;
mod exemplars;
mod export;
mod local;
mod metadata;
mod picks;
mod pinned;
mod probes;
mod pushdown;
mod sample_messages;
mod scrapes;
mod selected;
mod senders;
mod service;
mod sessions;
mod stats;
mod status;
mod summarize;
mod write;

use std::sync::Arc;

use cluster::{ClusterCache, GrpcServer, LocalIngester, Membership};
use model::{NodeId, TimeRange};
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, gauge::Gauge},
};
use proto::{
    MAX_MESSAGE_BYTES, NODE_KEY, WireError,
    v1::{self, ingester_server::IngesterServer, scrapes_server::ScrapesServer},
};
use runtime::Tasks;
use tokio::sync::Semaphore;
use tonic::{Request, Status, service::interceptor::InterceptedService};

use self::{local::Local, service::Service, write::Declined};
pub(crate) use self::{pinned::QueryResources, senders::Pairs, status::StatusPages};
use crate::{
    archive::{self, Archive},
    forward::{self, Forwarding},
    limits::SeriesLimiter,
    metrics::{ByReason, Registrar},
    node::Node,
    replication::{Replica, deletions, ship::Shipping},
    scrape::FirstScrapes,
    storage::Storage,
    targets::Targets,
};

/// The state that the handlers of all calls share.
pub(crate) struct Serving {
    pub(crate) archive: Option<Arc<Archive>>,
    pub(crate) forwarding: Arc<Forwarding>,
    pub(crate) node: Arc<Node>,
    pub(crate) storage: Arc<Storage>,
    pub(crate) targets: Targets,
    pub(crate) first_scrapes: Arc<FirstScrapes>,
    pub(crate) limiter: Arc<SeriesLimiter>,
    pub(crate) shipping: Arc<Shipping>,
    pub(crate) replica: Arc<Replica>,
    pub(crate) metrics: ServeMetrics,
    pub(crate) declined: Declined,
    pub(crate) pairs: Pairs,
    pub(crate) resources: Arc<QueryResources>,
    pub(crate) probe_threads: Arc<Semaphore>,
}

/// How many probes may wait for the disk: one for each observer.
pub(crate) const PROBE_THREADS: usize = 16;

impl Serving {
    /// Returns the interface for callers in this process.
    pub(crate) fn local(self: &Arc<Self>) -> Arc<dyn LocalIngester> {
        Arc::new(Local(Arc::clone(self)))
    }

    /// Returns the version of the coverage. Rows that are read afterwards include all that it claims.
    fn coverage_version(&self) -> u64 {
        self.storage.coverage_for_answer().0
    }

    async fn wait_for_deletion(&self, last: u64) -> Result<(), Status> {
        deletions::wait_for(&self.node, &self.storage, last).await?;
        if self.archive.is_some() {
            deletions::wait_for_state(self.node.cluster.clone(), last).await?;
        }
        Ok(())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Method {
    method: &'static str,
}

/// The metrics of calls.
pub(crate) struct ServeMetrics {
    calls: Family<Method, Counter>,
    rejected_samples: ByReason,
    open_selects: Gauge,
    sent_bytes: Counter,
}

impl ServeMetrics {
    pub(crate) fn new(r: &mut Registrar) -> Self {
        // Dashboards may name this metric.
        let _: Counter = r.add("remembered_aggregations", "Deprecated, and always 0");
        Self {
            calls: r.add("calls", "Calls, by method"),
            rejected_samples: r.add(
                "refused_samples",
                "Pushed samples that were rejected, by reason",
            ),
            open_selects: r.add("open_streams", "Selections that queries have open"),
            sent_bytes: r.bytes(
                "sent",
                "Size of the samples, summaries and aggregates sent to queriers",
            ),
        }
    }

    /// Counts a gRPC call, or a local call of the same name.
    fn count_call(&self, method: &'static str) {
        self.calls.get_or_create(&Method { method }).inc();
    }
}

/// Starts the gRPC server.
pub(crate) fn start(
    tasks: &mut Tasks,
    serving: &Arc<Serving>,
    membership: &Membership,
    server: GrpcServer,
) {
    let cache = ClusterCache {
        cluster: membership.cluster(),
        alertmanagers: cluster::follow_alertmanagers(tasks, membership),
        offload: serving.node.offload(),
    };
    let service = IngesterServer::new(Service(Arc::clone(serving)))
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES);
    let pushdown = pushdown::PushdownService::new(serving);
    let sessions = sessions::server(Arc::clone(&pushdown));
    let scrapes = ScrapesServer::new(Service(Arc::clone(serving)))
        .max_decoding_message_size(MAX_MESSAGE_BYTES);
    let forwarding = v1::forwarding_server::ForwardingServer::new(forward::Service(Arc::clone(
        &serving.forwarding,
    )))
    .max_decoding_message_size(MAX_MESSAGE_BYTES);
    let senders = v1::senders_server::SendersServer::new(senders::Senders::new(
        serving.node.components.clone(),
        serving.pairs.clone(),
    ))
    .max_decoding_message_size(MAX_MESSAGE_BYTES);
    let probes = v1::probes_server::ProbesServer::new(Service(Arc::clone(serving)));
    let memory = serving.resources.memory();
    let archive = (serving.archive.as_ref()).map(|archive| archive::server(archive, memory));
    let serving = Arc::clone(serving);
    let check_number = move |request| check_number(serving.node.id(), request);
    let scrapes = InterceptedService::new(scrapes, check_number.clone());
    let pushdown = InterceptedService::new(pushdown.server(), check_number.clone());
    let forwarding = InterceptedService::new(forwarding, check_number.clone());
    let archive = archive.map(|archive| InterceptedService::new(archive, check_number.clone()));
    let service = InterceptedService::new(service, check_number);
    let mut routes = tonic::service::Routes::new(service)
        .add_service(pushdown)
        .add_service(sessions)
        .add_service(scrapes)
        .add_service(probes)
        .add_service(senders)
        .add_service(forwarding)
        .add_service(cache.server());
    if let Some(archive) = archive {
        routes = routes.add_service(archive);
    }
    server.start(tasks, routes);
}

/// Applies [`check_node`] to the metadata of `request`.
fn check_number(own: NodeId, request: Request<()>) -> Result<Request<()>, Status> {
    let named = request.metadata().get(NODE_KEY);
    let named = named.and_then(|node| node.to_str().ok()?.parse().ok());
    check_node(own, named.map(NodeId))?;
    Ok(request)
}

/// Rejects a call unless it is for the ingester `own`. Otherwise an answer from an empty disk would be taken for that of the lost one.
fn check_node(own: NodeId, named: Option<NodeId>) -> Result<(), Status> {
    if own == NodeId::default() {
        return Err(Status::unavailable("this ingester has not joined yet"));
    }
    if named.is_some_and(|node| node != own) {
        return Err(Status::unavailable(
            "this ingester has joined again with another disk",
        ));
    }
    Ok(())
}

/// Returns true if `selector` has no regular expression that may take long to compile.
fn is_plain(selector: &v1::Selector) -> bool {
    let values = selector.matchers.iter().map(|matcher| &*matcher.value);
    promql::parses_quickly(&String::from_iter(values))
}

fn time_range(range: Option<v1::TimeRange>) -> Result<TimeRange, WireError> {
    let range = range.ok_or(WireError::Missing("a time range"))?;
    range.try_into()
}
