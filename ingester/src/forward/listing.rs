//! Lists the groups that a round has to read.
use std::collections::BTreeMap;

use coverage::ShardSet;
use model::{GroupKey, MAX_END_DELAY, Outcome, TimeRange, Timestamp};
use tsdb::{MAX_AHEAD, TsdbError};

use super::{
    Forwarding,
    arrivals::LOOKBACK,
    chunk::closed,
    journal::half_open,
    marks::MARK_LIFETIME,
    plan::{MAX_LEAD, Window},
    queue::Queue,
};

/// The end of a target is written some scrapes of its successor later, which may have ended a series meanwhile.
const N_LEARNED_ROWS: usize = 8;

impl Forwarding {
    /// Notes all timestamps at which `shards` may have unsent pushed samples. `late` are those of the positions.
    pub(super) fn find_unread(
        &self,
        queue: &Queue,
        windows: &[(ShardSet, Window)],
        shards: &ShardSet,
        mut late: Vec<(GroupKey, TimeRange)>,
    ) -> Result<(), TsdbError> {
        if shards.is_empty() {
            return Ok(());
        }
        late.extend(queue.journal.times());
        for (of_window, window) in windows {
            let time = TimeRange::between(window.start - LOOKBACK, self.node.now() + MAX_AHEAD);
            let groups = self.storage.db.groups(
                |shard| of_window.contains(shard) && shards.contains(shard),
                time,
            )?;
            late.extend(groups.into_iter().map(|group| (group, time)));
        }
        let mut unread = queue.unread.lock();
        for (group, time) in late {
            if group.is_pushed() && shards.contains(group.shard()) {
                unread.add(group, half_open(time));
            }
        }
        Ok(())
    }

    /// Returns the groups that may have something to send in `windows`.
    pub(super) fn groups(
        &self,
        queue: &Queue,
        windows: &[(ShardSet, Window)],
    ) -> Result<BTreeMap<GroupKey, Window>, TsdbError> {
        let mut all = BTreeMap::new();
        let late = Vec::from_iter(queue.position.lock().late().map(|(group, _)| group));
        for (shards, window) in windows {
            let stored = closed(&(window.start..window.end))
                .map(|time| self.storage.db.groups(|shard| shards.contains(shard), time));
            let mut groups = stored.transpose()?.unwrap_or_default();
            groups.extend(
                queue
                    .unread
                    .lock()
                    .groups()
                    .filter(|group| shards.contains(group.shard())),
            );
            let is_own_target =
                |group: &&GroupKey| !group.is_pushed() && shards.contains(group.shard());
            groups.extend(late.iter().filter(is_own_target));
            all.extend(groups.into_iter().map(|group| (group, *window)));
        }
        Ok(all)
    }

    /// Learns all targets that may have relatives in the rounds of other ingesters: also those whose rows in `windows` are still to come, or come later.
    pub(super) fn learn_shards(
        &self,
        queue: &Queue,
        windows: &[(ShardSet, Window)],
        has_peers: bool,
    ) -> Result<(), TsdbError> {
        for (shards, window) in windows {
            let end = window.end + MAX_LEAD;
            let time = TimeRange::between(window.start - MARK_LIFETIME, end);
            let groups = self
                .storage
                .db
                .groups(|shard| shards.contains(shard), time)?
                .into_iter();
            let groups = groups.map(|group| (group, Window { end, ..*window }));
            self.learn_targets(queue, &groups.collect(), has_peers)?;
        }
        Ok(())
    }

    /// Learns the series of the unknown targets among `groups` from their last rows, so that each finds its relatives before it is sent.
    pub(super) fn learn_targets(
        &self,
        queue: &Queue,
        groups: &BTreeMap<GroupKey, Window>,
        has_peers: bool,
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
                queue.shared.lock().learn(&slice, has_peers);
            }
        }
        Ok(())
    }
}
