//! The virtual machines of Azure, including those of scale sets.
//!
//! Source: `discovery/azure/azure.go` in Prometheus.
use std::collections::HashMap;

use futures::future::try_join_all;
use http::StatusCode;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{
    Api, ApiError, Found, Meta,
    meta::{items, text},
    segment,
};

const COMPUTE: &str = "api-version=2024-03-01";
/// The number of machines whose interfaces are requested at once.
const CONCURRENCY: usize = 16;
const FIELDS: &[(&str, &str)] = &[
    (
        "machine_computer_name",
        "/properties/osProfile/computerName",
    ),
    ("machine_id", "/id"),
    ("machine_location", "/location"),
    ("machine_name", "/name"),
    (
        "machine_os_type",
        "/properties/storageProfile/osDisk/osType",
    ),
    ("machine_size", "/properties/hardwareProfile/vmSize"),
    ("machine_tag_", "/tags"),
];
const ADDRESSES: &[(&str, &str)] = &[
    ("machine_private_ip", "/privateIPAddress"),
    ("machine_public_ip", "/publicIPAddress/properties/ipAddress"),
];

/// The addresses of primary interfaces by their paths, with the times until which they are used. Azure allows only 25 requests a second.
pub(super) type Interfaces = Mutex<HashMap<String, (Instant, Value)>>;

pub(super) async fn list(
    api: &Api,
    subscription: &str,
    tenant: &str,
    group: &str,
    found: &mut Found,
) -> Result<(), ApiError> {
    api.azure_interfaces
        .lock()
        .retain(|_, (until, _)| Instant::now() < *until);
    let group = if group.is_empty() {
        String::new()
    } else {
        format!("/resourceGroups/{}", segment(group))
    };
    let (scope, mut meta) = (
        format!(
            "/subscriptions/{}{group}/providers/Microsoft.Compute",
            segment(subscription)
        ),
        api.meta(),
    );
    meta.set("subscription_id", subscription)
        .set("tenant_id", tenant);
    add_machines(api, &scope, "2023-05-01", &meta, found).await?;
    let mut next = Some(format!("{scope}/virtualMachineScaleSets?{COMPUTE}"));
    while let Some(page) = next_page(api, &mut next).await? {
        for set in items(&page["value"]) {
            add_machines(
                api,
                &path_of(set),
                "2018-10-01",
                meta.clone().set("machine_scale_set", text(&set["name"])),
                found,
            )
            .await?;
        }
    }
    Ok(())
}

/// Adds the machines below `scope`, whose interfaces have the API `version`.
async fn add_machines(
    api: &Api,
    scope: &str,
    version: &str,
    common: &Meta,
    found: &mut Found,
) -> Result<(), ApiError> {
    let mut next = Some(format!("{scope}/virtualMachines?{COMPUTE}"));
    while let Some(page) = next_page(api, &mut next).await? {
        for machines in items(&page["value"]).chunks(CONCURRENCY) {
            let addresses = try_join_all(
                machines
                    .iter()
                    .map(|machine| primary_addresses(api, machine, version)),
            )
            .await?;
            for (machine, addresses) in machines.iter().zip(addresses) {
                if let Some(host) = addresses["privateIPAddress"].as_str() {
                    let mut meta = common.clone();
                    meta.set(
                        "machine_resource_group",
                        text(&machine["id"]).split('/').nth(4).unwrap_or_default(),
                    );
                    found.add(
                        host,
                        api.discovery.port,
                        meta.take(machine, FIELDS).take(&addresses, ADDRESSES),
                    )?;
                }
            }
        }
    }
    Ok(())
}

/// Returns null for a machine that is deallocated or being deleted.
async fn primary_addresses(api: &Api, machine: &Value, version: &str) -> Result<Value, ApiError> {
    for reference in items(&machine["properties"]["networkProfile"]["networkInterfaces"]) {
        let path = format!(
            "{}?api-version={version}&%24expand=IPConfigurations%2FPublicIPAddress",
            path_of(reference)
        );
        if let Some((_, addresses)) = api.azure_interfaces.lock().get(&path) {
            return Ok(addresses.clone());
        }
        let interface = match api.get(&path).await {
            Err(ApiError::Refused(StatusCode::NOT_FOUND, _)) => break,
            interface => interface?,
        };
        if interface["properties"]["primary"] == true {
            let all = &interface["properties"]["ipConfigurations"][0]["properties"];
            let addresses = json!({"privateIPAddress": all["privateIPAddress"], "publicIPAddress": {"properties": {"ipAddress": all["publicIPAddress"]["properties"]["ipAddress"]}}});
            // As in Prometheus, the entries expire at different times.
            let lifetime = api
                .discovery
                .refresh_interval
                .to_std()
                .mul_f64(10.0 + 3.0 * fastrand::f64());
            api.azure_interfaces
                .lock()
                .insert(path, (Instant::now() + lifetime, addresses.clone()));
            return Ok(addresses);
        }
    }
    Ok(Value::Null)
}

fn path_of(resource: &Value) -> String {
    text(&resource["id"])
        .split('/')
        .skip(1)
        .map(|part| format!("/{}", segment(part)))
        .collect()
}

/// Requests the page at the path `next`, and replaces that by the following one. The token goes to no other host that a link may name.
async fn next_page(api: &Api, next: &mut Option<String>) -> Result<Option<Value>, ApiError> {
    let Some(path) = next.take() else {
        return Ok(None);
    };
    let page = api.get(&path).await?;
    *next = text(&page["nextLink"])
        .splitn(4, '/')
        .nth(3)
        .map(|rest| format!("/{rest}"));
    Ok(Some(page))
}
