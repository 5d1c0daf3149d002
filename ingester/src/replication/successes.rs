//! Gives the successful scrapes of a leaving ingester to those that stay, where these have a failure for the same slot.
//!
//! A failure covers its slot like any row, so repair does not replace it. Queries merge both rows while both ingesters exist.
use std::{collections::BTreeMap, time::Duration};

use cluster::Cluster;
use coverage::{Peer, ShardSet, Transfer};
use model::{GroupKey, Millis, NodeId, TimeRange, Timestamp};
use proto::{WireError, v1};
use tokio::time::timeout;
use tonic::{Code, Response, Status};
use tracing::warn;
use tsdb::{FailedSlots, Tsdb, TsdbError};

use super::{Replica, last_rows::client_of, transfer};
use crate::error::status;

const DAY: Millis = Millis::from_seconds(86_400);
/// The most targets in one call.
const PAGE: usize = 1024;
/// How long another ingester may take for a call. At worst, it copies a day of the targets in a page.
const TIMEOUT: Duration = Duration::from_secs(900);

/// How far a leaving ingester has compared its rows with those of the others.
#[derive(Default)]
pub(super) struct SuccessHandover {
    /// For each ingester, the time before which it lacks no success.
    compared: BTreeMap<NodeId, Timestamp>,
    has_failed: bool,
}

impl SuccessHandover {
    /// Continues, and returns true if none of the `peers` that stay has a failure in place of a success before `until`.
    pub(super) async fn finish(
        &mut self,
        replica: &Replica,
        cluster: &Cluster,
        peers: &[Peer],
        until: Timestamp,
    ) -> bool {
        let Err(error) = self.give_all(replica, cluster, peers, until).await else {
            return true;
        };
        if !std::mem::replace(&mut self.has_failed, true) {
            warn!(
                error = error.message(),
                "leaving waits until other ingesters take the scrapes that succeeded only here"
            );
        }
        false
    }

    async fn give_all(
        &mut self,
        replica: &Replica,
        cluster: &Cluster,
        peers: &[Peer],
        until: Timestamp,
    ) -> Result<(), Status> {
        let db = &replica.storage.db;
        let mut start = db.first_day().unwrap_or(until).max(db.first_kept());
        while start < until {
            let end = until.min(start.floor(DAY) + DAY);
            let is_due =
                |peer: &&Peer| peer.is_staying && self.compared.get(&peer.node) < Some(&end);
            let due = Vec::from_iter(peers.iter().filter(is_due));
            if !due.is_empty() {
                let day = TimeRange::between(start, end - Millis::new(1));
                self.give_day(replica, cluster, &due, day).await?;
            }
            start = end;
        }
        Ok(())
    }

    async fn give_day(
        &mut self,
        replica: &Replica,
        cluster: &Cluster,
        peers: &[&Peer],
        day: TimeRange,
    ) -> Result<(), Status> {
        let end = day.end() + Millis::new(1);
        let groups = read(replica, move |db| db.scraped_groups_of_day(day.start())).await?;
        for peer in peers {
            let member = cluster
                .member(peer.node)
                .ok_or_else(|| Status::not_found("the other ingester is no member"))?;
            let covered = peer.coverage.rows.within(day.start()..end).shards();
            let common = groups
                .iter()
                .filter(|group| covered.contains(group.shard()));
            let common = Vec::from_iter(common.map(|group| group.0));

            let mut compared = end;
            for page in common.chunks(PAGE) {
                match give(replica, member, page, day).await {
                    // Waiting would not do, since a StatefulSet may not upgrade its other pods until this one has ended.
                    Err(error) if error.code() == Code::Unimplemented => {
                        warn!(
                            peer = member.grpc,
                            "scrapes that succeeded only here are not handed over: the other ingester runs an earlier release"
                        );
                        compared = Timestamp::MAX;
                        break;
                    }
                    given => given?,
                }
            }
            self.compared.insert(peer.node, compared);
        }
        Ok(())
    }
}

