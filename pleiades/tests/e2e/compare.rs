//! `pleiades compare` and the shadow mode, beside Debian's Prometheus.
use std::{fs, ops::Range};

use harness::{Api, equal, until, write_request};
use model::Labels;
use serde_json::{Value, json};

use crate::support::{Pages, assert_prints, now, printed, prometheus, start_all};

const RULES: &str = "groups: [{name: g, rules: [{record: 'job:level', expr: sum by (job) (level)}, {alert: High, expr: 'level{job=\"same\"} > 2'}]}]";

#[tokio::test(flavor = "multi_thread")]
async fn an_equal_shadow_differs_in_nothing_and_planted_differences_get_their_causes() {
    let (dir, pages) = (tempfile::tempdir().unwrap(), Pages::start().await);
    let write = |name: &str, text: &str| {
        fs::write(dir.path().join(name), text).unwrap();
        dir.path().join(name)
    };
    let targets = format!("static_configs: [{{targets: ['{}']}}]", pages.address());
    let jobs = ["same", "labeled", "missing", "down", "dropped"]
        .map(|job| format!("- {{job_name: {job}, metrics_path: /t/3, {targets}}}\n"));
    let config = format!(
        "global: {{scrape_interval: 1s, evaluation_interval: 1s}}\nrule_files: [{}]\nscrape_configs:\n{}",
        write("same.rules", RULES).display(),
        jobs.concat()
    );
    write("other.rules", &RULES.replace("> 2", "> 4"));
    let planted = config
        .replace("same.rules", "other.rules")
        .replace("labeled,", "labeled, relabel_configs: [{target_label: replica, replacement: a}],")
        .replace(&jobs[2], "")
        .replace("down,", "down, sample_limit: 1,")
        .replace("dropped,", "dropped, metric_relabel_configs: [{source_labels: [__name__], regex: pages_total, action: drop}],");
    let queries = [
        "sum(rate(pages_total{job='$job'}[$__rate_interval]))",
        "pages_total",
        "topk(2, level)",
    ]
    .map(|expr| json!({"expr": expr}));
    let variable = json!({"name": "job", "type": "query", "query": "label_values(up, job)"});
    write("dashboard.json", &json!({"title": "d", "templating": {"list": [variable]}, "panels": [{"title": "p", "targets": queries}]}).to_string());

    let (_peer, peer) = prometheus(&dir.path().join("peer"), &config).await;
    let alerting = format!("{config}alerting: {{alertmanagers: [{{{targets}}}]}}");
    let (_shadow, shadow) = start_all(
        &write("shadow.yml", &alerting),
        &dir.path().join("shadow"),
        &["--shadow"],
    )
    .await;
    let (_other, other) = start_all(
        &write("other.yml", &planted),
        &dir.path().join("other"),
        &[],
    )
    .await;
    let start = format!("--start={}", now());
    for api in [&peer, &shadow, &other] {
        until("all have run for a while", async || {
            equal(
                api.value("min(count_over_time(job:level[5m]))").await? > 10.0,
                true,
            )
        })
        .await;
    }
    let compare = async |api: &Api| {
        let (code, output) = printed(&[
            "compare",
            "--json",
            &start,
            "--url",
            api.url(),
            "--against",
            peer.url(),
            "--dashboards",
            dir.path().join("dashboard.json").to_str().unwrap(),
        ])
        .await;
        (code, serde_json::from_str::<Value>(&output).expect(&output))
    };

    let compared =
        json!({"targets": 5, "series": 40, "rules": 2, "alerts": 1, "panels": 3, "histories": 9});
    assert_eq!(
        compare(&shadow).await,
        (
            0,
            json!({"equal": true, "compared": compared, "empty": 0, "skipped": [], "uncompared": [], "notes": [], "differences": [], "lacking": [], "remedies": []})
        )
    );
    assert_eq!(pages.alerts(), [] as [Value; 0]);
    assert!(
        shadow
            .data("/api/v1/status/cluster")
            .await
            .unwrap()
            .to_string()
            .contains(r#""shadow":true"#)
    );

    let (code, report) = compare(&other).await;
    let mut causes = Vec::from_iter(
        report["differences"]
            .as_array()
            .unwrap()
            .iter()
            .map(|one| one["cause"].as_str().unwrap()),
    );
    causes.sort_unstable();
    let wanted = [
        "metrics of the job `dropped` exist only in Prometheus",
        "targets of the job `down` are down only in Pleiades",
        "targets of the job `missing` exist only in Prometheus",
        "the label `replica` exists only in Pleiades",
        "the rule `High` has another expression",
    ];
    assert_eq!((code, causes), (1, wanted.into()), "{report:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_missing_or_not_compared_is_named_until_prometheus_can_be_switched_off() {
    let dir = tempfile::tempdir().unwrap();
    let (config, dashboard) = (dir.path().join("empty.yml"), dir.path().join("d.json"));
    fs::write(&config, "").unwrap();
    let (_peer, peer) = prometheus(&dir.path().join("peer"), "").await;
    let flags = [
        "--web.enable-admin-api",
        "--web.enable-remote-write-receiver",
    ];
    let (_own, api) = start_all(&config, &dir.path().join("own"), &flags).await;
    // Pushes a sample for each minute of these ages.
    let end = now() as i64 * 1000;
    let push = async |api: &Api, name: &str, le: &str, ages: Range<i64>| {
        let labels = Labels::from_pairs([("__name__", name), ("job", "shop"), ("le", le)]);
        let samples = ages.rev().map(|age| (end - 60_000 * age, 1.0));
        assert_eq!(
            api.write(write_request([(labels, samples)])).await.unwrap(),
            204
        );
    };
    push(&peer, "yearly", "", 2900..2901).await;
    push(&peer, "wait_bucket", "1", 0..600).await;
    push(&api, "wait_bucket", "1.0", 300..600).await;
    push(&api, "wait_bucket", "1.0", 0..280).await;
    let compare = async |more: &[&str]| {
        printed(
            &[
                &["compare", "--url", api.url(), "--against", peer.url()],
                more,
            ]
            .concat(),
        )
        .await
    };

    let ignored = compare(&["--ignore={le=~'1.*'}", "--json"]).await.1;
    let ignored: Value = serde_json::from_str(&ignored).unwrap();
    assert_eq!(ignored["lacking"][0]["samples"], 1, "{ignored:#}");
    assert!(ignored["lacking"][1].is_null(), "{ignored:#}");
    let (code, report) = compare(&[]).await;
    assert_prints(
        (code, report.clone()),
        1,
        "Pleiades lacks samples that Prometheus has (the history of 2 metrics)",
    );
    let remedy = report
        .lines()
        .find_map(|line| line.strip_prefix("    pleiades "));
    let remedy = Vec::from_iter(remedy.unwrap().split(' '));
    assert_prints(printed(&remedy).await, 0, "Imported 21 samples");
    let (code, report) = compare(&[]).await;
    assert!(
        code == 0 && report.contains("like Prometheus 2") && report.ends_with("Nothing differs.\n"),
        "{report}"
    );

    for (expr, code, wanted) in [
        (
            "sum(wait_bucket{le='1'})",
            1,
            "queries select a bound as Prometheus 2 writes it",
        ),
        (
            "wait_bucket{job='$team'}",
            2,
            "d, p: the variable $team has no value",
        ),
        ("sum by (le) (wait_bucket)", 0, "Nothing differs."),
    ] {
        let panels = json!([{"title": "p", "targets": [{"expr": expr}]}]);
        fs::write(
            &dashboard,
            json!({"title": "d", "panels": panels}).to_string(),
        )
        .unwrap();
        assert_prints(
            compare(&["--dashboards", dashboard.to_str().unwrap()]).await,
            code,
            wanted,
        );
    }
}
