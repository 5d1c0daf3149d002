//! The caller and the teams.
use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What the caller may do.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct WhoAmI {
    /// The name as the teams file would have it. Absent without credentials.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub login: Option<String>,
    /// Whether a teams file is enforced. Without one, every caller is an admin.
    pub has_teams: bool,
    pub is_admin: bool,
    /// Whether a request without `X-Scope-OrgID` reads all series.
    pub reads_all: bool,
    /// Whether that header may also name namespaces or tenants that are not in `teams`.
    pub may_name_others: bool,
    pub teams: Vec<Team>,
    /// The groups of the caller's token.
    #[serde(default)]
    pub groups: Vec<String>,
    /// The labels that remote read adds to series. Only for readers under a teams file, who may not see the configuration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub external_labels: Option<BTreeMap<String, String>>,
}

/// A team that the caller may name.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Team {
    pub name: String,
    /// Matches its series.
    pub selector: String,
    pub may_read: bool,
    pub may_write: bool,
    /// The active series that count against its limit.
    pub series: u64,
    pub limits: TeamLimits,
}

/// An absent field sets no limit.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TeamLimits {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub series: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running_queries: Option<u64>,
    /// In bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub query_memory: Option<u64>,
}
