//! A cluster loses its discoverers, and gives up an ingester.
use std::{fs, path::Path, time::Duration};

use crate::support::{Cluster, Pages, equal, now, turn, until};

const SOON: Duration = Duration::from_secs(60);

async fn scrapes(cluster: &Cluster, n_targets: usize) {
    let expr = format!("count(timestamp(up{{job=\"pages\"}}) >= {})", now());
    until("all targets are scraped", SOON, async || {
        equal(cluster.api().value(&expr).await?, n_targets as f64)
    })
    .await;
}

async fn up(dir: &Path, pages: &Pages, args: &[&str]) -> Cluster {
    fs::write(dir.join("prometheus.yml"), pages.config(4, "1s")).unwrap();
    let cluster = Cluster::up(dir, args).await;
    scrapes(&cluster, 4).await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_discoverers_are_restored_and_a_dead_ingester_can_be_given_up() {
    let _turn = turn().await;
    let (dir, pages) = (tempfile::tempdir().unwrap(), Pages::start().await);
    let cluster = up(
        dir.path(),
        &pages,
        &["--discoverers=1", "--ingesters=3", "--replication-factor=2"],
    )
    .await;
    let before = now();
    until("each sample has two copies", SOON, async || {
        cluster.is_repaired().await
    })
    .await;

    cluster.local(&["kill", "discoverer-0"]).await.unwrap();
    fs::remove_dir_all(cluster.data("discoverer-0")).unwrap();
    fs::write(dir.path().join("prometheus.yml"), pages.config(6, "1s")).unwrap();
    cluster.local(&["start", "discoverer-0"]).await.unwrap();
    scrapes(&cluster, 6).await;
    until(
        "the time without discoverers is repaired",
        SOON,
        async || cluster.is_repaired().await,
    )
    .await;

    let give_up = ["scale", "--give-up=ingester-2"];
    assert!(
        cluster
            .local(&give_up)
            .await
            .unwrap_err()
            .contains("has a lease")
    );
    cluster.local(&["stop", "ingester-2"]).await.unwrap();
    until("the ingester is given up", SOON, async || {
        cluster.local(&give_up).await
    })
    .await;
    scrapes(&cluster, 6).await;
    let earlier = cluster.api().query("up{job=\"pages\"}", Some(before)).await;
    assert_eq!(earlier.unwrap().len(), 4);
}
