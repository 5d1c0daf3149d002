//! Copies the rows that a replica has scraped after the removal of their target, because it heard of that late.
//!
//! No coverage shows that the other replicas lack these rows, so each of them asks before it ends the target, and again until all have answered.
use std::time::Duration;

use coverage::{ShardSet, Transfer};
use futures::future::join_all;
use model::{GroupKey, Millis, NodeId, Outcome, TimeRange, Timestamp};
use proto::v1::{self, scrapes_client::ScrapesClient};
use tokio::time::timeout;
use tonic::{Code, Status};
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

/// What the other replicas have of a removed target. Of several answers, the greatest counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LastRows {
    /// They have no later rows, and will scrape none.
    None,
    /// A replica has not answered, or still has the target.
    Unknown,
    /// The rows up to this slot were copied.
    Copied(Timestamp),
}

/// Copies the rows of `group` in `slots` from the other replicas.
pub(crate) async fn copy(replica: &Replica, group: GroupKey, slots: TimeRange) -> LastRows {
    let (node, cluster) = (&replica.node, replica.node.cluster.borrow().clone());
    if cluster.map().is_none() {
        return LastRows::Unknown;
    }
    // A former replica would not hear that the target has returned.
    if cluster.replicas.rank(group.shard(), node.id()).is_none() {
        return LastRows::None;
    }
    let others = (cluster.replicas.of(group.shard()))
        .filter(|other| *other != node.id())
        .filter_map(|other| cluster.member(other));
    let copies = join_all(others.map(|member| copy_from(replica, member, group, slots))).await;
    copies.into_iter().max().unwrap_or(LastRows::None)
}

async fn copy_from(
    replica: &Replica,
    member: &v1::Member,
    group: GroupKey,
    slots: TimeRange,
) -> LastRows {
    let from = NodeId(member.node);
    let request = v1::LastSlotRequest {
        group: group.0,
        slots: Some(slots.into()),
    };
    let Ok(channel) = replica.node.components.channels.to(&member.grpc) else {
        return LastRows::Unknown;
    };
    let mut client = ScrapesClient::new(channel);
    let answer = client.last_slot(cluster::request_for(from, 0, request));
    let answer = match timeout(ANSWER_TIME, answer).await {
        Ok(Ok(answer)) => answer.into_inner(),
        // An earlier release cannot tell.
        Ok(Err(status)) if status.code() == Code::Unimplemented => return LastRows::None,
        _ => return LastRows::Unknown,
    };
    let last = match answer.slot_millis {
        Some(slot) => Timestamp::from_millis(slot),
        None if answer.has_target => return LastRows::Unknown,
        None => return LastRows::None,
    };

    replica.forwarding.note_late_rows(group, slots).await;
    let rows = Transfer {
        from,
        shards: ShardSet::from_iter([group.shard()]),
        range: slots.start()..last + Millis::new(1),
    };
    let copied = timeout(TRANSFER_TIME, transfer::run(replica, &rows, &member.grpc)).await;
    match copied.unwrap_or_else(|_| Err(Status::deadline_exceeded("it takes too long"))) {
        Ok(_) => LastRows::Copied(last),
        Err(status) => {
            replica.metrics.transfer_failures.inc();
            warn!(%group, from = from.0, error = status.message(), "copying the last rows of a removed target failed");
            LastRows::Unknown
        }
    }
}
