//! The nodes, services and tasks of Docker Swarm.
//!
//! Source: `nodes.go`, `services.go` and `tasks.go` in Prometheus, `discovery/moby`.
use std::collections::HashMap;

use config::ApiFilter;
use serde_json::Value;

use super::{
    Api, ApiError, Found, Meta,
    docker::filtered,
    meta::{items, port, text},
};

type Fields = &'static [(&'static str, &'static str)];

const NODE: Fields = &[
    ("node_address", "/Status/Addr"),
    ("node_availability", "/Spec/Availability"),
    ("node_hostname", "/Description/Hostname"),
    ("node_id", "/ID"),
    ("node_label_", "/Spec/Labels"),
    (
        "node_platform_architecture",
        "/Description/Platform/Architecture",
    ),
    ("node_platform_os", "/Description/Platform/OS"),
    ("node_role", "/Spec/Role"),
    ("node_status", "/Status/State"),
];
const NODE_DETAILS: Fields = &[
    ("node_engine_version", "/Description/Engine/EngineVersion"),
    ("node_manager_address", "/ManagerStatus/Addr"),
    ("node_manager_reachability", "/ManagerStatus/Reachability"),
];
const SERVICE: Fields = &[
    ("service_id", "/ID"),
    ("service_label_", "/Spec/Labels"),
    ("service_name", "/Spec/Name"),
];
const SERVICE_DETAILS: Fields = &[
    (
        "service_task_container_hostname",
        "/Spec/TaskTemplate/ContainerSpec/Hostname",
    ),
    (
        "service_task_container_image",
        "/Spec/TaskTemplate/ContainerSpec/Image",
    ),
    ("service_updating_status", "/UpdateStatus/State"),
];
const SERVICE_PORT: Fields = &[
    ("service_endpoint_port_name", "/Name"),
    ("service_endpoint_port_publish_mode", "/PublishMode"),
];
const TASK: Fields = &[
    ("container_label_", "/Spec/ContainerSpec/Labels"),
    ("task_container_id", "/Status/ContainerStatus/ContainerID"),
    ("task_desired_state", "/DesiredState"),
    ("task_id", "/ID"),
    ("task_state", "/Status/State"),
];
const TASK_PORT: Fields = &[("task_port_publish_mode", "/PublishMode")];
const NETWORK: Fields = &[
    ("network_id", "/Id"),
    ("network_ingress", "/Ingress"),
    ("network_internal", "/Internal"),
    ("network_label_", "/Labels"),
    ("network_name", "/Name"),
    ("network_scope", "/Scope"),
];

/// Objects by their IDs.
struct Index(HashMap<String, Value>);

impl Index {
    async fn of(api: &Api, path: &str, key: &str) -> Result<Self, ApiError> {
        let all: Option<Vec<Value>> = serde_json::from_value(api.get(path).await?)?;
        Ok(Self(
            all.into_iter()
                .flatten()
                .map(|object| (text(&object[key]), object))
                .collect(),
        ))
    }

    fn get(&self, id: &Value) -> &Value {
        self.0.get(&text(id)).unwrap_or(&Value::Null)
    }
}

pub(super) async fn list(
    api: &Api,
    role: &str,
    filters: &[ApiFilter],
    found: &mut Found,
) -> Result<(), ApiError> {
    let listed = api.get(&filtered(&format!("/{role}"), filters)).await?;
    match role {
        "nodes" => add_nodes(api, items(&listed), found),
        "services" => add_services(api, items(&listed), found).await,
        _ => add_tasks(api, items(&listed), found).await,
    }
}

fn add_nodes(api: &Api, nodes: &[Value], found: &mut Found) -> Result<(), ApiError> {
    nodes.iter().try_for_each(|node| {
        let mut meta = api.meta();
        if node["ManagerStatus"].is_object() {
            meta.set(
                "node_manager_leader",
                node["ManagerStatus"]["Leader"] == true,
            );
        }
        found.add(
            &text(&node["Status"]["Addr"]),
            api.discovery.port,
            meta.take(node, NODE).take(node, NODE_DETAILS),
        )
    })
}

async fn add_services(api: &Api, services: &[Value], found: &mut Found) -> Result<(), ApiError> {
    let networks = Index::of(api, "/networks", "Id").await?;
    for service in services {
        for ip in items(&service["Endpoint"]["VirtualIPs"]) {
            let mut meta = of_service(api, service);
            meta.take(service, SERVICE_DETAILS)
                .take(networks.get(&ip["NetworkID"]), NETWORK);
            add_ports(
                &ip["Addr"],
                &service["Endpoint"],
                Some(api.discovery.port),
                SERVICE_PORT,
                &meta,
                found,
            )?;
        }
    }
    Ok(())
}

async fn add_tasks(api: &Api, tasks: &[Value], found: &mut Found) -> Result<(), ApiError> {
    let (services, nodes) = (
        Index::of(api, "/services", "ID").await?,
        Index::of(api, "/nodes", "ID").await?,
    );
    let networks = Index::of(api, "/networks", "Id").await?;
    for task in tasks {
        let (service, node) = (services.get(&task["ServiceID"]), nodes.get(&task["NodeID"]));
        let mut meta = of_service(api, service);
        meta.take(task, TASK)
            .take(node, NODE)
            .set("task_slot", task["Slot"].as_u64().unwrap_or(0));
        add_ports(
            &node["Status"]["Addr"],
            &task["Status"]["PortStatus"],
            None,
            TASK_PORT,
            &meta,
            found,
        )?;
        for attachment in items(&task["NetworksAttachments"]) {
            let network = networks.get(&attachment["Network"]["ID"]);
            for address in items(&attachment["Addresses"]) {
                add_ports(
                    address,
                    &service["Endpoint"],
                    Some(api.discovery.port),
                    TASK_PORT,
                    meta.clone().take(network, NETWORK),
                    found,
                )?;
            }
        }
    }
    Ok(())
}

fn of_service(api: &Api, service: &Value) -> Meta {
    let mode = ["Global", "Replicated"]
        .into_iter()
        .find(|mode| service["Spec"]["Mode"][mode].is_object());
    let mut meta = api.meta();
    meta.take(service, SERVICE)
        .set("service_mode", mode.unwrap_or_default().to_lowercase());
    meta
}

/// Adds a target for each TCP port of `endpoint`, or else one for the `default` port.
fn add_ports(
    address: &Value,
    endpoint: &Value,
    mut default: Option<u16>,
    fields: Fields,
    meta: &Meta,
    found: &mut Found,
) -> Result<(), ApiError> {
    let Some(host) = address
        .as_str()
        .and_then(|network| network.split('/').next())
    else {
        return Ok(());
    };
    for published in items(&endpoint["Ports"])
        .iter()
        .filter(|port| port["Protocol"] == "tcp")
    {
        default = None;
        found.add(
            host,
            port(&published["PublishedPort"]),
            meta.clone().take(published, fields),
        )?;
    }
    default.map_or(Ok(()), |port| found.add(host, port, meta))
}
