//! `pleiades all`: every role in one process, with Prometheus' flags.
//!
//! The roles exchange the same messages as separate processes do, over an in-process network. Only the HTTP API
//! listens on a port.
pub(crate) mod command_line;

use std::{path::PathBuf, sync::Arc};

use anyhow::Context as _;
use clap::{ArgMatches, Args};
use cluster::{Discoverers, MemberSettings};
use model::ReplicationFactor;
use proto::v1::Role;
use runtime::{Components, InProcess, Offload, SystemClock};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tracing::info;

use crate::{
    data_dir::{DataDir, Kind, open_scratch},
    run::{hangup::Hangups, memory::MemoryArgs, roles},
};

/// Run every role in one process, with Prometheus' flags.
#[derive(Clone, Debug, Args)]
#[command(args_override_self = true)]
pub(crate) struct All {
    #[command(flatten)]
    config: discoverer::ConfigArgs,
    /// The directory of all data.
    #[arg(
        long = "storage.tsdb.path",
        env = "PLEIADES_STORAGE_TSDB_PATH",
        default_value = "data/"
    )]
    storage_path: PathBuf,
    #[command(flatten)]
    storage: ingester::StorageSettings,
    #[command(flatten)]
    archive: ingester::ArchiveArgs,
    #[command(flatten)]
    scrape: ingester::ScrapeLimits,
    /// Where the API, the UI and /metrics are served. May be repeated.
    #[arg(
        long = "web.listen-address",
        env = "PLEIADES_WEB_LISTEN_ADDRESS",
        default_value = "0.0.0.0:9090"
    )]
    web_listen_address: Vec<String>,
    /// Limits of the HTTP server, and its configuration file.
    #[command(flatten)]
    web: web::WebArgs,
    #[command(flatten)]
    api: querier::ApiArgs,
    #[command(flatten)]
    alerts: ruler::AlertArgs,
    /// Send samples by remote_write even with --shadow, which otherwise turns remote_write off.
    #[arg(long = "shadow.remote-write", env = "PLEIADES_SHADOW_REMOTE_WRITE")]
    shadow_remote_write: bool,
    /// Limits on new series.
    #[command(flatten)]
    limits: ingester::Limits,
    /// Limits and options of queries.
    #[command(flatten)]
    query: querier::QueryArgs,
    #[command(flatten)]
    memory: MemoryArgs,
}

/// The address of the discoverer on the in-process network.
const DISCOVERER: &str = "discoverer.inside:1";

/// The log targets that report how members find each other and share their work, which means nothing in one process.
pub(crate) const CLUSTER_LOG_TARGETS: [&str; 7] = [
    "cluster::membership",
    "discoverer::configuration::commit",
    "discoverer::leader",
    "discoverer::raft",
    "ingester::scrape::assignment",
    "ingester::start",
    "ruler::groups",
];

/// Runs every role until SIGTERM.
pub(crate) async fn run(args: All, matches: &ArgMatches) -> anyhow::Result<()> {
    let (address, further_addresses) =
        (args.web_listen_address.split_first()).expect("the flag has a default");
    let hangups = Hangups::listen()?;
    info!(version = %*crate::version::NAME, address, data_dir = %args.storage_path.display(), "starting Pleiades");
    let network = Arc::new(InProcess::default());
    let components = Components::new(Arc::new(SystemClock), network, Offload::Threads);
    let components = args.memory.apply(components);
    let stop = crate::run::shutdown::with_deadline(async {})?;
    // The querier stores its counts of reads when it stops, so the roles with a disk stop after it.
    let querier_ended = CancellationToken::new();
    let member = |name: &str, role| MemberSettings::in_process(name, role, DISCOVERER);
    let mut tasks = JoinSet::new();

    let discoverer = discoverer::Settings {
        member: member("discoverer", Role::Discoverer),
        peers: vec![discoverer::raft::Peer {
            id: "discoverer-0".to_owned(),
            grpc: DISCOVERER.to_owned(),
        }],
        auto_reload: args.config.reload_interval(),
        config_file: args.config.config_file,
        teams_file: args.config.teams_file,
        needs_valid_files: true,
        language: args.query.features.language(),
        skip_unsupported_sd: args.config.skip_unsupported_sd,
        replication: ReplicationFactor::new(1).expect("one is above zero"),
        operator_file: args.config.operator_file,
    };
    let data = DataDir::new("--storage.tsdb.path", &args.storage_path);
    let [store, samples] = data.open_all()?;
    if discoverer.teams_file.is_none() {
        data.check_teams_are_known(&*store, &*samples)?;
    }
    let discoverer = discoverer::run(discoverer, components.clone(), store, querier_ended.clone());
    tasks.spawn(async { Ok(discoverer.await?) });

    let ingester = ingester::Settings {
        member: member("ingester", Role::Ingester),
        storage: args.storage,
        ends_archive: args.archive.ends_archive(),
        archive: args.archive.settings(&args.storage_path, open_scratch),
        scrape: args.scrape,
        limits: args.limits,
        features: (&args.query.features).into(),
        snapshot_dir: args.storage_path.join("snapshots"),
        snapshot_subdir: Kind::Ingester.name(),
        is_only_ingester: true,
        adopt_disk: false,
        holds_remote_write: args.alerts.queue().is_shadow && !args.shadow_remote_write,
    };
    let ingester = ingester::run(ingester, components.clone(), samples, querier_ended.clone());
    tasks.spawn(async move { ingester.await.map_err(|error| data.explain(error)) });

    // The querier is the only role that listens on a port.
    let mut querier = member("querier", Role::Querier);
    let external_url = args.api.web_external_url.clone();
    querier.web = args.web.settings(&external_url);
    querier.web.further_addresses = further_addresses.to_vec();
    querier.identity.http.clone_from(address);
    querier.web_listen_address.clone_from(address);
    let querier = querier::Settings {
        flags: crate::run::flags::list(matches),
        waits_for_ingester: true,
        ..args.api.settings(querier, args.query)
    };
    let querier = querier::run(querier, components.clone(), stop.clone());
    let on_end = querier_ended.drop_guard();
    tasks.spawn(async move {
        let _on_end = on_end;
        Ok(querier.await?)
    });

    let ruler = ruler::Settings {
        member: member("ruler", Role::Ruler),
        external_url: external_url.or_of_listener(address),
        timing: args.alerts.timing(),
        queue: args.alerts.queue(),
        queriers: Vec::new(),
    };
    let ruler = ruler::run(ruler, components.clone(), stop.clone());
    tasks.spawn(async { Ok(ruler.await?) });
    hangups.reload_by(Discoverers::new(
        [DISCOVERER.to_owned()],
        components.channels,
    ));

    let mut outcome = Ok(());
    while let Some(ended) = tasks.join_next().await {
        outcome = outcome.and(ended.context("a role panicked")?);
        // The first role that ends stops all others.
        stop.cancel();
    }
    outcome.map_err(roles::restart_if_needed)
}
