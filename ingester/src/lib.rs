//! The ingester: scrapes targets, stores their samples, and serves them to queriers.
//!
//! ```text
//! discoverers -> assignment -> pool -> scrape loops -> rows -> tsdb -> gRPC -> queriers
//!             -> configuration -> jobs ^   pushed samples, shipped rows ^
//! ```
//!
//! Targets and configuration come from the leading discoverer and are saved in the store, so that an ingester scrapes
//! right after a restart, even while no discoverer is reachable.
//!
//! Five wings stand on `storage`, `targets` and `node`: `scrape` makes rows, `replication` keeps their copies, `forward` sends them out, `archive` keeps them in a bucket, and `serve` answers calls.
//! [`run`] connects them; the clock, the network, the threads and the store are its arguments.

mod archive;
mod args;
mod batches;
mod census;
mod ending;
mod error;
mod forward;
mod limits;
mod load;
mod memory_watch;
mod metrics;
mod node;
mod replication;
mod scrape;
mod serve;
mod settings;
mod storage;
mod targets;

use std::{sync::Arc, time::Duration};

use cluster::{Identity, Membership, PageGuard};
use futures::future::BoxFuture;
use runtime::{Components, Tasks};
use store::Store;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;
use tracing::info;

pub use args::Args;
pub use error::Error;
pub use limits::Limits;
pub use settings::{
    ArchiveArgs, ArchiveSettings, OpenStore, RetentionTime, ScrapeFeatures, ScrapeLimits, Settings,
    StorageSettings,
};
pub use storage::state::{FAMILY as STORE_FAMILY, had_teams};

use crate::{
    archive::{Archive, ArchiveMetrics},
    census::Census,
    ending::Ending,
    forward::{ForwardMetrics, Forwarding},
    limits::SeriesLimiter,
    load::{LoadMetrics, LoadStats},
    metrics::Registrar,
    node::Node,
    replication::{
        RepairMetrics, Replica, deletions, past,
        ship::{self, Shipping, ShippingMetrics},
    },
    scrape::ScrapeMetrics,
    serve::{Pairs, ServeMetrics, Serving, StatusPages},
    storage::{Storage, StorageMetrics},
    targets::Targets,
};

/// How long tasks may take to end after shutdown.
const GRACE: Duration = Duration::from_secs(10);

