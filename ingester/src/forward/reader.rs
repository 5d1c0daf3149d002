//! Reads the groups of a round one after the other, in chunks that fit into memory.
use std::{collections::BTreeMap, sync::Arc};

use model::{GroupKey, GroupSlice, Millis, Timestamp};
use tsdb::TsdbError;

use super::{
    Forwarding,
    chunk::Part,
    plan::Window,
    pushed::{Overtaken, PushedRows},
    queue::Queue,
    relatives::{Question, Relatives},
    scraped::ScrapedRows,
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
    pub(super) left: Left,
}

/// What a round has left for the next one.
#[derive(Default)]
pub(super) struct Left {
    /// The earliest time of it.
    pub(super) since: Option<Timestamp>,
    /// The targets that wait for their relatives, each with the time of its next row.
    pub(super) behind_relatives: Vec<(GroupKey, Timestamp)>,
}

/// What the reader has found.
pub(super) enum Next {
    /// Parts whose series may be the same.
    Chunk(Vec<Part>),
    /// It goes on after [`Reader::set_relatives`] with the answer.
    Question(Question),
    End,
}

/// The group that is being read.
struct Current {
    window: Window,
    target: Option<Target>,
    pushed: PushedRows,
}

struct Target {
    rows: ScrapedRows,
    /// The next piece, if it was read.
    slice: Option<GroupSlice>,
    /// `None` while they have to be asked for.
    relatives: Option<Relatives>,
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
            left: Left::default(),
        }
    }

    pub(super) fn set_relatives(&mut self, relatives: Relatives) {
        if let Some(target) = self.current.as_mut().and_then(|one| one.target.as_mut()) {
            target.relatives = Some(relatives);
        }
    }

    /// Blocks. After an error, the unread timestamps of the queue are incomplete.
    pub(super) fn next(&mut self) -> Result<Next, TsdbError> {
        loop {
            let mut current = match self.current.take() {
                Some(current) => current,
                None => match self.groups.pop_first() {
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
            let is_alone = !queue.shared.lock().has_relatives(group);
            Some(Target {
                rows: ScrapedRows::new(forwarding, queue, group, window)?,
                slice: None,
                relatives: is_alone.then(Relatives::default),
            })
        };
        Ok(Current {
            window,
            target,
            pushed: PushedRows::new(forwarding, queue, group.overflow(), window)?,
        })
    }

    fn close(&mut self, current: Current) {
        current.pushed.close(&self.queue);
        if let Some(Target { rows, .. }) = current.target
            && let Some(waiting) = rows.waiting
        {
            self.left.leave(waiting.row.slot);
            if waiting.is_behind_relative {
                let at = Relatives::time_of(&waiting.row);
                self.left.behind_relatives.push((rows.group, at));
            }
        }
    }

    /// Reads the next chunk of `current`. [`Next::End`] means the end of that group.
    fn step(&mut self, current: &mut Current) -> Result<Next, TsdbError> {
        let (forwarding, queue) = (&*self.forwarding, &*self.queue);
        let (window, first_pushed) = (current.window, current.pushed.next_piece());
        let mut parts = Vec::new();
        let end = if let Some(target) = &mut current.target {
            let Some(piece) = target.rows.next_piece() else {
                return Ok(Next::End);
            };
            match first_pushed.filter(|old| old.end + MAX_ROW_AGE < piece.start) {
                Some(old) => old.end,
                None if !target.is_ready(forwarding, queue, self.has_peers)? => {
                    return Ok(Next::Question(Question {
                        group: target.rows.group,
                        before_first_row: (target.slice.as_ref())
                            .and_then(|slice| target.rows.before_first_row(slice)),
                    }));
                }
                None => {
                    let relatives = target.relatives.get_or_insert_default();
                    parts.extend(target.rows.take(
                        forwarding,
                        queue,
                        target.slice.take(),
                        relatives,
                    )?);
                    let waiting = target.rows.waiting.map(|waiting| waiting.row.slot);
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
                    self.left.leave(window.start);
                    return Ok(Next::End);
                }
            }
        }
        Ok(Next::Chunk(parts))
    }
}

impl Target {
    /// Reads the next piece. Returns false if a [`Question`] has to be answered first.
    fn is_ready(
        &mut self,
        forwarding: &Forwarding,
        queue: &Queue,
        has_peers: bool,
    ) -> Result<bool, TsdbError> {
        if self.slice.is_some() {
            return Ok(self.relatives.is_some());
        }
        self.slice = self.rows.read(forwarding)?;
        let Some(slice) = &self.slice else {
            return Ok(true);
        };
        let mut shared = queue.shared.lock();
        let has_news =
            shared.learn(slice, has_peers) && (has_peers || shared.has_relatives(slice.group));
        if has_news || self.rows.before_first_row(slice).is_some() {
            self.relatives = None;
        }
        Ok(self.relatives.is_some())
    }
}

impl Left {
    fn leave(&mut self, at: Timestamp) {
        self.since = Some(self.since.map_or(at, |since| since.min(at)));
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
