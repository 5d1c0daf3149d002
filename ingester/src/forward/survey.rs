//! A **survey** asks all ingesters what is unsent of a family.
use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use coverage::{ShardTimes, missing};
use model::{GroupKey, MAX_END_DELAY, Millis, TimeRange, Timestamp};
use proto::v1;
use tsdb::TsdbError;

use super::{
    Forwarding,
    peers::Peer,
    plan::{MAX_REPAIR, Window},
    question::HORIZON,
    queue::Queue,
    relatives::Relations,
    scraped::{ScrapedRows, is_end, time_of},
};

/// The most unsent rows that a survey names of one member.
pub(super) const MAX_ROWS: usize = 256;

/// The state of a family.
pub(super) struct Survey {
    pub(super) members: Vec<GroupKey>,
    /// The members that are running or have unsent rows, each with its holder. `None` is this ingester.
    pub(super) live: BTreeMap<GroupKey, (Option<Peer>, v1::MemberRows)>,
    /// Whether another ingester may be sending a member, or is about to hold one.
    pub(super) must_wait: bool,
}

impl Relations {
    /// Surveys the family of `group`, and adds the marks that other ingesters have of it.
    pub(super) async fn survey(&self, group: GroupKey) -> Result<Survey, TsdbError> {
        let (version, mut members, live) = {
            let families = &self.queue.shared.lock().families;
            let members = families.members(&[group]);
            (families.version(), members, families.live(group))
        };
        let answers = loop {
            let request = &v1::SurveyRequest {
                name: self.queue.name.clone(),
                members: members.iter().map(|group| group.0).collect(),
                live: live.iter().map(|group| group.0).collect(),
            };
            let ask = |peer: Peer| async move {
                let call = peer.call(request.clone(), async |mut client, request| {
                    client.survey_family(request).await
                });
                call.await
            };
            let (answers, n_known) = (self.ask_all(ask).await, members.len());
            let named = answers.iter().flat_map(|(_, answer)| &answer.members);
            members.extend(named.copied().map(GroupKey));
            if members.len() == n_known {
                break answers;
            }
        };
        let (members, now) = (Vec::from_iter(members), self.forwarding.node.now());
        let (mut held, mut must_wait) = (BTreeMap::new(), false);
        for (peer, answer) in answers {
            self.queue.marks.lock().add_messages(answer.marks, now);
            must_wait |= answer.is_claimed;
            for rows in answer.held {
                held.insert(GroupKey(rows.group), (Some(peer.clone()), rows));
            }
        }
        let (forwarding, queue) = (Arc::clone(&self.forwarding), Arc::clone(&self.queue));
        let windows = self.windows(&members);
        let own = move || forwarding.member_rows(&queue, &windows);
        for rows in self.forwarding.node.offload().run(own).await? {
            held.insert(GroupKey(rows.group), (None, rows));
        }
        must_wait |= self.awaits_others(held.len() < members.len());
        held.retain(|_, (_, rows)| !rows.is_finished);
        let (live, version) = (held.keys().copied().collect(), Some(version));
        (self.queue.shared.lock().families).set_live(group, live, version.filter(|_| !must_wait));
        Ok(Survey {
            members,
            live: held,
            must_wait,
        })
    }
}

impl Forwarding {
    /// Answers the survey of another ingester. Blocks.
    pub(super) fn answer_survey(
        &self,
        queue: &Queue,
        request: v1::SurveyRequest,
    ) -> Result<v1::SurveyResponse, TsdbError> {
        let [members, live] = [request.members, request.live]
            .map(|all| Vec::from_iter(all.into_iter().map(GroupKey)));
        let windows = (queue.relations().map(|own| own.windows(&members))).unwrap_or_default();
        let held = self.member_rows(queue, &windows)?;
        let (known, is_claimed) = {
            let families = &mut queue.shared.lock().families;
            if live.len() > 1 && held.iter().any(|rows| !rows.is_finished) {
                families.join(&live);
            }
            (families.members(&members), families.has_claimed(&members))
        };
        // Last, so that they include all that a round has sent before it has released its claims.
        let marks = queue.marks.lock().of_members(&members);
        let members = BTreeSet::from_iter(members);
        Ok(v1::SurveyResponse {
            members: known.difference(&members).map(|group| group.0).collect(),
            held,
            is_claimed,
            marks,
        })
    }

    /// Returns what is unsent of held members in their `windows`. Blocks.
    fn member_rows(
        &self,
        queue: &Queue,
        windows: &BTreeMap<GroupKey, Window>,
    ) -> Result<Vec<v1::MemberRows>, TsdbError> {
        let (sent, now) = (queue.position.lock().sent.clone(), self.node.now());
        let holes = LazyCell::new(|| self.holes(queue).difference(&sent));
        let rows = |(&group, &window): (&GroupKey, &Window)| {
            if group.is_pushed() {
                return self.pushed_member_rows(queue, group, window);
            }
            // Before the rows, so that none is stored in between.
            let target = (self.targets.get(group)).or_else(|| self.targets.moved(group));
            let next_slot = target.and_then(|state| state.slots().next);
            let unsent = ScrapedRows::new(self, queue, group, window)?.unsent(self, queue)?;
            let mut unsent = Vec::from_iter(unsent.iter().map(time_of));
            unsent.sort_unstable();
            let marked = queue.marks.lock().get(group).map(|mark| mark.until);
            let start = marked.map_or(window.start, |until| until.max(window.start));
            let hole = first_hole(&holes, group, start).filter(|at| now - *at < MAX_REPAIR);
            // A row may have been scraped a moment after the end of the window.
            let end = (unsent.last()).map_or(window.end, |at| window.end.max(*at + Millis::new(1)));
            let limits = [next_slot, hole, unsent.get(MAX_ROWS).copied()];
            let complete_until = limits.into_iter().flatten().fold(end, Timestamp::min);
            let is_finished = limits == [None; 3] && unsent.is_empty();
            let first_unsent = unsent.iter().take(MAX_ROWS);
            Ok(v1::MemberRows {
                group: group.0,
                is_finished: is_finished && self.has_ended(group, window)?,
                unsent_millis: first_unsent.map(|at| at.as_millis()).collect(),
                complete_until_millis: complete_until.as_millis(),
                n_series: queue.shared.lock().row_size(group) as u64,
            })
        };
        windows.iter().map(rows).collect()
    }

    /// Returns true if a target that is not running has no row after `window`, and none is expected.
    fn has_ended(&self, group: GroupKey, window: Window) -> Result<bool, TsdbError> {
        let now = self.node.now();
        let slots = TimeRange::between(window.start - MAX_END_DELAY, window.end + HORIZON);
        let last = self.storage.db.headers(group, slots)?.pop();
        let removed = self.removed_targets.first_missing_slot(group);
        Ok(slots.end() > now
            && last.is_none_or(|row| is_end(&row) && row.slot < window.end)
            && removed.is_none_or(|slot| now - slot > MAX_END_DELAY))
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
