//! The clock of the database, the times of its samples, and the times that it accepts.
use std::sync::atomic::{
    AtomicBool, AtomicI64,
    Ordering::{Relaxed, SeqCst},
};

use model::{GroupKey, Millis, RowHeader, TimeRange, Timestamp};
use parking_lot::{Mutex, RwLock};
use store::{Batch, Store};

use super::damage::Damage;
use crate::{
    codec::{DecodeError, Reader, open, put_varint, seal},
    db::{MAX_AHEAD, MAX_SLOT_DISTANCE, Options, Retention},
    error::TsdbError,
    keys::{FamilyKind, META},
};

/// The key of the time range of the stored samples, which maintenance updates.
const TIME_RANGE_KEY: &[u8] = b"time range";

const VERSION: u8 = 1;

/// The times that limit writes and reads. All of them are milliseconds.
#[derive(Debug)]
pub(crate) struct TimeBounds {
    pub(crate) retention: RwLock<Retention>,
    pub(crate) out_of_order_window: AtomicI64,
    /// The latest `now` that was passed to the database.
    pub(crate) clock: AtomicI64,
    /// Whether the clock was set back since the last maintenance.
    pub(crate) was_set_back: AtomicBool,
    /// The earliest and latest time of any stored sample; `min > max` if there is none.
    pub(crate) min_time: AtomicI64,
    max_time: AtomicI64,
    /// A lower bound of the slots in the head and in segments; `i64::MAX` if there are none.
    pub(crate) active_since: AtomicI64,
    /// An upper bound of the times of all samples that are in blocks or were evicted.
    /// Compaction and eviction raise it first, so that a concurrent query does not miss their samples.
    inactive_until: AtomicI64,
    /// See [`super::Tsdb::dropped_until`].
    pub(crate) dropped_until: AtomicI64,
    /// Rows with slots up to this time may have been removed, or lost in a crash.
    lacking_until: AtomicI64,
    /// See [`Self::first_kept`].
    first_kept: AtomicI64,
    /// See [`super::horizon::Horizon::writable_since`].
    writable_since: AtomicI64,
    /// Keeps an earlier range from being saved over a later one.
    saving: Mutex<()>,
}

impl TimeBounds {
    /// Returns the bounds of a database without samples.
    pub(crate) fn new(options: Options, now: Timestamp, dropped_until: i64) -> Self {
        Self {
            retention: RwLock::new(Retention {
                time: options.retention,
                bytes: options.retention_bytes,
            }),
            out_of_order_window: AtomicI64::new(options.out_of_order_window.as_millis()),
            clock: AtomicI64::new(now.as_millis()),
            was_set_back: AtomicBool::new(false),
            min_time: AtomicI64::new(i64::MAX),
            max_time: AtomicI64::new(i64::MIN),
            active_since: AtomicI64::new(i64::MAX),
            inactive_until: AtomicI64::new(i64::MIN),
            dropped_until: AtomicI64::new(dropped_until),
            lacking_until: AtomicI64::new(i64::MIN),
            first_kept: AtomicI64::new(i64::MIN),
            writable_since: AtomicI64::new(i64::MAX),
            saving: Mutex::default(),
        }
    }

    /// Returns true if blocks or evicted series may have samples in `range`.
    pub(crate) fn has_inactive_data(&self, range: TimeRange) -> bool {
        range.start().as_millis() <= self.inactive_until.load(SeqCst)
    }

    pub(crate) fn now(&self) -> Timestamp {
        Timestamp::from_millis(self.clock.load(Relaxed))
    }

    /// Sets the current time. Small steps back are ignored.
    pub(crate) fn set_clock(&self, now: Timestamp) {
        if self.now().is_ahead_of(now) {
            self.clock.store(now.as_millis(), Relaxed);
            self.was_set_back.store(true, Relaxed);
        } else {
            self.clock.fetch_max(now.as_millis(), Relaxed);
        }
    }

    /// Returns the time of the newest sample that is not from the future.
    pub(crate) fn newest(&self) -> Option<Timestamp> {
        let newest = Timestamp::from_millis(self.max_time.load(Relaxed));
        (newest != Timestamp::MIN).then(|| newest.min(self.now()))
    }

    /// Returns the time range of all stored samples.
    pub(crate) fn range(&self) -> Option<TimeRange> {
        let load = |at: &AtomicI64| Timestamp::from_millis(at.load(Relaxed));
        TimeRange::new(load(&self.min_time), load(&self.max_time)).ok()
    }

    /// Extends the time range of the stored samples to `at`.
    pub(crate) fn extend(&self, at: Timestamp) {
        self.min_time.fetch_min(at.as_millis(), Relaxed);
        self.max_time.fetch_max(at.as_millis(), Relaxed);
    }

    /// Returns an upper bound of the times of all stored samples.
    pub(crate) fn latest(&self) -> Timestamp {
        Timestamp::from_millis(self.max_time.load(Relaxed))
    }

