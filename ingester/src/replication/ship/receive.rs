//! Stores the rows that another ingester has scraped.
use std::{sync::Arc, time::Duration};

use model::{GroupKey, Labels, NodeId, TimeRange, Timestamp};
use outlier::Trial;
use prost::Message as _;
use proto::{MAX_MESSAGE_BYTES, v1};
use runtime::Chain;
use tonic::Status;
use tracing::debug;
use tsdb::{EncodedRow, TsdbError};

use super::{SMALL_BATCH_BYTES, entry};
use crate::{
    replication::ship::Shipping,
    storage::metadata::from_message,
    targets::{Health, LastScrape, Sender, TargetState},
};

/// The number of senders whose ordinals are kept for a target. There are two during a takeover.
const N_SENDERS: usize = 2;
/// The largest batch after decompression. The first row of a target has all its labels, at about 40 bytes for each series.
const MAX_BATCH_BYTES: usize = 4 * MAX_MESSAGE_BYTES;

/// Stores the rows of `request`, and then records the progress of its sender.
pub(crate) async fn receive(
    shipping: &Arc<Shipping>,
    request: v1::ShipRequest,
) -> Result<v1::ShipResponse, Status> {
    let (node, rows) = (NodeId(request.node), request.rows);
    let (sender, mut answer) = ((node, request.started_millis), v1::ShipResponse::default());
    if !rows.is_empty() {
        let is_small = decoded_size(&rows).is_some_and(|size| size <= SMALL_BATCH_BYTES);
        let shipping = Arc::clone(shipping);
        answer = shipping
            .node
            .offload()
            .unless(is_small && !shipping.storage.syncs_each_row())
            .run(move || store_batch(&shipping, sender, &rows))
            .await?;
    }
    shipping
        .inbox
        .record(node, request.progress.filter(|_| answer.unknown.is_empty()));
    answer.version = shipping.node.cluster.borrow().version;
    Ok(answer)
}

/// Stores a compressed batch, and names the rows that it does not acknowledge.
fn store_batch(
    shipping: &Shipping,
    sender: Sender,
    compressed: &[u8],
) -> Result<v1::ShipResponse, Status> {
    let batch =
        decode(compressed).ok_or_else(|| Status::data_loss("the rows are invalid or too large"))?;
    let mut answer = v1::ShipResponse::default();
    for (row, index) in batch.rows.into_iter().zip(0..) {
        let key = GroupKey(row.group);
        let Some(state) = shipping
            .targets
            .get(key)
            .or_else(|| shipping.targets.moved(key))
        else {
            answer.unacknowledged.push(index);
            continue;
        };
        match store(shipping, sender, &state, row) {
            Ok(true) => {}
            Ok(false) => answer.unacknowledged.push(index),
            Err(TsdbError::ReplacedDictionary { .. }) => answer.unknown.push(index),
            // The scrape loop tries the slot itself, and reports a disk that fails.
            Err(error) => {
                debug!(group = %state.key, error = %Chain(&error), "shipped row rejected");
                answer.unacknowledged.push(index);
            }
        }
    }
    if shipping.storage.syncs_each_row() {
        shipping.storage.disk.record(&shipping.storage.db.sync());
    }
    Ok(answer)
}

fn decoded_size(compressed: &[u8]) -> Option<usize> {
    let size = zstd::zstd_safe::get_frame_content_size(compressed).ok()??;
    size.try_into().ok()
}

fn decode(compressed: &[u8]) -> Option<v1::ShippedRows> {
    let size = decoded_size(compressed).filter(|size| *size <= MAX_BATCH_BYTES)?;
    let bytes = zstd::bulk::decompress(compressed, size).ok()?;
    v1::ShippedRows::decode(&*bytes).ok()
}

/// Stores a row as if it had been scraped here, unless its slot has passed.
///
/// Returns true if it is the first row of its slot. Only then would its loss in a crash leave a hole, which repair fills.
fn store(
    shipping: &Shipping,
    sender: Sender,
    state: &TargetState,
    row: v1::ShippedRow,
) -> Result<bool, TsdbError> {
    if let Some(metadata) = row.metadata {
        let metadata = metadata.metrics.into_iter().map(from_message);
        shipping.targets.set_metadata(state, metadata.collect());
    }
    let slot = Timestamp::from_millis(row.slot_millis);
    if !state.slots().accepts(slot) {
        return Ok(false);
    }
    let exemplars = row.exemplars.iter().flat_map(proto::exemplars_of).collect();
    shipping
        .forwarding
        .store_scraped_exemplars(state.key, slot, exemplars);
    let encoded = EncodedRow {
        slot,
        record: row.record,
        new_ordinals: row.new_ordinals,
        new_labels: row.new_labels,
        is_stored: row.is_stored,
    };
    let mut caches = state.caches.received.lock();
    let series = entry(&mut caches, sender, N_SENDERS);
    let (db, now) = (&shipping.storage.db, shipping.node.now());
    let count = |new: &Labels| shipping.limiter.memory.count(new, now);
    let count: Option<&dyn Fn(&Labels)> = shipping.limiter.memory.is_watching().then_some(&count);
    let n_samples = db.append_shipped(state.key, &encoded, series, count)? as u64;
    // The sender may be a relay, or lose the row before a third replica has it.
    let (replicas, parties) = (shipping.node.replicas(), [sender.0, shipping.node.id()]);
    if replicas
        .healthy(state.key.shard())
        .any(|node| !parties.contains(&node))
    {
        shipping.replica.notes.add(state.key, TimeRange::at(slot));
    }
    state.slots().last_trial = Some(if row.is_down {
        Trial::Failed
    } else {
        Trial::Took(Duration::try_from_secs_f64(row.duration_seconds).unwrap_or_default())
    });
    state.set_last_scrape(LastScrape {
        health: if row.is_down {
            Health::Down
        } else {
            Health::Up
        },
        error: row.warning,
        cause: row.cause,
        started_at: Some(Timestamp::from_millis(row.started_millis)),
        duration_seconds: row.duration_seconds,
    });
    shipping.metrics.received_rows.inc();
    shipping
        .limiter
        .set_target_series(state.key, &state.target.job, n_samples);
    let is_first = state.slots().record_row(slot);
    if is_first {
        shipping.storage.metrics.count_scraped(n_samples);
    }
    Ok(is_first)
}
