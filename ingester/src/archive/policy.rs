//! Keeps `--archive.retention-file` in the bucket, and announces what a change of it will remove.
use ::archive::{Catalog, Policy};
use model::{Timestamp, format_duration};
use tokio::time::Instant;
use tracing::{info, warn};

use super::{Activity, Archive, survey::Situation};
use crate::storage::utc;

/// For how many intervals the files of two ingesters may differ, as while Kubernetes updates a ConfigMap.
const DIFFERENCE_INTERVALS: u32 = 5;

/// What an ingester remembers of its retention file between rounds.
#[derive(Default)]
pub(super) struct PolicyKeeper {
    /// Since when the file has differed from the stored policy.
    differs_since: Option<Instant>,
    /// The time of the removal that was last logged.
    announced: Option<Timestamp>,
}

impl PolicyKeeper {
    /// Returns true if the bucket has the policy of this ingester's file.
    pub(super) async fn check(&mut self, archive: &Archive, situation: &Situation) -> bool {
        self.announce(archive, &situation.catalog);
        let outcome = self.publish(archive, situation).await;
        archive.record(Activity::Retention, outcome.as_ref().map(drop));
        outcome == Ok(true)
    }

    /// Like [`Self::check`]. The first ingester stores a file that has changed.
    async fn publish(&mut self, archive: &Archive, situation: &Situation) -> Result<bool, String> {
        let file = archive.settings.retention_file.clone();
        let read = move || {
            let Some(path) = file else {
                return Ok(Policy::default());
            };
            let text = config::read_text(&path).map_err(|error| error.to_string());
            let policy = text.and_then(|text| Policy::parse(&text));
            policy.map_err(|why| format!("--archive.retention-file {}: {why}", path.display()))
        };
        let (policy, none) = (archive.node.offload().run(read).await?, Policy::default());
        let (number, stored) = situation.catalog.policy().unwrap_or((0, &none));
        if policy.is_like(stored) {
            self.differs_since = None;
            return Ok(true);
        } else if situation.packers().min() == Some(archive.node.id()) {
            let put = async {
                archive
                    .bucket()
                    .await?
                    .put_policy(number + 1, &policy)
                    .await
            };
            put.await.map_err(|error| error.to_string())?;
            info!("retention of the archive changed; what it shortens is removed in three days");
        } else if self
            .differs_since
            .get_or_insert_with(Instant::now)
            .elapsed()
            > archive.settings.interval * DIFFERENCE_INTERVALS
        {
            return Err(format!(
                "its --archive.retention-file differs from meta/retention-{number:06}.yml, which another ingester has stored: give all ingesters the same file"
            ));
        }
        Ok(false)
    }

    fn announce(&mut self, archive: &Archive, catalog: &Catalog) {
        let removals = catalog.delayed_removals(archive.node.now());
        let due = removals.first().map(|first| first.not_before);
        archive
            .metrics
            .removal_time
            .set(due.map_or(0, |due| due.as_millis() / 1000));
        if std::mem::replace(&mut self.announced, due) == due {
            return;
        }
        for removal in removals {
            let (selector, keep) = (removal.selector, format_duration(removal.keep));
            let [from, until, not_before] =
                [removal.time.start, removal.time.end, removal.not_before].map(utc);
            warn!(selector, %keep, %from, %until, %not_before, "the new retention file will remove samples from the archive");
        }
    }
}
