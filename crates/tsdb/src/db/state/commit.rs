//! The one way by which samples appear or vanish. A writer describes its [`Change`], and [`Tsdb::commit`] tells all who depend on it.
//!
//! | bookkeeper | a missed change would mean |
//! |---|---|
//! | running digests | unequal replicas that pass as equal |
//! | recent rows | the same for scraped groups, or rows that a query does not get from any replica |
//! | time bounds | samples that queries or retention overlook |
//! | numbers of the archive | a day that is dropped before it is archived |
//! | arrivals | pushed samples that a repair does not copy |
//! | hidden times | a second value for a series and time |
//! | change log | a stale graph from the cache |
//!
//! Flushing, compacting and sealing only move samples, and so are no changes.
use std::{collections::BTreeSet, ops::Range, sync::atomic::Ordering::Relaxed};

use model::{GroupKey, RowHeader, TimeRange, Timestamp};
use store::Batch;

use super::arrivals::Arrival;
use crate::{
    db::{EXPLICIT_BEFORE, Tsdb},
    error::TsdbError,
    keys::FamilyKind,
};

/// What a write does to the samples.
#[derive(Clone, Debug)]
pub(crate) enum Change<'c> {
    /// A row enters the head of a scraped group.
    Scraped {
        header: RowHeader,
        /// The oldest explicit timestamp of its samples.
        oldest: Option<Timestamp>,
    },
    /// Samples enter the heads of pushed groups, which count them in their running digests.
    Pushed {
        /// The times of the new samples, if there are any.
        new: Option<TimeRange>,
        /// The starts of the hours that have new samples.
        hours: &'c [Timestamp],
        /// The same times with those of the samples that are stored already. Another replica may have missed these the first time.
        arrived: Option<TimeRange>,
    },
    /// Rows of a transfer enter blocks or a volume, past the head.
    Received {
        /// The slots of the new rows of each group, up to the last one that they [reach](crate::recent_rows::reach).
        groups: &'c [(GroupKey, TimeRange)],
        /// The starts of the hours that have new rows.
        hours: &'c BTreeSet<Timestamp>,
        arrivals: &'c [Arrival],
    },
    /// A deletion hides samples up to this time. Caches and the archive follow deletions by their numbers.
    Deleted { until: Timestamp },
    /// The size limit removes the first rows of the oldest day. The archive keeps the day as it has it.
    Trimmed { until: Timestamp },
    /// Retention removes these days.
    Dropped { days: Range<i64> },
}

impl Tsdb {
    /// Applies `change`: `write` must store `batch`, which may have got more records, and make the change visible.
    ///
    /// # Errors
    /// That of `write`, or an error of the store before or after it.
    pub(crate) fn commit<T>(
        &self,
        change: &Change<'_>,
        mut batch: Batch,
        write: impl FnOnce(Batch) -> Result<T, TsdbError>,
    ) -> Result<T, TsdbError> {
        let arrivals = self.stage_arrivals(change, &mut batch);
        self.announce(change)?;
        let written = write(batch);
        // Even a failed write may have changed a part.
        self.record(change);
        let written = written?;
        self.arrivals.confirm(arrivals);
        self.confirm(change).map(|()| written)
    }

    /// Puts the records of arrivals into `batch`, and returns the new ones.
    fn stage_arrivals(&self, change: &Change<'_>, batch: &mut Batch) -> Vec<Arrival> {
        let stage = |arrival| self.arrivals.stage(arrival, batch);
        match change {
            Change::Pushed { arrived, .. } => {
                let arrival = arrived.and_then(|times| Arrival::of_push(self.times.now(), times));
                Vec::from_iter(arrival.and_then(stage))
            }
            Change::Received { arrivals, .. } => {
                arrivals.iter().copied().filter_map(stage).collect()
            }
            Change::Scraped { .. }
            | Change::Deleted { .. }
            | Change::Trimmed { .. }
            | Change::Dropped { .. } => Vec::new(),
        }
    }

