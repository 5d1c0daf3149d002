//! Evaluates one rule for past times, after the recording rules that it selects.
//!
//! ```text
//! inputs, each: Cursor -> pages of a range query -> Recorder -> Overlay ─┐
//! the rule:     Cursor -> pages of a range query over the overlay <──────┘ -> backtest, or backfill
//! ```
//!
//! A page that fails is halved until the evaluations are found that the ruler would have failed. Everything here blocks.
mod backfill;
mod cursor;
mod overlay;
mod reach;
mod recorder;

use std::{collections::BTreeSet, ops::ControlFlow};

use model::{DynSort as _, Millis, Series, Steps, TimeRange, Timestamp};
use promql::{QueryOptions, ast::Expr};

pub use self::{
    backfill::record,
    overlay::{Overlaid, Overlay},
};
use self::{cursor::Cursor, recorder::Recorder};
pub(crate) use self::{cursor::Page, reach::Reaches};
use crate::{Group, Rule};

/// The most recording rules that one rule may need.
const MAX_INPUTS: usize = 200;
/// Further times with trouble are not listed.
const MAX_NOTES: usize = 200;

/// The stored series.
pub trait History: Sync {
    /// Returns the series of a query over `overlay`, and what data it lacks.
    ///
    /// # Errors
    /// [`ReplayError`]
    fn query(
        &self,
        expr: &str,
        steps: Steps,
        overlay: &Overlay,
    ) -> Result<(Vec<Series>, Option<String>), ReplayError>;

    /// Returns the settings of queries, such as how far back a selector looks.
    fn options(&self) -> QueryOptions {
        QueryOptions::default()
    }

    /// Returns the time on the clock, by which pages get their sizes.
    fn now(&self) -> Timestamp;

    /// Learns that work on the rule `index` of `n_rules` begins.
    fn begin_rule(&self, _index: usize, _n_rules: usize) {}

    /// Learns which share of the rule is done.
    fn report(&self, _share: f64) {}

    /// Is called between pieces of work, with the size of what that work has built.
    ///
    /// # Errors
    /// If the replay is not wanted any more, or takes too much memory.
    fn check(&self, _n_bytes: usize) -> Result<(), ReplayError> {
        Ok(())
    }
}

/// Why a replay has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplayError {
    /// Some steps have failed, of which fewer may succeed.
    #[error("{0}")]
    Failed(String),
    /// The rule cannot go on.
    #[error("{0}")]
    Stopped(String),
}

/// A time for which data is missing, or evaluations fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// The first and the last step that is affected.
    pub range: TimeRange,
    /// What is wrong.
    pub reason: String,
}

/// Adds a note, or extends one that ends a `step` before it.
pub(crate) fn note(notes: &mut Vec<Note>, range: TimeRange, step: Millis, reason: &str) {
    if let Some(earlier) = notes
        .iter_mut()
        .rfind(|one| one.range.end() + step >= range.start() && one.reason == reason)
    {
        earlier.range = earlier.range.union(range);
    } else if notes.len() < MAX_NOTES {
        notes.push(Note {
            range,
            reason: reason.to_owned(),
        });
    }
}

/// A rule in its group.
#[derive(Clone, Copy, Debug)]
pub struct Member<'a> {
    /// The group.
    pub group: &'a Group,
    /// The rule.
    pub rule: &'a Rule,
    /// The indexes of both.
    place: (usize, usize),
}

impl<'a> Member<'a> {
    /// Returns the rules of `groups` in their order.
    pub fn all(groups: &'a [Group]) -> Vec<Self> {
        let of_group = |(number, group): (usize, &'a Group)| {
            group
                .rules
                .iter()
                .enumerate()
                .map(move |(index, rule)| Self {
                    group,
                    rule,
                    place: (number, index),
                })
        };
        groups.iter().enumerate().flat_map(of_group).collect()
    }

    /// Returns the rule as it is written.
    pub fn definition(self) -> &'a config::Rule {
        &self.group.config.rules[self.place.1]
    }

    /// Returns true if `other` is another rule of the same group that may write the same series.
    fn is_rival_of(self, other: Self) -> bool {
        self.place.0 == other.place.0
            && self.place != other.place
            && self.rule.may_continue(other.rule)
    }

    /// Returns true if this rule sees all samples of `input` up to the time of its query.
    fn follows(self, input: Self) -> bool {
        if input.place.0 == self.place.0 {
            input.place.1 < self.place.1
        } else {
            input.group.query_offset <= self.group.query_offset
        }
    }
}

/// The replay of one rule.
pub(crate) struct Replay<'a> {
    history: &'a dyn History,
    target: Cursor<'a>,
    /// Each comes after those that it selects.
    inputs: Vec<(Cursor<'a>, Recorder)>,
    /// Whether some rule must not see the latest samples of its input, so that all go step by step in the order of the ruler.
    is_stepwise: bool,
    overlay: Overlay,
    range: TimeRange,
    /// Why the results may differ from those of a ruler.
    doubts: BTreeSet<String>,
}

