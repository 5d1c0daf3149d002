//! Calls all ingesters at once, and finds out which data the answers lack.
//!
//! A query needs all ingesters, even those without shards today, since history stays where it was written.
//! Once the answers are complete, the query waits only a short time for the rest, so that a dead or stuck ingester with a healthy replica does not
//! delay it. An ingester that has just failed is called only if the others cannot have all data. If data is missing in the
//! end, the result has a warning.
//!
//! Answers name the version of the cluster's state that the ingester knows. If the querier knows an older one, there may be
//! ingesters that it did not ask, and deletions that it did not name.
mod answers;
mod catalogs;
mod contested;
mod patience;
mod round;
mod writers;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use cluster::{Cluster, CoverageCache, IngesterClient, IngesterError, Sessions};
use coverage::{Coverage, Lifetime};
use futures::{FutureExt as _, TryFutureExt as _};
use model::{DynSort as _, NodeId, TimeRange, Timestamp};
use parking_lot::Mutex;
use proto::v1;
use runtime::{Components, Offload};
use tokio::{sync::watch, time::Instant};
use tokio_util::task::AbortOnDropHandle;
use tonic::Status;

use self::{
    answers::is_complete, catalogs::Contact, contested::Contested, patience::Standing, round::Round,
};
pub(crate) use self::{
    answers::{Answers, Failure},
    catalogs::LastCatalog,
    patience::GRACE,
};
use super::{ReadError, Retry, completeness::Needed};
use crate::metrics::Metrics;

/// The error of an ingester that did not answer by the deadline.
pub(crate) const LATE: &str = "no answer in time";
/// How long after a failure an ingester is called only if the others cannot have all data.
const SKIPPED: Duration = Duration::from_secs(1);
/// How long after a failure a query does not wait for an ingester if the others have all data.
const SUSPECTED: Duration = Duration::from_secs(10);
/// How long a slow ingester reads only the groups that no other replica can provide.
const AVOIDED: Duration = Duration::from_secs(10);
/// How long a query waits for a state of the cluster that an ingester knows already.
const STATE_TIMEOUT: Duration = Duration::from_secs(2);

/// Calls the ingesters. Clones share the record of failures.
#[derive(Clone)]
pub(crate) struct Ingesters {
    components: Components,
    /// The time of each ingester's last failure, by node.
    failures: Arc<Mutex<HashMap<u32, Instant>>>,
    /// When another replica last finished the work of each ingester before it.
    overtaken: Arc<Mutex<HashMap<NodeId, Instant>>>,
    /// What each ingester has last reported as [`cluster::ReadBatch::kept_since`].
    kept_since: Arc<Mutex<HashMap<NodeId, Timestamp>>>,
    contested: Arc<Mutex<Contested>>,
    coverages: CoverageCache,
    sessions: Sessions,
    contacts: Arc<Mutex<BTreeMap<NodeId, Contact>>>,
    cluster: watch::Receiver<Arc<Cluster>>,
    /// The version of the cluster's state for which a query has waited in vain.
    late_state: Arc<AtomicU64>,
    metrics: Arc<Metrics>,
}

/// The data that a call is about, and how long it waits.
#[derive(Clone, Copy)]
pub(super) struct Scope {
    pub(super) range: TimeRange,
    pub(super) deadline: Instant,
    /// The hedge delay, unless the call waits for slow ingesters.
    pub(super) hedge: Option<Duration>,
}

impl Ingesters {
    /// Returns clients of the ingesters of `cluster`.
    pub(crate) fn new(
        components: &Components,
        cluster: watch::Receiver<Arc<Cluster>>,
        metrics: Arc<Metrics>,
    ) -> Self {
        Self {
            components: components.clone(),
            failures: Arc::default(),
            overtaken: Arc::default(),
            kept_since: Arc::default(),
            contested: Arc::default(),
            coverages: CoverageCache::default(),
            sessions: Sessions::default(),
            contacts: Arc::default(),
            cluster,
            late_state: Arc::default(),
            metrics,
        }
    }

    /// Returns the current state of the cluster.
    ///
    /// # Errors
    /// [`ReadError::NoCluster`]
    pub(crate) fn cluster(&self) -> Result<Arc<Cluster>, ReadError> {
        let cluster = Arc::clone(&self.cluster.borrow());
        (cluster.version > 0)
            .then_some(cluster)
            .ok_or(ReadError::NoCluster)
    }

    pub(super) fn offload(&self) -> Offload {
        self.components.offload
    }

    pub(super) fn now(&self) -> Timestamp {
        self.components.clock.now()
    }

