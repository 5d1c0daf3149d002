//! Goes through the unsent time of a group or a bundle, in steps that fit into memory: reads out, answers in, excerpts out.
use std::collections::{BTreeMap, BTreeSet};

use foldhash::HashMap;
use model::{GroupKey, Millis, NodeId, Shard, Timestamp};
use proto::v1;

use super::{Excerpt, MAX_STEP, Mark, Plan, State, Stored, pushed, scraped};

/// The groups that a round has yet to read, each with the sources that have listed it.
pub(crate) type Listed = BTreeMap<GroupKey, BTreeSet<NodeId>>;

/// The answer of a source.
pub(crate) struct Step {
    /// The source could read up to before this time.
    pub(crate) end: Timestamp,
    pub(crate) groups: Vec<Stored>,
}

/// How far a round has read one group.
#[derive(Default)]
pub(super) struct Progress {
    pub(super) sources: BTreeSet<NodeId>,
    pub(super) position: Timestamp,
    /// The first slot or timestamp that is left.
    pub(super) next: Timestamp,
    pub(super) sent: Mark,
    /// Pushed samples before this time have no marks, and leave only by the journal.
    pub(super) oldest_marked: Timestamp,
}

/// Reads the members of a bundle together, or a lone one.
#[derive(Default)]
pub(crate) struct Cursor {
    groups: BTreeMap<GroupKey, Progress>,
    n_members: usize,
    until: Timestamp,
    /// The end of the last step.
    reached: Timestamp,
    /// The slot of the first row that the last step has left because its scrape began late.
    first_left: Option<Timestamp>,
    /// The end of the next step, once all sources have named theirs.
    agreed: Option<Timestamp>,
    /// In a bundle: the newest time that was sent of each series.
    newest: Option<HashMap<u64, Timestamp>>,
    /// Whether later samples have gone ahead, so that the marks say nothing about this time.
    is_gap: bool,
    is_stuck: bool,
    /// Whether sources count pushed samples as read that are in no excerpt. The sender then needs a new token.
    pub(crate) has_dropped_answers: bool,
    /// The samples that were left out because another group has one of the same series and time.
    pub(crate) n_duplicates: u64,
}

impl Cursor {
    /// Takes the next bundle from `plan`, or else the next group from `listed`.
    pub(crate) fn next(plan: &mut Plan, listed: &mut Listed, state: &State) -> Option<Self> {
        let marks = &state.marks;
        let mut bundle = plan.bundles.pop();
        let keys = |member: GroupKey| [GroupKey::for_target(member.0), member];
        let gap_end = |member| {
            let window = plan.window(member)?;
            let marks = keys(member).into_iter().filter_map(|key| marks.get(key));
            marks.map(|mark| mark.since).find(|at| *at > window.start)
        };
        if let Some(bundle) = &mut bundle {
            let is_cut = |member| plan.window(member).is_some_and(|window| window.is_cut);
            bundle.retain(|member| !is_cut(*member) && gap_end(*member).is_none());
        }
        let mut cursor = Self {
            until: Timestamp::MAX,
            reached: Timestamp::MIN,
            ..Self::default()
        };
        cursor.newest = bundle.as_ref().map(|_| HashMap::default());
        for member in bundle.or_else(|| Some([listed.keys().next()?.overflow()].into()))? {
            let Some(window) = plan.window(member) else {
                cursor.is_stuck = true;
                continue;
            };
            cursor.n_members += 1;
            cursor.until = cursor.until.min(window.end);
            if let Some(end) = gap_end(member) {
                cursor.is_gap = true;
                cursor.until = cursor.until.min(window.complete).min(end);
                cursor.is_stuck = cursor.until <= window.start;
            }
            for key in keys(member) {
                let mut sent = marks.get(key).cloned().unwrap_or_default();
                if let Some(newest) = &mut cursor.newest {
                    cursor.until = cursor.until.min(window.complete);
                    super::raise(newest, &sent.series);
                }
                if cursor.is_gap {
                    sent.series.clear();
                    sent.until = window.start;
                }
                let first_slot = (!key.is_pushed()).then(|| window.start.max(sent.until));
                let progress = Progress {
                    sources: listed.remove(&key).unwrap_or_default(),
                    position: window.start,
                    next: first_slot.unwrap_or(Timestamp::MIN),
                    oldest_marked: state.position.oldest_marked(key, window.start),
                    sent,
                };
                cursor.groups.insert(key, progress);
            }
        }
        Some(cursor)
    }

