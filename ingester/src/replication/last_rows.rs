//! Copies the rows that a replica has scraped after the removal of their target, because it heard of that late.
//!
//! No coverage shows that the other replicas lack these rows, so each of them asks before it ends the target, and again until all have answered.
use std::{collections::BTreeMap, time::Duration};

use cluster::MemberChannels as _;
use coverage::{ShardSet, Transfer};
use futures::future::join_all;
use model::{GroupKey, Millis, NodeId, Outcome, TimeRange, Timestamp};
use proto::v1::{self, scrapes_client::ScrapesClient};
use runtime::TracedChannel;
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};
use tracing::warn;
use tsdb::{Tsdb, TsdbError};

use super::{Replica, transfer};

/// How long another replica may take to name its last slot.
pub(crate) const ANSWER_TIME: Duration = Duration::from_secs(1);
const TRANSFER_TIME: Duration = Duration::from_secs(60);
/// The pause before the replicas are asked again. It doubles each time, up to [`MAX_PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const MAX_PAUSE: Duration = Duration::from_secs(60);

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
    /// They have no further rows, and will scrape none.
    None,
    /// A replica has not answered, or may still scrape a wanted slot.
    Unknown,
    /// The rows up to this slot were copied.
    Copied(Timestamp),
}

/// The slots that a [`Search`] is for.
#[derive(Clone, Copy)]
pub(crate) enum Wanted {
    /// Every slot, since the target is removed.
    All,
    Until(Timestamp),
}

/// Looks for the rows of one target on the other replicas.
pub(crate) struct Search {
    group: GroupKey,
    since: Timestamp,
    /// The last slot that was copied from each replica.
    copied: BTreeMap<NodeId, Timestamp>,
    pause: Duration,
}

impl Search {
    pub(crate) const fn new(group: GroupKey, since: Timestamp) -> Self {
        Self {
            group,
            since,
            copied: BTreeMap::new(),
            pause: FIRST_PAUSE,
        }
    }

    /// Waits for longer than the last time.
    pub(crate) async fn pause(&mut self) {
        sleep(self.pause).await;
        self.pause = MAX_PAUSE.min(2 * self.pause);
    }

    /// Copies the `wanted` rows that it has not copied before.
    pub(crate) async fn copy(&mut self, replica: &Replica, wanted: Wanted) -> LastRows {
        let Some(others) = self.others(replica) else {
            return LastRows::Unknown;
        };
        let copy = |member| self.copy_from(replica, member, wanted);
        let answers = join_all(others.iter().map(copy)).await;
        for (member, answer) in others.iter().zip(&answers) {
            if let LastRows::Copied(last) = answer {
                self.copied.insert(NodeId(member.node), *last);
            }
        }
        answers.into_iter().max().unwrap_or(LastRows::None)
    }

    /// Lets every replica copy the own rows in `slots`, since one may have missed the removal. Returns true if all have.
    pub(crate) async fn share(&self, replica: &Replica, slots: TimeRange) -> bool {
        let group = self.group;
        let last = (replica.storage).with_db(move |db| last_slot(db, group, slots));
        let slots = match last.await {
            Ok(Some(last)) => TimeRange::between(slots.start(), last),
            last => return last.is_ok(),
        };
        let Some(others) = self.others(replica) else {
            return false;
        };
        let request = v1::CopyRowsRequest {
            group: group.0,
            slots: Some(slots.into()),
            node: replica.node.id().0,
        };
        let give = async |member: &v1::Member| {
            let Some(mut client) = client_of(replica, member) else {
                return false;
            };
            let call = client.copy_rows(cluster::request_for(NodeId(member.node), 0, request));
            match timeout(TRANSFER_TIME + ANSWER_TIME, call).await {
                Ok(Err(status)) => status.code() == Code::Unimplemented,
                answer => answer.is_ok(),
            }
        };
        !join_all(others.iter().map(give)).await.contains(&false)
    }

    /// Returns the replicas to ask, unless they are unknown.
    fn others(&self, replica: &Replica) -> Option<Vec<v1::Member>> {
        let (me, cluster) = (replica.node.id(), replica.node.cluster.borrow().clone());
        cluster.map()?;
        // A former replica would not hear that the target has returned.
        let is_replica = cluster.replicas.rank(self.group.shard(), me).is_some();
        let others = (cluster.replicas.of(self.group.shard()))
            .filter(|other| *other != me && is_replica)
            .filter_map(|other| cluster.member(other).cloned());
        Some(others.collect())
    }

    async fn copy_from(&self, replica: &Replica, member: &v1::Member, wanted: Wanted) -> LastRows {
        let from = NodeId(member.node);
        let start = (self.copied.get(&from)).map_or(self.since, |last| *last + Millis::new(1));
        let end = match wanted {
            Wanted::All => replica.node.now().max(start),
            Wanted::Until(end) => end,
        };
        let Ok(slots) = TimeRange::new(start, end) else {
            return LastRows::None;
        };
        let request = v1::LastSlotRequest {
            group: self.group.0,
            slots: Some(slots.into()),
        };
        let Some(mut client) = client_of(replica, member) else {
            return LastRows::Unknown;
        };
        let answer = client.last_slot(cluster::request_for(from, 0, request));
        let answer = match timeout(ANSWER_TIME, answer).await {
            Ok(Ok(answer)) => answer.into_inner(),
            // An earlier release cannot tell.
            Ok(Err(status)) if status.code() == Code::Unimplemented => return LastRows::None,
            _ => return LastRows::Unknown,
        };
        let has_passed = matches!(wanted, Wanted::Until(_))
            && (answer.next_slot_millis).is_some_and(|next| next > end.as_millis());
        let last = match answer.slot_millis {
            Some(slot) => Timestamp::from_millis(slot),
            None if answer.has_target && !has_passed => return LastRows::Unknown,
            None => return LastRows::None,
        };
        let until = match wanted {
            // The exemplars of the last slot have arrived after it, and no shipment brings those of a removed target.
            Wanted::All => replica.node.now().max(last),
            Wanted::Until(_) => last,
        };
        let slots = TimeRange::between(start, until);
        match take(replica, member, self.group, slots).await {
            Ok(()) => LastRows::Copied(last),
            Err(_) => LastRows::Unknown,
        }
    }
}

pub(super) fn client_of(
    replica: &Replica,
    member: &v1::Member,
) -> Option<ScrapesClient<TracedChannel>> {
    let channel = replica.node.components.channels.to_member(member);
    channel.ok().map(ScrapesClient::new)
}

/// Copies the rows of `group` in `slots` from `member`.
pub(crate) async fn take(
    replica: &Replica,
    member: &v1::Member,
    group: GroupKey,
    slots: TimeRange,
) -> Result<(), Status> {
    let rows = Transfer {
        from: NodeId(member.node),
        shards: ShardSet::from_iter([group.shard()]),
        range: slots.start()..slots.end() + Millis::new(1),
    };
    let copied = timeout(TRANSFER_TIME, transfer::run(replica, &rows, member)).await;
    let copied = copied.unwrap_or_else(|_| Err(Status::deadline_exceeded("it takes too long")));
    copied.map(drop).inspect_err(|status| {
        replica.metrics.transfer_failures.inc();
        warn!(%group, from = member.node, error = status.message(), "copying the last rows of a removed target failed");
    })
}
