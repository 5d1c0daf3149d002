//! Ingesters import the samples that they missed, so that queries stay complete when others stop.
use std::{fs, path::Path, sync::Arc};

use harness::{TIMEOUT, equal, until};

use crate::support::{Pages, now, pleiades, start_cluster};

const TARGETS: usize = 10;

#[tokio::test(flavor = "multi_thread")]
async fn after_a_restart_an_ingester_has_all_samples_of_the_other_one() {
    let dir = tempfile::tempdir().unwrap();
    let pages = Pages::start().await;
    fs::write(
        dir.path().join("prometheus.yml"),
        pages.config(TARGETS, "1s"),
    )
    .unwrap();
    let cluster = start_cluster(dir.path(), &["--ingesters=2", "--replication-factor=2"]).await;
    let api = cluster.api();
    let fresh = async |time: f64| {
        let expr = format!("count(timestamp(up{{job=\"pages\"}}) >= {time})");
        equal(api.value(&expr).await?, TARGETS as f64)
    };
    let started = now();
    until("each sample has two copies", async || {
        fresh(started + 2.0).await?;
        cluster.is_repaired().await
    })
    .await;

    let begun = now();
    cluster.local(&["kill", "ingester-0"]).await.unwrap();
    until("the other ingester scrapes on", async || {
        fresh(begun + 8.0).await
    })
    .await;
    cluster.start_member("ingester-0", TIMEOUT).await.unwrap();
    let ready = now();
    until("both scrape again", async || {
        fresh(ready + 2.0).await?;
        cluster.is_repaired().await
    })
    .await;
    cluster.local(&["kill", "ingester-1"]).await.unwrap();

    // Without warnings, or else the query fails.
    let millis = ((ready - begun) * 1000.0) as u64;
    let expr = format!("up{{job=\"pages\"}}[{millis}ms]");
    let series = api.query(&expr, Some(ready)).await.unwrap();
    assert_eq!(series.len(), TARGETS);
    for one in series {
        assert_eq!(one.n_missing(1.0), 0, "{one:?}");
        let (first, last) = (one.samples[0].0, one.samples[one.samples.len() - 1].0);
        assert!(first < begun + 1.0 && last > ready - 1.0, "{one:?}");
    }
}

/// Flips a bit in the middle of the newest log of the ingester whose data is in `folder`.
fn damage_log(folder: &Path) {
    let files = fs::read_dir(folder)
        .unwrap()
        .map(|file| file.unwrap().path());
    let logs = files.filter(|file| file.extension().is_some_and(|ext| ext == "log"));
    let largest = logs
        .max_by_key(|log| fs::metadata(log).unwrap().len())
        .unwrap();
    let mut bytes = fs::read(&largest).unwrap();
    // The end of the file may be preallocated.
    let end = bytes.iter().rposition(|byte| *byte != 0).unwrap();
    bytes[end / 2] ^= 4;
    fs::write(largest, bytes).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ingester_with_a_damaged_log_imports_what_it_lost() {
    let dir = tempfile::tempdir().unwrap();
    let pages = Pages::start().await;
    let config = pages.config(TARGETS, "1s");
    fs::write(dir.path().join("prometheus.yml"), config).unwrap();
    let cluster = start_cluster(dir.path(), &["--ingesters=2", "--replication-factor=2"]).await;
    let api = cluster.api();
    let count = format!("count(timestamp(up{{job=\"pages\"}}) >= {})", now() + 20.0);
    until("there are samples in both logs", async || {
        equal(api.value(&count).await?, TARGETS as f64)?;
        cluster.is_repaired().await
    })
    .await;
    let before = now();
    cluster.local(&["kill", "ingester-0"]).await.unwrap();
    damage_log(&cluster.data("ingester-0"));
    cluster.start_member("ingester-0", TIMEOUT).await.unwrap();
    until("the restarted ingester has all samples", async || {
        cluster.is_repaired().await
    })
    .await;
    cluster.local(&["kill", "ingester-1"]).await.unwrap();
    // Without warnings, or else the query fails.
    let series = api
        .query("up{job=\"pages\"}[15s]", Some(before))
        .await
        .unwrap();
    assert_eq!(series.len(), TARGETS);
    assert!(
        series
            .iter()
            .all(|one| one.n_missing(1.0) == 0 && one.samples.len() >= 14),
        "{series:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn scrubbing_copies_samples_that_coverage_does_not_know_of() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("prometheus.yml"), "").unwrap();
    let flags = [
        "--discoverers=1",
        "--ingesters=2",
        "--ingester-arg=--storage.scrub-interval=1s",
    ];
    let cluster = start_cluster(dir.path(), &flags).await;
    cluster.local(&["kill", "ingester-0"]).await.unwrap();
    let started = now() as u64;
    // Scrubbing leaves out an hour until ten minutes after its end.
    let samples = (2..=7).rev().map(|hours| {
        let time = started - hours * 3600;
        format!("backfilled 1 {time}\n")
    });
    let file = dir.path().join("history.om");
    fs::write(&file, samples.collect::<String>() + "# EOF\n").unwrap();
    let data = cluster.data("ingester-0");
    let paths = [&file, &data].map(|path| path.to_str().unwrap());
    let command = ["tsdb", "create-blocks-from", "openmetrics"];
    let output = pleiades(&[&command[..], &paths].concat()).await;
    assert!(output.status.success(), "{output:?}");
    // Otherwise the ingester would push these samples itself.
    let store = Arc::new(kv::Db::open(&data, kv::Tuning::default()).unwrap());
    let db = tsdb::Tsdb::open(
        store,
        tsdb::Options::default(),
        model::Timestamp::from_millis((now() * 1e3) as i64),
    )
    .unwrap();
    db.record_history_copied().and_then(|()| db.sync()).unwrap();
    drop(db);
    cluster.start_member("ingester-0", TIMEOUT).await.unwrap();

    let other = cluster.member("ingester-1").unwrap().api();
    until("the other ingester has copied all samples", async || {
        let copied = other.metric("pleiades_ingester_imported_samples_total");
        equal(copied.await?, 6)?;
        cluster.is_repaired().await
    })
    .await;
    let mismatches = other.metric("pleiades_ingester_digest_mismatches_total");
    assert_ne!(mismatches.await.unwrap(), 0);
    cluster.local(&["kill", "ingester-0"]).await.unwrap();
    let api = cluster.api();
    let n_samples = api
        .find_value("count_over_time(backfilled[8h])", now())
        .await;
    assert_eq!(n_samples.unwrap(), Some(6.0));
}
