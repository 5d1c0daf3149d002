//! Reads the groups of a round one after the other, in chunks that fit into memory.
use std::{collections::BTreeMap, sync::Arc};

use model::{GroupKey, GroupSlice, Millis, Timestamp};
use tsdb::TsdbError;

use super::{
    Forwarding,
    chunk::Part,
    plan::Window,
    pushed::{Overtaken, Piece, PushedRows, gap_end},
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
    /// Set if the groups are members of a family, and its leader borrows them.
    loan: Option<Terms>,
    pub(super) left: Left,
}

/// What the leader of a family borrows.
#[derive(Clone, Copy)]
pub(super) struct Terms {
    /// The time of the last row.
    pub(super) until: Timestamp,
    /// The key by which the marks will show that the leader has sent the pushed samples.
    pub(super) receipt: u64,
}

/// What a round has left for the next one.
#[derive(Default)]
pub(super) struct Left {
    /// The earliest time of it.
    pub(super) since: Option<Timestamp>,
    /// The [`time_of`] the earliest row that has to wait.
    pub(super) first_waiting: Option<Timestamp>,
    /// The members whose rows the leaders of their families send.
    in_families: Vec<(GroupKey, Window)>,
}

/// What the reader has found.
pub(super) enum Next {
    /// Parts whose series may be the same.
    Chunk(Vec<Part>),
    /// The reader goes on after [`Reader::set_answer`].
    Question(Question),
    End,
}

