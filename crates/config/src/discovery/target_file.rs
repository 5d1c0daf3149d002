//! Target groups as the files of `file_sd_configs` and HTTP endpoints have them.
//!
//! Source: `discovery/targetgroup/targetgroup.go` in Prometheus.
use std::{collections::BTreeMap, io, path::Path};

use model::Labels;
use serde::Deserialize;

use crate::{Error, TargetGroup, parse_target_groups, read_text};

/// Why a target file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TargetFileError {
    /// The file cannot be read.
    #[error(transparent)]
    Read(#[from] io::Error),
    /// The file is no list of target groups in YAML.
    #[error(transparent)]
    Yaml(#[from] Error),
    /// The file is no list of target groups in JSON.
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

/// Reads the target file at `path`, whose extension says whether it is JSON or YAML.
///
/// # Errors
/// [`TargetFileError`]
pub fn read_target_file(path: &str) -> Result<Vec<TargetGroup>, TargetFileError> {
    let text = read_text(Path::new(path))?;
    if path.to_ascii_lowercase().ends_with(".json") {
        Ok(serde_json::from_str::<JsonGroups>(&text)?.0)
    } else {
        Ok(parse_target_groups(&text)?)
    }
}

/// Target groups in JSON. Their source is their index.
#[derive(Debug, Deserialize)]
#[serde(try_from = "Option<Vec<Option<JsonGroup>>>")]
pub struct JsonGroups(pub Vec<TargetGroup>);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct JsonGroup {
    #[serde(alias = "Targets", alias = "TARGETS")]
    targets: Option<Vec<String>>,
    #[serde(alias = "Labels", alias = "LABELS")]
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
                source: i.to_string(),
                targets: group.targets.into_iter().flatten().map(target).collect(),
                labels: Labels::from_pairs(labels),
            })
        };
        let groups = groups.into_iter().flatten().enumerate();
        groups.map(convert).collect::<Result<_, _>>().map(Self)
    }
}
