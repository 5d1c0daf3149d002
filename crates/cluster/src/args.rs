//! The flags of every member. Each has an environment variable, so that a StatefulSet can set it.
use std::{convert::Infallible, net::IpAddr};

use clap::Args;
use proto::v1;
use runtime::{ClusterTlsArgs, Components, TlsArgsError};

use crate::{Identity, MemberSettings};

/// A member, and the discoverers that it joins.
#[derive(Clone, Debug, Args)]
pub struct MemberArgs {
    /// The name and the addresses.
    #[command(flatten)]
    pub own: IdentityArgs,
    /// gRPC addresses of the discoverers.
    #[arg(
        long,
        env = "PLEIADES_DISCOVERERS",
        value_delimiter = ',',
        required = true
    )]
    pub discoverers: Vec<String>,
    /// IP address of the host in --grpc.advertise-address. Other members try it first, so that they need not wait for DNS after a start.
    #[arg(long = "grpc.advertise-ip", env = "PLEIADES_GRPC_ADVERTISE_IP")]
    pub grpc_advertise_ip: Option<IpAddr>,
}

/// The name and the addresses of a member of any role.
#[derive(Clone, Debug, Args)]
pub struct IdentityArgs {
    /// Name of this member, unique within its role, such as ingester-0.
    #[arg(long, env = "PLEIADES_ID")]
    pub id: String,
    /// Where HTTP is served.
    #[arg(
        long = "web.listen-address",
        env = "PLEIADES_WEB_LISTEN_ADDRESS",
        default_value = "0.0.0.0:9090"
    )]
    pub web_listen_address: String,
    /// Limits of the HTTP server, and its configuration file.
    #[command(flatten)]
    pub web: web::WebArgs,
    /// Address to listen on for gRPC calls of other members.
    #[arg(
        long = "grpc.listen-address",
        env = "PLEIADES_GRPC_LISTEN_ADDRESS",
        default_value = "0.0.0.0:9095"
    )]
    pub grpc_listen_address: String,
    /// HTTP address under which others reach this member. Default: the address it listens on.
    #[arg(long = "web.advertise-address", env = "PLEIADES_WEB_ADVERTISE_ADDRESS", value_parser = address)]
    pub web_advertise_address: Option<String>,
    /// gRPC address under which others reach this member. Default: the address it listens on, or for a discoverer the one in --raft.peers.
    #[arg(
        long = "grpc.advertise-address",
        env = "PLEIADES_GRPC_ADVERTISE_ADDRESS", value_parser = address
    )]
    pub grpc_advertise_address: Option<String>,
    /// Topology zone of this member. Replicas are placed in different zones.
    #[arg(long, env = "PLEIADES_ZONE", default_value = "")]
    pub zone: String,
    /// Certificates for gRPC.
    #[command(flatten)]
    pub tls: ClusterTlsArgs,
}

/// How a member without a disk finds the cluster if it starts while all discoverers are down.
#[derive(Clone, Debug, Args)]
pub struct FallbackArgs {
    /// gRPC addresses of some ingesters. They are asked for the members and the configuration while no discoverer answers.
    #[arg(long, env = "PLEIADES_INGESTERS", value_delimiter = ',')]
    pub ingesters: Vec<String>,
}

fn address(text: &str) -> Result<String, Infallible> {
    Ok(runtime::with_brackets(text))
}

impl MemberArgs {
    /// Returns the components of a process with these flags.
    ///
    /// # Errors
    /// [`TlsArgsError`]
    pub fn components(&self) -> Result<Components, TlsArgsError> {
        self.own.components(&self.discoverers)
    }

    /// Returns the settings of a member of `role`.
    pub fn settings(&self, role: v1::Role) -> MemberSettings {
        let mut settings = self.own.settings(role, self.discoverers.clone());
        settings.identity.grpc_ip = self.grpc_advertise_ip;
        settings
    }
}

impl IdentityArgs {
    /// Returns the components of a process that calls `discoverers`.
    ///
    /// # Errors
    /// [`TlsArgsError`]
    pub fn components(&self, discoverers: &[String]) -> Result<Components, TlsArgsError> {
        let own = [
            Some(&self.grpc_listen_address),
            self.grpc_advertise_address.as_ref(),
        ];
        let addresses = own.into_iter().flatten().chain(discoverers);
        self.tls.components(addresses.map(String::as_str))
    }

    /// Returns the settings of a member of `role`.
    pub fn settings(&self, role: v1::Role, discoverers: Vec<String>) -> MemberSettings {
        let advertised = |advertised: &Option<String>, listened: &str| {
            advertised.clone().unwrap_or_else(|| listened.to_owned())
        };
        MemberSettings {
            identity: Identity {
                id: self.id.clone(),
                role,
                http: advertised(&self.web_advertise_address, &self.web_listen_address),
                grpc: advertised(&self.grpc_advertise_address, &self.grpc_listen_address),
                grpc_ip: None,
                zone: self.zone.clone(),
            },
            web_listen_address: self.web_listen_address.clone(),
            web: self.web.clone().into(),
            grpc_listen_address: self.grpc_listen_address.clone(),
            discoverers,
            ingesters: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory as _, Parser};

    use super::*;

    #[derive(Debug, Parser)]
    struct Cli {
        #[command(flatten)]
        member: MemberArgs,
    }

    #[test]
    fn a_member_advertises_the_address_it_listens_on_by_default() {
        Cli::command().debug_assert();
        let cli = Cli::parse_from([
            "x",
            "--id=ingester-0",
            "--discoverers=a:1,b:1",
            "--grpc.listen-address=0.0.0.0:9095",
            "--grpc.advertise-address=ingester-0.ingester:9095",
            "--grpc.advertise-ip=fd00::7",
        ]);
        let settings = cli.member.settings(v1::Role::Ingester);
        assert_eq!(settings.identity.grpc, "ingester-0.ingester:9095");
        assert_eq!(settings.identity.grpc_ip, "fd00::7".parse().ok());
        assert_eq!(settings.identity.http, "0.0.0.0:9090");
        assert_eq!(settings.discoverers, ["a:1", "b:1"]);
    }
}
