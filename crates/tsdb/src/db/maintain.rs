//! Maintenance: flushes the head, compacts segments into blocks, evicts idle series and drops old data.
use std::sync::atomic::Ordering::Relaxed;

use model::{GroupKey, Millis, Timestamp};

use super::{Database, Tsdb, clock::RetentionClock};
use crate::{error::TsdbError, group::Group, keys::FamilyKind, pushed::Page};

/// Rows whose record is this many generations old are flushed even if there are few, so that the generation can be
/// dropped.
const MAX_GENERATION_AGE: i64 = 4;
/// How long after its end a period of two hours is compacted, so that late rows can arrive.
const COMPACTION_DELAY: Millis = Millis::from_seconds(15 * 60);

/// If more periods than this have segments, they are compacted without waiting for the next generation. Backfilled data
/// may create any number of them, and each is a column family.
const MAX_PERIODS: usize = 48;

/// A backfill of fewer samples is not compacted early.
const MIN_BACKFILL: u64 = 100_000;

/// The time between two evictions of idle series.
const EVICTION_INTERVAL: Millis = Millis::from_seconds(5 * 60);

/// The state of maintenance between two calls.
#[derive(Debug, Default)]
pub(super) struct Maintenance {
    /// The generation in which data was last compacted and dropped.
    last_generation: Option<i64>,
    /// When idle series were last evicted, or the first call if they never were.
    last_eviction: Option<Timestamp>,
    pub(super) retention_clock: RetentionClock,
}

/// What one call of [`Tsdb::maintain`] did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MaintenanceStats {
    /// The number of segments that were flushed from the head.
    pub n_segments: usize,
    /// The number of blocks that were written by compactions.
    pub n_blocks: usize,
    /// The number of column families that were dropped.
    pub n_dropped: usize,
    /// How far time has jumped since data was last dropped. Nothing is dropped for a day then, in case that the clock is wrong.
    pub jump: Option<Millis>,
}

impl Tsdb {
    /// Does the maintenance that is due at the instant `now`. Must be called every few seconds.
    ///
    /// Every call flushes the groups with enough rows, and drops flushed generations of log records. Every 5 minutes, idle series
    /// are evicted from memory. Every 15 minutes, periods that have ended are compacted, and retention is applied. A large
    /// backfill is compacted as soon as it ends.
    ///
    /// # Errors
    /// An error of the store. The next call repeats what failed.
    pub fn maintain(&self, now: Timestamp) -> Result<MaintenanceStats, TsdbError> {
        let inner = &self.inner;
        let mut maintenance = inner.maintenance.lock();
        inner.times.set_clock(now);
        inner.head.dictionary_ids.lock().reserve(&*inner.store)?;
        let now = inner.times.now();
        let generation = {
            let mut generations = inner.head.generations.lock();
            generations.advance(now);
            generations.current()
        };
        let mut stats = MaintenanceStats {
            n_segments: inner.flush_due()?,
            ..MaintenanceStats::default()
        };
        for day in inner.damage.damaged_indexes() {
            inner.rebuild_index(day)?;
        }
        // The first call does not evict, so that targets can be scraped again after a start.
        if *maintenance.last_eviction.get_or_insert(now) + EVICTION_INTERVAL <= now {
            stats.n_segments += inner.evict_idle()?;
            maintenance.last_eviction = Some(now);
        }
        // Flushing the whole head pays only if the backfill is larger.
        let n_head = inner.head.index.read().len() * inner.head.rows_per_segment as u64;
        if inner
            .head
            .backlog
            .lock()
            .take_if_ended(n_head.max(MIN_BACKFILL), now)
        {
            inner.finish_backfill(&mut stats)?;
        }
        if maintenance.last_generation == Some(generation) {
            // A start reads all records that are left.
            stats.n_dropped += inner.drop_generations()?;
            if inner.families.spans(FamilyKind::Segments).len() > MAX_PERIODS {
                inner.compact_due(now, &mut stats)?;
            }
            return Ok(stats);
        }
        stats.n_segments += inner.flush_generations_until(generation - MAX_GENERATION_AGE)?;
        stats.n_dropped += inner.drop_generations()?;
        inner.compact_due(now, &mut stats)?;
        if let Some(newest) = inner.times.newest() {
            stats.jump = maintenance.retention_clock.advance(newest, now);
        }
        if stats.jump.is_none() {
            stats.n_dropped += inner.apply_retention()?;
        }
        inner.store_time_range()?;
        maintenance.last_generation = Some(generation);
        Ok(stats)
    }

