//! Pleiades in the place of kube-prometheus' Prometheus: with its manifests in a real API server, and with the shipped permissions.
use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use harness::{Api, Process, ServerCommand, Wait, command, equal, free_address, until};
use serde_json::{Value, json};

use crate::support::{ApiServer, Pages, binary};

const DEPLOY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy");
/// The API server refuses loopback addresses in an EndpointSlice, but not a name for one.
const ALERTMANAGER_HOST: &str = "alertmanager.localhost";
/// Gives a process the files of a pod, from its working directory.
const AS_POD: &str = "mount --bind hosts /etc/hosts && mount -t tmpfs tmpfs /var/run && \
    account=/var/run/secrets/kubernetes.io/serviceaccount && mkdir -p $account && \
    cp token $account && cp apiserver.crt $account/ca.crt && printf pleiades >$account/namespace && exec \"$@\"";

/// Returns the objects in the manifests of kube-prometheus whose file names contain `part`.
fn manifests(part: &str) -> Vec<Value> {
    let files = testdata::files(&testdata::corpus("config/kube-prometheus"), ".yaml");
    let files = files
        .iter()
        .filter(|file| file.to_str().unwrap().contains(part));
    let parse = |file: &PathBuf| serde_saphyr::from_str(&fs::read_to_string(file).unwrap());
    files.map(|file| parse(file).unwrap()).collect()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

/// Returns a custom resource definition that accepts any object.
fn definition(kind: operator::Kind) -> Value {
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{}.{}", kind.plural(), operator::Kind::GROUP)},
        "spec": {
            "group": operator::Kind::GROUP,
            "scope": "Namespaced",
            "names": {"kind": kind.name(), "plural": kind.plural()},
            "versions": [{"name": kind.version(), "served": true, "storage": true, "schema": schema}],
        },
    })
}

/// Returns the Service of kube-prometheus' Alertmanager, and its endpoint at `port`.
fn alertmanager(port: u16) -> Vec<Value> {
    let ports = json!([{"name": "web", "port": port}]);
    vec![
        json!({
            "apiVersion": "v1", "kind": "Service",
            "metadata": {"name": "alertmanager-main", "namespace": "monitoring"},
            "spec": {"ports": ports},
        }),
        json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
            "metadata": {"name": "alertmanager", "namespace": "monitoring", "labels": {"kubernetes.io/service-name": "alertmanager-main"}},
            "addressType": "FQDN", "ports": ports, "endpoints": [{"addresses": [ALERTMANAGER_HOST]}],
        }),
    ]
}

async fn apply(server: &ApiServer, dir: &Path, objects: &[Value]) {
    let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
    fs::write(dir.join("list.json"), list.to_string()).unwrap();
    let applied = server.kubectl("apply --validate=false -f list.json");
    applied.await.unwrap();
}

async fn install(server: &ApiServer, dir: &Path, kinds: &[operator::Kind]) {
    let definitions = Vec::from_iter(kinds.iter().copied().map(definition));
    apply(server, dir, &definitions).await;
    let established = server.kubectl("wait --for=condition=Established crd --all");
    established.await.unwrap();
}

/// Writes the files of a pod with the shipped service account and alerts, which scrapes itself at `own`.
async fn prepare_pod(server: &ApiServer, dir: &Path, own: &str) {
    for (index, file) in ["base", "components/operator"].iter().enumerate() {
        let copy = format!("rbac-{index}.yaml");
        fs::copy(format!("{DEPLOY}/{file}/rbac.yaml"), dir.join(&copy)).unwrap();
        let create = format!("create --validate=false -n pleiades -f {copy}");
        server.kubectl(&create).await.unwrap();
    }
    let token = server.kubectl("create token -n pleiades pleiades-discoverer");
    fs::write(dir.join("token"), token.await.unwrap().trim()).unwrap();
    fs::write(
        dir.join("hosts"),
        format!("127.0.0.1 {ALERTMANAGER_HOST}\n"),
    )
    .unwrap();
    let config = json!({
        "global": {"scrape_interval": "2s", "evaluation_interval": "5s"},
        "rule_files": [format!("{DEPLOY}/base/rules/pleiades.rules.yml")],
        "scrape_configs": [{"job_name": "pleiades", "static_configs": [{"targets": [own]}]}],
    });
    fs::write(dir.join("prometheus.yml"), config.to_string()).unwrap();
}

