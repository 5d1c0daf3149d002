//! The Helm chart in `deploy/chart`, as Helm renders it. `make test-chart` covers what needs an API server.
mod add_ons;
mod manifests;
mod rules;
mod settings;
mod stack;
mod values;

use std::{collections::BTreeMap, fs, process::Command};

use serde_json::Value;

use super::deploy_dir;

/// Returns the output of `helm template` with `values`, or its error. A warning counts as an error.
fn template(namespace: &str, values: &Value) -> Result<String, String> {
    helm(["template", "--kube-version=1.34.0"], namespace, values)
}

/// Returns what `helm install` prints for the user, in a cluster without custom resources.
fn notes(values: &Value) -> String {
    let output = helm(["install", "--dry-run=client"], "pleiades", values).unwrap();
    output.rsplit_once("\nNOTES:\n").unwrap().1.to_owned()
}

/// Asserts that the values of each case are refused with an error that contains its text.
fn assert_refused(cases: &Value) {
    for case in cases.as_array().unwrap() {
        let error = template("pleiades", &case[0]).err().unwrap_or_default();
        assert!(error.contains(case[1].as_str().unwrap()), "{case}: {error}");
    }
}

fn helm(command: [&str; 2], namespace: &str, values: &Value) -> Result<String, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, values.to_string()).unwrap();
    let output = Command::new(testdata::program("helm"))
        .args(command)
        .args(["--namespace", namespace, "release", "--values"])
        .args([file.path(), &deploy_dir().join("chart")])
        .env("KUBECONFIG", "")
        .output()
        .unwrap();
    if output.status.success() && output.stderr.is_empty() {
        Ok(String::from_utf8(output.stdout).unwrap())
    } else {
        Err(String::from_utf8_lossy(&output.stderr).into_owned())
    }
}

/// Returns the objects of a release in `namespace`, with the pod of `helm test`.
fn render_in(namespace: &str, values: &Value) -> Vec<Value> {
    let text = template(namespace, values).unwrap_or_else(|error| panic!("{error}for {values}"));
    let mut objects: Vec<Value> = serde_saphyr::from_multiple(&text).unwrap();
    objects.retain(|object| !object.is_null());
    objects
}

fn render(values: &Value) -> Vec<Value> {
    render_in("pleiades", values)
}

/// Returns `values` with `value` at a path such as `image.tag`.
fn with(values: &Value, path: &str, value: Value) -> Value {
    let mut values = values.clone();
    *path.split('.').fold(&mut values, |map, key| &mut map[key]) = value;
    values
}

/// Returns the schema of each value that has no values in it, by its path.
fn leaves() -> BTreeMap<String, Value> {
    let schema = fs::read_to_string(deploy_dir().join("chart/values.schema.json")).unwrap();
    let schema: Value = serde_json::from_str(&schema).unwrap();
    let mut leaves = BTreeMap::new();
    let mut open = vec![(Vec::new(), &schema)];
    while let Some((path, node)) = open.pop() {
        if let Some(reference) = node["$ref"].as_str() {
            open.push((path, schema.pointer(&reference[1..]).unwrap()));
        } else if let Some(properties) = node["properties"].as_object() {
            for (key, property) in properties {
                open.push(([path.as_slice(), &[key.as_str()]].concat(), property));
            }
        } else {
            leaves.insert(path.join("."), node.clone());
        }
    }
    leaves
}

/// Parses a YAML file in a ConfigMap.
fn parse(file: &Value) -> Value {
    serde_saphyr::from_str(file.as_str().unwrap()).unwrap()
}

#[test]
fn the_copies_of_shared_files_are_current() {
    let expected = tempfile::tempdir().unwrap();
    let copied = Command::new(deploy_dir().join("../scripts/chart-files"))
        .arg(expected.path())
        .status();
    assert!(copied.unwrap().success());
    let diff = Command::new("diff")
        .arg("-rq")
        .args([expected.path(), &deploy_dir().join("chart/files")])
        .output()
        .unwrap();
    let files = String::from_utf8_lossy(&diff.stdout);
    assert!(diff.status.success(), "run `make chart`:\n{files}");
}