    /// Flushes all pushed samples and syncs, before the process ends. The next one need not read their log records, whose encoding
    /// an earlier release may not know.
    ///
    /// # Errors
    /// An error of the store.
    pub fn close(&self) -> Result<(), TsdbError> {
        self.sync()?;
        let _maintenance = self.inner.maintenance.lock();
        self.inner.flush_all_pushed(|_| true)?;
        self.sync()
    }

    /// Flushes the whole head and compacts every period of two hours that has ended, without waiting until that is due.
    ///
    /// # Errors
    /// An error of the store. A later call repeats what failed.
    pub fn compact(&self, now: Timestamp) -> Result<MaintenanceStats, TsdbError> {
        let mut stats = self.maintain(now)?;
        let inner = &self.inner;
        let _maintenance = inner.maintenance.lock();
        stats.n_segments += inner.flush_all(|group| group.rows.len())?;
        stats.n_segments += inner.flush_all_pushed(|_| true)?;
        inner.head.generations.lock().start_next();
        stats.n_dropped += inner.drop_generations()?;
        inner.compact_due(inner.times.now(), &mut stats)?;
        inner.store_time_range()?;
        Ok(stats)
    }
}

impl Database {
    /// Flushes the groups that have enough rows. Returns the number of segments, as do the other methods that flush.
    fn flush_due(&self) -> Result<usize, TsdbError> {
        let due = std::mem::take(&mut *self.head.flush_queue.lock());
        let mut n_segments = 0;
        for (i, key) in due.iter().enumerate() {
            match self.flush_if_due(*key) {
                Ok(n) => n_segments += n,
                Err(error) => {
                    self.head.flush_queue.lock().extend_from_slice(&due[i..]);
                    return Err(error);
                }
            }
        }
        Ok(n_segments)
    }

    fn flush_if_due(&self, key: GroupKey) -> Result<usize, TsdbError> {
        if let Some(group) = self.head.pushed_group(key) {
            return self.flush_pushed(&mut group.lock(), Page::is_due);
        }
        let Some(group) = self.head.group(key) else {
            return Ok(0);
        };
        let mut group = group.lock();
        let n_rows = group.rows.len();
        if n_rows < group.flush_threshold {
            return Ok(0);
        }
        self.flush(&mut group, n_rows)
    }

    /// Flushes the rows whose record belongs to `generation` or an older one.
    fn flush_generations_until(&self, generation: i64) -> Result<usize, TsdbError> {
        let n_segments = self.flush_all(|group| {
            let mut rows = group.rows.iter();
            let last = rows.rposition(|row| row.generation <= generation);
            last.map_or(0, |last| last + 1)
        })?;
        let is_old = |page: &Page| page.records.keys().next().is_some_and(|g| *g <= generation);
        Ok(n_segments + self.flush_all_pushed(is_old)?)
    }

    /// Flushes the first `n_rows(group)` rows of each scraped group.
    pub(super) fn flush_all(&self, n_rows: impl Fn(&Group) -> usize) -> Result<usize, TsdbError> {
        let mut n_segments = 0;
        for group in self.head.all_groups() {
            let mut group = group.lock();
            let n_rows = n_rows(&group);
            if n_rows > 0 {
                n_segments += self.flush(&mut group, n_rows)?;
            }
        }
        Ok(n_segments)
    }

