//! Default values that are added to the configuration before it is shown.
use std::collections::BTreeMap;

use model::{NameValidation, format_duration};

use crate::{
    Config, ScrapeJob,
    yaml::{Key, Node, Position, Value},
};

/// Adds the defaults of `global`, of the jobs and of the outputs to the main file `root`, and expands its external labels.
pub(super) fn with_defaults(mut root: Node, config: &Config) -> Node {
    if root.is_null() {
        root.value = Value::Mapping(Vec::new());
    }
    let global = &config.global;
    let Some(section) = section(&mut root, "global") else {
        return root;
    };
    for (name, span) in [
        ("scrape_interval", global.scrape_interval),
        ("scrape_timeout", global.scrape_timeout),
        ("evaluation_interval", global.evaluation_interval),
    ] {
        fill(section, name, text(&format_duration(span)));
    }
    for (name, value) in [
        ("metric_name_validation_scheme", validation(global.names)),
        ("scrape_native_histograms", flag(global.native_histograms)),
        ("extra_scrape_metrics", flag(global.extra_metrics)),
    ] {
        fill(section, name, value);
    }
    let labels = global.external_labels.iter();
    let labels: Vec<_> = labels
        .map(|(name, value)| (key(name), text(value)))
        .collect();
    if !labels.is_empty() {
        set(section, "external_labels", node(Value::Mapping(labels)));
    }
    fill_outputs(&mut root);
    if let Some(jobs) = job_list(&mut root) {
        let configured = config.jobs.iter().map(|job| (job.name.as_str(), job));
        let configured: BTreeMap<&str, &ScrapeJob> = configured.collect();
        for job in jobs {
            let name = match get(job, "job_name").map(|name| &name.value) {
                Some(Value::Scalar { text, .. }) => text.clone(),
                _ => continue,
            };
            if let Some(configured) = configured.get(name.as_str()) {
                fill_job(job, configured);
            }
        }
    }
    root
}

/// Appends `more` to the list at `path` in `section`.
pub(super) fn append(section: &mut Node, path: &[&str], more: Vec<Node>) {
    match (path, &mut section.value) {
        _ if more.is_empty() => {}
        ([], Value::Sequence(items)) => items.extend(more),
        ([], other) => *other = Value::Sequence(more),
        ([name, rest @ ..], value) => {
            if matches!(value, Value::Null) {
                *value = Value::Mapping(Vec::new());
            }
            fill(section, name, node(Value::Mapping(Vec::new())));
            if let Some(inner) = get(section, name) {
                append(inner, rest, more);
            }
        }
    }
}

/// Returns the items of the list at `path` in `section`.
pub(super) fn list_at(section: &mut Node, path: &[&str]) -> Vec<Node> {
    let list = path
        .iter()
        .try_fold(section, |section, name| get(section, name));
    list.map_or_else(Vec::new, |list| list.items().to_vec())
}

fn fill_job(section: &mut Node, job: &ScrapeJob) {
    let protocols = job.protocols.iter().map(|protocol| text(protocol.as_str()));
    let protocols = node(Value::Sequence(protocols.collect()));
    for (name, value) in [
        ("honor_timestamps", flag(job.honor_timestamps)),
        (
            "track_timestamps_staleness",
            flag(job.track_timestamps_staleness),
        ),
        ("scrape_interval", text(&format_duration(job.interval))),
        ("scrape_timeout", text(&format_duration(job.timeout))),
        ("scrape_protocols", protocols),
        ("scrape_native_histograms", flag(job.native_histograms)),
        (
            "always_scrape_classic_histograms",
            flag(job.always_classic_histograms),
        ),
        (
            "convert_classic_histograms_to_nhcb",
            flag(job.classic_to_nhcb),
        ),
        ("metrics_path", text(&job.metrics_path)),
        ("scheme", text(&job.scheme)),
        ("enable_compression", flag(job.enable_compression)),
        ("metric_name_validation_scheme", validation(job.names)),
        ("metric_name_escaping_scheme", text(job.escaping.as_str())),
        ("extra_scrape_metrics", flag(job.extra_metrics)),
        ("follow_redirects", flag(job.http.follow_redirects)),
        ("enable_http2", flag(job.http.enable_http2)),
    ] {
        fill(section, name, value);
    }
}

