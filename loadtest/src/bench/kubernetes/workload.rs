//! The rule files and the queries of dashboards.
use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail, ensure};
use harness::Query;
use model::{Millis, Timestamp, format_duration, parse_duration};
use serde_json::Value;

use super::{cluster::Cluster, server::CLUSTER_NAME, view::View};

pub(super) const SHIPPED_DASHBOARDS: [&str; 4] = [
    "deploy/components/dashboards/kubernetes-cluster.json",
    "deploy/components/dashboards/kubernetes-namespace.json",
    "deploy/components/dashboards/kubernetes-node.json",
    "deploy/components/dashboards/kubernetes-pod.json",
];

/// The rule files of kube-prometheus that are about the exporters of the benchmark.
const KUBE_PROMETHEUS_RULES: [&str; 4] = [
    "kubePrometheus",
    "kubeStateMetrics",
    "kubernetesControlPlane",
    "nodeExporter",
];
const KUBE_PROMETHEUS_DASHBOARDS: [&str; 11] = [
    "k8s-resources-cluster",
    "k8s-resources-namespace",
    "k8s-resources-node",
    "k8s-resources-pod",
    "namespace-by-pod",
    "k8s-resources-multicluster",
    "k8s-resources-nodes-overview",
    "node-cluster-rsrc-use",
    "apiserver",
    "kubelet",
    "node-rsrc-use",
];

/// What a system evaluates.
pub(super) struct Workload {
    /// The texts of the rule files.
    rules: Vec<String>,
    pub(super) dashboards: Vec<Dashboard>,
}

pub(super) struct Dashboard {
    pub(super) name: String,
    templates: Vec<Template>,
}

/// A query of a panel.
struct Template {
    /// The expression, with Grafana's variables.
    text: String,
    /// Tables and stats mostly ask only for the end of the range.
    is_instant: bool,
    min_step: Millis,
}

#[derive(serde::Deserialize)]
struct RuleFile {
    groups: Vec<RuleGroup>,
}

/// The fields of a group that determine its recorded series.
#[derive(serde::Deserialize)]
pub(super) struct RuleGroup {
    pub(super) name: String,
    pub(super) interval: Option<String>,
    #[serde(default)]
    pub(super) labels: BTreeMap<String, String>,
    pub(super) rules: Vec<Rule>,
}

#[derive(serde::Deserialize)]
pub(super) struct Rule {
    pub(super) record: Option<String>,
    pub(super) expr: String,
    #[serde(default)]
    pub(super) labels: BTreeMap<String, String>,
}

impl Workload {
    /// Reads the rule files and the dashboards.
    pub(super) fn load(rules: &[PathBuf], dashboards: &[PathBuf]) -> anyhow::Result<Self> {
        let mut texts = Vec::new();
        for file in &files(rules, &["yml", "yaml"])? {
            let text =
                fs::read_to_string(file).with_context(|| format!("read {}", file.display()))?;
            // Prometheus refuses this field of Thanos and Pleiades.
            let is_common =
                |line: &&str| !line.trim_start().starts_with("partial_response_strategy:");
            texts.push(text.split_inclusive('\n').filter(is_common).collect());
        }
        let dashboards = files(dashboards, &["json"])?.into_iter().map(|file| {
            Dashboard::load(&file).with_context(|| format!("read the dashboard {}", file.display()))
        });
        Ok(Self {
            rules: texts,
            dashboards: dashboards.collect::<Result<_, _>>()?,
        })
    }

