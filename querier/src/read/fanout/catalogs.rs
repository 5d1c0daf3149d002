//! Keeps the last catalog of each ingester, so that rules can run without an unreachable one that has none of their metrics or jobs.
use std::{collections::BTreeSet, sync::Arc, time::Duration};

use cluster::{Cluster, IngesterError, aside::watch_ingester};
use coverage::{Coverage, ShardSet};
use futures::{StreamExt as _, stream::FuturesUnordered};
use model::{
    Catalog, Millis, NodeId, Timestamp,
    protocol::{CERTAIN_LEASE, LEASE},
};
use tokio::time::{Instant, sleep, timeout};
use tracing::debug;

use super::{Ingesters, ingesters_of};

/// The time between two requests for a catalog.
const PERIOD: Duration = Duration::from_secs(1);
/// An ingester that takes longer to send its catalog is unreachable.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The metric names and jobs of an ingester, and its coverage when it sent them.
#[derive(Clone)]
pub(crate) struct LastCatalog {
    pub(crate) names: Arc<Catalog>,
    pub(crate) coverage: Arc<Coverage>,
    received: Instant,
}

/// The result of the last requests for the catalog of an ingester.
#[derive(Default)]
pub(super) struct Contact {
    catalog: Option<LastCatalog>,
    /// Whether the last request had no answer.
    is_unreachable: bool,
    /// Whether a request since the last answer has hung.
    is_silent: bool,
}

impl Ingesters {
    /// Returns true if an ingester has not answered the last request for its catalog.
    pub(super) fn is_unreachable(&self, node: NodeId) -> bool {
        let contacts = self.contacts.lock();
        contacts.get(&node).is_some_and(|last| last.is_unreachable)
    }

    /// Returns true if a call of an ingester would hang. One that refuses calls costs no time, and may be back already.
    pub(super) fn is_silent(&self, node: NodeId) -> bool {
        self.contacts
            .lock()
            .get(&node)
            .is_some_and(|last| last.is_silent)
    }

    /// Returns true if there are ingesters in other processes, and none of them can be reached.
    pub(crate) fn are_all_unreachable(&self) -> bool {
        let cluster = Arc::clone(&self.cluster.borrow());
        let nodes = ingesters_of(&cluster);
        !nodes.is_empty()
            && nodes
                .into_iter()
                .all(|node| self.is_unreachable(NodeId(node)))
    }

    /// Returns the last catalogs of the ingesters that the querier and the leader have lost at about the same time. They have
    /// been assigned no target since, and writers skip them.
    pub(crate) fn last_catalogs(&self, cluster: &Cluster) -> Vec<(NodeId, LastCatalog)> {
        let now = self.components.clock.now();
        let contacts = self.contacts.lock();
        let unreachable = contacts.iter().filter(|(_, last)| last.is_unreachable);
        let gone = unreachable.filter_map(|(node, contact)| {
            let away = cluster
                .away(*node)
                .filter(|away| away.end() == Timestamp::MAX)?;
            let mut last = contact.catalog.clone()?;
            // Its coverage was open towards the future, but others have the samples of the time in which writers skip it.
            let skipped = away.start() - Millis::from(LEASE) + CERTAIN_LEASE..Timestamp::MAX;
            Arc::make_mut(&mut last.coverage).remove(&ShardSet::ALL, skipped);
            // The leader notices after one lease, or after an election and a lease.
            let noticed_by =
                now - Millis::from(last.received.elapsed()) + Millis::from(TIMEOUT + 2 * LEASE);
            (away.start() <= noticed_by).then_some((*node, last))
        });
        gone.collect()
    }

    /// Follows the catalogs of all ingesters in other processes.
    pub(crate) async fn follow_catalogs(self) {
        let mut states = self.cluster.clone();
        let (mut nodes, mut followers) = (BTreeSet::new(), FuturesUnordered::new());
        states.mark_changed();
        loop {
            tokio::select! {
                biased;
                Some(NodeId(node)) = followers.next() => {
                    nodes.remove(&node);
                }
                Ok(()) = states.changed() => {
                    let members = ingesters_of(&states.borrow_and_update());
                    let new = members.into_iter().filter(|node| nodes.insert(*node));
                    followers.extend(new.map(|node| self.follow_catalog(NodeId(node))));
                }
                else => std::future::pending().await,
            }
        }
    }

    /// Requests the catalog of `node` as long as it is a member. Returns `node`.
    async fn follow_catalog(&self, node: NodeId) -> NodeId {
        let mut names = Arc::default();
        loop {
            let cluster = Arc::clone(&self.cluster.borrow());
            let client = cluster
                .member(node)
                .and_then(|member| Some((member, self.client(&cluster, member).ok()?)));
            let Some((member, client)) = client.filter(|(_, client)| !client.is_local()) else {
                self.contacts.lock().remove(&node);
                return node;
            };
            let began = Instant::now();
            let late = || Err(IngesterError::Failed(super::LATE.to_owned()));
            let in_time = async {
                timeout(TIMEOUT, client.catalog(&mut names))
                    .await
                    .unwrap_or_else(|_| late())
            };
            let has_failed =
                |answer: &Result<_, _>| matches!(answer, Err(IngesterError::Failed(_)));
            match watch_ingester(&self.components, member, in_time, has_failed).await {
                Ok(coverage) => {
                    let (names, received) = (Arc::clone(&names), Instant::now());
                    let contact = Contact {
                        catalog: Some(LastCatalog {
                            names,
                            coverage,
                            received,
                        }),
                        is_unreachable: false,
                        is_silent: false,
                    };
                    self.contacts.lock().insert(node, contact);
                }
                Err(IngesterError::Rejected(_)) => drop(self.contacts.lock().remove(&node)),
                Err(error) => {
                    debug!(node = node.0, %error, "requesting the catalog failed");
                    let mut contacts = self.contacts.lock();
                    let contact = contacts.entry(node).or_default();
                    contact.is_unreachable = true;
                    if began.elapsed() >= PERIOD {
                        contact.is_silent = true;
                        // Queries do without the ingester until a request has an answer.
                        continue;
                    }
                }
            }
            sleep(PERIOD).await;
        }
    }
}
