//! A replica that hears late of the removal of a target goes on scraping it. All replicas get these rows, and the receiver gets what one Prometheus would have scraped.
use model::{Millis, Target};
use proto::v1::unassignment::Reason;

use super::{
    config,
    receiver::{Receiver, start_receiver},
};
use crate::harness::{Harness, seconds, target};

/// Returns `N` replicas that have scraped one target for some time.
async fn start<const N: usize>() -> ([Harness; N], Receiver, Target) {
    let mut target = target("a", "/metrics");
    target.settings.timeout = Millis::from_seconds(1);
    let replicas = Harness::replicas(&config("a", ""), vec![target.clone()]).await;
    let receiver = start_receiver(&replicas[0]).await;
    seconds(25).await;
    (replicas, receiver, target)
}

/// Waits until `replica` has another row, and returns how many it had before.
async fn next_row(replica: &Harness) -> usize {
    let n_before = replica.values("m").await.len();
    while replica.values("m").await.len() == n_before {
        seconds(1).await;
    }
    n_before
}

/// Asserts that all `replicas` have the same rows, and more than `n_rows`. The receiver must have those before the removal.
async fn assert_copied(replicas: &[Harness], receiver: &Receiver, n_rows: usize) {
    let first = replicas[0].values("m").await;
    assert!(first.len() > n_rows, "{first:?}");
    for replica in replicas {
        assert_eq!(replica.values("m").await, first);
    }
    assert!(receiver.of("m")[..2].iter().all(|one| !one.is_marker));
}

#[tokio::test(start_paused = true)]
async fn rows_that_one_replica_scrapes_after_the_removal_of_their_target_are_copied_before_its_end()
{
    // Below 5 s, both replicas scrape. Otherwise, one ships its rows.
    for (interval, n_late) in [(2, 1), (10, 3)] {
        for late in 0..2 {
            let mut target = target("a", "/metrics");
            target.settings.interval = Millis::from_seconds(interval);
            target.settings.timeout = Millis::from_seconds(1);
            let pair: [Harness; 2] =
                Harness::replicas(&config("a", ""), vec![target.clone()]).await;
            let receiver = start_receiver(&pair[0]).await;
            seconds(25).await;
            pair[1 - late].discoverer.unassign(&target, Reason::Removed);
            let n_before = pair[late].values("m").await.len();
            seconds((n_late * interval) as u64).await;
            pair[late].discoverer.unassign(&target, Reason::Removed);
            seconds(3 * interval as u64 + 8).await;
            assert_copied(&pair, &receiver, n_before + n_late as usize - 1).await;
            let mut received = receiver.of("m");
            assert!(received.pop().unwrap().is_marker && !received.iter().any(|one| one.is_marker));
            assert_eq!(receiver.log.lock().n_refusals, 0);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn rows_after_a_removal_are_copied_whichever_replica_restarts_meanwhile() {
    let downtime = 40;
    for (late, stopped) in [(0, 0), (0, 1), (1, 0), (1, 1)] {
        let (mut pair, receiver, target) = start::<2>().await;
        pair[1 - late].discoverer.unassign(&target, Reason::Removed);
        let removed_at = pair[0].now();
        let n_before = next_row(&pair[late]).await;
        seconds(5).await;
        pair[stopped].stop_ingester().await;
        seconds(downtime).await;
        pair[stopped].start_ingester();
        seconds(25).await;
        pair[late].discoverer.unassign(&target, Reason::Removed);
        seconds(120).await;
        assert_copied(&pair, &receiver, n_before + 1).await;
        let received = receiver.of("m");
        let seen = Vec::from_iter(received.iter().map(|one| (one.at, one.is_marker)));
        assert!(
            received.last().unwrap().is_marker,
            "late {late}, stopped {stopped} for {downtime} s: {seen:?}"
        );

        // The punctual replica's marker is refused if the late replica has sent a row of the same slot before it stopped.
        let first_slot = removed_at..removed_at + target.settings.interval;
        let refused = receiver.log.lock().out_of_order.clone();
        assert!(
            refused.iter().all(|at| first_slot.contains(at)),
            "removed at {removed_at}: {refused:?}"
        );
        assert_eq!(
            received.iter().filter(|one| one.at <= removed_at).count(),
            n_before
        );
    }
}

#[tokio::test(start_paused = true)]
async fn rows_after_a_removal_are_copied_if_the_target_returns_first() {
    for (late, is_stopped) in [(0, false), (1, false), (0, true), (1, true)] {
        let (mut pair, receiver, target) = start::<2>().await;
        pair[1 - late].discoverer.unassign(&target, Reason::Removed);
        let n_before = next_row(&pair[late]).await;
        seconds(2).await;
        if is_stopped {
            pair[late].stop_ingester().await;
        }
        let start = pair[0].now() + Millis::from_seconds(2);
        pair[1 - late].discoverer.assign_from(vec![target], start);
        seconds(30).await;
        if is_stopped {
            pair[late].start_ingester();
            seconds(45).await;
        }
        assert_copied(&pair, &receiver, n_before + 2).await;
        assert_eq!(receiver.log.lock().n_refusals, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn rows_after_a_removal_are_copied_if_a_third_replica_has_missed_it() {
    for (late, away) in [(0, 1), (1, 2), (2, 0)] {
        let (mut all, receiver, target) = start::<3>().await;
        all[away].stop_ingester().await;
        (all[3 - late - away].discoverer).unassign(&target, Reason::Removed);
        let n_before = next_row(&all[late]).await;
        all[late].stop_ingester().await;
        all[away].start_ingester();
        seconds(45).await;
        for index in [late, away] {
            all[index].discoverer.unassign(&target, Reason::Removed);
        }
        all[late].start_ingester();
        seconds(90).await;
        assert_copied(&all, &receiver, n_before + 2).await;
    }
}
