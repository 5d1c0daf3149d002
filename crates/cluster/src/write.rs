//! Writes pushed samples, those of remote write and of rules, to every replica of their shards.
//!
//! ```text
//! series -> shard -> replicas with a lease, at least one -> messages of bounded size, one after the other
//! ```
mod messages;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use model::{
    Exemplar, GroupKey, HistogramSample, Labels, METRIC_NAME, NodeId, Sample, StartTimestamp,
};
use proto::{
    SKIP_KEY,
    v1::{self, ingester_client::IngesterClient},
};
use runtime::Channels;
use tokio::{sync::watch, time::timeout};
use tonic::{Code, Status};

use self::messages::Messages;
use crate::{Cluster, request_for};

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
    /// Series with samples or exemplars.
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
    channels: &Channels,
) -> Result<WriteOutcome, WriteError> {
    let mut cluster = cluster.clone();
    loop {
        let state = Arc::clone(&cluster.borrow_and_update());
        let result = write_by(push, &state, channels).await;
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
    channels: &Channels,
) -> Result<WriteOutcome, WriteError> {
    let mut calls = Vec::new();
    for (node, route) in routes(push, cluster, &[])? {
        let member = cluster.member(node).expect("routes lead to members");
        let messages = Messages::new(push, route);
        calls.push(send(member, messages, cluster, channels));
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
    let mut add = |labels: &Labels, to_route: &dyn Fn(&mut Route)| {
        let shard = GroupKey::for_pushed(labels).shard();
        let mut is_routed = false;
        let replicas = cluster.replicas.healthy(shard);
        for node in replicas.filter(|node| !skipped.contains(node)) {
            to_route(routes.entry(node).or_default());
            is_routed = true;
        }
        if is_routed {
            Ok(())
        } else {
            Err(WriteError::NoReplica {
                series: labels.clone(),
            })
        }
    };
    for (i, PushedSeries { labels, .. }) in push.series.iter().enumerate() {
        add(labels, &|route| route.series.push(i))?;
    }
    for (i, metadata) in push.metadata.iter().enumerate() {
        let labels = Labels::from_pairs([(METRIC_NAME, &metadata.metric)]);
        add(&labels, &|route| route.metadata.push(i))?;
    }
    Ok(routes)
}

/// Sends `messages` to `member`, one after the other.
async fn send(
    member: &v1::Member,
    messages: Messages<'_>,
    cluster: &Cluster,
    channels: &Channels,
) -> Result<Delivery, WriteError> {
    let failed = |status: Status| WriteError::Replica {
        ingester: member.id.clone(),
        code: status.code(),
        why: status.message().to_owned(),
    };
    let mut client = IngesterClient::new(channels.to(&member.grpc).map_err(failed)?);
    let (mut outcome, backfill) = (WriteOutcome::default(), messages.backfill());
    let mut skipped = None;
    for (series, metadata) in messages {
        let request = v1::WriteRequest {
            version: cluster.version,
            series,
            metadata,
            backfill,
        };
        // Otherwise the ingester might apply a deletion from before the push to its samples.
        let request = request_for(NodeId(member.node), cluster.last_deletion, request);
        let answer = timeout(TIMEOUT, client.write(request)).await;
        let late = |_| Err(Status::deadline_exceeded("no answer in time"));
        let v1::WriteResponse { n_refused, reason } = match answer.unwrap_or_else(late) {
            Ok(answer) => answer.into_inner(),
            Err(status) if status.metadata().contains_key(SKIP_KEY) => {
                // The hole is only for this message, so the others are sent, too.
                skipped = Some(Delivery::Skipped(NodeId(member.node), failed(status)));
                continue;
            }
            Err(status) => return Err(failed(status)),
        };
        if outcome.n_refused == 0 {
            outcome.reason = reason;
        }
        outcome.n_refused += n_refused;
    }
    Ok(skipped.unwrap_or(Delivery::Stored(outcome)))
}
