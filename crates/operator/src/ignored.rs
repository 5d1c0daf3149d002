//! The fields of a `Prometheus` object that have no effect, and what takes their place.
use serde_json::Value;

use crate::{
    field::{Field, Result},
    object::Kind,
};

/// The fields that have an effect, beside the selectors.
const USED: &str = "alerting arbitraryFSAccessThroughSMs bodySizeLimit convertClassicHistogramsToNHCB enforcedBodySizeLimit \
    enforcedKeepDroppedTargets enforcedLabelLimit enforcedLabelNameLengthLimit enforcedLabelValueLengthLimit enforcedNamespaceLabel \
    enforcedSampleLimit enforcedTargetLimit excludedFromEnforcement ignoreNamespaceSelectors keepDroppedTargets labelLimit \
    labelNameLengthLimit labelValueLengthLimit nameEscapingScheme nameValidationScheme overrideHonorLabels overrideHonorTimestamps \
    podTargetLabels prometheusRulesExcludedFromEnforce remoteWrite sampleLimit scrapeClasses scrapeClassicHistograms scrapeInterval \
    scrapeNativeHistograms scrapeProtocols scrapeTimeout serviceDiscoveryRole targetLimit";

/// Ignored fields, by what to do instead.
const ADVICE: [(&str, &str); 4] = [
    (
        "set it in prometheus.yml",
        "additionalAlertManagerConfigs additionalAlertRelabelConfigs additionalScrapeConfigs apiserverConfig evaluationInterval \
        exemplars externalLabels otlp prometheusExternalLabelName queryLogFile remoteRead replicaExternalLabelName \
        retention retentionSize ruleQueryOffset scrapeFailureLogFile tracingConfig tsdb",
    ),
    (
        "set the flag of Prometheus' name",
        "additionalArgs enableAdminAPI enableFeatures enableOTLPReceiver enableRemoteWriteReceiver externalUrl logFormat logLevel \
        query routePrefix rules web",
    ),
    (
        "mount the files into the ingesters",
        "configMaps secrets volumeMounts volumes",
    ),
    (
        "Pleiades distributes and replicates targets itself",
        "replicas shardingStrategy shards",
    ),
];

/// Returns a warning for each ignored field that has a replacement, and one for all others.
pub(crate) fn warnings(spec: &Field<'_>) -> Result<Vec<String>> {
    let (mut warnings, mut others) = (Vec::new(), Vec::new());
    for (name, field) in spec.fields()? {
        let is_in = |list: &str| list.split(' ').any(|listed| listed == name);
        let selects = |kind: &Kind| {
            matches!(
                name.strip_prefix(kind.stem()),
                Some("Selector" | "NamespaceSelector")
            )
        };
        if is_in(USED) || Kind::ALL.iter().any(selects) || is_empty(&field.value()) {
            continue;
        }
        match ADVICE.iter().find(|(_, list)| is_in(list)) {
            Some((advice, _)) => warnings.push(format!("spec.{name} is ignored: {advice}")),
            None => others.push(format!("spec.{name}")),
        }
    }
    if !others.is_empty() {
        warnings.push(format!(
            "ignored, since no pods of Prometheus are created: {}",
            others.join(", ")
        ));
    }
    Ok(warnings)
}

pub(crate) fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Object(fields) => fields.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::String(text) => text.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_field_without_effect_is_named() {
        let spec = json!({
            "sampleLimit": 1, "ruleNamespaceSelector": {"matchLabels": {"a": "b"}}, "externalLabels": {}, "retention": "1d",
            "secrets": ["etcd"], "enableAdminAPI": true, "image": "p", "newField": 1,
        });
        expect_test::expect![[r#"
            spec.enableAdminAPI is ignored: set the flag of Prometheus' name
            spec.retention is ignored: set it in prometheus.yml
            spec.secrets is ignored: mount the files into the ingesters
            ignored, since no pods of Prometheus are created: spec.image, spec.newField"#]]
        .assert_eq(&warnings(&Field::root(&spec)).unwrap().join("\n"));
    }
}
