//! Compares the own failed scrapes with one other ingester after the other.
//!
//! Every ingester is asked, since a stand-in or a former replica may have the only success. Without failures, there are no calls.
use std::{collections::BTreeSet, sync::Arc, time::Duration};

use cluster::Cluster;
use model::{Millis, NodeId, TimeRange, Timestamp};
use proto::v1;
use tokio::time::sleep;
use tonic::{Code, Status};
use tracing::warn;

pub(crate) use super::ledger::Failures;
use super::{
    PAGE, first_stored,
    ledger::{Due, Ledger},
    own_failures, read, rest_of_day, take,
};
use crate::{replication::Replica, storage::state::StateStore};

/// The pause before each ingester, so that the rate of calls does not grow with the cluster.
const TURN: Duration = Duration::from_secs(3);
/// The progress is saved in steps of this size.
const SAVED_STEP: Millis = Millis::from_seconds(600);

/// Compares the stored failures from the slot `saved` on, and then the new ones.
pub(crate) async fn run(replica: Arc<Replica>, mut saved: Timestamp) {
    let mut rounds = Rounds {
        replica: &replica,
        ledger: Ledger::default(),
        last_peer: NodeId::default(),
        failing_peers: BTreeSet::new(),
    };
    rounds.recall(saved).await;

    loop {
        sleep(TURN).await;
        let open = rounds.turn().await.map(|open| open.floor(SAVED_STEP));
        if let Some(open) = open.filter(|open| *open != saved) {
            let save = move |state: &StateStore| state.save_failures_compared(open);
            let is_saved = replica.storage.save("compared failures", save).await;
            saved = is_saved.map_or(saved, |()| open);
        }
    }
}

struct Rounds<'a> {
    replica: &'a Replica,
    ledger: Ledger,
    last_peer: NodeId,
    /// The ingesters whose last comparison has failed, and was logged.
    failing_peers: BTreeSet<NodeId>,
}

impl Rounds<'_> {
    /// Finds the failures that earlier processes have stored from `start` on, one day in each turn.
    async fn recall(&mut self, start: Timestamp) {
        let Some(first) = first_stored(&self.replica.storage.db) else {
            return;
        };
        let (mut start, last) = (start.max(first), self.replica.node.now());
        while let Some(day) = rest_of_day(start, last) {
            sleep(TURN).await;
            match stored_failures(self.replica, day).await {
                Ok(failures) => {
                    self.ledger.add(failures);
                    start = day.end() + Millis::new(1);
                }
                Err(error) => warn!(error = error.message(), "listing failed scrapes failed"),
            }
        }
    }

    /// Compares with the next ingester. Returns the first slot that may have a failure which is not compared with all.
    async fn turn(&mut self) -> Option<Timestamp> {
        let Replica {
            node,
            storage,
            failures,
            ..
        } = self.replica;
        // Before the failures, which then include all up to the watermark.
        let watermark = storage.coverage().known().watermark;
        self.ledger.add(std::mem::take(&mut failures.lock()));

        let cluster = Arc::clone(&node.cluster.borrow());
        cluster.member(node.id())?;
        let members = cluster.members_of(v1::Role::Ingester);
        let mut peers = Vec::from_iter(members.map(|member| NodeId(member.node)));
        peers.retain(|peer| *peer != node.id());

        if let Some(peer) = self.next_peer(&cluster)
            && let Some(due) = self.ledger.due(self.last_peer, watermark)
        {
            self.compare(peer, &due).await;
        }
        let open = self.ledger.settle(&peers);
        Some(open.unwrap_or(watermark).min(watermark))
    }

    /// Moves on to the next other ingester that has a lease.
    fn next_peer<'c>(&mut self, cluster: &'c Cluster) -> Option<&'c v1::Member> {
        let healthy = cluster.replicas.healthy_members();
        let others = healthy.filter(|peer| *peer != self.replica.node.id());
        self.last_peer = others.min_by_key(|peer| (*peer <= self.last_peer, *peer))?;
        cluster.member(self.last_peer)
    }

    async fn compare(&mut self, peer: &v1::Member, due: &Due) {
        let (node, mut last) = (NodeId(peer.node), due.slots.end());
        for page in due.groups.chunks(PAGE) {
            match take(self.replica, peer, page, due.slots).await {
                Ok(compared) => last = last.min(compared),
                // An earlier release answers after its upgrade.
                Err(error) if error.code() == Code::Unimplemented => return,
                Err(error) => {
                    if self.failing_peers.insert(node) {
                        let (peer, error) = (&peer.grpc, error.message());
                        warn!(
                            peer,
                            error, "comparing failed scrapes with an ingester failed"
                        );
                    }
                    return;
                }
            }
        }
        self.failing_peers.remove(&node);
        self.ledger.record(node, last);
    }
}

async fn stored_failures(replica: &Replica, day: TimeRange) -> Result<Failures, Status> {
    let groups = read(replica, move |db| db.scraped_groups_of_day(day.start())).await?;
    let mut failures = Failures::default();
    for page in groups.chunks(PAGE) {
        for failed in own_failures(replica, page, day).await? {
            failures.add(failed.group, failed.slots);
        }
    }
    Ok(failures)
}
