//! Attacks by servers that the cluster calls: targets, discovery endpoints and Alertmanagers.
use std::{fs, net::SocketAddr};

use anyhow::ensure;
use axum::{Json, Router};
use harness::equal;
use serde_json::{Value, json};
use tokio::{net::TcpListener, sync::watch};

use super::{POLL, users::TARGETS, victim::Victim};
use crate::hostile;

/// Serves `router` until the runtime of the attack ends.
async fn serve(router: Router) -> anyhow::Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    tokio::spawn(async { axum::serve(listener, router).await });
    Ok(address)
}

/// Adds hostile targets with the job `settings`, until all have been scraped. Their errors must contain `expected`.
pub(super) async fn scrape(
    cluster: &Victim,
    n_targets: usize,
    settings: &str,
    expected: &str,
) -> anyhow::Result<String> {
    let address = serve(hostile::router()).await?;
    let group = |i: usize| json!({"targets": [address], "labels": {"n": i.to_string()}});
    let groups: Value = (0..n_targets).map(group).collect();
    let name = format!("hostile-{}", address.port());
    let job = format!(
        "- {{job_name: {name}, scrape_interval: 10s, scrape_timeout: 10s, {settings}, static_configs: {groups}}}"
    );
    let (client, path) = (
        cluster.client(),
        format!("/api/v1/targets?scrapePool={name}"),
    );
    let scraped = POLL.until("all hostile targets are scraped", async || {
        let targets = client.get(&path).await?["data"]["activeTargets"].take();
        let mut targets: Vec<Value> = serde_json::from_value(targets)?;
        targets.retain(|target| target["health"] != "unknown");
        equal(targets.len(), n_targets).map(|()| targets)
    });
    for target in cluster.with_config(&job, scraped).await? {
        let error = target["lastError"].to_string();
        ensure!(error.contains(expected), "the last error is {error}");
    }
    Ok(format!("down, `{expected}`"))
}

/// Discovers targets at `path` of the hostile server, until a discoverer has rejected them.
pub(super) async fn discover(cluster: &Victim, path: &str) -> anyhow::Result<String> {
    const EXPECTED: &str = "needs more than 256 MiB";
    let address = serve(hostile::router()).await?;
    let job =
        format!("- {{job_name: hostile, http_sd_configs: [{{url: 'http://{address}/{path}'}}]}}");
    let before = cluster.count_in_logs(EXPECTED)?;
    let rejected = POLL.until("the rejection is logged", async || {
        equal(cluster.count_in_logs(EXPECTED)? > before, true)
    });
    cluster.with_config(&job, rejected).await?;
    Ok(format!("ignored, `{EXPECTED}`"))
}

/// Sends several batches of alerts to two Alertmanagers. The healthy one must have all before the other one has timed out once.
pub(super) async fn hang_alertmanager(cluster: &Victim) -> anyhow::Result<String> {
    const ALERTS_PER_TARGET: usize = 20;
    let (count, n_received) = watch::channel(0);
    let receive =
        async move |Json(alerts): Json<Vec<Value>>| count.send_modify(|n| *n += alerts.len());
    let healthy = serve(Router::new().fallback(receive)).await?;
    let hanging = serve(Router::new().fallback(std::future::pending::<()>)).await?;
    let copy = |i| format!("label_replace(up{{job='fleet'}}, 'n', '{i}', '', '')");
    let copies: Vec<_> = (0..ALERTS_PER_TARGET).map(copy).collect();
    let rules = json!([{"alert": "Attack", "expr": copies.join(" or ")}]);
    let groups = json!({"groups": [{"name": hanging, "interval": "5s", "rules": rules}]});
    fs::write(cluster.dir.join("rules.yml"), groups.to_string())?;
    let section = json!({"timeout": "4s", "static_configs": [{"targets": [hanging, healthy]}]});
    let config = format!("rule_files: [rules.yml]\nalerting: {{alertmanagers: [{section}]}}");
    let failure = format!("{hanging}/api/v2/alerts");
    let timed_out = POLL.until("the timeout is logged", async || {
        equal(cluster.count_in_logs(&failure)? > 0, true)?;
        Ok(*n_received.borrow())
    });
    let n_received = cluster.with_config(&config, timed_out).await?;
    ensure!(
        n_received >= ALERTS_PER_TARGET * TARGETS,
        "the healthy Alertmanager received only {n_received} alerts"
    );
    Ok("timed out, the other has all alerts".to_owned())
}
