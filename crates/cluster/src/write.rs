//! Writes pushed samples, those of remote write and of rules, to every replica of their shards.
//!
//! ```text
//! series -> shard -> replicas with a lease, at least one -> messages of bounded size, one after the other
//! ```
mod known;
mod messages;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::{TryFutureExt as _, future::join_all};
use model::{
    Exemplar, GroupKey, HistogramSample, Labels, METRIC_NAME, NodeId, Sample, StartTimestamp,
};
use proto::{
    SKIP_KEY,
    v1::{self, ingester_client::IngesterClient},
};
use runtime::Components;
use tokio::{
    sync::watch,
    time::{Instant, timeout, timeout_at},
};
use tonic::{Code, Status};

pub use self::known::KnownSeries;
use self::messages::Messages;
use crate::{Cluster, LocalIngester, request_for};

/// How long a replica may take to store its samples. Exports rely on it: they include the samples that arrived anywhere within
/// this time.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The samples of one series, in the order in which they are stored.
#[derive(Clone, Debug, PartialEq)]
pub struct PushedSeries {
    /// The labels of the series.
    pub labels: Labels,
    /// Its float samples.
    pub samples: Vec<Sample>,
    /// Its native histograms.
    pub histograms: Vec<HistogramSample>,
    /// The known start timestamps of its samples, oldest first.
    pub starts: Vec<StartTimestamp>,
    /// Its exemplars, oldest first.
    pub exemplars: Vec<Exemplar>,
}

/// The content of one write.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Push {
    /// Series that were pushed before. Their samples are stored first.
    pub known: KnownSeries,
    /// Other series, with samples or exemplars.
    pub series: Vec<PushedSeries>,
    /// Metric metadata, without a target.
    pub metadata: Vec<v1::MetricMetadata>,
    /// Whether samples may be older than the newest sample of their series.
    pub backfill: bool,
}

/// Why samples were not stored on every healthy replica; a retry may succeed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// No ingester has joined yet.
    #[error("no ingester has joined the cluster yet")]
    NoMap,
    /// All replicas of a series are unhealthy.
    #[error("no healthy replica for {series}")]
    NoReplica {
        /// The first such series.
        series: Labels,
    },
    /// A replica did not store its samples.
    #[error("write to {ingester}: {why}")]
    Replica {
        /// The name of the ingester.
        ingester: String,
        /// The code of its answer.
        code: Code,
        /// The message of its answer.
        why: String,
    },
}

/// The samples that ingesters rejected for good, such as duplicates with another value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteOutcome {
    /// The number of rejected samples, of the replica that rejected most.
    pub n_refused: u64,
    /// The first reason, or empty.
    pub reason: String,
}

/// Writes `push` to every healthy replica. Its samples are synced to disk on return.
///
/// A replica whose disk fails is skipped if another one has stored the samples. It imports them later.
///
/// A write can be repeated: samples that are stored already change nothing. Samples of one series stay in order.
/// Metadata is routed by metric name, like a series without further labels.
///
/// If an ingester knows a newer state of the cluster, the write is repeated once that state is known here, too.
///
/// # Errors
/// [`WriteError`]; some samples may have been stored.
pub async fn write(
    push: &Push,
    cluster: &watch::Receiver<Arc<Cluster>>,
    components: &Components,
) -> Result<WriteOutcome, WriteError> {
    write_observed(push, cluster, components, &|_| {}).await
}

/// Like [`write()`]. Whenever a replica has stored its part, `on_stored` gets the indexes of these [`Push::series`], which queries then find.
///
/// # Errors
/// [`WriteError`]; some samples may have been stored.
pub async fn write_observed(
    push: &Push,
    cluster: &watch::Receiver<Arc<Cluster>>,
    components: &Components,
    on_stored: &(dyn Fn(&[usize]) + Sync),
) -> Result<WriteOutcome, WriteError> {
    let mut cluster = cluster.clone();
    loop {
        let state = Arc::clone(&cluster.borrow_and_update());
        let result = write_by(push, &state, components, on_stored).await;
        let is_stale = matches!(
            &result,
            Err(WriteError::Replica {
                code: Code::FailedPrecondition,
                ..
            })
        );
        if !is_stale || !matches!(timeout(TIMEOUT, cluster.changed()).await, Ok(Ok(()))) {
            return result;
        }
    }
}

/// Writes `push` to the replicas according to `cluster`.
async fn write_by(
    push: &Push,
    cluster: &Cluster,
    components: &Components,
    on_stored: &(dyn Fn(&[usize]) + Sync),
) -> Result<WriteOutcome, WriteError> {
    let by_node = routes(push, cluster, &[])?;
    let mut calls = Vec::new();
    for (node, route) in &by_node {
        let member = cluster.member(*node).expect("routes lead to members");
        let messages = Messages::new(push, route);
        calls.push(
            send(member, messages, cluster, components).inspect_ok(|delivery| {
                if let Delivery::Stored(_) = delivery {
                    on_stored(&route.series);
                }
            }),
        );
    }
    let mut worst = WriteOutcome::default();
    let (mut skipped, mut disk_error) = (Vec::new(), None);
    for delivery in join_all(calls).await {
        match delivery? {
            Delivery::Stored(outcome) if outcome.n_refused > worst.n_refused => worst = outcome,
            Delivery::Stored(_) => {}
            Delivery::Skipped(node, error) => {
                skipped.push(node);
                disk_error = Some(error);
            }
        }
    }
    let lacks_replica = |_: &WriteError| routes(push, cluster, &skipped).is_err();
    disk_error.filter(lacks_replica).map_or(Ok(worst), Err)
}

