//! Tells how far targets are sent, for their relatives to wait for.
use std::cell::LazyCell;

use coverage::{ShardTimes, missing};
use model::{GroupKey, MAX_END_DELAY, Millis, Outcome, RowHeader, TimeRange, Timestamp};
use proto::v1;
use tsdb::TsdbError;

use super::{Forwarding, plan::MAX_REPAIR, queue::Queue, relatives::Relatives};

/// How far ahead the next row of a target is looked for.
const HORIZON: Millis = Millis::from_seconds(3600);

impl Forwarding {
    /// Returns how far `queue` has sent those of the targets `groups` that this ingester holds. Blocks.
    pub(super) fn progress(
        &self,
        queue: &Queue,
        groups: impl Iterator<Item = GroupKey>,
    ) -> Result<Vec<v1::TargetProgress>, TsdbError> {
        let (held, now) = (queue.held.lock().clone(), self.node.now());
        let sent = queue.position.lock().sent.clone();
        let holes = LazyCell::new(|| self.holes(queue).difference(&sent));
        let progress = |group: GroupKey| {
            // Before the rows, so that none is stored in between.
            let target = self
                .targets
                .get(group)
                .or_else(|| self.targets.moved(group));
            let next_slot = target.and_then(|state| state.slots().next);
            let marked = queue.marks.lock().get(group).map(|mark| mark.until);
            let start = marked
                .unwrap_or(Timestamp::MIN)
                .max(*queue.sent_until.lock());
            let slots = TimeRange::between(start - MAX_END_DELAY, start + HORIZON);
            let rows = self.storage.db.headers(group, slots)?;
            let is_unsent =
                |row: &&RowHeader| row.slot >= start && !sent.at(row.slot).contains(group.shard());
            let unsent = rows.iter().find(is_unsent).map(Relatives::time_of);
            let beyond = Some(slots.end()).filter(|end| *end < now);
            let hole = first_hole(&holes, group, start).filter(|at| now - *at < MAX_REPAIR);
            let sent_until = unsent
                .or(beyond)
                .or(next_slot)
                .into_iter()
                .chain(hole)
                .min();
            let is_end = |row: &RowHeader| row.stamp.outcome == Outcome::End;
            let scraped = rows.iter().rfind(|row| !is_end(row)).map(|row| row.at);
            Ok(v1::TargetProgress {
                group: group.0,
                sent_until_millis: sent_until.unwrap_or(Timestamp::MAX).as_millis(),
                scraped_millis: scraped.unwrap_or(Timestamp::MIN).as_millis(),
                is_finished: sent_until.is_none() && rows.last().is_none_or(is_end),
            })
        };
        groups
            .filter(|group| held.contains(group.shard()))
            .map(progress)
            .collect()
    }

    /// Returns the unsent time for which other ingesters may have rows that this one lacks.
    fn holes(&self, queue: &Queue) -> ShardTimes {
        let (report, cluster) = (self.report(queue), self.node.cluster.borrow().clone());
        let unsent = report.position.first_unsent()..self.node.now();
        let own = report.unconfirmed.unwrap_or(report.coverage);
        let lacking = missing(unsent, &[(report.node, &own)], &cluster.lifetimes);
        lacking.silent.union(&own.late_targets)
    }
}

/// Returns the first time from `start` on at which `holes` has the shard of `group`.
fn first_hole(holes: &ShardTimes, group: GroupKey, start: Timestamp) -> Option<Timestamp> {
    let mut pieces = holes.pieces();
    let found = pieces.find(|(time, shards)| time.end > start && shards.contains(group.shard()));
    found.map(|(time, _)| time.start.max(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_hole_of_the_own_shard_that_is_not_sent_yet_counts() {
        let (at, group) = (Timestamp::from_millis, GroupKey(7 << 48));
        let mut holes = ShardTimes::of(model::Shard(8).into(), at(0)..at(100));
        holes.insert(&group.shard().into(), at(10)..at(20));
        holes.insert(&group.shard().into(), at(40)..at(50));
        let found = [0, 15, 20, 50].map(|start| first_hole(&holes, group, at(start)));
        assert_eq!(found, [Some(at(10)), Some(at(15)), Some(at(40)), None]);
    }
}
