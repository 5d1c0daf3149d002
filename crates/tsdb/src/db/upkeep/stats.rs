//! Statistics of the database: for placement, for `/api/v1/status/tsdb` and for the metrics of the process.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::Ordering::Relaxed,
};

use model::{GroupKey, Matcher, Shard, TimeRange};
use parking_lot::RwLockReadGuard;
use roaring::RoaringBitmap;
use store::StoreUsage;

use crate::{
    db::Tsdb,
    index::{ActiveIndex, CardinalityStats, LabelUsage},
};

/// The state of a database at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// Groups in memory.
    pub n_groups: u64,
    /// Series in memory.
    pub n_series: u64,
    /// Series in the newest row of their group, and pushed series with a sample in the last 15 minutes.
    pub n_active_series: u64,
    /// Active series by shard, without shards that have none.
    pub active_series_by_shard: BTreeMap<Shard, u64>,
    /// Rows in the head.
    pub n_head_rows: u64,
    /// Days that have ended and wait to be sealed.
    pub n_unsealed_days: u64,
    /// The time range of all stored samples.
    pub time_range: Option<TimeRange>,
    /// The counts since the database was opened.
    pub totals: Totals,
    /// The memory and disk usage of the store.
    pub store: StoreUsage,
}

/// The part of [`Stats`] that needs no look at each group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    /// Groups in memory.
    pub n_groups: u64,
    /// Series in memory.
    pub n_series: u64,
    /// Samples that were appended since the database was opened.
    pub n_samples: u64,
    /// The time range of all stored samples.
    pub time_range: Option<TimeRange>,
}

/// What a database has counted since it was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// Series that were added to memory, also by the start.
    pub series: u64,
    /// Rows that were appended.
    pub rows: u64,
    /// Samples that were appended.
    pub samples: u64,
    /// Rows that were rejected: out of order, out of bounds or with a replaced dictionary.
    pub rows_rejected: u64,
    /// Scraped samples that were dropped since their explicit timestamp was too far from their row.
    pub samples_out_of_window: u64,
    /// Days that were sealed, some of them more than once.
    pub sealed_days: u64,
    /// Damaged entries that were found.
    pub damaged: u64,
}

/// Which series count for the cardinality.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counted {
    /// Those that take memory, like the head series of Prometheus. Some have ended.
    InMemory,
    /// The [active](crate::activity) ones.
    Active,
}

impl Tsdb {
    /// Returns the cardinality of the `counted` series in the shards that `wanted` accepts, with the `n_pairs` label pairs
    /// that have the most series. Unless `selectors` is empty, a series must match one of these.
    pub fn cardinality_stats(
        &self,
        counted: Counted,
        wanted: impl Fn(Shard) -> bool,
        selectors: &[Vec<Matcher>],
        n_pairs: usize,
    ) -> CardinalityStats {
        let (index, ids) = self.counted(counted, &wanted, selectors);
        index.cardinality(&ids, n_pairs)
    }

    /// Returns the same series as [`Self::cardinality_stats`] by the values of `label`, or by label name if it is empty.
    pub fn label_usage(
        &self,
        counted: Counted,
        wanted: impl Fn(Shard) -> bool,
        selectors: &[Vec<Matcher>],
        label: &str,
    ) -> Vec<LabelUsage> {
        let (index, ids) = self.counted(counted, &wanted, selectors);
        if label.is_empty() {
            index.usage_by_name(&ids)
        } else {
            index.usage_by_value(&ids, label)
        }
    }

    /// Returns the groups of the same series as [`Self::cardinality_stats`], among all in memory.
    pub fn groups_in_memory(
        &self,
        wanted: impl Fn(Shard) -> bool,
        selectors: &[Vec<Matcher>],
    ) -> BTreeSet<GroupKey> {
        let (index, ids) = self.counted(Counted::InMemory, &wanted, selectors);
        index.series_refs(&ids).map(|series| series.group).collect()
    }

    fn counted(
        &self,
        counted: Counted,
        wanted: &dyn Fn(Shard) -> bool,
        selectors: &[Vec<Matcher>],
    ) -> (RwLockReadGuard<'_, ActiveIndex>, RoaringBitmap) {
        // Groups are locked before the index.
        let active = (counted == Counted::Active).then(|| self.active_ids(wanted));
        let index = self.head.index.read();
        let mut ids = index.counted(|group| wanted(group.shard()), selectors);
        if let Some(active) = active {
            ids &= active;
        }
        (index, ids)
    }

    /// Returns the current size.
    pub fn size(&self) -> Size {
        let n_scraped = self.head.groups.read().len();
        let n_pushed = self.head.pushed_groups.read().len();
        let n_series = self.head.index.read().len();
        Size {
            n_groups: (n_scraped + n_pushed) as u64,
            n_series,
            n_samples: self.counters.samples.load(Relaxed),
            time_range: self.times.range(),
        }
    }

    /// Returns the current statistics.
    pub fn stats(&self) -> Stats {
        let counters = &self.counters;
        let index = self.head.index.read();
        let (n_series, n_added) = (index.len(), index.n_added);
        drop(index);
        let mut stats = Stats {
            n_series,
            n_unsealed_days: counters.unsealed_days.load(Relaxed),
            time_range: self.times.range(),
            totals: Totals {
                series: n_added,
                rows: counters.rows.load(Relaxed),
                samples: counters.samples.load(Relaxed),
                rows_rejected: counters.rejected_rows.load(Relaxed),
                samples_out_of_window: counters.samples_out_of_window.load(Relaxed),
                sealed_days: counters.sealed_days.load(Relaxed),
                damaged: self.damage.n_entries(),
            },
            // A store that cannot report its usage fails elsewhere too, where the error is handled.
            store: self.store.usage().unwrap_or_default(),
            ..Stats::default()
        };
        for group in self.head.all_groups() {
            let group = group.lock();
            stats.n_groups += 1;
            stats.n_head_rows += group.rows.len() as u64;
            stats.add_active_series(group.key.shard(), group.n_newest);
        }
        let now = self.times.now();
        for group in self.head.all_pushed_groups() {
            let group = group.lock();
            stats.n_groups += 1;
            for page in &group.pages {
                stats.n_head_rows += page.head.n_rows() as u64;
                stats.add_active_series(group.key.shard(), page.n_active(now));
            }
        }
        stats
    }
}

impl Stats {
    fn add_active_series(&mut self, shard: Shard, n: usize) {
        if n > 0 {
            self.n_active_series += n as u64;
            *self.active_series_by_shard.entry(shard).or_default() += n as u64;
        }
    }
}
