//! `pleiades all`: every role in one process, with Prometheus' flags.
//!
//! The roles exchange the same messages as separate processes do, over an in-process network. Only the HTTP API
//! listens on a port.
pub(crate) mod command_line;

use std::{path::PathBuf, sync::Arc};

use anyhow::Context as _;
use clap::{ArgMatches, Args, parser::ValueSource};
use cluster::MemberSettings;
use model::{Millis, ReplicationFactor};
use proto::v1::Role;
use runtime::{Components, InProcess, Offload, SystemClock};
use tokio::{signal::unix, task::JoinSet};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use crate::{
    data_dir::{DataDir, Kind},
    memory::MemoryArgs,
    roles,
};

/// Run every role in one process, with Prometheus' flags.
#[derive(Clone, Debug, Args)]
#[command(args_override_self = true)]
pub(crate) struct All {
    /// Prometheus configuration file path.
    #[arg(
        long = "config.file",
        env = "PLEIADES_CONFIG_FILE",
        default_value = "prometheus.yml"
    )]
    config_file: PathBuf,
    #[command(flatten)]
    reload: discoverer::ReloadArgs,
    /// Skip service discovery mechanisms that are not supported, instead of rejecting the configuration.
    #[arg(
        long = "config.skip-unsupported-sd",
        env = "PLEIADES_CONFIG_SKIP_UNSUPPORTED_SD"
    )]
    skip_unsupported_sd: bool,
    /// Manifest of a Prometheus object of Prometheus Operator. Its ServiceMonitors, PodMonitors, Probes, ScrapeConfigs
    /// and PrometheusRules are read from the Kubernetes cluster.
    #[arg(
        long = "operator.prometheus-file",
        env = "PLEIADES_OPERATOR_PROMETHEUS_FILE"
    )]
    operator_file: Option<PathBuf>,
    /// Base path for metrics storage.
    #[arg(
        long = "storage.tsdb.path",
        env = "PLEIADES_STORAGE_TSDB_PATH",
        default_value = "data/"
    )]
    storage_path: PathBuf,
    /// How long to retain samples in storage. The default does not apply if --storage.tsdb.retention.size is set.
    #[arg(long = "storage.tsdb.retention.time", alias = "storage.tsdb.retention", env = "PLEIADES_STORAGE_TSDB_RETENTION_TIME", default_value = "15d", value_parser = model::parse_duration)]
    retention_time: Millis,
    /// Maximum number of bytes that can be stored for blocks. Supported units: B, KB, MB, GB, TB, PB, EB. 0 means no
    /// limit.
    #[arg(long = "storage.tsdb.retention.size", env = "PLEIADES_STORAGE_TSDB_RETENTION_SIZE", default_value = "0", value_parser = config::parse_size)]
    retention_size: u64,
    /// Interval at which samples are synced to disk. A crash of the machine loses at most the samples of one interval.
    #[arg(long = "storage.sync-interval", env = "PLEIADES_STORAGE_SYNC_INTERVAL", default_value = "1s", value_parser = model::parse_duration)]
    sync_interval: Millis,
    /// Address to listen on for UI, API, and telemetry. May be repeated.
    #[arg(
        long = "web.listen-address",
        env = "PLEIADES_WEB_LISTEN_ADDRESS",
        default_value = "0.0.0.0:9090"
    )]
    web_listen_address: Vec<String>,
    /// Limits of the HTTP server, and its configuration file.
    #[command(flatten)]
    web: web::WebArgs,
    /// The URL under which the server is externally reachable, used for links in alerts. Defaults to the name of this machine and
    /// the port of --web.listen-address.
    #[arg(
        long = "web.external-url",
        env = "PLEIADES_WEB_EXTERNAL_URL",
        default_value = ""
    )]
    external_url: web::ExternalUrl,
    /// Enable reload via HTTP request.
    #[arg(long = "web.enable-lifecycle", env = "PLEIADES_WEB_ENABLE_LIFECYCLE")]
    enable_lifecycle: bool,
    /// Enable API endpoints for admin control actions: deleting series and taking snapshots.
    #[arg(long = "web.enable-admin-api", env = "PLEIADES_WEB_ENABLE_ADMIN_API")]
    enable_admin_api: bool,
    /// Enable API endpoint accepting remote write requests.
    #[arg(
        long = "web.enable-remote-write-receiver",
        env = "PLEIADES_WEB_ENABLE_REMOTE_WRITE_RECEIVER"
    )]
    remote_write_receiver: bool,
    #[command(flatten)]
    cors: querier::CorsArgs,
    #[command(flatten)]
    alerts: ruler::AlertArgs,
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

