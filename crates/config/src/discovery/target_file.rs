//! Target groups in JSON, as files and HTTP endpoints have them.
//!
//! Source: `discovery/targetgroup/targetgroup.go` in Prometheus.
use std::collections::BTreeMap;

use config::TargetGroup;
use model::Labels;
use serde::Deserialize;

/// Target groups without sources.
#[derive(Deserialize)]
#[serde(try_from = "Option<Vec<Option<JsonGroup>>>")]
pub(super) struct JsonGroups(pub(super) Vec<TargetGroup>);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct JsonGroup {
    #[serde(alias = "Targets")]
    targets: Option<Vec<String>>,
    #[serde(alias = "Labels")]
    labels: Option<BTreeMap<String, Option<String>>>,
}

impl TryFrom<Option<Vec<Option<JsonGroup>>>> for JsonGroups {
    type Error = String;

    fn try_from(groups: Option<Vec<Option<JsonGroup>>>) -> Result<Self, String> {
        let convert = |(i, group): (usize, Option<JsonGroup>)| {
            let group = group.ok_or_else(|| format!("nil target group item found (index {i})"))?;
            let labels = group.labels.unwrap_or_default();
            if labels.contains_key("") {
                return Err("\"\" is not a valid label name".to_owned());
            }
            let labels = labels.into_iter().filter_map(|(n, v)| Some((n, v?)));
            let target = |address| Labels::from_pairs([("__address__", address)]);
            Ok(TargetGroup {
                source: String::new(),
                targets: group.targets.into_iter().flatten().map(target).collect(),
                labels: Labels::from_pairs(labels),
            })
        };
        let groups = groups.into_iter().flatten().enumerate();
        groups.map(convert).collect::<Result<_, _>>().map(Self)
    }
}
