//! What a queue knows, and how pushes, other ingesters and time change it.
use std::collections::BTreeMap;

use coverage::{ShardSet, ShardTimes};
use model::{GroupKey, Millis, TimeRange, Timestamp};

use super::{Holding, MAX_STEP, Marks, OriginIndex, Position, Record, Unread, half_open};

/// Samples that are older when they arrive get a note in the position. The rest of the lookback is for slow replicas.
const MAX_UNNOTED_AGE: Millis = Millis::from_seconds(35);
/// Exemplars take far more space than samples, so a longer backlog gets no more of them.
const MAX_EXEMPLAR_BACKLOG: Millis = Millis::from_seconds(2 * 3600);

#[derive(Default)]
pub(crate) struct State {
    pub(crate) position: Position,
    pub(crate) marks: Marks,
    pub(crate) holding: Holding,
    pub(crate) origins: OriginIndex,
    pub(super) unread: BTreeMap<GroupKey, Unread>,
    /// The times in which each group may have records in the journal.
    pub(crate) recorded: BTreeMap<GroupKey, TimeRange>,
    /// The group whose records are being deleted, and the earliest record that it has got meanwhile.
    added_since_trim: Option<(GroupKey, Timestamp)>,
    /// The earliest time that reachable ingesters have left to send.
    pub(crate) sent_until: Timestamp,
    /// When and why a request has last failed.
    pub(crate) last_error: Option<(Timestamp, String)>,
    pub(crate) sends_exemplars: bool,
    /// The exemplars that were left out of the journal, until the metrics count them.
    pub(crate) n_dropped_exemplars: u64,
    pub(crate) is_deleted: bool,
}

impl State {
    /// Adds the position of another ingester.
    pub(crate) fn merge(&mut self, theirs: &Position, now: Timestamp) {
        if !self.position.sent.is_empty() && self.position.has_begun_beside(theirs, now) {
            self.position.sent = ShardTimes::new();
            self.marks = Marks::default();
            self.holding.held = ShardSet::EMPTY;
        }
        self.position.merge(theirs, now);
    }

    /// Learns that samples of `time` were stored `now`. Returns true if the position must be saved before the push is confirmed.
    pub(crate) fn add_pushed(&mut self, group: GroupKey, time: TimeRange, now: Timestamp) -> bool {
        self.unread.entry(group).or_default().add(half_open(time));
        let is_late = time.start() < self.position.since.max(now - MAX_UNNOTED_AGE);
        is_late && self.position.add_late(group, time, now)
    }

    /// Returns true if a new `record` belongs into the journal. Counts the exemplars that a long backlog drops.
    pub(crate) fn admit(&mut self, record: &Record, now: Timestamp) -> bool {
        let series = record.content.exemplars.iter();
        let n_exemplars: u64 = series.map(|one| one.exemplars.len() as u64).sum();
        let is_far_behind = self.sent_until < now - MAX_EXEMPLAR_BACKLOG;
        if self.sends_exemplars && is_far_behind {
            self.n_dropped_exemplars += n_exemplars;
        }
        n_exemplars == 0 || self.sends_exemplars && !is_far_behind
    }

    /// Learns that the journal has records of `group` in `time`.
    pub(crate) fn add_recorded(&mut self, group: GroupKey, time: TimeRange) {
        let known = self.recorded.entry(group).or_insert(time);
        *known = known.union(time);
        if let Some((_, first)) = self.added_since_trim.as_mut().filter(|one| one.0 == group) {
            *first = time.start().min(*first);
        }
        if group.is_pushed() {
            self.unread.entry(group).or_default().add(half_open(time));
        }
    }

    pub(crate) const fn begin_trim(&mut self, group: GroupKey) {
        self.added_since_trim = Some((group, Timestamp::MAX));
    }

    /// Learns that the records before `first_kept` are deleted, except those that came after [`Self::begin_trim`].
    pub(crate) fn end_trim(&mut self, group: GroupKey, first_kept: Timestamp) {
        if let Some((_, first_added)) = self.added_since_trim.take().filter(|one| one.0 == group)
            && let Some(time) = self.recorded.remove(&group)
            && let Ok(rest) = TimeRange::new(first_kept.min(first_added), time.end())
        {
            self.recorded.insert(group, rest);
        }
    }

    /// Forgets what is no longer needed, since everything before `sent_until` was sent or skipped.
    pub(crate) fn expire(&mut self, sent_until: Timestamp, is_journal_trimmed: bool) {
        // Without its mark, a record that is still there would be sent again.
        if is_journal_trimmed {
            self.marks.expire(sent_until);
        }
        let oldest = std::mem::replace(&mut self.sent_until, sent_until) - MAX_STEP;
        self.unread.retain(|_, unread| unread.position >= oldest);
    }

    /// Returns the pushed groups that may have unsent samples from before the lookback.
    pub(crate) fn late_groups(&self) -> impl Iterator<Item = GroupKey> {
        let all = self.position.late.keys().chain(self.recorded.keys());
        all.copied().filter(|group| group.is_pushed())
    }
}
