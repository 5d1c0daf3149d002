//! A real Prometheus sends its samples by remote write. Both servers then return the same results, even after a crash.
//!
//! The test is skipped if `prometheus` is not installed. The tests of the querier cover the receiver as well.
use std::{fs, path::Path};

use anyhow::Context as _;
use harness::{Api, Process, equal, until};

use crate::support::{Pages, prometheus, start_all};

/// Starts a receiver with its data in `dir` that scrapes nothing.
async fn receiver(dir: &Path) -> (Process, Api) {
    let config = dir.join("pleiades.yml");
    let rules = "groups:\n- name: g\n  interval: 1s\n  rules:\n  - record: native:sum\n    expr: sum(native)\n";
    fs::write(dir.join("rules.yml"), rules).unwrap();
    fs::write(&config, "rule_files: [rules.yml]\n").unwrap();
    let data = dir.join("received");
    start_all(&config, &data, &["--web.enable-remote-write-receiver"]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn samples_from_remote_write_give_the_same_results_as_in_prometheus() {
    let dir = tempfile::tempdir().unwrap();
    let pages = Pages::start().await;
    let (process, received) = receiver(dir.path()).await;
    let config = format!(
        "{}- job_name: native\n  metrics_path: /native\n  static_configs:\n  - targets: [\"{}\"]\n\
         remote_write:\n- url: {}/api/v1/write\n  send_native_histograms: true\n  \
         queue_config: {{batch_send_deadline: 100ms}}\n",
        pages.config(3, "500ms"),
        pages.address(),
        received.url()
    );
    let (_sender, sent) = prometheus(&dir.path().join("sender"), &config).await;
    // Wait until three targets have ten samples each.
    let newest = "min(timestamp(up{job=\"pages\"})) and on () \
                  (count(count_over_time(up{job=\"pages\"}[1h]) >= 10) == 3)";
    let newest = until("samples have been received", async || {
        received.value(newest).await
    })
    .await;
    // Samples are sent in order, so that earlier ones are complete.
    let time = newest - 2.0;
    let queries = [
        "{job=\"pages\"}[1m]",
        "sum_over_time(pages_total[1m])",
        "timestamp(up{job=\"pages\"})",
        "sum by (of) (level)",
        "count({__name__!~\"|native:sum\"})",
        "native",
        "native[1m]",
        "histogram_sum(native)",
    ];
    let compare = async |received: &Api| {
        for query in queries {
            let wanted = sent.query(query, Some(time)).await?;
            let have = received.query(query, Some(time)).await?;
            assert!(!wanted.is_empty(), "{query}");
            equal(have, wanted).context(query)?;
        }
        anyhow::Ok(())
    };
    compare(&received).await.unwrap();
    until("a histogram is recorded", async || {
        let count = received.value("histogram_count(native:sum)").await?;
        // The histogram of each page has 4 * n + 3 observations.
        equal(count % 4.0, 3.0)
    })
    .await;

    process.kill().await.unwrap();
    let (process, received) = receiver(dir.path()).await;
    until("no sample is lost", async || compare(&received).await).await;
    process.stop().await.unwrap();
}
