//! Which of the shipped rules are loaded, with the chart and with kustomize.
use std::collections::BTreeMap;

use config::GENERATED_RULES;
use serde_json::{Value, json};

use super::{assert_refused, parse, render, with};
use crate::tests::deploy::{self, example, files, load, load_with, render_overlay, rule_names};

/// Returns the rules of all rule files, whether they are loaded or not.
fn rules(objects: &[Value]) -> Vec<Value> {
    let mut rules = Vec::new();
    for (name, file) in files(objects).as_object().unwrap() {
        if name.ends_with("rules.yml") {
            for group in parse(file)["groups"].as_array().unwrap() {
                rules.extend_from_slice(group["rules"].as_array().unwrap());
            }
        }
    }
    rules
}

#[test]
fn disabling_alerts_removes_them_and_changes_no_other_rule() {
    // The first is in the fallback file, too. The last two are a whole group.
    let off = ["PleiadesMemberDown", "Watchdog", "TargetDown"];
    let mut values = json!({"defaultRules": {"disabled": {"KubeJobFailed": false}}});
    for name in off {
        values["defaultRules"]["disabled"][name] = true.into();
    }
    let (before, after) = (render(&json!({})), render(&values));
    let mut expected = rules(&before);
    expected.retain(|rule| off.iter().all(|name| rule["alert"] != *name));
    assert_eq!(rules(&after), expected);
    let mut expected = rule_names(&load(&before));
    expected.retain(|name| !off.contains(&name.as_str()));
    assert_eq!(rule_names(&load(&after)), expected);
}

#[test]
fn each_runbook_gets_the_base() {
    for (base, expected) in [
        ("https://a/b", "https://a/b/"),
        ("https://a/b/", "https://a/b/"),
        ("https://a/b.md#", "https://a/b.md#"),
    ] {
        let mut alerts = rules(&render(&json!({"defaultRules": {"runbookUrl": base}})));
        alerts.retain(|rule| rule["alert"].is_string());
        assert!(!alerts.is_empty());
        for alert in alerts {
            let name = alert["alert"].as_str().unwrap().to_lowercase();
            let url = &alert["annotations"]["runbook_url"];
            assert_eq!(*url, format!("{expected}{name}"));
        }
    }
}

#[test]
fn the_documented_file_overrides_shipped_alerts() {
    let own = example("install.md", "# pleiades:override");
    let overlay = "resources:\n- deploy/overlays/default\nconfigMapGenerator:\n\
        - {name: pleiades-config, namespace: pleiades, behavior: merge, files: [own.rules.yml]}\n";
    let config = load(&render_overlay(overlay, &[("own.rules.yml", &own)]));
    let files_with = |name: &str| {
        let groups = config.rule_groups.iter();
        let groups = groups.filter(|group| group.rules.iter().any(|rule| rule.name() == name));
        Vec::from_iter(groups.map(|group| group.file.rsplit('/').next().unwrap()))
    };
    assert_eq!(files_with("KubeJobFailed"), ["own.rules.yml"]);
    assert_eq!(files_with("KubePodNotReady"), ["kubernetes.rules.yml"]);
}

#[test]
fn general_alerts_fire_once_without_the_jobs_for_kubernetes() {
    let count = |objects: &[Value], of_stack: &str, name: &str| {
        let text = format!("groups: [{{name: a, rules: [{{alert: {of_stack}, expr: up}}]}}]");
        let generated = BTreeMap::from([(format!("{GENERATED_RULES}stack.yaml"), text)]);
        let names = rule_names(&load_with(files(objects), generated));
        names.iter().filter(|rule| *rule == name).count()
    };
    let values = json!({"kubernetesJobs": false});
    let changed = with(&values, "defaultRules.disabled.JobVanished", true.into());
    for objects in [
        render(&values),
        render(&changed),
        deploy::render("operator"),
    ] {
        for name in ["Watchdog", "TargetDown", "AlertmanagerFailedReload"] {
            assert_eq!(count(&objects, "Other", name), 1, "{name}");
            assert_eq!(count(&objects, name, name), 1, "{name}");
        }
        let jobs = load(&objects).jobs;
        assert!(jobs.iter().any(|job| job.name == "pleiades-alertmanager"));
    }
    // With these jobs, a custom resource switches no alert off.
    assert_eq!(count(&render(&json!({})), "TargetDown", "TargetDown"), 2);
}

#[test]
fn wrong_names_and_files_are_refused_but_empty_files_are_not() {
    assert_refused(&json!([
        [{"defaultRules": {"disabled": {"Watchdgo": true}}}, "defaultRules.disabled.Watchdgo is no alert"],
        [{"defaultRules": {"disabled": {"job:up:max": true}}}, "job:up:max is no alert"],
        [{"defaultRules": {"runbookUrl": "https://a/\"b"}}, "runbookUrl"],
        [{"ruleFiles": {"shop": "groups: ["}}, "ruleFiles.shop is not a YAML map"],
        [{"ruleFiles": {"shop": "shop.yml"}}, "--set-file"],
        [{"ruleFiles": {"shop": {"spec": {"groups": []}}}}, "ruleFiles.shop has no list `groups`"],
        [{"ruleFiles": {"shop": "groups: {name: a}"}}, "ruleFiles.shop has no list `groups`"],
    ]));
    let empty =
        json!({"node": "", "kubernetes": "# None.", "control-plane": "groups:", "targets": {}});
    let groups = load(&render(&json!({"ruleFiles": empty}))).rule_groups;
    assert!(
        groups
            .iter()
            .all(|g| g.file.ends_with("pleiades.rules.yml"))
    );
}
