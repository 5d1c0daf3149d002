//! Targets that write the same series are a bundle. Their samples leave in the order of their times, whoever holds them.
use std::time::Duration;

use model::{Matcher, Millis, Target};
use proto::v1::unassignment::Reason;

use super::{
    config,
    receiver::{Receiver, start_receiver},
    serve, start,
};
use crate::harness::{Harness, seconds, target};

/// Returns `N` replicas of `n_targets` with the same labels and the same page.
async fn start_bundle<const N: usize>(
    n_targets: usize,
    queue: &str,
) -> ([Harness; N], Receiver, Vec<Target>) {
    let member = |number: usize| {
        let mut target = target("a", "/metrics");
        target.settings.params = vec![("member".to_owned(), vec![number.to_string()])];
        target
    };
    let targets = Vec::from_iter((0..n_targets).map(member));
    let replicas = Harness::replicas(&config("a", queue), targets.clone()).await;
    let receiver = start_receiver(&replicas[0]).await;
    (replicas, receiver, targets)
}

/// Removes `targets`, and waits until their ends have left.
async fn remove(replicas: &[Harness], targets: &[Target]) {
    for harness in replicas {
        for one in targets {
            harness.discoverer.unassign(one, Reason::Removed);
        }
    }
    seconds(40).await;
}

async fn many_targets_share_a_series<const N: usize>() {
    let (replicas, receiver, targets) = start_bundle::<N>(40, "").await;
    // One request for each row would take longer than the interval.
    receiver.log.lock().latency = Duration::from_millis(400);
    seconds(60).await;
    let slowest = receiver.of("m").iter().skip(40).map(|one| one.delay).max();
    assert!(slowest.unwrap() < Millis::from_seconds(6), "{slowest:?}");

    receiver.log.lock().is_down = true;
    seconds(120).await;
    receiver.log.lock().is_down = false;
    seconds(10).await;
    let newest = receiver.of("m").last().unwrap().at;
    assert!(replicas[0].now() - newest < Millis::from_seconds(6));

    remove(&replicas, &targets[1..]).await;
    assert!(receiver.of("m").iter().all(|one| !one.is_marker));
    remove(&replicas, &targets[..1]).await;
    assert!(receiver.assert_complete(&replicas[0], "m").await > 700);
    assert!(receiver.of("m").last().unwrap().is_marker);
    assert_eq!(receiver.log.lock().n_refusals, 0);
}

#[tokio::test(start_paused = true)]
async fn forty_targets_with_one_series_keep_its_order_and_the_deadline() {
    many_targets_share_a_series::<1>().await;
}

#[tokio::test(start_paused = true)]
async fn forty_targets_with_one_series_keep_its_order_and_the_deadline_across_three_senders() {
    many_targets_share_a_series::<3>().await;
}

#[tokio::test(start_paused = true)]
async fn a_bundle_repeats_nothing_when_its_senders_stop_in_the_middle_of_a_round() {
    let queue = "max_samples_per_send: 20";
    let (mut replicas, receiver, targets) = start_bundle::<3>(12, queue).await;
    serve(
        &replicas[0],
        "application/openmetrics-text; version=1.0.0",
        |now| format!("m_total 1 # {{trace=\"{now}\"}} 1\n# EOF\n"),
    );
    receiver.log.lock().latency = Duration::from_millis(700);
    for harness in &mut replicas {
        seconds(25).await;
        receiver.log.lock().is_down = true;
        seconds(25).await;
        receiver.log.lock().is_down = false;
        seconds(3).await;
        harness.stop_ingester().await;
        seconds(30).await;
        harness.start_ingester();
    }
    seconds(30).await;
    remove(&replicas, &targets[1..]).await;
    remove(&replicas, &targets[..1]).await;
    assert!(receiver.assert_complete(&replicas[0], "m_total").await > 300);
    let log = receiver.log.lock();
    assert!(
        log.n_refusals == 0 && log.n_exemplars > 250,
        "{}",
        log.n_exemplars
    );
}

#[tokio::test(start_paused = true)]
async fn a_bundle_keeps_its_order_beside_members_that_fail_or_hang() {
    let (pair, receiver, mut targets) = start_bundle::<2>(6, "").await;
    pair[0].exporter.hang("/hangs");
    let broken = ["/hangs", "/missing"].map(|path| target("a", path));
    for harness in &pair {
        harness.discoverer.assign(broken.to_vec());
    }
    // The first row of the hanging target comes after later ones of `up`.
    receiver.log.lock().takes_any_order = true;
    seconds(25).await;
    receiver.log.lock().takes_any_order = false;
    seconds(60).await;
    targets.extend(broken);
    remove(&pair, &targets).await;
    assert!(receiver.assert_complete(&pair[0], "up").await > 60);
    assert_eq!(receiver.log.lock().n_refusals, 0);
}

