//! Reads the groups of a round one after the other, in chunks that fit into memory.
use std::{collections::BTreeMap, sync::Arc};

use model::{GroupKey, GroupSlice, Millis, Timestamp};
use tsdb::TsdbError;

use super::{
    Forwarding,
    chunk::Part,
    plan::Window,
    pushed::{Overtaken, PushedRows},
    question::{Answer, Question},
    queue::Queue,
    scraped::{ScrapedRows, time_of},
};

/// Overflow that is this much older than the slots of its target has no row whose samples it could overtake.
const MAX_ROW_AGE: Millis = Millis::from_seconds(3600);

pub(super) struct Reader {
    forwarding: Arc<Forwarding>,
    queue: Arc<Queue>,
    /// The groups that are left. The overflow of a target goes with it.
    groups: BTreeMap<GroupKey, Window>,
    current: Option<Current>,
    /// Pushed samples before this time have no marks.
    oldest_marked: Timestamp,
    /// Whether other ingesters must learn of new series.
    has_peers: bool,
    /// If the groups are members of a family, the time of the last row that its leader borrows.
    loan_end: Option<Timestamp>,
    pub(super) left: Left,
}

/// What a round has left for the next one.
#[derive(Default)]
pub(super) struct Left {
    /// The earliest time of it.
    pub(super) since: Option<Timestamp>,
    /// The [`time_of`] the earliest row that has to wait.
    pub(super) first_waiting: Option<Timestamp>,
    /// The targets whose rows the leaders of their families send.
    in_families: Vec<(GroupKey, Window)>,
}

/// What the reader has found.
pub(super) enum Next {
    /// Parts whose series may be the same.
    Chunk(Vec<Part>),
    /// It goes on after [`Reader::set_answer`].
    Question(Question),
    End,
}

/// The group that is being read.
struct Current {
    window: Window,
    target: Option<Target>,
    pushed: PushedRows,
    /// Whether any of it is on the way to the receiver.
    has_chunks: bool,
}

struct Target {
    rows: ScrapedRows,
    /// The next piece, if it was read.
    slice: Option<GroupSlice>,
    /// What other ingesters have said of that piece.
    answer: Answer,
}

impl Reader {
    pub(super) fn new(
        forwarding: Arc<Forwarding>,
        queue: Arc<Queue>,
        mut groups: BTreeMap<GroupKey, Window>,
        oldest_marked: Timestamp,
        has_peers: bool,
    ) -> Self {
        let targets: Vec<_> = groups
            .keys()
            .copied()
            .filter(|group| !group.is_pushed())
            .collect();
        for target in targets {
            groups.remove(&target.overflow());
        }
        Self {
            forwarding,
            queue,
            groups,
            current: None,
            oldest_marked,
            has_peers,
            loan_end: None,
            left: Left::default(),
        }
    }

    /// Makes it read members of a family, up to the time `until`.
    pub(super) fn for_loan(self, until: Timestamp) -> Self {
        Self {
            loan_end: Some(until),
            ..self
        }
    }

    pub(super) fn now(&self) -> Timestamp {
        self.forwarding.node.now()
    }

    pub(super) fn set_answer(&mut self, answer: Answer) {
        if let Some(target) = self.current.as_mut().and_then(|one| one.target.as_mut()) {
            target.answer = answer;
        }
    }

    /// Returns what is left when the receiver has answered. That includes the rows of families that no leader is known to have sent. Blocks.
    pub(super) fn finish(mut self) -> Result<Left, TsdbError> {
        let (forwarding, queue) = (&*self.forwarding, &*self.queue);
        for (group, window) in std::mem::take(&mut self.left.in_families) {
            for row in
                ScrapedRows::new(forwarding, queue, group, window)?.unsent(forwarding, queue)?
            {
                self.left.leave(row.slot, time_of(&row));
            }
        }
        Ok(self.left)
    }

    /// Returns true if this reader may read `group`, or the overflow of a target. Otherwise, that is left to the leader of its family.
    fn claim(&mut self, group: GroupKey, window: Window) -> bool {
        let target = GroupKey::for_target(group.0);
        let is_own =
            self.loan_end.is_some() || self.queue.shared.lock().families.claim_alone(target);
        if !is_own {
            self.left.in_families.push((target, window));
        }
        is_own
    }

    /// Blocks. After an error, the unread timestamps of the queue are incomplete.
    pub(super) fn next(&mut self) -> Result<Next, TsdbError> {
        loop {
            let mut current = match self.current.take() {
                Some(current) => current,
                None => match self.groups.pop_first() {
                    Some((group, window)) if !self.claim(group, window) => continue,
                    Some((group, window)) => self.open(group, window)?,
                    None => return Ok(Next::End),
                },
            };
            match self.step(&mut current)? {
                Next::End => self.close(current),
                next => {
                    self.current = Some(current);
                    return Ok(next);
                }
            }
        }
    }

