//! The border between this disk and the archive, which queriers learn with the coverage.
use ::archive::{DAY, Span, day_start};
use coverage::Archived;
use model::{TimeRange, Timestamp};

use super::Storage;
use crate::settings::ArchiveSettings;

/// An import waits while more days than this are on the disk beyond its retention …
const MAX_EXPIRED_DAYS: usize = 4;
/// … unless they are smaller than this, and fewer than [`MAX_SMALL_DAYS`].
const MAX_EXPIRED_BYTES: u64 = 1 << 30;
const MAX_SMALL_DAYS: usize = 32;

/// Returns the border that holds until the bucket is listed: the `saved` one, if there is any.
pub(super) fn initial(settings: &ArchiveSettings, saved: Option<Archived>) -> Archived {
    let is_read_only = settings.is_read_only;
    let is_foreign = settings.adopts || is_read_only;
    let unknown = Archived {
        first: if is_foreign {
            Timestamp::MIN
        } else {
            Timestamp::MAX
        },
        until: Timestamp::MIN,
        early_pending: None,
        pending_since: Timestamp::MIN,
        n_partitions: 1,
        is_full: false,
        is_read_only,
    };
    let is_valid = |saved: &Archived| {
        !(saved.is_read_only || is_read_only || is_foreign && saved.first == Timestamp::MAX)
    };
    saved.filter(is_valid).unwrap_or(unknown)
}

impl Storage {
    /// Returns the border with the days that are pending now, or `None` without an archive.
    pub(crate) fn archived(&self) -> Option<Archived> {
        let border = (*self.border.lock())?;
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

    /// Changes what is known of the archive.
    pub(crate) fn update_border(&self, change: impl FnOnce(&mut Archived)) {
        self.border.lock().as_mut().map(change);
        self.record_beginning();
    }

    /// Makes the coverage name all days that were written so far.
    pub(crate) fn record_pending_days(&self) {
        if self.border.lock().is_some() {
            self.record_beginning();
        }
    }
}
