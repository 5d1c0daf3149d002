//! Default values that are added to the configuration before it is shown.
use std::collections::BTreeMap;

use model::format_duration;

use crate::{
    Config, ScrapeJob,
    yaml::{Key, Node, Position, Value},
};

/// Adds the defaults of `global` and of the jobs to the main file `root`, and expands its external labels.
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
    let labels = global.external_labels.iter();
    let labels: Vec<_> = labels
        .map(|(name, value)| (key(name), text(value)))
        .collect();
    if !labels.is_empty() {
        set(section, "external_labels", node(Value::Mapping(labels)));
    }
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

/// Appends `jobs` to the scrape jobs of `root`.
pub(super) fn with_jobs(mut root: Node, jobs: Vec<Node>) -> Node {
    if jobs.is_empty() {
        return root;
    }
    if root.is_null() {
        root.value = Value::Mapping(Vec::new());
    }
    fill(&mut root, "scrape_configs", node(Value::Sequence(vec![])));
    if let Some(existing) = job_list(&mut root) {
        existing.extend(jobs);
    }
    root
}

fn fill_job(section: &mut Node, job: &ScrapeJob) {
    let flag = |is_on: bool| text(&is_on.to_string());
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
        ("metrics_path", text(&job.metrics_path)),
        ("scheme", text(&job.scheme)),
        ("enable_compression", flag(job.enable_compression)),
        ("follow_redirects", flag(job.http.follow_redirects)),
        ("enable_http2", flag(job.http.enable_http2)),
    ] {
        fill(section, name, value);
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
