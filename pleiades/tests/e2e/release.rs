//! What a release has stored has the same content in this build.
//!
//! `testdata/release/README.md` describes the fixtures.
mod queue;

use std::{collections::BTreeMap, fs};

use futures::future::OptionFuture;
use harness::{Cluster, equal, until};
use serde::Deserialize;
use serde_json::Value;

use self::queue::{Queue, Receiver};
use crate::support::{assert_samples, pleiades_at, start_all, turn, unpack};

/// The file `expected.json` of a cluster.
#[derive(Deserialize)]
struct Expected {
    /// The flags of `pleiades local up`.
    flags: Vec<String>,
    /// The time at which the cluster was killed, in seconds.
    stopped: i64,
    answers: Vec<Answer>,
    /// The sorted lines of `pleiades tsdb dump` for each ingester.
    samples: BTreeMap<String, Vec<String>>,
    queue: Option<Queue>,
}

/// A field of the response of a member.
#[derive(Deserialize)]
struct Answer {
    member: String,
    path: String,
    key: String,
    value: Value,
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_of_a_release_continues_with_the_same_answers() {
    let _turn = turn().await;
    for release in testdata::releases_with("cluster.tar.xz") {
        let archive = release.join("cluster.tar.xz");
        let (dir, copy) = (unpack(&archive).await, unpack(&archive).await);
        let expected = fs::read(dir.path().join("expected.json")).unwrap();
        let expected: Expected = serde_json::from_slice(&expected).unwrap();
        for (ingester, samples) in &expected.samples {
            assert_samples(&copy.path().join("data").join(ingester), samples).await;
        }

        let receiver = OptionFuture::from(expected.queue.as_ref().map(Receiver::of)).await;
        // Retention and the restoring of alerts depend on the time since the stop, so the cluster starts right after it.
        let command = pleiades_at(expected.stopped, dir.path()).await;
        let flags: Vec<_> = expected.flags.iter().map(String::as_str).collect();
        let cluster = Cluster::start(command, dir.path(), &flags).await.unwrap();
        for answer in &expected.answers {
            let api = cluster.member(&answer.member).unwrap().api();
            until(&answer.path, async || {
                let found = api.get(&answer.path).await?;
                equal(&found["warnings"], &Value::Null)?;
                equal(&found[&answer.key], &answer.value)
            })
            .await;
        }
        let api = cluster.api();
        let continues = format!(
            "changes(ALERTS_FOR_STATE[1h]) and on () timestamp(ALERTS{{alertstate=\"pending\"}}) > {}",
            expected.stopped
        );
        let n_changes = until("the alert is evaluated", async || {
            api.value(&continues).await
        })
        .await;
        assert_eq!(n_changes, 0.0, "the pending alert has another start");
        if let Some(receiver) = receiver {
            receiver.assert_gets_backlog(&api, expected.stopped).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_data_directory_of_an_earlier_release_has_the_same_content() {
    let _turn = turn().await;
    let dir = unpack(&testdata::own("release/4b9882d/data.tar.gz")).await;
    let data = dir.path().join("data");
    let expected = fs::read_to_string(dir.path().join("samples.txt")).unwrap();
    assert_samples(&data, &expected.lines().collect::<Vec<_>>()).await;

    let config = dir.path().join("prometheus.yml");
    fs::write(&config, "").unwrap();
    // The saved targets are scraped until the new configuration applies. Retention begins at these newest samples.
    let flags = [
        "--storage.tsdb.retention.time=200y",
        "--enable-feature=exemplar-storage",
    ];
    let (process, api) = start_all(&config, &data, &flags).await;
    let answers = fs::read_to_string(testdata::own("release/4b9882d/answers.txt")).unwrap();
    for line in answers.lines() {
        let (path, expected) = line.split_once(' ').unwrap();
        let expected: Value = serde_json::from_str(expected).unwrap();
        let data = until("the query succeeds", async || api.data(path).await).await;
        assert_eq!(data, expected, "{path}");
    }
    process.stop().await.unwrap();
}
