//! Calls many other ingesters, a few at a time. After an outage all ask all, and must still answer in time.
use std::{collections::BTreeSet, time::Duration};

use futures::future::join_all;
use model::NodeId;
use parking_lot::Mutex;
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout},
};

use super::{Node, Pace};

/// The number of ingesters that are asked at once.
const CONCURRENCY: usize = 4;
/// A call that takes longer lets the next one begin.
const MAX_TURN: Duration = Duration::from_secs(1);
/// The same for an ingester without a lease, which is unlikely to answer.
const MAX_TURN_WITHOUT_LEASE: Duration = Duration::from_millis(50);

impl Node {
    /// Runs the `calls` to other ingesters. Returns their results in another order, since each ingester begins with another peer.
    pub(crate) async fn ask_all<F: Future>(
        &self,
        pace: Pace<'_>,
        mut calls: Vec<(NodeId, F)>,
    ) -> Vec<F::Output> {
        calls.sort_by_key(|(node, _)| node.0.wrapping_sub(self.id().0));
        let leased = BTreeSet::from_iter(self.replicas().healthy_members());
        let turns = Turns::new(pace);
        let mut waiting = Vec::new();
        for (node, call) in calls {
            waiting.push(turns.run(leased.contains(&node), Box::pin(call)));
        }
        join_all(waiting).await
    }
}

/// Decides when each call of a round begins.
struct Turns<'l> {
    /// Has one permit, which a call holds while it waits to begin. So the calls pause one after the other.
    next: Semaphore,
    running: Semaphore,
    pace: Mutex<Pace<'l>>,
}

impl<'l> Turns<'l> {
    fn new(pace: Pace<'l>) -> Self {
        Self {
            next: Semaphore::new(1),
            running: Semaphore::new(CONCURRENCY),
            pace: Mutex::new(pace),
        }
    }

    async fn run<F: Future + Unpin>(&self, has_lease: bool, mut call: F) -> F::Output {
        let next = self.next.acquire().await;
        let turn = self.running.acquire().await;
        let pace = *self.pace.lock();
        pace.pause().await;
        drop(next);

        let began = Instant::now();
        let limit = if has_lease {
            MAX_TURN
        } else {
            MAX_TURN_WITHOUT_LEASE
        };
        let in_turn = timeout(limit, &mut call).await;
        drop(turn);

        let result = match in_turn {
            Ok(result) => result,
            Err(_) => call.await,
        };
        self.pace.lock().record(began.elapsed());
        result
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;
    use crate::node::Latency;

    /// Returns the milliseconds at which 100 calls begin, given whether each peer has a lease and how long it takes.
    async fn beginnings(peer: impl Fn(usize) -> (bool, u64)) -> Vec<u128> {
        let latency = Latency::default();
        let (turns, start) = (Turns::new(Pace::new(&latency, &|| false)), Instant::now());
        let call = |(has_lease, millis)| {
            let call = async move {
                let began = start.elapsed().as_millis();
                sleep(Duration::from_millis(millis)).await;
                began
            };
            turns.run(has_lease, Box::pin(call))
        };
        join_all((0..100).map(peer).map(call)).await
    }

    #[tokio::test(start_paused = true)]
    async fn prompt_peers_are_asked_without_pauses() {
        assert_eq!(beginnings(|_| (true, 2)).await[99], 48);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_network_causes_no_pauses_but_the_same_delay_on_a_fast_one_does() {
        assert_eq!(beginnings(|_| (true, 30)).await[99], 24 * 30);
        let began = beginnings(|peer| (true, if peer == 0 { 1 } else { 30 })).await;
        assert_eq!(began[99] - began[98], 8 * (30 - 1 - 10));
    }

    #[tokio::test(start_paused = true)]
    async fn a_delay_of_all_peers_spaces_the_calls() {
        for has_lease in [true, false] {
            let began = beginnings(|_| (has_lease, 200)).await;
            assert_eq!(began[..CONCURRENCY], [0; CONCURRENCY]);
            assert_eq!(began[99] - began[89], 2500);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn slow_peers_and_a_dead_zone_hardly_delay_the_others() {
        let slow = |peer| (true, if peer < 3 { 900 } else { 2 });
        assert!(beginnings(slow).await[99] < 200);
        let dead_zone = |peer| {
            if peer % 3 == 0 {
                (false, 2000)
            } else {
                (true, 2)
            }
        };
        assert!(beginnings(dead_zone).await[99] < 500);
    }
}