    pub(crate) fn out_of_order_window(&self) -> Millis {
        Millis::new(self.out_of_order_window.load(Relaxed))
    }

    pub(crate) fn set_horizon(&self, first_kept: Timestamp, writable_since: Timestamp) {
        self.first_kept.store(first_kept.as_millis(), Relaxed);
        self.writable_since
            .store(writable_since.as_millis(), Relaxed);
    }

    pub(crate) fn dropped_until(&self) -> Timestamp {
        Timestamp::from_millis(self.dropped_until.load(Relaxed))
    }

    /// Records that rows with slots up to `slot` may be gone.
    pub(crate) fn note_lacking(&self, slot: Timestamp) {
        self.lacking_until.fetch_max(slot.as_millis(), SeqCst);
    }

    pub(crate) fn lacking_until(&self) -> Timestamp {
        Timestamp::from_millis(self.lacking_until.load(SeqCst))
    }

    /// Returns the start of the first day that retention by time keeps.
    pub(crate) fn first_kept(&self) -> Timestamp {
        Timestamp::from_millis(self.first_kept.load(Relaxed))
    }

    /// Returns the earliest time of a sample that is accepted.
    pub(crate) fn retention_start(&self) -> Timestamp {
        let oldest = (self.newest()).zip(self.retention.read().time);
        let oldest = oldest.map_or(Timestamp::MIN, |(newest, retention)| newest - retention);
        oldest.min(Timestamp::from_millis(self.writable_since.load(Relaxed)))
    }

    /// Records that the head or a segment has a row with this slot.
    pub(crate) fn note_active_row(&self, slot: Timestamp) {
        self.active_since.fetch_min(slot.as_millis(), Relaxed);
    }

    /// Returns true if the head or segments may have samples in `range`.
    pub(crate) fn has_active_data(&self, range: TimeRange) -> bool {
        let since = self.active_since.load(Relaxed);
        // `latest` follows the times of rows. A slot may be later than its row's time, and an explicit timestamp later than the slot.
        let until = self.latest() + MAX_SLOT_DISTANCE + MAX_SLOT_DISTANCE;
        since != i64::MAX
            && Timestamp::from_millis(since) - MAX_SLOT_DISTANCE <= range.end()
            && range.start() <= until
    }

    /// Records that a sample of the time `at` is about to be in a block, or to be found only through the index of its day.
    pub(crate) fn note_inactive_sample(&self, at: Timestamp) {
        self.inactive_until.fetch_max(at.as_millis(), SeqCst);
    }

    /// Like [`Self::note_inactive_sample`], for any sample of `day`.
    ///
    /// A transfer marks its whole day, because later transfers reuse its dictionary. A query that runs meanwhile reads their rows,
    /// so it must already have looked up the series of that dictionary.
    pub(crate) fn note_inactive_day(&self, day: i64) {
        self.note_inactive_sample(FamilyKind::Blocks.start(day + 1) + MAX_SLOT_DISTANCE);
    }

    /// Returns an error if the slot of a row is outside of retention, ahead of the clock or far from the row's time.
    pub(crate) fn check_slot(&self, group: GroupKey, header: &RowHeader) -> Result<(), TsdbError> {
        let (oldest, newest) = (self.retention_start(), self.now() + MAX_AHEAD);
        let distance = (header.at - header.slot).as_millis().saturating_abs();
        if header.slot < oldest || header.slot > newest || distance > MAX_SLOT_DISTANCE.as_millis()
        {
            return Err(TsdbError::OutOfBounds {
                group,
                slot: header.slot,
                oldest,
                newest,
            });
        }
        Ok(())
    }

    /// Stores the time range of the stored samples for the next start.
    pub(crate) fn save_range(&self, store: &dyn Store) -> Result<(), TsdbError> {
        let _saving = self.saving.lock();
        let Some(range) = self.range() else {
            return Ok(());
        };
        let mut body = vec![VERSION];
        put_varint(&mut body, range.start().as_millis());
        put_varint(&mut body, range.end().as_millis());
        let mut batch = Batch::new();
        batch.put(META, TIME_RANGE_KEY, seal(body));
        Ok(store.write(batch)?)
    }

    /// Loads the time range that [`Self::save_range`] wrote.
    pub(crate) fn load_range(&self, store: &dyn Store, damage: &Damage) -> Result<(), TsdbError> {
        let Some(stored) = store.get(META, TIME_RANGE_KEY)? else {
            return Ok(());
        };
        let decode = |stored: &[u8]| -> Result<[i64; 2], DecodeError> {
            let mut reader = Reader::new(open(stored, VERSION)?);
            Ok([reader.varint()?, reader.varint()?])
        };
        match decode(&stored) {
            Ok(bounds) => {
                for millis in bounds {
                    self.extend(Timestamp::from_millis(millis));
                }
            }
            Err(source) => {
                damage.report(&TsdbError::corrupt(META, "the time range", source));
            }
        }
        Ok(())
    }
}