/// The group that is being read.
struct Current {
    window: Window,
    target: Option<Target>,
    pushed: PushedRows,
    /// The next piece of a pushed group, if it was read.
    piece: Option<Piece>,
    /// Whether any sample of the group is on the way to the receiver.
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
            loan: None,
            left: Left::default(),
        }
    }

    /// Returns a reader that lends the groups, which are members of a family.
    pub(super) fn for_loan(self, terms: Terms) -> Self {
        Self {
            loan: Some(terms),
            ..self
        }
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
            if group.is_pushed() {
                let first = queue.settled_unread(group).first(group, None);
                if first.is_some_and(|first| first < window.settled) {
                    // The position may advance to the end of the mark, since all pushes that arrived earlier were sent.
                    let marked = queue.marks.lock().get(group).map(|mark| mark.until);
                    let since = marked.map_or(window.start, |until| until.max(window.start));
                    self.left.leave(since, since);
                }
                continue;
            }
            for row in
                ScrapedRows::new(forwarding, queue, group, window)?.unsent(forwarding, queue)?
            {
                self.left.leave(row.slot, time_of(&row));
            }
        }
        Ok(self.left)
    }

    /// Returns true if this reader may read `group`. Otherwise, the group is left to the leader of its family.
    fn claim(&mut self, group: GroupKey, window: Window) -> bool {
        if self.loan.is_some() {
            return true;
        }
        // The key of a pushed group does not show whether the group is the overflow of a target, so both keys are claimed.
        let candidates = [GroupKey::for_target(group.0), group];
        let is_member = |one: &GroupKey| !self.queue.shared.lock().families.claim_alone(*one);
        let member = (candidates.into_iter().find(is_member))
            .filter(|one| !one.is_pushed() || gap_end(&self.queue, group, window).is_none());
        (self.left.in_families).extend(member.map(|member| (member, window)));
        member.is_none()
    }

    /// Like [`Self::claim`] for the group that is being read, whose new series may have given it a family.
    fn keep_claim(&mut self, group: GroupKey, window: Window, has_chunks: bool) -> bool {
        let is_own = self.claim(group, window);
        if !is_own && !has_chunks {
            self.queue.shared.lock().families.release(&[group]);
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
                Next::End => {
                    if let Some(receipt) = self.close(current) {
                        return Ok(Next::Chunk(vec![receipt]));
                    }
                }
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
            rows.until = self.loan.map_or(Timestamp::MAX, |loan| loan.until);
            Some(Target {
                rows,
                slice: None,
                answer: Answer::default(),
            })
        };
        let receipt = self.loan.map(|loan| loan.receipt);
        Ok(Current {
            window,
            target,
            pushed: PushedRows::new(forwarding, queue, group.overflow(), window, receipt)?,
            piece: None,
            has_chunks: false,
        })
    }

    /// Returns the last part of a loan of pushed samples.
    fn close(&mut self, current: Current) -> Option<Part> {
        let until = match current.target {
            Some(Target { rows, .. }) => {
                if let Some(waiting) = rows.waiting {
                    self.left.leave(waiting.slot, time_of(&waiting));
                }
                Timestamp::MIN
            }
            None => current.window.pushed_end,
        };
        (current.pushed).close(&self.queue, until, self.forwarding.node.now())
    }

    /// Reads the next chunk of `current`. [`Next::End`] means the end of that group.
    fn step(&mut self, current: &mut Current) -> Result<Next, TsdbError> {
        let (forwarding, queue) = (&*Arc::clone(&self.forwarding), &*Arc::clone(&self.queue));
        let (window, first_pushed) = (current.window, current.pushed.next_piece());
        let Some(target) = &mut current.target else {
            return self.step_pushed(current);
        };
        let Some(piece) = target.rows.next_piece() else {
            return Ok(Next::End);
        };
        let mut parts = Vec::new();
        let end = match first_pushed.filter(|old| old.end + MAX_ROW_AGE < piece.start) {
            Some(old) => old.end,
            None => {
                if let Some(question) = target.read(forwarding, queue, self.has_peers)? {
                    return Ok(Next::Question(question));
                }
                if !self.keep_claim(target.rows.group, window, current.has_chunks) {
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
        };
        let is_merged = parts.first().and_then(newest_explicit).is_some();
        let has_overflow = is_merged || current.pushed.next_piece().is_some();
        let overflow = has_overflow.then(|| current.pushed.read(forwarding, end));
        self.chunk(current, parts, overflow.transpose()?, is_merged)
    }

    /// Like [`Self::step`] for a group without a target.
    fn step_pushed(&mut self, current: &mut Current) -> Result<Next, TsdbError> {
        let (group, window) = (current.pushed.group, current.window);
        if current.piece.is_none() {
            let next = current.pushed.next_piece();
            let Some(next) = next.filter(|next| next.start < window.pushed_end) else {
                return Ok(Next::End);
            };
            let end = next.end.min(window.pushed_end);
            let piece = current
                .piece
                .insert(current.pushed.read(&self.forwarding, end)?);
            let mut shared = self.queue.shared.lock();
            if let Some(slice) = &piece.slice {
                shared.learn_pushed(slice, self.forwarding.node.now());
            }
            if self.has_peers && shared.news.has(group) {
                return Ok(Next::Question(Question::of_news(group)));
            }
        }
        if !self.keep_claim(group, window, current.has_chunks) {
            return Ok(Next::End);
        }
        let piece = current.piece.take();
        self.chunk(current, Vec::new(), piece, false)
    }

    /// Returns the chunk of `parts` and of the unsent samples in `piece`.
    fn chunk(
        &mut self,
        current: &mut Current,
        mut parts: Vec<Part>,
        piece: Option<Piece>,
        is_merged: bool,
    ) -> Result<Next, TsdbError> {
        if let Some(piece) = piece {
            let (forwarding, queue) = (&*self.forwarding, &*self.queue);
            match (current.pushed).take(forwarding, queue, piece, self.oldest_marked, is_merged)? {
                Ok(part) => parts.extend(part),
                Err(Overtaken) => {
                    self.left.leave(current.window.start, Timestamp::MIN);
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
        let has_news = {
            let mut shared = queue.shared.lock();
            shared.learn_target(slice);
            has_peers && shared.news.has(slice.group)
        };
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
