//! Scrubbing: reads all stored rows, hour by hour, and compares them with those of other ingesters by a digest for each shard.
//!
//! This is a second check, on which correctness does not depend. It finds what coverage cannot know: corrupt blocks that no query has
//! read yet, changed data directories, and bugs.
mod pass;

use std::{ops::Range, sync::Arc, time::Duration};

use cluster::Cluster;
use coverage::{Coverage, Peer, ShardSet, ShardTimes, Transfer};
use model::{Millis, Shard, TimeRange, Timestamp};
use proto::v1;
use tokio::time::{Instant, sleep};
use tonic::Status;
use tracing::{info, warn};

use self::pass::Pass;
use super::{
    Replica,
    peers::{self, rpc},
    transfer,
};
use crate::{error::status, storage::Storage};

/// How long after its end an hour is compared. Pushed samples may be on their way until then.
const DELAY: Millis = Millis::from_seconds(600);
/// The number of shards that are read at once.
const BATCH: usize = 8192;
/// The pause before an urgent pass asks an ingester again.
const RETRY: Duration = Duration::from_secs(2);

/// Continues the `saved` pass, and begins the next one at its end. A disk that `has_history` and no such pass is one of 0.1.0.
pub(crate) async fn run(
    replica: Arc<Replica>,
    interval: Duration,
    saved: Vec<u8>,
    has_history: bool,
) {
    let mut pass = Pass::decode(&saved).unwrap_or(Pass::new(has_history));
    let mut pause = if pass.is_urgent {
        RETRY
    } else {
        DELAY.to_std().min(interval)
    };
    loop {
        replica
            .storage
            .save("scrubbing", move |state| {
                state.save_scrubbing(pass.encode())
            })
            .await;
        sleep(pause).await;
        pause = step(&replica, &mut pass, interval).await.unwrap_or(RETRY);
    }
}

/// Scrubs the next hour. Returns the pause after it, or `None` if it has to be repeated.
async fn step(replica: &Replica, pass: &mut Pass, interval: Duration) -> Option<Duration> {
    let Replica {
        node,
        storage,
        metrics,
        ..
    } = replica;
    let cluster = Arc::clone(&node.cluster.borrow());
    cluster.member(node.id())?;
    let peers = peers::ask(node, &cluster).await;
    if pass.is_urgent && peers.answered.len() < peers.n_asked {
        return None;
    }
    let (now, began) = (node.now(), Instant::now());
    let first_days = peers
        .answered
        .iter()
        .filter_map(|peer| peer.coverage.beginning.first_day);
    let first_day = first_days
        .chain(storage.db.first_day())
        .min()
        .unwrap_or(now);
    let stored = first_day
        .max(storage.db.first_kept())
        .max(storage.db.dropped_until())..now - DELAY;
    let Some(hour) = pass.next(&stored) else {
        info!("scrubbing has visited all samples");
        metrics.scrub_passes.inc();
        *pass = Pass::new(false);
        return Some(interval);
    };
    let owned = cluster.replicas.shards_of(node.id()).collect();
    let scrubber = Scrubber {
        replica,
        cluster: &cluster,
        hour: &hour,
        owned,
    };
    if let Err(status) = scrubber.run(&peers.answered).await {
        warn!(hour = %hour.start, error = status.message(), "scrubbing failed");
        metrics.scrub_failures.inc();
        if pass.is_urgent {
            return None;
        }
    }
    pass.finish(&hour);
    Some(pass.pause(&stored, began.elapsed(), interval))
}

/// Scrubs one hour.
struct Scrubber<'a> {
    replica: &'a Replica,
    cluster: &'a Cluster,
    hour: &'a Range<Timestamp>,
    owned: ShardSet,
}

impl Scrubber<'_> {
    fn range(&self) -> TimeRange {
        TimeRange::at(self.hour.start).union(TimeRange::at(self.hour.end - Millis::new(1)))
    }

    /// Returns those of `shards` that `coverage` has for the whole hour.
    fn covered(&self, shards: &ShardSet, coverage: &Coverage) -> ShardSet {
        let holes = ShardTimes::of(shards.clone(), self.hour.clone()).difference(&coverage.rows);
        shards.difference(&holes.shards())
    }

    /// Reads all own rows, which reports corrupt ones, and compares the shards that a peer covers, too.
    async fn run(&self, peers: &[Peer]) -> Result<(), Status> {
        let Replica { node, storage, .. } = self.replica;
        let mut outcome = Ok(());
        for batch in Vec::from_iter(Shard::all()).chunks(BATCH) {
            let batch: ShardSet = batch.iter().copied().collect();
            let covered = self.covered(&batch, &storage.coverage().current(node.now()).1);
            let own = digests(storage, batch, self.range()).await?;
            for peer in peers {
                let common = self.covered(&covered, &peer.coverage);
                outcome = outcome.and(self.compare(peer, &common, &own).await);
            }
        }
        outcome
    }

    /// Copies those of `shards` for which `peer` has another digest. What it lacks, it copies in its own turn.
    async fn compare(
        &self,
        peer: &Peer,
        shards: &ShardSet,
        own: &v1::DigestsResponse,
    ) -> Result<(), Status> {
        let Replica {
            node,
            storage,
            metrics,
            ..
        } = self.replica;
        let Some(member) = self
            .cluster
            .member(peer.node)
            .filter(|_| !shards.is_empty())
        else {
            return Ok(());
        };
        let request = v1::ExportRequest {
            shards: shards.encode(),
            range: Some(self.range().into()),
            ..Default::default()
        };
        let theirs = rpc(node, member)?
            .digests(request)
            .await?
            .into_inner()
            .by_shard;
        let differing = theirs
            .iter()
            .filter(|(shard, digest)| own.by_shard.get(shard) != Some(digest));
        let differing: ShardSet = differing.map(|(shard, _)| Shard(*shard as u16)).collect();
        if differing.is_empty() {
            return Ok(());
        }
        metrics.digest_mismatches.inc_by(differing.len() as u64);
        let stored = own
            .by_shard
            .keys()
            .map(|shard| Shard(*shard as u16))
            .collect();
        let foreign = shards.difference(&self.owned.union(&stored));
        if !differing.intersection(&foreign).is_empty() {
            // This ingester has never had these shards, and copying them would only add copies.
            storage
                .coverage()
                .update(node.now(), |own| own.remove(&foreign, self.hour.clone()));
        }
        let part = Transfer {
            from: peer.node,
            shards: differing.difference(&foreign),
            range: self.hour.clone(),
        };
        let mut n_samples = 0;
        if !part.shards.is_empty() {
            n_samples = transfer::run(self.replica, &part, member).await?.n_samples;
        }
        warn!(peer = member.grpc, n_shards = differing.len(), hour = %self.hour.start, n_samples, "digest mismatch");
        Ok(())
    }
}

/// Returns the digests of the own rows.
pub(crate) async fn digests(
    storage: &Storage,
    shards: ShardSet,
    range: TimeRange,
) -> Result<v1::DigestsResponse, Status> {
    let digests = storage
        .in_background(move |db| db.digests(shards.iter(), range))
        .await;
    let digests = digests.map_err(|error| status(&error))?.into_iter();
    let by_shard = digests.map(|(shard, digest)| (u32::from(shard.0), digest));
    Ok(v1::DigestsResponse {
        by_shard: by_shard.collect(),
    })
}
