//! Alerts of a cluster: a test alert, and rules while data or the discoverers are missing.
use std::{fs, path::Path};

use anyhow::Context as _;
use harness::{Cluster, equal, until};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::support::{Pages, pleiades, start_cluster};

const TARGETS: usize = 20;

/// Starts a cluster with the `groups` of rules, which are added when all targets are up.
async fn with_rules(dir: &Path, pages: &Pages, members: &[&str], groups: &str) -> Cluster {
    fs::write(dir.join("own.rules"), format!("groups: [{groups}]")).unwrap();
    let alerting = format!(
        "alerting: {{alertmanagers: [{{static_configs: [{{targets: ['{}']}}]}}]}}\n",
        pages.address()
    );
    let config = pages.config(TARGETS, "1s") + &alerting;
    fs::write(dir.join("prometheus.yml"), &config).unwrap();
    let cluster = start_cluster(dir, members).await;
    until("all targets are up", async || {
        let up = cluster.api().value("count(up{job=\"pages\"} == 1)").await?;
        equal(up, TARGETS as f64)
    })
    .await;
    fs::write(
        dir.join("prometheus.yml"),
        config + "rule_files: [own.rules]\n",
    )
    .unwrap();
    cluster
}

/// Waits until the rules have the `expected` health and numbers of alerts, in an evaluation from now on.
async fn until_rules(cluster: &Cluster, expected: Value) {
    let since = chrono::Utc::now();
    until("the rules are as expected", async || {
        let answer = cluster.api().data("/api/v1/rules").await?;
        let groups = answer["groups"].as_array().unwrap().iter();
        let rules = groups.flat_map(|group| group["rules"].as_array().unwrap());
        let evaluated = rules.filter(|rule| {
            chrono::DateTime::parse_from_rfc3339(rule["lastEvaluation"].as_str().unwrap()).unwrap()
                > since
        });
        let entry = |rule: &Value| {
            let n_alerts = rule["alerts"].as_array().map(Vec::len);
            (
                rule["name"].as_str().unwrap().to_owned(),
                json!([rule["health"], n_alerts]),
            )
        };
        let named = evaluated
            .map(entry)
            .filter(|(name, _)| expected.get(name).is_some());
        equal(&Value::Object(named.collect()), &expected)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn while_an_ingester_is_missing_each_rule_does_what_is_safe() {
    let (dir, pages) = (tempfile::tempdir().unwrap(), Pages::start().await);
    // Only recent samples count: the first ingester may have scraped all targets before the second one joined.
    let recent = r#"last_over_time(up{job="pages"}[5s])"#;
    let too_few = format!("count({recent}) < {TARGETS}");
    let groups = format!(
        "{{name: a, rules: [{{alert: Strict, expr: '{too_few}'}}, {{alert: Each, expr: '{recent}'}}, {{alert: Other, expr: absent(none)}}]}},
         {{name: b, partial_response_strategy: warn, rules: [{{alert: Partial, expr: '{too_few}'}}]}}"
    );
    let members = [
        "--discoverers=1",
        "--ingesters=2",
        "--replication-factor=1",
        "--rulers=1",
    ];
    let cluster = with_rules(dir.path(), &pages, &members, &groups).await;
    let received = |name: &str| {
        let mut alerts = pages.alerts().into_iter();
        alerts.find(|alert| alert["labels"]["alertname"] == name)
    };

    let data = format!("--data-dir={}", dir.path().join("data").display());
    let sent = pleiades(&["test-alert", &data, "--label=team=shop"]).await;
    assert!(sent.status.success(), "{sent:?}");
    let labels = json!({"alertname": "PleiadesTest", "severity": "warning", "team": "shop"});
    assert_eq!(received("PleiadesTest").unwrap()["labels"], labels);

    let expected =
        |strict| json!({"Strict": [strict, 0], "Each": ["ok", TARGETS], "Other": ["ok", 1]});
    until_rules(&cluster, expected("ok")).await;
    until_rules(&cluster, json!({"Partial": ["ok", 0]})).await;
    cluster.member("ingester-1").unwrap().signal(Signal::KILL);
    until("the alert is sent", async || {
        received("Partial").context("it was not received")
    })
    .await;
    // That alert ends again as soon as the other ingester stands in.
    until_rules(&cluster, expected("err")).await;
    assert_eq!(received("Strict"), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_querier_and_a_ruler_that_restart_without_discoverers_continue_the_alerts() {
    let (dir, pages) = (tempfile::tempdir().unwrap(), Pages::start().await);
    let groups = "{name: a, rules: [{alert: '⚠️ โหลดสูง', expr: count(up) > 0, for: 1s}]}";
    let cluster = with_rules(
        dir.path(),
        &pages,
        &["--discoverers=1", "--rulers=1"],
        groups,
    )
    .await;
    let start_of = async |n: usize| {
        let nth = async || {
            pages
                .alerts()
                .get(n)
                .cloned()
                .context("it was not received")
        };
        until("the alert is sent", nth).await["startsAt"].clone()
    };
    let first = start_of(0).await;
    for id in ["discoverer-0", "querier-0", "ruler-0"] {
        cluster.local(&["kill", id]).await.unwrap();
    }
    let n_sent = pages.alerts().len();
    for id in ["querier-0", "ruler-0"] {
        cluster.local(&["start", id]).await.unwrap();
    }
    until_rules(&cluster, json!({"⚠️ โหลดสูง": ["ok", 1]})).await;
    assert_eq!(start_of(n_sent).await, first);
}
