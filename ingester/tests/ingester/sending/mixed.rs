//! A series keeps its order when pushes write it besides a target, and when it moves between groups that are running already.
use std::time::Duration;

use model::{Labels, Millis, Target};
use proto::{WriteKind, v1};

use super::{
    config,
    receiver::{Receiver, start_receiver},
};
use crate::harness::{Harness, seconds, target};

async fn start<const N: usize>(queue: &str, targets: Vec<Target>) -> ([Harness; N], Receiver) {
    let replicas = Harness::replicas(&config("a", queue), targets).await;
    let receiver = start_receiver(&replicas[0]).await;
    (replicas, receiver)
}

/// Pushes a sample of the series that [`target`] calls `name`, with an exemplar, to `replicas`.
async fn push(replicas: &[Harness], name: &str, age: Millis) {
    let labels = [
        ("__name__", name),
        ("job", "a"),
        ("instance", "exporter:9100"),
    ];
    let at = (replicas[0].now() - age).as_millis();
    let series = v1::PushedSeries {
        labels: Some((&Labels::from_pairs(labels)).into()),
        times_millis: vec![at],
        values: vec![1.0],
        exemplars: vec![v1::Exemplar {
            labels: Some((&Labels::from_pairs([("trace", &*at.to_string())])).into()),
            time_millis: at,
            ..Default::default()
        }],
        ..Default::default()
    };
    for harness in replicas {
        let request = v1::WriteRequest {
            series: vec![series.clone()],
            version: u64::MAX,
            ..v1::WriteRequest::of_kind(WriteKind::Accepted)
        };
        let answer = harness.client().write(request).await.unwrap();
        assert_eq!(answer.into_inner().n_refused, 0);
    }
}

/// Pushes the metrics `names` `n_times`, about every two seconds and never in a slot of a target.
async fn keep_pushing(replicas: &[Harness], names: &[&str], n_times: usize) {
    for _ in 0..n_times {
        tokio::time::sleep(Duration::from_millis(2000)).await;
        for name in names {
            push(replicas, name, Millis::new(7)).await;
        }
    }
}

/// Returns the longest delay among the samples of `name` but the first `n_skipped`.
fn longest_delay(receiver: &Receiver, name: &str, n_skipped: usize) -> Millis {
    let all = receiver.of(name);
    all[n_skipped..].iter().map(|one| one.delay).max().unwrap()
}

async fn a_target_and_pushes_write_a_series<const N: usize>() {
    let (replicas, receiver) = start::<N>("", vec![target("a", "/metrics")]).await;
    seconds(20).await;
    let n_scraped = receiver.of("m").len();
    keep_pushing(&replicas, &["m"], 30).await;
    let longest = longest_delay(&receiver, "m", n_scraped);
    assert!(longest <= Millis::from_seconds(6), "{longest:?}");

    receiver.log.lock().is_down = true;
    keep_pushing(&replicas, &["m"], 60).await;
    receiver.log.lock().is_down = false;
    // The pushed group ends, and returns in the middle of an outage.
    seconds(620).await;
    receiver.log.lock().is_down = true;
    seconds(30).await;
    keep_pushing(&replicas, &["m"], 20).await;
    receiver.log.lock().is_down = false;
    seconds(10).await;
    assert!(receiver.assert_complete(&replicas[0], "m").await > 190);
    let log = receiver.log.lock();
    assert_eq!((log.n_refusals, log.n_exemplars), (0, 110));
}

#[tokio::test(start_paused = true)]
async fn a_scraped_and_pushed_series_keeps_its_order_and_the_deadline() {
    a_target_and_pushes_write_a_series::<1>().await;
}

#[tokio::test(start_paused = true)]
async fn a_scraped_and_pushed_series_keeps_its_order_and_the_deadline_across_three_senders() {
    a_target_and_pushes_write_a_series::<3>().await;
}

/// The names with a colon are in pushed groups of their own, which several ingesters would send if they were in no bundle.
const RECORDED: [&str; 5] = ["m", "a:m", "b:m", "c:m", "d:m"];

#[tokio::test(start_paused = true)]
async fn pushed_groups_of_one_bundle_repeat_nothing_when_its_senders_stop_in_the_middle_of_a_round()
{
    let targets = vec![target("a", "/metrics")];
    let (mut replicas, receiver) = start::<3>("max_samples_per_send: 10", targets).await;
    let page = RECORDED.map(|name| format!("{name} 1\n")).concat();
    replicas[0].exporter.page("/metrics", page);
    receiver.log.lock().latency = Duration::from_millis(700);
    seconds(20).await;
    for stopped in 0..3 {
        keep_pushing(&replicas, &RECORDED, 5).await;
        // The holder waits for the receiver, while the positions of the other ingesters could pass the lookback.
        receiver.log.lock().is_down = true;
        keep_pushing(&replicas, &RECORDED, 42).await;
        replicas[stopped].stop_ingester().await;
        receiver.log.lock().is_down = false;
        seconds(25).await;
        replicas[stopped].start_ingester();
        seconds(25).await;
    }
    receiver.log.lock().latency = Duration::ZERO;
    seconds(10).await;
    for name in RECORDED {
        assert!(receiver.assert_complete(&replicas[0], name).await > 170);
    }
    let log = receiver.log.lock();
    assert_eq!((log.n_refusals, log.n_exemplars), (0, 5 * 141));
}

