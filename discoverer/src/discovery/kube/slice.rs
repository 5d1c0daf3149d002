//! The role `endpointslice`: one target per address and port.
//!
//! Source: `discovery/kubernetes/endpointslice.go` in Prometheus.
use config::{AttachMetadata, TargetGroup};
use k8s_openapi::api::{
    core::v1::Service,
    discovery::v1::{Endpoint, EndpointPort, EndpointSlice},
};

use super::{
    Objects,
    endpoint::{EndpointTarget, node_ref, targets},
    labels::LabelBuilder,
    objects::key,
};
use crate::names::{host_port, sanitized};

/// The label with the name of the service.
const SERVICE: &str = "kubernetes.io/service-name";

/// Returns the target group of an endpoint slice.
pub(crate) fn group(
    slice: &EndpointSlice,
    attach: AttachMetadata,
    objects: &Objects,
) -> TargetGroup {
    let (namespace, name) = key(&slice.metadata);
    let mut labels = LabelBuilder::default();
    labels.meta("endpointslice_address_type", &slice.address_type);
    labels.object("endpointslice", &slice.metadata);
    let service = slice.metadata.labels.as_ref().and_then(|l| l.get(SERVICE));
    let service = service.and_then(|name| objects.service(&namespace, name));
    if let Some(service) = service {
        labels.object("service", &service.metadata);
    }
    labels.namespace(&namespace, attach, objects);
    let endpoints = if service.is_some_and(|service| is_second_family(service, slice)) {
        [].iter()
    } else {
        slice.endpoints.as_deref().unwrap_or_default().iter()
    };
    let found = endpoints.flat_map(|endpoint| {
        slice.ports.iter().flatten().flat_map(move |port| {
            let addresses = endpoint.addresses.iter();
            addresses.map(move |address| endpoint_target(address, endpoint, port))
        })
    });
    labels.group(
        format!("endpointslice/{namespace}/{name}"),
        targets(found, attach, objects),
    )
}

/// Returns whether the slice has the secondary addresses of a dual-stack service. The slice of the primary addresses
/// already has targets for the same endpoints.
fn is_second_family(service: &Service, slice: &EndpointSlice) -> bool {
    let spec = service.spec.as_ref();
    let policy = spec.and_then(|spec| spec.ip_family_policy.as_deref());
    let has_two = matches!(policy, Some("PreferDualStack" | "RequireDualStack"));
    let first = spec.and_then(|spec| spec.ip_families.as_ref()?.first());
    has_two && first.is_some_and(|first| *first != slice.address_type)
}

fn endpoint_target<'e>(
    address: &str,
    endpoint: &'e Endpoint,
    port: &EndpointPort,
) -> EndpointTarget<'e> {
    let mut labels = LabelBuilder::default();
    let mut set = |name: &str, value: Option<String>| {
        labels.meta_if(&format!("endpointslice_{name}"), value);
    };
    set("port_name", port.name.clone());
    set("port_protocol", port.protocol.clone());
    set("port", port.port.map(|port| port.to_string()));
    set("port_app_protocol", port.app_protocol.clone());
    let conditions = endpoint.conditions.clone().unwrap_or_default();
    for (name, value) in [
        ("ready", conditions.ready),
        ("serving", conditions.serving),
        ("terminating", conditions.terminating),
    ] {
        set(
            &format!("endpoint_conditions_{name}"),
            value.map(|value| value.to_string()),
        );
    }
    set("endpoint_hostname", endpoint.hostname.clone());
    set("endpoint_node_name", endpoint.node_name.clone());
    set("endpoint_zone", endpoint.zone.clone());
    if let Some(target_ref) = &endpoint.target_ref {
        set("address_target_kind", target_ref.kind.clone());
        set("address_target_name", target_ref.name.clone());
    }
    for (name, value) in endpoint.deprecated_topology.iter().flatten() {
        let name = sanitized(name);
        set(&format!("endpoint_topology_{name}"), Some(value.clone()));
        set(
            &format!("endpoint_topology_present_{name}"),
            Some("true".to_owned()),
        );
    }
    EndpointTarget {
        address: match port.port {
            Some(port) => host_port(address, port),
            None => address.to_owned(),
        },
        port: port.port,
        labels,
        target_ref: endpoint.target_ref.as_ref(),
        node: match node_ref(endpoint.target_ref.as_ref()) {
            Some(itself) => itself.name.as_deref(),
            None => endpoint.node_name.as_deref(),
        },
        protocol: None,
    }
}
