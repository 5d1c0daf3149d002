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
            "--ignore-setting=alertmanagers",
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

    let compared = json!({"targets": 5, "series": 40, "rules": 2, "alerts": 1, "panels": 3, "settings": 1, "histories": 9});
    let note = format!(
        "Ignored: the setting `alertmanagers.http://{}/api/v2/alerts` exists only in Pleiades.",
        pages.address()
    );
    assert_eq!(
        compare(&shadow).await,
        (
            0,
            json!({"equal": true, "compared": compared, "empty": 0, "skipped": [], "uncompared": [], "notes": [note], "differences": [], "lacking": [], "remedies": []})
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

#[tokio::test(flavor = "multi_thread")]
async fn whatever_decides_who_is_paged_and_what_leaves_is_compared() {
    const CONFIG: &str = "
global: {external_labels: {site: a}}
rule_files: ['DIR/rules.yml']
alerting:
  alert_relabel_configs: [{target_label: replica, replacement: ''}, {action: labeldrop, regex: pod}]
  alertmanagers: [{bearer_token: t, static_configs: [{targets: ['MOCK']}]}]
remote_write:
- {url: 'http://me:secret@MOCK/write', headers: {Team: a}, write_relabel_configs: [{source_labels: [job], regex: a, action: keep}]}
remote_read: [{url: 'http://MOCK/read', required_matchers: {job: far}, basic_auth: {username: me, password: secret}}]
";
    let (dir, pages) = (tempfile::tempdir().unwrap(), Pages::start().await);
    let (file, mock) = (dir.path().join("own.yml"), pages.address());
    let config = CONFIG
        .replace("MOCK", &mock)
        .replace("DIR", dir.path().to_str().unwrap());
    let rules =
        "groups: [{name: g, rules: [{alert: Silent, expr: prometheus_tsdb_head_chunks > 1e9}]}]";
    fs::write(dir.path().join("rules.yml"), rules).unwrap();
    fs::write(&file, &config).unwrap();
    let (_peer, peer) = prometheus(&dir.path().join("peer"), &config).await;
    let (_own, api) = start_all(
        &file,
        &dir.path().join("own"),
        &["--shadow", "--web.enable-lifecycle"],
    )
    .await;
    let wait_for = async |api: &Api, n: usize| {
        until("the Alertmanagers and the rules are known", async || {
            equal(
                api.data("/api/v1/rules").await?["groups"][0].is_null(),
                false,
            )?;
            let found = api.data("/api/v1/alertmanagers").await?;
            equal(
                found["activeAlertmanagers"].as_array().map(Vec::len),
                Some(n),
            )
        })
        .await;
    };
    let line = ["compare", "--url", api.url(), "--against", peer.url()];
    wait_for(&peer, 1).await;
    wait_for(&api, 1).await;
    assert_prints(
        printed(&line).await,
        0,
        "The rule `Silent` reads prometheus_tsdb_head_chunks",
    );

    let planted = config
        .replace("site: a", "")
        .replace(", replacement: ''", "")
        .replace(&format!("['{mock}']"), "[]")
        .replace("keep", "drop")
        .replace("job: far", "job: near");
    fs::write(&file, planted).unwrap();
    api.post("/-/reload").await.unwrap();
    wait_for(&api, 0).await;
    let (code, report) = printed(&line).await;
    let report = report.replace(&mock, "MOCK");
    let causes = report.lines().filter_map(|line| {
        line.strip_prefix("the setting ")?
            .strip_suffix(" (1 setting)")
    });
    let wanted = [
        "`alert_relabel_configs` differs",
        "`alertmanagers.0` exists only in Pleiades",
        "`alertmanagers.MOCK` exists only in Prometheus",
        "`alertmanagers.http://MOCK/api/v2/alerts` exists only in Prometheus",
        "`external_labels.site` exists only in Prometheus",
        "`remote_read.http://MOCK/read` differs",
        "`remote_write.http://me:xxxxx@MOCK/write` differs",
    ];
    assert_eq!(
        (code, Vec::from_iter(causes)),
        (1, wanted.into()),
        "{report}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn samples_that_prometheus_has_only_out_of_order_are_missed_and_then_imported() {
    let dir = tempfile::tempdir().unwrap();
    let config =
        "global: {external_labels: {site: a}}\nstorage: {tsdb: {out_of_order_time_window: 7d}}";
    let file = dir.path().join("own.yml");
    fs::write(&file, config).unwrap();
    let (_peer, peer) = prometheus(&dir.path().join("peer"), config).await;
    let (_own, api) = start_all(&file, &dir.path().join("own"), &["--web.enable-admin-api"]).await;
    let end = now() as i64 * 1000;
    // One late series has a label of its own that equals the external one.
    for (ship, site, ages) in [
        ("near", "", 15..16),
        ("far", "", 2880..3000),
        ("far", "a", 2880..2900),
    ] {
        let labels = Labels::from_pairs([("__name__", ship), ("instance", ship), ("site", site)]);
        let samples = ages.rev().map(|age| (end - 60_000 * age, 1.0));
        assert_eq!(
            peer.write(write_request([(labels, samples)]))
                .await
                .unwrap(),
            204
        );
    }
    let compare = ["compare", "--url", api.url(), "--against", peer.url()];
    assert_prints(printed(&compare).await, 1, r#"{__name__="far"}"#);
    assert_prints(
        printed(&["import", "--url", api.url(), peer.url()]).await,
        0,
        "Imported 141 samples",
    );
    assert_eq!(
        api.value("count_over_time(far{site='a'}[7d])")
            .await
            .unwrap(),
        20.0
    );
    assert_prints(printed(&compare).await, 0, "Nothing differs.");

    // This one answers queries with the samples of the first, and its remote read returns only its own.
    let config = format!(
        "remote_read: [{{url: '{}/api/v1/read', read_recent: true}}]",
        api.url()
    );
    let (_front, front) = prometheus(&dir.path().join("front"), &config).await;
    let start = format!("--start={}", end / 1000 - 3 * 86_400);
    let import = printed(&["import", &start, "--url", api.url(), front.url()]).await;
    assert_prints(import, 1, "its remote read returns none");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_comparison_that_could_not_find_missing_history_fails() {
    let dir = tempfile::tempdir().unwrap();
    let (_peer, peer) = prometheus(&dir.path().join("peer"), "").await;
    let file = dir.path().join("own.yml");
    fs::write(
        &file,
        format!("remote_read: [{{url: '{}/api/v1/read'}}]", peer.url()),
    )
    .unwrap();
    let (_own, api) = start_all(&file, &dir.path().join("own"), &[]).await;
    for (url, against, flag, wanted) in [
        (
            &api,
            &peer,
            "--ignore-setting=remote_read",
            "compare without that entry",
        ),
        (&api, &peer, "--start=2999-01-01", "in the future"),
        (&api, &api, "--json", "the same server"),
        (&peer, &api, "--json", "belongs in --against"),
    ] {
        let line = [
            "compare",
            "--url",
            url.url(),
            "--against",
            against.url(),
            flag,
        ];
        assert_prints(printed(&line).await, 2, wanted);
    }
}
