//! Opens the packs of a selection for a query, and says what they lack.
use std::sync::Arc;

use ::archive::{Catalog, Condition, Error, Pack, PackName, Refusal, Selection, SelectionError};
use cluster::{ArchiveReport, ArchiveShare};
use coverage::ShardTimes;
use model::{Millis, TimeRange};
use runtime::RequestMemory;
use tokio::time::Instant;
use tonic::Status;
use tracing::warn;
use tsdb::pack::PackRead;

use super::{Archive, follow::LISTING_INTERVALS};

/// For how long queries do without a pack that one of them has found damaged.
const DAMAGE_LIFETIME: std::time::Duration = std::time::Duration::from_secs(60);
/// A selection is opened at most this often. Each attempt but the last one finds other damage.
const MAX_ATTEMPTS: usize = 8;

/// Returns the status that tells a querier what to do about `error`.
pub(crate) fn status_of(error: &SelectionError) -> Status {
    match error {
        SelectionError::TooMuchMemory => Status::resource_exhausted(cluster::ARCHIVE_TOO_LARGE),
        SelectionError::Packs(failures) if matches!(failures[0].1, Error::Request { .. }) => {
            Status::unavailable(error.to_string())
        }
        // Another attempt does without the damage.
        SelectionError::Packs(_) | SelectionError::DamagedCache => {
            Status::data_loss(error.to_string())
        }
    }
}

impl Archive {
    /// Returns a catalog that has all days which a disk has dropped so far. It does not wait for a bucket that is known to fail.
    pub(super) async fn catalog_for_query(&self) -> Result<Arc<Catalog>, Status> {
        let unavailable = |error: Error| Status::unavailable(error.to_string());
        let now = Instant::now();
        let since = now
            .checked_sub(self.settings.interval * LISTING_INTERVALS)
            .unwrap_or(now);
        let failure = self.listing.lock().failure.clone();
        let catalog = match (self.recent_catalog(since), failure) {
            (Some(catalog), _) => catalog,
            (None, Some(error)) => return Err(unavailable(error)),
            (None, None) => self.catalog_since(since).await.map_err(unavailable)?,
        };
        let is_readable = self.settings.is_read_only
            || self.settings.adopts
            || catalog.entry_of(self.identity()).is_some();
        match catalog.start() {
            None => Err(Status::unavailable("the bucket is empty")),
            Some(_) if !is_readable => Err(Status::unavailable(Refusal::Foreign.to_string())),
            Some(_) => Ok(catalog),
        }
    }