    /// Returns the requests of the next step, or none at the end. Several sources are first asked how far each can read.
    pub(crate) fn reads(&self, token: u64) -> BTreeMap<NodeId, v1::UnsentRequest> {
        let mut reads = BTreeMap::<_, v1::UnsentRequest>::new();
        if self.is_stuck || self.reached >= self.until {
            return reads;
        }
        for (key, pushed) in self.groups.iter().filter(|(key, _)| key.is_pushed()) {
            let rows = &self.groups[&GroupKey::for_target(key.0)];
            let sources = &rows.sources | &pushed.sources;
            for node in &sources {
                let members = &mut reads.entry(*node).or_default().members;
                let mut member = v1::UnsentMember {
                    group: key.0,
                    position_millis: pushed.position.as_millis(),
                    next_slot_millis: None,
                    next_pushed_millis: pushed.next.as_millis(),
                    has_pushed: pushed.sources.contains(node),
                };
                if !rows.sources.is_empty() {
                    // Several sources read overflow like a pushed group, up to the same time. Otherwise each would stop at its own last row,
                    // and the marks would hide the rest.
                    members.extend((sources.len() > 1).then_some(member));
                    member.next_slot_millis = Some(rows.next.as_millis());
                }
                members.push(member);
            }
        }
        let is_probe = reads.len() > 1 && self.agreed.is_none();
        for read in reads.values_mut() {
            read.is_probe = is_probe;
            read.until_millis = self.agreed.unwrap_or(self.until).as_millis();
            read.span_millis = MAX_STEP.as_millis() / self.n_members as i64;
            // A gap lies behind what the sources have counted as read.
            read.token = token ^ (u64::from(self.is_gap) * self.until.as_millis() as u64);
        }
        reads
    }

    /// Takes the answers to [`Self::reads`], or `None` if a source has failed. Returns what can be sent.
    pub(crate) fn advance(&mut self, steps: Option<Vec<Step>>) -> Vec<Excerpt> {
        let ends = steps.iter().flatten().map(|step| step.end);
        let end = ends.min().unwrap_or(Timestamp::MIN);
        let agreed = self.agreed.take();
        let Some(steps) = steps.filter(|_| agreed.is_none_or(|agreed| agreed == end)) else {
            self.has_dropped_answers = true;
            self.is_stuck = true;
            return Vec::new();
        };
        self.is_stuck = end <= self.reached;
        if steps.len() > 1 && agreed.is_none() {
            self.agreed = Some(end);
            return Vec::new();
        }
        if !self.is_stuck {
            self.reached = end;
            self.first_left = None;
        }
        let mut excerpts = Vec::new();
        for mut stored in Stored::merge(steps.into_iter().flat_map(|step| step.groups)) {
            let Some(progress) = self.groups.get_mut(&stored.slice.group) else {
                continue;
            };
            if stored.slice.group.is_pushed() {
                excerpts.push(pushed::excerpt(stored, progress));
                continue;
            }
            // Other members may have rows between the slot of a late scrape and its time.
            let late = stored.slice.rows.iter().find(|row| row.at >= end);
            if let Some(row) = late.filter(|_| self.newest.is_some()) {
                stored.end = row.slot;
                self.first_left = Some(self.first_left.unwrap_or(end).min(row.slot));
            }
            excerpts.extend(scraped::excerpt(stored, progress));
        }
        if let Some(newest) = &mut self.newest {
            scraped::keep_continued_series(&mut excerpts, newest);
        }
        if excerpts.len() > 1 {
            self.n_duplicates += super::remove_duplicates(&mut excerpts);
        }
        for excerpt in excerpts.iter_mut().filter(|_| self.is_gap) {
            // Only the position records the progress in a gap.
            (excerpt.mark.since, excerpt.mark.until) = Default::default();
        }
        excerpts
    }

    /// Returns the time from which the groups may have unsent samples after the last step, and their shards.
    pub(crate) fn finish(self, period: Millis) -> (Timestamp, impl Iterator<Item = Shard>) {
        let end = if self.is_stuck {
            self.reached
        } else {
            self.until
        };
        let mut end = self.first_left.unwrap_or(end).max(Timestamp::default());
        if self.is_stuck || self.newest.is_some() {
            end = end.floor(period);
        }
        (end, self.groups.into_keys().map(GroupKey::shard))
    }
}
