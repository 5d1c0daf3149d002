//! Lists the groups that a round has to read.
use std::collections::BTreeMap;

use coverage::ShardSet;
use model::{GroupKey, TimeRange};
use tsdb::{MAX_AHEAD, TsdbError};

use super::{
    Forwarding, arrivals::LOOKBACK, chunk::closed, journal::half_open, plan::Window, queue::Queue,
};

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
}
