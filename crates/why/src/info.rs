//! Adds the labels of info metrics to the leaves, such as the version in `app_build_info` and the node in `kube_pod_info`.
use std::collections::BTreeMap;

use foldhash::{HashMap, HashSet};
use model::{Labels, METRIC_NAME, MatchOp, Matcher, Series, Steps, Timestamp};

use crate::{
    Result,
    dimension::{self, Dimension, InfoJoin},
    reader::Reader,
    restrict::{list, selector},
    table::Leaf,
};

/// The labels that identify a target, a pod and a node, with the names of the info metrics about each.
const JOINS: [(&[&str], &str); 3] = [
    (&["job", "instance"], ".+_info"),
    (&["namespace", "pod"], "kube_pod_info|kube_pod_labels"),
    (&["node"], "kube_node_info|kube_node_labels"),
];
/// The labels that a scrape of kube-state-metrics gives to all series.
const EXPORTER_LABELS: [&str; 6] = [
    METRIC_NAME,
    "job",
    "instance",
    "container",
    "endpoint",
    "service",
];
/// A selector lists at most so many values of a label.
const MAX_LISTED: usize = 100;

/// Returns the labels that the info metrics have at the second of `times`, or else at the first, unless the leaves have a label of that name.
pub(crate) fn dimensions(
    reader: &mut Reader<'_>,
    own: &[Dimension],
    leaves: &[Leaf],
    times: [Timestamp; 2],
) -> Result<Vec<Dimension>> {
    let find = |name: &str| own.iter().find(|dimension| dimension.name == name);
    let mut all = Vec::new();
    for (on, names) in JOINS {
        let Some(keys) = Option::<Vec<_>>::from_iter(on.iter().map(|name| find(name))) else {
            continue;
        };
        let listed = keys.iter().filter(|key| key.values.len() <= MAX_LISTED);
        let matchers = listed
            .map(|key| Matcher::any_of(&key.name, key.values[1..].iter().map(String::as_str)));
        let selector = selector(
            "",
            matchers
                .chain([Matcher::new(MatchOp::Regex, METRIC_NAME, names)])
                .flatten()
                .collect(),
        );
        // A metric with a series for each disk or table is not about its target.
        let by = format!("{METRIC_NAME}, {}", list(on));
        // Each replica of kube-state-metrics is counted by itself.
        let distinct = format!("count by ({by}, job, instance) ({selector})");
        let query = format!("{selector} == 1 and on ({by}) {distinct} == 1");
        let before = reader.query(&query, Steps::Instant(times[0]))?;
        let after = reader.query(&query, Steps::Instant(times[1]))?;
        let mut metrics: BTreeMap<&str, HashMap<Vec<&str>, Labels>> = BTreeMap::new();
        for Series { labels, .. } in before.iter().chain(&after) {
            let added =
                labels.filtered(|name| find(name).is_none() && !EXPORTER_LABELS.contains(&name));
            metrics
                .entry(labels.metric_name())
                .or_default()
                .insert(on.iter().map(|name| labels.value(name)).collect(), added);
        }
        for (metric, by_key) in metrics {
            if !dimension::fit(by_key.values(), own.len() + all.len(), leaves.len()) {
                reader.warn(format!("the labels of {metric} were not searched, since the expression has too many series for them"));
                continue;
            }
            let old = HashSet::from_iter(
                before
                    .iter()
                    .filter(|series| series.labels.metric_name() == metric)
                    .flat_map(|series| series.labels.iter()),
            );
            let labels = (0..leaves.len()).map(|leaf| {
                by_key.get(&Vec::from_iter(
                    keys.iter().map(|key| key.values[key.of(leaf)].as_str()),
                ))
            });
            for mut dimension in Dimension::all(labels, leaves) {
                dimension.info = Some(InfoJoin {
                    metric: metric.to_owned(),
                    on,
                });
                // An upgrade in place keeps the leaves, and changes only the info metric.
                for (value, is_new) in dimension.values.iter().zip(&mut dimension.is_new).skip(1) {
                    *is_new |= !old.is_empty()
                        && !old.contains(&(dimension.name.as_str(), value.as_str()));
                }
                all.extend(dimension.is_telling().then_some(dimension));
            }
        }
    }
    Ok(all)
}