/// Lets `member` copy those of `groups` for which this ingester may have a success in place of a failure.
async fn give(
    replica: &Replica,
    member: &v1::Member,
    groups: &[u64],
    day: TimeRange,
) -> Result<(), Status> {
    let to = NodeId(member.node);
    let mut client = client_of(replica, member)
        .ok_or_else(|| Status::unavailable("the other ingester has no valid address"))?;
    let request = v1::FailuresRequest {
        groups: groups.to_vec(),
        slots: Some(day.into()),
    };
    let theirs = answer(client.failures(cluster::request_for(to, 0, request))).await?;
    let theirs = theirs
        .groups
        .into_iter()
        .map(failed_slots)
        .collect::<Result<Vec<_>, _>>()?;

    let better = read(replica, move |db| replaceable(db, theirs)).await?;
    let Some(slots) = better.iter().map(|one| one.slots).reduce(TimeRange::union) else {
        return Ok(());
    };
    let request = v1::CopyShardsRequest {
        shards: ShardSet::from_iter(better.iter().map(|one| one.group.shard())).encode(),
        slots: Some(slots.into()),
        node: replica.node.id().0,
    };
    answer(client.copy_shards(cluster::request_for(to, 0, request)))
        .await
        .map(drop)
}

/// Returns those of the failures of another ingester for which `db` may have a success.
fn replaceable(db: &Tsdb, theirs: Vec<FailedSlots>) -> Result<Vec<FailedSlots>, TsdbError> {
    let mut found = Vec::new();
    for failed in theirs {
        if db.may_replace(failed)? {
            found.push(failed);
        }
    }
    Ok(found)
}

/// Describes the failed scrapes of `groups` in `slots` for an ingester that is leaving.
pub(crate) async fn own_failures(
    replica: &Replica,
    groups: Vec<u64>,
    slots: TimeRange,
) -> Result<v1::FailuresResponse, Status> {
    let describe = move |db: &Tsdb| {
        let each = groups
            .into_iter()
            .map(|group| db.failed_slots(GroupKey(group), slots));
        let failed = each.filter_map(Result::transpose);
        failed.map(|one| one.map(failed_slots_message)).collect()
    };
    let groups = read(replica, describe).await?;
    Ok(v1::FailuresResponse { groups })
}

/// Copies the rows of `shards` in `slots` from the ingester `leaver`.
pub(crate) async fn take(
    replica: &Replica,
    leaver: &v1::Member,
    shards: ShardSet,
    slots: TimeRange,
) -> Result<(), Status> {
    let rows = Transfer {
        from: NodeId(leaver.node),
        shards,
        range: slots.start()..slots.end() + Millis::new(1),
    };
    let copied = transfer::copy(replica, &rows, leaver).await;
    if copied.is_err() {
        replica.metrics.transfer_failures.inc();
    }
    copied.map(drop)
}

async fn read<T: Send + 'static>(
    replica: &Replica,
    work: impl FnOnce(&Tsdb) -> Result<T, TsdbError> + Send + 'static,
) -> Result<T, Status> {
    let found = replica.storage.in_background(work).await;
    found.map_err(|error| status(&error))
}

async fn answer<T>(call: impl Future<Output = Result<Response<T>, Status>>) -> Result<T, Status> {
    let answer = timeout(TIMEOUT, call).await;
    let answer = answer.map_err(|_| Status::deadline_exceeded("no answer in time"))?;
    answer.map(Response::into_inner)
}

fn failed_slots_message(failed: FailedSlots) -> v1::FailedSlots {
    v1::FailedSlots {
        group: failed.group.0,
        slots: Some(failed.slots.into()),
        digest: failed.digest,
    }
}

fn failed_slots(message: v1::FailedSlots) -> Result<FailedSlots, WireError> {
    let slots = message.slots.ok_or(WireError::Missing("a time range"))?;
    Ok(FailedSlots {
        group: GroupKey(message.group),
        slots: slots.try_into()?,
        digest: message.digest,
    })
}
