//! What a survey says of a pushed member of a family.
use model::{GroupKey, TimeRange, Timestamp};
use proto::v1;
use tsdb::TsdbError;

use super::{
    Forwarding,
    chunk::closed,
    plan::{MAX_STEP, Window},
    pushed::gap_end,
    queue::Queue,
    survey::MAX_ROWS,
};

/// Small rows are named together, so that each time in a survey stands for about this many samples.
const MIN_SAMPLES: usize = 4096;

impl Forwarding {
    /// Returns what may be unsent of the pushed `group` in its `window`. Blocks.
    pub(super) fn pushed_member_rows(
        &self,
        queue: &Queue,
        group: GroupKey,
        window: Window,
    ) -> Result<v1::MemberRows, TsdbError> {
        let unread = queue.settled_unread(group).of(group);
        let (row_size, is_running) = {
            let shared = queue.shared.lock();
            let is_running = shared.is_running(group, self.node.now());
            (shared.row_size(group).max(1), is_running)
        };
        let (n_together, mut times) = (MIN_SAMPLES.div_ceil(row_size), Vec::new());
        // The holder sends a gap itself.
        let is_gap = gap_end(queue, group, window).is_some();
        for range in unread.iter().filter(|_| !is_gap) {
            let (mut start, end) = (range.start, range.end.min(window.pushed_end));
            while times.len() <= MAX_ROWS
                && let Some(slots) = closed(&(start..end.min(start + MAX_STEP)))
            {
                times.extend(self.first_times(group, slots, n_together)?);
                start = start + MAX_STEP;
            }
        }
        let awaits_repair = window.pushed_end < window.start;
        let complete_until = times.get(MAX_ROWS).copied().unwrap_or(window.pushed_end);
        Ok(v1::MemberRows {
            group: group.0,
            is_finished: unread.is_empty() && !is_running && !awaits_repair,
            unsent_millis: Vec::from_iter(times.iter().take(MAX_ROWS).map(|at| at.as_millis())),
            complete_until_millis: complete_until.as_millis(),
            n_series: (n_together * row_size) as u64,
        })
    }

    /// Divides `slots` into runs of `n_rows` rows of `group`, and returns where each run begins. There is a run even without rows, since
    /// the journal may have exemplars.
    fn first_times(
        &self,
        group: GroupKey,
        slots: TimeRange,
        n_rows: usize,
    ) -> Result<Vec<Timestamp>, TsdbError> {
        let mut rows = self.storage.db.headers(group, slots)?;
        rows.dedup_by_key(|row| row.slot);
        let later = rows.iter().step_by(n_rows).skip(1).map(|row| row.slot);
        Ok(std::iter::once(slots.start()).chain(later).collect())
    }
}
