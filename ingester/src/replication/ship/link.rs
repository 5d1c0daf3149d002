//! Sends rows and progress to one peer.
use std::{collections::VecDeque, sync::Arc, time::Duration};

use model::{NodeId, Timestamp};
use prost::Message as _;
use proto::v1::{self, ScrapeProgress};
use tokio::{sync::watch, time::timeout};
use tonic::Status;
use tracing::{info, warn};

use super::{SMALL_BATCH_BYTES, Shipment, entry};
use crate::{
    replication::{peers::scrapes_client, ship::Shipping},
    storage::metadata::to_message,
};

/// The approximate size of a batch before compression.
const BATCH_BYTES: usize = 1 << 20;
/// The fastest regular level of zstd.
const COMPRESSION_LEVEL: i32 = 1;
/// How long the peer may take for a batch, and again for each [`LARGE_BYTES`] of its compressed size.
const TIMEOUT: Duration = Duration::from_secs(3);
const LARGE_BYTES: u64 = 2 << 20;

/// The sender of batches to one peer.
#[derive(Clone)]
pub(super) struct Link {
    shipping: Arc<Shipping>,
    peer: NodeId,
}

type Rows = VecDeque<Arc<Shipment>>;

impl Link {
    pub(super) fn new(shipping: Arc<Shipping>, peer: NodeId) -> Self {
        Self { shipping, peer }
    }

    /// Sends the queued rows with each new `progress`.
    pub(super) async fn run(self, mut progress: watch::Receiver<ScrapeProgress>) {
        let (peer, mut is_failing) = (self.peer.0, false);
        while progress.changed().await.is_ok() {
            // Read before the queue, which then has the rows of all slots that count as passed.
            let progress = progress.borrow_and_update().clone();
            let mut rows = self.shipping.outbox.take(self.peer);
            // Nothing is encoded for a peer that is still down.
            let sent = async {
                if is_failing {
                    self.call(Vec::new(), None).await?;
                }
                self.send(&mut rows, progress).await
            };
            let sent = sent.await;
            self.shipping.metrics.dropped_rows.inc_by(rows.len() as u64);
            match &sent {
                Ok(()) if is_failing => info!(peer, "shipping rows works again"),
                Err(status) if !is_failing => {
                    warn!(peer, error = status.message(), "shipping rows failed")
                }
                _ => {}
            }
            is_failing = sent.is_err();
        }
    }

    /// Sends `rows` in batches, the last one with `progress`. After an error, `rows` has those that may not have arrived.
    async fn send(&self, rows: &mut Rows, progress: ScrapeProgress) -> Result<(), Status> {
        let mut n_repeats = rows.len();
        loop {
            let (link, mut rest) = (self.clone(), std::mem::take(rows));
            let offload = self.shipping.node.offload().unless(self.is_small(&rest));
            let (encoded, rest) = offload
                .run(move || (link.encode_batch(&mut rest), rest))
                .await;
            *rows = rest;
            let (batch, bytes) = encoded;
            let answer = self
                .call(bytes, rows.is_empty().then(|| progress.clone()))
                .await;
            let is_read = |index| {
                answer
                    .as_ref()
                    .is_ok_and(|a| !a.unknown.contains(&(index as u32)))
            };
            for (index, shipment) in batch.into_iter().enumerate().rev() {
                if !is_read(index) {
                    shipment
                        .state
                        .caches
                        .sent
                        .lock()
                        .retain(|(peer, _)| *peer != self.peer);
                    rows.push_front(shipment);
                } else if let Some(debt) = &shipment.debt
                    && let Ok(answer) = &answer
                    && answer
                        .unacknowledged
                        .binary_search(&(index as u32))
                        .is_err()
                {
                    debt.acknowledge(answer.version);
                }
            }
            let n_left = n_repeats.checked_sub(answer?.unknown.len());
            n_repeats =
                n_left.ok_or_else(|| Status::aborted("the peer does not keep the labels"))?;
            if rows.is_empty() {
                return Ok(());
            }
        }
    }