/// Adds the defaults that [`crate::printed_outputs`] relies on.
fn fill_outputs(root: &mut Node) {
    if let Some(alerting) = get(root, "alerting") {
        fill_rules(alerting, "alert_relabel_configs");
        for entry in items(alerting, "alertmanagers") {
            fill_rules(entry, "alert_relabel_configs");
        }
    }
    for entry in items(root, "remote_write") {
        fill_rules(entry, "write_relabel_configs");
        fill(entry, "metadata_config", node(Value::Mapping(Vec::new())));
        if let Some(metadata) = get(entry, "metadata_config") {
            fill(metadata, "send", flag(true));
        }
    }
    for entry in items(root, "remote_read") {
        fill(entry, "filter_external_labels", flag(true));
    }
}

fn fill_rules(section: &mut Node, name: &str) {
    for rule in items(section, name) {
        for (name, value) in [
            ("separator", ";"),
            ("replacement", "$1"),
            ("action", "replace"),
        ] {
            // A field without a value is empty, and does not have its default.
            if matches!(&rule.value, Value::Mapping(all) if all.iter().all(|(key, _)| key.text != name))
            {
                set(rule, name, text(value));
            }
        }
    }
}

fn items<'n>(section: &'n mut Node, name: &str) -> &'n mut [Node] {
    match get(section, name).map(|list| &mut list.value) {
        Some(Value::Sequence(items)) => items,
        _ => &mut [],
    }
}

fn job_list(root: &mut Node) -> Option<&mut Vec<Node>> {
    match &mut get(root, "scrape_configs")?.value {
        Value::Sequence(jobs) => Some(jobs),
        _ => None,
    }
}

/// Returns the value of field `name` unless it is null.
fn get<'n>(section: &'n mut Node, name: &str) -> Option<&'n mut Node> {
    let Value::Mapping(pairs) = &mut section.value else {
        return None;
    };
    let mut values = pairs.iter_mut();
    let value = values.find_map(|(key, value)| (key.text == name).then_some(value))?;
    (!matches!(value.value, Value::Null)).then_some(value)
}

/// Sets field `name`. A new field becomes the last one.
fn set(section: &mut Node, name: &str, value: Node) {
    if let Value::Mapping(pairs) = &mut section.value {
        match pairs.iter_mut().find(|(key, _)| key.text == name) {
            Some((_, existing)) => *existing = value,
            None => pairs.push((key(name), value)),
        }
    }
}

/// Sets field `name` if it is absent or null.
fn fill(section: &mut Node, name: &str, value: Node) {
    if get(section, name).is_none() {
        set(section, name, value);
    }
}

/// Returns the section `name`. A new section becomes the first one.
fn section<'n>(root: &'n mut Node, name: &str) -> Option<&'n mut Node> {
    let empty = node(Value::Mapping(Vec::new()));
    if get(root, name).is_none()
        && let Value::Mapping(pairs) = &mut root.value
    {
        pairs.retain(|(key, _)| key.text != name);
        pairs.insert(0, (key(name), empty));
    }
    get(root, name)
}

fn key(name: &str) -> Key {
    Key {
        text: name.to_owned(),
        line: 0,
    }
}

fn flag(is_on: bool) -> Node {
    text(&is_on.to_string())
}

fn validation(names: NameValidation) -> Node {
    text(match names {
        NameValidation::Utf8 => "utf8",
        NameValidation::Legacy => "legacy",
    })
}

fn text(value: &str) -> Node {
    node(Value::Scalar {
        text: value.to_owned(),
        plain: matches!(value, "true" | "false"),
    })
}

fn node(value: Value) -> Node {
    Node {
        position: Position::default(),
        value,
    }
}
