//! Copies the rows that a replica has scraped after the removal of their target, because it heard of that late.
//!
//! No coverage shows that the other replicas lack these rows, so each of them asks before it ends the target.
use std::time::Duration;

use coverage::{ShardSet, Transfer};
use futures::future::join_all;
use model::{GroupKey, Millis, NodeId, Outcome, TimeRange, Timestamp};
use proto::v1::{self, scrapes_client::ScrapesClient};
use tokio::time::timeout;
use tonic::Status;
use tracing::warn;
use tsdb::{Tsdb, TsdbError};

use super::{Replica, transfer};

/// How long another replica may take to name its last slot.
pub(crate) const ANSWER_TIME: Duration = Duration::from_secs(1);
const TRANSFER_TIME: Duration = Duration::from_secs(60);

/// Returns the last of `slots` in which `group` was scraped.
pub(crate) fn last_slot(
    db: &Tsdb,
    group: GroupKey,
    slots: TimeRange,
) -> Result<Option<Timestamp>, TsdbError> {
    let mut rows = db.headers(group, slots)?.into_iter();
    let last = rows.rfind(|row| row.stamp.outcome != Outcome::End);
    Ok(last.map(|row| row.slot))
}

/// Copies the rows of `group` in `slots` from the other replicas that answer. Returns the last slot that was copied.
pub(crate) async fn copy(
    replica: &Replica,
    group: GroupKey,
    slots: TimeRange,
) -> Option<Timestamp> {
    let (node, cluster) = (&replica.node, replica.node.cluster.borrow().clone());
    // A former replica would not hear that the target has returned.
    cluster.replicas.rank(group.shard(), node.id())?;
    let others = (cluster.replicas.of(group.shard()))
        .filter(|other| *other != node.id())
        .filter_map(|other| cluster.member(other));
    let copies = others.map(|member| copy_from(replica, member, group, slots));
    join_all(copies).await.into_iter().flatten().max()
}

async fn copy_from(
    replica: &Replica,
    member: &v1::Member,
    group: GroupKey,
    slots: TimeRange,
) -> Option<Timestamp> {
    let from = NodeId(member.node);
    let request = v1::LastSlotRequest {
        group: group.0,
        slots: Some(slots.into()),
    };
    let channel = replica.node.components.channels.to(&member.grpc).ok()?;
    let mut client = ScrapesClient::new(channel);
    let answer = client.last_slot(cluster::request_for(from, 0, request));
    let answer = timeout(ANSWER_TIME, answer).await.ok()?.ok()?.into_inner();
    let last = Timestamp::from_millis(answer.slot_millis?);

    replica.forwarding.note_late_rows(group, slots).await;
    let rows = Transfer {
        from,
        shards: ShardSet::from_iter([group.shard()]),
        range: slots.start()..last + Millis::new(1),
    };
    let copied = timeout(TRANSFER_TIME, transfer::run(replica, &rows, &member.grpc)).await;
    match copied.unwrap_or_else(|_| Err(Status::deadline_exceeded("it takes too long"))) {
        Ok(_) => Some(last),
        Err(status) => {
            replica.metrics.transfer_failures.inc();
            warn!(%group, from = from.0, error = status.message(), "copying the last rows of a removed target failed");
            None
        }
    }
}