/// Runs an ingester over `store` until `shutdown`. All appended rows are durable when it returns.
///
/// # Errors
/// [`Error`] if the ingester cannot start, or if one of its tasks fails.
pub fn run(
    mut settings: Settings,
    components: Components,
    store: Arc<dyn Store>,
    shutdown: CancellationToken,
) -> BoxFuture<'static, Result<(), Error>> {
    Box::pin(async move {
        let listeners = settings.member.listen(&components).await?;
        let mut registrar = Registrar::default();
        let r = &mut registrar;
        let (storage_metrics, load_metrics) = (StorageMetrics::new(r), LoadMetrics::new(r));
        let (scrape_metrics, serve_metrics) = (ScrapeMetrics::new(r), ServeMetrics::new(r));
        let (shipping_metrics, repair_metrics) = (ShippingMetrics::new(r), RepairMetrics::new(r));
        let limiter = Arc::new(SeriesLimiter::new(
            settings.limits,
            Arc::clone(&components.memory),
            r,
        ));
        let forward_metrics = ForwardMetrics::new(r);
        let archive = (settings.archive.clone()).map(|archive| (archive, ArchiveMetrics::new(r)));
        let pairs = Pairs::new(components.clone());
        registrar.0.register_collector(Box::new(pairs.clone()));
        let _exposed = components.exposed.add(registrar.0);
        let stop = CancellationToken::new();
        let mut tasks = Tasks::new(stop.clone());
        // Health and metrics are served before the database is open, which can take minutes.
        let pages = StatusPages::serve(&mut tasks, &components, listeners.http);

        let (offload, copies) = (components.offload, (settings.clone(), components.clone()));
        let open = move || Storage::open(copies.0, copies.1, store, storage_metrics);
        let (storage, metadata, saved) = offload.run(open).await?;
        let (storage, targets) = (Arc::new(storage), Targets::new(metadata));

        let Identity { id, http, grpc, .. } = &settings.member.identity;
        info!(target: "ingester::start", id, http, grpc, "ingester starting");
        (limiter.memory).review(&saved.explosions.all, components.clock.now());
        let census = Census::begin(
            Arc::clone(&limiter),
            Arc::clone(&storage),
            components.clone(),
            &saved,
        )
        .await;
        let load = Arc::new(LoadStats {
            limiter: Arc::clone(&limiter),
            storage: Arc::clone(&storage),
            targets: targets.clone(),
            lacking_shards: repair_metrics.lacking_shards.clone(),
            collected: Default::default(),
        });
        let reported = Arc::clone(&load);
        let past = past::recall(&settings, &saved, &storage.db);
        let membership =
            Membership::start(&mut tasks, &components, &settings.member, past, move || {
                reported.current()
            });
        pages.guard(PageGuard::gate(
            membership.cluster(),
            saved.config_or_access.as_ref(),
        ));
        let teams = census.run(
            membership.clone(),
            targets.clone(),
            settings.is_only_ingester,
        );
        tasks.spawn_until_stopped(
            "memory",
            memory_watch::run(
                Arc::clone(&limiter),
                Arc::clone(&storage),
                Arc::clone(&components.clock),
                membership.explosions(),
            ),
        );
        let cluster = deletions::apply(&mut tasks, Arc::clone(&storage), membership.cluster());
        let node = Arc::new(Node::new(
            components,
            membership.clone(),
            cluster,
            settings.member.identity.id.clone(),
            saved.disk.node,
            saved.epoch,
            saved.checkpoint.watermark,
        ));

        let forwarding = Forwarding::new(
            &node,
            &storage,
            &targets,
            forward_metrics,
            settings.holds_remote_write,
        );
        let refresh = load.refresh(load_metrics, Arc::clone(&forwarding));
        let replica = Arc::new(Replica {
            node: Arc::clone(&node),
            storage: Arc::clone(&storage),
            targets: targets.clone(),
            forwarding: Arc::clone(&forwarding),
            metrics: repair_metrics,
            handovers_tried_at: Default::default(),
            notes: Default::default(),
            pending_ends: Default::default(),
        });
        let shipping = Arc::new(Shipping {
            replica: Arc::clone(&replica),
            forwarding: Arc::clone(&forwarding),
            node: Arc::clone(&node),
            storage: Arc::clone(&storage),
            targets: targets.clone(),
            limiter: Arc::clone(&limiter),
            metrics: shipping_metrics,
            inbox: Default::default(),
            outbox: Default::default(),
        });
        let is_only_disk = settings.is_only_ingester && saved.cluster.is_none();
        let archive = archive.map(|(settings, metrics)| {
            Archive::new(settings, &node, &storage, metrics, is_only_disk)
        });
        let previous = replication::Previous::of(&saved);
        // Scraping comes first: it applies the retention of the saved configuration, by which the others drop and repair.
        let first_scrapes = scrape::start(
            &mut tasks,
            &shipping,
            &replica,
            scrape_metrics,
            &settings,
            &membership,
            saved,
        );
        let serving = Arc::new(Serving {
            first_scrapes,
            replica: Arc::clone(&replica),
            archive: archive.clone(),
            forwarding: Arc::clone(&forwarding),
            node: Arc::clone(&node),
            storage: Arc::clone(&storage),
            targets: targets.clone(),
            limiter: Arc::clone(&limiter),
            shipping: Arc::clone(&shipping),
            resources: serve::QueryResources::new(&node),
            metrics: serve_metrics,
            declined: Default::default(),
            probe_threads: Arc::new(tokio::sync::Semaphore::new(serve::PROBE_THREADS)),
            pairs,
        });
        let readiness = pages.enable(&serving);
        replication::start(
            &mut tasks,
            Arc::clone(&replica),
            &settings,
            &membership,
            readiness,
            previous,
        );
        storage::start(&mut tasks, &storage);
        archive
            .iter()
            .for_each(|archive| archive.start(&mut tasks, membership.discoverers()));
        tasks.spawn_until_stopped("shipping", ship::run(shipping));
        tasks.spawn("remote write", |stop| forwarding.run(stop));
        tasks.spawn_until_stopped("load", refresh);
        tasks.spawn_until_stopped("teams", teams);
        serve::start(&mut tasks, &serving, &membership, listeners.grpc);
        let _registration = node
            .components
            .local
            .register(grpc.clone(), serving.local());

        let (ending_to, ending) = oneshot::channel();
        tasks.spawn_until_stopped("ending", async move {
            let ending = ending::wait(
                &serving.node,
                &serving.storage,
                &serving.forwarding,
                &serving.shipping,
                &membership,
                &shutdown,
            );
            // Sending fails only if `run` was dropped.
            let _ = ending_to.send(ending.await);
            stop.cancel();
        });
        let ended = tasks.run(GRACE).await;
        memory_watch::finish(&limiter.memory, &storage).await;
        let ending = ending.await.unwrap_or(Ending::Shutdown);
        let finished = offload.run(move || ending.finish(&node, &storage, settings.adopt_disk));
        finished.await.and(ended.map_err(Error::from))
    })
}
