//! The role `endpoints`: one target per address and port.
//!
//! Source: `discovery/kubernetes/endpoints.go` in Prometheus.
use config::{AttachMetadata, TargetGroup};
use k8s_openapi::api::core::v1::{EndpointAddress, EndpointPort, Endpoints};

use super::{
    Objects,
    endpoint::{EndpointTarget, node_ref, targets},
    labels::LabelBuilder,
    objects::key,
};
use crate::names::host_port;

/// Returns the target group of an Endpoints object.
pub(crate) fn group(
    endpoints: &Endpoints,
    attach: AttachMetadata,
    objects: &Objects,
) -> TargetGroup {
    let (namespace, name) = key(&endpoints.metadata);
    let mut labels = LabelBuilder::default();
    labels.object("endpoints", &endpoints.metadata);
    if let Some(service) = objects.service(&namespace, &name) {
        labels.object("service", &service.metadata);
    }
    labels.namespace(&namespace, attach, objects);
    let found = endpoints.subsets.iter().flatten().flat_map(|subset| {
        subset.ports.iter().flatten().flat_map(|port| {
            let ready = subset.addresses.iter().flatten();
            let not_ready = subset.not_ready_addresses.iter().flatten();
            let ready = ready.map(|address| endpoint_target(address, port, true));
            ready.chain(not_ready.map(|address| endpoint_target(address, port, false)))
        })
    });
    labels.group(
        format!("endpoints/{namespace}/{name}"),
        targets(found, attach, objects),
    )
}

fn endpoint_target<'e>(
    address: &'e EndpointAddress,
    port: &'e EndpointPort,
    ready: bool,
) -> EndpointTarget<'e> {
    let mut labels = LabelBuilder::default();
    labels.meta_if("endpoint_port_name", port.name.as_ref());
    labels.meta_if("endpoint_port_protocol", port.protocol.as_ref());
    labels.meta("endpoint_ready", ready.to_string());
    if let Some(target_ref) = &address.target_ref {
        labels.meta_if("endpoint_address_target_kind", target_ref.kind.as_ref());
        labels.meta_if("endpoint_address_target_name", target_ref.name.as_ref());
    }
    labels.meta_if("endpoint_node_name", address.node_name.as_ref());
    labels.meta_if("endpoint_hostname", address.hostname.as_ref());
    let itself = || node_ref(address.target_ref.as_ref())?.name.as_deref();
    EndpointTarget {
        address: host_port(&address.ip, port.port),
        port: Some(port.port),
        labels,
        target_ref: address.target_ref.as_ref(),
        node: address.node_name.as_deref().or_else(itself),
        protocol: Some(port.protocol.as_deref().unwrap_or_default()),
    }
}