    /// Reads the rules and dashboards from the manifests in a `checkout` of kube-prometheus.
    pub(super) fn of_kube_prometheus(checkout: &Path) -> anyhow::Result<Self> {
        let manifest = |name: &str| -> anyhow::Result<Value> {
            let path = checkout.join(format!("manifests/{name}.yaml"));
            let reading = || format!("read {}", path.display());
            serde_saphyr::from_str(&fs::read_to_string(&path).with_context(reading)?)
                .with_context(reading)
        };
        let rules = |name| Ok(manifest(&format!("{name}-prometheusRule"))?["spec"].to_string());
        let config_maps = manifest("grafana-dashboardDefinitions")?;
        let dashboard = |name: &str| {
            let mut items = config_maps["items"].as_array().into_iter().flatten();
            let json = items.find_map(|item| item["data"][format!("{name}.json")].as_str());
            json.context("this version of kube-prometheus lacks it")
                .and_then(|json| Dashboard::parse(name, json))
                .with_context(|| format!("read the dashboard {name}"))
        };
        Ok(Self {
            rules: KUBE_PROMETHEUS_RULES
                .into_iter()
                .map(rules)
                .collect::<anyhow::Result<_>>()?,
            dashboards: KUBE_PROMETHEUS_DASHBOARDS
                .into_iter()
                .map(dashboard)
                .collect::<anyhow::Result<_>>()?,
        })
    }

    pub(super) fn rule_groups(&self) -> anyhow::Result<Vec<RuleGroup>> {
        let mut groups = Vec::new();
        for text in &self.rules {
            let file: Value = serde_saphyr::from_str(text).context("parse a rule file")?;
            groups.extend(
                serde_json::from_value::<RuleFile>(file)
                    .context("parse a rule file")?
                    .groups,
            );
        }
        Ok(groups)
    }

    /// Writes the rule files into `folder`. Their paths set the times of evaluations, which therefore differ between folders.
    pub(super) fn write_rules(&self, folder: &Path) -> std::io::Result<Vec<PathBuf>> {
        let write = |(number, text)| {
            let path = folder.join(format!("rules-{number}.yml"));
            fs::write(&path, text).map(|()| path)
        };
        self.rules.iter().enumerate().map(write).collect()
    }
}

impl Dashboard {
    fn load(file: &Path) -> anyhow::Result<Self> {
        let name = file.file_stem().unwrap_or_default().to_string_lossy();
        Self::parse(&name, &fs::read_to_string(file)?)
    }

    fn parse(name: &str, json: &str) -> anyhow::Result<Self> {
        let mut templates = Vec::new();
        find_queries(&serde_json::from_str(json)?, Millis::ZERO, &mut templates);
        ensure!(!templates.is_empty(), "it has no query");
        for template in &templates {
            fill(
                &template.text,
                &variables(View::LAST_HOUR, Millis::ZERO, "", "", ""),
            )?;
        }
        Ok(Self {
            name: name.to_owned(),
            templates,
        })
    }

    /// Returns the queries that Grafana sends at the time `end`, for the oldest pod that the first node has at `at`.
    pub(super) fn queries(
        &self,
        cluster: Cluster,
        at: Timestamp,
        view: View,
        end: Timestamp,
    ) -> anyhow::Result<Vec<Query>> {
        let pod = cluster.pods(0, at).min_by_key(|pod| pod.life.start);
        let pod = pod.context("a node has no pods")?;
        let query = |template: &Template| {
            let step = view.step(template.min_step);
            let owner = &pod.deployment;
            let text = fill(
                &template.text,
                &variables(view, step, &owner.namespace, &owner.name, &pod.name),
            )?;
            Ok(if template.is_instant {
                Query::instant(text, end.as_seconds())
            } else {
                Query {
                    text,
                    end: end.floor(step).as_seconds(),
                    range: Some((view.span, step)),
                }
            })
        };
        self.templates.iter().map(query).collect()
    }
}

