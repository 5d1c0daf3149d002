//! Rules over the history of a cluster: `backtest`, `check rules --url` and `backfill`.
use std::{fs, time::Duration};

use anyhow::Context as _;
use harness::{Api, until, write_request};
use http::Method;
use model::Labels;
use serde_json::{Value, json};

use crate::support::{assert_prints, now, pleiades, printed, start_cluster, stored_samples};

const RECORDED: &str = "groups: [{name: loaded, interval: 1s, rules: [{record: 'all:load', expr: sum(load)}, {record: 'all:double', expr: 'all:load * 2'}]}]";
const ALERTS: &str = "groups: [{name: g, interval: 1m, rules: [{record: never, expr: load * 10}, {alert: High, expr: never > 50, for: 2m, labels: {to: 'team {{ $labels.instance }}'}}]}]";
const DEAD: &str = r#"groups: [{name: g, rules: [
  {alert: Fine, expr: 'load > 99 and on (job) owner < 0 unless gone or gone'},
  {alert: Absent, expr: 'absent(gone)'},
  {alert: Metric, expr: 'lod > 1'}, {alert: Value, expr: 'load{job="shp"}'}, {alert: Label, expr: 'load{instanse="a"}'}, {alert: Join, expr: 'load > 99 and owner'}]}]"#;

#[tokio::test(flavor = "multi_thread")]
async fn rules_are_tested_checked_and_recorded_over_history() {
    let (dir, start) = (tempfile::tempdir().unwrap(), now() as i64 - 7200);
    let write = |name: &str, text: &str| {
        fs::write(dir.path().join(name), text).unwrap();
        dir.path().join(name).display().to_string()
    };
    write("prometheus.yml", "rule_files: [recorded.yml]");
    let recorded = write("recorded.yml", RECORDED);
    let cluster = start_cluster(
        dir.path(),
        &[
            "--discoverers=1",
            "--ingesters=2",
            "--querier-arg=--web.enable-admin-api",
            "--querier-arg=--web.enable-remote-write-receiver",
        ],
    )
    .await;
    let api = cluster.api();
    let run = async |args: &[&str]| printed(&[args, &["--url", api.url()]].concat()).await;
    let lines = [("a", 10..30), ("b", 40..45)]
        .into_iter()
        .flat_map(|(instance, high)| {
            (0..60).chain(80..=120).map(move |minute| {
                format!(
                    "load{{job=\"shop\",instance=\"{instance}\"}} {} {}\n",
                    if high.contains(&minute) { 9 } else { 1 },
                    start + 60 * minute
                )
            })
        });
    let history = format!(
        "{}owner{{job=\"shop\"}} 1 {}\n# EOF\n",
        String::from_iter(lines),
        start + 7200
    );
    assert_prints(
        run(&["import", &write("history", &history)]).await,
        0,
        "Imported",
    );

    let (old, new) = (
        write("old.yml", ALERTS),
        write("new.yml", &ALERTS.replace("2m", "10m")),
    );
    let output = pleiades(&[
        "backtest",
        "--since=119m",
        "--json",
        "--url",
        api.url(),
        &old,
    ])
    .await;
    let answer: Value = serde_json::from_slice(&output.stdout).unwrap();
    let rule = &answer["rules"][0];
    let firings = Value::from_iter(rule["firings"].as_array().unwrap().iter().map(|one| {
        json!([
            one["labels"]["to"],
            (one["start"].as_f64().unwrap() as i64 - start) / 60,
            one["seconds"]
        ])
    }));
    assert_eq!(
        json!([rule["name"], firings, rule["missing"][0]["reason"]]),
        json!([
            "High",
            [["team a", 12, 1080], ["team b", 42, 180]],
            "no samples of load"
        ])
    );
    assert_prints(
        run(&["backtest", "--since=2h", "--max-firings=1", &old]).await,
        1,
        "High: 2 firings, 21m in total, 1 ended within 5 minutes",
    );
    assert_prints(
        run(&[
            "backtest",
            "--since=2h",
            "--max-firings=1",
            "--against",
            &old,
            &new,
        ])
        .await,
        0,
        "after: 1 firing, 10m in total",
    );
    assert_prints(
        run(&["backtest", &write("bad.yml", "alert: A\nexpr: up >")]).await,
        1,
        "bad.yml: 2:7: ",
    );
    ends_with_its_client(&api).await;

    let checked = run(&[
        "check",
        "rules",
        "--lint-fatal",
        &write("dead.yml", DEAD),
        &old,
    ])
    .await;
    assert_eq!(checked.1.matches("WARNING").count(), 4, "{}", checked.1);
    for text in [
        r#"the closest is "load""#,
        r#"the closest is "shop""#,
        r#"the closest is "instance""#,
        r#"the left has {instance="a", job="shop"}, and the right {job="shop"}"#,
    ] {
        assert_prints(checked.clone(), 3, text);
    }

    let offline = dir.path().join("offline");
    let flags = [
        format!("--start={start}"),
        format!("--end={}.999", start + 599),
        format!("--output-dir={}", offline.display()),
    ];
    assert_prints(
        run(&[
            "tsdb",
            "create-blocks-from",
            "rules",
            &flags[0],
            &flags[1],
            &flags[2],
            &old,
        ])
        .await,
        0,
        "",
    );
    assert_eq!(stored_samples(&offline).await.len(), 20);

    let first = until("the ruler records", async || {
        api.query("all:double[1h]", None)
            .await?
            .pop()
            .context("there is no series")
    })
    .await
    .samples[0]
        .0;
    // An older rule of the group has rows at the same times, and a first backfill ends early.
    let older = Vec::from_iter(
        (-1000..0).map(|second| ((first * 1e3).round() as i64 + 1000 * second, 1.0)),
    );
    let request = write_request([(Labels::from_pairs([("__name__", "older")]), older)]);
    assert_eq!(api.write(request).await.unwrap(), 204);
    assert_prints(
        run(&[
            "backfill",
            "--since=5m",
            &format!("--end={}", first - 400.5),
            &recorded,
        ])
        .await,
        0,
        "all:double: 300 samples\n",
    );
    for _ in 0..2 {
        assert_prints(
            run(&["backfill", "--since=20m", &recorded]).await,
            0,
            "that are recorded already",
        );
    }
    until("all copies exist", async || cluster.is_repaired().await).await;
    cluster.local(&["kill", "ingester-0"]).await.unwrap();
    let sum = until("the other copy answers", async || {
        api.query("sum_over_time(all:double[10m])", Some(first))
            .await
    })
    .await;
    assert_eq!(sum[0].samples[0].1, "2400");
}

/// More endless backtests are abandoned than may run at once.
async fn ends_with_its_client(api: &Api) {
    let path = |start| {
        format!("/api/v1/rules/backtest?start={start}&rules%5B%5D=alert:+A%0Aexpr:+load+@+end()")
    };
    for progress in ["&progress=true", ""].repeat(4) {
        assert!(
            tokio::time::timeout(
                Duration::from_millis(300),
                api.get(&(path(now() - 1e8) + progress))
            )
            .await
            .is_err()
        );
    }
    assert_eq!(api.send(Method::GET, &path(now())).await.unwrap().0, 200);
}
