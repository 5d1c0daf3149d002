//! Keeps a lease on the catalog of each ingester, and finds the ingesters that a query need not ask; see `docs/queries.md`.
use std::{collections::BTreeSet, sync::Arc, time::Duration};

use cluster::Cluster;
use coverage::Coverage;
use futures::{StreamExt as _, stream::FuturesUnordered};
use model::{Matcher, NodeId};
use tokio::time::{Instant, sleep};
use tracing::debug;

use super::{Ingesters, ingesters_of};

/// The pause after a request for a lease has failed.
const RETRY: Duration = Duration::from_secs(1);

impl Ingesters {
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
                    self.leases.lock().insert(node, lease.clone());
                    last = Some(lease);
                }
                Err(error) => {
                    debug!(node = node.0, %error, "leasing the catalog failed");
                    self.leases.lock().remove(&node);
                    sleep(RETRY).await;
                }
            }
        }
    }
}
