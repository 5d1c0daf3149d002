//! Command-line flags of a discoverer.
use std::path::PathBuf;

use clap::Args as ClapArgs;
use cluster::{FeatureArgs, Identity, MemberSettings};
use model::ReplicationFactor;
use proto::v1::Role;
use runtime::{ClusterTlsArgs, Components, TlsArgsError};

use crate::{Settings, raft::Peer};

/// Flags of a discoverer. Each can also be set by an environment variable.
#[derive(Clone, Debug, ClapArgs)]
pub struct Args {
    /// Name of this discoverer.
    #[arg(long, env = "PLEIADES_ID")]
    pub id: String,
    /// The permanent discoverers, as comma-separated id=host:port of their gRPC listeners. Others join them, and vote
    /// while they run.
    #[arg(long = "raft.peers", env = "PLEIADES_RAFT_PEERS", value_delimiter = ',', required = true, value_parser = peer)]
    pub raft_peers: Vec<Peer>,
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
    /// Address to listen on for gRPC.
    #[arg(
        long = "grpc.listen-address",
        env = "PLEIADES_GRPC_LISTEN_ADDRESS",
        default_value = "0.0.0.0:9095"
    )]
    pub grpc_listen_address: String,
    /// HTTP address that other members use to reach this discoverer. Defaults to the listen address.
    #[arg(long = "web.advertise-address", env = "PLEIADES_WEB_ADVERTISE_ADDRESS")]
    pub web_advertise_address: Option<String>,
    /// gRPC address that other members use to reach this discoverer. Required if it is not listed in --raft.peers.
    #[arg(
        long = "grpc.advertise-address",
        env = "PLEIADES_GRPC_ADVERTISE_ADDRESS"
    )]
    pub grpc_advertise_address: Option<String>,
    /// Topology zone of this discoverer.
    #[arg(long, env = "PLEIADES_ZONE", default_value = "")]
    pub zone: String,
    /// The configuration files.
    #[command(flatten)]
    pub config: ConfigArgs,
    /// Number of replicas of each shard in a new cluster. Change it later with `pleiades scale --replication-factor`.
    #[arg(long = "replication-factor", env = "PLEIADES_REPLICATION_FACTOR", default_value = "2", value_parser = factor)]
    pub replication_factor: ReplicationFactor,
    /// Experimental features that rules may use. Queriers evaluate the rules and need the same flags.
    #[command(flatten)]
    pub features: FeatureArgs,
    /// Directory for the Raft log and its snapshots.
    #[arg(long, env = "PLEIADES_DATA_DIR", default_value = "data")]
    pub data_dir: PathBuf,
    /// Certificates for gRPC.
    #[command(flatten)]
    pub tls: ClusterTlsArgs,
}

/// The flags that say where the configuration is, and when it is read again.
#[derive(Clone, Debug, ClapArgs)]
pub struct ConfigArgs {
    /// The prometheus.yml to use.
    #[arg(
        long = "config.file",
        env = "PLEIADES_CONFIG_FILE",
        default_value = "prometheus.yml"
    )]
    pub config_file: PathBuf,
    /// Accept a configuration with unsupported service discovery mechanisms and skip those mechanisms.
    #[arg(
        long = "config.skip-unsupported-sd",
        env = "PLEIADES_CONFIG_SKIP_UNSUPPORTED_SD"
    )]
    pub skip_unsupported_sd: bool,
    /// Manifest of a Prometheus object. Its selectors choose the ServiceMonitors, PodMonitors, Probes, ScrapeConfigs
    /// and PrometheusRules of the Kubernetes cluster to use, as in Prometheus Operator.
    #[arg(
        long = "operator.prometheus-file",
        env = "PLEIADES_OPERATOR_PROMETHEUS_FILE"
    )]
    pub operator_file: Option<PathBuf>,
    /// Apply changes of the configuration files without being asked to.
    #[arg(long = "config.auto-reload", env = "PLEIADES_CONFIG_AUTO_RELOAD", action = clap::ArgAction::Set)]
    #[arg(default_value = "true", default_missing_value = "true", num_args = 0..=1, require_equals = true)]
    auto_reload: bool,
    /// How often the configuration files are checked for changes; at least 1s.
    #[arg(
        long = "config.auto-reload-interval",
        env = "PLEIADES_CONFIG_AUTO_RELOAD_INTERVAL"
    )]
    #[arg(default_value = "5s", value_parser = model::parse_duration)]
    auto_reload_interval: model::Millis,
}

impl ConfigArgs {
    /// Returns how often the files are checked, if at all.
    pub fn reload_interval(&self) -> Option<std::time::Duration> {
        let interval = self
            .auto_reload_interval
            .max(model::Millis::from_seconds(1));
        self.auto_reload.then_some(interval.to_std())
    }
}

impl Args {
    /// Returns the components of a process with these flags.
    ///
    /// # Errors
    /// [`TlsArgsError`]
    pub fn components(&self) -> Result<Components, TlsArgsError> {
        let peers = self.raft_peers.iter().map(|peer| peer.grpc.as_str());
        self.tls
            .components([self.grpc_listen_address.as_str()].into_iter().chain(peers))
    }
}

fn peer(text: &str) -> Result<Peer, String> {
    match text.split_once('=') {
        Some((id, grpc)) if !id.is_empty() && grpc.contains(':') => Ok(Peer {
            id: id.to_owned(),
            grpc: grpc.to_owned(),
        }),
        _ => Err("a peer is written id=host:port".to_owned()),
    }
}

fn factor(text: &str) -> Result<ReplicationFactor, String> {
    let copies = text.parse().ok().and_then(ReplicationFactor::new);
    copies.ok_or_else(|| "a replication factor is a whole number from 1 to 255".to_owned())
}

impl From<Args> for Settings {
    fn from(args: Args) -> Self {
        let peers = args.raft_peers;
        let http = args.web_advertise_address;
        let own = peers.iter().find(|peer| peer.id == args.id);
        let member = MemberSettings {
            identity: Identity {
                role: Role::Discoverer,
                http: http.unwrap_or_else(|| args.web_listen_address.clone()),
                grpc: own
                    .map(|peer| peer.grpc.clone())
                    .or(args.grpc_advertise_address)
                    .unwrap_or_default(),
                zone: args.zone,
                id: args.id,
            },
            web_listen_address: args.web_listen_address,
            web: args.web.into(),
            grpc_listen_address: args.grpc_listen_address,
            ingesters: Vec::new(),
            discoverers: peers.iter().map(|peer| peer.grpc.clone()).collect(),
        };
        Self {
            member,
            peers,
            auto_reload: args.config.reload_interval(),
            config_file: args.config.config_file,
            needs_valid_files: false,
            language: args.features.language(),
            skip_unsupported_sd: args.config.skip_unsupported_sd,
            replication: args.replication_factor,
            operator_file: args.config.operator_file,
        }
    }
}
