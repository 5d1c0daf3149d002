//! Calls many other ingesters, a few at a time. After an outage all ask all, and must still answer in time.
use std::{collections::BTreeSet, time::Duration};

use futures::future::join_all;
use model::NodeId;
use tokio::{sync::Semaphore, time::timeout};

use super::Node;

/// The number of ingesters with a lease that are asked at once. The others are unlikely to answer, and hold up nobody.
const CONCURRENCY: usize = 4;
/// A call that takes longer lets the next one begin.
const MAX_TURN: Duration = Duration::from_secs(1);

impl Node {
    /// Runs the `calls` to other ingesters. Returns their results in another order, since each ingester begins with another peer.
    pub(crate) async fn ask_all<F: Future>(&self, mut calls: Vec<(NodeId, F)>) -> Vec<F::Output> {
        calls.sort_by_key(|(node, _)| node.0.wrapping_sub(self.id().0));
        let leased = BTreeSet::from_iter(self.replicas().healthy_members());
        let turns = Semaphore::new(CONCURRENCY);
        let mut waiting = Vec::new();
        for (node, call) in calls {
            waiting.push(in_turn(
                leased.contains(&node).then_some(&turns),
                Box::pin(call),
            ));
        }
        join_all(waiting).await
    }
}

async fn in_turn<F: Future + Unpin>(turns: Option<&Semaphore>, mut call: F) -> F::Output {
    if let Some(turns) = turns {
        let _turn = turns.acquire().await;
        if let Ok(result) = timeout(MAX_TURN, &mut call).await {
            return result;
        }
    }
    call.await
}
