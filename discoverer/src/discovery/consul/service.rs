//! Watches the instances of one service.
use std::{collections::BTreeMap, slice, sync::Arc};

use config::TargetGroup;
use model::Labels;
use runtime::Chain;
use serde::Deserialize;
use tokio::time::sleep;
use tracing::error;

use super::{RETRY, Shared, query_timer};
use crate::names::{host_port, sanitized};

/// An entry in a response of `health/service`.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Instance {
    node: Node,
    service: Service,
    checks: Vec<Check>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Node {
    node: String,
    address: String,
    meta: Option<BTreeMap<String, String>>,
    tagged_addresses: Option<BTreeMap<String, String>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Service {
    #[serde(rename = "ID")]
    id: String,
    tags: Option<Vec<String>>,
    address: String,
    port: i64,
    meta: Option<BTreeMap<String, String>>,
    namespace: String,
    partition: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Check {
    #[serde(rename = "CheckID")]
    id: String,
    status: String,
}

/// Watches the instances of the service `name` until the future is dropped.
pub(super) async fn watch(shared: Arc<Shared>, name: String) {
    let discovery = &shared.agent.discovery;
    let path: String = url::form_urlencoded::byte_serialize(name.as_bytes()).collect();
    let path = format!("health/service/{}", path.replace('+', "%20"));
    let mut params: Vec<(&str, &str)> = (discovery.tags.iter())
        .map(|tag| ("tag", tag.as_str()))
        .collect();
    params.push(("filter", &discovery.health_filter));
    let mut index = 0;
    let mut timer = query_timer(discovery).await;
    // Counts the published group.
    let mut _memory = None;
    let mut _failure;
    loop {
        let response = (shared.agent).get::<Vec<Instance>>(&path, &params, Some(index));
        let admitted = response.await.and_then(|(instances, next)| {
            let group = group(&shared, &name, &instances);
            let memory = shared.agent.client.admit(slice::from_ref(&group))?;
            Ok((group, memory, next))
        });
        _failure = (admitted.as_ref().err()).map(|failed| shared.agent.failure(Chain(failed)));
        match admitted {
            Ok((group, memory, next)) => {
                if next != index {
                    (index, _memory) = (next, Some(memory));
                    shared.update(|catalog| {
                        // The service may have been removed from the list meanwhile.
                        if let Some(service) = catalog.services.get_mut(&name) {
                            *service = Some(group);
                        }
                    });
                }
                timer.tick().await;
            }
            Err(failed) => {
                error!(service = name, error = %Chain(&failed), "Error refreshing service");
                index = 0;
                if failed.is_response() {
                    // Publish an empty group, so that other services do not wait for this one.
                    let nothing = group(&shared, &name, &[]);
                    shared.update(|catalog| {
                        if let Some(service @ None) = catalog.services.get_mut(&name) {
                            *service = Some(nothing);
                        }
                    });
                }
                sleep(RETRY).await;
            }
        }
    }
}

fn group(shared: &Shared, name: &str, instances: &[Instance]) -> TargetGroup {
    let separator = &shared.agent.discovery.tag_separator;
    let common = [
        ("__meta_consul_service", name),
        ("__meta_consul_dc", &shared.datacenter),
    ];
    TargetGroup {
        source: name.to_owned(),
        targets: instances.iter().map(|i| target(i, separator)).collect(),
        labels: Labels::from_pairs(common),
    }
}

fn target(instance: &Instance, separator: &str) -> Labels {
    let Instance {
        node,
        service,
        checks,
    } = instance;
    // Separators on both sides let relabeling rules match whole tags at any position.
    let tags = service.tags.as_deref().unwrap_or_default().join(separator);
    let host = if service.address.is_empty() {
        &node.address
    } else {
        &service.address
    };
    let mut pairs = vec![
        ("__address__".to_owned(), host_port(host, service.port)),
        meta("address", &node.address),
        meta("node", &node.node),
        meta("namespace", &service.namespace),
        meta("partition", &service.partition),
        meta("tags", &format!("{separator}{tags}{separator}")),
        meta("service_address", &service.address),
        meta("service_port", &service.port.to_string()),
        meta("service_id", &service.id),
        meta("health", health(checks)),
    ];
    let named = [
        ("metadata_", &node.meta),
        ("service_metadata_", &service.meta),
        ("tagged_address_", &node.tagged_addresses),
    ];
    for (prefix, values) in named {
        for (name, value) in values.iter().flatten() {
            pairs.push(meta(&format!("{prefix}{}", sanitized(name)), value));
        }
    }
    Labels::from_pairs(pairs)
}

fn meta(name: &str, value: &str) -> (String, String) {
    (format!("__meta_consul_{name}"), value.to_owned())
}

/// Returns the worst status of all checks, or an empty string if one is unknown.
///
/// Source: `HealthChecks.AggregatedStatus` in Consul's API client.
fn health(checks: &[Check]) -> &'static str {
    let mut worst = 0;
    for check in checks {
        let is_maintenance =
            check.id == "_node_maintenance" || check.id.starts_with("_service_maintenance:");
        let rank = match check.status.as_str() {
            _ if is_maintenance => 3,
            "passing" => 0,
            "warning" => 1,
            "critical" => 2,
            _ => return "",
        };
        worst = worst.max(rank);
    }
    ["passing", "warning", "critical", "maintenance"][worst]
}
