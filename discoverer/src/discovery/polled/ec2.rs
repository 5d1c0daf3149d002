//! The instances of Amazon EC2.
//!
//! Source: `discovery/aws/ec2.go` in Prometheus.
use config::ApiFilter;
use serde::Deserialize;
use tokio::sync::OnceCell;
use tracing::warn;

use super::{
    Api, ApiError, Found, Meta, REQUEST_TIMEOUT,
    api_client::{is_transient, query, request},
};

/// The most instances that EC2 puts on a page. Without a size, it sends all at once.
const PAGE_SIZE: &str = "1000";

/// The zones of the region, which are requested once.
pub(super) type Zones = OnceCell<Vec<Zone>>;

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct List<T: Default> {
    item: Vec<T>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Page {
    availability_zone_info: List<Zone>,
    reservation_set: List<Reservation>,
    next_token: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Zone {
    zone_name: String,
    zone_id: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Reservation {
    owner_id: String,
    instances_set: List<Instance>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Instance {
    architecture: String,
    dns_name: String,
    image_id: String,
    instance_id: String,
    instance_lifecycle: String,
    instance_state: State,
    instance_type: String,
    ip_address: String,
    network_interface_set: List<Interface>,
    placement: Placement,
    platform: String,
    private_dns_name: String,
    private_ip_address: String,
    subnet_id: String,
    tag_set: List<Tag>,
    vpc_id: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct State {
    name: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Placement {
    availability_zone: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Tag {
    key: String,
    value: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Interface {
    subnet_id: String,
    attachment: Attachment,
    ipv6_addresses_set: List<Ipv6>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Attachment {
    device_index: u8,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Ipv6 {
    ipv6_address: String,
    is_primary_ipv6: bool,
}

pub(super) async fn list(
    api: &Api,
    filters: &[ApiFilter],
    found: &mut Found,
) -> Result<(), ApiError> {
    let region = api
        .client
        .client
        .aws_region()
        .await
        .map_err(ApiError::Invalid)?;
    let url = match api.base.as_str() {
        "" if region.starts_with("cn-") => format!("https://ec2.{region}.amazonaws.com.cn/"),
        "" => format!("https://ec2.{region}.amazonaws.com/"),
        endpoint if endpoint.contains("://") => format!("{endpoint}/"),
        host => format!("https://{host}/"),
    };
    let list_zones = async || {
        let page = call(api, &url, "DescribeAvailabilityZones", &[], "").await?;
        Ok::<_, ApiError>(page.availability_zone_info.item)
    };
    // Many roles may list instances, but not zones. Any other failure must not change the labels of targets.
    let zones = match api.ec2_zones.get_or_try_init(list_zones).await {
        Ok(zones) => &zones[..],
        Err(ApiError::Refused(status, error)) if !is_transient(status) => {
            warn!(
                error,
                "zones of EC2 cannot be listed, so targets lack the label availability_zone_id"
            );
            api.ec2_zones.get_or_init(async || Vec::new()).await
        }
        Err(error) => return Err(error),
    };
    let mut token = String::new();
    loop {
        let page = call(api, &url, "DescribeInstances", filters, &token).await?;
        for reservation in &page.reservation_set.item {
            for instance in &reservation.instances_set.item {
                let zone = zones
                    .iter()
                    .find(|zone| zone.zone_name == instance.placement.availability_zone);
                let mut meta = api.meta();
                meta.set("region", region)
                    .set("owner_id", &reservation.owner_id)
                    .set(
                        "availability_zone_id",
                        zone.map_or("", |zone| &zone.zone_id),
                    );
                if let Some(host) = instance.describe(&mut meta) {
                    found.add(host, api.discovery.port, &meta)?;
                }
            }
        }
        token = page.next_token;
        if token.is_empty() {
            return Ok(());
        }
    }
}

async fn call(
    api: &Api,
    url: &str,
    action: &str,
    filters: &[ApiFilter],
    token: &str,
) -> Result<Page, ApiError> {
    let mut form = Vec::from(
        [
            ("Action", action),
            ("Version", "2016-11-15"),
            (
                "MaxResults",
                if action == "DescribeInstances" {
                    PAGE_SIZE
                } else {
                    ""
                },
            ),
            ("NextToken", token),
        ]
        .map(|(name, value)| (name.to_owned(), value)),
    );
    for (i, filter) in (1..).zip(filters) {
        form.push((format!("Filter.{i}.Name"), &filter.name));
        form.extend(
            (1..)
                .zip(&filter.values)
                .map(|(j, value)| (format!("Filter.{i}.Value.{j}"), value.as_str())),
        );
    }
    api.client
        .call(&request(url.to_owned(), REQUEST_TIMEOUT), Some(query(form)))
        .await?
        .parse_xml()
        .await
}

impl Instance {
    /// Adds the labels of the instance, and returns its address if it has one.
    fn describe(&self, meta: &mut Meta) -> Option<&str> {
        for (name, value) in [
            ("ami", &self.image_id),
            ("architecture", &self.architecture),
            ("availability_zone", &self.placement.availability_zone),
            ("instance_id", &self.instance_id),
            ("instance_lifecycle", &self.instance_lifecycle),
            ("instance_state", &self.instance_state.name),
            ("instance_type", &self.instance_type),
            ("platform", &self.platform),
            ("primary_subnet_id", &self.subnet_id),
            ("private_dns_name", &self.private_dns_name),
            ("private_ip", &self.private_ip_address),
            ("public_ip", &self.ip_address),
            ("vpc_id", &self.vpc_id),
        ] {
            meta.set(name, value);
        }
        if !self.ip_address.is_empty() {
            meta.set("public_dns_name", &self.dns_name);
        }
        for Tag { key, value } in &self.tag_set.item {
            meta.set(&format!("tag_{key}"), value);
        }
        let (mut subnets, mut primary, mut all) = (Vec::new(), Vec::new(), Vec::new());
        for interface in self
            .network_interface_set
            .item
            .iter()
            .filter(|one| !one.subnet_id.is_empty())
        {
            if !subnets.contains(&interface.subnet_id.as_str()) {
                subnets.push(&interface.subnet_id);
            }
            for address in &interface.ipv6_addresses_set.item {
                all.push(address.ipv6_address.as_str());
                if address.is_primary_ipv6 {
                    let device = usize::from(interface.attachment.device_index);
                    primary.resize(primary.len().max(device + 1), "");
                    primary[device] = &address.ipv6_address;
                }
            }
        }
        if !self.vpc_id.is_empty() {
            meta.set("subnet_id", format!(",{},", subnets.join(",")));
        }
        let ipv6 = primary
            .iter()
            .chain(&all)
            .copied()
            .find(|address| !address.is_empty());
        meta.set("default_ipv6_address", ipv6.unwrap_or_default())
            .list("primary_ipv6_addresses", primary, ",")
            .list("ipv6_addresses", all, ",");
        Some(self.private_ip_address.as_str())
            .filter(|ip| !ip.is_empty())
            .or(ipv6)
    }
}
