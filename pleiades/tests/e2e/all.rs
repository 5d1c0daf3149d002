//! `pleiades all`: failing targets, invalid configurations, rules, alerts and restarts.
use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail};
use harness::{Api, Process, Series, equal, free_address, until};
use http::Method;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::support::{Pages, now, pleiades, start_all};

/// A running `pleiades all`.
struct Server {
    process: Process,
    api: Api,
    config: PathBuf,
}

impl Server {
    async fn start(dir: &Path, text: &str) -> Self {
        let config = dir.join("prometheus.yml");
        fs::write(&config, text).unwrap();
        let flags = ["--web.enable-lifecycle"];
        let (process, api) = start_all(&config, &dir.join("data"), &flags).await;
        Self {
            process,
            api,
            config,
        }
    }

    fn write_config(&self, text: &str) {
        fs::write(&self.config, text).unwrap();
    }

    async fn reload(&self) -> (u16, String) {
        self.api.send(Method::POST, "/-/reload").await.unwrap()
    }

    /// Returns the active targets of `job`.
    async fn targets(&self, job: &str) -> anyhow::Result<Vec<Value>> {
        let data = self
            .api
            .data(&format!("/api/v1/targets?scrapePool={job}"))
            .await?;
        Ok(data["activeTargets"]
            .as_array()
            .cloned()
            .unwrap_or_default())
    }

    /// Returns the health and the last error of the only target of `job`. Fails before its first scrape.
    async fn health(&self, job: &str) -> anyhow::Result<(String, String)> {
        let targets = self.targets(job).await?;
        let text = |key: &str| targets[0][key].as_str().unwrap_or_default().to_owned();
        equal(targets.len(), 1)?;
        match text("health").as_str() {
            "unknown" => bail!("{job} was not scraped"),
            _ => Ok((text("health"), text("lastError"))),
        }
    }

