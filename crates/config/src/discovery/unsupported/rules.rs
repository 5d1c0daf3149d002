//! The constraints that each mechanism puts on its fields.
use model::quote::quote;

use super::section::{Section, has_host};
use crate::http::check_url;

/// Validates a section of the mechanism `name`. `auths` are the names of the authentication fields that are set.
pub(super) fn check(name: &str, section: &Section<'_>, auths: &[&str]) -> Result<(), String> {
    match name {
        "aws" => section.one_of(
            "role",
            "",
            &["ec2", "ecs", "elasticache", "lightsail", "msk", "rds"],
            |role| format!("unknown AWS SD role {}", quote(role)),
        ),
        "digitalocean" => section.one_of("role", "droplets", &["droplets", "databases"], |role| {
            format!("unknown DigitalOcean SD role {}", quote(role))
        }),
        "eureka" => {
            section.needs("server", "eureka_sd: empty or null eureka server")?;
            let server = section.text("server");
            let valid = check_url(server).is_ok() && has_host(server);
            section.require(valid, "eureka_sd: invalid eureka server URL")
        }
        "hetzner" => {
            section.needs("role", "role missing (one of: robot, hcloud)")?;
            section.one_of("role", "", &["robot", "hcloud"], |role| {
                format!("unknown role {}", quote(role))
            })
        }
        "ionos" => section.needs("datacenter_id", "datacenter id can't be empty"),
        "kuma" => {
            section.needs("server", "kuma SD server must not be empty: ")?;
            let server = section.text("server");
            check_url(server)?;
            section.require(
                has_host(server),
                &format!("kuma SD server must not be empty and have a scheme: {server}"),
            )
        }
        "marathon" => marathon(section, auths),
        "nerve" | "serverset" => section.zookeeper(name),
        "oci" => oci(section),
        "openstack" => {
            section.one_of(
                "role",
                "instance",
                &["instance", "hypervisor", "loadbalancer"],
                |role| format!("unknown OpenStack SD role {}", quote(role)),
            )?;
            section.one_of("availability", "public", &["public", "internal", "admin"], |availability| {
                format!("unknown availability {availability}, must be one of admin, internal or public")
            })?;
            section.needs(
                "role",
                "role missing (one of: instance, hypervisor, loadbalancer)",
            )?;
            section.needs("region", "openstack SD configuration requires a region")
        }
        "outscale" => {
            section.needs("region", "outscale SD configuration requires a region")?;
            section.needs(
                "access_key",
                "outscale SD configuration requires access_key",
            )?;
            section.secret_key()
        }
        "ovhcloud" => {
            let endpoint = section.node("endpoint").is_none() || section.is_set("endpoint");
            section.require(endpoint, "endpoint can not be empty")?;
            section.needs("application_key", "application key can not be empty")?;
            section.needs("application_secret", "application secret can not be empty")?;
            section.needs("consumer_key", "consumer key can not be empty")?;
            section.one_of("service", "", &["dedicated_server", "vps"], |service| {
                format!("unknown service: {service}")
            })
        }
        "puppetdb" => {
            section.http_url()?;
            section.needs("query", "query missing")
        }
        "scaleway" => {
            section.one_of("role", "instance", &["instance", "baremetal"], |role| {
                format!("unknown role {}", quote(role))
            })?;
            section.needs("role", "role missing (one of: instance, baremetal)")?;
            section.needs("project_id", "project_id is mandatory")?;
            section.secret_key()?;
            section.needs("access_key", "access_key is mandatory")
        }
        "stackit" => {
            let has_region = section.node("region").is_none() || section.is_set("region");
            section.require(
                has_region || section.is_set("endpoint"),
                "stackit_sd: endpoint and region missing",
            )?;
            let endpoint = section.text("endpoint");
            check_url(endpoint).map_err(|message| {
                format!(
                    "stackit_sd: invalid endpoint {}: {message}",
                    quote(endpoint)
                )
            })
        }
        "triton" => {
            section.one_of("role", "container", &["container", "cn"], |_| {
                "triton SD configuration requires role to be 'container' or 'cn'".to_owned()
            })?;
            section.needs("account", "triton SD configuration requires an account")?;
            section.needs(
                "dns_suffix",
                "triton SD configuration requires a dns_suffix",
            )?;
            section.needs("endpoint", "triton SD configuration requires an endpoint")
        }
        "uyuni" => {
            section.needs("server", "Uyuni SD configuration requires server host")?;
            check_url(section.text("server"))
                .map_err(|message| format!("Uyuni Server URL is not valid: {message}"))?;
            section.needs("username", "Uyuni SD configuration requires a username")?;
            section.needs("password", "Uyuni SD configuration requires a password")
        }
        _ => Ok(()),
    }
}

fn oci(section: &Section<'_>) -> Result<(), String> {
    section.needs("region", "oci_sd: region is required")?;
    let own = ["tenancy", "user", "fingerprint", "key_file"];
    let passphrases = ["key_passphrase", "key_passphrase_file"];
    match section.text("auth") {
        "" | "api_key" => {
            own.into_iter().try_for_each(|field| {
                section.needs(field, &format!("oci_sd: api_key auth requires {field}"))
            })?;
            section.require(
                !passphrases.iter().all(|field| section.is_set(field)),
                "oci_sd: at most one of key_passphrase and key_passphrase_file must be configured",
            )
        }
        "instance_principal" => section.require(
            !own.iter().chain(&passphrases).any(|field| section.is_set(field)),
            "oci_sd: instance_principal auth must not have tenancy, user, fingerprint, key_file, key_passphrase, or key_passphrase_file set",
        ),
        auth => Err(format!(
            "oci_sd: unknown auth method {}, expected \"api_key\" or \"instance_principal\"", quote(auth)
        )),
    }
}

fn marathon(section: &Section<'_>, auths: &[&str]) -> Result<(), String> {
    let has_servers = !section.items("servers").is_empty();
    section.require(
        has_servers,
        "marathon_sd: must contain at least one Marathon server",
    )?;
    let (token, file) = (
        section.is_set("auth_token"),
        section.is_set("auth_token_file"),
    );
    section.require(
        !(token && file),
        "marathon_sd: at most one of auth_token & auth_token_file must be configured",
    )?;
    let other = [
        (
            "basic_auth",
            "marathon_sd: at most one of basic_auth, auth_token & auth_token_file must be configured",
        ),
        (
            "bearer_token",
            "marathon_sd: at most one of bearer_token, bearer_token_file, auth_token & auth_token_file must be configured",
        ),
        (
            "authorization",
            "marathon_sd: at most one of auth_token, auth_token_file & authorization must be configured",
        ),
    ];
    match other
        .into_iter()
        .find(|(way, _)| (token || file) && auths.contains(way))
    {
        Some((_, message)) => Err(message.to_owned()),
        None => Ok(()),
    }
}
