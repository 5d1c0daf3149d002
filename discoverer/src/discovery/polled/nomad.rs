//! The services of Nomad.
//!
//! Source: `discovery/nomad/nomad.go` in Prometheus.
use super::{
    Api, ApiError, Found,
    api_client::query,
    meta::{items, port, text},
    segment,
};

const FIELDS: &[(&str, &str)] = &[
    ("address", "/Address"),
    ("dc", "/Datacenter"),
    ("namespace", "/Namespace"),
    ("node_id", "/NodeID"),
    ("service", "/ServiceName"),
    ("service_address", "/Address"),
    ("service_id", "/ID"),
    ("service_port", "/Port"),
];

pub(super) async fn list(
    api: &Api,
    namespace: &str,
    region: &str,
    allows_stale: bool,
    separator: &str,
    found: &mut Found,
) -> Result<(), ApiError> {
    let options = |namespace: &str| {
        query([
            ("namespace", namespace),
            ("region", region),
            ("stale", if allows_stale { "true" } else { "" }),
        ])
    };
    for listed in items(
        &api.get(&format!("/v1/services?{}", options(namespace)))
            .await?,
    ) {
        for service in items(&listed["Services"]) {
            let path = format!(
                "/v1/service/{}?{}",
                segment(&text(&service["ServiceName"])),
                options(listed["Namespace"].as_str().unwrap_or(namespace))
            );
            for instance in items(&api.get(&path).await?) {
                let tags = items(&instance["Tags"]).iter().map(text);
                found.add(
                    &text(&instance["Address"]),
                    port(&instance["Port"]),
                    api.meta()
                        .take(instance, FIELDS)
                        .list("tags", tags, separator),
                )?;
            }
        }
    }
    Ok(())
}
