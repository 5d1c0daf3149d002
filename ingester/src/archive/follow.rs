//! Follows the bucket: who owns it, where it ends, and which days of this disk it has.
use std::{collections::BTreeMap, sync::Arc};

use ::archive::{Catalog, DAY, Error, Owner, Policy, Span};
use model::Timestamp;
use tokio::time::{Instant, sleep};
use tracing::info;
use tsdb::{NumberedDay, Tsdb};

use super::{Activity, Archive};

/// A query uses a listing for this many intervals.
pub(super) const LISTING_INTERVALS: u32 = 2;

#[derive(Debug, thiserror::Error)]
enum FollowError {
    #[error(transparent)]
    Archive(#[from] Error),
    #[error("{}", runtime::Chain(.0))]
    Storage(#[from] tsdb::TsdbError),
    #[error(
        "it belongs to another cluster: name another prefix, or add --archive.adopt if that cluster is lost, or --archive.read-only"
    )]
    Foreign,
    #[error("another cluster has adopted it: name another prefix, or add --archive.read-only")]
    Adopted,
    #[error("it is empty: correct --archive.url")]
    Empty,
    #[error(
        "it is empty, but had days that the disks have dropped: correct --archive.url or restore it, or add --archive.adopt to begin anew"
    )]
    Vanished,
}

struct Follower {
    archive: Arc<Archive>,
    is_probed: bool,
    /// Since when the packs have had each day with this number.
    included_since: BTreeMap<(i64, u64), Instant>,
}

impl Archive {
    pub(super) async fn follow(self: Arc<Self>) {
        self.metrics.set_unlisted(self.node.now());
        let mut states = self.node.cluster.clone();
        // The identity of a cluster comes with its first ingester.
        if states
            .wait_for(|cluster| cluster.seen().cluster != 0)
            .await
            .is_err()
        {
            return std::future::pending().await;
        }
        let mut follower = Follower {
            archive: Arc::clone(&self),
            is_probed: false,
            included_since: BTreeMap::new(),
        };
        loop {
            let droppable = self.storage.db.droppable_until();
            let outcome = follower.round().await;
            self.record(Activity::Following, outcome);
            self.metrics.pending_days.set(self.n_pending_days().into());
            if !self.settings.is_read_only {
                self.storage
                    .update_border(|border| border.until = border.until.max(droppable));
            }
            sleep(self.settings.interval).await;
            // All queries that have begun since know of it.
            self.storage.db.permit_dropping(droppable);
        }
    }

    /// Returns the number of days on this disk that wait for their packs, although these are due.
    pub(super) fn n_pending_days(&self) -> u32 {
        let (days, now) = (self.storage.db.pending_days().into_iter(), self.node.now());
        let due = days.filter(|day| Span::of_day(*day).due() <= now && !self.settings.is_read_only);
        due.count() as u32
    }
}

impl Follower {
    async fn round(&mut self) -> Result<(), FollowError> {
        let archive = Arc::clone(&self.archive);
        let mut catalog = archive.catalog_since(Instant::now()).await?;
        archive.metrics.set_catalog(&catalog);
        if archive.settings.is_read_only {
            let (first, end) = (catalog.start(), catalog.end());
            archive.storage.update_border(|border| {
                border.first = first.unwrap_or(Timestamp::MAX);
                border.until = end.unwrap_or(Timestamp::MIN);
                border.n_partitions = catalog.n_partitions();
            });
            return first.map(drop).ok_or(FollowError::Empty);
        }
        let bucket = &archive.downloads().await?.bucket;
        if let Some(owner) = self.claim(&catalog)? {
            bucket.put_owner(owner).await?;
            info!(
                url = archive.settings.shown_url(),
                is_adopted = owner.number > 1,
                "this cluster owns the archive now"
            );
            catalog = archive.catalog_since(Instant::now()).await?;
        }
        let owner = archive.ownership(&catalog).ok_or(FollowError::Adopted)?;
        archive.storage.update_border(|border| {
            border.first = catalog.start().unwrap_or(Timestamp::MAX);
            border.n_partitions = catalog.n_partitions();
            if owner.number > 1 {
                border.until = border.until.max(owner.since);
            }
        });
        self.confirm_days(&catalog).await?;
        if !self.is_probed {
            bucket.probe(archive.node.id().0).await?;
            self.is_probed = true;
        }
        for (id, deletion) in archive.own_deletions(&catalog) {
            if !catalog.has_deletion(id) {
                bucket.put_deletion(id, &deletion).await?;
            }
        }
        archive.record(Activity::Retention, self.publish_policy(&catalog).await);
        Ok(())
    }

