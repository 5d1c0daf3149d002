//! The instances of Google Compute Engine.
//!
//! Source: `discovery/gce/gce.go` in Prometheus.
use super::{
    Api, ApiError, Found,
    api_client::query,
    meta::{items, text},
    segment,
};

const FIELDS: &[(&str, &str)] = &[
    ("instance_id", "/id"),
    ("instance_name", "/name"),
    ("instance_status", "/status"),
    ("label_", "/labels"),
    ("machine_type", "/machineType"),
    ("network", "/networkInterfaces/0/network"),
    ("private_ip", "/networkInterfaces/0/networkIP"),
    ("subnetwork", "/networkInterfaces/0/subnetwork"),
    ("zone", "/zone"),
];

pub(super) async fn list(
    api: &Api,
    project: &str,
    zone: &str,
    filter: &str,
    separator: &str,
    found: &mut Found,
) -> Result<(), ApiError> {
    let (path, mut token) = (
        format!(
            "/compute/v1/projects/{}/zones/{}/instances",
            segment(project),
            segment(zone)
        ),
        String::new(),
    );
    loop {
        let page = api
            .get(&format!(
                "{path}?{}",
                query([("filter", filter), ("pageToken", &token)])
            ))
            .await?;
        for instance in items(&page["items"]) {
            let interfaces @ [primary, ..] = items(&instance["networkInterfaces"]) else {
                continue;
            };
            let mut meta = api.meta();
            meta.set("project", project).take(instance, FIELDS).list(
                "tags",
                items(&instance["tags"]["items"]).iter().map(text),
                separator,
            );
            for interface in interfaces {
                meta.set(
                    &format!("interface_ipv4_{}", text(&interface["name"])),
                    text(&interface["networkIP"]),
                );
            }
            for item in items(&instance["metadata"]["items"]) {
                meta.set(
                    &format!("metadata_{}", text(&item["key"])),
                    text(&item["value"]),
                );
            }
            if primary["accessConfigs"][0]["type"] == "ONE_TO_ONE_NAT" {
                meta.take(primary, &[("public_ip", "/accessConfigs/0/natIP")]);
            }
            found.add(&text(&primary["networkIP"]), api.discovery.port, &meta)?;
        }
        token = text(&page["nextPageToken"]);
        if token.is_empty() {
            return Ok(());
        }
    }
}
