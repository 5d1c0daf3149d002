//! Which days an archive has with all their writes. Retention by time keeps the others.
//!
//! A packer asks for the **number** of a day before it reads the rows, and notes it in its pack. A write ends the validity of the number,
//! both before it is stored and after it is visible. So a pack that notes the current number has every write.
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering::SeqCst},
    },
};

use model::Timestamp;
use parking_lot::Mutex;
use store::{Batch, KeyRange, Store};

use crate::{
    error::TsdbError,
    keys::{FamilyKind, META},
};

/// The prefix of all keys in [`META`].
const PREFIX: &[u8] = b"archive ";
/// Followed by an archived day. The value is its number. Other numbers end with the process, which may die in the middle of a write.
const DAY_PREFIX: &[u8] = b"archive day ";
const RELEASED_KEY: &[u8] = b"archive released";
/// A longer time without samples is more likely a jump of the clock, and gets no numbers.
const MAX_EMPTY_DAYS: i64 = 31;

/// A day of this disk that has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NumberedDay {
    /// The number of days since 1970.
    pub day: i64,
    /// Stands for all writes to the day so far.
    pub number: u64,
    /// Whether [`Tsdb::set_archived`](crate::Tsdb::set_archived) has confirmed this number.
    pub is_archived: bool,
}

#[derive(Debug)]
pub(crate) struct Archiving {
    store: Arc<dyn Store>,
    /// No later day has a number.
    last_numbered: AtomicI64,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    days: BTreeMap<i64, NumberedDay>,
    /// Earlier days may have been dropped.
    released: Timestamp,
    /// The first day that retention would keep without an archive.
    expired_until: Timestamp,
    /// How far `released` may grow.
    permitted: Timestamp,
    /// Whether days before `released` were archived since retention has last looked.
    has_droppable: bool,
}

fn day_key(day: i64) -> Vec<u8> {
    [DAY_PREFIX, &day.to_be_bytes()].concat()
}

impl Archiving {
    /// Without a saved state, the days before `first_kept` count as released.
    pub(crate) fn load(store: Arc<dyn Store>, first_kept: Timestamp) -> Result<Self, TsdbError> {
        let mut days = BTreeMap::new();
        for entry in store.scan(META, KeyRange::prefix(DAY_PREFIX))? {
            let (key, value) = entry?;
            if let (Ok(day), Ok(number)) = (key[DAY_PREFIX.len()..].try_into(), value.try_into()) {
                let (day, number) = (i64::from_be_bytes(day), u64::from_be_bytes(number));
                let is_archived = true;
                days.insert(
                    day,
                    NumberedDay {
                        day,
                        number,
                        is_archived,
                    },
                );
            }
        }
        let saved = store.get(META, RELEASED_KEY)?;
        let released = match saved.and_then(|bytes| bytes.try_into().ok()) {
            Some(bytes) => Timestamp::from_millis(i64::from_be_bytes(bytes)),
            None => save_released(&*store, first_kept).map(|()| first_kept)?,
        };
        Ok(Self {
            store,
            last_numbered: AtomicI64::new(days.keys().copied().max().unwrap_or(i64::MIN)),
            state: Mutex::new(State {
                days,
                released,
                expired_until: first_kept,
                permitted: released,
                has_droppable: false,
            }),
        })
    }

    /// Removes the saved state, since writes will not be noted.
    pub(crate) fn forget(store: &dyn Store) -> Result<(), TsdbError> {
        let mut batch = Batch::new();
        for entry in store.scan(META, KeyRange::prefix(PREFIX))? {
            batch.delete(META, entry?.0);
        }
        if !batch.is_empty() {
            store.write(batch)?;
        }
        Ok(())
    }

    /// Ends the numbers of `days`.
    pub(crate) fn end_numbers(&self, days: impl Iterator<Item = i64>) -> Result<(), TsdbError> {
        let last = self.last_numbered.load(SeqCst);
        for day in days.filter(|day| *day <= last).collect::<BTreeSet<_>>() {
            let mut state = self.state.lock();
            if state.days.get(&day).is_some_and(|one| one.is_archived) {
                let mut batch = Batch::new();
                batch.delete(META, day_key(day));
                // Synced, since the write may be in a file of its own.
                self.store.write_synced(batch)?;
            }
            state.days.remove(&day);
        }
        Ok(())
    }

