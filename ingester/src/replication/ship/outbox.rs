//! The rows that wait for each peer, and the task that keeps a link to each of them.
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use hashring::Replicas;
use model::{Exemplar, Labels, NodeId};
use parking_lot::Mutex;
use tokio::{
    sync::watch,
    task::{AbortHandle, JoinSet},
    time::sleep,
};
use tsdb::OutgoingRow;

use super::{link::Link, next_period};
use crate::{
    replication::ship::Shipping,
    targets::{LastScrape, TargetState},
};

/// A queue of this size accepts no more rows. Its peer scrapes their slots itself.
const MAX_QUEUE_BYTES: usize = 16 << 20;

/// Everything that one scrape produced.
#[derive(Debug)]
pub(crate) struct Shipment {
    pub(crate) state: Arc<TargetState>,
    pub(crate) row: OutgoingRow,
    pub(crate) exemplars: Vec<(Labels, Exemplar)>,
    pub(crate) scrape: LastScrape,
}

/// A queue for each peer with a link.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    queues: Mutex<BTreeMap<NodeId, Queue>>,
    is_closed: AtomicBool,
}

#[derive(Debug, Default)]
struct Queue {
    rows: VecDeque<Arc<Shipment>>,
    n_bytes: usize,
}

impl Outbox {
    /// Announces that the ingester ends after the next batch.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Relaxed);
    }

    /// Returns true if a new row might not be shipped any more.
    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.load(Relaxed)
    }

    /// Queues `shipment` for `peers` without waiting. Returns the number of peers for which it was dropped.
    pub(super) fn push(&self, shipment: Shipment, peers: &[NodeId]) -> u64 {
        let shipment = Arc::new(shipment);
        let mut queues = self.queues.lock();
        let mut n_dropped = 0;
        for peer in peers {
            match queues.get_mut(peer) {
                Some(queue) if queue.n_bytes < MAX_QUEUE_BYTES => {
                    queue.n_bytes += shipment.row.n_bytes();
                    queue.rows.push_back(Arc::clone(&shipment));
                }
                _ => n_dropped += 1,
            }
        }
        n_dropped
    }

    /// Removes and returns the rows for `peer`.
    pub(super) fn take(&self, peer: NodeId) -> VecDeque<Arc<Shipment>> {
        let queue = self.queues.lock().get_mut(&peer).map(std::mem::take);
        queue.unwrap_or_default().rows
    }
}

/// Keeps a link to each replica of this ingester's targets, and makes the links send a batch in each period.
pub(crate) async fn run(shipping: Arc<Shipping>) {
    let progress = watch::Sender::default();
    let (mut tasks, mut links) = (JoinSet::new(), BTreeMap::<NodeId, AbortHandle>::new());
    let mut peers = PeerSet::default();
    loop {
        let now = shipping.node.now();
        sleep((next_period(now) - now).to_std()).await;
        shipping.inbox.forget_silent_peers();
        while tasks.try_join_next().is_some() {}
        let peers = peers.current(&shipping);
        links.retain(|peer, task| {
            let is_kept = peers.contains(peer) && !task.is_finished();
            if !is_kept {
                task.abort();
                shipping.outbox.queues.lock().remove(peer);
            }
            is_kept
        });
        for peer in peers {
            links.entry(*peer).or_insert_with(|| {
                shipping
                    .outbox
                    .queues
                    .lock()
                    .insert(*peer, Queue::default());
                tasks.spawn(Link::new(Arc::clone(&shipping), *peer).run(progress.subscribe()))
            });
        }
        if !links.is_empty() {
            progress.send_replace(shipping.targets.progress(shipping.node.now()));
        }
    }
}

/// The other replicas of this ingester's targets.
#[derive(Default)]
struct PeerSet {
    replicas: Arc<Replicas>,
    targets_version: u64,
    nodes: BTreeSet<NodeId>,
}

impl PeerSet {
    /// Returns the peers. They are computed again only if the replicas or the targets have changed.
    fn current(&mut self, shipping: &Shipping) -> &BTreeSet<NodeId> {
        let (replicas, targets_version) = (shipping.node.replicas(), shipping.targets.version());
        if !Arc::ptr_eq(&self.replicas, &replicas) || self.targets_version != targets_version {
            let targets = shipping.targets.all_scraped();
            let nodes = targets
                .iter()
                .flat_map(|state| state.peers(&replicas, shipping.node.id()));
            *self = Self {
                nodes: nodes.collect(),
                replicas,
                targets_version,
            };
        }
        &self.nodes
    }
}