    fn open(&self, group: GroupKey, window: Window) -> Result<Current, TsdbError> {
        let (forwarding, queue) = (&*self.forwarding, &*self.queue);
        let target = if group.is_pushed() {
            None
        } else {
            let mut rows = ScrapedRows::new(forwarding, queue, group, window)?;
            rows.until = self.loan_end.unwrap_or(Timestamp::MAX);
            Some(Target {
                rows,
                slice: None,
                answer: Answer::default(),
            })
        };
        Ok(Current {
            window,
            target,
            pushed: PushedRows::new(forwarding, queue, group.overflow(), window)?,
            has_chunks: false,
        })
    }

    fn close(&mut self, current: Current) {
        current.pushed.close(&self.queue);
        if let Some(Target { rows, .. }) = current.target
            && let Some(waiting) = rows.waiting
        {
            self.left.leave(waiting.slot, time_of(&waiting));
        }
    }

    /// Reads the next chunk of `current`. [`Next::End`] means the end of that group.
    fn step(&mut self, current: &mut Current) -> Result<Next, TsdbError> {
        let (forwarding, queue) = (&*Arc::clone(&self.forwarding), &*Arc::clone(&self.queue));
        let (window, first_pushed) = (current.window, current.pushed.next_piece());
        let mut parts = Vec::new();
        let end = if let Some(target) = &mut current.target {
            let Some(piece) = target.rows.next_piece() else {
                return Ok(Next::End);
            };
            match first_pushed.filter(|old| old.end + MAX_ROW_AGE < piece.start) {
                Some(old) => old.end,
                None => {
                    if let Some(question) = target.read(forwarding, queue, self.has_peers)? {
                        return Ok(Next::Question(question));
                    }
                    // Its new series may have given it a family.
                    if !self.claim(target.rows.group, window) {
                        if !current.has_chunks {
                            queue.shared.lock().families.release(&[target.rows.group]);
                        }
                        return Ok(Next::End);
                    }
                    let (slice, answer) = (target.slice.take(), std::mem::take(&mut target.answer));
                    parts.extend(target.rows.take(forwarding, queue, slice, &answer)?);
                    let waiting = target.rows.waiting;
                    // The overflow of a row is older than its samples, and newer than those of the row before.
                    let newest = parts.first().and_then(newest_explicit);
                    newest.map_or(waiting.map_or(piece.end, |_| Timestamp::MIN), |at| {
                        at + Millis::new(1)
                    })
                }
            }
        } else {
            let end = window.pushed_end;
            match first_pushed.filter(|piece| piece.start < end) {
                Some(piece) => piece.end.min(end),
                None => return Ok(Next::End),
            }
        };
        let is_merged = parts.first().and_then(newest_explicit).is_some();
        if is_merged || current.pushed.next_piece().is_some() {
            match current
                .pushed
                .take(forwarding, queue, end, self.oldest_marked, is_merged)?
            {
                Ok(part) => parts.extend(part),
                Err(Overtaken) => {
                    self.left.leave(window.start, Timestamp::MIN);
                    return Ok(Next::End);
                }
            }
        }
        current.has_chunks |= !parts.is_empty();
        Ok(Next::Chunk(parts))
    }
}

impl Target {
    /// Reads the next piece unless it has. Returns what has to be known before its rows leave.
    fn read(
        &mut self,
        forwarding: &Forwarding,
        queue: &Queue,
        has_peers: bool,
    ) -> Result<Option<Question>, TsdbError> {
        if self.slice.is_some() {
            return Ok(None);
        }
        self.slice = self.rows.read(forwarding, queue)?;
        let Some(slice) = &self.slice else {
            return Ok(None);
        };
        let has_news = queue.shared.lock().learn(slice, has_peers) && has_peers;
        let question = self.rows.question(forwarding, slice, has_peers);
        Ok(Some(question).filter(|question| has_news || !question.is_empty()))
    }
}

impl Left {
    fn leave(&mut self, slot: Timestamp, time: Timestamp) {
        for (first, at) in [(&mut self.since, slot), (&mut self.first_waiting, time)] {
            *first = Some(first.map_or(at, |first| first.min(at)));
        }
    }
}

/// Returns the newest time of the series in `part` that have explicit timestamps.
fn newest_explicit(part: &Part) -> Option<Timestamp> {
    let series = &part.slice.series;
    if series.iter().all(|one| one.times.is_empty()) {
        return None;
    }
    let explicit = part
        .points
        .iter()
        .filter(|point| !series[point.series as usize].times.is_empty());
    explicit.map(|point| point.sample.at).max()
}