    /// Returns the `stored` days, and the days without samples that follow them up to `today`, unless a gap is longer than [`MAX_EMPTY_DAYS`].
    ///
    /// Such a day is pending like any other. If it counted as dropped before it has its empty packs, queries would report it as lost.
    pub(crate) fn with_empty_days(
        &self,
        stored: impl Iterator<Item = i64>,
        today: i64,
    ) -> BTreeSet<i64> {
        let (state, mut all) = (self.state.lock(), BTreeSet::from_iter(stored));
        let is_kept = |day: &i64| FamilyKind::Blocks.start(*day) >= state.released;
        let numbered = state.days.range(..today).rev().map(|(day, _)| *day);
        let mut known = BTreeSet::from_iter(numbered.take_while(|day| is_kept(&(day + 1))));
        known.extend(all.range(..today).filter(|day| is_kept(&(*day + 1))));
        let nexts = known.iter().skip(1).chain([&today]);
        for (day, next) in known.iter().zip(nexts) {
            let end = if next - day > MAX_EMPTY_DAYS + 1 {
                day + 1
            } else {
                *next
            };
            all.extend((*day..end).filter(is_kept));
        }
        all
    }

    /// Returns `days`. Those without a number get `fresh`.
    pub(crate) fn number(&self, days: impl Iterator<Item = i64>, fresh: u64) -> Vec<NumberedDay> {
        let mut state = self.state.lock();
        let numbered = |day| {
            self.last_numbered.fetch_max(day, SeqCst);
            *state.days.entry(day).or_insert(NumberedDay {
                day,
                number: fresh,
                is_archived: false,
            })
        };
        days.map(numbered).collect()
    }

    pub(crate) fn set_archived(&self, new: NumberedDay) -> Result<(), TsdbError> {
        let (mut state, mut batch) = (self.state.lock(), Batch::new());
        if state
            .days
            .get(&new.day)
            .is_none_or(|old| old.number != new.number)
        {
            return Ok(());
        }
        if new.is_archived {
            batch.put(META, day_key(new.day), new.number.to_be_bytes());
        } else {
            batch.delete(META, day_key(new.day));
        }
        self.store.write(batch)?;
        state.has_droppable |= FamilyKind::Blocks.start(new.day) < state.released;
        state.days.insert(new.day, new);
        Ok(())
    }

    /// Returns those of `days` that are not archived.
    pub(crate) fn pending(&self, days: impl Iterator<Item = i64>) -> Vec<i64> {
        let state = self.state.lock();
        days.filter(|day| state.days.get(day).is_none_or(|one| !one.is_archived))
            .collect()
    }

    pub(crate) fn has_all(&self, days: Range<i64>) -> bool {
        self.pending(days).is_empty()
    }

    /// Returns the time before which retention drops or has dropped all days, if it is permitted to. `pending` ascends.
    pub(crate) fn releasable(&self, pending: &[i64]) -> Timestamp {
        let state = self.state.lock();
        let mut starts = pending.iter().map(|day| FamilyKind::Blocks.start(*day));
        let held = starts.find(|start| *start >= state.released);
        (held.unwrap_or(Timestamp::MAX).min(state.expired_until)).max(state.released)
    }

    pub(crate) fn permit(&self, until: Timestamp) {
        self.state.lock().permitted = until;
    }

    /// Returns the start of the first day that is kept, if retention by time has reached `expired_until`.
    pub(crate) fn first_kept(&self, expired_until: Timestamp, pending: &[i64]) -> Timestamp {
        self.state.lock().expired_until = expired_until;
        let releasable = self.releasable(pending);
        let mut state = self.state.lock();
        let released = releasable.min(state.permitted);
        if released > state.released {
            state.released = released;
            // A full disk must not keep retention from making room. The next process then keeps an earlier time than it has.
            let _ = save_released(&*self.store, released);
        }
        state.released.min(expired_until)
    }

    pub(crate) fn take_has_droppable(&self) -> bool {
        std::mem::take(&mut self.state.lock().has_droppable)
    }
}

fn save_released(store: &dyn Store, released: Timestamp) -> Result<(), TsdbError> {
    let mut batch = Batch::new();
    batch.put(META, RELEASED_KEY, released.as_millis().to_be_bytes());
    Ok(store.write(batch)?)
}