    /// Calls `ask` with a client of every ingester at once, and collects the answers until the deadline.
    /// `ask` also returns the coverage of the ingester, as its client does. While `hedge` returns a delay, complete answers wait only
    /// briefly for the rest. The ingesters `excluded` count as not answering.
    ///
    /// # Errors
    /// If a call fails for another reason than its ingester, if the answers are incomplete at the deadline, or if `cluster` is outdated.
    pub(super) async fn ask<T, F>(
        &self,
        cluster: &Cluster,
        excluded: &[NodeId],
        scope: Scope,
        hedge: impl Fn() -> Option<Duration>,
        ask: impl Fn(NodeId, IngesterClient) -> F,
    ) -> Result<Answers<T>, ReadError>
    where
        T: Send + 'static,
        F: Future<Output = Result<(Arc<Coverage>, T), ReadError>> + Send + 'static,
    {
        let needed = Needed {
            cluster,
            range: scope.range,
            now: self.now(),
        };
        let (round, deadline) = (Round::new(self, needed, excluded), scope.deadline);
        let mut answers = round.run(deadline, hedge, ask).await?;
        answers.answers.dyn_sort_by_key(|(node, _)| *node);
        answers.failures.dyn_sort_by(|a, b| a.member.cmp(&b.member));
        answers.missing = match self.missing_version(cluster, deadline).await? {
            None => answers.missing_of(needed),
            Some(version) => {
                let error = format!("version {version} of the cluster's state has not arrived");
                answers.failures.push(Failure {
                    member: "discoverers".to_owned(),
                    error: IngesterError::Failed(error),
                });
                answers.is_outdated = true;
                let cluster = &with_unknown_ingester(cluster);
                answers.missing_of(Needed { cluster, ..needed })
            }
        };
        if answers.missing.is_some() {
            answers.gaps = needed.gaps(&answers.all_coverages());
        }
        if !is_complete(answers.missing) && deadline <= Instant::now() {
            Err(ReadError::Timeout)
        } else {
            Ok(answers)
        }
    }

    /// Waits for the newest state of the cluster that an ingester has named, if the query was asked by an older one. Returns its version
    /// if it does not arrive.
    ///
    /// # Errors
    /// [`Retry::Outdated`] if it has other ingesters or deletions than `asked`.
    async fn missing_version(
        &self,
        asked: &Cluster,
        deadline: Instant,
    ) -> Result<Option<u64>, ReadError> {
        let newest = self.coverages.newest_state();
        if newest <= asked.version {
            return Ok(None);
        }
        let until = if self.late_state.load(Ordering::Relaxed) == newest {
            Instant::now()
        } else {
            deadline.min(Instant::now() + STATE_TIMEOUT)
        };
        let mut states = self.cluster.clone();
        let arrived = states.wait_for(|cluster| cluster.version >= newest);
        let Ok(Ok(current)) = tokio::time::timeout_at(until, arrived).await else {
            self.late_state.store(newest, Ordering::Relaxed);
            return Ok(Some(newest));
        };
        let is_same = current.last_deletion == asked.last_deletion
            && ingesters_of(&current) == ingesters_of(asked);
        if is_same {
            Ok(None)
        } else {
            Err(Retry::Outdated.into())
        }
    }

    /// Calls `ask` with a client of every ingester of `cluster` at once. All of them must succeed.
    ///
    /// # Errors
    /// The first ingester that is unhealthy, in which case none is called, or that fails or does not answer by `deadline`.
    pub(crate) async fn call_all<F>(
        &self,
        cluster: &Cluster,
        deadline: Instant,
        ask: impl Fn(IngesterClient) -> F,
    ) -> Result<(), Failure>
    where
        F: Future<Output = Result<(), Status>>,
    {
        let members = cluster.members_of(v1::Role::Ingester);
        let mut calls = Vec::new();
        for member in members {
            let member_name = name(member);
            let client = match member.state() {
                v1::MemberState::Unhealthy => Err(IngesterError::Failed("unhealthy".to_owned())),
                _ => self.client(cluster, member),
            };
            let client = client.map_err(|error| Failure {
                member: member_name.clone(),
                error,
            })?;
            calls.push((member_name, client));
        }
        let calls = calls.into_iter().map(|(member, client)| {
            let call = tokio::time::timeout_at(deadline, ask(client));
            async move {
                let in_time = call.await;
                let answer = in_time.unwrap_or_else(|_| Err(Status::deadline_exceeded(LATE)));
                let failure = |status: Status| Failure {
                    member,
                    error: status.into(),
                };
                answer.map_err(failure)
            }
        });
        let answers = futures::future::join_all(calls).await;
        answers.into_iter().collect()
    }

    /// Returns the coverage that each ingester of `cluster` has last named.
    pub(super) fn last_coverages(&self, cluster: &Cluster) -> Vec<(NodeId, Arc<Coverage>)> {
        let last = |member: &v1::Member| {
            let local = self
                .components
                .local
                .get::<dyn cluster::LocalIngester>(&member.grpc);
            let coverage = local.map(|local| local.coverage());
            Some((
                NodeId(member.node),
                coverage.or_else(|| self.coverages.last_known(&member.grpc))?,
            ))
        };
        cluster
            .members_of(v1::Role::Ingester)
            .filter_map(last)
            .collect()
    }

    pub(crate) fn client_of(
        &self,
        cluster: &Cluster,
        node: NodeId,
    ) -> Result<IngesterClient, IngesterError> {
        let gone = || IngesterError::Failed("it is no member".to_owned());
        self.client(cluster, cluster.member(node).ok_or_else(gone)?)
    }

