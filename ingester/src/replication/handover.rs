//! Asks the other ingesters whether writers can still skip this one for shards that it has gained. See [`coverage::Handovers`].
use std::{collections::BTreeSet, sync::Arc, time::Duration};

use coverage::{Peers, STALLED_AFTER, ShardTimes};
use model::{Millis, NodeId};
use proto::v1::Member;
use tokio::time::sleep;
use tracing::warn;

use super::{
    Replica,
    peers::{Answer, Survey},
};

/// The time between two requests for the coverage of the other ingesters.
const PERIOD: Duration = Duration::from_secs(1);
/// The time between two such requests while all handovers are stalled.
const STALLED_PERIOD: Duration = Duration::from_secs(5);
/// After this time, all ingesters are asked, even if a replica should have ended the handover.
const PATIENCE: Millis = Millis::from_seconds(6);

/// Finishes handovers whenever there are any.
pub(crate) async fn run(replica: Arc<Replica>) {
    let mut is_stalled = false;
    let (mut survey, mut surveyed) = (Survey::default(), ShardTimes::new());
    loop {
        sleep(if is_stalled { STALLED_PERIOD } else { PERIOD }).await;
        let tried_at = replica.node.now();
        let pending = replica.storage.coverage().handovers();
        if pending != surveyed {
            (survey, surveyed) = (Survey::of(pending.shards()), pending);
        }
        if !surveyed.is_empty() {
            finish(&replica, &surveyed, &mut survey).await;
        }

        *replica.handovers_tried_at.lock() = tried_at;
        let pending = replica.storage.coverage().handovers();
        let stalled = pending.at(tried_at - STALLED_AFTER);
        let was_stalled = is_stalled;
        is_stalled = !stalled.is_empty() && stalled == pending.shards();
        if is_stalled && !was_stalled {
            warn!(
                n_shards = stalled.len(),
                "shard handover waits for unreachable ingesters"
            );
        }
    }
}

/// Finishes what it can of the `pending` handovers. The other replicas suffice if they cover the shards, so the rest is asked only otherwise.
async fn finish(replica: &Replica, pending: &ShardTimes, survey: &mut Survey) {
    let (node, shards) = (&replica.node, pending.shards());
    let asked_at = node.now();
    let cluster = Arc::clone(&node.cluster.borrow());
    let open = |peers: &Peers| {
        replica.storage.coverage().open(node.now(), |handovers| {
            handovers.finish(&peers.answered, peers.n_asked, asked_at)
        });
    };

    let replicas = BTreeSet::from_iter(
        shards
            .iter()
            .flat_map(|shard| cluster.replicas.healthy(shard)),
    );
    let is_replica = |member: &Member| replicas.contains(&NodeId(member.node));
    let peers = survey
        .ask(node, &cluster, |member, _| is_replica(member))
        .await;
    open(&peers);

    let left = replica.storage.coverage().handovers();
    let uncovered = peers.answered.iter().fold(left.shards(), |rest, peer| {
        rest.difference(&peer.coverage.rows.at(asked_at))
    });
    if uncovered.is_empty() && left.at(asked_at - PATIENCE).is_empty() {
        return;
    }
    // A member that has known the state once rejects older ones for good.
    let may_tell_more = |last: &Answer| {
        pending.at(last.confirmed) != shards
            || last.confirmed.is_ahead_of(asked_at)
            || !last.coverage.rows.is_empty()
    };
    let is_asked = |member: &Member, last: Option<&Answer>| {
        !is_replica(member) && last.is_none_or(may_tell_more)
    };
    open(&survey.ask(node, &cluster, is_asked).await);
}