/// Returns the names and values of the variables that dashboards may use.
fn variables(
    view: View,
    step: Millis,
    namespace: &str,
    workload: &str,
    pod: &str,
) -> [(&'static str, String); 10] {
    let [step, span, rate_interval] =
        [step, view.span, view.rate_interval(step)].map(format_duration);
    [
        ("__interval", step.as_str()),
        ("__range", &span),
        ("__rate_interval", &rate_interval),
        ("cluster", CLUSTER_NAME),
        ("instance", "node-0"),
        ("namespace", namespace),
        ("node", "node-0"),
        ("pod", pod),
        ("type", "deployment"),
        ("workload", workload),
    ]
    .map(|(name, value)| (name, value.to_owned()))
}

/// Replaces `$name` and `${name}` in `template`.
fn fill(template: &str, variables: &[(&str, String)]) -> anyhow::Result<String> {
    let mut parts = template.split('$');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let end = part.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let (name, rest) = match part.strip_prefix('{').and_then(|part| part.split_once('}')) {
            Some(in_braces) => in_braces,
            None => part.split_at(end.unwrap_or(part.len())),
        };
        match variables.iter().find(|(known, _)| *known == name) {
            Some((_, value)) => text.extend([value.as_str(), rest]),
            // The end of a regular expression, or one of its groups.
            None if name.bytes().all(|byte| byte.is_ascii_digit()) => text.extend(["$", part]),
            None => {
                let known = Vec::from_iter(variables.iter().map(|(name, _)| *name)).join(", ");
                bail!("the variable ${name} has no value; these have one: {known}");
            }
        }
    }
    Ok(text)
}

/// Collects the queries in `json`, which is part of a panel with the minimum interval `min_step`.
fn find_queries(json: &Value, min_step: Millis, found: &mut Vec<Template>) {
    let own = json["interval"]
        .as_str()
        .and_then(|text| parse_duration(text).ok());
    let min_step = own.unwrap_or(min_step);
    found.extend(json["expr"].as_str().map(|text| Template {
        text: text.to_owned(),
        is_instant: json["instant"] == true,
        min_step,
    }));
    let fields = json
        .as_object()
        .into_iter()
        .flat_map(|fields| fields.values());
    for inner in json.as_array().into_iter().flatten().chain(fields) {
        find_queries(inner, min_step, found);
    }
}

/// Returns `paths`, with each folder replaced by its files that have one of `extensions`.
fn files(paths: &[PathBuf], extensions: &[&str]) -> anyhow::Result<Vec<PathBuf>> {
    let mut all = Vec::new();
    for path in paths {
        if !path.is_dir() {
            all.push(path.clone());
            continue;
        }
        let entries = fs::read_dir(path).with_context(|| format!("list {}", path.display()))?;
        let mut files = entries
            .map(|entry| Ok(entry?.path()))
            .collect::<anyhow::Result<Vec<_>>>()?;
        files.retain(|file| {
            extensions
                .iter()
                .any(|wanted| file.extension() == Some(wanted.as_ref()))
        });
        files.sort();
        all.extend(files);
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_filled_and_unknown_ones_are_named() {
        let variables = variables(View::LAST_HOUR, Millis::ZERO, "n", "w", "p");
        let filled = fill(
            r#"f(a{pod=~"${pod}x$"}[$__rate_interval], "$1")"#,
            &variables,
        );
        assert_eq!(filled.unwrap(), r#"f(a{pod=~"px$"}[2m], "$1")"#);
        let error = fill("a{zone='$zone'}", &variables).unwrap_err().to_string();
        assert!(
            error.starts_with("the variable $zone has no value"),
            "{error}"
        );
    }

    fn queries(dashboard: &Dashboard) -> Vec<Query> {
        let cluster = Cluster::new(1, Millis::from_seconds(120));
        let at = Timestamp::from_millis(7_290_000);
        dashboard.queries(cluster, at, View::LAST_HOUR, at).unwrap()
    }

    #[test]
    fn panels_are_sent_as_grafana_sends_them() {
        let json = r#"{"panels": [{"interval": "1m", "targets": [{"expr": "a"}, {"expr": "b", "instant": true}]}]}"#;
        let queries = queries(&Dashboard::parse("", json).unwrap());
        assert_eq!(
            Vec::from_iter(queries.iter().map(Query::path_and_query)),
            [
                "/api/v1/query_range?query=a&start=3660&end=7260&step=60",
                "/api/v1/query?query=b&time=7290"
            ]
        );
    }

    #[test]
    fn the_shipped_dashboards_give_valid_queries() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        for file in SHIPPED_DASHBOARDS {
            for query in queries(&Dashboard::load(&root.join(file)).unwrap()) {
                promql::parse(&query.text).unwrap();
            }
        }
    }
}
