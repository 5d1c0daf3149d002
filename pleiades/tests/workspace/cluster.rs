//! All roles work together as real processes. The test only waits for conditions, so that it passes on a machine of any speed.
use std::{fs, sync::Arc};

use axum::{
    Json, Router,
    routing::{get, post},
};
use harness::{Cluster, command, equal, until, write_request};
use model::Labels;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::net::TcpListener;

const RULES: &str = "
groups:
- name: shop
  rules:
  - {record: 'shop:orders', expr: sum(scraped_orders) + sum(pushed_orders)}
  - {alert: ManyOrders, expr: 'shop:orders > 10', annotations: {summary: '{{ $value }} orders'}}
";

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_scrapes_records_alerts_and_survives_a_killed_ingester() {
    let alerts = Arc::new(Mutex::new(Value::Null));
    let received = Arc::clone(&alerts);
    let outside = Router::new()
        .route("/metrics", get(async || "scraped_orders 7\n"))
        .route(
            "/api/v2/alerts",
            post(async move |Json(sent): Json<Value>| *received.lock() = sent),
        );
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(axum::serve(listener, outside).into_future());

    let dir = tempfile::tempdir().unwrap();
    let config = format!(
        "
global: {{scrape_interval: 5s, evaluation_interval: 5s}}
rule_files: [rules.yml]
scrape_configs: [{{job_name: shop, static_configs: [{{targets: ['{address}']}}]}}]
alerting: {{alertmanagers: [{{static_configs: [{{targets: ['{address}']}}]}}]}}
"
    );
    fs::write(dir.path().join("prometheus.yml"), config).unwrap();
    fs::write(dir.path().join("rules.yml"), RULES).unwrap();
    let flags = [
        "--discoverers=1",
        "--ingesters=2",
        "--replication-factor=2",
        "--querier-arg=--web.enable-remote-write-receiver",
    ];
    let cluster = Cluster::start(command(testdata::binary("pleiades")), dir.path(), &flags);
    let cluster = cluster.await.unwrap();
    let api = cluster.api();

    let labels = Labels::from_pairs([("__name__", "pushed_orders")]);
    let push = write_request([(labels, [(chrono::Utc::now().timestamp_millis(), 5.0)])]);
    assert_eq!(api.write(push).await.unwrap(), 204);
    until("Alertmanager has the alert", async || {
        equal(
            alerts.lock()[0]["annotations"]["summary"].as_str(),
            Some("12 orders"),
        )
    })
    .await;

    let sum = format!(
        "sum({{__name__=~'.+orders'}} @ {})",
        chrono::Utc::now().timestamp() + 1
    );
    let has_all = async || equal(api.value(&sum).await?, 7.0 + 5.0 + 12.0);
    until("all three series are stored", has_all).await;
    for ingester in ["ingester-0", "ingester-1"] {
        until("both ingesters have all samples", async || {
            cluster.is_repaired().await
        })
        .await;
        cluster.local(&["kill", ingester]).await.unwrap();
        until("the other one answers without a warning", has_all).await;
        cluster.local(&["start", ingester]).await.unwrap();
    }
    cluster.stop().await.unwrap();
}
