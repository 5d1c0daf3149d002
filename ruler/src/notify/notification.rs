//! Alerts in the format of Alertmanager's API.
//!
//! Source: `api/v2/openapi.yaml` in Alertmanager.
use std::collections::BTreeMap;

use chrono::{DateTime, SecondsFormat, Utc};
use config::Config;
use model::{Labels, RelabelRule, Timestamp, relabel_builder};
use rules::Notification;
use serde::Serialize;
use url::form_urlencoded::byte_serialize;

/// An alert in the format of Alertmanager's API.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PostableAlert {
    labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
    starts_at: String,
    ends_at: String,
    #[serde(rename = "generatorURL")]
    generator_url: String,
}

impl PostableAlert {
    /// Converts a notification of a rule with the query `expr`. `None` if the relabeling of `config` drops it.
    pub(crate) fn new(
        alert: &Notification,
        expr: &str,
        external_url: &str,
        config: &Config,
    ) -> Option<Self> {
        let labels = outgoing_labels(&alert.labels, config)?;
        Some(Self {
            labels: label_map(&labels),
            annotations: label_map(&alert.annotations),
            starts_at: rfc3339(alert.starts_at),
            ends_at: rfc3339(alert.ends_at),
            generator_url: link(alert, expr, external_url),
        })
    }

    /// Applies the relabeling rules of one Alertmanager section. `None` if they drop the alert.
    pub(crate) fn relabel(&self, rules: &[RelabelRule]) -> Option<Self> {
        let mut labels = Labels::from_pairs(&self.labels).to_builder();
        relabel_builder(&mut labels, rules).then(|| Self {
            labels: label_map(&labels.build()),
            ..self.clone()
        })
    }
}

/// Returns the link of Prometheus, with further parameters by which the web UI finds the alert and explains it.
///
/// A hash stands for the labels, so that the link has none that relabeling has removed.
fn link(alert: &Notification, expr: &str, external_url: &str) -> String {
    let [expr, name] = [expr, alert.labels.value("alertname")]
        .map(|text| String::from_iter(byte_serialize(text.as_bytes())));
    let id = alert.labels.stable_hash();
    let time = alert.starts_at.as_seconds();
    format!("{external_url}/graph?g0.expr={expr}&g0.tab=1&alert={name}&id={id:x}&time={time}")
}

/// Adds the external labels of `config` to those of an alert and applies its relabeling rules. `None` if they drop the alert.
pub(super) fn outgoing_labels(own: &Labels, config: &Config) -> Option<Labels> {
    let mut labels = own.to_builder();
    for (name, value) in config.global.external_labels.iter() {
        if labels.value(name).is_empty() {
            labels.set(name, value);
        }
    }
    relabel_builder(&mut labels, &config.alerting.relabel).then(|| labels.build())
}

fn label_map(labels: &Labels) -> BTreeMap<String, String> {
    labels
        .iter()
        .map(|(n, v)| (n.to_owned(), v.to_owned()))
        .collect()
}

fn rfc3339(at: Timestamp) -> String {
    let at = DateTime::<Utc>::from_timestamp_millis(at.as_millis()).unwrap_or_default();
    at.to_rfc3339_opts(SecondsFormat::Millis, true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notification_has_the_format_of_the_api() {
        let at = Timestamp::from_millis(1_435_065_584_128);
        let alert = Notification {
            labels: Labels::from_pairs([("alertname", "Down"), ("job", "a"), ("replica", "1")]),
            annotations: Labels::from_pairs([("summary", "it is down")]),
            starts_at: at,
            ends_at: at,
        };
        let mut config = Config::default();
        config.global.external_labels = Labels::from_pairs([("cluster", "x"), ("job", "not this")]);
        let notification = PostableAlert::new(&alert, "up == 0", "http://p", &config).unwrap();
        expect_test::expect![[r#"{"labels":{"alertname":"Down","cluster":"x","job":"a","replica":"1"},"annotations":{"summary":"it is down"},"startsAt":"2015-06-23T13:19:44.128Z","endsAt":"2015-06-23T13:19:44.128Z","generatorURL":"http://p/graph?g0.expr=up+%3D%3D+0&g0.tab=1&alert=Down&id=718f14e3005e66f&time=1435065584.128"}"#]]
            .assert_eq(&serde_json::to_string(&notification).unwrap());
    }
}
