//! Targets of the roles `endpoints` and `endpointslice`, whose endpoints may refer to pods.
//!
//! Container ports of such pods that no endpoint exposes become targets as well.
use std::collections::BTreeMap;

use config::AttachMetadata;
use k8s_openapi::api::core::v1::ObjectReference;
use model::Labels;

use super::{
    MAX_GROUP_BYTES, Objects,
    labels::LabelBuilder,
    lean::{Container, ContainerPort, Pod},
    objects::{Key, key},
    pod,
};
use crate::{discovery::size, names::host_port};

/// The target of an address and a port of an endpoint.
pub(crate) struct EndpointTarget<'e> {
    /// `host`, or `host:port`.
    pub(crate) address: String,
    pub(crate) port: Option<i32>,
    pub(crate) labels: LabelBuilder,
    /// The pod or node that the address belongs to.
    pub(crate) target_ref: Option<&'e ObjectReference>,
    /// The node whose metadata can be attached.
    pub(crate) node: Option<&'e str>,
    /// The protocol of the endpoint port, if it replaces that of the container port.
    pub(crate) protocol: Option<&'e str>,
}

/// Returns `reference` if it refers to a node.
pub(crate) fn node_ref(reference: Option<&ObjectReference>) -> Option<&ObjectReference> {
    reference.filter(|reference| reference.kind.as_deref() == Some("Node"))
}

/// Returns the labels of `endpoints`, followed by those of the remaining ports of their pods. Stops as soon as they exceed
/// [`MAX_GROUP_BYTES`], since the group is then ignored.
pub(crate) fn targets<'e>(
    endpoints: impl Iterator<Item = EndpointTarget<'e>>,
    attach: AttachMetadata,
    objects: &Objects,
) -> Vec<Labels> {
    let (mut targets, mut n_bytes) = (Vec::new(), 0);
    let mut add = |labels: Labels| {
        n_bytes += size::of_target(&labels);
        targets.push(labels);
        n_bytes <= MAX_GROUP_BYTES
    };
    let mut seen: BTreeMap<Key, (&Pod, Vec<i32>)> = BTreeMap::new();
    for endpoint in endpoints {
        let mut labels = endpoint.labels;
        labels.set("__address__", endpoint.address);
        if attach.node {
            labels.node(endpoint.node, objects);
        }
        if let Some(pod) = endpoint
            .target_ref
            .and_then(|target_ref| objects.pod(target_ref))
        {
            labels.extend(pod::labels(pod, attach, objects));
            let exposed = &mut seen
                .entry(key(&pod.metadata))
                .or_insert((pod, Vec::new()))
                .1;
            exposed.extend(endpoint.port);
            for (container, init) in pod::containers(pod) {
                let mut ports = container.ports.iter().flatten();
                if let Some(port) = ports.find(|port| endpoint.port == Some(port.container_port)) {
                    labels.extend(container_port_labels(container, init, port));
                    if let Some(protocol) = endpoint.protocol {
                        labels.meta("pod_container_port_protocol", protocol);
                    }
                }
            }
        }
        if !add(labels.labels()) {
            return targets;
        }
    }
    for (pod, exposed) in seen.into_values() {
        let Some(ip) = pod::ip(pod) else { continue };
        for (container, init) in pod::containers(pod) {
            for port in container.ports.iter().flatten() {
                if !exposed.contains(&port.container_port) {
                    let mut labels = container_port_labels(container, init, port);
                    labels.set("__address__", host_port(ip, port.container_port));
                    labels.extend(pod::labels(pod, attach, objects));
                    if !add(labels.labels()) {
                        return targets;
                    }
                }
            }
        }
    }
    targets
}

fn container_port_labels(container: &Container, init: bool, port: &ContainerPort) -> LabelBuilder {
    let mut labels = LabelBuilder::default();
    labels.meta("pod_container_name", &*container.name);
    let text = |text: &Option<Box<str>>| text.clone().unwrap_or_default();
    labels.meta("pod_container_image", text(&container.image));
    labels.meta("pod_container_init", init.to_string());
    // As in Prometheus, the last of several containers with the same port wins, even if its name is empty.
    labels.meta("pod_container_port_name", text(&port.name));
    labels.meta("pod_container_port_number", port.container_port.to_string());
    labels.meta("pod_container_port_protocol", text(&port.protocol));
    labels
}
