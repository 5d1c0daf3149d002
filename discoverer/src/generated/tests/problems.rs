//! Invalid objects and manifests, and kinds that cannot be listed.
use super::*;

fn rules(expr: &str) -> Value {
    let group = json!({"name": "g", "rules": [{"alert": "Down", "expr": expr}]});
    object("shop", "sales", json!({"groups": [group]}))
}

/// Returns an API server with one valid PrometheusRule, and a discoverer whose last leadership has committed it.
async fn after_a_leadership() -> (Api, Discoverer) {
    let api = Api::start().await;
    api.put_with_namespaces("prometheusrules", &[rules("up == 0")]);
    let discoverer = Discoverer::start(&api).await;
    let former = tokio::spawn(discoverer.generator.clone().run());
    discoverer.generated(has(&["up == 0"])).await;
    former.abort();
    assert!(former.await.unwrap_err().is_cancelled());
    (api, discoverer)
}

fn rule_file(files: &BTreeMap<String, String>) -> &str {
    &files["rules/shop-sales-sales.yaml"]
}

impl Discoverer {
    fn files(&self) -> BTreeMap<String, String> {
        self.group
            .current()
            .config
            .as_ref()
            .unwrap()
            .generated
            .clone()
    }

    async fn until_metric(&self, line: &str) {
        loop {
            let mut page = String::new();
            encode(&mut page, &self.registry).unwrap();
            if page.contains(line) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}

#[tokio::test]
async fn the_next_leader_keeps_the_last_valid_version_and_says_so() {
    let (api, discoverer) = after_a_leadership().await;
    let before = discoverer.files();
    api.put("prometheusrules", rules("up = 0"));
    let next = tokio::spawn(discoverer.generator.clone().run());
    let notice = &["The PrometheusRule shop/sales is invalid, and its last valid version stays"];
    discoverer.generated(has(notice)).await;
    assert_eq!(rule_file(&discoverer.files()), rule_file(&before));
    let metric =
        r#"invalid{kind="PrometheusRule",object_namespace="shop",name="sales",kept="true"} 1"#;
    discoverer.until_metric(metric).await;
    let event = api.created_events(1).await.remove(0);
    assert_eq!(
        [&event["type"], &event["regarding"]["uid"]],
        ["Warning", "sales"]
    );
    assert!(
        event["note"].as_str().unwrap().contains("\"Down\""),
        "{event}"
    );

    // Another reason gets another Event, and its note stays within the limit of the API server.
    api.put(
        "prometheusrules",
        rules(&format!("up {}", "x".repeat(2000))),
    );
    let events = api.created_events(2).await;
    assert_ne!(events[1]["note"], event["note"]);
    assert!(events[1]["note"].as_str().unwrap().len() <= 1024);

    api.put("prometheusrules", rules("up < 1"));
    discoverer.generated(has(&["up < 1"])).await;
    assert!(!discoverer.files().contains_key(GENERATED_NOTICES));
    assert_eq!(api.created_events(0).await.len(), 2);
    next.abort();
}

#[tokio::test]
async fn a_leader_with_an_invalid_manifest_follows_objects_by_the_last_valid_one() {
    let (api, discoverer) = after_a_leadership().await;
    api.put("prometheusrules", rules("up < 1"));
    let mut generator = discoverer.generator.clone();
    generator.manifest = manifest(&format!("{MANIFEST}  scrapeInterval: often"));
    let next = tokio::spawn(generator.run());
    let parts = &["up < 1", "manifest is invalid", "spec.scrapeInterval"];
    discoverer.generated(has(parts)).await;
    let metric =
        r#"invalid{kind="Prometheus",object_namespace="monitoring",name="k8s",kept="true"} 1"#;
    discoverer.until_metric(metric).await;
    next.abort();
}

#[tokio::test]
async fn missing_definitions_are_reported_if_the_manifest_selects_their_kind() {
    let (api, discoverer) = after_a_leadership().await;
    for resource in ["podmonitors", "probes", "scrapeconfigs"] {
        api.set_list_status(resource, 404);
    }
    let next = tokio::spawn(discoverer.generator.clone().run());
    let notice = &["no custom resource definition of PodMonitor, Probe."];
    discoverer.generated(has(notice)).await;
    (discoverer.until_metric(r#"unreadable{kind="Probe",reason="not_installed"} 1"#)).await;
    next.abort();
}

#[tokio::test]
async fn files_of_an_earlier_release_stay_while_their_kind_may_not_be_listed() {
    let (api, discoverer) = after_a_leadership().await;
    let mut earlier = discoverer.files();
    earlier.remove(config::GENERATED_SOURCES);
    let command = Command::SetGenerated(earlier.clone());
    discoverer.group.write(&command).await.unwrap();
    api.set_list_status("prometheusrules", 403);
    let n_lists = api.n_lists("prometheusrules");
    let next = tokio::spawn(discoverer.generator.clone().run());
    api.listed("prometheusrules", n_lists + 2).await;
    (discoverer.until_metric(r#"unreadable{kind="PrometheusRule",reason="forbidden"} 1"#)).await;
    assert_eq!(discoverer.files(), earlier);
    api.set_list_status("prometheusrules", 200);
    (discoverer.generated(|files| files.contains_key(config::GENERATED_SOURCES))).await;
    next.abort();
}
