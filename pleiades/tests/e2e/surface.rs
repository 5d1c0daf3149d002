//! The routes, the fields of JSON answers and the metrics of every release exist in this build.
//!
//! The test collects what a cluster with all kinds of targets and rules answers. Add new routes to the lists below, so that the next
//! release pins them.
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    time::Duration,
};

use harness::{Api, until};
use http::Method;
use serde_json::Value;

use crate::support::{Pages, now, pleiades, start_cluster};

const OF_ALL_ROLES: &str = "/-/healthy /-/ready /metrics";
const OF_DISCOVERERS: &str = "/ /status";
const OF_INGESTERS: &str = "/ /status /targets";
const OF_QUERIERS: &str = "/ /alertmanager-discovery /alerts /cardinality /cluster /config /explore /flags /graph /licenses \
    /queries /query /rules /service-discovery /status /targets /tsdb-status /-/reload";
/// The requests below `/api/v1/`. RANGE stands for the last minute.
const OF_THE_API: &str = "
    query?query=1 query?query=sum( query?query=level query?query=native query?query=level[1m] query?query=native[1m]
    query?query=rate(level[1m]) query?query=level&limit=1 query?query=sum(level)&stats=all
    query_range?query=sum(level)&RANGE&step=1&stats=all query_range?query=native&RANGE&step=1
    query_range?query=level&RANGE&step=1&explain=true query_exemplars?query=traced_total
    format_query?query=up parse_query?query=topk(1,-rate(a{b='c'}[1m]))/on(b)group_left(d)(max_over_time(e[5m:]))
    parse_query?query=(a) parse_query?query='a' parse_query?query=a%2Bon(b)group_left(c)d parse_query?query=a[1m]
    parse_query?query=a[1m:] parse_query?query=sum(a)by(b)
    labels label/job/values series?match[]=level metadata?metric=pages_total
    targets targets/metadata?match_target={job='pages'} targets/trace?name=127.0.0.1 scrape_pools
    targets/relabel_steps?scrapePool=dropped&labels=%7B%22job%22:%22a%22%7D
    why?query=sum(level)&RANGE rules rules?group_limit=1 alerts alerts/episodes alerts/routing alertmanagers notifications features
    status/buildinfo status/cardinality?by=job status/cluster status/config status/copies status/discovery status/explosions status/flags status/largest_targets status/runtimeinfo status/senders status/tsdb
    whoami status/active_queries status/top_queries status/usage status/usage/drop?match[]=level
    status/walreplay write admin/tsdb/snapshot admin/tsdb/clean_tombstones admin/tsdb/delete_series?match[]=nothing";

const CONFIG: &str = "\
- {job_name: native, metrics_path: /native, scrape_native_histograms: true, static_configs: [{targets: [PAGES]}]}
- {job_name: exemplar, metrics_path: /exemplar, static_configs: [{targets: [PAGES]}]}
- {job_name: down, metrics_path: /garbage, static_configs: [{targets: [PAGES]}]}
- {job_name: invalid, static_configs: [{targets: [PAGES], labels: {__scrape_interval__: often}}]}
- job_name: dropped
  static_configs: [{targets: [PAGES]}]
  relabel_configs:
  - {action: hashmod, source_labels: [job], modulus: 2, target_label: shard}
  - {action: keep, source_labels: [job], regex: other}
- {job_name: skipped, lightsail_sd_configs: [{region: none, endpoint: 'http://PAGES'}]}
rule_files: [rules.yml]
alerting:
  alertmanagers:
  - static_configs: [{targets: [PAGES]}, {targets: [PAGES], labels: {unused: 'yes'}}]
    relabel_configs: [{action: drop, source_labels: [unused], regex: 'yes'}]
";
const RULES: &str = "\
groups:
- name: good
  rules:
  - {record: level:sum, expr: sum(level), labels: {team: a}}
  - {alert: Firing, expr: vector(1), labels: {severity: page}, annotations: {summary: always}}
  - {alert: Kept, expr: absent(level:sum offset 2s), keep_firing_for: 1h}
- name: failing
  rules:
  - {record: conflict, expr: level + on () level}
  - {alert: Conflict, expr: level + on () level}
";

/// Adds the path and the type of each value in `value`.
fn describe(path: &str, value: &Value, surface: &mut BTreeSet<String>) {
    let kind = match value {
        Value::Null => "",
        Value::Bool(_) => " boolean",
        Value::Number(_) => " number",
        Value::String(_) => " string",
        Value::Array(items) => {
            for item in items {
                describe(&format!("{path}[]"), item, surface);
            }
            " array"
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                describe(&format!("{path}.{name}"), field, surface);
            }
            ""
        }
    };
    surface.insert(format!("{path}{kind}"));
}

