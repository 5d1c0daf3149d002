//! The role `node`: one target per node, its kubelet.
//!
//! Source: `discovery/kubernetes/node.go` in Prometheus.
use config::TargetGroup;
use k8s_openapi::api::core::v1::Node;

use super::labels::LabelBuilder;
use crate::names::{host_port, sanitized};

/// Address types in order of preference.
const ADDRESSES: [&str; 6] = [
    "InternalIP",
    "InternalDNS",
    "ExternalIP",
    "ExternalDNS",
    "LegacyHostIP",
    "Hostname",
];

/// Returns the target group of a node, which is empty if the node has no address.
pub(crate) fn group(node: &Node) -> TargetGroup {
    let name = node.metadata.name.clone().unwrap_or_default();
    let mut labels = LabelBuilder::default();
    labels.object("node", &node.metadata);
    let provider = node.spec.as_ref().and_then(|s| s.provider_id.as_ref());
    labels.meta_if("node_provider_id", provider);
    let status = node.status.clone().unwrap_or_default();
    for condition in status.conditions.iter().flatten() {
        let kind = sanitized(&condition.type_.to_lowercase());
        labels.meta(
            &format!("node_condition_{kind}"),
            condition.status.to_lowercase(),
        );
    }
    let addresses = status.addresses.unwrap_or_default();
    let first = |kind: &str| addresses.iter().find(|address| address.type_ == kind);
    let kubelet = status.daemon_endpoints.and_then(|d| d.kubelet_endpoint);
    let port = kubelet.map_or(0, |kubelet| kubelet.port);
    let target = ADDRESSES.iter().find_map(|kind| first(kind)).map(|best| {
        let mut target = LabelBuilder::default();
        target.set("__address__", host_port(&best.address, port));
        target.set("instance", &name);
        // The first of several addresses of the same type wins.
        for address in addresses.iter().rev() {
            let kind = sanitized(&address.type_);
            target.meta(&format!("node_address_{kind}"), &address.address);
        }
        target.labels()
    });
    labels.group(format!("node/{name}"), target.into_iter().collect())
}