    /// Flushes the pages of pushed groups for which `is_due` returns true.
    fn flush_all_pushed(&self, is_due: impl Fn(&Page) -> bool) -> Result<usize, TsdbError> {
        let mut n_segments = 0;
        for group in self.head.all_pushed_groups() {
            n_segments += self.flush_pushed(&mut group.lock(), &is_due)?;
        }
        Ok(n_segments)
    }

    /// Flushes the head, compacts the periods that a backfill has passed, and frees the log.
    fn finish_backfill(&self, stats: &mut MaintenanceStats) -> Result<(), TsdbError> {
        stats.n_segments += self.flush_all_pushed(|_| true)?;
        stats.n_segments += self.flush_all(|group| group.rows.len())?;
        stats.n_dropped += self.drop_generations()?;
        self.store.sync()?;
        // The lock keeps out new records. If some have arrived already, the generation ends as usual.
        let mut generations = self.head.generations.lock();
        if generations.is_idle() {
            let current = generations.current();
            self.families.remove(&FamilyKind::Rows.family(current))?;
            generations.forget(current);
            stats.n_dropped += 1;
        }
        drop(generations);
        // The backfill may continue in the period of its newest sample.
        self.compact_due(self.times.newest().unwrap_or(Timestamp::MIN), stats)?;
        self.store_time_range()?;
        Ok(self.store.truncate_log()?)
    }

    /// Drops the generations whose records are all flushed. Returns the number of dropped families.
    fn drop_generations(&self) -> Result<usize, TsdbError> {
        let finished = self.head.generations.lock().finished();
        if !finished.is_empty() {
            // The segments must be durable before the records are dropped.
            self.store.sync()?;
        }
        for generation in &finished {
            self.families
                .remove(&FamilyKind::Rows.family(*generation))?;
            self.head.generations.lock().forget(*generation);
        }
        Ok(finished.len())
    }

    /// Compacts the periods of two hours that ended some time ago, and flushes their rows before.
    fn compact_due(&self, now: Timestamp, stats: &mut MaintenanceStats) -> Result<(), TsdbError> {
        let is_due = |period| FamilyKind::Segments.start(period + 1) + COMPACTION_DELAY <= now;
        stats.n_segments += self.flush_all(|group| {
            let mut rows = group.rows.iter();
            let last = rows.rposition(|row| is_due(FamilyKind::Segments.span_at(row.header.slot)));
            last.map_or(0, |last| last + 1)
        })?;
        stats.n_segments += self.flush_all_pushed(|page| {
            let oldest = page.head.oldest();
            oldest.is_some_and(|at| is_due(FamilyKind::Segments.span_at(at)))
        })?;
        let mut n_blocks = 0;
        let periods = self.families.spans(FamilyKind::Segments);
        for period in periods.into_iter().filter(|period| is_due(*period)) {
            // Blocks bypass the log. The dictionaries that they refer to must be durable first.
            self.store.sync()?;
            n_blocks += self.compact_period(period)?;
        }
        if n_blocks > 0 {
            self.update_active_since();
        }
        stats.n_blocks += n_blocks;
        Ok(())
    }

    /// Raises the lower bound of the slots in the head and in segments after a compaction.
    fn update_active_since(&self) {
        let first = || {
            let groups = self.head.all_groups().into_iter();
            let scraped = groups.filter_map(|group| Some(group.lock().rows.first()?.header.slot));
            let pushed = self.head.all_pushed_groups().into_iter();
            let pushed = pushed.filter_map(|group| {
                let group = group.lock();
                group.pages.iter().filter_map(|p| p.head.oldest()).min()
            });
            let periods = self.families.spans(FamilyKind::Segments).into_iter();
            let segments = periods.map(|period| FamilyKind::Segments.start(period));
            let all = scraped.chain(pushed).chain(segments);
            all.min().unwrap_or(Timestamp::MAX)
        };
        self.times.active_since.store(first().as_millis(), Relaxed);
        // The second call sees the rows that were appended during the first.
        self.times.note_active_row(first());
    }
}
