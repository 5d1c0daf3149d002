//! Ingesters are added to a cluster under load, and removed again.
use std::{fs, time::Duration};

use harness::{Api, Series, TIMEOUT, equal, until};
use tokio::time::timeout;

use crate::support::{Pages, now, start_cluster};

/// Few enough for ten unoptimized processes on one core. `make chaos` scales under real load.
const TARGETS: usize = 300;
/// The scrape interval in seconds.
const INTERVAL: f64 = 5.0;
/// How many seconds after its slot a replica may take over a scrape.
const MAX_DELAY: f64 = 4.5;

#[tokio::test(flavor = "multi_thread")]
async fn scaling_from_three_to_five_ingesters_and_back_loses_no_sample() {
    let dir = tempfile::tempdir().unwrap();
    let pages = Pages::start().await;
    let config = pages.config(TARGETS, "5s");
    fs::write(dir.path().join("prometheus.yml"), config).unwrap();
    let cluster = start_cluster(dir.path(), &[]).await;
    let api = cluster.api();
    let fresh = async |time: f64| {
        let expr = format!("count(timestamp(up{{job=\"pages\"}}) >= {time})");
        equal(api.value(&expr).await?, TARGETS as f64)
    };
    let ready = now();
    until("every target is scraped", async || fresh(ready).await).await;
    let started = now();
    let before = cluster.ring(&["--shards"]).await.unwrap();

    let message = cluster.local(&["scale", "--ingesters", "5"]).await.unwrap();
    assert_eq!(message, "scaled to 5 ingesters");
    let state = cluster.api().data("/api/v1/status/cluster").await.unwrap();
    let epochs = state["epochs"].as_array().unwrap();
    let mut joined = (epochs.iter()).flat_map(|epoch| epoch["joined"].as_array().unwrap());
    assert!(joined.any(|id| id == "ingester-4"), "{state}");
    let after = cluster.ring(&["--shards"]).await.unwrap();
    assert!(after.epoch > before.epoch);
    assert_eq!(after.ingesters(), ["active"; 5]);
    assert_eq!(cluster.n_copies().await.unwrap(), 2 * TARGETS as u64);

    assert_eq!(before.shards.len(), 65_536);
    assert_eq!(after.shards.len(), 65_536);
    for shard in &after.shards {
        assert!(shard.len() == 2 && shard[0] != shard[1], "{shard:?}");
    }
    let pairs = before
        .shards
        .iter()
        .flatten()
        .zip(after.shards.iter().flatten());
    let moved = pairs.filter(|(before, after)| before != after).count();
    let moved = moved as f64 / (2.0 * 65_536.0);
    assert!(
        (0.35..=0.45).contains(&moved),
        "{moved} of all replicas moved"
    );
    let settled = now();
    until("scrapes continue", async || fresh(settled).await).await;
    check_samples(&api, started, settled).await;

    let error = cluster.local(&["scale", "--ingesters", "1"]).await;
    let error = error.unwrap_err().to_string();
    assert!(error.contains("the replication factor is 2"), "{error}");
    assert_eq!(cluster.ring(&[]).await.unwrap().ingesters(), ["active"; 5]);

    let scaling = cluster.local(&["scale", "--ingesters", "3"]);
    let queries = async {
        loop {
            // A warning is allowed, but no gap without one.
            if let Ok(series) = samples(&api, started, settled).await {
                check_series(&series, started, settled);
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    let output = tokio::select! {
        output = scaling => output.unwrap(),
        () = queries => unreachable!("queries never end"),
    };
    assert!(
        output.contains("ingester-4 hands over its targets"),
        "{output}"
    );
    assert!(output.ends_with("scaled to 3 ingesters"), "{output}");
    assert_eq!(cluster.ring(&[]).await.unwrap().ingesters(), ["active"; 3]);
    assert_eq!(cluster.n_copies().await.unwrap(), 2 * TARGETS as u64);
    let settled = now();
    until("scrapes continue", async || fresh(settled).await).await;
    check_samples(&api, started, settled).await;

    until("everything is stored twice", async || {
        cluster.is_repaired().await
    })
    .await;
    cluster.local(&["kill", "ingester-0"]).await.unwrap();
    check_samples(&api, started, settled).await;

    cluster.start_member("ingester-0", TIMEOUT).await.unwrap();
    let message = cluster.local(&["scale", "--replication-factor=3"]).await;
    assert_eq!(message.unwrap(), "the replication factor is 3");
    until("everything is scraped three times", async || {
        equal(cluster.n_copies().await?, 3 * TARGETS as u64)
    })
    .await;
}

/// The ends are due 37 to 67 s after the removal, which is longer than the rest of a scale-in takes.
#[tokio::test(flavor = "multi_thread")]
async fn targets_that_were_removed_just_before_a_scale_in_end_on_the_remaining_ingesters() {
    let dir = tempfile::tempdir().unwrap();
    let config = dir.path().join("prometheus.yml");
    let pages = Pages::start().await;
    fs::write(&config, pages.config(60, "30s")).unwrap();
    let cluster = start_cluster(dir.path(), &["--discoverers=1", "--ingesters=4"]).await;
    let api = cluster.api();
    let shown = async || api.value("count(up{job=\"pages\"}) or vector(0)").await;
    until("every target is scraped", async || {
        equal(shown().await?, 60.0)
    })
    .await;

    fs::write(&config, "").unwrap();
    until("the targets are removed", async || {
        equal(cluster.n_copies().await?, 0)
    })
    .await;
    cluster.local(&["scale", "--ingesters", "2"]).await.unwrap();

    // Without their ends, the series would stay for the lookback of 5 minutes.
    cluster.local(&["kill", "ingester-0"]).await.unwrap();
    until("all series have ended", async || equal(shown().await?, 0.0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_scale_does_not_hold_up_the_start_that_it_waited_for() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("prometheus.yml"), "").unwrap();
    let cluster = start_cluster(dir.path(), &[]).await;
    cluster.local(&["stop", "ingester-0"]).await.unwrap();
    let scaling = cluster.local(&["scale", "--ingesters", "4"]);
    assert!(timeout(Duration::from_secs(3), scaling).await.is_err());

    // The scale would wait for two minutes.
    let starting = cluster.local(&["start", "ingester-0"]);
    let started = timeout(Duration::from_secs(90), starting).await;
    started.unwrap().unwrap();
    let message = cluster.local(&["scale", "--ingesters", "4"]).await.unwrap();
    assert!(message.ends_with("scaled to 4 ingesters"), "{message}");
}

/// Returns the samples of all targets between two times. Fails if the result has a warning.
async fn samples(api: &Api, from: f64, to: f64) -> anyhow::Result<Vec<Series>> {
    let millis = ((to - from) * 1000.0) as u64;
    let expr = format!("up{{job=\"pages\"}}[{millis}ms]");
    api.query(&expr, Some(to)).await
}

/// Checks that all targets have all samples between two times.
async fn check_samples(api: &Api, from: f64, to: f64) {
    check_series(&samples(api, from, to).await.unwrap(), from, to);
}

fn check_series(series: &[Series], from: f64, to: f64) {
    assert_eq!(series.len(), TARGETS);
    for one in series {
        let (first, last) = (one.samples[0].0, one.samples[one.samples.len() - 1].0);
        let is_whole = first <= from + INTERVAL + MAX_DELAY && last >= to - INTERVAL - MAX_DELAY;
        // A missing slot shifts all later samples by a whole interval.
        let offsets = one
            .samples
            .iter()
            .zip(0..)
            .map(|((at, _), i)| at - f64::from(i) * INTERVAL);
        let spread = offsets.clone().fold(first, f64::max) - offsets.fold(first, f64::min);
        assert!(is_whole && spread <= MAX_DELAY, "{from}..{to}: {one:?}");
    }
}
