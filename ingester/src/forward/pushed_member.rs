//! What a survey says of a pushed member of a family.
use model::GroupKey;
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

/// A survey reports one time for about this many samples, however small the rows are.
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
        let (mut times, mut n_rows) = (Vec::new(), 0);
        // Samples in a gap are not lent. They are out of order anyway, so the holder sends them itself.
        let is_gap = gap_end(queue, group, window).is_some();
        for range in unread.iter().filter(|_| !is_gap) {
            let (mut start, end) = (range.start, range.end.min(window.pushed_end));
            while times.len() <= MAX_ROWS
                && let Some(slots) = closed(&(start..end.min(start + MAX_STEP)))
            {
                let mut rows = self.storage.db.headers(group, slots)?;
                rows.dedup_by_key(|row| row.slot);
                let named = rows.iter().step_by(MIN_SAMPLES.div_ceil(row_size));
                times.extend(named.map(|row| row.slot));
                // The journal may have exemplars of a time without rows.
                times.extend(rows.is_empty().then_some(start));
                n_rows += rows.len();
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
            n_series: (n_rows * row_size / times.len().max(1)) as u64,
        })
    }
}
