//! Builds the labels of Kubernetes targets.
use config::{AttachMetadata, TargetGroup};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use model::Labels;

use super::objects::Objects;
use crate::names::sanitized;

const PREFIX: &str = "__meta_kubernetes_";

/// A list of labels. The last value of a name wins, and empty values are ignored.
#[derive(Clone, Debug, Default)]
pub(crate) struct LabelBuilder(Vec<(String, String)>);

impl LabelBuilder {
    /// Sets the label `__meta_kubernetes_NAME`.
    pub(crate) fn meta(&mut self, name: &str, value: impl Into<String>) {
        self.0.push((format!("{PREFIX}{name}"), value.into()));
    }

    /// Sets the label `__meta_kubernetes_NAME` if there is a value.
    pub(crate) fn meta_if(&mut self, name: &str, value: Option<impl ToString>) {
        if let Some(value) = value {
            self.meta(name, value.to_string());
        }
    }

    /// Sets a label without a prefix.
    pub(crate) fn set(&mut self, name: &str, value: impl Into<String>) {
        self.0.push((name.to_owned(), value.into()));
    }

    /// Sets the labels that all kinds of objects have: name, labels and annotations.
    pub(crate) fn object(&mut self, role: &str, object: &ObjectMeta) {
        self.meta_if(&format!("{role}_name"), object.name.as_ref());
        self.labels_and_annotations(role, object);
    }

    /// Sets a label for each label and annotation of an object.
    pub(crate) fn labels_and_annotations(&mut self, role: &str, object: &ObjectMeta) {
        for (kind, map) in [
            ("label", &object.labels),
            ("annotation", &object.annotations),
        ] {
            for (name, value) in map.iter().flatten() {
                let name = sanitized(name);
                self.meta(&format!("{role}_{kind}_{name}"), value);
                self.meta(&format!("{role}_{kind}present_{name}"), "true");
            }
        }
    }

    /// Sets the labels and annotations of a node if it is known.
    pub(crate) fn node(&mut self, name: Option<&str>, objects: &Objects) {
        let key = (String::new(), name.unwrap_or_default().to_owned());
        if let Some(node) = objects.nodes.get(&key) {
            self.meta("node_name", key.1);
            self.labels_and_annotations("node", &node.metadata);
        }
    }

    /// Sets the name of a namespace, and its labels and annotations if they are to be attached and known.
    pub(crate) fn namespace(&mut self, name: &str, attach: AttachMetadata, objects: &Objects) {
        self.meta("namespace", name);
        if attach.namespace
            && let Some(namespace) = objects.namespaces.get(&(String::new(), name.to_owned()))
        {
            self.labels_and_annotations("namespace", &namespace.metadata);
        }
    }

    /// Adds the labels of `others`, which override existing ones.
    pub(crate) fn extend(&mut self, others: Self) {
        self.0.extend(others.0);
    }

    /// Returns the finished labels.
    pub(crate) fn labels(self) -> Labels {
        Labels::from_pairs(self.0)
    }

    /// Returns a group whose `targets` share these labels.
    pub(crate) fn group(self, source: String, targets: Vec<Labels>) -> TargetGroup {
        TargetGroup {
            source,
            targets,
            labels: self.labels(),
        }
    }
}

/// Returns the owner that controls the object.
pub(crate) fn controller(object: &ObjectMeta) -> Option<&OwnerReference> {
    let mut owners = object.owner_references.iter().flatten();
    owners.find(|owner| owner.controller == Some(true))
}
