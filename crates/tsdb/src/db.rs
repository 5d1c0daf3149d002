//! The database: the state that appending, selecting and maintenance share.
mod append;
mod arrivals;
mod backlog;
mod blocks;
mod catalog;
mod changes;
mod clock;
mod compact;
mod damage;
mod day_lookups;
mod days;
mod delete;
mod dictionary_ids;
mod digest;
mod evict;
mod export;
mod flush;
mod flush_marks;
mod generations;
mod head_cache;
mod import;
mod label_queries;
mod load;
mod maintain;
mod pinned;
mod pushed;
mod read_slots;
mod relay;
mod repair;
mod retention;
mod running_digests;
mod select;
mod series_labels;
mod ship;
mod small_queries;
mod stats;
mod unreplicated;
mod verify;
mod writes;

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
};

use foldhash::HashMap;
use model::{GroupKey, Millis, TimeRange, Timestamp};
use parking_lot::{Mutex, RwLock};
use store::{Batch, Store};

use crate::{
    dictionary::Dictionary,
    error::TsdbError,
    group::Group,
    index::ActiveIndex,
    keys::{FORMAT_KEY, FamilyKind, META},
    pushed::{Hidden, PushedGroup},
};

pub use append::{AppendOutcome, SeriesOrdinals};
pub use arrivals::Arrival;
use arrivals::Arrivals;
use backlog::Backlog;
use changes::ChangeLog;
use clock::RetentionClock;
use damage::Damage;
use day_lookups::DayLookups;
pub use days::StoredDay;
use delete::Tombstones;
use dictionary_ids::DictionaryIds;
pub use export::Export;
use generations::Generations;
use head_cache::HeadCache;
pub use import::ImportOutcome;
use maintain::Maintenance;
pub use maintain::MaintenanceStats;
pub use pinned::{PinnedSelection, SummaryOptions};
pub use pushed::{PushOutcome, PushedSamples, RejectReason, RejectedSample, SeriesName};
pub use relay::RelayGroup;
pub use repair::DamagedRange;
pub use select::{Selection, TakeSlice};
pub use ship::{EncodedRow, OutgoingRow, ReceivedSeries, SentSeries};
use stats::Counters;
pub use stats::Stats;
pub use verify::VerifyReport;

/// The version of the storage format that this release writes.
const FORMAT: u64 = 4;
/// The oldest format that is read. Later ones only add encodings, so that nothing is converted.
const OLDEST_FORMAT: u64 = 2;

/// Rows further ahead of the clock are rejected: a single wrong clock must not advance retention.
pub(crate) const MAX_AHEAD: Millis = Millis::from_seconds(3600);
/// The largest distance between a row's time and its slot.
pub(crate) const MAX_SLOT_DISTANCE: Millis = Millis::from_seconds(3600);
/// Explicit timestamps may be this much older than their row's slot …
pub(crate) const EXPLICIT_BEFORE: Millis = Millis::from_seconds(3600);
/// … and this much newer, as in Prometheus' scrape loop (`maxAheadTime`).
pub(crate) const EXPLICIT_AFTER: Millis = Millis::from_seconds(600);

/// Returns the explicit timestamps that the row of `slot` can have.
pub fn explicit_times(slot: Timestamp) -> TimeRange {
    TimeRange::at(slot - EXPLICIT_BEFORE).union(TimeRange::at(slot + EXPLICIT_AFTER))
}

/// The number of low bits of a batch's sequence number that count the batches of one run of the process. The bits above
/// are the first dictionary ID of the run, which is greater than those of earlier runs.
const SEQUENCE_BITS: u32 = 31;

/// The settings of a database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// How long data is kept, counted back from the newest sample; `None` keeps it forever.
    pub retention: Option<Millis>,
    /// The approximate size in bytes beyond which the oldest days are dropped; `None` sets no limit.
    pub retention_bytes: Option<u64>,
    /// The number of rows of a group that make a segment; at least one.
    pub rows_per_segment: usize,
    /// See [`Tsdb::set_out_of_order_window`].
    pub out_of_order_window: Millis,
}