    /// Withdraws what `change` will make untrue, before a reader or a crash can meet the change.
    fn announce(&self, change: &Change<'_>) -> Result<(), TsdbError> {
        match change {
            Change::Scraped { .. } | Change::Pushed { .. } => {}
            Change::Received { groups, hours, .. } => {
                for (group, slots) in *groups {
                    if group.is_pushed() {
                        self.head.invalidate_digest(*group, slots.end());
                    } else {
                        self.head.forget_recent_rows(*group, slots.end());
                    }
                    self.times.extend(slots.start());
                    self.times.extend(slots.end());
                }
                if let Some(last) = hours.last() {
                    (self.times).note_inactive_day(FamilyKind::Blocks.span_at(*last));
                    // No log restores the time range of these rows.
                    self.times.save_range(&*self.store)?;
                }
            }
            Change::Deleted { until } => self.head.invalidate_digests(*until),
            Change::Trimmed { until } => {
                self.head.invalidate_digests(*until);
                self.times.note_lacking(*until);
            }
            // These days stay archived until they are gone, and a full disk must not keep them.
            Change::Dropped { days } => {
                let end = FamilyKind::Blocks.range(days.end - 1).end();
                self.head.invalidate_digests(end);
                self.times.note_lacking(end);
                return Ok(());
            }
        }
        self.end_numbers(change)
    }

    /// Tells those who have read before `change` was visible.
    fn record(&self, change: &Change<'_>) {
        match change {
            Change::Scraped { header, oldest } => self.changes.lock().record_row(header, *oldest),
            Change::Pushed { new, .. } => {
                if let Some(new) = new {
                    self.changes.lock().record(new.start());
                }
            }
            Change::Received { groups, .. } => {
                let pushed = groups.iter().filter(|(group, _)| group.is_pushed());
                if let Some(last) = pushed.map(|(_, slots)| slots.end()).max() {
                    self.head.hide_until(last);
                }
                if let Some(first) = groups.iter().map(|(_, slots)| slots.start()).min() {
                    self.changes.lock().record(first - EXPLICIT_BEFORE);
                }
            }
            Change::Deleted { .. } => {}
            Change::Trimmed { .. } | Change::Dropped { .. } => {
                self.changes.lock().record(Timestamp::MIN);
            }
        }
    }

    /// Notes what holds now that `change` has succeeded.
    fn confirm(&self, change: &Change<'_>) -> Result<(), TsdbError> {
        match change {
            Change::Scraped { header, .. } => {
                self.times.extend(header.at);
                self.times.note_active_row(header.slot);
            }
            Change::Pushed { new, .. } => {
                if let Some(new) = new {
                    self.times.extend(new.start());
                    self.times.extend(new.end());
                    self.times.note_active_row(new.start());
                }
            }
            Change::Trimmed { until } => {
                self.times.min_time.fetch_max(until.as_millis(), Relaxed);
            }
            Change::Received { .. } | Change::Deleted { .. } | Change::Dropped { .. } => {}
        }
        // A packer may have got a new number during the write.
        self.end_numbers(change)
    }

    /// Records that the packs of the hours and days of `change` are outdated.
    fn end_numbers(&self, change: &Change<'_>) -> Result<(), TsdbError> {
        let Some(archiving) = self.archiving.get() else {
            return Ok(());
        };
        match change {
            Change::Scraped { header, .. } => archiving.end_numbers([header.slot].into_iter()),
            Change::Pushed { hours, .. } => archiving.end_numbers(hours.iter().copied()),
            Change::Received { hours, .. } => archiving.end_numbers(hours.iter().copied()),
            Change::Dropped { days } => {
                archiving.end_numbers(days.clone().map(|day| FamilyKind::Blocks.start(day)))
            }
            Change::Deleted { .. } | Change::Trimmed { .. } => Ok(()),
        }
    }

    /// Records that the head, which was loaded at `now`, knows nothing of the pushed samples that earlier processes have flushed.
    pub(crate) fn distrust_loaded_head(&self, now: Timestamp) {
        if !self.families.stored_days().is_empty() {
            // After a crash, the time range may lack the newest blocks, which are older than `now`.
            self.head.invalidate_digests(now.max(self.times.latest()));
        }
        if let Some(stored) = self.times.range() {
            self.head.hide_until(stored.end());
        }
    }

    /// Records that the head is about to forget pushed samples, which may then be stored a second time.
    pub(crate) fn distrust_head(&self) {
        self.head.invalidate_digests(self.times.latest());
        self.head.hide_until(self.times.latest());
    }

    /// Makes cached results invalid from `since` on, since the archive has changed.
    pub fn record_archive_change(&self, since: Timestamp) {
        self.changes.lock().record(since);
    }
}