    /// Returns true if `rows` are encoded quickly. The first row of a target is not, since it needs all labels.
    fn is_small(&self, rows: &Rows) -> bool {
        let was_sent = |shipment: &Arc<Shipment>| {
            let caches = shipment.state.caches.sent.try_lock();
            caches.is_some_and(|caches| caches.iter().any(|(peer, _)| *peer == self.peer))
        };
        let n_bytes: usize = rows.iter().map(|shipment| shipment.row.n_bytes()).sum();
        n_bytes <= SMALL_BATCH_BYTES && rows.iter().all(was_sent)
    }

    /// Removes the first of `rows`. Returns them, and their compressed message.
    fn encode_batch(&self, rows: &mut Rows) -> (Vec<Arc<Shipment>>, Vec<u8>) {
        let (mut batch, mut message, mut n_bytes) = (Vec::new(), v1::ShippedRows::default(), 0);
        while n_bytes < BATCH_BYTES
            && let Some(shipment) = rows.pop_front()
        {
            if let Some(row) = self.encode(&shipment) {
                n_bytes += row.encoded_len();
                message.rows.push(row);
                batch.push(shipment);
            }
        }
        if batch.is_empty() {
            return (batch, Vec::new());
        }
        let compressed = zstd::bulk::compress(&message.encode_to_vec(), COMPRESSION_LEVEL);
        (batch, compressed.expect("zstd compresses any bytes"))
    }

    fn encode(&self, shipment: &Shipment) -> Option<v1::ShippedRow> {
        let Shipment {
            state,
            row,
            exemplars,
            scrape,
            ..
        } = shipment;
        let n_replicas = self.shipping.node.cluster.borrow().replication_factor;
        let mut caches = state.caches.sent.lock();
        let sent = entry(&mut caches, self.peer, n_replicas);
        let row = row.encode(&mut sent.series)?;
        let metadata = state.metadata();
        let before = sent.metadata.replace(Arc::clone(&metadata));
        let is_changed = before.is_none_or(|before| !Arc::ptr_eq(&before, &metadata));
        Some(v1::ShippedRow {
            group: state.key.0,
            slot_millis: row.slot.as_millis(),
            record: row.record,
            new_ordinals: row.new_ordinals,
            new_labels: row.new_labels,
            is_stored: row.is_stored,
            metadata: is_changed.then(|| v1::MetadataResponse {
                metrics: metadata.iter().map(|entry| to_message(entry)).collect(),
            }),
            exemplars: proto::exemplar_messages(exemplars.iter()),
            started_millis: scrape.started_at.map_or(0, Timestamp::as_millis),
            duration_seconds: scrape.duration_seconds,
            warning: scrape.error.clone(),
            cause: scrape.cause.clone(),
            is_down: scrape.health == crate::targets::Health::Down,
        })
    }

    async fn call(
        &self,
        rows: Vec<u8>,
        progress: Option<ScrapeProgress>,
    ) -> Result<v1::ShipResponse, Status> {
        let shipping = &self.shipping;
        let cluster = Arc::clone(&shipping.node.cluster.borrow());
        let member = cluster
            .member(self.peer)
            .ok_or_else(|| Status::not_found("the peer has left"))?;
        let request = v1::ShipRequest {
            node: shipping.node.id().0,
            started_millis: shipping.node.started_at.as_millis(),
            rows,
            progress,
        };
        let n_bytes = request.encoded_len() as u64;
        let mut client = scrapes_client(&shipping.node, member)?;
        let answer = timeout(
            TIMEOUT * (1 + n_bytes / LARGE_BYTES) as u32,
            client.ship(request),
        )
        .await;
        let answer = answer.map_err(|_| Status::deadline_exceeded("no answer in time"))??;
        let metrics = &shipping.metrics;
        metrics.shipped_bytes.inc_by(n_bytes);
        if shipping.node.is_other_zone(&member.zone) {
            metrics.cross_zone_shipped_bytes.inc_by(n_bytes);
        }
        Ok(answer.into_inner())
    }
}