impl Default for Options {
    /// Keeps data for fifteen days, as Prometheus does.
    fn default() -> Self {
        Self {
            retention: Some(Millis::from_seconds(15 * 86_400)),
            retention_bytes: None,
            rows_per_segment: 32,
            out_of_order_window: Millis::ZERO,
        }
    }
}

/// How much data is kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Retention {
    /// How long data is kept, counted back from the newest sample; `None` keeps it forever.
    pub time: Option<Millis>,
    /// The approximate size in bytes beyond which the oldest days are dropped; `None` sets no limit.
    pub bytes: Option<u64>,
}

/// A database in a [`Store`]. Clones share the same database, and all methods may be called from any thread.
#[derive(Clone, Debug)]
pub struct Tsdb {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    store: Arc<dyn Store>,
    options: Options,
    retention: RwLock<Retention>,
    groups: RwLock<HashMap<GroupKey, Arc<Mutex<Group>>>>,
    pushed_groups: RwLock<HashMap<GroupKey, Arc<Mutex<PushedGroup>>>>,
    index: RwLock<ActiveIndex>,
    day_lookups: DayLookups,
    head_cache: HeadCache,
    generations: Mutex<Generations>,
    dictionary_ids: Mutex<DictionaryIds>,
    /// Less than all sequence numbers of this run and greater than those of earlier runs.
    first_sequence: u64,
    /// The groups that have enough rows for a segment.
    flush_queue: Mutex<Vec<GroupKey>>,
    /// The names of the existing column families.
    families: Mutex<BTreeSet<String>>,
    /// The latest `now` that was passed to the database, in milliseconds.
    clock: AtomicI64,
    out_of_order_window: AtomicI64,
    /// The earliest and latest time of any stored sample; `min > max` if there is none.
    min_time: AtomicI64,
    max_time: AtomicI64,
    /// A lower bound of the slots in the head and in segments; `i64::MAX` if there are none.
    active_since: AtomicI64,
    /// An upper bound of the times of all samples that are in blocks or were evicted.
    /// Compaction and eviction raise it first, so that a concurrent query does not miss their samples.
    inactive_until: AtomicI64,
    /// An upper bound of the times of the pushed samples that are stored, but not part of a running digest.
    undigested_until: AtomicI64,
    changes: Mutex<ChangeLog>,
    backlog: Mutex<Backlog>,
    counters: Counters,
    damage: Damage,
    tombstones: Tombstones,
    arrivals: Arrivals,
    unreplicated: Mutex<Option<Timestamp>>,
    dropped_until: AtomicI64,
    hidden: Mutex<Hidden>,
    /// Locked while data is flushed, compacted, imported or deleted.
    maintenance: Mutex<Maintenance>,
}

