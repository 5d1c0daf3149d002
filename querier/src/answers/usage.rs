//! Who reads which metrics, and what dropping some would do.
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Number;

/// The use of all active metrics.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct UsageReport {
    pub recording: Recording,
    /// Most series first.
    pub metrics: Vec<MetricUsage>,
    /// Selectors that name no metric. They make none used, but their results may change with any.
    pub broad_reads: Vec<BroadRead>,
    /// Whether `remote_write` sends samples, which may be read elsewhere.
    pub is_sent: bool,
}

/// How far the records of reads can be trusted.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Recording {
    /// Whether any querier has `--usage.record`.
    pub is_on: bool,
    /// The start of the first recorded hour of the requested days, in seconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Number>,
    /// The time in which reads were recorded.
    pub days: Number,
    /// Why reads may be missing. No metric is `unused` then.
    pub gaps: Vec<String>,
}

#[derive(Clone, Copy, Debug, Deserialize, JsonSchema, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum MetricState {
    /// Somebody has read it, or it feeds an alert or a recorded metric that somebody has read.
    Used,
    /// Not used in the recorded time, which has gaps, or fewer than seven days since the metric appeared.
    Unread,
    /// Not used in at least seven recorded days.
    Unused,
    /// Pleiades writes it itself, like `up` and `ALERTS`.
    Own,
}

#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MetricUsage {
    pub name: String,
    pub series: u64,
    pub state: MetricState,
    /// Whether a recording rule writes it. It goes by removing that rule.
    pub is_recorded: bool,
    #[serde(flatten)]
    pub users: Users,
}

/// Who would notice if some metrics were gone. A team gets the names of its own rules and readers, and the numbers of all.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Users {
    /// The number of rules that select them. For a metric that is not used, these record metrics that nobody reads.
    pub n_rules: usize,
    pub rules: Vec<SelectingRule>,
    pub reads: u64,
    /// In seconds since 1970: the end of its hour, or of its day if that is longer ago.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_read: Option<Number>,
    /// Most reads first.
    pub readers: Vec<Reader>,
}

#[derive(Debug, Deserialize, JsonSchema, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SelectingRule {
    pub name: String,
    pub group: String,
    pub is_alert: bool,
}

#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Reader {
    /// `dashboard:UID` or `grafana-rule:UID`, or else the login, or else `agent:PRODUCT`. `other` stands for all beyond 20.
    pub name: String,
    /// Empty for a reader of all series.
    pub team: String,
    pub reads: u64,
    pub last_read: Number,
}

#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct BroadRead {
    pub selector: String,
    pub readers: Vec<Reader>,
}

/// What dropping the selected series would do.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct DropEffect {
    pub recording: Recording,
    /// The names of their metrics.
    pub metrics: Vec<String>,
    /// The series in memory, without their copies.
    pub series: u64,
    /// An estimate for all copies, like the two of the disks.
    pub memory_bytes: u64,
    /// Absent until the series are in a sealed day.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk_bytes_per_day: Option<u64>,
    /// Over the retention time. Absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk_bytes: Option<u64>,
    #[serde(flatten)]
    pub users: Users,
    /// Those that may match some of the series.
    pub broad_reads: Vec<BroadRead>,
    /// Whether `remote_write` sends samples, which may be read elsewhere.
    pub is_sent: bool,
    /// What to paste where.
    pub steps: Vec<DropStep>,
}

/// One way in which the series come, and how they are dropped there.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct DropStep {
    pub kind: DropPlace,
    /// The scrape jobs, the monitors, the values of `job` that are pushed, or the recording rules.
    pub names: Vec<String>,
    /// Empty for recording rules, which are removed.
    pub yaml: String,
}

#[derive(
    Clone, Copy, Debug, Deserialize, JsonSchema, PartialEq, Eq, PartialOrd, Ord, Serialize,
)]
#[serde(rename_all = "camelCase")]
pub enum DropPlace {
    /// `metric_relabel_configs` of a scrape job.
    Job,
    /// `metricRelabelings` of a ServiceMonitor or another resource of the operator.
    Monitor,
    /// `write_relabel_configs` of the server that pushes.
    Sender,
    /// The recording rule itself.
    Rule,
    /// In place of dropping: a rule of `--archive.retention-file` that keeps them for less time.
    Archive,
}
