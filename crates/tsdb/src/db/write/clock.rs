//! Continues after the clock was set back.
//!
//! Samples from the future stay, since it may be the clock that is wrong now. They only must not keep new samples out.
use model::RowHeader;

use crate::{db::Tsdb, error::TsdbError, group::Group};

impl Tsdb {
    /// Prepares `group` for a current row if it has one from the future. The existing rows are flushed, and new ones get a new
    /// dictionary, since the flushed position of the old one would hide them after a restart.
    pub(crate) fn leave_future(
        &self,
        group: &mut Group,
        header: &RowHeader,
    ) -> Result<(), TsdbError> {
        let now = self.times.now();
        if group.last_slot.is_some_and(|last| last.is_ahead_of(now))
            && !header.slot.is_ahead_of(now)
        {
            self.flush(group, group.rows.len())?;
            group.begin_anew(self.head.dictionary_ids.lock().allocate());
        }
        Ok(())
    }

    /// Flushes all pushed samples, and makes their series forget those from the future. Returns the number of segments.
    pub(crate) fn leave_pushed_future(&self) -> Result<usize, TsdbError> {
        let (now, mut n_segments) = (self.times.now(), 0);
        self.distrust_head();
        for group in self.head.all_pushed_groups() {
            let mut group = group.lock();
            n_segments += self.flush_pushed(&mut group, |_| true)?;
            for id in Vec::from_iter(group.pages.iter().map(|page| page.dictionary.id)) {
                group.forget_newest(id, |_, at| at.is_ahead_of(now));
            }
        }
        Ok(n_segments)
    }
}
