//! Survives a clock that was wrong for a while.
//!
//! Rows from the future keep true ones out, and would make all history older than the retention time. So retention follows the
//! clock, not the newest row alone, and waits for a day when time has jumped. A group whose newest row is from the future begins
//! anew with the next row.

use model::{RowHeader, Timestamp};

use super::{MAX_AHEAD, flush::Flusher};
use crate::{error::TsdbError, group::Group};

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
