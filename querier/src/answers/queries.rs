//! The queries of all queriers. Fields that VictoriaMetrics also has are named as there.
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Number;

/// A query that has not ended yet.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ActiveQuery {
    /// Names it in `admin/queries/cancel`.
    pub id: String,
    /// The first 1,000 bytes of its text.
    pub query: String,
    /// In milliseconds, like `end` and `step`.
    pub start: i64,
    pub end: i64,
    pub step: u64,
    /// Such as `0.103s`.
    pub duration: String,
    #[serde(rename = "remote_addr")]
    pub remote_addr: String,
    /// `dashboard:UID` or `grafana-rule:UID`, or else the login, or else `agent:PRODUCT`. `rules` for those of Pleiades.
    pub reader: String,
    /// Empty if there is none, like `team` and `panel`.
    pub login: String,
    pub team: String,
    pub panel: String,
    /// `queued`, `reading` or `evaluating`.
    pub phase: String,
    pub memory_bytes: u64,
    /// A rule cannot be canceled.
    pub is_rule: bool,
    pub querier: String,
}

/// The most expensive kinds among the last 10,000 queries of each querier, and among as many of rules.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TopQueries {
    pub top_by_count: Vec<QueryKind>,
    pub top_by_avg_duration: Vec<QueryKind>,
    pub top_by_sum_duration: Vec<QueryKind>,
    pub top_by_samples: Vec<QueryKind>,
    pub top_by_peak_memory: Vec<QueryKind>,
}

/// Queries over the same length of time that differ only in the values of labels.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct QueryKind {
    /// Their text with `"?"` for these values.
    pub query: String,
    /// The text of the slowest one.
    pub slowest: String,
    pub time_range_seconds: u64,
    pub count: u64,
    pub avg_duration_seconds: Number,
    pub sum_duration_seconds: Number,
    /// Of all of them together.
    pub samples: u64,
    pub peak_memory_bytes: u64,
    /// Up to five of those who asked.
    pub readers: Vec<String>,
    pub is_rule: bool,
}
