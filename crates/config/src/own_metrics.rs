//! Finds the metrics in an expression that Prometheus has about itself, and Pleiades lacks. A rule that reads one falls silent after a switch.
use std::collections::BTreeSet;

use model::{METRIC_NAME, MatchOp, Matcher};

/// The `prometheus_*` metrics of Pleiades, each with its type. A test holds the list equal to `docs/reference/metrics.md`.
const EXPOSED: &str = include_str!("own_metrics.txt");
/// What follows `prometheus_` in the names of Prometheus itself. Others, such as `prometheus_operator_*`, belong to other programs.
const SUBSYSTEMS: &str = "agent_ api_ engine_ http_ notifications_ remote_read_ remote_storage_ rule_ sd_ target_ template_ treecache_ tsdb_ wal_ web_";
/// Prometheus has renamed these. Its own alerts still read them, beside the new names.
const RENAMED: [&str; 2] = [
    "prometheus_remote_storage_failed_samples_total",
    "prometheus_remote_storage_succeeded_samples_total",
];
/// The labels that a metric has only in Prometheus.
const ABSENT_LABELS: [(&str, &str); 2] = [
    ("prometheus_tsdb_head_samples_appended_total", "type"),
    ("prometheus_sd_refresh_", "config"),
];

/// Describes each such metric in `expression`, in words that can follow "the rule reads".
pub fn absent_own_metrics(expression: &str) -> BTreeSet<String> {
    let expr = promql::parse_with(expression, promql::Options::ALL);
    let selectors = expr.iter().flat_map(|expr| expr.selectors());
    selectors.filter_map(absence).collect()
}

fn absence(selector: &[Matcher]) -> Option<String> {
    let is_name = |one: &&Matcher| one.name() == METRIC_NAME && one.op() == MatchOp::Equal;
    let name = selector.iter().find(is_name)?.value();
    let rest = name.strip_prefix("prometheus_")?;
    if !SUBSYSTEMS.split(' ').any(|one| rest.starts_with(one)) || RENAMED.contains(&name) {
        return None;
    }
    for (metric, label) in ABSENT_LABELS {
        let needs = |one: &Matcher| one.name() == label && !one.matches_empty();
        if name.starts_with(metric) && selector.iter().any(needs) {
            return Some(format!(
                "{name} by the label `{label}`, which it lacks in Pleiades"
            ));
        }
    }
    for (metric, kind) in EXPOSED.lines().filter_map(|line| line.split_once(' ')) {
        match (name.strip_prefix(metric), kind) {
            (Some(""), "histogram") => {
                return Some(format!(
                    "{name}, which is a classic histogram in Pleiades: use histogram_quantile on {name}_bucket"
                ));
            }
            (Some(""), _)
            | (Some("_sum" | "_count"), "histogram" | "summary")
            | (Some("_bucket"), "histogram") => return None,
            _ => {}
        }
    }
    Some(format!(
        "{name}, which only Prometheus has about itself: see docs/reference/differences.md for replacements"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_falls_silent_is_named() {
        for (expression, wanted) in [
            (
                "rate(prometheus_tsdb_reloads_failures_total[1h]) > 0",
                "only Prometheus",
            ),
            (
                "{__name__='prometheus_tsdb_head_series_not_found_total'}",
                "only Prometheus",
            ),
            (
                "prometheus_engine_query_duration_seconds{quantile='0.9'}",
                "histogram_quantile",
            ),
            (
                "prometheus_tsdb_head_samples_appended_total{type='float'}",
                "`type`",
            ),
        ] {
            let found = String::from_iter(absent_own_metrics(expression));
            assert!(found.contains(wanted), "{expression}: {found}");
        }
        let fine = "prometheus_operator_ready or prometheus_tsdb_head_series_created_total or prometheus_engine_query_duration_seconds_sum \
            or prometheus_rule_evaluation_duration_seconds{quantile='0.9'} or prometheus_remote_storage_failed_samples_total or up";
        assert_eq!(absent_own_metrics(fine), BTreeSet::new());
    }

    #[test]
    fn the_list_is_that_of_the_reference() {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../docs/reference/metrics.md"
        );
        let page = std::fs::read_to_string(path)
            .unwrap()
            .replace(['|', '`'], "");
        let rows = page.lines().filter(|line| line.starts_with(" prometheus_"));
        let rows = rows.map(|row| Vec::from_iter(row.split_whitespace().take(2)).join(" ") + "\n");
        expect_test::expect_file!["own_metrics.txt"]
            .assert_eq(&String::from_iter(BTreeSet::from_iter(rows)));
    }
}