/// Runs every role until SIGTERM.
pub(crate) async fn run(args: All, matches: &ArgMatches) -> anyhow::Result<()> {
    let source = matches
        .subcommand()
        .and_then(|(_, all)| all.value_source("retention_time"));
    let has_only_size = args.retention_size > 0 && source == Some(ValueSource::DefaultValue);
    let (address, further_addresses) =
        (args.web_listen_address.split_first()).expect("the flag has a default");
    let network = Arc::new(InProcess::default());
    let components = Components::new(Arc::new(SystemClock), network, Offload::Threads);
    let components = args.memory.apply(components);
    let stop = roles::until_signal();
    let member = |name: &str, role| MemberSettings::in_process(name, role, DISCOVERER);
    let mut tasks = JoinSet::new();

    let discoverer = discoverer::Settings {
        member: member("discoverer", Role::Discoverer),
        peers: vec![discoverer::raft::Peer {
            id: "discoverer-0".to_owned(),
            grpc: DISCOVERER.to_owned(),
        }],
        config_file: args.config_file.clone(),
        auto_reload: args.reload.interval(),
        needs_valid_files: true,
        language: args.query.features.language(),
        skip_unsupported_sd: args.skip_unsupported_sd,
        replication: ReplicationFactor::new(1).expect("one is above zero"),
        operator_file: args.operator_file.clone(),
    };
    let data = DataDir::new("--storage.tsdb.path", &args.storage_path);
    let [store, samples] = data.open_all()?;
    spawn(
        &mut tasks,
        &stop,
        discoverer::run(discoverer, components.clone(), store, stop.clone()),
    );

    let ingester = ingester::Settings {
        member: member("ingester", Role::Ingester),
        retention: Some(args.retention_time).filter(|time| *time > Millis::ZERO && !has_only_size),
        retention_bytes: Some(args.retention_size).filter(|size| *size > 0),
        sync_interval: args.sync_interval.to_std(),
        scrub_interval: None,
        max_body_size: 256 << 20,
        limits: args.limits,
        exemplar_storage: args.query.features.has(cluster::Feature::ExemplarStorage),
        start_timestamps: args.query.features.has(cluster::Feature::StStorage),
        type_and_unit_labels: args.query.features.has(cluster::Feature::TypeAndUnitLabels),
        extra_scrape_metrics: args
            .query
            .features
            .has(cluster::Feature::ExtraScrapeMetrics),
        snapshot_dir: args.storage_path.join("snapshots"),
        snapshot_subdir: Kind::Ingester.name(),
        is_only_ingester: true,
        adopt_disk: false,
        grace: std::time::Duration::from_secs(10),
    };
    let ingester = ingester::run(ingester, components.clone(), samples, stop.clone());
    spawn(&mut tasks, &stop, async move {
        ingester.await.map_err(|error| data.explain(error))
    });

    // The querier is the only role that listens on a port.
    let mut querier = member("querier", Role::Querier);
    querier.web = args.web.settings(&args.external_url);
    querier.web.further_addresses = further_addresses.to_vec();
    querier.identity.http.clone_from(address);
    querier.web_listen_address.clone_from(address);
    let querier = querier::Settings {
        member: querier,
        enable_lifecycle: args.enable_lifecycle,
        enable_remote_write_receiver: args.remote_write_receiver,
        enable_admin_api: args.enable_admin_api,
        query: args.query.into(),
        cors_origin: args.cors.origins(),
        flags: crate::flags::list(matches),
    };
    spawn(
        &mut tasks,
        &stop,
        querier::run(querier, components.clone(), stop.clone()),
    );

    let ruler = ruler::Settings {
        member: member("ruler", Role::Ruler),
        external_url: args.external_url.or_of_listener(address),
        timing: args.alerts.timing(),
        queue: args.alerts.queue(),
        queriers: Vec::new(),
    };
    spawn(
        &mut tasks,
        &stop,
        ruler::run(ruler, components.clone(), stop.clone()),
    );
    tokio::spawn(reload_on_hangup(components, stop.clone()));

    info!(address, "server is listening");
    let mut outcome = Ok(());
    while let Some(ended) = tasks.join_next().await {
        outcome = outcome.and(ended.context("a role panicked")?);
        stop.cancel();
    }
    outcome.map_err(roles::restart_if_needed)
}

/// Spawns a role; the first role that ends stops all others.
fn spawn<E>(
    tasks: &mut JoinSet<anyhow::Result<()>>,
    stop: &CancellationToken,
    role: impl Future<Output = Result<(), E>> + Send + 'static,
) where
    anyhow::Error: From<E>,
{
    let stop = stop.clone();
    tasks.spawn(async move {
        let result = role.await;
        stop.cancel();
        Ok(result?)
    });
}

/// Reloads the configuration at each SIGHUP.
async fn reload_on_hangup(components: Components, stop: CancellationToken) {
    let Ok(mut hangup) = unix::signal(unix::SignalKind::hangup()) else {
        warn!("cannot listen for SIGHUP");
        return;
    };
    let discoverers = cluster::Discoverers::new([DISCOVERER.to_owned()], components.channels);
    loop {
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            received = hangup.recv() => if received.is_none() { return },
        }
        let reload = discoverers.on_leader(|mut client| async move {
            client.reload(proto::v1::ReloadRequest {}).await
        });
        match reload.await {
            Ok(_) => info!("configuration reloaded"),
            Err(status) => warn!(
                error = status.message(),
                "configuration reload failed; the previous configuration stays in effect"
            ),
        }
    }
}