#[tokio::test(start_paused = true)]
async fn a_bundle_loses_nothing_when_any_sender_is_killed() {
    let (mut replicas, receiver, targets) = start_bundle::<2>(12, "").await;
    receiver.log.lock().ignores_repeats = true;
    let mut kills = Vec::new();
    for harness in &mut replicas {
        seconds(45).await;
        kills.push(harness.now());
        harness.kill_ingester().await;
        seconds(45).await;
        harness.start_ingester();
    }
    seconds(45).await;
    remove(&replicas, &targets).await;
    let stored = replicas[0].select(&[Matcher::equal("__name__", "m")]).await;
    let rows = stored.iter().flat_map(|slice| {
        let present = slice.series[0].rows.iter();
        present.map(|row| slice.rows[row as usize])
    });
    let (rows, received) = (Vec::from_iter(rows), receiver.of("m"));
    assert!(rows.len() > 200);
    for row in rows {
        // Both replicas scrape the slot of a crash, and the receiver gets the row of the one that lives.
        let is_twice =
            (kills.iter()).any(|at| (*at - Millis::from_seconds(1)..=*at).contains(&row.slot));
        let times = row.at..=row.at + Millis::from_seconds(is_twice.into());
        assert!(
            received.iter().any(|one| times.contains(&one.at)),
            "{row:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_bundle_sends_every_timestamp_of_its_pages_once_also_from_a_long_backlog() {
    let (replicas, receiver, targets) = start_bundle::<2>(4, "").await;
    // The pages overlap in time, so each has samples that were accepted out of order.
    receiver.log.lock().takes_any_order = true;
    serve(&replicas[0], "text/plain; version=0.0.4", |now| {
        let lines = [96, 93, 90].map(|age| format!("m 1 {}\n", now - age * 1000));
        lines.concat()
    });
    for (is_down, duration) in [(false, 60), (true, 1000), (false, 30)] {
        receiver.log.lock().is_down = is_down;
        seconds(duration).await;
    }
    remove(&replicas, &targets).await;
    assert!(receiver.assert_complete(&replicas[0], "m").await > 1200);
}

#[tokio::test(start_paused = true)]
async fn a_series_stays_in_order_and_alive_while_targets_share_it_and_pass_it_on() {
    let targets = ["/0", "/1", "/2", "/3"].map(|path| target("a", path));
    let (mut harness, receiver) = start("", vec![targets[0].clone()]).await;
    for one in &targets {
        harness.exporter.page(&one.settings.metrics_path, "m 1\n");
    }
    for (step, pair) in targets.windows(2).enumerate() {
        receiver.log.lock().is_down = step > 0;
        harness.discoverer.assign(vec![pair[1].clone()]);
        seconds(60).await;
        harness.discoverer.unassign(&pair[0], Reason::Removed);
        seconds(60).await;
    }
    harness.stop_ingester().await;
    harness.start_ingester();
    receiver.log.lock().is_down = false;
    seconds(30).await;
    assert!(receiver.assert_complete(&harness, "m").await > 50);
    assert!(receiver.of("m").iter().all(|one| !one.is_marker));

    harness.discoverer.unassign(&targets[3], Reason::Removed);
    seconds(40).await;
    assert!(receiver.of("m").last().unwrap().is_marker);
    assert_eq!(receiver.log.lock().n_refusals, 0);
}

#[tokio::test(start_paused = true)]
async fn a_target_does_not_end_a_series_again_that_its_successor_has_ended() {
    let (old, new) = (target("a", "/old"), target("a", "/metrics"));
    let (mut harness, receiver) = start("", vec![old.clone()]).await;
    for path in ["/old", "/metrics"] {
        harness.exporter.page(path, "m 1\nbrief 1\n");
    }
    seconds(30).await;
    receiver.log.lock().is_down = true;
    harness.discoverer.unassign(&old, Reason::Removed);
    harness.discoverer.assign(vec![new]);
    seconds(11).await;
    harness.exporter.page("/metrics", "m 1\n");
    seconds(200).await;
    harness.stop_ingester().await;
    harness.start_ingester();
    receiver.log.lock().is_down = false;
    seconds(10).await;
    assert!(receiver.assert_complete(&harness, "brief").await > 3);
    let n_markers = receiver
        .of("brief")
        .iter()
        .filter(|one| one.is_marker)
        .count();
    assert_eq!((n_markers, receiver.log.lock().n_refusals), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn of_two_samples_with_one_series_and_time_one_leaves_and_the_other_is_counted() {
    let ([harness], receiver, _) = start_bundle::<1>(2, "").await;
    serve(&harness, "text/plain; version=0.0.4", |now| {
        format!("twice 1 {}\n", now - now % 10_000)
    });
    for (is_down, duration) in [(true, 100), (false, 10)] {
        receiver.log.lock().is_down = is_down;
        seconds(duration).await;
    }
    assert!(receiver.of("twice").len() >= 9);
    let page = harness.page("/metrics").await;
    let line = page
        .lines()
        .find(|line| line.contains("reason=\"duplicate\""));
    let n_counted: usize = line.unwrap().rsplit(' ').next().unwrap().parse().unwrap();
    assert!((7..=11).contains(&n_counted), "{line:?}");
}
