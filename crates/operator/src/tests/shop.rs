//! The objects in `testdata/operator`, some of which are invalid.
use std::fs;

use expect_test::expect;
use serde_json::Value;

use super::{jobs, objects};
use crate::{Generated, Kind, Objects, Settings, generate, references};

fn read(file: &str) -> String {
    fs::read_to_string(testdata::own("operator").join(file)).unwrap()
}

fn settings() -> Settings {
    Settings::parse(&read("prometheus.yaml")).unwrap()
}

/// Returns the manifests of all objects that the `Prometheus` object may select.
fn manifests() -> Vec<String> {
    let mut files = testdata::files(&testdata::own("operator"), ".yaml");
    files.retain(|file| !file.ends_with("prometheus.yaml"));
    let mut manifests = Vec::new();
    for file in files {
        let text = fs::read_to_string(file).unwrap();
        manifests.extend(text.split("\n---\n").map(str::to_owned));
    }
    manifests
}

/// Generates configuration with the values of all references except those to the Secret `forgotten`.
fn generated(objects: &Objects) -> Generated {
    let settings = settings();
    let references = references(&settings, objects).into_iter();
    let values = references
        .filter(|reference| reference.name != "forgotten")
        .map(|reference| (reference, "secret".to_owned()));
    generate(
        &settings,
        objects,
        &values.collect(),
        &config::ParseContext::default(),
    )
}

#[test]
fn ignored_fields_cause_warnings() {
    expect![[r#"
        spec.externalLabels is ignored: set it in prometheus.yml
        spec.replicas is ignored: Pleiades distributes and replicates targets itself
        spec.retention is ignored: set it in prometheus.yml
        ignored, since no pods of Prometheus are created: spec.serviceAccountName"#]]
    .assert_eq(&settings().warnings().join("\n"));
}

#[test]
fn each_invalid_object_is_rejected_with_its_reason() {
    let manifests = manifests();
    let texts: Vec<&str> = manifests.iter().map(String::as_str).collect();
    let rejected = generated(&objects(&texts)).rejected;
    let mut found: Vec<String> = rejected
        .into_iter()
        .map(|one| format!("{} {}: {}", one.kind.name(), one.name, one.reason))
        .collect();
    let mut expected: Vec<String> = texts
        .iter()
        .filter_map(|text| {
            let reason = text.lines().next()?.strip_prefix("# rejected: ")?;
            let object: Value = serde_saphyr::from_str(text).unwrap();
            let kind = object["kind"].as_str()?;
            Some(format!(
                "{kind} {}: {reason}",
                object["metadata"]["name"].as_str()?
            ))
        })
        .collect();
    found.sort();
    expected.sort();
    assert_eq!(found, expected);
}

#[test]
fn valid_objects_become_jobs_and_rule_files() {
    let manifests = manifests();
    let texts: Vec<&str> = manifests.iter().map(String::as_str).collect();
    let mut objects = objects(&texts);
    let generated = generated(&objects);
    let names = jobs(&generated);
    let names = names.iter().map(|job| job["job_name"].as_str().unwrap());
    expect![[r#"
        serviceMonitor/bakery/oven/0
        serviceMonitor/shop/till/0
        serviceMonitor/shop/till/1
        podMonitor/shop/delivery/0
        podMonitor/shop/delivery/1
        probe/shop/ingresses
        probe/shop/website
        scrapeConfig/shop/market"#]]
    .assert_eq(&names.collect::<Vec<_>>().join("\n"));
    let files = generated.files.keys().map(String::as_str);
    expect![[r#"
        alerting.yaml
        rules/bakery-ovens-5e1d2f60-0002.yaml
        rules/shop-sales-5e1d2f60-0001.yaml
        scrape_configs.yaml
        sources.json"#]]
    .assert_eq(&files.collect::<Vec<_>>().join("\n"));
    let selected = Kind::ALL.map(|kind| generated.selected[&kind]);
    assert_eq!(selected, [5, 2, 3, 2, 3]);
    // The order in which the API server returns objects does not matter.
    objects.objects.values_mut().for_each(|all| all.reverse());
    assert_eq!(self::generated(&objects), generated);
}
