//! Relabeling rules: those that the operator adds, and those of objects.
use serde_json::{Map, Value, json};

use crate::{
    client::Put,
    field::{Field, Result},
    selector::{Operator, Selector},
};

/// The relabeling rules of a job, in order.
#[derive(Debug, Default)]
pub(crate) struct RelabelRules(Vec<Value>);

/// Returns the name of a Kubernetes label as it occurs in label names.
pub(crate) fn sanitize(name: &str) -> String {
    let letter = |c: char| match c {
        'a'..='z' | 'A'..='Z' | '0'..='9' | '_' => c,
        _ => '_',
    };
    name.chars().map(letter).collect()
}

impl RelabelRules {
    /// Creates the list with its first rule, which preserves the name of the job.
    pub(crate) fn new() -> Self {
        let mut rules = Self::default();
        rules.copy("job", "__tmp_prometheus_job_name");
        rules
    }

    /// Copies the label `source` to `target`.
    pub(crate) fn copy(&mut self, source: &str, target: &str) {
        self.push(json!({"source_labels": [source], "target_label": target}));
    }

    /// Copies the label `source` to `target` unless it is empty.
    pub(crate) fn copy_if_any(&mut self, source: &str, target: &str) {
        self.push(json!({
            "source_labels": [source], "target_label": target, "regex": "(.+)", "replacement": "${1}",
        }));
    }

    /// Sets the label `target` to `value`.
    pub(crate) fn set(&mut self, target: &str, value: &str) {
        self.push(json!({"target_label": target, "replacement": value}));
    }

    /// Drops targets unless their `sources` match `regex`.
    pub(crate) fn keep(&mut self, sources: &[&str], regex: &str) {
        self.push(json!({"action": "keep", "source_labels": sources, "regex": regex}));
    }

    /// Drops targets whose `sources` match `regex`.
    pub(crate) fn drop(&mut self, sources: &[&str], regex: &str) {
        self.push(json!({"action": "drop", "source_labels": sources, "regex": regex}));
    }

    /// Drops pods that have terminated.
    pub(crate) fn drop_ended_pods(&mut self) {
        self.drop(&["__meta_kubernetes_pod_phase"], "(Failed|Succeeded)");
    }

    /// Drops targets that `selector` does not match. `kind` is the kind of object whose labels are compared: `service`,
    /// `pod` or `ingress`.
    pub(crate) fn select(&mut self, kind: &str, selector: &Selector) {
        for requirement in &selector.requirements {
            let key = sanitize(&requirement.key);
            let label = format!("__meta_kubernetes_{kind}_label_{key}");
            let present = format!("__meta_kubernetes_{kind}_labelpresent_{key}");
            let (both, is_present) = ([label.as_str(), present.as_str()], [present.as_str()]);
            match &requirement.operator {
                Operator::Equal(value) => self.keep(&both, &format!("({value});true")),
                Operator::In(values) => self.keep(&both, &format!("({});true", values.join("|"))),
                Operator::NotIn(values) => {
                    self.drop(&both, &format!("({});true", values.join("|")))
                }
                Operator::Exists => self.keep(&is_present, "true"),
                Operator::DoesNotExist => self.drop(&is_present, "true"),
            }
        }
    }

    pub(crate) fn push(&mut self, rule: Value) {
        self.0.push(rule);
    }

    /// Appends a list of rules of an object.
    pub(crate) fn extend(&mut self, list: &Field<'_>) -> Result<()> {
        for rule in list.items()? {
            self.push(translate(&rule)?);
        }
        Ok(())
    }

    pub(crate) fn into_value(self) -> Value {
        Value::Array(self.0)
    }
}

/// Translates a relabeling rule of an object to `prometheus.yml`.
pub(crate) fn translate(rule: &Field<'_>) -> Result<Value> {
    let mut translated = Map::new();
    let sources = rule.object()?.get("sourceLabels").strings()?;
    translated.put_unless_empty("source_labels", sources);
    translated.put("separator", rule.get("separator").str()?);
    translated.put("target_label", rule.get("targetLabel").text()?);
    translated.put("regex", rule.get("regex").text()?);
    let modulus = rule.get("modulus").number()?;
    translated.put("modulus", modulus.filter(|modulus| *modulus != 0));
    translated.put("replacement", rule.get("replacement").str()?);
    let action = rule.get("action").text()?.map(str::to_lowercase);
    translated.put("action", action);
    Ok(Value::Object(translated))
}