fn pod(server: &ApiServer, dir: &Path) -> ServerCommand {
    let mut pod = command("unshare");
    pod.current_dir(dir).args(["-rm", "sh", "-c", AS_POD, "sh"]);
    pod.env("KUBERNETES_SERVICE_HOST", server.address.ip().to_string());
    pod.env("KUBERNETES_SERVICE_PORT", server.address.port().to_string());
    pod.arg(binary());
    let manifest = testdata::corpus("config/kube-prometheus/prometheus-prometheus.yaml");
    ServerCommand::pleiades(pod, &dir.join("prometheus.yml"), &dir.join("data"))
        .flags([format!("--operator.prometheus-file={}", manifest.display())])
}

/// Returns the group and the name of each rule in `groups`, from a PrometheusRule or from the API.
fn rule_names<'v>(groups: impl Iterator<Item = &'v Value>) -> Vec<(String, String)> {
    let mut names = Vec::new();
    for group in groups {
        for rule in items(&group["rules"]) {
            let name = ["name", "alert", "record"]
                .iter()
                .find_map(|key| rule.get(key));
            names.push((
                text(&group["name"]).to_owned(),
                text(name.unwrap()).to_owned(),
            ));
        }
    }
    names.sort();
    names
}

async fn until_all_are_used(api: &Api, monitors: &[Value], rules: &[Value]) {
    let mut jobs = BTreeSet::from(["pleiades".to_owned()]);
    for monitor in monitors {
        let name = text(&monitor["metadata"]["name"]);
        let endpoints = 0..items(&monitor["spec"]["endpoints"]).count();
        jobs.extend(endpoints.map(|index| format!("serviceMonitor/monitoring/{name}/{index}")));
    }
    let rules = rule_names(rules.iter().flat_map(|rule| items(&rule["spec"]["groups"])));
    assert!(jobs.len() > 15 && rules.len() > 40);
    until("Pleiades has all monitors and rules", async || {
        let pools = api.data("/api/v1/scrape_pools").await?;
        let pools = items(&pools["scrapePools"]).map(|pool| text(pool).to_owned());
        equal(&pools.collect::<BTreeSet<_>>(), &jobs)?;
        let loaded = api.data("/api/v1/rules").await?;
        let groups = items(&loaded["groups"]);
        let generated = groups.filter(|group| text(&group["file"]).starts_with("operator/"));
        equal(&rule_names(generated), &rules)
    })
    .await;
}

async fn until_notices(api: &Api, beginnings: &[&str]) {
    // The list of a kind that is not installed is repeated within a minute.
    let wait = Wait::at_most(Duration::from_secs(90));
    let are_shown = async || {
        let notices = api.data("/api/v1/notifications").await?;
        let mut pairs = items(&notices).zip(beginnings);
        let begin = pairs.all(|(notice, beginning)| text(&notice["text"]).starts_with(beginning));
        ensure!(
            begin && items(&notices).count() == beginnings.len(),
            "{notices}"
        );
        Ok(())
    };
    wait.until("the notices are shown", are_shown)
        .await
        .unwrap();
}

