//! The clock of the database, the times of its samples, and the times that it accepts.
use std::sync::atomic::{
    AtomicBool, AtomicI64,
    Ordering::{Relaxed, SeqCst},
};

use model::{GroupKey, Millis, RowHeader, TimeRange, Timestamp};
use parking_lot::RwLock;

use super::{MAX_AHEAD, MAX_SLOT_DISTANCE, Options, Retention, horizon::Horizon};
use crate::{error::TsdbError, keys::FamilyKind};

/// The times that limit writes and reads. All of them are milliseconds.
#[derive(Debug)]
pub(super) struct TimeBounds {
    pub(super) retention: RwLock<Retention>,
    pub(super) out_of_order_window: AtomicI64,
    /// The latest `now` that was passed to the database.
    pub(super) clock: AtomicI64,
    /// Whether the clock was set back since the last maintenance.
    pub(super) was_set_back: AtomicBool,
    /// The earliest and latest time of any stored sample; `min > max` if there is none.
    pub(super) min_time: AtomicI64,
    max_time: AtomicI64,
    /// A lower bound of the slots in the head and in segments; `i64::MAX` if there are none.
    pub(super) active_since: AtomicI64,
    /// An upper bound of the times of all samples that are in blocks or were evicted.
    /// Compaction and eviction raise it first, so that a concurrent query does not miss their samples.
    inactive_until: AtomicI64,
    /// See [`super::Tsdb::dropped_until`].
    pub(super) dropped_until: AtomicI64,
    /// See [`Horizon::first_kept`].
    first_kept: AtomicI64,
    /// See [`Horizon::writable_since`].
    writable_since: AtomicI64,
}

impl TimeBounds {
    /// Returns the bounds of a database without samples.
    pub(super) fn new(options: Options, now: Timestamp, dropped_until: i64) -> Self {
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
            first_kept: AtomicI64::new(i64::MIN),
            writable_since: AtomicI64::new(i64::MAX),
        }
    }

    /// Returns true if blocks or evicted series may have samples in `range`.
    pub(super) fn has_inactive_data(&self, range: TimeRange) -> bool {
        range.start().as_millis() <= self.inactive_until.load(SeqCst)
    }

    pub(super) fn now(&self) -> Timestamp {
        Timestamp::from_millis(self.clock.load(Relaxed))
    }

    /// Sets the current time. Small steps back are ignored.
    pub(super) fn set_clock(&self, now: Timestamp) {
        if self.now().is_ahead_of(now) {
            self.clock.store(now.as_millis(), Relaxed);
            self.was_set_back.store(true, Relaxed);
        } else {
            self.clock.fetch_max(now.as_millis(), Relaxed);
        }
    }

    /// Returns the time of the newest sample that is not from the future.
    pub(super) fn newest(&self) -> Option<Timestamp> {
        let newest = Timestamp::from_millis(self.max_time.load(Relaxed));
        (newest != Timestamp::MIN).then(|| newest.min(self.now()))
    }

    /// Returns the time range of all stored samples.
    pub(super) fn range(&self) -> Option<TimeRange> {
        let load = |at: &AtomicI64| Timestamp::from_millis(at.load(Relaxed));
        TimeRange::new(load(&self.min_time), load(&self.max_time)).ok()
    }

    /// Extends the time range of the stored samples to `at`.
    pub(super) fn extend(&self, at: Timestamp) {
        self.min_time.fetch_min(at.as_millis(), Relaxed);
        self.max_time.fetch_max(at.as_millis(), Relaxed);
    }

    /// Returns an upper bound of the times of all stored samples.
    pub(super) fn latest(&self) -> Timestamp {
        Timestamp::from_millis(self.max_time.load(Relaxed))
    }

    pub(super) fn out_of_order_window(&self) -> Millis {
        Millis::new(self.out_of_order_window.load(Relaxed))
    }

    pub(super) fn set_horizon(&self, horizon: &Horizon) {
        self.first_kept
            .store(horizon.first_kept().as_millis(), Relaxed);
        self.writable_since
            .store(horizon.writable_since().as_millis(), Relaxed);
    }

    /// Returns the start of the first day that retention by time keeps.
    pub(super) fn first_kept(&self) -> Timestamp {
        Timestamp::from_millis(self.first_kept.load(Relaxed))
    }

    /// Returns the earliest time of a sample that is accepted.
    pub(super) fn retention_start(&self) -> Timestamp {
        let oldest = (self.newest()).zip(self.retention.read().time);
        let oldest = oldest.map_or(Timestamp::MIN, |(newest, retention)| newest - retention);
        oldest.min(Timestamp::from_millis(self.writable_since.load(Relaxed)))
    }

    /// Records that the head or a segment has a row with this slot.
    pub(super) fn note_active_row(&self, slot: Timestamp) {
        self.active_since.fetch_min(slot.as_millis(), Relaxed);
    }

    /// Returns true if the head or segments may have samples in `range`.
    pub(super) fn has_active_data(&self, range: TimeRange) -> bool {
        let since = self.active_since.load(Relaxed);
        since != i64::MAX && Timestamp::from_millis(since) - MAX_SLOT_DISTANCE <= range.end()
    }

    /// Records that a sample of the time `at` is about to be in a block, or to be found only through the index of its day.
    pub(super) fn note_inactive_sample(&self, at: Timestamp) {
        self.inactive_until.fetch_max(at.as_millis(), SeqCst);
    }

    /// Like [`Self::note_inactive_sample`], for any sample of `day`.
    ///
    /// An import marks its whole day, because later imports reuse its dictionary. A query that runs meanwhile reads their rows,
    /// so it must already have looked up the series of that dictionary.
    pub(super) fn note_inactive_day(&self, day: i64) {
        self.note_inactive_sample(FamilyKind::Blocks.start(day + 1) + MAX_SLOT_DISTANCE);
    }

    /// Returns an error if the slot of a row is outside of retention, ahead of the clock or far from the row's time.
    pub(super) fn check_slot(&self, group: GroupKey, header: &RowHeader) -> Result<(), TsdbError> {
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
}
