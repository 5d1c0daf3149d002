//! Overlays and values that were written for a release keep working.
use std::{collections::BTreeSet, fs};

use serde_json::Value;

use super::{OVERLAYS, deploy_dir, load, named, render, render_overlay, rule_names};

#[test]
fn released_paths_and_values_exist() {
    let mut directories = vec!["base".to_owned()];
    for parent in ["components", "overlays"] {
        let entries = deploy_dir().join(parent).read_dir().unwrap();
        let names = entries.map(|entry| entry.unwrap().file_name());
        directories.extend(names.map(|name| format!("{parent}/{}", name.display())));
    }
    directories.retain(|name| deploy_dir().join(name).join("kustomization.yaml").is_file());
    let values = fs::read_to_string(deploy_dir().join("chart/values.yaml")).unwrap();
    let values: Value = serde_saphyr::from_str(&values).unwrap();
    let values = values.as_object().unwrap().keys();
    let surface = (directories
        .iter()
        .map(|name| format!("kustomize deploy/{name}")))
    .chain(values.map(|name| format!("helm {name}")));
    testdata::assert_released("deploy.txt", &surface.collect());
}

/// Patches name objects, containers and keys. Clients name services and their ports.
#[test]
fn released_objects_and_their_keys_exist() {
    let mut surface = BTreeSet::new();
    for overlay in OVERLAYS {
        for object in render(overlay) {
            let text = |value: &Value| value.as_str().unwrap().to_owned();
            let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
            let (kind, mut name) = (text(&object["kind"]), text(&object["metadata"]["name"]));
            // The name of a generated object may end in ten characters of the hash of its content.
            if let Some((stem, hash)) = name.rsplit_once('-')
                && hash.len() == 10
                && !hash.contains(['a', 'e', 'i', 'o', 'u'])
            {
                name = stem.to_owned();
            }
            let keys = object["data"].as_object().into_iter().flatten();
            let containers = list(&object["spec"]["template"]["spec"]["containers"]);
            let ports = list(&object["spec"]["ports"]);
            let parts = (keys.map(|(key, _)| format!(" key {key}")))
                .chain(
                    containers
                        .iter()
                        .map(|c| format!(" container {}", text(&c["name"]))),
                )
                .chain(
                    ports
                        .iter()
                        .map(|p| format!(" port {} {}", p["name"], p["port"])),
                )
                .chain([String::new()]);
            surface.extend(parts.map(|part| format!("{overlay} {kind} {name}{part}")));
        }
    }
    testdata::assert_released("objects.txt", &surface);
}

/// Returns the names of the rules that discoverers load if an overlay on `overlay` merges `files` into the ConfigMap.
fn rules_of(overlay: &str, files: &[(&str, &str)]) -> Vec<String> {
    let names: Vec<_> = files.iter().map(|(name, _)| *name).collect();
    let kustomization = format!(
        "resources:\n- deploy/overlays/{overlay}\nconfigMapGenerator:\n\
         - {{name: pleiades-config, namespace: pleiades, behavior: merge, files: [{}]}}\n",
        names.join(", ")
    );
    let config = load(&render_overlay(&kustomization, files));
    assert_eq!(config.missing_rule_files, [""; 0]);
    rule_names(&config)
}

#[test]
fn overlays_that_replace_or_name_rules_yml_have_its_rules() {
    let count = |rules: &[String], name: &str| rules.iter().filter(|rule| *rule == name).count();
    let own = "groups: [{name: shop, rules: [{alert: TillDown, expr: up == 0}]}]";
    for overlay in OVERLAYS {
        let shipped = rules_of(overlay, &[]);
        assert_eq!(count(&shipped, "PleiadesMemberDown"), 1, "{overlay}");
        let replaced = rules_of(overlay, &[("rules.yml", own)]);
        assert_eq!(replaced, [shipped, vec!["TillDown".to_owned()]].concat());
    }
    assert_eq!(
        rules_of("default", &[("prometheus.yml", "rule_files: [rules.yml]")]),
        ["PleiadesMemberDown", "PleiadesRuleEvaluationFailures"]
    );
}

#[test]
fn the_operator_component_works_in_any_namespace() {
    let kustomization = "namespace: monitoring\nresources:\n- deploy/base\ncomponents:\n- deploy/components/operator\n";
    let objects = render_overlay(kustomization, &[]);
    let config = named(&objects, "ConfigMap", "pleiades-config");
    assert_eq!(config["metadata"]["namespace"], "monitoring");
    let own = fs::read_to_string(deploy_dir().join("components/operator/prometheus.yml"));
    assert_eq!(config["data"]["prometheus.yml"], own.unwrap());
}
