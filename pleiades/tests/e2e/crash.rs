//! All processes of a cluster are killed at once.
use std::fs;

use harness::{Series, equal, until};

use crate::support::{Pages, now, start_cluster};

const TARGETS: usize = 20;

#[tokio::test(flavor = "multi_thread")]
async fn synced_samples_survive_when_all_processes_are_killed() {
    let dir = tempfile::tempdir().unwrap();
    let pages = Pages::start().await;
    let config = pages.config(TARGETS, "1s");
    fs::write(dir.path().join("prometheus.yml"), config).unwrap();
    let cluster = start_cluster(dir.path(), &[]).await;
    let expr = "{job=\"pages\",__name__=~\"up|pages_total|level\"}[1h]";
    until("each target has two samples", async || {
        let twice = "count(count_over_time(pages_total[1h]) >= 2)";
        equal(cluster.api().value(twice).await?, TARGETS as f64)
    })
    .await;
    let started = now();
    let fresh = format!("count(timestamp(pages_total) >= {})", started + 3.0);
    until("samples are stored", async || {
        equal(cluster.api().value(&fresh).await?, TARGETS as f64)
    })
    .await;

    // The newest samples may not be synced yet. They are selected nevertheless, since the replicas of a late scrape may have
    // timestamps on both sides of the end of a range.
    let killed = now();
    let synced = |mut all: Vec<Series>| {
        all.sort_by_key(|series| series.labels.to_string());
        for series in &mut all {
            series.samples.retain(|(at, _)| *at <= killed - 2.5);
        }
        all
    };
    let before = synced(cluster.api().query(expr, Some(killed)).await.unwrap());
    assert_eq!(before.len(), 4 * TARGETS);
    assert!(
        before.iter().all(|series| series.samples.len() >= 2),
        "{before:?}"
    );
    cluster.kill().await.unwrap();

    let cluster = start_cluster(dir.path(), &[]).await;
    let after = until("query results are complete", async || {
        cluster.api().query(expr, Some(killed)).await
    })
    .await;
    assert_eq!(synced(after), before);
    let up = now();
    let fresh = format!("count(timestamp(pages_total) >= {up})");
    until("every target is scraped again", async || {
        equal(cluster.api().value(&fresh).await?, TARGETS as f64)
    })
    .await;
}
