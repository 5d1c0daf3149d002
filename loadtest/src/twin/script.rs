//! Draws the events of a trial from a seed, and makes shorter scripts of it.
use std::fmt;

use fastrand::Rng;

use super::{
    INTERVAL,
    exporters::PUSH_GROUPS,
    installation::{AlertRule, DURATIONS, Event, Installation, N_LANES},
    station::{N_STATIONS, Reply},
};

/// The seconds from one step to the next.
pub(super) const STEP: f64 = 7.0 * INTERVAL;

/// What happens in a trial.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Script {
    pub(super) is_cluster: bool,
    pub(super) n_steps: usize,
    /// The events with their steps, in order.
    pub(super) events: Vec<(usize, Event)>,
}

impl Script {
    pub(super) fn draw(seed: u64, n_steps: usize, is_cluster: bool) -> Self {
        let (mut rng, mut installation) = (Rng::with_seed(seed), Installation::default());
        let (mut events, mut has_killed_ingester) = (Vec::new(), false);
        // The last step in which a rule with `keep_firing_for` got another expression.
        let mut rewritten_in = None;
        for step in 0..n_steps {
            let mut drawn: Vec<_> = (0..N_LANES)
                .map(|lane| of_lane(&mut rng, &installation, lane, step))
                .collect();
            drawn.push(match rng.usize(..5) {
                0 => Event::ExtraGroup {
                    exists: rng.usize(..3) > 0,
                },
                1 | 2 => Event::Rename {
                    group: rng.usize(..2),
                    name: step as u32 + 2,
                },
                3 => Event::Move {
                    lane: rng.usize(..N_LANES),
                    group: rng.usize(..2),
                },
                _ => Event::Reload,
            });
            // Prometheus takes most of a step to apply an edit of a job.
            let is_edited = |station: usize| {
                let mut last = events
                    .iter()
                    .filter(|(own, _): &&(usize, Event)| own + 1 == step);
                last.any(|(_, event)| matches!(event, Event::Job { station: own, .. } if *own == station))
            };
            let stations = (0..N_STATIONS).filter(|station| !is_edited(*station));
            drawn.extend(stations.map(|station| of_station(&mut rng, &installation, station)));
            drawn.extend(of_exporters(&mut rng));
            drawn.push(of_surroundings(&mut rng.clone(), step));
            if drawn
                .iter()
                .any(|event| rewrites_kept_rule(&installation, event))
            {
                rewritten_in = Some(step);
            }
            if is_cluster && step > 0 {
                // Only a running ruler knows the alerts that an earlier expression keeps firing.
                let n_rulers = if rewritten_in.is_some_and(|last| step <= last + 1) {
                    1
                } else {
                    2
                };
                drawn.extend(kill(&mut rng, n_rulers, &mut has_killed_ingester));
            }
            for event in drawn {
                installation.apply(&event);
                events.push((step, event));
            }
        }
        Self {
            is_cluster,
            n_steps,
            events,
        }
    }

    pub(super) fn events_of(&self, step: usize) -> impl Iterator<Item = &Event> {
        let events = self.events.iter().filter(move |(own, _)| *own == step);
        events.map(|(_, event)| event)
    }

    /// Returns the seconds at which the job of `station` is edited. The inventory comes after the last station.
    pub(super) fn edits_of(&self, station: usize) -> impl Iterator<Item = f64> {
        self.events.iter().filter_map(move |(step, event)| {
            let is_edit = match event {
                Event::Job { station: own, .. } => *own == station,
                Event::Inventory { .. } => station == N_STATIONS,
                _ => false,
            };
            is_edit.then_some(*step as f64 * STEP)
        })
    }

    /// Returns the script without the steps after the second `at`, but for one in which a difference lasts.
    pub(super) fn until(mut self, at: f64) -> Self {
        let last = (at / STEP) as usize;
        self.events.retain(|(step, _)| *step <= last);
        self.n_steps = self.n_steps.min(last + 2);
        self
    }

    /// Returns scripts that lack events: those with one lane alone, and those without one of `n_parts` parts.
    pub(super) fn reductions(&self, n_parts: usize) -> Vec<Self> {
        let with = |is_kept: &dyn Fn(usize, &Event) -> bool| {
            let kept = self
                .events
                .iter()
                .enumerate()
                .filter(|(i, (_, event))| is_kept(*i, event));
            Self {
                events: kept.map(|(_, event)| event.clone()).collect(),
                ..*self
            }
        };
        let part_len = self.events.len().div_ceil(n_parts).max(1);
        let lanes = (0..=EXPORTERS)
            .map(|lane| with(&|_, event| lane_of(event).is_none_or(|own| own == lane)));
        let parts = (0..n_parts).map(|part| with(&|i, _| i / part_len != part));
        let mut all = Vec::new();
        for smaller in lanes.chain(parts) {
            if smaller.events.len() < self.events.len() && !all.contains(&smaller) {
                all.push(smaller);
            }
        }
        all
    }
}

/// Stations count as lanes after those of rules, and the exporters as the last one.
const EXPORTERS: usize = N_LANES + N_STATIONS;

fn lane_of(event: &Event) -> Option<usize> {
    match event {
        Event::Value { lane, .. }
        | Event::Target { lane, .. }
        | Event::Record { lane, .. }
        | Event::Alert { lane, .. } => Some(*lane),
        Event::Page { station, .. } | Event::Job { station, .. } => Some(N_LANES + station),
        Event::Site(_) | Event::Push { .. } => Some(EXPORTERS),
        _ => None,
    }
}

