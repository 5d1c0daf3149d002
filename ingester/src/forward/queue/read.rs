//! Reads one step of some groups as a **source**, for the own sender or that of another ingester. All methods block.
use std::{ops::Range, time::Duration};

use model::{
    GroupKey, GroupSlice, MAX_END_DELAY, Millis, Outcome, RowHeader, TimeRange, Timestamp,
};
use proto::v1::{UnsentMember, UnsentRequest};
use tsdb::{MAX_AHEAD, TsdbError};

use super::Queue;
use crate::forward::decide::{LOOKBACK, Step, Stored, Unread, closed, half_open};

/// A shorter time of a group is read at once, without looking at its size.
const MIN_PIECE: Millis = Millis::from_seconds(60);
/// Overflow that is this much older than a slot cannot overtake a sample in the row of that slot.
const MAX_ROW_AGE: Millis = Millis::from_seconds(3600);

/// A target with its overflow, or a pushed group.
struct Member {
    target: GroupKey,
    /// `None` without a target.
    next_slot: Option<Timestamp>,
    rows: Vec<RowHeader>,
    next_pushed: Timestamp,
}

impl Queue {
    pub(crate) fn read(&self, request: &UnsentRequest) -> Result<Step, TsdbError> {
        let mut end = Timestamp::from_millis(request.until_millis);
        let mut members = Vec::new();
        for wanted in &request.members {
            let target = GroupKey::for_target(wanted.group);
            let next_slot = wanted.next_slot_millis.map(Timestamp::from_millis);
            let member = members.push_mut(Member {
                target,
                next_slot,
                rows: self.rows(target, next_slot.unwrap_or(end)..end)?,
                next_pushed: Timestamp::from_millis(wanted.next_pushed_millis),
            });
            let unread = self.unread(wanted, request.token);
            end = self.step_end(member, &unread, end, Millis::new(request.span_millis))?;
        }
        let mut groups = Vec::new();
        let mut taken = Vec::new();
        for member in members.iter().filter(|_| !request.is_probe) {
            let pushed_end = self.read_rows(member, end, &mut groups)?;
            let group = member.target.overflow();
            let time = (self.state().unread.get_mut(&group)).and_then(|all| all.take(pushed_end));
            let Some(time) = time.and_then(closed) else {
                continue;
            };
            taken.push((group, time));
            groups.push(self.stored(group, time)?);
            // Samples have arrived behind this read or an earlier one. The marks of later samples would hide them.
            let is_hiding =
                |unread: &Unread| unread.ranges.iter().any(|new| new.start < time.start());
            let mut state = self.state();
            if time.start() < member.next_pushed || state.unread.get(&group).is_none_or(is_hiding) {
                for (group, time) in taken {
                    state.unread.entry(group).or_default().add(half_open(time));
                }
                groups.clear();
                end = Timestamp::MIN;
                break;
            }
        }
        Ok(Step { end, groups })
    }

    fn rows(&self, target: GroupKey, slots: Range<Timestamp>) -> Result<Vec<RowHeader>, TsdbError> {
        let Some(slots) = closed(slots) else {
            return Ok(Vec::new());
        };
        // The end of a target is stored under its time, which is before its slot.
        let times = TimeRange::between(slots.start() - MAX_END_DELAY, slots.end());
        let mut rows = self.host.storage.db.headers(target, times)?;
        rows.retain(|row| slots.contains(row.slot));
        Ok(rows)
    }

    /// Returns the unread timestamps of `member`. For a new `token` or after a repair, these are all that may be unsent.
    fn unread(&self, member: &UnsentMember, token: u64) -> Vec<Range<Timestamp>> {
        let group = GroupKey(member.group);
        if !member.has_pushed && !self.state().unread.contains_key(&group) {
            return Vec::new();
        }
        let now = self.host.node.now();
        let version = self.host.storage.coverage().current(now).0;
        let state = &mut *self.state();
        let unread = state.unread.entry(group).or_default();
        unread.position = Timestamp::from_millis(member.position_millis);
        if unread.valid_for.replace((token, version)) != Some((token, version)) {
            unread.ranges.clear();
            let start = (unread.position - LOOKBACK).max(state.position.since);
            unread.add(start..now + MAX_AHEAD);
            let recorded = state.recorded.get(&group).copied();
            for time in state.position.noted(group).chain(recorded) {
                unread.add(half_open(time));
            }
        }
        unread.ranges.clone()
    }

