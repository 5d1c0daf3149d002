//! Scrubbing: compares the stored rows with those of other replicas, by a digest for each shard and two hours.
//!
//! This is a second check, on which correctness does not depend. It finds what coverage cannot know: corrupt blocks that no query has
//! read yet, changed data directories, and bugs.
use std::{ops::Range, sync::Arc, time::Duration};

use coverage::{Coverage, Import, ShardSet, ShardTimes};
use model::{Millis, Shard, TimeRange, Timestamp};
use proto::v1;
use tonic::Status;
use tracing::warn;
use xxhash_rust::xxh3::xxh3_64;

use super::{
    Replica, import,
    peers::{self, rpc},
};
use crate::{error::status, storage::Storage};

/// The time that one digest covers, in milliseconds.
const PERIOD: i64 = 2 * 3_600_000;
/// How long after its end a period is compared. Pushed samples may be on their way until then.
const DELAY: Millis = Millis::from_seconds(600);
/// The number of shards that are compared at once.
const BATCH: usize = 4096;

/// Compares one period with all other ingesters after each `interval`.
pub(crate) async fn run(replica: Arc<Replica>, interval: Duration) {
    for is_newest in [true, false].into_iter().cycle() {
        tokio::time::sleep(interval).await;
        let now = replica.node.now();
        let stored = replica.storage.with_db(|db| db.stats().time_range).await;
        let oldest = stored.filter(|_| !is_newest).map_or(now, TimeRange::start);
        scrub(&replica, choose_period(oldest, now)).await;
    }
}

/// Returns a random one of the finished periods that begin after `oldest`, or the newest one if there is none.
fn choose_period(oldest: Timestamp, now: Timestamp) -> Range<Timestamp> {
    let number = |at: Timestamp| at.as_millis().div_euclid(PERIOD);
    let newest = number(now - DELAY) - 1;
    let n_periods = (newest - number(oldest)).max(1).unsigned_abs();
    let age = xxh3_64(&now.as_millis().to_le_bytes()) % n_periods;
    let start = Timestamp::from_millis((newest - age as i64) * PERIOD);
    start..start + Millis::new(PERIOD)
}

/// Compares the shards that this ingester owns with each other ingester, as far as both cover them during all of `period`.
async fn scrub(replica: &Replica, period: Range<Timestamp>) {
    let covered = |shards: &ShardSet, coverage: &Coverage| {
        let holes = ShardTimes::of(shards.clone(), period.clone()).difference(&coverage.rows);
        shards.difference(&holes.shards())
    };
    let cluster = Arc::clone(&replica.node.cluster.borrow());
    let (_, coverage) = replica.storage.coverage().current(replica.node.now());
    let owned = cluster.replicas.shards_of(replica.node.id()).collect();
    let own = covered(&owned, &coverage);
    for peer in peers::ask(&replica.node, &cluster).await.answered {
        let Some(address) = cluster.member(peer.node).map(|member| &member.grpc) else {
            continue;
        };
        let common: Vec<Shard> = covered(&own, &peer.coverage).iter().collect();
        for shards in common.chunks(BATCH) {
            let part = Import {
                from: peer.node,
                shards: shards.iter().copied().collect(),
                range: period.clone(),
            };
            if let Err(status) = import_differences(replica, part, address).await {
                warn!(peer = address, error = status.message(), "scrubbing failed");
                break;
            }
        }
    }
}

/// Imports those shards of `part` for which the ingester at `address` has another digest. What it lacks, it imports in its own turn.
async fn import_differences(replica: &Replica, part: Import, address: &str) -> Result<(), Status> {
    let last = TimeRange::at(part.range.end - Millis::new(1));
    let range = TimeRange::at(part.range.start).union(last);
    let request = v1::ExportRequest {
        shards: part.shards.encode(),
        range: Some(range.into()),
        ..Default::default()
    };
    let theirs = rpc(&replica.node, address)?
        .digests(request)
        .await?
        .into_inner();
    let own = digests(&replica.storage, part.shards.clone(), range).await?;
    let differs = |shard: &Shard| {
        let [theirs, own] = [&theirs, &own].map(|all| all.by_shard.get(&u32::from(shard.0)));
        theirs.is_some() && theirs != own
    };
    let shards: ShardSet = part.shards.iter().filter(differs).collect();
    if shards.is_empty() {
        return Ok(());
    }
    let n_shards = shards.len() as u64;
    let imported = import::run(replica, &Import { shards, ..part }, address).await?;
    replica.metrics.digest_mismatches.inc_by(n_shards);
    let n_samples = imported.n_samples;
    warn!(
        peer = address,
        n_shards,
        ?range,
        n_samples,
        "digest mismatch"
    );
    Ok(())
}

/// Returns the digests of the own rows.
pub(crate) async fn digests(
    storage: &Storage,
    shards: ShardSet,
    range: TimeRange,
) -> Result<v1::DigestsResponse, Status> {
    let digests = storage
        .with_db(move |db| db.digests(shards.iter(), range))
        .await;
    let digests = digests.map_err(|error| status(&error))?.into_iter();
    let by_shard = digests.map(|(shard, digest)| (u32::from(shard.0), digest));
    Ok(v1::DigestsResponse {
        by_shard: by_shard.collect(),
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_finished_period_is_chosen_in_time() {
        let chosen = |oldest: i64| -> BTreeSet<i64> {
            let times = (0..100).map(|millis| Timestamp::from_millis(10 * PERIOD + millis));
            let oldest = Timestamp::from_millis(oldest * PERIOD + 1);
            let periods = times.map(|now| choose_period(oldest, now));
            periods.map(|p| p.start.as_millis() / PERIOD).collect()
        };
        assert_eq!(chosen(5), [6, 7, 8].into());
        assert_eq!(chosen(10), [8].into());
    }
}
