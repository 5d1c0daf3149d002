//! Gives the row that ends a removed target to all replicas of its shard.
//!
//! That row is written up to minutes after the removal. An ingester that has gained the shard meanwhile covers its slot, although it has
//! never known the target, so repair would not copy the row.
use std::time::Duration;

use coverage::{ShardSet, Transfer};
use futures::future::join_all;
use model::{GroupKey, MAX_END_DELAY, Millis, NodeId, TimeRange, Timestamp};
use proto::v1;
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};
use tsdb::Tsdb;

use super::{Replica, last_rows::client_of, transfer};
use crate::error::status;

/// How long another replica may take to copy the row.
const COPY_TIME: Duration = Duration::from_secs(30);
/// The pause before the replicas are asked again. It doubles each time, up to [`MAX_PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const MAX_PAUSE: Duration = Duration::from_secs(30);

/// The row that ends the series of a removed target.
#[derive(Clone, Copy)]
pub(crate) struct EndRow {
    pub(crate) group: GroupKey,
    pub(crate) slot: Timestamp,
}

impl EndRow {
    /// Returns when all replicas with a lease have this row. The others do not cover its slot, or write it themselves when they return.
    pub(crate) async fn share(self, replica: &Replica) {
        let mut pause = FIRST_PAUSE;
        while !self.give_to_replicas(replica).await {
            sleep(pause).await;
            pause = MAX_PAUSE.min(2 * pause);
        }
    }

    /// Copies this row from `source`, unless it is here.
    pub(crate) async fn take(self, replica: &Replica, source: &v1::Member) -> Result<(), Status> {
        let Self { group, slot } = self;
        // Rows are found by their time, and that of an end lies before its slot.
        let times = TimeRange::between(slot - MAX_END_DELAY, slot);
        let own = (replica.storage).with_db(move |db: &Tsdb| db.headers(group, times));
        let own = own.await.map_err(|error| status(&error))?;
        if own.iter().any(|row| row.slot == slot) {
            return Ok(());
        }

        let row = Transfer {
            from: NodeId(source.node),
            shards: ShardSet::from_iter([group.shard()]),
            range: slot..slot + Millis::new(1),
        };
        let copied = transfer::copy(replica, &row, source).await;
        copied.map(drop).inspect_err(|_| {
            replica.metrics.transfer_failures.inc();
        })
    }

    /// Returns true if all current replicas have answered that they have this row.
    async fn give_to_replicas(self, replica: &Replica) -> bool {
        let (me, cluster) = (replica.node.id(), replica.node.cluster.borrow().clone());
        if cluster.map().is_none() {
            return false;
        }
        let others = (cluster.replicas.healthy(self.group.shard()))
            .filter(|other| *other != me)
            .filter_map(|other| cluster.member(other));
        let answers = join_all(others.map(|other| self.give_to(replica, other))).await;
        !answers.contains(&false)
    }

    async fn give_to(self, replica: &Replica, member: &v1::Member) -> bool {
        let Some(mut client) = client_of(replica, member) else {
            return false;
        };
        let request = v1::CopyEndRequest {
            group: self.group.0,
            slot_millis: self.slot.as_millis(),
            node: replica.node.id().0,
        };
        let call = client.copy_end(cluster::request_for(NodeId(member.node), 0, request));
        match timeout(COPY_TIME, call).await {
            // An earlier release cannot take it.
            Ok(Err(status)) => status.code() == Code::Unimplemented,
            answer => answer.is_ok(),
        }
    }
}
