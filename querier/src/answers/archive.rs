//! The state of the archive.
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Number;

/// The archive in a bucket. All times are by RFC 3339.
#[derive(Debug, Default, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Archive {
    /// Empty if no ingester has an archive.
    pub url: String,
    pub read_only: bool,
    /// Absent until the bucket is listed and has a pack.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub contents: Option<ArchiveContents>,
    /// The most days of which an ingester has samples that the bucket lacks, although their packs are due.
    pub pending_days: u32,
    /// The deletions that only the cluster or only the bucket has so far.
    #[serde(default)]
    pub pending_deletions: u32,
    /// What keeps ingesters from reading or writing it.
    pub errors: Vec<ArchiveError>,
}

/// The packs that count.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ArchiveContents {
    pub from: String,
    pub until: String,
    /// The time since `until`.
    pub lag_seconds: Number,
    pub packs: u64,
    pub bytes: u64,
    pub samples: u64,
    /// The packs and receipts that are gone or cannot be read.
    pub absent_packs: Vec<String>,
    pub holes: Vec<ArchiveHole>,
    /// What retention by selector has yet to remove.
    pub removals: Vec<ArchiveRemoval>,
}

/// A time of which the archive lacks samples.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct ArchiveHole {
    pub from: String,
    pub until: String,
    /// The share of all shards, from 0 to 1.
    pub share: Number,
}

/// The old samples of the series that one rule of retention selects.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ArchiveRemoval {
    /// Empty for the default.
    pub selector: String,
    /// A duration such as `90d`.
    pub keep: String,
    pub from: String,
    pub until: String,
    /// The size of the packs of that time, with all their series.
    pub bytes: u64,
    pub not_before: String,
}

/// An error of one ingester.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct ArchiveError {
    pub ingester: String,
    pub error: String,
}

/// The result of a flush.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct ArchiveFlush {
    /// The bucket has the samples before this time, by RFC 3339.
    pub until: String,
}
