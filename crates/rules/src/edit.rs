//! Carries the states of rules over to a new configuration.
//!
//! As in Prometheus, a rule continues the one with its name and labels. Unlike there, it may have moved to another group or file.
use std::{collections::BTreeMap, sync::Arc};

use model::{GroupKey, Millis, Timestamp};

use crate::{Alert, Group, Notification, Rule, RuleSample, RuleState, staleness::markers};

/// A rule that returns within this time continues its alerts. It may have been missing from a file that was being written.
const KEPT_AFTER_REMOVAL: Millis = Millis::from_seconds(300);

/// All groups with the states of their rules.
#[derive(Clone, Debug, Default)]
pub struct RuleSet {
    /// The groups by their keys.
    pub groups: BTreeMap<GroupKey, GroupState>,
    /// The removed rules that had alerts, with the times of their removal.
    removed: Vec<(Timestamp, Predecessor)>,
}

/// A group with the states of its rules.
#[derive(Clone, Debug)]
pub struct GroupState {
    /// The definition. It stays the same `Arc` as long as it does not change.
    pub group: Arc<Group>,
    /// The state of each rule, in the order of the group.
    pub rules: Vec<RuleState>,
}

/// What ends a rule that no other one continues.
#[derive(Clone, Debug, PartialEq)]
pub struct Removal {
    /// The group that had the rule.
    pub group: GroupKey,
    /// The query of the rule.
    pub expr: String,
    /// The staleness markers of its series.
    pub samples: Vec<RuleSample>,
    /// Its firing alerts, which are now resolved.
    pub notifications: Vec<Notification>,
}

/// A rule of the previous configuration.
#[derive(Clone, Debug)]
struct Predecessor {
    group: Arc<Group>,
    index: usize,
    state: RuleState,
}

/// A rule of the new configuration.
struct Candidate {
    group: Arc<Group>,
    index: usize,
    /// Whether it continues a predecessor with the same name and labels.
    is_taken: bool,
}

impl RuleSet {
    /// Replaces the groups at `now`. Returns what ends the rules that are gone.
    pub fn update(&mut self, groups: Vec<Group>, now: Timestamp) -> Vec<Removal> {
        let mut before = std::mem::take(&mut self.groups);
        let mut candidates = BTreeMap::<String, Vec<Candidate>>::new();
        // A file that two patterns match is listed twice.
        let groups: BTreeMap<_, _> = groups.into_iter().map(|group| (group.key, group)).collect();
        for (key, group) in groups {
            let is_same = before
                .get(&key)
                .is_some_and(|old| old.group.is_same(&group));
            let unchanged = if is_same { before.remove(&key) } else { None };
            let state = unchanged.unwrap_or_else(|| GroupState {
                rules: vec![RuleState::default(); group.rules.len()],
                group: Arc::new(group),
            });
            for (index, rule) in state.group.rules.iter().enumerate() {
                candidates
                    .entry(rule.name.clone())
                    .or_default()
                    .push(Candidate {
                        group: Arc::clone(&state.group),
                        index,
                        is_taken: is_same,
                    });
            }
            self.groups.insert(key, state);
        }
        let mut remaining: Vec<_> = before.into_values().flat_map(Predecessor::all).collect();
        // The closest matches come first: (the same group, the same query).
        for needs in [(true, true), (true, false), (false, true), (false, false)] {
            remaining.retain_mut(|old| {
                let mut namesakes = candidates.get_mut(&old.rule().name).into_iter().flatten();
                let Some(successor) = namesakes.find(|new| new.continues(old, needs)) else {
                    return true;
                };
                successor.is_taken = true;
                *self.state_of(successor) = std::mem::take(&mut old.state);
                false
            });
        }
        for (at, old) in std::mem::take(&mut self.removed) {
            if !(at..at + KEPT_AFTER_REMOVAL).contains(&now) {
                continue;
            }
            let mut namesakes = candidates.get_mut(&old.rule().name).into_iter().flatten();
            match namesakes.find(|new| new.continues(&old, (false, true))) {
                Some(returned) => {
                    returned.is_taken = true;
                    *self.state_of(returned) = old.state;
                }
                None => self.removed.push((at, old)),
            }
        }
        let removals = remaining.into_iter().filter_map(|old| {
            let namesakes = candidates.get(&old.rule().name).into_iter().flatten();
            let heirs = namesakes.filter_map(|new| Some((new.distance(&old)?, new)));
            let Some((_, heir)) = heirs.min_by_key(|(distance, _)| *distance) else {
                self.removed
                    .extend(old.for_its_return(now).map(|kept| (now, kept)));
                return Some(old.remove(now));
            };
            self.state_of(heir).inherit(old.state);
            None
        });
        removals.collect()
    }