/// What a replica did with its part of a push.
enum Delivery {
    Stored(WriteOutcome),
    /// Its disk failed, and it has recorded a hole.
    Skipped(NodeId, WriteError),
}

/// The part of a push that one ingester receives, as indexes.
#[derive(Debug, Default)]
struct Route {
    known: Vec<usize>,
    series: Vec<usize>,
    metadata: Vec<usize>,
}

/// Returns the part of `push` for each ingester that is not `skipped`.
fn routes(
    push: &Push,
    cluster: &Cluster,
    skipped: &[NodeId],
) -> Result<BTreeMap<NodeId, Route>, WriteError> {
    if cluster.map().is_none() {
        return Err(WriteError::NoMap);
    }
    let mut routes: BTreeMap<NodeId, Route> = BTreeMap::new();
    // Most series have the group of the one before.
    let (mut last_group, mut nodes) = (None, Vec::new());
    let mut add = |group: GroupKey, to_route: &dyn Fn(&mut Route)| {
        if last_group.replace(group) != Some(group) {
            nodes.clear();
            let replicas = cluster.replicas.healthy(group.shard());
            nodes.extend(replicas.filter(|node| !skipped.contains(node)));
        }
        for node in &nodes {
            to_route(routes.entry(*node).or_default());
        }
        !nodes.is_empty()
    };
    let no_replica = |series| Err(WriteError::NoReplica { series });
    for (i, (id, _)) in push.known.samples.iter().enumerate() {
        if !add(id.group, &|route| route.known.push(i)) {
            return no_replica(push.known.labels(i));
        }
    }
    for (i, PushedSeries { labels, .. }) in push.series.iter().enumerate() {
        if !add(GroupKey::for_pushed(labels), &|route| route.series.push(i)) {
            return no_replica(labels.clone());
        }
    }
    for (i, metadata) in push.metadata.iter().enumerate() {
        let labels = Labels::from_pairs([(METRIC_NAME, &metadata.metric)]);
        if !add(GroupKey::for_pushed(&labels), &|route| {
            route.metadata.push(i)
        }) {
            return no_replica(labels);
        }
    }
    Ok(routes)
}

/// Sends `messages` to `member`, one after the other.
async fn send(
    member: &v1::Member,
    mut messages: Messages<'_>,
    cluster: &Cluster,
    components: &Components,
) -> Result<Delivery, WriteError> {
    let failed = |status: Status| WriteError::Replica {
        ingester: member.id.clone(),
        code: status.code(),
        why: status.message().to_owned(),
    };
    let (mut outcome, mut skipped) = (WriteOutcome::default(), None);
    let mut deadline = Instant::now() + TIMEOUT;
    while let (repetition, Some(request)) = (messages.with_labels(), messages.next()) {
        let n_by_id = request
            .by_id
            .as_ref()
            .map_or(0, |by_id| by_id.n_samples.len());
        let answer = timeout_at(deadline, call(member, request, cluster, components)).await;
        match answer.unwrap_or_else(|_| Err(Status::deadline_exceeded("no answer in time"))) {
            Ok(answer) if answer.n_stored_by_id < n_by_id as u64 => {
                messages = repetition;
                continue;
            }
            Ok(answer) => {
                if outcome.n_refused == 0 {
                    outcome.reason = answer.reason;
                }
                outcome.n_refused += answer.n_refused;
            }
            // The hole is only for this message, so the others are sent, too.
            Err(status) if status.metadata().contains_key(SKIP_KEY) => {
                skipped = Some(Delivery::Skipped(NodeId(member.node), failed(status)));
            }
            Err(status) => return Err(failed(status)),
        }
        deadline = Instant::now() + TIMEOUT;
    }
    Ok(skipped.unwrap_or(Delivery::Stored(outcome)))
}

/// Sends one message, directly if `member` runs in this process.
///
/// The ingester waits for the last deletion first, which it might otherwise apply to these newer samples.
async fn call(
    member: &v1::Member,
    mut request: v1::WriteRequest,
    cluster: &Cluster,
    components: &Components,
) -> Result<v1::WriteResponse, Status> {
    request.version = cluster.version;
    if let Some(local) = components.local.get::<dyn LocalIngester>(&member.grpc) {
        return local.write(request, cluster.last_deletion).await;
    }
    let mut client = IngesterClient::new(components.channels.to(&member.grpc)?);
    let request = request_for(NodeId(member.node), cluster.last_deletion, request);
    Ok(client.write(request).await?.into_inner())
}
