//! Series across targets and replicas: equal labels, replaced targets, and explicit timestamps.
use std::fs;

use axum::{Router, extract::Path, routing::get};
use harness::{equal, until};
use http::Method;
use serde_json::json;
use tokio::net::TcpListener;

use crate::support::{now, start_cluster};

#[tokio::test(flavor = "multi_thread")]
async fn series_continue_and_end_as_in_prometheus() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let start = (now() * 1000.0) as i64;
    let page = async move |Path(name): Path<String>| match name.as_str() {
        "meter" => {
            let sample = |age: i64| format!("watts {age} {}\n", start - age * 1000);
            [3 * 3600, 30, 20, 10].map(sample).concat()
        }
        "tracked" => format!("bytes 1 {}\n", (now() * 1000.0) as i64 - 500),
        _ => "fast 1\nslow 1\n".to_owned(),
    };
    let server = axum::serve(listener, Router::new().route("/{name}", get(page)));
    let server = tokio::spawn(server.into_future());
    let job = |name: &str, path: &str, keep: &str| {
        json!({
            "job_name": name, "metrics_path": path, "track_timestamps_staleness": true,
            "static_configs": [{"targets": [address], "labels": {"job": "app"}}],
            "metric_relabel_configs": [{"source_labels": ["__name__"], "regex": keep, "action": "keep"}],
        })
    };
    let dir = tempfile::tempdir().unwrap();
    let write = |path: &str, has_tracked: bool| {
        let mut jobs = vec![
            job("fast", path, "fast"),
            job("slow", path, "slow"),
            job("meter", "/meter", ".*"),
        ];
        jobs.extend(has_tracked.then(|| job("tracked", "/tracked", ".*")));
        let storage = json!({"tsdb": {"out_of_order_time_window": "1d"}});
        let config = json!({"global": {"scrape_interval": "5s"}, "storage": storage, "scrape_configs": jobs});
        fs::write(dir.path().join("prometheus.yml"), config.to_string()).unwrap();
    };
    write("/old", true);
    let flags = [
        "--discoverers=1",
        "--ingesters=2",
        "--querier-arg=--web.enable-lifecycle",
    ];
    let cluster = start_cluster(dir.path(), &flags).await;
    let api = cluster.api();
    let wait_for = async |expr: &str, value: f64| {
        until(expr, async || equal(api.value(expr).await?, value)).await;
    };
    wait_for("fast + slow + bytes", 3.0).await;
    wait_for("sum_over_time(watts[1d])", 10_860.0).await;

    let edited = now();
    write("/new", false);
    assert_eq!(api.send(Method::POST, "/-/reload").await.unwrap().0, 200);
    wait_for("absent(bytes)", 1.0).await;
    // By then, the ends of all old targets are written.
    let settled = now() + 6.0;
    for metric in ["fast", "slow"] {
        wait_for(&format!("timestamp({metric}) > bool {settled}"), 1.0).await;
    }
    for step in 0..30 {
        let time = edited + f64::from(step) / 2.0;
        let series = api.query("fast + slow", Some(time)).await.unwrap();
        assert_eq!(series.len(), 1, "{} s after the edit", time - edited);
    }
    server.abort();
}