/// Returns the notifications of the alert `name` that the Alertmanager has received, as soon as there are `at_least`.
async fn received(alertmanager: &Pages, name: &str, at_least: usize) -> Vec<Value> {
    let have_arrived = async || {
        let mut alerts = alertmanager.alerts();
        alerts.retain(|alert| alert["labels"]["alertname"] == name);
        (alerts.len() >= at_least)
            .then_some(alerts)
            .context("too few")
    };
    let wait = Wait::at_most(Duration::from_secs(150));
    wait.until(name, have_arrived).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a corpus: make conformance CORPUS=dir"]
async fn the_objects_of_kube_prometheus_work_and_a_typo_ends_no_alert() {
    let (dir, pages) = (tempfile::tempdir().unwrap(), Pages::start().await);
    let (dir, own) = (dir.path(), free_address());
    let server = ApiServer::start(dir).await;
    for name in ["monitoring", "pleiades"] {
        let create = format!("create namespace {name}");
        server.kubectl(&create).await.unwrap();
    }
    let (late, kinds): (Vec<_>, Vec<_>) =
        (operator::Kind::ALL.into_iter()).partition(|kind| *kind == operator::Kind::ScrapeConfig);
    install(&server, dir, &kinds).await;
    let (monitors, mut rules) = (manifests("-serviceMonitor"), manifests("-prometheusRule"));
    let port = pages.address().rsplit(':').next().unwrap().parse().unwrap();
    let objects = [monitors.clone(), rules.clone(), alertmanager(port)];
    apply(&server, dir, &objects.concat()).await;
    prepare_pod(&server, dir, &own.to_string()).await;

    let start =
        async || -> (Process, Api) { pod(&server, dir).listen_on(own).start().await.unwrap() };
    let (process, api) = start().await;
    until_all_are_used(&api, &monitors, &rules).await;
    until_notices(
        &api,
        &["The cluster has no custom resource definition of ScrapeConfig."],
    )
    .await;
    install(&server, dir, &late).await;
    let first = received(&pages, "Watchdog", 1).await.remove(0);

    // The typo is in a neighbor of Watchdog.
    let is_general = |rule: &&mut Value| rule["metadata"]["name"] == "kube-prometheus-rules";
    let general = rules.iter_mut().find(is_general).unwrap();
    general["spec"]["groups"][0]["rules"][0]["expr"] = "count(up == 0".into();
    apply(&server, dir, std::slice::from_ref(general)).await;
    let notice = "The PrometheusRule monitoring/kube-prometheus-rules is invalid, and its last valid version stays in use";
    until_notices(&api, &[notice]).await;
    let n_before = received(&pages, "Watchdog", 1).await.len();
    let raised = received(&pages, "PleiadesCustomResourceInvalid", 1)
        .await
        .remove(0);
    assert_eq!(raised["labels"]["name"], "kube-prometheus-rules");
    let runbook = text(&raised["annotations"]["runbook_url"]);
    let runbook = api.body(&runbook[runbook.find("/runbooks/").unwrap()..]);
    assert!(
        runbook
            .await
            .unwrap()
            .starts_with(b"PleiadesCustomResourceInvalid\n")
    );
    let events = server.kubectl("describe -n monitoring prometheusrule kube-prometheus-rules");
    let events = events.await.unwrap();
    assert!(events.contains("unclosed left parenthesis"), "{events}");

    // Watchdog neither started over nor was resolved: its start is unchanged, and its end only moves forward.
    let mut ended = String::new();
    for alert in received(&pages, "Watchdog", n_before + 1).await {
        assert_eq!(alert["startsAt"], first["startsAt"]);
        assert!(text(&alert["endsAt"]) >= ended.as_str(), "{alert}");
        text(&alert["endsAt"]).clone_into(&mut ended);
    }

    // The next leader has never seen the valid version.
    process.stop().await.unwrap();
    let (_process, api) = start().await;
    until("the new leader has judged the object", async || {
        let invalid = r#"pleiades_operator_invalid{kind="PrometheusRule",object_namespace="monitoring",name="kube-prometheus-rules",kept="true"}"#;
        api.metric(invalid).await
    })
    .await;
    until_all_are_used(&api, &monitors, &rules).await;
    apply(&server, dir, &manifests("-prometheusRule")).await;
    until_notices(&api, &[]).await;
}