    /// Returns how far `member` can be read at once, up to `end`: to a row that has to wait, for about `span`, and as far as it fits into memory.
    fn step_end(
        &self,
        member: &Member,
        unread: &[Range<Timestamp>],
        mut end: Timestamp,
        span: Millis,
    ) -> Result<Timestamp, TsdbError> {
        let overflow = member.target.overflow();
        if let Some(first) = member.rows.first() {
            let least = first.slot.max(first.at) + Millis::new(1);
            end = end.min(least + span);
            for group in [member.target, overflow] {
                end = end.min(self.piece_end(group, first.slot..end)?.max(least));
            }
            let waiting = member
                .rows
                .iter()
                .find(|row| self.waits(member.target, row));
            end = waiting.map_or(end, |row| row.slot.min(end));
        }
        if let Some(first) = unread.first() {
            let piece_end = self.piece_end(overflow, first.start..first.end.min(end))?;
            // Overflow that belongs to an unsent row is read with that row.
            let slots = member.next_slot.unwrap_or(Timestamp::MAX)..piece_end + MAX_ROW_AGE;
            let has_more = piece_end < end && (piece_end < first.end || unread.len() > 1);
            if has_more && self.rows(member.target, slots)?.is_empty() {
                end = piece_end;
            }
        }
        Ok(end)
    }

    fn piece_end(&self, group: GroupKey, time: Range<Timestamp>) -> Result<Timestamp, TsdbError> {
        if let Some(all) = closed(time.clone()).filter(|_| time.end - time.start > MIN_PIECE)
            && let [first, _, ..] = self.host.storage.db.pieces(group, all)?[..]
        {
            return Ok(half_open(first).end);
        }
        Ok(time.end)
    }

    /// Returns true if the overflow of `row` is still being written, or if another replica may yet reach the target and ship a better row.
    fn waits(&self, target: GroupKey, row: &RowHeader) -> bool {
        let node = &self.host.node;
        let may_improve = row.stamp.outcome == Outcome::Failed
            && row.stamp.node == node.id()
            && self.host.targets.get(target).is_some_and(|state| {
                node.now() < row.slot + state.target.settings.timeout
                    && state.peers(&node.replicas(), node.id()).next().is_some()
            });
        let writes = self.host.overflow.find(|open| *open == (target, row.slot));
        may_improve || !writes.is_empty()
    }

    /// Adds the rows of `member` before `end` to `groups`. Returns the end of the pushed samples that go with these rows.
    ///
    /// The overflow of a row is older than the explicit timestamps of that row, and newer than those of the row before.
    fn read_rows(
        &self,
        member: &Member,
        end: Timestamp,
        groups: &mut Vec<Stored>,
    ) -> Result<Timestamp, TsdbError> {
        let Some(next) = member.next_slot else {
            return Ok(end);
        };
        let Some(last) = member.rows.iter().rfind(|row| row.slot < end) else {
            let has_overflow = self.state().unread.contains_key(&member.target.overflow());
            let later = next..end + MAX_ROW_AGE;
            let is_free = has_overflow && self.rows(member.target, later)?.is_empty();
            return Ok(if is_free { end } else { Timestamp::MIN });
        };
        let stored =
            groups.push_mut(self.stored(member.target, TimeRange::between(next, last.slot))?);
        let newest = stored.slice.series.iter().flat_map(|one| &one.times).max();
        Ok(newest.map_or(end, |at| *at + Millis::new(1)))
    }

    fn stored(&self, group: GroupKey, slots: TimeRange) -> Result<Stored, TsdbError> {
        let slice = self.host.storage.db.tail(group, slots)?;
        // The slice may have samples of a push that has not told the queue yet.
        let open = self
            .host
            .pushes
            .find(|all| all.binary_search(&group).is_ok());
        while open.iter().any(|push| push.strong_count() > 0) {
            std::thread::sleep(Duration::from_micros(200));
        }
        let key = GroupKey::for_target(group.0);
        let target = (self.host.targets.get(key)).or_else(|| self.host.targets.moved(key));
        Ok(Stored {
            slice: slice.unwrap_or(GroupSlice {
                group,
                rows: Vec::new(),
                series: Vec::new(),
            }),
            end: half_open(slots).end,
            records: self.journal().read(group, slots)?,
            metadata: target.map(|state| state.metadata()).unwrap_or_default(),
        })
    }
}