impl Tsdb {
    /// Opens the database in `store` at the instant `now` and loads the head from the log.
    ///
    /// # Errors
    /// [`TsdbError::NewerFormat`] if a later release wrote the database; an error of the store.
    pub fn open(
        store: Arc<dyn Store>,
        options: Options,
        now: Timestamp,
    ) -> Result<Self, TsdbError> {
        check_format(&*store)?;
        let (tombstones, errors) = Tombstones::load(&*store)?;
        let arrivals = Arrivals::load(&*store)?;
        let dictionary_ids = DictionaryIds::load(&*store)?;
        let first_sequence = u64::from(dictionary_ids.next().0) << SEQUENCE_BITS;
        let inner = Inner {
            families: Mutex::new(store.families()?.into_iter().collect()),
            dictionary_ids: Mutex::new(dictionary_ids),
            first_sequence,
            unreplicated: Mutex::new(unreplicated::load(&*store)?),
            dropped_until: AtomicI64::new(retention::load_dropped(&*store)?),
            store,
            retention: RwLock::new(Retention {
                time: options.retention,
                bytes: options.retention_bytes,
            }),
            options,
            hidden: Mutex::default(),
            groups: RwLock::default(),
            pushed_groups: RwLock::default(),
            index: RwLock::default(),
            day_lookups: DayLookups::default(),
            head_cache: HeadCache::default(),
            generations: Mutex::new(Generations::new(now)),
            flush_queue: Mutex::default(),
            clock: AtomicI64::new(now.as_millis()),
            out_of_order_window: AtomicI64::new(options.out_of_order_window.as_millis()),
            min_time: AtomicI64::new(i64::MAX),
            max_time: AtomicI64::new(i64::MIN),
            active_since: AtomicI64::new(i64::MAX),
            inactive_until: AtomicI64::new(i64::MIN),
            undigested_until: AtomicI64::new(i64::MIN),
            changes: Mutex::new(ChangeLog::new(now)),
            backlog: Mutex::default(),
            counters: Counters::default(),
            damage: Damage::default(),
            tombstones,
            arrivals,
            maintenance: Mutex::default(),
        };
        errors.iter().for_each(|error| inner.report_damage(error));
        load::load(&inner)?;
        for kind in [FamilyKind::Blocks, FamilyKind::Index] {
            inner
                .spans(kind)
                .into_iter()
                .for_each(|day| inner.note_inactive_day(day));
        }
        if !inner.spans(FamilyKind::Series).is_empty() {
            // After a crash, the time range may lack the newest blocks, which are older than `now`.
            inner.invalidate_digests(now.max(inner.latest_time()));
        }
        if let Some(stored) = inner.time_range() {
            inner.hide_until(stored.end());
        }
        inner.maintenance.lock().retention_clock = RetentionClock::new(inner.newest());
        Ok(Self {
            inner: Arc::new(inner),
        })
    }

    /// Sets how much older than the newest sample of the database a pushed out-of-order sample may be. Zero rejects all
    /// samples that are older than the newest of their series.
    pub fn set_out_of_order_window(&self, window: Millis) {
        let window = window.as_millis();
        self.inner
            .out_of_order_window
            .store(window, Ordering::Relaxed);
    }

    /// Changes the retention of [`Options`]. The next [`Tsdb::maintain`] applies it.
    pub fn set_retention(&self, retention: Retention) {
        *self.inner.retention.write() = retention;
    }

    /// Returns how much data is kept.
    pub fn retention(&self) -> Retention {
        *self.inner.retention.read()
    }

    /// Makes all rows appended so far survive a crash of the machine. Without a sync, they survive only a crash of the
    /// process.
    ///
    /// # Errors
    /// An error of the store; rows since the last successful call may then be lost in a crash.
    pub fn sync(&self) -> Result<(), TsdbError> {
        Ok(self.inner.store.sync()?)
    }
}

impl Inner {
    fn now(&self) -> Timestamp {
        Timestamp::from_millis(self.clock.load(Ordering::Relaxed))
    }

    fn out_of_order_window(&self) -> Millis {
        Millis::new(self.out_of_order_window.load(Ordering::Relaxed))
    }

    /// Returns the spans for which a family of `kind` exists, ascending.
    fn spans(&self, era: FamilyKind) -> Vec<i64> {
        era.spans(self.families.lock().iter())
    }

    /// Returns the spans for which a family of `kind` exists and may have samples in `range`.
    fn spans_in(&self, era: FamilyKind, range: TimeRange) -> Vec<i64> {
        let (first, last) = (range.start() - MAX_AHEAD, range.end() + EXPLICIT_BEFORE);
        let (first, last) = (era.span_at(first), era.span_at(last));
        let mut spans = self.spans(era);
        spans.retain(|span| (first..=last).contains(span));
        spans
    }

    /// Like [`Self::spans_in`], but without blocks and their indexes if `range` is newer than all of them, as it is for most rules.
    fn spans_with_samples(&self, kind: FamilyKind, range: TimeRange) -> Vec<i64> {
        let is_recent = range.start().as_millis() > self.inactive_until.load(Ordering::SeqCst);
        if is_recent && matches!(kind, FamilyKind::Blocks | FamilyKind::Index) {
            return Vec::new();
        }
        self.spans_in(kind, range)
    }

