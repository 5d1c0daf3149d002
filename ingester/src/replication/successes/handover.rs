//! Lets the ingesters that stay take the successes of a leaver.
//!
//! Their rounds do not suffice: they may be behind, and they leave out the failures that repair has copied.
use std::collections::BTreeMap;

use cluster::Cluster;
use coverage::Peer;
use model::{GroupKey, Millis, NodeId, TimeRange, Timestamp};
use proto::v1;
use tonic::{Code, Status};
use tracing::warn;

use super::{ANSWER_TIME, PAGE, TRANSFER_TIME, client, first_stored, read, rest_of_day, within};
use crate::replication::Replica;

/// How far a leaving ingester has had its rows compared with those of the others.
#[derive(Default)]
pub(crate) struct SuccessHandover {
    /// For each ingester, the last slot for which it lacks no success.
    compared: BTreeMap<NodeId, Timestamp>,
    has_failed: bool,
}

impl SuccessHandover {
    /// Continues, and returns true if none of the `peers` that stay has a failure in place of a success before `until`.
    pub(crate) async fn finish(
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
        let mut start = first_stored(&replica.storage.db).unwrap_or(until);
        while let Some(day) = rest_of_day(start, until - Millis::new(1)) {
            let is_due =
                |peer: &&Peer| peer.is_staying && self.compared.get(&peer.node) < Some(&day.end());
            let due = Vec::from_iter(peers.iter().filter(is_due));
            if !due.is_empty() {
                self.give_day(replica, cluster, &due, day).await?;
            }
            start = day.end() + Millis::new(1);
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
            let mut common = groups.clone();
            common.retain(|group| covered.contains(group.shard()));

            let mut compared = day.end();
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

/// Lets `member` [take](super::take) the successes of `groups` from this ingester.
async fn give(
    replica: &Replica,
    member: &v1::Member,
    groups: &[GroupKey],
    day: TimeRange,
) -> Result<(), Status> {
    let request = v1::TakeSuccessesRequest {
        groups: groups.iter().map(|group| group.0).collect(),
        slots: Some(day.into()),
        node: replica.node.id().0,
    };
    let mut client = client(replica, member)?;
    let call = client.take_successes(cluster::request_for(NodeId(member.node), 0, request));
    within(2 * ANSWER_TIME + TRANSFER_TIME, call)
        .await
        .map(drop)
}
