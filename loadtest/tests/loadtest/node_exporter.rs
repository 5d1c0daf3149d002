//! Pleiades and Prometheus scrape the same node exporter and store the same series.
use std::collections::{BTreeMap, BTreeSet};

use anyhow::bail;
use harness::{Api, Process, command, free_address, until};
use model::Labels;
use serde_json::Value;

use crate::support::{NODE_EXPORTER, labels, pleiades, prometheus, wait_for_series};

/// Series that never change while the machine is up and the exporter runs.
const CONSTANTS: [&str; 8] = [
    "go_info",
    "node_boot_time_seconds",
    "node_exporter_build_info",
    "node_memory_MemTotal_bytes",
    "node_os_info",
    "node_uname_info",
    "process_start_time_seconds",
    "up",
];
/// The series that both add to each scrape.
const SYNTHETIC: [&str; 5] = [
    "scrape_duration_seconds",
    "scrape_samples_post_metric_relabeling",
    "scrape_samples_scraped",
    "scrape_series_added",
    "up",
];
/// Selects all samples of the test.
const RUN: &str = "{job=\"node\"}[5m]";

/// Samples by series, each with its time and the value as text.
type Samples = BTreeMap<Labels, Vec<(f64, String)>>;

/// Returns all samples of the exporter on `server`.
async fn stored(server: &Api) -> anyhow::Result<Samples> {
    let series = server.query(RUN, None).await?.into_iter();
    Ok(series.map(|one| (labels(&one), one.samples)).collect())
}

/// Converts the labels of Debian's Prometheus 2.42 to those of Prometheus 3, which normalizes the values of `le` and
/// `quantile` to floats: `1.0` instead of `1`.
fn as_prometheus_3(labels: &Labels) -> Labels {
    let is_whole = |value: &str| value.bytes().all(|b| b.is_ascii_digit());
    let value = |name: &str, value: &str| match name {
        "quantile" | "le" if is_whole(value) => format!("{value}.0"),
        _ => value.to_owned(),
    };
    Labels::from_pairs(labels.iter().map(|(n, v)| (n, value(n, v))))
}

/// Succeeds if both have the same series.
fn same_series(ours: &Samples, theirs: &Samples) -> anyhow::Result<()> {
    let ours: BTreeSet<&Labels> = ours.keys().collect();
    let theirs: BTreeSet<&Labels> = theirs.keys().collect();
    let different: Vec<_> = ours.symmetric_difference(&theirs).take(10).collect();
    if different.is_empty() {
        Ok(())
    } else {
        bail!("only one server has {different:?}")
    }
}

/// Returns the names of the series that are constant on both servers. Fails if their values differ.
///
/// The scrapes of both servers must overlap. Otherwise a value could change between them and look constant on both.
fn same_constants<'s>(ours: &'s Samples, theirs: &Samples) -> anyhow::Result<BTreeSet<&'s str>> {
    let mut constants = BTreeSet::new();
    let span = |samples: &[(f64, String)]| Some((samples.first()?.0, samples.last()?.0));
    for (labels, ours) in ours {
        let theirs = &theirs[labels];
        let (Some((a, b)), Some((c, d))) = (span(ours), span(theirs)) else {
            continue;
        };
        if a.max(c) >= b.min(d) {
            bail!("{labels}: {ours:?} and {theirs:?} do not overlap");
        }
        let is_constant = |samples: &[(f64, String)]| samples.iter().all(|s| s.1 == samples[0].1);
        if !is_constant(ours) || !is_constant(theirs) {
            continue;
        }
        if ours[0].1 != theirs[0].1 {
            bail!("{labels} is {ours:?} and {theirs:?}");
        }
        constants.insert(labels.get("__name__").unwrap_or_default());
    }
    Ok(constants)
}

/// The compared lists of `/api/v1/status/tsdb`. Debian's Prometheus ignores the limit and returns only the top entries.
const CARDINALITIES: [&str; 3] = [
    "seriesCountByMetricName",
    "labelValueCountByLabelName",
    "seriesCountByLabelValuePair",
];

/// Returns the cardinality statistics of `server`.
async fn cardinalities(server: &Api) -> Vec<BTreeMap<String, u64>> {
    let path = "/api/v1/status/tsdb?limit=10000";
    let answer = server.get(path).await.unwrap_or_default();
    let count = |one: &Value| Some((one["name"].as_str()?.to_owned(), one["value"].as_u64()?));
    let list = |name| answer["data"][name].as_array().into_iter().flatten();
    CARDINALITIES
        .iter()
        .map(|name| list(*name).filter_map(count).collect())
        .collect()
}

/// Succeeds if our lists contain all entries of theirs. Quantiles are skipped, as Prometheus 3 formats them differently.
fn same_cardinalities(
    ours: &[BTreeMap<String, u64>],
    theirs: &[BTreeMap<String, u64>],
) -> anyhow::Result<()> {
    for ((list, ours), theirs) in CARDINALITIES.iter().zip(ours).zip(theirs) {
        let theirs = theirs
            .iter()
            .filter(|(name, _)| !name.starts_with("quantile="));
        let other = theirs.clone().find(|(name, n)| ours.get(*name) != Some(*n));
        if let Some((name, n)) = other {
            bail!("{list}: {name} is {:?} and {n}", ours.get(name));
        }
        if theirs.count() < 5 {
            bail!("{list} is short");
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn both_store_the_same_series_and_constants_of_a_node_exporter() {
    let folder = tempfile::tempdir().unwrap();
    let address = free_address();
    let listen = format!("--web.listen-address={address}");
    let log = folder.path().join("exporter.log");
    let _exporter = Process::start(command(NODE_EXPORTER).arg(listen), &log).unwrap();
    let job = format!(
        "- job_name: node\n  scrape_interval: 1s\n  scrape_timeout: 1s\n  static_configs:\n  \
         - targets: ['{address}']\n    labels: {{machine: here}}\n"
    );
    let (_left, left) = pleiades(&folder.path().join("ours"), &job).await;
    let (_right, right) = prometheus(&folder.path().join("theirs"), &job).await;
    let twice = "count_over_time(node_uname_info[5m]) >= 2";
    wait_for_series([&left, &right], twice, 1).await;

    // File systems and network interfaces can appear during the test. Both servers see them after the next scrape.
    until("both have stored the same", async || {
        let (ours, theirs) = tokio::try_join!(stored(&left), stored(&right))?;
        let theirs: Samples = theirs
            .into_iter()
            .map(|(labels, samples)| (as_prometheus_3(&labels), samples))
            .collect();
        same_series(&ours, &theirs)?;
        let constants = same_constants(&ours, &theirs)?;
        let names: BTreeSet<&str> = ours.keys().filter_map(|l| l.get("__name__")).collect();
        for name in SYNTHETIC {
            assert!(names.contains(name), "{name} is missing");
        }
        for name in CONSTANTS {
            assert!(
                constants.contains(name),
                "{name} changes or is missing: {constants:?}"
            );
        }
        let (ours, theirs) = tokio::join!(cardinalities(&left), cardinalities(&right));
        same_cardinalities(&ours, &theirs)?;
        // A node exporter has far more metrics than the ones listed here.
        assert!(names.len() > 100, "{names:?}");
        Ok(())
    })
    .await;
}