/// Draws what happens to a lane. Most lanes begin with a high value, so that the later events meet alerts.
fn of_lane(rng: &mut Rng, installation: &Installation, lane: usize, step: usize) -> Event {
    let (state, series) = (installation.lanes[lane], rng.usize(..2));
    match rng.usize(..12) {
        1.. if step == 0 => Event::Value {
            lane,
            series,
            value: pick(rng, &[Some(10), Some(20)]),
        },
        0..6 if state.is_down => Event::Target {
            lane,
            is_down: false,
        },
        0..4 => Event::Value {
            lane,
            series,
            value: pick(rng, &[None, Some(1), Some(1), Some(10), Some(20)]),
        },
        4 => Event::Target {
            lane,
            is_down: true,
        },
        5 | 6 => Event::Record {
            lane,
            team: pick(rng, &[None, Some(0), Some(1)]),
        },
        _ => {
            let index = rng.usize(..2);
            let rule = edited(rng, state.alerts[index], step);
            Event::Alert { lane, index, rule }
        }
    }
}

/// Draws what becomes of an alerting rule: it is added, removed, or changed in one field.
fn edited(rng: &mut Rng, rule: Option<AlertRule>, step: usize) -> Option<AlertRule> {
    let edit = rng.usize(..7);
    let Some(mut rule) = rule else {
        return Some(AlertRule {
            threshold: 5,
            hold: pick(rng, &DURATIONS),
            keep_firing_for: pick(rng, &DURATIONS[..3]),
            // In Pleiades, a rule that returns unchanged continues its alerts.
            team: 100 * step as u32,
            revision: 0,
        });
    };
    match edit {
        0 => return None,
        1 => rule.team += 1,
        2 => rule.hold = pick(rng, &DURATIONS[..3]),
        3 => rule.keep_firing_for = pick(rng, &DURATIONS[..3]),
        4 => rule.revision += 1,
        _ => rule.threshold = pick(rng, &[0, 5, 15, 50]),
    }
    Some(rule)
}

fn of_station(rng: &mut Rng, installation: &Installation, station: usize) -> Event {
    let state = installation.stations[station];
    loop {
        let mut next = state;
        let event = if rng.usize(..3) == 0 {
            next.job = state.job.changed(rng);
            Event::Job {
                station,
                job: next.job,
            }
        } else {
            next.page = state.page.changed(rng);
            Event::Page {
                station,
                page: next.page,
            }
        };
        if !state.begins_tracking_while_rejected(&next) {
            return event;
        }
    }
}

fn of_exporters(rng: &mut Rng) -> [Event; 2] {
    let site = pick(
        rng,
        &[
            Reply::Whole,
            Reply::Whole,
            Reply::Unavailable,
            Reply::Hanging,
        ],
    );
    let (group, value) = (
        pick(rng, &PUSH_GROUPS),
        pick(rng, &[None, Some(1), Some(2)]),
    );
    [Event::Site(site), Event::Push { group, value }]
}

fn of_surroundings(rng: &mut Rng, step: usize) -> Event {
    match step % 3 {
        0 => Event::Hiccup,
        1 => Event::Inventory {
            hosts: rng.u8(1..8),
        },
        _ => Event::HalfWritten {
            file: pick(rng, &["prometheus.yml", "rules.yml"]),
        },
    }
}

fn pick<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    choices[rng.usize(..choices.len())]
}

fn rewrites_kept_rule(installation: &Installation, event: &Event) -> bool {
    let Event::Alert {
        lane,
        index,
        rule: Some(new),
    } = event
    else {
        return false;
    };
    let old = installation.lanes[*lane].alerts[*index];
    old.is_some_and(|old| old.threshold != new.threshold && new.keep_firing_for > 0)
}

/// Draws which members end, among them up to `n_rulers` rulers. Only one ingester does, since the next one would have to wait for the repair.
fn kill(rng: &mut Rng, n_rulers: usize, has_killed_ingester: &mut bool) -> Option<Event> {
    let one = |rng: &mut Rng, role: &str, n| vec![format!("{role}-{}", rng.usize(..n))];
    let (members, is_graceful) = match rng.usize(..9) {
        0 | 1 => (one(rng, "ruler", 2), false),
        2 => (one(rng, "ruler", 2), true),
        3 | 4 => ((0..n_rulers).map(|i| format!("ruler-{i}")).collect(), false),
        5 => (one(rng, "querier", 2), false),
        6 => (one(rng, "discoverer", 3), false),
        7 if !std::mem::replace(has_killed_ingester, true) => (one(rng, "ingester", 3), false),
        _ => return None,
    };
    Some(Event::Kill {
        members,
        is_graceful,
    })
}

impl fmt::Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "  {} events in {} s:",
            self.events.len(),
            self.n_steps as f64 * STEP
        )?;
        let mut events = self.events.iter();
        events.try_for_each(|(step, event)| write!(f, "\n  {:4} s  {event}", *step as f64 * STEP))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_has_one_script_and_each_event_can_be_removed_alone() {
        let script = Script::draw(1, 5, true);
        assert_eq!(script, Script::draw(1, 5, true));
        assert_ne!(script, Script::draw(2, 5, true));
        let n_events = script.events.len();
        let smaller = script.reductions(n_events);
        assert_eq!(
            smaller
                .iter()
                .filter(|one| one.events.len() == n_events - 1)
                .count(),
            n_events
        );
        assert!(
            script
                .until(STEP + 1.0)
                .events
                .iter()
                .all(|(step, _)| *step <= 1)
        );
    }
}
