//! Deleted samples do not come back with an ingester that was down.
use harness::{TIMEOUT, equal, until};
use http::Method;

use crate::support::{Pages, now, start_cluster};

const TARGETS: usize = 5;

#[tokio::test(flavor = "multi_thread")]
async fn an_ingester_that_was_down_during_a_deletion_brings_no_samples_back() {
    let dir = tempfile::tempdir().unwrap();
    let pages = Pages::start().await;
    let config = pages.config(TARGETS, "1s");
    std::fs::write(dir.path().join("prometheus.yml"), config).unwrap();
    let flags = [
        "--ingesters=2",
        "--replication-factor=2",
        "--querier-arg=--web.enable-admin-api",
    ];
    let cluster = start_cluster(dir.path(), &flags).await;
    let api = cluster.api();
    let fresh = async |time: f64| {
        let expr = format!("count(timestamp(up{{job=\"pages\"}}) >= {time})");
        equal(api.value(&expr).await?, TARGETS as f64)
    };
    let started = now();
    until("each sample has two copies", async || {
        fresh(started + 3.0).await?;
        cluster.is_repaired().await
    })
    .await;

    cluster.local(&["kill", "ingester-1"]).await.unwrap();
    let killed = now();
    until("the other ingester scrapes on", async || {
        fresh(killed + 2.0).await
    })
    .await;
    let delete = "/api/v1/admin/tsdb/delete_series?match[]=up%7Bjob=%22pages%22%7D";
    let before = now();
    let deleted = api.send(Method::POST, delete).await.unwrap();
    assert_eq!(deleted, (204, String::new()));
    // Without warnings, or else the query fails. Other series remain.
    let samples = async |metric: &str| {
        let expr = format!("{metric}{{job=\"pages\"}}[10m]");
        api.query(&expr, Some(before)).await
    };
    assert_eq!(samples("up").await.unwrap(), []);
    let others = samples("scrape_duration_seconds").await.unwrap();
    assert_eq!(others.len(), TARGETS);

    cluster.start_member("ingester-1", TIMEOUT).await.unwrap();
    assert_eq!(samples("up").await.unwrap(), []);
    let ready = now();
    until("both scrape again", async || {
        fresh(ready + 2.0).await?;
        cluster.is_repaired().await
    })
    .await;
    // Now only the one that was down answers.
    cluster.local(&["kill", "ingester-0"]).await.unwrap();
    assert_eq!(samples("up").await.unwrap(), []);
    let others = samples("scrape_duration_seconds").await.unwrap();
    assert_eq!(others.len(), TARGETS);
    for one in others {
        let (first, last) = (one.samples[0].0, one.samples[one.samples.len() - 1].0);
        assert!(first < killed && last > killed + 1.0, "{one:?}");
        assert_eq!(one.n_missing(1.0), 0, "{one:?}");
    }
}