    /// Records that a sample of the time `at` is about to be in a block, or to be found only through the index of its day.
    fn note_inactive_sample(&self, at: Timestamp) {
        self.inactive_until
            .fetch_max(at.as_millis(), Ordering::SeqCst);
    }

    /// Like [`Self::note_inactive_sample`], for any sample of `day`.
    ///
    /// An import marks its whole day, because later imports reuse its dictionary. A query that runs meanwhile reads their rows,
    /// so it must already have looked up the series of that dictionary.
    fn note_inactive_day(&self, day: i64) {
        self.note_inactive_sample(FamilyKind::Blocks.start(day + 1) + MAX_SLOT_DISTANCE);
    }

    /// Returns the scraped group `key` if it is in memory.
    fn group(&self, key: GroupKey) -> Option<Arc<Mutex<Group>>> {
        self.groups.read().get(&key).cloned()
    }

    /// Returns the scraped group `key`, which is created if it is not in memory.
    fn group_or_new(&self, key: GroupKey) -> Arc<Mutex<Group>> {
        if let Some(group) = self.group(key) {
            return group;
        }
        let new = || {
            let dictionary = self.dictionary_ids.lock().allocate();
            let group = Group::new(key, dictionary, self.options.rows_per_segment);
            Arc::new(Mutex::new(group))
        };
        self.groups.write().entry(key).or_insert_with(new).clone()
    }

    /// Returns the pushed group `key` if it is in memory.
    fn pushed_group(&self, key: GroupKey) -> Option<Arc<Mutex<PushedGroup>>> {
        self.pushed_groups.read().get(&key).cloned()
    }

    /// Calls `visit` with each dictionary of a group that is in memory.
    fn for_each_dictionary(&self, key: GroupKey, mut visit: impl FnMut(&Dictionary)) {
        if key.is_pushed() {
            if let Some(group) = self.pushed_group(key) {
                let group = group.lock();
                group.pages.iter().for_each(|page| visit(&page.dictionary));
            }
        } else if let Some(group) = self.group(key) {
            group.lock().dictionaries.iter().for_each(visit);
        }
    }

    /// Extends the time range of the stored samples to `at`.
    fn extend_time_range(&self, at: Timestamp) {
        self.min_time.fetch_min(at.as_millis(), Ordering::Relaxed);
        self.max_time.fetch_max(at.as_millis(), Ordering::Relaxed);
    }

    /// Returns an upper bound of the times of all stored samples.
    fn latest_time(&self) -> Timestamp {
        Timestamp::from_millis(self.max_time.load(Ordering::Relaxed))
    }

    /// Records that the head or a segment has a row with this slot.
    fn note_active_row(&self, slot: Timestamp) {
        self.active_since
            .fetch_min(slot.as_millis(), Ordering::Relaxed);
    }

    /// Returns true if the head or segments may have samples in `range`.
    fn has_active_data(&self, range: TimeRange) -> bool {
        let since = self.active_since.load(Ordering::Relaxed);
        since != i64::MAX && Timestamp::from_millis(since) - MAX_SLOT_DISTANCE <= range.end()
    }

    /// Returns the earliest instant within retention.
    fn retention_start(&self) -> Timestamp {
        let oldest = (self.newest()).zip(self.retention.read().time);
        oldest.map_or(Timestamp::MIN, |(newest, retention)| newest - retention)
    }
}

fn check_format(store: &dyn Store) -> Result<(), TsdbError> {
    store.create_family(META)?;
    let parse = |found: Vec<u8>| String::from_utf8_lossy(&found).parse().unwrap_or(u64::MAX);
    match store.get(META, FORMAT_KEY)?.map(parse) {
        Some(FORMAT) => Ok(()),
        None | Some(OLDEST_FORMAT..FORMAT) => {
            let mut batch = Batch::new();
            batch.put(META, FORMAT_KEY, FORMAT.to_string());
            Ok(store.write_synced(batch)?)
        }
        Some(found) => Err(TsdbError::NewerFormat {
            found,
            known: FORMAT,
        }),
    }
}

#[cfg(test)]
mod tests;
