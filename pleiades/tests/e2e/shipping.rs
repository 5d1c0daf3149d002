//! One ingester scrapes a target for all replicas, and rules wait for its rows.
use std::{fs, time::Duration};

use anyhow::{Context as _, bail};
use axum::{Router, routing::get};
use harness::{TIMEOUT, equal, until};
use tokio::{net::TcpListener, task::JoinSet};

use crate::support::{start_all, start_cluster};

const PAGE: &str =
    "# TYPE jobs counter\n# HELP jobs Finished jobs.\njobs_total 7 # {trace=\"abc\"} 1\n# EOF\n";

/// Serves [`PAGE`] after `delay`, until the task is dropped. Returns a configuration that scrapes it.
async fn serve(interval: &str, delay: Duration) -> (JoinSet<std::io::Result<()>>, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let page = async move || {
        tokio::time::sleep(delay).await;
        let headers = [
            ("content-type", "application/openmetrics-text"),
            ("connection", "close"),
        ];
        (headers, PAGE)
    };
    let mut server = JoinSet::new();
    server.spawn(axum::serve(listener, Router::new().route("/metrics", get(page))).into_future());
    let job = format!(
        "job_name: a, scrape_interval: {interval}, static_configs: [{{targets: ['{address}']}}]"
    );
    (server, format!("scrape_configs: [{{{job}}}]\n"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_receives_samples_metadata_and_exemplars_and_takes_over() {
    let dir = tempfile::tempdir().unwrap();
    let (server, config) = serve("5s", Duration::ZERO).await;
    fs::write(dir.path().join("prometheus.yml"), config).unwrap();
    let flags = [
        "--ingesters=2",
        "--ingester-arg=--enable-feature=exemplar-storage",
    ];
    let cluster = start_cluster(dir.path(), &flags).await;
    let scraper = until("an ingester receives rows", async || {
        for [replica, scraper] in [["ingester-0", "ingester-1"], ["ingester-1", "ingester-0"]] {
            if cluster
                .member(replica)
                .unwrap()
                .api()
                .metric("pleiades_ingester_received_rows_total")
                .await?
                >= 3
            {
                return cluster.is_repaired().await.map(|()| scraper);
            }
        }
        bail!("neither has three rows")
    })
    .await;

    // The replica can no longer get anything from the target itself.
    drop(server);
    cluster.local(&["kill", scraper]).await.unwrap();
    for (path, expected) in [
        ("query?query=last_over_time(jobs_total%5B5m%5D)", "\"7\"]"),
        ("metadata", "Finished jobs."),
        ("query_exemplars?query=jobs_total", "abc"),
        ("query?query=up", "\"0\"]"),
    ] {
        until(path, async || {
            let answer = cluster
                .api()
                .get(&format!("/api/v1/{path}"))
                .await?
                .to_string();
            answer.contains(expected).then_some(()).context(answer)
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_see_the_scrapes_that_began_before_their_time() {
    let dir = tempfile::tempdir().unwrap();
    // Each scrape lasts until its timeout, nine tenths of the interval.
    let (_server, jobs) = serve("700ms", TIMEOUT).await;
    let config = dir.path().join("prometheus.yml");
    fs::write(&config, jobs + "rule_files: [rules.yml]").unwrap();
    let rules = "groups: [{name: a, interval: 5s, rules: [{record: seen, expr: timestamp(up)}]}]";
    fs::write(dir.path().join("rules.yml"), rules).unwrap();
    let (_process, api) = start_all(&config, &dir.path().join("data"), &[]).await;
    until("the rule has two results", async || {
        equal(api.value("count_over_time(seen[5m]) >= bool 2").await?, 1.0)
    })
    .await;
    for (at, seen) in &api.query("seen[5m]", None).await.unwrap()[0].samples {
        let stored = api.query("timestamp(up)", Some(*at)).await.unwrap();
        assert_eq!(stored[0].samples[0].1, *seen);
    }
}
