//! The border between this disk and the archive, which queriers learn with the coverage.
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use ::archive::{Border, DAY, DiskRecord, HOUR, Span, day_start};
use coverage::Archived;
use model::{TimeRange, Timestamp};
use parking_lot::Mutex;
use tracing::warn;

use super::{Storage, state::SavedState};
use crate::settings::ArchiveSettings;

/// An import waits while more days than this are on the disk beyond its retention …
const MAX_EXPIRED_DAYS: usize = 4;
/// … unless they are smaller than this, and fewer than [`MAX_SMALL_DAYS`].
const MAX_EXPIRED_BYTES: u64 = 1 << 30;
const MAX_SMALL_DAYS: usize = 32;

/// What a disk knows about the archive.
pub(super) struct ArchiveState {
    /// What holds beyond this process. It is kept without an archive, too, since that may only be switched off.
    record: Mutex<DiskRecord>,
    /// The record as it was last saved. Locked while a newer one is written.
    saved: tokio::sync::Mutex<DiskRecord>,
    /// What only this process knows; `None` without an archive.
    listed: Mutex<Option<Archived>>,
    /// Whether the bucket had the same deletions as the cluster at the last look.
    has_same_deletions: AtomicBool,
}

impl ArchiveState {
    pub(super) fn new(
        settings: Option<&ArchiveSettings>,
        saved: &SavedState,
        now: Timestamp,
    ) -> Self {
        let decoded = saved.archive.as_deref().map(DiskRecord::decode).transpose();
        let decoded = decoded.inspect_err(|error| warn!(%error, "invalid saved state"));
        let mut record = decoded.ok().flatten().unwrap_or_default();
        // Pleiades 0.2 has saved the border only with the coverage.
        let announced = saved.coverage.beginning.archived;
        if let Some(old) = announced.filter(|old| !old.is_read_only && old.first > Timestamp::MIN) {
            record
                .border
                .add(Border::new(old.first, old.until, old.foreign));
        }
        record.add_downtime(saved.checkpoint.watermark..now);
        let unlisted = |settings: &ArchiveSettings| Archived {
            first: if settings.adopts || settings.is_read_only {
                Timestamp::MIN
            } else {
                Timestamp::MAX
            },
            until: Timestamp::MIN,
            foreign: None,
            early_pending: None,
            pending_since: Timestamp::MIN,
            n_partitions: 1,
            is_full: false,
            is_read_only: settings.is_read_only,
        };
        Self {
            record: Mutex::new(record),
            saved: tokio::sync::Mutex::default(),
            listed: Mutex::new(settings.map(unlisted)),
            has_same_deletions: AtomicBool::new(false),
        }
    }
}

impl Storage {
    /// Returns the border with the days that are pending now, or `None` without an archive.
    pub(crate) fn archived(&self) -> Option<Archived> {
        let mut border = (*self.archive.listed.lock())?;
        let known = self.archive.record.lock().border;
        if !border.is_read_only {
            (border.until, border.foreign) = (known.until, known.foreign());
            if known.has_archive() {
                border.first = known.first;
            }
        }
        let (pending, today) = (
            self.db.pending_days(),
            self.components.clock.now().floor(DAY),
        );
        let (early, later) =
            pending.split_at(pending.partition_point(|day| day_start(day + 1) <= border.until));
        let slots = early.iter().map(|day| Span::of_day(*day).slots());
        let n_bytes = || {
            early
                .iter()
                .map(|day| self.db.day_bytes(*day).unwrap_or(0))
                .sum::<u64>()
        };
        Some(Archived {
            early_pending: slots.reduce(TimeRange::union),
            pending_since: later
                .first()
                .map_or(today, |day| day_start(*day).min(today)),
            is_full: !border.is_read_only
                && (early.len() >= MAX_SMALL_DAYS
                    || (early.len() > MAX_EXPIRED_DAYS && n_bytes() > MAX_EXPIRED_BYTES)),
            ..border
        })
    }

    /// Changes what this process has seen in the bucket.
    pub(crate) fn update_listed(&self, change: impl FnOnce(&mut Archived)) {
        self.archive.listed.lock().as_mut().map(change);
        self.record_beginning();
    }

    pub(crate) fn disk_record(&self) -> DiskRecord {
        self.archive.record.lock().clone()
    }

    /// Changes what the disk remembers. Returns the result of `change` once the record is durable. After a failure, the next call saves it.
    pub(crate) async fn remember<T>(&self, change: impl FnOnce(&mut DiskRecord) -> T) -> Option<T> {
        let mut saved = self.archive.saved.lock().await;
        let result = change(&mut self.archive.record.lock());
        self.record_beginning();
        if *saved != *self.archive.record.lock() {
            let record = self.disk_record();
            if let Some(foreign) = record
                .border
                .foreign()
                .filter(|new| saved.border.foreign() != Some(*new))
            {
                self.db.record_archive_change(foreign.start() - HOUR);
            }
            let bytes = record.encode();
            self.save("archive", move |state| state.save_archive(bytes))
                .await?;
            *saved = record;
        }
        Some(result)
    }

    /// Moves the border past all that retention has dropped, by time or by size. A longer retention does not bring those days back.
    pub(super) fn record_dropped(&self) {
        let by_size = Some(self.db.dropped_until()).filter(|until| *until > Timestamp::default());
        let dropped = self.first_kept().max(by_size);
        let mut record = self.archive.record.lock();
        if let Some(until) = dropped.filter(|_| record.border.has_archive()) {
            record.border.raise(until);
        }
    }

    pub(crate) fn set_archive_has_same_deletions(&self, has_same: bool) {
        self.archive.has_same_deletions.store(has_same, Relaxed);
    }

    /// Returns true if the cluster must keep its deletions for an archive that is away or switched off.
    pub(super) fn archive_may_lack_deletions(&self) -> bool {
        self.archive.record.lock().border.has_archive()
            && !self.archive.has_same_deletions.load(Relaxed)
    }

    /// Makes the coverage name all days that were written so far.
    pub(crate) fn record_pending_days(&self) {
        if self.archive.listed.lock().is_some() {
            self.record_beginning();
        }
    }
}
