//! Keeps the archive in a bucket, and reads it for queries; see `docs/internals/archive.md`.
//!
//! ```text
//! follow:  list the bucket -> tell queriers where the archive ends -> let retention drop the days that it has
//! packing: plan -> gather the rows of all disks and of older packs -> pack -> upload -> verify -> receipt
//! reading: the packs of a share -> downloads -> the pinned query
//! ```
//!
//! No scrape, push or query of local data waits for any of it.
mod follow;
mod gather;
mod job;
mod labels;
mod metrics;
mod packing;
mod reading;
mod service;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ::archive::{Access, Bucket, Cache, Catalog, DeletionId, Downloads, Error, Owner, PackName};
use cluster::Cluster;
use model::Deletion;
use parking_lot::Mutex;
use runtime::Tasks;
use tokio::{sync::OnceCell, time::Instant};
use tracing::{error, info, warn};

pub(crate) use self::{metrics::ArchiveMetrics, reading::status_of, service::server};
use crate::{node::Node, settings::ArchiveSettings, storage::Storage};

/// For how long a failed request is repeated. Queries wait that long for a bucket that has just failed.
const PATIENCE: Duration = Duration::from_secs(5);

/// The archive of an ingester.
pub(crate) struct Archive {
    settings: ArchiveSettings,
    node: Arc<Node>,
    storage: Arc<Storage>,
    metrics: ArchiveMetrics,
    downloads: OnceCell<Arc<Downloads>>,
    listing: Mutex<Listing>,
    /// Locked while the bucket is listed.
    is_listing: tokio::sync::Mutex<()>,
    /// The packs that queries have found damaged a short time ago.
    damaged: Mutex<BTreeMap<PackName, (Instant, Error)>>,
    errors: Mutex<BTreeMap<Activity, String>>,
}

/// The outcome of the last listings.
#[derive(Default)]
struct Listing {
    /// The last catalog, and when its listing began.
    catalog: Option<(Instant, Arc<Catalog>)>,
    /// Why the last listing has failed, if it has.
    failure: Option<Error>,
}

/// What an error has kept from being done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Activity {
    Following,
    Retention,
    Packing,
}

impl Archive {
    pub(crate) fn new(
        settings: ArchiveSettings,
        node: &Arc<Node>,
        storage: &Arc<Storage>,
        metrics: ArchiveMetrics,
    ) -> Arc<Self> {
        Arc::new(Self {
            settings,
            node: Arc::clone(node),
            storage: Arc::clone(storage),
            metrics,
            downloads: OnceCell::new(),
            listing: Mutex::default(),
            is_listing: tokio::sync::Mutex::default(),
            damaged: Mutex::default(),
            errors: Mutex::default(),
        })
    }

    pub(crate) fn start(self: &Arc<Self>, tasks: &mut Tasks) {
        tasks.spawn_until_stopped("archive", Arc::clone(self).follow());
        if !self.settings.is_read_only {
            tasks.spawn_until_stopped("packing", Arc::clone(self).pack_continuously());
        }
    }

    /// Opens the bucket and the cache, unless that has succeeded before.
    async fn downloads(&self) -> Result<&Arc<Downloads>, Error> {
        let open = async || {
            let ArchiveSettings {
                url,
                folder,
                cache_bytes,
                ..
            } = self.settings.clone();
            let access = if self.settings.is_read_only {
                Access::Read
            } else {
                Access::Write
            };
            let (bucket, offload) = (
                Bucket::open(&url, access, PATIENCE).await?,
                self.node.offload(),
            );
            let mut cache = None;
            if !bucket.is_local() && cache_bytes > 0 {
                let opened = offload
                    .run(move || Cache::open(folder.join("cache"), cache_bytes))
                    .await;
                cache = opened
                    .inspect_err(|error| warn!(%error, "the archive is read without a cache"))
                    .ok();
            }
            Ok(Arc::new(Downloads::new(bucket, cache, offload)))
        };
        self.downloads.get_or_try_init(open).await
    }

    /// Returns a catalog whose listing began at `since` or later.
    async fn catalog_since(&self, since: Instant) -> Result<Arc<Catalog>, Error> {
        let recent = || {
            self.listing
                .lock()
                .catalog
                .clone()
                .filter(|(began, _)| *began >= since)
        };
        if let Some((_, catalog)) = recent() {
            return Ok(catalog);
        }
        let _listing = self.is_listing.lock().await;
        if let Some((_, catalog)) = recent() {
            return Ok(catalog);
        }
        let (began, known) = (Instant::now(), self.last_catalog().unwrap_or_default());
        let listed = async { Catalog::list(&self.downloads().await?.bucket, &known).await }.await;
        let listed = listed.map(|catalog| catalog.with_premature(&known, self.node.now()));
        let (listed, mut listing) = (listed.map(Arc::new), self.listing.lock());
        listing.failure = listed.as_ref().err().cloned();
        let catalog = listed?;
        listing.catalog = Some((began, Arc::clone(&catalog)));
        if let Some(since) = catalog.first_change(&known) {
            self.storage
                .db
                .record_archive_change(since - ::archive::HOUR);
        }
        Ok(catalog)
    }

    fn last_catalog(&self) -> Option<Arc<Catalog>> {
        self.listing
            .lock()
            .catalog
            .clone()
            .map(|(_, catalog)| catalog)
    }

    fn cluster(&self) -> Arc<Cluster> {
        Arc::clone(&self.node.cluster.borrow())
    }

    /// Returns the entry of this cluster, if it may write.
    fn ownership(&self, catalog: &Catalog) -> Option<Owner> {
        let own = self.cluster().seen().cluster;
        catalog
            .owner()
            .filter(|owner| owner.cluster == own && !self.settings.is_read_only)
    }

    /// Returns the deletions of this cluster that concern the archive: none from before it has adopted one.
    fn own_deletions(&self, catalog: &Catalog) -> Vec<(DeletionId, Deletion)> {
        let (cluster, owner) = (self.cluster(), self.ownership(catalog));
        let adopted = owner
            .filter(|owner| owner.number > 1)
            .map(|owner| owner.since);
        let with_id = |deletion: &Deletion| {
            let owner = owner.map_or(u32::MAX, |owner| owner.number);
            (
                DeletionId {
                    owner,
                    number: deletion.number,
                },
                deletion.clone(),
            )
        };
        let all = cluster.deletions.iter();
        all.filter(|one| Some(one.committed) >= adopted)
            .map(with_id)
            .collect()
    }

    /// Records the outcome of an `activity` for the status, and logs when that changes.
    fn record(&self, activity: Activity, outcome: Result<(), impl ToString>) {
        let (mut errors, url) = (self.errors.lock(), &self.settings.shown_url());
        match outcome.map_err(|error| error.to_string()) {
            Ok(()) if errors.remove(&activity).is_some() => {
                info!(url, ?activity, "the archive works again")
            }
            Ok(()) => {}
            Err(error) => {
                self.metrics.failures.inc();
                if errors.insert(activity, error.clone()).is_none() {
                    error!(
                        url,
                        ?activity,
                        error,
                        "the archive fails; scrapes go on, and the disks keep what it lacks"
                    );
                }
            }
        }
        self.metrics.errors.set(errors.len() as i64);
    }
}
