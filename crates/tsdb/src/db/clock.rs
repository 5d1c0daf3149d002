//! Survives a clock that was wrong for a while.
//!
//! Rows from the future keep true ones out, and would make all history older than the retention time. So retention follows the
//! clock, not the newest row alone, and waits for a day when time has jumped. A group whose newest row is from the future begins
//! anew with the next row.

use model::{Millis, RowHeader, Timestamp};

use super::{MAX_AHEAD, flush::Flusher};
use crate::{error::TsdbError, group::Group};

/// Time does not pass faster between two checks of retention, unless the process was down or the clock has jumped.
const MAX_STEP: Millis = Millis::from_seconds(24 * 3600);
/// How long after a jump nothing is deleted.
const DELAY: Millis = Millis::from_seconds(24 * 3600);

/// The end of the data, from which retention counts back.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RetentionClock {
    /// The last confirmed time; `None` if there was no data.
    confirmed: Option<Timestamp>,
    /// When a jump was first seen.
    jumped_at: Option<Timestamp>,
}

impl RetentionClock {
    /// Returns a clock that begins at `newest`.
    pub(super) fn new(newest: Option<Timestamp>) -> Self {
        Self {
            confirmed: newest,
            jumped_at: None,
        }
    }

    /// Advances to `newest`. Returns the size of a jump that is too recent to delete anything.
    pub(super) fn advance(&mut self, newest: Timestamp, now: Timestamp) -> Option<Millis> {
        let jump = newest - self.confirmed.unwrap_or(newest);
        if jump > MAX_STEP && now < *self.jumped_at.get_or_insert(now) + DELAY {
            return Some(jump);
        }
        *self = Self::new(Some(newest));
        None
    }
}

impl Flusher<'_> {
    /// Prepares `group` for a row that is older than one from the future. The existing rows are flushed, and new ones get a new
    /// dictionary, since the flushed position of the old one would hide them after a restart.
    pub(super) fn leave_future(
        &self,
        group: &mut Group,
        header: &RowHeader,
    ) -> Result<(), TsdbError> {
        let is_in_future =
            |last: Timestamp| last > self.times.now() + MAX_AHEAD && header.slot < last;
        if group.last_slot.is_some_and(is_in_future) {
            self.flush(group, group.rows.len())?;
            group.begin_anew(self.head.dictionary_ids.lock().allocate());
        }
        Ok(())
    }
}
