//! Runs the jobs of a selection, and repeats those of slow or failed ingesters on other replicas.
//!
//! A job counts as a whole or not at all: its own output is used, or that of the jobs that replace it. So no group is aggregated twice.
use std::{collections::BTreeMap, pin::pin, time::Duration};

use cluster::IngesterError;
use futures::future::{BoxFuture, Either, select, try_join_all};
use model::NodeId;
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use super::assign::{Group, Job, assign};
use crate::read::ReadError;

/// The ingesters that have pinned a selection.
pub(super) trait Replicas: Sync {
    type Output: Send;

    /// Runs a job.
    fn read(&self, job: &Job) -> impl Future<Output = Result<Self::Output, ReadError>> + Send;

    /// Returns true if the other ingesters cover all data.
    fn are_complete_without(&self, nodes: &[NodeId]) -> bool;

    fn is_slow(&self, node: NodeId) -> bool;

    /// Returns how long a job may take, in addition to twice the time of most ingesters, before others repeat it.
    fn hedge_delay(&self, job: &Job) -> Duration;

    /// Records that other replicas have finished `job` first.
    fn record_slow(&self, job: &Job);

    fn record_failure(&self, node: NodeId, error: &str);

    /// Accepts the outputs of other replicas in place of that of `job`. Fails if they lack rows that the query may have got elsewhere.
    fn accept_replacement(&self, job: &Job) -> Result<(), ReadError>;
}

/// Reads `groups`, from which the replicas of `excluded` were removed. The order of the outputs does not depend on when they arrive.
///
/// # Errors
/// If an ingester declines, or fails and cannot be replaced.
pub(super) fn dispatch<'a, R: Replicas>(
    replicas: &'a R,
    groups: Vec<Group>,
    excluded: &'a [NodeId],
) -> BoxFuture<'a, Result<Vec<R::Output>, ReadError>> {
    Box::pin(async move {
        let jobs = assign(groups, |node| replicas.is_slow(node));
        let progress = &Progress::new(jobs.iter().map(|job| job.node));
        let runs = jobs.iter().map(|job| async move {
            let outputs = run(replicas, job, excluded, progress).await;
            progress.finish(job.node);
            outputs
        });
        Ok(try_join_all(runs).await?.into_iter().flatten().collect())
    })
}

async fn run<R: Replicas>(
    replicas: &R,
    job: &Job,
    excluded: &[NodeId],
    progress: &Progress,
) -> Result<Vec<R::Output>, ReadError> {
    let node = job.node;
    let mut replacement = pin!(replace(replicas, job, excluded));
    let (result, is_replacement_over) = {
        let hedge = pin!(async {
            progress.overdue(replicas.hedge_delay(job)).await;
            replacement.as_mut().await
        });
        match select(pin!(replicas.read(job)), hedge).await {
            Either::Left((result, _)) => (result, false),
            Either::Right((None, read)) => (read.await, true),
            Either::Right((Some(outputs), _)) => {
                replicas.record_slow(job);
                replicas.accept_replacement(job)?;
                return Ok(outputs);
            }
        }
    };
    if let Err(ReadError::Ingester(IngesterError::Failed(error))) = &result {
        replicas.record_failure(node, error);
        if !is_replacement_over && let Some(outputs) = replacement.await {
            replicas.accept_replacement(job)?;
            return Ok(outputs);
        }
    }
    Ok(vec![result?])
}

/// Reads the groups of `job` from other replicas. Returns `None` if that fails, or if data may be missing then.
async fn replace<R: Replicas>(
    replicas: &R,
    job: &Job,
    excluded: &[NodeId],
) -> Option<Vec<R::Output>> {
    let excluded = [excluded, &[job.node]].concat();
    if !job.is_replaceable && !replicas.are_complete_without(&excluded) {
        return None;
    }
    let groups = job
        .groups
        .iter()
        .map(|group| group.without(job.node))
        .collect();
    dispatch(replicas, groups, &excluded).await.ok()
}

/// Shows which ingesters are slower than the others.
pub(super) struct Progress {
    begun: Instant,
    /// The number of unfinished jobs of each ingester.
    n_running: watch::Sender<BTreeMap<NodeId, usize>>,
}

impl Progress {
    /// Begins a job on each of `nodes`.
    pub(super) fn new(nodes: impl Iterator<Item = NodeId>) -> Self {
        let mut n_running = BTreeMap::new();
        for node in nodes {
            *n_running.entry(node).or_default() += 1;
        }
        Self {
            begun: Instant::now(),
            n_running: watch::Sender::new(n_running),
        }
    }

    pub(super) fn finish(&self, node: NodeId) {
        self.n_running.send_modify(|n_running| {
            n_running.entry(node).and_modify(|n| *n -= 1);
        });
    }

    /// Waits for twice the time that most ingesters take, and for `delay`.
    pub(super) async fn overdue(&self, delay: Duration) {
        let few_remain = |n_running: &BTreeMap<NodeId, usize>| {
            n_running.values().filter(|n| **n > 0).count() <= (n_running.len() / 2).max(1)
        };
        // Cannot fail, since the sender exists.
        let _ = self.n_running.subscribe().wait_for(few_remain).await;
        sleep(self.begun.elapsed() + delay).await;
    }
}