    fn client(
        &self,
        cluster: &Cluster,
        member: &v1::Member,
    ) -> Result<IngesterClient, IngesterError> {
        let (components, coverages) = (&self.components, &self.coverages);
        let client = IngesterClient::new(
            components,
            coverages,
            &self.sessions,
            member,
            cluster.last_deletion,
        );
        Ok(client?.by_state(cluster))
    }

    /// Records that other replicas have finished the work of an ingester before it.
    pub(crate) fn record_slow(&self, node: NodeId) {
        self.metrics.hedged_reads.inc();
        // A slow ingester gets so little time that it might never lose the mark otherwise.
        if !self.is_slow(node) {
            self.overtaken.lock().insert(node, Instant::now());
        }
    }

    /// Returns true if an ingester was slow a short time ago.
    pub(crate) fn is_slow(&self, node: NodeId) -> bool {
        self.overtaken
            .lock()
            .get(&node)
            .is_some_and(|at| at.elapsed() < AVOIDED)
    }

    /// Returns true if an ingester was slow a short time ago, but is a healthy member and has not failed.
    pub(crate) fn is_only_slow(&self, node: NodeId) -> bool {
        self.cluster().is_ok_and(|cluster| {
            let mut members = cluster.members_of(v1::Role::Ingester);
            members.any(|member| member.node == node.0 && self.standing(member) == Standing::Slow)
        })
    }

    /// Returns true if coverage accounts for all samples in `range`, so that a query may do without a slow ingester.
    pub(crate) fn is_replicated(&self, range: TimeRange) -> bool {
        self.coverages.unreplicated_until() < Some(range.start())
    }

    fn standing(&self, member: &v1::Member) -> Standing {
        if member.state() == v1::MemberState::Unhealthy
            || self.failed_within(member.node, SUSPECTED)
        {
            Standing::Suspect
        } else if self.coverages.last_known(&member.grpc).is_none() {
            Standing::Unknown
        } else if self.is_slow(NodeId(member.node)) {
            Standing::Slow
        } else {
            Standing::Healthy
        }
    }

    fn has_just_failed(&self, member: &v1::Member) -> bool {
        self.failed_within(member.node, SKIPPED)
    }

    fn failed_within(&self, node: u32, time: Duration) -> bool {
        let failed = self.failures.lock().get(&node).copied();
        failed.is_some_and(|at| at.elapsed() < time)
    }

    /// Records the failure of a call.
    pub(crate) fn failed(&self, node: u32, member: String, error: IngesterError) -> Failure {
        // While queries keep failing on the same ingester, only some of the failures are logged.
        if !self.failed_within(node, SKIPPED) {
            tracing::warn!(ingester = %member, %error, "ingester did not answer");
        }
        self.metrics.ingester_failures.inc();
        if let IngesterError::Failed(_) = error {
            self.failures.lock().insert(node, Instant::now());
        }
        Failure { member, error }
    }
}

/// Runs a call, which ends if the caller stops waiting.
///
/// A remote call decodes its answer; in a task of its own, any core can do that, and it begins at once. A local call only waits for other threads.
pub(super) fn run_call<T: Send + 'static>(
    call: impl Future<Output = T> + Send + 'static,
    is_local: bool,
) -> impl Future<Output = T> + Send + 'static {
    if is_local {
        return call.left_future();
    }
    // The task is not aborted while the caller waits, so it panicked; the panic continues there.
    let task = AbortOnDropHandle::new(tokio::spawn(call));
    task.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
        .right_future()
}

fn ingesters_of(cluster: &Cluster) -> BTreeSet<u32> {
    let ingesters = cluster.members_of(v1::Role::Ingester);
    ingesters.map(|member| member.node).collect()
}

/// Returns `cluster` with one more ingester, which may have any data and does not answer.
fn with_unknown_ingester(cluster: &Cluster) -> Cluster {
    let mut cluster = cluster.clone();
    cluster.lifetimes.push(Lifetime::UNKNOWN);
    cluster
}

fn name(member: &v1::Member) -> String {
    format!("{} ({})", member.id, member.grpc)
}

#[cfg(test)]
mod tests {
    use coverage::{ShardSet, ShardTimes};

    use super::*;
    use crate::testing::{at, cluster_of, range};

    #[test]
    fn an_unknown_ingester_is_missed_where_no_other_covers_the_time() {
        let cluster = cluster_of(&[1]);
        let coverage = Coverage {
            rows: ShardTimes::of(ShardSet::ALL, at(0)..Timestamp::MAX),
            ..Coverage::default()
        };
        let is_complete = |cluster: &Cluster, start| {
            let needed = Needed {
                cluster,
                range: range(start, 10_000_000),
                now: at(10_000_000),
            };
            is_complete(needed.missing_from(&[(NodeId(1), &coverage)]))
        };
        assert!(is_complete(&cluster, 0));
        let cluster = with_unknown_ingester(&cluster);
        assert!(!is_complete(&cluster, 0));
        assert!(is_complete(&cluster, 5_000_000));
    }
}
