//! Asks the other ingesters whether writers can still skip this one for shards that it has gained. See [`coverage::Handovers`].
use std::{sync::Arc, time::Duration};

use model::Millis;
use tokio::time::sleep;
use tracing::warn;

use crate::{peers::Peers, shared::Shared};

/// The time between two requests for the coverage of the other ingesters.
const PERIOD: Duration = Duration::from_secs(1);
/// The time between two such requests while all handovers are stalled.
const STALLED_PERIOD: Duration = Duration::from_secs(5);
/// A handover that takes longer waits for an ingester that is down or cut off.
pub(crate) const STALLED_AFTER: Millis = Millis::from_seconds(20);

/// Finishes handovers whenever there are any.
pub(crate) async fn run(shared: Arc<Shared>) {
    let mut is_stalled = false;
    loop {
        sleep(if is_stalled { STALLED_PERIOD } else { PERIOD }).await;
        if !shared.coverage.handovers().is_empty() {
            let asked_at = shared.now();
            let cluster = Arc::clone(&shared.cluster.borrow());
            let Peers { peers, n_asked, .. } = Peers::ask(&shared, &cluster).await;
            shared.coverage.open(shared.now(), |handovers| {
                handovers.finish(&peers, n_asked, asked_at)
            });
        }
        let pending = shared.coverage.handovers();
        let stalled = pending.at(shared.now() - STALLED_AFTER);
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
