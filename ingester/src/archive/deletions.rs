//! Gives the cluster and the bucket the same deletions.
use ::archive::{Catalog, Error, NamedDeletion, Owner};
use cluster::{DiscovererClient, Discoverers};
use model::protocol::CLOCK_MARGIN;
use proto::v1;
use tokio::time::Instant;
use tracing::warn;

use super::{Archive, survey::Situation};
use crate::storage::utc;

impl Archive {
    /// Returns the deletions that queries apply to the archive besides the stored ones.
    pub(super) fn own_deletions(&self, catalog: &Catalog) -> Vec<NamedDeletion> {
        let cluster = self.cluster();
        match catalog.entry_of(self.identity()) {
            Some(entry) => catalog.unstored_deletions(entry, &cluster.deletions),
            None if self.settings.is_read_only => {
                cluster.deletions.iter().map(NamedDeletion::of).collect()
            }
            None => Vec::new(),
        }
    }

    /// Returns the number of deletions that only one side has, for a caller that knows the deletion `last`.
    pub(super) fn n_pending_deletions(&self, catalog: &Catalog, last: u64) -> u32 {
        let cluster = self.cluster();
        let entry = catalog.entry_of(self.identity());
        entry
            .filter(|_| !self.settings.is_read_only)
            .map_or(0, |entry| {
                let unstored = catalog.unstored_deletions(entry, &cluster.deletions);
                let missed = catalog.missed_deletions(
                    entry,
                    &cluster.deletions,
                    cluster.last_deletion,
                    &self.storage.disk_record(),
                );
                (unstored.len() + missed.len()) as u32
                    + last.saturating_sub(cluster.last_deletion) as u32
            })
    }

    /// Stores the deletions that the bucket lacks, and notes in `situation` those that the cluster lacks.
    pub(super) async fn store_deletions(
        &self,
        situation: &mut Situation,
        owner: &Owner,
    ) -> Result<(), Error> {
        let Situation {
            cluster,
            catalog,
            disks,
            ..
        } = situation;
        let unstored = catalog.unstored_deletions(owner, &cluster.deletions);
        for deletion in &unstored {
            self.bucket().await?.put_deletion(deletion).await?;
        }
        if !unstored.is_empty() {
            *catalog = self.catalog_since(Instant::now()).await?;
        }
        disks.missed_deletions = catalog.missed_deletions(
            owner,
            &cluster.deletions,
            cluster.last_deletion,
            &self.storage.disk_record(),
        );
        if self.is_only_disk {
            let applied = cluster
                .deletions
                .iter()
                .map(|one| NamedDeletion::of(one).hash);
            self.storage
                .remember(|record| record.deletions.extend(applied))
                .await;
        }
        // No pack may omit samples whose deletion the bucket does not show.
        disks
            .missed_deletions
            .extend(catalog.unstored_deletions(owner, &cluster.deletions));
        Ok(())
    }
}

/// Has the cluster commit the deletions that were made while its disks were at rest, as in a snapshot.
///
/// Any other missed deletion comes from a drill or a clone beside this cluster, which must not erase these disks unless the operator agrees.
pub(super) async fn repeat_missed(
    situation: &Situation,
    discoverers: &Discoverers,
) -> Result<(), String> {
    for missed in &situation.disks.missed_deletions {
        let (object, deletion) = (missed.object(), &missed.deletion);
        let selectors = deletion.selectors.iter().map(|all| {
            format!(
                "{{{}}}",
                Vec::from_iter(all.iter().map(ToString::to_string)).join(",")
            )
        });
        let (selectors, at) = (Vec::from_iter(selectors).join(" and "), deletion.committed);
        if situation
            .disks
            .downtime
            .within(at - CLOCK_MARGIN - CLOCK_MARGIN..at)
            .is_empty()
        {
            return Err(format!(
                "another installation has deleted {selectors} at {}, and that time is not packed while these disks have the samples: remove {object} to keep them, or call delete_series here with its selectors and range",
                utc(at)
            ));
        } else if !situation.has_all_answers() {
            return Err(format!(
                "the deletion of {selectors} is repeated on these disks when all ingesters answer"
            ));
        }
        let repeat = |mut leader: DiscovererClient| async move {
            leader.repeat_deletion(v1::Deletion::from(deletion)).await
        };
        let repeated = discoverers.on_leader(repeat).await;
        repeated.map_err(|status| {
            format!(
                "cannot repeat the deletion of {selectors}: {}",
                status.message()
            )
        })?;
        warn!(
            object,
            selectors, "deletion of the archive repeated on the disks, which are older"
        );
    }
    Ok(())
}
