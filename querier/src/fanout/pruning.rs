//! Keeps a lease on the catalog of each ingester, and finds the ingesters that a query need not ask; see `docs/queries.md`.
use std::{collections::BTreeSet, sync::Arc, time::Duration};

use cluster::{CatalogLease, Cluster, IngesterError, LEASE};
use coverage::{Coverage, ShardSet};
use futures::{StreamExt as _, stream::FuturesUnordered};
use model::{Matcher, Millis, NodeId, Timestamp};
use tokio::time::{Instant, sleep};
use tracing::debug;

use super::{Ingesters, ingesters_of};

/// The pause after a request for a lease has failed.
const RETRY: Duration = Duration::from_secs(1);
/// How long before the recorded end of its lease writers may have skipped an ingester: the clocks, with a reserve.
const SKIP_MARGIN: Millis = Millis::from_seconds(2);

/// What is known about the catalog of an ingester.
#[derive(Clone, Default)]
pub(super) struct LastCatalog {
    /// The last lease that it granted.
    lease: Option<CatalogLease>,
    /// Whether it has not answered the last request for one.
    is_unreachable: bool,
}

impl Ingesters {
    /// Returns true if an ingester has not answered the last request for its catalog.
    pub(super) fn is_unreachable(&self, node: NodeId) -> bool {
        self.leases
            .lock()
            .get(&node)
            .is_some_and(|last| last.is_unreachable)
    }

    /// Returns the last catalogs of the ingesters that the querier and the leader have lost at about the same time. They have
    /// been assigned no target since, and writers skip them.
    pub(crate) fn last_catalogs(&self, cluster: &Cluster) -> Vec<(NodeId, CatalogLease)> {
        let (now, leases) = (self.components.clock.now(), self.leases.lock().clone());
        let gone = leases.into_iter().filter_map(|(node, last)| {
            let away = cluster
                .away(node)
                .filter(|away| away.end() == Timestamp::MAX)?;
            let mut lease = last.lease.filter(|_| last.is_unreachable)?;
            // Its coverage was open towards the future, but others have the samples of the time in which writers skip it.
            let skipped = away.start() - SKIP_MARGIN..Timestamp::MAX;
            Arc::make_mut(&mut lease.coverage).remove(&ShardSet::ALL, skipped);
            // The leader notices after one lease, or after an election and a lease.
            let noticed_by = now - Millis::from(lease.expires.elapsed()) + Millis::from(2 * LEASE);
            (away.start() <= noticed_by).then_some((node, lease))
        });
        gone.collect()
    }

    /// Returns the ingesters whose catalog excludes all of `selectors`, sorted by node, with their recent coverage.
    pub(super) fn prune(
        &self,
        cluster: &Cluster,
        selectors: &[&[Matcher]],
    ) -> Vec<(NodeId, Arc<Coverage>)> {
        if selectors.is_empty() {
            return Vec::new();
        }
        // Matching may take long, and renewals must not wait for it.
        let (now, leases) = (Instant::now(), self.leases.lock().clone());
        leases
            .into_iter()
            .filter_map(|(node, last)| Some((node, last.lease.filter(|_| !last.is_unreachable)?)))
            .filter(|(node, lease)| now < lease.expires && cluster.member(*node).is_some())
            .filter(|(_, lease)| {
                selectors
                    .iter()
                    .all(|matchers| lease.catalog.excludes(matchers))
            })
            .map(|(node, lease)| (node, lease.coverage))
            .collect()
    }

    /// Keeps leases on the catalogs of all ingesters in other processes.
    pub(crate) async fn keep_leases(self) {
        let mut states = self.cluster.clone();
        let (mut nodes, mut renewals) = (BTreeSet::new(), FuturesUnordered::new());
        states.mark_changed();
        loop {
            tokio::select! {
                biased;
                Some(NodeId(node)) = renewals.next() => {
                    nodes.remove(&node);
                }
                Ok(()) = states.changed() => {
                    let members = ingesters_of(&states.borrow_and_update());
                    let new = members.into_iter().filter(|node| nodes.insert(*node));
                    renewals.extend(new.map(|node| self.keep_lease(NodeId(node))));
                }
                else => std::future::pending().await,
            }
        }
    }

    /// Renews the lease of `node` as long as it is a member. Returns `node`.
    async fn keep_lease(&self, node: NodeId) -> NodeId {
        let mut last = None;
        loop {
            let cluster = Arc::clone(&self.cluster.borrow());
            let client = cluster
                .member(node)
                .and_then(|member| self.client(&cluster, member).ok());
            let Some(client) = client.filter(|client| !client.is_local()) else {
                self.leases.lock().remove(&node);
                return node;
            };
            match client.lease_catalog(last.as_ref()).await {
                Ok(lease) => {
                    let known = LastCatalog {
                        lease: Some(lease.clone()),
                        is_unreachable: false,
                    };
                    self.leases.lock().insert(node, known);
                    last = Some(lease);
                }
                Err(error) => {
                    debug!(node = node.0, %error, "leasing the catalog failed");
                    match error {
                        IngesterError::Rejected(_) => drop(self.leases.lock().remove(&node)),
                        _ => self.leases.lock().entry(node).or_default().is_unreachable = true,
                    }
                    sleep(RETRY).await;
                }
            }
        }
    }
}