#[tokio::test(start_paused = true)]
async fn a_bundle_sends_old_pushes_once_and_keeps_its_deadline_beside_them() {
    let (pair, receiver) = start::<2>("", vec![target("a", "/metrics")]).await;
    receiver.log.lock().takes_any_order = true;
    seconds(20).await;
    let n_before = receiver.of("up").len();
    for _ in 0..30 {
        keep_pushing(&pair, &["m"], 1).await;
        for age in [100_003, 2_000_005, 7_000_009] {
            push(&pair, "m", Millis::new(age)).await;
        }
    }
    seconds(10).await;
    assert!(receiver.assert_complete(&pair[0], "m").await > 125);
    let longest = longest_delay(&receiver, "up", n_before);
    assert!(longest <= Millis::from_seconds(6), "{longest:?}");
}

#[tokio::test(start_paused = true)]
async fn the_first_push_of_a_scraped_series_keeps_its_order() {
    let names = Vec::from_iter((0..12).map(|number| format!("m:{number}")));
    let (replicas, receiver) = start::<3>("", vec![target("a", "/metrics")]).await;
    let page = String::from_iter(names.iter().map(|name| format!("{name} 1\n")));
    replicas[0].exporter.page("/metrics", page);
    seconds(20).await;
    // Each push comes 100 ms before a scrape. Unless the holder of the target hears of the push, the scraped sample is sent first.
    let scraped = receiver.of("up")[0].at;
    for name in &names {
        let since = (replicas[0].now() - scraped).as_millis() + 100;
        tokio::time::sleep(Duration::from_millis(10_000 - since as u64 % 10_000)).await;
        push(&replicas, name, Millis::ZERO).await;
    }
    seconds(10).await;
    for name in &names {
        assert!(receiver.assert_complete(&replicas[0], name).await > 12);
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_sample_of_a_series_that_a_running_target_gains_keeps_its_order() {
    let member = |number: usize| {
        let mut one = target("a", &format!("/{number}"));
        one.labels = Labels::from_pairs([("job", "a"), ("instance", &*number.to_string())]);
        one
    };
    let config = config("a", "")
        .replace("batch_send_deadline: 2s", "batch_send_deadline: 15s")
        .replace("job_name: a", "job_name: a, honor_labels: true");
    let replicas = Harness::replicas::<3>(&config, Vec::from_iter((0..8).map(member))).await;
    let receiver = start_receiver(&replicas[0]).await;
    for n_sharing in 0..=8 {
        for number in 0..8 {
            let instance = if number < n_sharing { 100 } else { number };
            let page = format!("m{{instance=\"{instance}\"}} 1\n");
            replicas[0].exporter.page(&format!("/{number}"), page);
        }
        seconds(37).await;
    }
    let stored = receiver.of("m").len();
    assert_eq!((stored > 200, receiver.log.lock().n_refusals), (true, 0));
}

/// Lets series move between a target and pushes, `n_minutes` into an outage, while both groups go on with other series.
async fn move_series_in_an_outage(replicas: &[Harness], receiver: &Receiver, n_minutes: usize) {
    let steps = [
        (false, "scraped", "pushed", 1),
        (true, "scraped", "pushed", n_minutes),
        (true, "m", "n", 2),
        (true, "n", "m", 2),
        (true, "scraped", "pushed", 2),
    ];
    for (is_down, scraped, pushed, n_minutes) in steps {
        receiver.log.lock().is_down = is_down;
        replicas[0]
            .exporter
            .page("/metrics", format!("{scraped} 1\n"));
        for _ in 0..n_minutes {
            seconds(60).await;
            push(replicas, pushed, Millis::new(7)).await;
        }
    }
}

async fn assert_moved_series_arrive(harness: &Harness, receiver: &Receiver) {
    receiver.log.lock().is_down = false;
    seconds(30).await;
    for name in ["m", "n"] {
        assert_eq!(receiver.assert_complete(harness, name).await, 14);
    }
    assert_eq!(receiver.log.lock().n_refusals, 0);
}

#[tokio::test(start_paused = true)]
async fn series_that_have_moved_late_in_a_long_backlog_keep_their_order() {
    let (one, receiver) = start::<1>("", vec![target("a", "/metrics")]).await;
    move_series_in_an_outage(&one, &receiver, 47).await;
    assert_moved_series_arrive(&one[0], &receiver).await;
}

#[tokio::test(start_paused = true)]
async fn series_that_have_moved_in_a_backlog_keep_their_order_after_a_restart() {
    let ([mut harness], receiver) = start("", vec![target("a", "/metrics")]).await;
    move_series_in_an_outage(std::slice::from_ref(&harness), &receiver, 1).await;
    harness.stop_ingester().await;
    harness.start_ingester();
    assert_moved_series_arrive(&harness, &receiver).await;
}
