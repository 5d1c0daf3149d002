//! The alerts that Alertmanager receives.
use std::{collections::BTreeMap, time::Duration};

use serde::Deserialize;

use crate::{cluster::EPOCH, host::Host, user::millis};

/// One alert in a request. Its times are milliseconds since the start of the run.
#[derive(Clone, Debug)]
pub(crate) struct Notification {
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) has_annotations: bool,
    pub(crate) starts_at: i64,
    pub(crate) ends_at: i64,
    pub(crate) received_at: i64,
    /// The ruler.
    pub(crate) by: Host,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PostableAlert {
    labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
    starts_at: String,
    ends_at: String,
}

impl Notification {
    /// Returns the alerts in the body of a request.
    pub(crate) fn parse(body: &[u8], by: Host, now: Duration) -> Vec<Self> {
        let alerts: Vec<PostableAlert> = serde_json::from_slice(body).expect("rulers send alerts");
        let time = |text: &str| {
            let time = chrono::DateTime::parse_from_rfc3339(text).expect("times are in RFC 3339");
            time.timestamp_millis() - EPOCH.as_millis()
        };
        let convert = |alert: PostableAlert| Self {
            starts_at: time(&alert.starts_at),
            ends_at: time(&alert.ends_at),
            has_annotations: !alert.annotations.is_empty(),
            labels: alert.labels,
            received_at: millis(now),
            by,
        };
        alerts.into_iter().map(convert).collect()
    }

    pub(crate) fn name(&self) -> &str {
        &self.labels["alertname"]
    }

    /// Returns true unless the alert is valid for minutes.
    pub(crate) fn is_resolved(&self) -> bool {
        self.ends_at < self.received_at + 60_000
    }
}
