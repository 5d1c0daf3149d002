//! The files of a system, and the edits that change them.
use std::{collections::BTreeMap, net::SocketAddr};

use serde_json::{Value, json};

use super::outside::Job;

pub(super) const EXTERNAL_LABEL: &str = "region";
/// A label of all targets, which no rule keeps.
pub(super) const TARGET_LABEL: &str = "team";
/// The scrape interval, in seconds, at which every replica scrapes.
pub(super) const FAST: u32 = 2;
/// The scrape interval, in seconds, at which rows are shipped.
pub(super) const SLOW: u32 = 5;
/// The scrape interval and timeout of [`Job::Patient`], in seconds.
const PATIENT: u32 = 10;

/// A change of the configuration. Each but that of the queue gives a value that it never had.
#[derive(Clone, Copy, Debug)]
pub(super) enum Edit {
    ExternalLabel,
    Queue(Queue),
    /// A label of the targets changes, and so all their series are new.
    TargetRelabeling(Job),
    /// Another series of each page is dropped.
    MetricRelabeling(Job),
    /// The series continue under new targets.
    Path(Job),
}

/// The part of `queue_config` that varies.
#[derive(Clone, Copy, Debug)]
pub(super) struct Queue {
    pub(super) max_samples_per_send: u32,
    pub(super) shards: u32,
}

/// How often each part of a job has been edited.
#[derive(Clone, Copy, Debug, Default)]
struct Revisions {
    target_relabeling: u32,
    metric_relabeling: u32,
    path: u32,
}

/// The content of `prometheus.yml`.
#[derive(Clone, Debug)]
pub(super) struct Settings {
    pub(super) queue: Queue,
    /// The scrape interval of [`Job::Stamped`] and [`Job::Shared`], in seconds.
    drawn_interval: u32,
    external_label: u32,
    revisions: BTreeMap<Job, Revisions>,
}

impl Settings {
    pub(super) const fn new(queue: Queue, drawn_interval: u32) -> Self {
        Self {
            queue,
            drawn_interval,
            external_label: 0,
            revisions: BTreeMap::new(),
        }
    }

    pub(super) fn apply(&mut self, edit: Edit) {
        match edit {
            Edit::ExternalLabel => self.external_label += 1,
            Edit::Queue(queue) => self.queue = queue,
            Edit::TargetRelabeling(job) => {
                self.revisions.entry(job).or_default().target_relabeling += 1
            }
            Edit::MetricRelabeling(job) => {
                self.revisions.entry(job).or_default().metric_relabeling += 1
            }
            Edit::Path(job) => self.revisions.entry(job).or_default().path += 1,
        }
    }

    /// Returns the seconds between two scrapes of `job`, which are also its timeout.
    pub(super) const fn interval(&self, job: Job) -> u32 {
        match job {
            Job::Fast => FAST,
            Job::Slow => SLOW,
            Job::Patient => PATIENT,
            Job::Stamped | Job::Shared => self.drawn_interval,
        }
    }

    /// Returns the `prometheus.yml` of a system whose mocks are at `mocks`.
    pub(super) fn configuration(&self, mocks: SocketAddr) -> String {
        let queue = json!({
            "batch_send_deadline": "1s",
            "max_backoff": "1s",
            "max_samples_per_send": self.queue.max_samples_per_send,
            "min_shards": self.queue.shards,
            "max_shards": self.queue.shards,
        });
        let configuration = json!({
            "global": {
                "evaluation_interval": format!("{FAST}s"),
                "external_labels": {EXTERNAL_LABEL: format!("region-{}", self.external_label)},
            },
            "rule_files": ["rules.yml"],
            "scrape_configs": Job::ALL.map(|job| self.scrape_config(job, mocks)),
            "remote_write": [{"url": format!("http://{mocks}/write"), "queue_config": queue}],
        });
        configuration.to_string()
    }

    fn scrape_config(&self, job: Job, mocks: SocketAddr) -> Value {
        let revisions = self.revisions.get(&job).copied().unwrap_or_default();
        let interval = format!("{}s", self.interval(job));
        let path = format!("/pages/{job:?}/${{1}}/{}", revisions.path);
        let mut metric_relabeling = vec![
            json!({"action": "drop", "source_labels": ["id"], "regex": revisions.metric_relabeling.to_string()}),
        ];
        if job == Job::Shared {
            metric_relabeling.push(json!({"action": "labeldrop", "regex": "instance"}));
        }
        json!({
            "job_name": format!("{job:?}"),
            "scrape_interval": interval,
            "scrape_timeout": interval,
            "http_sd_configs": [{"url": format!("http://{mocks}/pods/{job:?}"), "refresh_interval": "1s"}],
            "relabel_configs": [
                {"source_labels": ["instance"], "regex": "pod-(.+)", "target_label": "__metrics_path__", "replacement": path},
                {"target_label": TARGET_LABEL, "replacement": format!("team-{}", revisions.target_relabeling)},
            ],
            "metric_relabel_configs": metric_relabeling,
        })
    }
}

/// Returns the rule file. No rule reads a series that two targets write.
pub(super) fn rules() -> String {
    let rules = json!([
        {"record": "job:up:sum", "expr": "sum by (job) (up)"},
        {"record": "instance:load:sum", "expr": "sum by (job, instance) (load)"},
        {"record": "jobs:up:sum", "expr": "sum(job:up:sum)"},
    ]);
    json!({"groups": [{"name": "sums", "rules": rules}]}).to_string()
}