impl<'a> Replay<'a> {
    /// Prepares to evaluate `query` at the times of `member` in `range`, with the recording rules among `others` that the query
    /// or the queries `of_templates` select.
    pub(crate) fn new(
        history: &'a dyn History,
        member: Member<'a>,
        query: &'a str,
        others: &[Member<'a>],
        range: TimeRange,
        of_templates: &Reaches,
    ) -> Result<Self, ReplayError> {
        let mut target = Cursor::new(member, query, range, history)?;
        target.reaches.0.extend(of_templates.0.clone());
        let mut replay = Self {
            history,
            target: target.clone(),
            inputs: Vec::new(),
            // The queries of templates have no offset.
            is_stepwise: !of_templates.0.is_empty(),
            doubts: BTreeSet::new(),
            overlay: Overlay::default(),
            range,
        };
        replay.add_inputs(&target, others, &mut Vec::new())?;
        let (mut reader, mut earlier) = (&target, &mut replay.inputs[..]);
        loop {
            earlier
                .iter_mut()
                .for_each(|(input, _)| input.begin_for(reader));
            let Some((last, rest)) = earlier.split_last_mut() else {
                break;
            };
            (reader, earlier) = (&last.0, rest);
        }
        Ok(replay)
    }

    fn add_inputs(
        &mut self,
        reader: &Cursor<'a>,
        others: &[Member<'a>],
        seen: &mut Vec<(usize, usize)>,
    ) -> Result<(), ReplayError> {
        let name = &reader.member.rule.name;
        self.doubts
            .extend(reader.doubt(others).map(|doubt| format!("{name} {doubt}")));
        for &input in others
            .iter()
            .filter(|other| reader.reach_into(other.rule).is_some())
        {
            if !seen.contains(&input.place) {
                seen.push(input.place);
                if seen.len() > MAX_INPUTS {
                    return Err(ReplayError::Stopped(format!(
                        "it needs more than {MAX_INPUTS} recording rules; leave out those that are recorded"
                    )));
                }
                let cursor = Cursor::new(input, &input.rule.expr, self.range, self.history)?;
                self.add_inputs(&cursor, others, seen)?;
                self.overlay.replace(input);
                self.inputs.push((cursor, Recorder::default()));
            }
            let is_cycle = self
                .inputs
                .iter()
                .all(|(done, _)| done.member.place != input.place);
            self.doubts.extend(is_cycle.then(|| {
                format!("{name} selects its own results, so they depend on when it began")
            }));
            self.is_stepwise |= is_cycle || !reader.member.follows(input);
        }
        Ok(())
    }

    /// Returns the queries of the rule and its inputs.
    pub(crate) fn queries(&self) -> impl Iterator<Item = &Expr> {
        self.inputs
            .iter()
            .map(|(input, _)| &input.expr)
            .chain([&self.target.expr])
    }

    /// Passes the pages of the rule to `accept` until it breaks. It must change nothing if it says that the page has failed.
    pub(crate) fn run(
        mut self,
        notes: &mut Vec<Note>,
        mut accept: impl FnMut(Page, &Overlay) -> Result<ControlFlow<()>, ReplayError>,
    ) -> Result<(), ReplayError> {
        let (history, start, end) = (self.history, self.range.start(), self.range.end());
        notes.extend(self.doubts.iter().map(|reason| Note {
            range: self.range,
            reason: reason.clone(),
        }));
        let reach = self
            .inputs
            .iter()
            .map(|(input, _)| {
                start - input.next + input.member.group.query_offset + input.member.group.interval
            })
            .max();
        let own_reach = self
            .inputs
            .iter()
            .flat_map(|(reader, _)| {
                self.inputs
                    .iter()
                    .filter_map(|(input, _)| reader.reach_into(input.member.rule))
            })
            .max();
        let mut flow = ControlFlow::Continue(());
        while self.target.next <= end && flow.is_continue() {
            let (begun, until) = (
                history.now(),
                if self.is_stepwise {
                    self.target.next
                } else {
                    self.target.page_end().min(end)
                },
            );
            self.advance_inputs(until, notes)?;

            self.target
                .advance(history, &self.overlay, (begun, until), notes, |page| {
                    if flow.is_continue() {
                        flow = accept(page, &self.overlay)?;
                    }
                    Ok(())
                })?;
            self.overlay.drop_before(
                self.target.next
                    - reach.max(own_reach).unwrap_or_default()
                    - self.target.member.group.interval,
            );
            history.report(
                ((self.target.next - start).as_seconds() / (end - start).as_seconds()).min(1.0),
            );
        }
        Ok(())
    }

    fn advance_inputs(
        &mut self,
        until: Timestamp,
        notes: &mut Vec<Note>,
    ) -> Result<(), ReplayError> {
        let turn = |cursor: &Cursor<'_>| (cursor.next, cursor.member.place);
        loop {
            let mut behind = self
                .inputs
                .iter_mut()
                .filter(|(input, _)| input.next <= until);
            let next = if self.is_stepwise {
                behind
                    .min_by_key(|(input, _)| turn(input))
                    .filter(|(input, _)| turn(input) < turn(&self.target))
            } else {
                behind.next()
            };
            let Some((input, recorder)) = next else {
                return Ok(());
            };
            let (member, times) = (
                input.member,
                (
                    self.history.now(),
                    if self.is_stepwise { input.next } else { until },
                ),
            );
            let recorded = input.advance(self.history, &self.overlay, times, notes, |page| {
                recorder.record(member, page)
            })?;
            let mut recorded = recorded.unwrap_or_default();
            if self.is_stepwise {
                // As in a ruler, a later rule of the group ends the series that it may continue.
                let mut rivals = Vec::from_iter(self.inputs.iter_mut().filter(|(other, _)| {
                    member.is_rival_of(other.member) && member.place < other.member.place
                }));
                rivals.dyn_sort_by_key(|(rival, _)| rival.member.place);
                for (rival, recorder) in rivals {
                    recorder.take_over(rival.member.rule, &mut recorded);
                }
            }
            self.overlay.add(recorded);
        }
    }
}
