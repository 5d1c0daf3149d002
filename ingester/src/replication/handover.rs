//! Asks the other ingesters whether writers can still skip this one for shards that it has gained. See [`coverage::Handovers`].
use std::{sync::Arc, time::Duration};

use coverage::STALLED_AFTER;
use tokio::time::sleep;
use tracing::warn;

use super::{Replica, peers};

/// The time between two requests for the coverage of the other ingesters.
const PERIOD: Duration = Duration::from_secs(1);
/// The time between two such requests while all handovers are stalled.
const STALLED_PERIOD: Duration = Duration::from_secs(5);

/// Finishes handovers whenever there are any.
pub(crate) async fn run(replica: Arc<Replica>) {
    let mut is_stalled = false;
    loop {
        sleep(if is_stalled { STALLED_PERIOD } else { PERIOD }).await;
        if !replica.storage.coverage().handovers().is_empty() {
            let asked_at = replica.node.now();
            let cluster = Arc::clone(&replica.node.cluster.borrow());
            let peers = peers::ask(&replica.node, &cluster).await;
            replica
                .storage
                .coverage()
                .open(replica.node.now(), |handovers| {
                    handovers.finish(&peers.answered, peers.n_asked, asked_at)
                });
        }
        let pending = replica.storage.coverage().handovers();
        let stalled = pending.at(replica.node.now() - STALLED_AFTER);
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
