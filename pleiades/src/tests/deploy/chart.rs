//! The Helm chart in `deploy/chart`. `make chart` generates it from the manifests.
use std::{collections::BTreeMap, fs};

use model::Timestamp;
use serde_json::Value;
use template::{Context, Template};

use super::{VERSION, deploy_dir, has_kubectl, render_text};

/// The first line of each generated file.
const HEADER: &str = "# Generated from the kustomize manifests by `make chart`.\n";

/// Texts of the manifests, and the template that replaces each.
const VARIABLES: [(&str, &str); 8] = [
    (
        "namespace: pleiades\n",
        "namespace: {{ .Release.Namespace }}\n",
    ),
    (
        "kubernetes.io/metadata.name: pleiades\n",
        "kubernetes.io/metadata.name: {{ .Release.Namespace }}\n",
    ),
    (
        "querier.pleiades:9090",
        "querier.{{ .Release.Namespace }}:9090",
    ),
    (
        concat!("image: pleiades:", env!("CARGO_PKG_VERSION"), "\n"),
        "image: {{ .Values.image }}\n",
    ),
    (
        "--replication-factor=2\n",
        "--replication-factor={{ .Values.replicationFactor }}\n",
    ),
    (
        "object.spec.replicas >= 2\n",
        "object.spec.replicas >= {{ .Values.replicationFactor }}\n",
    ),
    (
        "the replication factor is 2",
        "the replication factor is {{ .Values.replicationFactor }}",
    ),
    (
        "needs at least 2 ingesters",
        "needs at least {{ .Values.replicationFactor }} ingesters",
    ),
];

/// Texts in the StatefulSet of the ingesters. `templates/_scale.tpl` explains the first two.
const OF_INGESTERS: [(&str, &str); 7] = [
    (
        "  replicas: 3\n",
        "  replicas: {{ include \"pleiades.replicas\" . }}\n",
    ),
    (
        "\nmetadata:\n",
        "\nmetadata:\n  annotations:\n    pleiades.io/ingesters: \"{{ .Values.ingesters }}\"\n",
    ),
    (
        "retention.time=15d\n",
        "retention.time={{ .Values.retention }}\n",
    ),
    ("storage: 50Gi\n", "storage: {{ .Values.storage }}\n"),
    ("cpu: 100m\n", "cpu: {{ .Values.cpu }}\n"),
    ("memory: 384Mi\n", "memory: {{ .Values.memory }}\n"),
    ("memory: 1536Mi\n", "memory: {{ .Values.memoryLimit }}\n"),
];

/// The parts that can be left out: the name of a value, and of the objects' application.
const PARTS: [(&str, &str); 4] = [
    ("alertmanager", "alertmanager"),
    ("grafana", "grafana"),
    ("kubeStateMetrics", "kube-state-metrics"),
    ("nodeExporter", "node-exporter"),
];