    /// Returns the entry that makes this cluster the owner, unless it is or has been one.
    fn claim(&self, catalog: &Catalog) -> Result<Option<Owner>, FollowError> {
        let Archive {
            settings,
            node,
            storage,
            ..
        } = &*self.archive;
        let (cluster, now) = (self.archive.cluster().seen().cluster, node.now());
        if catalog.has_owner(cluster) {
            return Ok(None);
        }
        let Some(last) = catalog
            .owner()
            .map(|owner| owner.number)
            .or(catalog.end().map(|_| 1))
        else {
            let border = storage
                .archived()
                .filter(|one| Timestamp::MIN < one.first && one.first < one.until);
            if border.is_some() && !settings.adopts {
                return Err(FollowError::Vanished);
            }
            // The days that only the vanished archive had become a hole.
            let since = border.map_or(now.floor(DAY), |border| border.first);
            return Ok(Some(Owner {
                number: 1,
                cluster,
                since,
            }));
        };
        if !settings.adopts {
            return Err(FollowError::Foreign);
        }
        // The identity of a cluster is the time at which it was founded.
        let since =
            Timestamp::from_millis(cluster).max(catalog.end().unwrap_or(Timestamp::MIN).min(now));
        Ok(Some(Owner {
            number: last + 1,
            cluster,
            since,
        }))
    }

    /// Tells the database which days the packs have. A day waits until no query can use a listing without them.
    async fn confirm_days(&mut self, catalog: &Catalog) -> Result<(), FollowError> {
        let Archive {
            settings,
            node,
            storage,
            ..
        } = &*self.archive;
        let days = storage
            .with_db(|db| db.numbered_days(fastrand::u64(..)))
            .await;
        let (mut before, mut changes) = (std::mem::take(&mut self.included_since), Vec::new());
        for day in days {
            let is_included = catalog.has_disk(day.day, node.id().0, day.number);
            if is_included && !day.is_archived {
                let key = (day.day, day.number);
                let since = before.remove(&key).unwrap_or_else(Instant::now);
                self.included_since.insert(key, since);
                if since.elapsed() < settings.interval * (LISTING_INTERVALS + 1) {
                    continue;
                }
            }
            changes.extend((is_included != day.is_archived).then_some(NumberedDay {
                is_archived: is_included,
                ..day
            }));
        }
        let set = |db: &Tsdb| changes.into_iter().try_for_each(|day| db.set_archived(day));
        Ok(storage.with_db(set).await?)
    }

    /// Checks the file of retention. The first healthy ingester stores it in the bucket if it has changed.
    async fn publish_policy(&self, catalog: &Catalog) -> Result<(), String> {
        let (archive, file) = (&self.archive, self.archive.settings.retention_file.clone());
        let read = move || {
            let Some(path) = file else {
                return Ok(Policy::default());
            };
            let text = config::read_text(&path).map_err(|error| error.to_string());
            let policy = text.and_then(|text| Policy::parse(&text));
            policy.map_err(|why| format!("--archive.retention-file {}: {why}", path.display()))
        };
        let (policy, none) = (archive.node.offload().run(read).await?, Policy::default());
        let (number, stored) = catalog.policy().unwrap_or((0, &none));
        let is_first = archive.node.replicas().healthy_members().min() == Some(archive.node.id());
        if is_first && !policy.is_like(stored) {
            let put = async {
                archive
                    .downloads()
                    .await?
                    .bucket
                    .put_policy(number + 1, &policy)
                    .await
            };
            put.await.map_err(|error| error.to_string())?;
            info!("retention of the archive changed; what it shortens is removed in three days");
        }
        Ok(())
    }
}