/// Adds the methods that the route of `request` accepts, and the fields of its answers.
async fn describe_route(role: &str, api: &Api, request: &str, surface: &mut BTreeSet<String>) {
    let route = request.split('?').next().unwrap();
    let range = format!("start={:.0}&end={:.0}", now() - 60.0, now());
    let request = request.replace("RANGE", &range);
    for method in [Method::GET, Method::POST, Method::PUT] {
        let (status, body) = api.send(method.clone(), &request).await.unwrap();
        if status == 404 || status == 405 {
            continue;
        }
        surface.insert(format!("{role} {route} {method}"));
        if let Ok(answer) = serde_json::from_str(&body) {
            describe(&format!("{role} {route} $"), &answer, surface);
        }
    }
}

/// Adds the type of each metric, and the labels of its series.
fn describe_metrics(role: &str, page: &str, surface: &mut BTreeSet<String>) {
    for line in page.lines() {
        if let Some(name_and_type) = line.strip_prefix("# TYPE ") {
            surface.insert(format!("{role} {name_and_type}"));
        } else if !line.starts_with('#')
            && let Some((name, labels)) = line.split_once('{')
        {
            let labels = labels.split("\",").filter_map(|pair| pair.split_once('='));
            surface.extend(labels.map(|(label, _)| format!("{role} {name}{{{label}}}")));
        }
    }
}

/// Adds a row of the reference for each metric on `page`, after the role.
fn document_metrics(role: &str, page: &str, rows: &mut BTreeSet<(String, String)>) {
    let comments = |prefix| {
        let lines = page
            .lines()
            .filter_map(move |line| line.strip_prefix(prefix));
        lines.filter_map(|line| line.split_once(' '))
    };
    let types: BTreeMap<_, _> = comments("# TYPE ").collect();
    for (name, help) in comments("# HELP ") {
        let series = page.lines().filter_map(|line| line.split_once('{'));
        let own = series
            .filter(|(metric, _)| *metric == name || metric.strip_suffix("_count") == Some(name));
        let pairs =
            own.flat_map(|(_, labels)| labels.split("\",").filter_map(|pair| pair.split_once('=')));
        let labels = Vec::from_iter(BTreeSet::from_iter(
            pairs.map(|(label, _)| format!(" `{label}`")),
        ))
        .join(",");
        // Without a series, the page does not show the labels, and the row matches any.
        let row = format!("| `{name}` | {} | {help} |{labels}", types[name]);
        rows.insert((role.to_owned(), row));
    }
}

/// Moves the rows that all four roles have to a section of their own.
fn with_common_rows_once(rows: &BTreeSet<(String, String)>) -> BTreeSet<(String, String)> {
    let place = |(role, row): &(String, String)| {
        let n_roles = rows.iter().filter(|(_, other)| other == row).count();
        let section = if n_roles == 4 { "all roles" } else { role };
        (section.to_owned(), row.clone())
    };
    rows.iter().map(place).collect()
}

/// Checks that the reference has `rows`, or writes it. Some metrics appear only after their first event, so its other rows stay.
fn check_reference(mut rows: BTreeSet<(String, String)>) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/metrics.md");
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        rows = with_common_rows_once(&rows);
        for section in fs::read_to_string(&path).unwrap().split("\n## ").skip(1) {
            let role = section.lines().next().unwrap();
            for row in section.lines().filter(|line| line.starts_with("| `")) {
                let row = row.strip_suffix(" |").unwrap();
                rows.retain(|new| new.0 != role || !row.starts_with(&new.1));
                let is_same = |other: &str| other.split('`').nth(1) == row.split('`').nth(1);
                if !rows.iter().any(|new| new.0 == role && is_same(&new.1)) {
                    rows.insert((role.to_owned(), row.to_owned()));
                }
            }
        }
        let mut page = "# Metrics\n\nEach process serves its metrics at `/metrics`, and `pleiades all` those of all roles.\n\
            `UPDATE_EXPECT=1 cargo test -p pleiades --test e2e surface` generates this page from a running cluster.\n"
            .to_owned();
        for of_role in Vec::from_iter(&rows).chunk_by(|a, b| a.0 == b.0) {
            page += &format!(
                "\n## {}\n\n| metric | type | meaning | labels |\n|---|---|---|---|\n",
                of_role[0].0
            );
            page.extend(of_role.iter().map(|(_, row)| format!("{row} |\n")));
        }
        fs::write(&path, page).unwrap();
    }
    let page = fs::read_to_string(path).unwrap();
    let missing = Vec::from_iter(rows.iter().filter(|(_, row)| !page.contains(row)));
    assert!(
        missing.is_empty(),
        "docs/reference/metrics.md lacks {missing:#?}"
    );
}

