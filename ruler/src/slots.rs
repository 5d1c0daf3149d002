//! Waits for the scrapes that an evaluation should see.
use cluster::{Cluster, MemberChannels as _};
use futures::{StreamExt as _, future::ready, stream::FuturesUnordered};
use model::{Millis, NodeId, Timestamp};
use proto::v1::{self, scrapes_client::ScrapesClient};
use runtime::Channels;
use tokio::time::timeout;

/// The longest delay of an evaluation. It is also at most half of the interval.
const MAX_WAIT: Millis = Millis::from_seconds(5);

/// Returns how long the evaluation of a group with `interval` may still wait when it is `late` already.
///
/// An edit, a move or a takeover starts the evaluation again. If each waited in full, they would delay it beyond the next one.
pub(crate) fn remaining_wait(interval: Millis, late: Millis) -> Millis {
    let limit = MAX_WAIT.min(Millis::new(interval.as_millis() / 2));
    limit - late.clamp(Millis::ZERO, limit)
}

/// Waits until some replica of each shard has passed all slots up to `until`, at most for `limit`.
pub(crate) async fn wait_for(
    until: Timestamp,
    limit: Millis,
    cluster: &Cluster,
    channels: &Channels,
) {
    let has_lease = |node: &&NodeId| {
        cluster
            .away(**node)
            .is_none_or(|away| away.end() < Timestamp::MAX)
    };
    let ingesters = cluster.replicas.map().members().iter().filter(has_lease);
    let calls = ingesters.map(|node| async move {
        let channel = channels.to_member(cluster.member(*node)?).ok()?;
        let request = v1::WaitForSlotsRequest {
            until_millis: until.as_millis(),
        };
        ScrapesClient::new(channel)
            .wait_for_slots(request)
            .await
            .ok()
    });
    let passed = until_each_shard_answered(calls.collect(), cluster.replication_factor);
    // After the limit, the rules see the previous samples of slow targets.
    let _ = timeout(limit.to_std(), passed).await;
}

/// Waits until fewer ingesters than `n_copies` have not answered, or until all calls have ended.
async fn until_each_shard_answered<T>(
    calls: FuturesUnordered<impl Future<Output = Option<T>>>,
    n_copies: usize,
) {
    let n_needed = calls.len().saturating_sub(n_copies) + 1;
    calls.filter_map(ready).take(n_needed).count().await;
}

#[cfg(test)]
mod tests {
    use tokio::time::{Duration, Instant, sleep};

    use super::*;

    /// Returns the seconds of waiting for calls that answer after `delays`. A delay of 0 stands for a failure.
    async fn waited(delays: &[u64], n_copies: usize) -> u64 {
        let started = Instant::now();
        let call = async |delay: &u64| {
            sleep(Duration::from_secs(*delay)).await;
            (*delay > 0).then_some(())
        };
        until_each_shard_answered(delays.iter().map(call).collect(), n_copies).await;
        started.elapsed().as_secs()
    }

    #[test]
    fn the_wait_counts_from_the_time_of_the_evaluation() {
        let wait =
            |interval, late| remaining_wait(Millis::new(interval), Millis::new(late)).as_millis();
        assert_eq!(wait(30_000, 0), 5000);
        assert_eq!(wait(30_000, -3), 5000);
        assert_eq!(wait(2000, 800), 200);
        assert_eq!(wait(30_000, 20_000), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_ingester_is_awaited_only_if_no_other_has_its_shards() {
        assert_eq!(waited(&[1, 9, 2], 2).await, 2);
        assert_eq!(waited(&[1, 9, 2], 1).await, 9);
        assert_eq!(waited(&[1, 9, 0], 2).await, 9);
        assert_eq!(waited(&[1, 0, 0], 2).await, 1);
        assert_eq!(waited(&[3], 2).await, 3);
    }
}
