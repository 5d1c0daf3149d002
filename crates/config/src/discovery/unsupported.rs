//! Validation of the service discovery mechanisms that Prometheus supports and Pleiades does not, so that a
//! configuration with errors is still rejected.
//!
//! Source: the `UnmarshalYAML` of each package below `discovery/` in Prometheus.
mod rules;
mod section;

use self::section::Section;
use crate::{
    Error,
    decode::{Decode, Fields},
    http::HttpFields,
    yaml::Node,
};

/// Returns the fields of a section of the mechanism `name`, separated by spaces and without those of an HTTP client.
fn own_fields(name: &str) -> Option<&'static str> {
    Some(match name {
        "aws" => {
            "role region endpoint access_key secret_key profile role_arn external_id refresh_interval port filters clusters"
        }
        "digitalocean" => "refresh_interval port role",
        "ecs" | "elasticache" | "msk" => {
            "region endpoint access_key secret_key profile role_arn external_id clusters port refresh_interval request_concurrency"
        }
        "eureka" => "server refresh_interval",
        "hetzner" => "refresh_interval port role label_selector",
        "ionos" => "datacenter_id refresh_interval port",
        "kuma" => "refresh_interval fetch_timeout server client_id",
        "lightsail" => {
            "endpoint region access_key secret_key profile role_arn external_id refresh_interval port"
        }
        "linode" => "refresh_interval port tag_separator region",
        "marathon" => "servers refresh_interval auth_token auth_token_file",
        "nerve" | "serverset" => "servers paths timeout",
        "oci" => {
            "auth tenancy user fingerprint key_file key_passphrase key_passphrase_file region compartments port refresh_interval"
        }
        "openstack" => {
            "identity_endpoint username userid password project_name project_id domain_name domain_id application_credential_name application_credential_id application_credential_secret role region refresh_interval port all_tenants tls_config availability"
        }
        "outscale" => "endpoint region access_key secret_key secret_key_file refresh_interval port",
        "ovhcloud" => {
            "endpoint application_key application_secret consumer_key refresh_interval service"
        }
        "puppetdb" => "refresh_interval url query include_parameters port",
        "rds" => {
            "region endpoint access_key secret_key profile role_arn external_id clusters port refresh_interval filters request_concurrency"
        }
        "scaleway" => {
            "project_id api_url zone access_key secret_key secret_key_file name_filter tags_filter refresh_interval port role"
        }
        "stackit" => {
            "project refresh_interval port region endpoint service_account_key private_key service_account_key_path private_key_path credentials_file_path"
        }
        "triton" => {
            "account role dns_suffix endpoint groups port refresh_interval tls_config version"
        }
        "uyuni" => "server username password entitlement separator refresh_interval",
        "vultr" => "refresh_interval port",
        _ => return None,
    })
}

/// The mechanisms whose sections lack the fields of an HTTP client.
const WITHOUT_HTTP_CLIENT: &[&str] = &["nerve", "openstack", "ovhcloud", "serverset", "triton"];

/// Returns the Go package of the mechanism `name`, which errors name.
fn package(name: &str) -> &str {
    match name {
        "ecs" | "elasticache" | "lightsail" | "msk" | "rds" => "aws",
        "kuma" => "xds",
        "nerve" | "serverset" => "zookeeper",
        name => name,
    }
}

/// Returns whether `name`, without `_sd_configs`, is one of these mechanisms.
pub(super) fn is_known(name: &str) -> bool {
    own_fields(name).is_some()
}

/// Validates a section of the mechanism `name`.
pub(super) fn check(name: &str, node: &Node) -> Result<(), Error> {
    let Some(own_fields) = own_fields(name) else {
        return Ok(());
    };
    let type_name = format!("{}.plain", package(name));
    let mut fields = Fields::new(node, &type_name)?;
    let http = if WITHOUT_HTTP_CLIENT.contains(&name) {
        None
    } else {
        Some(HttpFields::take(&mut fields, true)?)
    };
    let mut section = Section::default();
    for field in own_fields.split(' ') {
        if let Some(node) = fields.node(field) {
            // Durations and ports have the same type in all mechanisms.
            match field {
                "refresh_interval" | "timeout" | "fetch_timeout" => {
                    let span = Option::<model::Millis>::decode(node);
                    fields.defer_errors(span)?;
                }
                "port" => {
                    let port = Option::<i64>::decode(node);
                    fields.defer_errors(port)?;
                }
                _ => {}
            }
            section.0.push((field, node));
        }
    }
    fields.finish()?;
    let auths = http.as_ref().map(HttpFields::auths).unwrap_or_default();
    rules::check(name, &section, &auths).map_err(|message| fields.invalid(message))?;
    match http.map(HttpFields::validate) {
        Some(Err(message)) => Err(fields.invalid(message)),
        _ => Ok(()),
    }
}