    /// Returns the packs of `share` that may have samples in `range`, also those that cannot be read.
    pub(super) fn packs_of<'c>(
        catalog: &'c Catalog,
        share: &ArchiveShare,
        range: TimeRange,
    ) -> Vec<&'c Pack> {
        let is_wanted = |pack: &&Pack| {
            pack.name.span.time().start < share.before
                && !pack
                    .name
                    .partition
                    .shards()
                    .intersection(&share.shards)
                    .is_empty()
        };
        catalog.around(range).filter(is_wanted).collect()
    }

    /// Downloads what the read that `begin` returns for some sizes of packs needs of `share` in `range`.
    pub(crate) async fn open(
        &self,
        share: &ArchiveShare,
        range: TimeRange,
        memory: &Arc<RequestMemory>,
        begin: impl Fn(&[u64]) -> PackRead,
    ) -> Result<(Arc<Selection>, ArchiveReport), Status> {
        let catalog = self.catalog_for_query().await?;
        let packs = Self::packs_of(&catalog, share, range);
        let (selection, mut report) = self
            .open_packs(&catalog, &packs, share, memory, begin)
            .await?;
        Self::finish_report(&mut report, &catalog, share, range);
        Ok((selection, report))
    }

    /// Restricts `report` to `share` in `range`, and adds what it lacks there.
    pub(super) fn finish_report(
        report: &mut ArchiveReport,
        catalog: &Catalog,
        share: &ArchiveShare,
        range: TimeRange,
    ) {
        let time = range.start()
            ..(range.end() + Millis::new(1))
                .min(share.before)
                .max(range.start());
        let wanted = ShardTimes::of(share.shards.clone(), time.clone());
        // A pack that cannot be read may have more than the others of its time.
        report.complete = report
            .complete
            .difference(&report.lacking)
            .intersection(&wanted);
        report.lacking = catalog
            .expected(time)
            .intersection(&wanted)
            .difference(&report.complete);
    }

    /// Like [`Self::open`], for those of `packs` that can be read.
    pub(super) async fn open_packs(
        &self,
        catalog: &Catalog,
        packs: &[&Pack],
        share: &ArchiveShare,
        memory: &Arc<RequestMemory>,
        begin: impl Fn(&[u64]) -> PackRead,
    ) -> Result<(Arc<Selection>, ArchiveReport), Status> {
        let downloads = self
            .downloads()
            .await
            .map_err(|error| Status::unavailable(error.to_string()))?;
        let (deletions, mut n_attempts) = (self.own_deletions(catalog), 0);
        loop {
            let (mut report, mut readable) = (ArchiveReport::default(), Vec::new());
            for pack in packs {
                if let Condition::Unknown(error) = &pack.condition {
                    return Err(Status::unavailable(error.to_string()));
                }
                let damage = self.damage_of(pack);
                if pack.is_readable() && damage.is_none() {
                    readable.push(*pack);
                } else if !pack.is_empty() {
                    report.lacking = report.lacking.union(&pack.name.pairs());
                }
                if let Some(error) = damage.or_else(|| pack.fault()) {
                    report.damage = error.to_string();
                }
            }
            let mut read = begin(&Vec::from_iter(
                readable.iter().map(|pack| pack.receipt.bytes),
            ));
            if !share.shards.is_all() {
                read = read.within(share.shards.iter());
            }
            for (index, pack) in readable.iter().enumerate() {
                read.set_deletions(index, catalog.deletions_for(pack, &deletions));
                report.complete = report.complete.union(&pack.complete());
            }
            let names = readable.iter().map(|pack| pack.name).collect();
            let opened = Selection::open(downloads, names, read, memory).await;
            self.metrics.set_downloads(downloads);
            n_attempts += 1;
            match opened {
                Ok(selection) => {
                    (report.n_packs, report.n_downloaded_bytes) =
                        (readable.len() as u64, selection.n_downloaded());
                    return Ok((selection, report));
                }
                Err(error) if self.note_damage(&error) && n_attempts < MAX_ATTEMPTS => {}
                Err(error) => return Err(status_of(&error)),
            }
        }
    }

    /// Returns what a query has recently found wrong with a pack of `catalog`.
    pub(super) fn recent_damage(&self, catalog: &Catalog) -> Option<Error> {
        catalog
            .all_current()
            .filter(|pack| pack.is_intact())
            .find_map(|pack| self.damage_of(pack))
    }

    fn damage_of(&self, pack: &Pack) -> Option<Error> {
        let mut damaged = self.damaged.lock();
        damaged.retain(|_, (at, _)| at.elapsed() < DAMAGE_LIFETIME);
        damaged.get(&pack.name).map(|(_, error)| error.clone())
    }

    /// Makes queries do without the packs that `error` shows to be damaged. Returns true if another attempt may thus succeed.
    pub(crate) fn note_damage(&self, error: &SelectionError) -> bool {
        let SelectionError::Packs(failures) = error else {
            return *error == SelectionError::DamagedCache;
        };
        let lasting: Vec<&(PackName, Error)> = failures
            .iter()
            .filter(|(_, one)| !matches!(one, Error::Request { .. }))
            .collect();
        for (pack, error) in &lasting {
            warn!(%error, "a pack of the archive cannot be read");
            self.metrics.damaged_packs.inc();
            self.damaged
                .lock()
                .insert(*pack, (Instant::now(), error.clone()));
        }
        !lasting.is_empty()
    }
}