    /// Stops the server and asserts a clean exit.
    async fn stop(self) {
        self.process.stop().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_scrape_reports_its_error_and_affects_no_other_target() {
    let dir = tempfile::tempdir().unwrap();
    let pages = Pages::start().await;
    let closed = free_address();
    let mut config = pages.config(1, "1s");
    let bad = [
        ("garbage", "/garbage", pages.address()),
        ("endless", "/endless", pages.address()),
        ("never", "/never", pages.address()),
        ("loop", "/loop", pages.address()),
        ("missing", "/nothing-here", pages.address()),
        ("closed", "/metrics", closed.to_string()),
    ];
    for (job, path, address) in &bad {
        config.push_str(&format!(
            "- job_name: {job}\n  metrics_path: {path}\n  body_size_limit: 1MB\n  \
             static_configs: [{{targets: [{address:?}]}}]\n"
        ));
    }
    let server = Server::start(dir.path(), &config).await;
    let page = |path: &str| format!("http://{}{path}", pages.address());
    let expected = [
        (
            "garbage",
            "strconv.ParseFloat: parsing \"is\": invalid syntax while parsing: \"this is\""
                .to_owned(),
        ),
        ("endless", "body size limit exceeded".to_owned()),
        (
            "never",
            format!("Get {:?}: context deadline exceeded", page("/never")),
        ),
        (
            "loop",
            "Get \"/loop\": stopped after 10 redirects".to_owned(),
        ),
        (
            "missing",
            "server returned HTTP status 404 Not Found".to_owned(),
        ),
        (
            "closed",
            format!(
                "Get \"http://{closed}/metrics\": dial tcp {closed}: connect: connection refused"
            ),
        ),
    ];
    for (job, wanted) in expected {
        // On a busy machine, a scrape may time out before it meets its own error.
        until(&format!("{job} reports its error"), async || {
            let (health, error) = server.health(job).await?;
            assert_eq!(health, "down", "{job}");
            equal(&error, &wanted)
        })
        .await;
    }
    let later = now() + 3.0;
    until("the good target is still scraped", async || {
        let fresh = format!("count(timestamp(pages_total) >= {later})");
        equal(server.api.value(&fresh).await?, 1.0)
    })
    .await;
    let series = server
        .api
        .query("up{job=\"pages\"}[5s]", Some(later))
        .await
        .unwrap();
    assert_eq!(series[0].n_missing(1.0), 0, "{series:?}");
    until("`up` is 0 for the failing targets", async || {
        equal(server.api.value("count(up == 0)").await?, bad.len() as f64)
    })
    .await;
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_typo_is_reported_with_its_line_and_does_not_change_the_configuration() {
    let dir = tempfile::tempdir().unwrap();
    let pages = Pages::start().await;
    let good = pages.config(1, "1s");
    let typo = good.replace("scrape_timeout", "scrape_timeuot");
    let server = Server::start(dir.path(), &good).await;
    until("the target is scraped", async || {
        equal(
            server.health("pages").await?,
            ("up".to_owned(), String::new()),
        )
    })
    .await;

    server.write_config(&typo);
    let file = server.config.display().to_string();
    let checked = pleiades(&["check", "config", &file]).await;
    assert_eq!(checked.status.code(), Some(1));
    let message = String::from_utf8_lossy(&checked.stderr).into_owned();
    let parts = [file.as_str(), "line 3", "field scrape_timeuot not found"];
    assert!(parts.iter().all(|part| message.contains(part)), "{message}");

    let active = async || server.api.data("/api/v1/status/config").await.unwrap();
    let before = active().await;
    let (status, why) = server.reload().await;
    assert_eq!(status, 500, "{why}");
    assert!(why.starts_with("failed to reload config: "), "{why}");
    assert!(parts.iter().all(|part| why.contains(part)), "{why}");
    assert_eq!(active().await, before);
    assert_eq!(server.targets("pages").await.unwrap().len(), 1);

    server.write_config(&pages.config(3, "1s"));
    assert_eq!(server.reload().await, (200, String::new()));
    until("the change takes effect", async || {
        equal(server.api.value("count(up == 1)").await?, 3.0)
    })
    .await;
    server.write_config(&pages.config(5, "1s"));
    server.process.signal(Signal::HUP);
    until("the next change takes effect", async || {
        equal(server.api.value("count(up == 1)").await?, 5.0)
    })
    .await;
    server.stop().await;
}

#[tokio::test]
async fn an_unknown_flag_is_an_error_that_names_it() {
    let output = pleiades(&["all", "--storage.tsdb.wal-segment-seize=1MB"]).await;
    assert_eq!(output.status.code(), Some(2));
    let message = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(
        message.contains("--storage.tsdb.wal-segment-seize"),
        "{message}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_keeps_all_samples() {
    let dir = tempfile::tempdir().unwrap();
    let pages = Pages::start().await;
    let config = pages.config(3, "1s");
    let server = Server::start(dir.path(), &config).await;

    let response = server.api.send(Method::GET, "/api/v1/query?query=sum(up");
    let (status, body) = response.await.unwrap();
    let answer: Value = serde_json::from_str(&body).unwrap();
    assert_eq!(status, 400);
    let why = "invalid parameter \"query\": 1:7: parse error: unclosed left parenthesis";
    assert_eq!(
        answer,
        json!({"status": "error", "errorType": "bad_data", "error": why})
    );

    until("all targets are scraped", async || {
        equal(server.api.value("count(pages_total)").await?, 3.0)
    })
    .await;
    let end = now() + 2.0;
    let fresh = format!("count(timestamp(pages_total) >= {end})");
    until("samples are stored", async || {
        equal(server.api.value(&fresh).await?, 3.0)
    })
    .await;

    let expr = "{__name__=~\"up|level|pages_total\"}[1h]";
    let stored = server.api.query(expr, Some(end)).await.unwrap();
    assert_eq!(stored.len(), 12);
    server.stop().await;

    let server = Server::start(dir.path(), &config).await;
    let found = until("queries succeed", async || {
        server.api.query(expr, Some(end)).await
    })
    .await;
    let sorted = |mut series: Vec<Series>| {
        series.sort_by_key(|one| one.labels.to_string());
        series
    };
    assert_eq!(sorted(found), sorted(stored));
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_are_recorded_and_alerts_are_sent_to_alertmanager() {
    let dir = tempfile::tempdir().unwrap();
    let pages = Pages::start().await;
    let rules = "groups:\n- name: of pages\n  interval: 1s\n  rules:\n  \
                 - {record: 'job:level:sum', expr: 'sum by (job) (level{of=\"number\"})'}\n  \
                 - {alert: HighLevel, expr: 'level{of=\"number\"} > 1', for: 2s, labels: {severity: page}, \
                 annotations: {summary: 'level of {{ $labels.number }} is {{ $value }}'}}\n";
    fs::write(dir.path().join("pages.rules"), rules).unwrap();
    let config = format!(
        "{}alerting:\n  alertmanagers:\n  - file_sd_configs: [{{files: [managers.json]}}]\nrule_files: [pages.rules]\n",
        pages.config(3, "1s"),
    );
    let managers = json!([{"targets": [pages.address()]}]).to_string();
    fs::write(dir.path().join("managers.json"), managers).unwrap();
    let server = Server::start(dir.path(), &config).await;
    until("the rule records", async || {
        equal(server.api.value("job:level:sum{job=\"pages\"}").await?, 3.0)
    })
    .await;
    until("the alert is pending first", async || {
        let expr =
            "count(last_over_time(ALERTS{alertname=\"HighLevel\",alertstate=\"pending\"}[1m]))";
        equal(server.api.value(expr).await?, 1.0)
    })
    .await;
    let alert = until("the alert fires", async || {
        let data = server.api.data("/api/v1/alerts").await?;
        equal(&data["alerts"][0]["state"], &json!("firing"))?;
        Ok(data["alerts"][0].clone())
    })
    .await;
    let labels = json!({
        "alertname": "HighLevel", "instance": pages.address(), "job": "pages", "number": "2",
        "of": "number", "severity": "page",
    });
    assert_eq!(alert["labels"], labels);
    assert_eq!(alert["annotations"], json!({"summary": "level of 2 is 2"}));
    assert_eq!(alert["value"], "2e+00");

    let data = server.api.data("/api/v1/rules").await.unwrap();
    let group = &data["groups"][0];
    assert_eq!(group["name"], "of pages");
    let values = |key: &str| {
        group["rules"]
            .as_array()
            .unwrap()
            .iter()
            .map(|r| r[key].clone())
            .collect::<Vec<_>>()
    };
    assert_eq!(values("name"), ["job:level:sum", "HighLevel"]);
    assert_eq!(values("type"), ["recording", "alerting"]);
    assert_eq!(values("health"), ["ok", "ok"]);
    assert_eq!(group["rules"][1]["state"], "firing");
    assert_eq!(group["rules"][1]["alerts"][0]["labels"], labels);

    let brief = server.api.data("/api/v1/rules?exclude_alerts=true").await;
    let rule = &brief.unwrap()["groups"][0]["rules"][1];
    assert_eq!(rule["state"], "firing");
    assert_eq!(rule["alerts"], json!(null));

    let sent = until("the Alertmanager receives the alert", async || {
        let alerts = pages.alerts();
        alerts.first().cloned().context("no alert was sent")
    })
    .await;
    assert_eq!(sent["labels"], labels);
    let managers = server.api.data("/api/v1/alertmanagers").await.unwrap();
    let url = format!("http://{}/api/v2/alerts", pages.address());
    assert_eq!(managers["activeAlertmanagers"], json!([{"url": url}]));
    assert_eq!(sent["annotations"], alert["annotations"]);
    // An alert starts when it fires, after the duration of `for`. RFC 3339 times are ordered as strings.
    let time = |alert: &Value, key: &str| alert[key].as_str().unwrap_or_default().to_owned();
    assert!(
        time(&sent, "startsAt") > time(&alert, "activeAt"),
        "{sent} {alert}"
    );
    server.stop().await;
}