/// Adds the fields of the JSON that commands print and write.
async fn describe_commands(dir: &Path, api: &Api, surface: &mut BTreeSet<String>) {
    let [data, config] =
        ["data", "prometheus.yml"].map(|name| dir.join(name).display().to_string());
    let commands: [(&str, &[&str]); 3] = [
        ("ring", &["--json", "--data-dir", &data]),
        ("query instant", &["-o", "json", api.url(), "level"]),
        (
            "check service-discovery",
            &["--timeout=1s", &config, "pages"],
        ),
    ];
    for (command, arguments) in commands {
        let line: Vec<_> = command
            .split(' ')
            .chain(arguments.iter().copied())
            .collect();
        let printed = serde_json::from_slice(&pleiades(&line).await.stdout);
        let path = format!("pleiades {command} $");
        describe(&path, &printed.unwrap_or_default(), surface);
    }
    let roster = fs::read(dir.join("data/cluster.json")).unwrap();
    let roster = serde_json::from_slice(&roster).unwrap();
    describe("cluster.json $", &roster, surface);
}

#[tokio::test(flavor = "multi_thread")]
async fn released_routes_fields_and_metrics_exist() {
    let dir = tempfile::tempdir().unwrap();
    let pages = Pages::start().await;
    // Targets are placed by their random port, and each ingester must list one of these.
    let config = pages.config(12, "1s") + &CONFIG.replace("PAGES", &pages.address());
    fs::write(dir.path().join("prometheus.yml"), config).unwrap();
    fs::write(dir.path().join("rules.yml"), RULES).unwrap();
    let flags = [
        "--discoverer-arg=--config.skip-unsupported-sd",
        "--ingester-arg=--enable-feature=exemplar-storage",
        "--querier-arg=--enable-feature=promql-per-step-stats",
        "--querier-arg=--web.enable-admin-api",
        "--querier-arg=--web.enable-lifecycle",
        "--querier-arg=--web.enable-remote-write-receiver",
    ];
    let cluster = start_cluster(dir.path(), &flags).await;
    if testdata::records_surface() {
        // A comparison waits for the lines that it knows. A recording cannot.
        tokio::time::sleep(Duration::from_secs(20)).await;
    }

    let (mut routes, mut metrics, mut rows) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    until("nothing is missing", async || {
        for member in cluster.members().unwrap() {
            let (role, api) = (member.role.as_str(), member.api());
            let (own, below_api) = match role {
                "discoverer" => (OF_DISCOVERERS, ""),
                "ingester" => (OF_INGESTERS, ""),
                "querier" => (OF_QUERIERS, OF_THE_API),
                _ => ("", ""),
            };
            let pages = [OF_ALL_ROLES, own]
                .into_iter()
                .flat_map(str::split_whitespace);
            let calls = below_api
                .split_whitespace()
                .map(|call| format!("/api/v1/{call}"));
            for request in pages.map(str::to_owned).chain(calls) {
                describe_route(role, &api, &request, &mut routes).await;
            }
            let (_, page) = api.send(Method::GET, "/metrics").await?;
            describe_metrics(role, &page, &mut metrics);
            document_metrics(role, &page, &mut rows);
        }
        describe_commands(dir.path(), &cluster.api(), &mut routes).await;
        testdata::check_released("routes.txt", &routes).map_err(anyhow::Error::msg)?;
        testdata::check_released("metrics.txt", &metrics).map_err(anyhow::Error::msg)
    })
    .await;
    check_reference(rows);
}