/// The entries of a ConfigMap for the value `ruleFiles`.
const RULE_FILES: &str = "{{- range $name, $text := .Values.ruleFiles }}
  {{ printf \"%s.rules.yml\" $name | printf \"%q\" }}: {{ printf \"%q\" $text }}
{{- end }}
";

/// Returns `text` in which users and groups depend on the value `fixedUsers`.
fn with_optional_users(text: &str) -> String {
    let optional = |line: &str| {
        let keys = ["runAsUser:", "runAsGroup:", "fsGroup:"];
        if keys.iter().any(|key| line.trim_start().starts_with(key)) {
            format!("{{{{- if .Values.fixedUsers }}}}\n{line}{{{{- end }}}}\n")
        } else {
            line.to_owned()
        }
    };
    text.split_inclusive('\n').map(optional).collect()
}

/// Replaces `from`, which must be in `text`.
fn replace(text: &str, from: &str, to: &str) -> String {
    assert!(text.contains(from), "{from:?} is not in\n{text}");
    text.replace(from, to)
}

/// Replaces the block of the key `name` in a ConfigMap or Secret.
fn replace_block(text: &str, name: &str, value: &str) -> String {
    let (before, after) = text
        .split_once(&format!("  {name}: "))
        .expect("the key exists");
    let (_, after) = after.split_once('\n').expect("the block ends");
    let is_block = |line: &&str| line.starts_with("    ") || line.trim().is_empty();
    let rest: String = after.split_inclusive('\n').skip_while(is_block).collect();
    format!("{before}  {name}: {{{{ printf \"%q\" .Values.{value} }}}}\n{rest}")
}

/// Returns the template for a rendered object.
fn template_of(text: &str, object: &Value) -> String {
    let mut text = with_optional_users(&text.replace("{{", "{{ \"{{\" }}"));
    for (from, to) in VARIABLES {
        text = text.replace(from, to);
    }
    let name = object["metadata"]["name"].as_str().unwrap();
    match (object["kind"].as_str().unwrap(), name) {
        ("StatefulSet", "ingester") => {
            for (from, to) in OF_INGESTERS {
                text = replace(&text, from, to);
            }
        }
        ("StatefulSet", "alertmanager") => {
            let checksum =
                "        checksum/config: {{ .Values.alertmanagerConfig | sha256sum }}\n";
            let annotation = "        prometheus.io/scrape: \"true\"\n";
            text = replace(&text, annotation, &format!("{annotation}{checksum}"));
            let hash = object["spec"]["template"]["spec"]["volumes"]
                .as_array()
                .unwrap();
            let hash = hash
                .iter()
                .find_map(|volume| volume["secret"]["secretName"].as_str());
            text = replace(&text, hash.unwrap(), "alertmanager");
        }
        ("Secret", _) => {
            text = replace_block(&text, "alertmanager.yml", "alertmanagerConfig");
            text = replace(
                &replace(&text, "\ndata:\n", "\nstringData:\n"),
                name,
                "alertmanager",
            );
        }
        ("ConfigMap", "pleiades-config") => {
            text = replace_block(&text, "prometheus.yml", "config");
            text = replace(&text, "\ndata:\n", &format!("\ndata:\n{RULE_FILES}"));
        }
        _ => {}
    }
    text
}

/// Returns the generated files of the chart.
fn chart() -> BTreeMap<String, String> {
    let rendered = render_text(&deploy_dir().join("overlays/complete"));
    let mut templates = BTreeMap::<&str, String>::new();
    for text in rendered.split("\n---\n") {
        let text = format!("{}\n", text.trim_end());
        let object: Value = serde_saphyr::from_str(&text).unwrap();
        let name = object["metadata"]["name"].as_str().unwrap();
        // Helm creates the namespace of the release.
        if object["kind"] == "Namespace" && name == "pleiades" {
            continue;
        }
        let part = PARTS
            .iter()
            .find(|(_, app)| name.trim_start_matches("pleiades-").starts_with(app));
        let file = templates
            .entry(part.map_or("pleiades", |(_, app)| app))
            .or_default();
        file.push_str(&format!("---\n{}", template_of(&text, &object)));
    }
    let mut files: BTreeMap<String, String> = templates
        .into_iter()
        .map(|(name, text)| {
            let part = PARTS.iter().find(|(_, app)| *app == name);
            let text = match part {
                Some((value, _)) => {
                    format!("{HEADER}{{{{- if .Values.{value} }}}}\n{text}{{{{- end }}}}\n")
                }
                None => format!("{HEADER}{text}"),
            };
            (format!("templates/{name}.yaml"), text)
        })
        .collect();
    files.insert("values.yaml".to_owned(), values());
    files
}

fn values() -> String {
    let block = |file: &str| {
        let text = fs::read_to_string(deploy_dir().join(file)).unwrap();
        let lines = text.lines().map(|line| match line {
            "" => "\n".to_owned(),
            line => format!("  {line}\n"),
        });
        lines.collect::<String>()
    };
    format!(
        "{HEADER}image: pleiades:{VERSION}

# Resources for 400,000 series. `pleiades size` prints those for other numbers.
ingesters: 3
cpu: 100m
memory: 384Mi
memoryLimit: 1536Mi
storage: 50Gi
retention: 15d
# Copies of each sample. There must be at least as many ingesters.
replicationFactor: 2
# Whether pods name their user and group. OpenShift needs false.
fixedUsers: true
# Rule files of your own, by name: --set-file ruleFiles.shop=shop.yml
ruleFiles: {{}}

# Components. Disable those that the cluster already has.
alertmanager: true
grafana: true
kubeStateMetrics: true
nodeExporter: true

# The configuration of Alertmanager, alertmanager.yml.
alertmanagerConfig: |
{}
# The configuration of Pleiades, prometheus.yml.
config: |
{}",
        block("components/alertmanager/alertmanager.yml"),
        block("base/prometheus.yml")
    )
}

#[test]
fn the_chart_is_up_to_date() {
    if !has_kubectl() {
        return;
    }
    let folder = deploy_dir().join("chart");
    let update = std::env::var_os("UPDATE_CHART").is_some();
    for (name, text) in chart() {
        let path = folder.join(name);
        if update {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, &text).unwrap();
        }
        let found = fs::read_to_string(&path).unwrap_or_default();
        assert!(
            found == text,
            "{} is outdated: run `make chart`",
            path.display()
        );
    }
}

/// Returns the objects in `text` by kind, namespace and name.
fn objects(text: &str) -> BTreeMap<[String; 3], Value> {
    let objects: Vec<Value> = serde_saphyr::from_multiple(text).unwrap();
    let objects = objects.into_iter().filter(|object| !object.is_null());
    let key = |object: Value| {
        let metadata = &object["metadata"];
        let of = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        (
            [
                of(&object["kind"]),
                of(&metadata["namespace"]),
                of(&metadata["name"]),
            ],
            object,
        )
    };
    objects.map(key).collect()
}

fn template_value(value: &Value) -> template::Value {
    match value {
        Value::Bool(value) => template::Value::Bool(*value),
        Value::Number(number) => template::Value::Int(number.as_i64().unwrap()),
        Value::String(text) => template::Value::Text(text.clone()),
        Value::Object(fields) => {
            let fields = fields.iter();
            template::Value::map(fields.map(|(name, field)| (&**name, template_value(field))))
        }
        other => panic!("{other} is not expected"),
    }
}

#[test]
fn the_chart_with_its_defaults_renders_the_same_objects() {
    if !has_kubectl() {
        return;
    }
    let mut files = chart();
    let values: Value = serde_saphyr::from_str(&files.remove("values.yaml").unwrap()).unwrap();
    let release = serde_json::json!({"Namespace": "pleiades"});
    let data = template_value(&serde_json::json!({"Values": values, "Release": release}));
    let context = Context {
        now: Timestamp::from_millis(0),
        external_url: "",
        query: &|_| Ok(Vec::new()),
        budget: &template::Budget::default(),
    };
    let mut rendered = String::new();
    for (name, text) in &files {
        // Only Helm has these functions.
        let text = text.replace("{{ .Values.alertmanagerConfig | sha256sum }}", "checksum");
        let text = text.replace(r#"include "pleiades.replicas" ."#, ".Values.ingesters");
        let template = Template::parse(name, &text).unwrap();
        rendered.push_str(&template.execute(&data, &context).unwrap());
    }
    let (mut rendered, mut expected) = (
        objects(&rendered),
        objects(&render_text(&deploy_dir().join("overlays/complete"))),
    );
    // The namespace of the release, and what depends on the name of the Secret.
    for objects in [&mut rendered, &mut expected] {
        objects.retain(|[kind, _, name], _| {
            let is_namespace = kind == "Namespace" && name == "pleiades";
            let is_special = kind == "Secret" || (kind == "StatefulSet" && name == "alertmanager");
            !is_namespace && !is_special
        });
    }
    let ingesters = ["StatefulSet", "pleiades", "ingester"].map(str::to_owned);
    let annotations = serde_json::json!({"pleiades.io/ingesters": "3"});
    expected.get_mut(&ingesters).unwrap()["metadata"]["annotations"] = annotations;
    assert!(rendered.keys().eq(expected.keys()));
    for (key, object) in expected {
        assert_eq!(rendered[&key], object, "{key:?}");
    }
}