    fn state_of(&mut self, rule: &Candidate) -> &mut RuleState {
        let group = self.groups.get_mut(&rule.group.key);
        &mut group.expect("candidates are rules of the set").rules[rule.index]
    }
}

/// How unlikely a rule is the heir of a removed one. Earlier fields weigh more.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Distance {
    only_replaces: bool,
    is_taken: bool,
    is_in_other_group: bool,
}

impl Candidate {
    fn rule(&self) -> &Rule {
        &self.group.rules[self.index]
    }

    /// Returns true if this rule takes the place of `old`.
    fn continues(&self, old: &Predecessor, (same_group, same_query): (bool, bool)) -> bool {
        let (rule, before) = (self.rule(), old.rule());
        !self.is_taken
            && rule.has_name_of(before)
            && rule.labels == before.labels
            && (!same_group || self.group.key == old.group.key)
            && (!same_query || rule.expr == before.expr)
    }

    /// Returns a value that is least for the rule that most likely continues some series of `old`, or replaces them; `None` if this one
    /// does neither.
    fn distance(&self, old: &Predecessor) -> Option<Distance> {
        let is_near = self.group.key == old.group.key;
        let may_continue = self.rule().may_continue(old.rule());
        let replaces = is_near && !self.is_taken && self.rule().has_name_of(old.rule());
        (may_continue || replaces).then_some(Distance {
            only_replaces: !may_continue,
            is_taken: self.is_taken,
            is_in_other_group: !is_near,
        })
    }
}

impl Predecessor {
    fn all(GroupState { group, rules }: GroupState) -> impl Iterator<Item = Self> {
        rules
            .into_iter()
            .enumerate()
            .map(move |(index, mut state)| {
                // A process that starts before the next evaluation can only look the series up.
                let rule = &group.rules[index];
                if let Some(at) = state
                    .progress
                    .attempted_at
                    .filter(|_| rule.alerting.is_none())
                {
                    state.written.add_origin(&group, rule, at);
                }
                Self {
                    group: Arc::clone(&group),
                    index,
                    state,
                }
            })
    }

    fn rule(&self) -> &Rule {
        &self.group.rules[self.index]
    }

    /// Returns what the rule continues with if it returns after its removal at `now`; `None` if it has no alerts.
    fn for_its_return(&self, now: Timestamp) -> Option<Self> {
        self.state.alerts.active().next()?;
        let interrupted = |alert: &Alert| Alert {
            last_sent_at: None,
            keep_firing_since: alert
                .fired_at
                .map(|_| alert.keep_firing_since.unwrap_or(now)),
            ..alert.clone()
        };
        let alerts = self.state.alerts.active().map(interrupted).collect();
        Some(Self {
            group: Arc::clone(&self.group),
            index: self.index,
            state: RuleState {
                alerts,
                ..RuleState::default()
            },
        })
    }

    fn remove(mut self, now: Timestamp) -> Removal {
        let after_last = self
            .state
            .progress
            .evaluated_at
            .map(|at| at + Millis::new(1));
        let now = now.max(after_last.unwrap_or(now));
        let series = self.state.written.update(Default::default(), |_| false);
        Removal {
            group: self.group.key,
            expr: self.rule().expr.clone(),
            samples: markers(series, now - self.group.query_offset).collect(),
            notifications: self.state.alerts.resolve(now),
        }
    }
}
