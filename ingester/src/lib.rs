//! The ingester: scrapes targets, stores their samples, and serves them to queriers.
//!
//! ```text
//! discoverers -> assignment -> pool -> scrape loops -> rows -> tsdb -> gRPC -> queriers
//!             -> configuration -> jobs ^   pushed samples, shipped rows ^
//! ```
//!
//! Targets and configuration come from the leading discoverer and are saved in the store, so that an ingester scrapes
//! right after a restart, even while no discoverer is reachable. [`run`] connects the parts; the clock, the network,
//! the threads and the store are arguments.

mod args;
mod assignment;
mod buffers;
mod configuration;
mod coverage;
mod damage;
mod deletions;
mod disk;
mod ending;
mod error;
mod handover;
mod import;
mod leave;
mod limits;
mod load;
mod maintenance;
mod metadata_store;
mod metrics;
mod past;
mod peers;
mod reader;
mod repair;
mod retention;
mod scrape;
mod scrub;
mod service;
mod settings;
mod shared;
mod ship;
mod snapshots;
mod state_store;
mod status;
mod storage;
mod target_change;
mod targets;

use std::sync::Arc;

use cluster::{Identity, LocalIngester, Membership, Past};
use futures::future::BoxFuture;
use prometheus_client::registry::Registry;
use runtime::{Components, Tasks};
use store::Store;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;
use tracing::info;

pub use args::Args;
pub use error::Error;
pub use limits::Limits;
pub use settings::Settings;
pub use state_store::FAMILY as STORE_FAMILY;

use crate::{
    assignment::AssignmentFollower, configuration::ConfigFollower, load::LoadStats,
    metrics::Metrics, reader::Reader, repair::Repairer, scrape::Pool, shared::Shared,
    state_store::SavedState, status::StatusPages, storage::Storage,
};

/// Batches of target changes that may wait for the pool. The assignment stream waits when the channel is full.
const MAX_PENDING_CHANGES: usize = 16;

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
        let mut registry = Registry::default();
        let metrics = Metrics::new(&mut registry);
        let _exposed = components.exposed.add(registry);
        let stop = CancellationToken::new();
        let mut tasks = Tasks::new(stop.clone());
        // Health and metrics are served before the database is open, which can take minutes.
        let pages = StatusPages::serve(&mut tasks, &components, listeners.http);

        let (storage, saved) = Storage::open(&settings, &components, store).await?;
        let (last_seen, saved_node) = (saved.checkpoint.watermark, saved.disk.node);
        let load = LoadStats::new(&storage, &metrics);
        let (disk_to, disk) = watch::channel(saved.disk);
        let past = past::recall(&settings, &saved, &storage.db, disk);
        let membership = join(&mut tasks, &components, &settings, past, &load);
        let (db, offload) = (storage.db.clone(), components.offload);
        let cluster = deletions::apply(&mut tasks, db, offload, membership.cluster());
        let shared = Shared::new(&settings, components, metrics, cluster, storage, &saved);
        let shared = Arc::new(shared);

        start_scraping(&mut tasks, &shared, &settings, &membership, saved);
        maintenance::start(&mut tasks, &shared, settings.sync_interval);
        let left = leave::until_left(Arc::clone(&shared), membership.clone());
        let track = coverage::track(Arc::clone(&shared), membership.clone(), saved_node);
        tasks.spawn_until_stopped("coverage", track);
        tasks.spawn_until_stopped("handover", handover::run(Arc::clone(&shared)));
        tasks.spawn_until_stopped("load", load.refresh(Arc::clone(&shared)));
        let raise_versions = disk::raise_versions(Arc::clone(&shared), disk_to);
        tasks.spawn_until_stopped("disk version", raise_versions);
        if !settings.is_only_ingester {
            tasks.spawn_until_stopped("cluster state", past::remember(Arc::clone(&shared)));
        }
        if let Some(interval) = settings.scrub_interval {
            tasks.spawn_until_stopped("scrub", scrub::run(Arc::clone(&shared), interval));
        }

        service::serve(&mut tasks, &shared, &membership, listeners.grpc);
        let readiness = pages.enable(&shared);
        let repairer = Repairer::new(Arc::clone(&shared), readiness.clone(), last_seen);
        tasks.spawn_until_stopped("repair", async move {
            tokio::select! {
                () = repairer.run() => {}
                () = left => readiness.set(false),
            }
        });
        let reader: Arc<dyn LocalIngester> = Arc::new(Reader(Arc::clone(&shared)));
        let address = settings.member.identity.grpc;
        let _registration = shared.components.local.register(address, reader);

        let ((ending_to, ending), watched) = (oneshot::channel(), Arc::clone(&shared));
        tasks.spawn_until_stopped("ending", async move {
            // Fails only if nobody needs the reason any more.
            let _ = ending_to.send(ending::wait(&watched, &membership, &shutdown).await);
            stop.cancel();
        });
        let ended = tasks.run(settings.grace).await;
        let ending = ending.await.unwrap_or(ending::Ending::Shutdown);
        let offload = shared.offload();
        let finished = offload
            .run(move || ending.finish(&shared, settings.adopt_disk))
            .await;
        finished.and(ended.map_err(Error::from))
    })
}

/// Starts the tasks that make this process a member of the cluster.
fn join(
    tasks: &mut Tasks,
    components: &Components,
    settings: &Settings,
    past: Past,
    load: &LoadStats,
) -> Membership {
    let Identity { id, http, grpc, .. } = &settings.member.identity;
    info!(id, http, grpc, "ingester starting");
    let load = load.clone();
    let current_load = move || load.current();
    Membership::start(tasks, components, &settings.member, past, current_load)
}

/// Starts the pool of scrape loops, and the tasks that follow the targets and the jobs for it. The pool begins with
/// those that the previous process saved.
fn start_scraping(
    tasks: &mut Tasks,
    shared: &Arc<Shared>,
    settings: &Settings,
    membership: &Membership,
    saved: SavedState,
) {
    let (changes_to, changes) = mpsc::channel(MAX_PENDING_CHANGES);
    let configuration = ConfigFollower::new(Arc::clone(shared), settings, saved.config.as_ref());
    let pool = Pool::new(Arc::clone(shared), configuration.jobs(), saved.ends);
    let assignment =
        AssignmentFollower::new(Arc::clone(shared), membership, saved.targets, changes_to);
    tasks.spawn("scrapes", |stop| pool.run(changes, stop));
    tasks.spawn_until_stopped("overflow", scrape::write_overflow(Arc::clone(shared)));
    tasks.spawn_until_stopped("shipping", ship::run(Arc::clone(shared)));
    tasks.spawn_until_stopped("assignment", assignment.run());
    tasks.spawn_until_stopped("configuration", configuration.run());
}
