//! Brings the series of all groups into the index of a queue before any ingester sends later samples of them.
use std::collections::BTreeMap;

use coverage::ShardSet;
use model::{GroupKey, Labels, MAX_END_DELAY, Millis, Outcome, TimeRange, Timestamp};
use tsdb::TsdbError;

use super::{
    Forwarding,
    arrivals::LOOKBACK,
    chunk::{closed, pieces},
    marks::{MARK_LIFETIME, series_hash},
    plan::{MAX_LEAD, MAX_STEP, Plan, Window},
    queue::Queue,
};

/// The end of a target is written some scrapes of its successor later, which may have ended a series meanwhile.
const N_LEARNED_ROWS: usize = 8;
/// How far beyond its window a round learns series. Other ingesters may be [`MAX_LEAD`] ahead, also of the next round.
pub(super) const FORESIGHT: Millis = Millis::new(MAX_LEAD.as_millis() + MAX_STEP.as_millis());

impl Forwarding {
    /// Adds `series` to the index of each queue. They are new to the scraper of the target `group`.
    pub(crate) fn learn_scraped<'a>(
        &self,
        group: GroupKey,
        series: impl Iterator<Item = &'a Labels>,
    ) {
        let queues = self.all_queues();
        if queues.is_empty() {
            return;
        }
        let (hashes, now) = (Vec::from_iter(series.map(series_hash)), self.node.now());
        for queue in queues {
            queue.shared.lock().learn_arrived(group, &hashes, now);
        }
    }

    /// Learns what the index lacks for a round that reads `groups` by `plan`. Blocks.
    pub(super) fn learn_round(
        &self,
        queue: &Queue,
        plan: &Plan,
        groups: &BTreeMap<GroupKey, Window>,
    ) -> Result<(), TsdbError> {
        let held = queue.held.lock().clone();
        let taken = held.difference(&queue.introduced());
        let ends = plan.windows.iter().map(|(_, window)| window.end);
        let horizon = ends.fold(*queue.sent_until.lock(), Timestamp::max) + FORESIGHT;
        queue.shared.lock().horizon = horizon;
        if !taken.is_empty() {
            queue.shared.lock().repeat_pushed(&taken);
        }
        if !taken.is_empty() || !plan.is_current {
            self.learn_shards(queue, &plan.windows)?;
        }
        self.learn_targets(queue, groups)?;
        self.learn_backlog(queue, &plan.windows, &taken)
    }

    /// Learns the series in and after `windows` that were not learned when they arrived: all of the `taken` shards, and those beyond an earlier horizon.
    fn learn_backlog(
        &self,
        queue: &Queue,
        windows: &[(ShardSet, Window)],
        taken: &ShardSet,
    ) -> Result<(), TsdbError> {
        let Some(first_end) = windows.iter().map(|(_, window)| window.end).min() else {
            return Ok(());
        };
        let end = first_end + FORESIGHT;
        let unlearned = queue.shared.lock().unlearned_since;
        let due = unlearned.filter(|since| *since < first_end + MAX_LEAD);
        for (shards, window) in windows {
            self.learn_stored(queue, &shards.intersection(taken), window.start, end)?;
            if let Some(since) = due {
                self.learn_stored(
                    queue,
                    &shards.difference(taken),
                    since.max(window.start),
                    end,
                )?;
            }
        }
        let mut shared = queue.shared.lock();
        if due.is_some() {
            shared.unlearned_since = None;
        }
        if (due.is_some() || !taken.is_empty()) && end <= self.node.now() {
            shared.unlearned_since = Some(shared.unlearned_since.map_or(end, |at| at.min(end)));
        }
        Ok(())
    }

    /// Learns the series of `shards` that have arrived from `start` to `end`.
    fn learn_stored(
        &self,
        queue: &Queue,
        shards: &ShardSet,
        start: Timestamp,
        end: Timestamp,
    ) -> Result<(), TsdbError> {
        let (db, time) = (&self.storage.db, start - LOOKBACK..end);
        let Some(all) = closed(&time).filter(|_| !shards.is_empty()) else {
            return Ok(());
        };
        for group in db.groups(|shard| shards.contains(shard), all)? {
            for piece in pieces(db, &[group], time.clone())?
                .iter()
                .filter_map(closed)
            {
                if let Some(slice) = db.tail(group, piece)? {
                    queue.shared.lock().learn_stored(&slice);
                }
            }
        }
        Ok(())
    }

    /// Learns all targets that may have relatives in the rounds of other ingesters: also those whose rows in `windows` are still to come, or come later.
    fn learn_shards(&self, queue: &Queue, windows: &[(ShardSet, Window)]) -> Result<(), TsdbError> {
        for (shards, window) in windows {
            let end = window.end + MAX_LEAD;
            let time = TimeRange::between(window.start - MARK_LIFETIME, end);
            let groups = self
                .storage
                .db
                .groups(|shard| shards.contains(shard), time)?
                .into_iter();
            let groups = groups.map(|group| (group, Window { end, ..*window }));
            self.learn_targets(queue, &groups.collect())?;
        }
        Ok(())
    }

    /// Learns the series of the unknown targets among `groups` from their last rows, so that each finds its relatives before it is sent.
    fn learn_targets(
        &self,
        queue: &Queue,
        groups: &BTreeMap<GroupKey, Window>,
    ) -> Result<(), TsdbError> {
        for (&group, window) in groups {
            if group.is_pushed() || queue.shared.lock().knows(group) {
                continue;
            }
            let marked = queue.marks.lock().get(group).map(|mark| mark.until);
            let unsent = marked.unwrap_or(Timestamp::MIN).max(window.start);
            let slots = TimeRange::between(window.start - MARK_LIFETIME, window.end);
            let rows = self.storage.db.headers(group, slots)?;
            let recent = &rows[rows.len().saturating_sub(N_LEARNED_ROWS)..];
            if let Some((first, last)) = recent.first().zip(recent.last())
                && (last.stamp.outcome != Outcome::End || last.slot >= unsent)
                && let start = first.slot.max(last.slot - MAX_END_DELAY)
                && let Some(slice) = self
                    .storage
                    .db
                    .tail(group, TimeRange::between(start, last.slot))?
            {
                queue.shared.lock().learn_target(&slice);
            }
        }
        Ok(())
    }
}
