//! Maintains the database, and describes its state.
use std::sync::atomic::Ordering::Relaxed;

use model::{Shard, Timestamp};

use crate::{
    db::{
        Tsdb,
        days::StoredDay,
        maintain::{Maintainer, MaintenanceStats},
        stats::Stats,
        verify::{Inspector, VerifyReport},
    },
    error::TsdbError,
    index::{CardinalityStats, LabelUsage},
    keys::FamilyKind,
};

impl Tsdb {
    /// Returns the time of each volume, and of each day that is not sealed.
    pub fn stored_ranges(&self) -> Vec<model::TimeRange> {
        self.inner
            .families
            .stored_days()
            .iter()
            .map(|(days, _)| crate::volume::range_of_days(days))
            .collect()
    }

    /// Does the maintenance that is due at the instant `now`. Must be called every few seconds.
    ///
    /// Every call flushes the groups with enough rows, and drops flushed generations of log records. Every 5 minutes, idle series
    /// are evicted from memory. Every 15 minutes, periods that have ended are compacted, and retention is applied. A large
    /// backfill is compacted as soon as it ends. Days that have ended are sealed, a part of them in each call.
    ///
    /// # Errors
    /// An error of the store. The next call repeats what failed.
    pub fn maintain(&self, now: Timestamp) -> Result<MaintenanceStats, TsdbError> {
        Maintainer::new(&self.inner).maintain(now)
    }

    /// Tells the database the time between two calls of [`Tsdb::maintain`], so that it accepts rows right after a jump of the clock.
    pub fn set_clock(&self, now: Timestamp) {
        self.inner.times.set_clock(now);
    }

    /// Flushes all pushed samples and syncs, before the process ends. The next one need not read their log records, whose encoding
    /// an earlier release may not know.
    ///
    /// # Errors
    /// An error of the store.
    pub fn close(&self) -> Result<(), TsdbError> {
        Maintainer::new(&self.inner).close()
    }

    /// Flushes the whole head, and compacts and seals all that has ended, without waiting until that is due.
    ///
    /// # Errors
    /// An error of the store. A later call repeats what failed.
    pub fn compact(&self, now: Timestamp) -> Result<MaintenanceStats, TsdbError> {
        Maintainer::new(&self.inner).compact(now)
    }

    /// Returns the end of the last day that was dropped because of the size limit; 0 if there is none.
    pub fn dropped_until(&self) -> Timestamp {
        Timestamp::from_millis(self.inner.times.dropped_until.load(Relaxed))
    }

    /// Returns the start of the first day that retention by time keeps; [`Timestamp::MIN`] if it keeps all.
    pub fn first_kept(&self) -> Timestamp {
        self.inner.times.first_kept()
    }

    /// Returns the start of the first day with samples.
    pub fn first_day(&self) -> Option<Timestamp> {
        let day = FamilyKind::Blocks.span_at(self.inner.times.range()?.start());
        Some(FamilyKind::Blocks.start(day))
    }

    /// Returns descriptions of the damaged entries that were found since the last call.
    pub fn take_damage(&self) -> Vec<String> {
        self.inner.damage.take_new()
    }

    /// Reads the whole database and checks its consistency. Nothing may be appended meanwhile.
    ///
    /// # Errors
    /// An error of the store. Corruption is not an error but part of the report.
    pub fn verify(&self) -> Result<VerifyReport, TsdbError> {
        Inspector::new(&self.inner).verify()
    }

    /// Returns the days that may have data, oldest first. Reads every block but decodes none.
    ///
    /// # Errors
    /// An error of the store.
    pub fn days(&self) -> Result<Vec<StoredDay>, TsdbError> {
        Inspector::new(&self.inner).days()
    }

    /// Returns the current statistics.
    pub fn stats(&self) -> Stats {
        Inspector::new(&self.inner).stats()
    }

    /// Returns the cardinality of the active series in the shards that `wanted` accepts, with the `n_pairs` label pairs
    /// that have the most series.
    pub fn cardinality_stats(
        &self,
        wanted: impl Fn(Shard) -> bool,
        n_pairs: usize,
    ) -> CardinalityStats {
        self.inner.head.index.read().cardinality(wanted, n_pairs)
    }

    /// Returns the active series in the shards that `wanted` accepts by the values of `label`, or by label name if it is
    /// empty.
    pub fn label_usage(&self, wanted: impl Fn(Shard) -> bool, label: &str) -> Vec<LabelUsage> {
        let index = self.inner.head.index.read();
        if label.is_empty() {
            index.usage_by_name(wanted)
        } else {
            index.usage_by_value(wanted, label)
        }
    }
}
