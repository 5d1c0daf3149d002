//! The course of everything that is observed in one system, and the comparison of two such courses.
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    ops::Range,
};

/// The seconds between two times at which the systems are compared.
const RESOLUTION: f64 = 0.1;

/// What is observed of one thing at one time.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) enum State {
    #[default]
    Absent,
    /// The series is present, but a sample is overdue.
    Gap,
    Text(String),
    /// A time, in seconds since the start of the script.
    Time(f64),
}

/// The changes of each thing by its name, with their times in seconds since the start of the script.
#[derive(Debug, Default)]
pub(super) struct Timelines(BTreeMap<String, Vec<(f64, State)>>);

/// How far two systems may be apart, in seconds.
pub(super) struct Tolerance<'a> {
    /// Returns the difference that phases cause for a thing.
    pub(super) of_phases: fn(&str) -> f64,
    /// The times in which Pleiades had no ruler, or Prometheus had not applied an edit. One may be late by as much.
    pub(super) outages: &'a [Range<f64>],
}

/// The first time at which a thing differs.
#[derive(Debug)]
pub(super) struct Difference {
    pub(super) at: f64,
    pub(super) name: String,
    /// The changes in Prometheus and in Pleiades, if it lies between them.
    pub(super) courses: Vec<Vec<(f64, State)>>,
}

impl Timelines {
    /// Records the state of a thing from `at` on. Times must ascend.
    pub(super) fn set(&mut self, name: &str, at: f64, state: State) {
        let last = self.0.get(name).and_then(|changes| changes.last());
        if last.map_or(&State::Absent, |(_, last)| last) != &state {
            self.0.entry(name.to_owned()).or_default().push((at, state));
        }
    }

    /// Records the states of all things at `at`. Others are absent.
    pub(super) fn set_all(&mut self, at: f64, mut states: BTreeMap<String, State>) {
        for name in self.0.keys() {
            states.entry(name.clone()).or_default();
        }
        for (name, state) in states {
            self.set(&name, at, state);
        }
    }

    /// Removes each absence whose time `is_bridged`.
    pub(super) fn bridge(&mut self, is_bridged: impl Fn(Range<f64>) -> bool) {
        for changes in self.0.values_mut() {
            let mut ends = Vec::from_iter(changes.iter().skip(1).map(|(at, _)| *at)).into_iter();
            changes.retain(|(at, state)| {
                ends.next()
                    .is_none_or(|end| *state != State::Absent || !is_bridged(*at..end))
            });
        }
    }

    /// Removes each state that follows an absence for less than `seconds`, if `is_dropped` accepts it and the next one.
    pub(super) fn drop_remnants(&mut self, seconds: f64, is_dropped: fn(&State, &State) -> bool) {
        let is_remnant = |three: &[(f64, State)]| {
            matches!(three, [(_, State::Absent), (from, state), (to, next)]
                if to - from < seconds && is_dropped(state, next))
        };
        for changes in self.0.values_mut() {
            while let Some(first) = changes.windows(3).position(is_remnant) {
                changes.remove(first + 1);
            }
            changes.dedup_by(|later, earlier| later.1 == earlier.1);
        }
    }

    pub(super) fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    pub(super) fn changes(&self, name: &str) -> &[(f64, State)] {
        self.0.get(name).map_or(&[], Vec::as_slice)
    }

    /// Returns the number of changes since the start of the script.
    pub(super) fn n_changes(&self) -> usize {
        self.0
            .values()
            .flatten()
            .filter(|(at, _)| *at >= 0.0)
            .count()
    }

    /// Returns the states that a thing has at some time in `time`.
    fn during(&self, name: &str, time: Range<f64>) -> impl Iterator<Item = &State> {
        let changes = self.changes(name);
        let [first, end] =
            [time.start, time.end].map(|at| changes.partition_point(|(since, _)| *since <= at));
        let before = first
            .checked_sub(1)
            .map_or(&State::Absent, |last| &changes[last].1);
        [before]
            .into_iter()
            .chain(changes[first..end].iter().map(|(_, state)| state))
    }
}

/// Returns the things that have a state in one system, up to the second `end`, which they do not have in the other one at about that time.
pub(super) fn differences(
    systems: [&Timelines; 2],
    end: f64,
    tolerance: &Tolerance<'_>,
) -> Vec<Difference> {
    let names: BTreeSet<_> = systems.iter().flat_map(|system| system.0.keys()).collect();
    let differences = names.into_iter().filter_map(|name| {
        let phases = (tolerance.of_phases)(name);
        let around = |at: f64| {
            let outages = tolerance.outages.iter();
            let near =
                outages.filter(|outage| (outage.start - phases..outage.end + phases).contains(&at));
            phases + near.map(|outage| outage.end - outage.start).sum::<f64>()
        };
        let is_same = |a: &State, b: &State| match (a, b) {
            (State::Time(a), State::Time(b)) => (a - b).abs() <= around(a.min(*b)),
            _ => a == b,
        };
        let is_matched = |[one, other]: [&Timelines; 2], at: f64| {
            let near = || other.during(name, at - around(at)..at + around(at));
            one.during(name, at..at + RESOLUTION)
                .all(|state| near().any(|other| is_same(state, other)))
        };
        let mut times = (0..(end / RESOLUTION) as u32).map(|i| f64::from(i) * RESOLUTION);
        let at = times
            .find(|at| !is_matched(systems, *at) || !is_matched([systems[1], systems[0]], *at))?;
        Some(Difference {
            at,
            name: name.clone(),
            courses: systems.map(|system| system.changes(name).to_vec()).into(),
        })
    });
    differences.collect()
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at {:.1} s: {}", self.at, self.name)?;
        for (system, course) in ["Prometheus:", "Pleiades:  "].iter().zip(&self.courses) {
            write!(f, "\n    {system}")?;
            for (at, state) in course {
                match state {
                    State::Absent => write!(f, " [{at:.1} s] absent"),
                    State::Gap => write!(f, " [{at:.1} s] gap"),
                    State::Text(text) => write!(f, " [{at:.1} s] {text}"),
                    State::Time(time) => write!(f, " [{at:.1} s] since {time:.1} s"),
                }?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the second of the first difference from a thing that is present from 2 s to 8 s.
    fn first_difference(edges: &[f64], outages: &[Range<f64>]) -> Option<u32> {
        let course = |edges: &[f64]| {
            let mut timelines = Timelines::default();
            for (at, state) in edges
                .iter()
                .zip([State::Text("on".to_owned()), State::Absent].iter().cycle())
            {
                timelines.set("thing", *at, state.clone());
            }
            timelines
        };
        let tolerance = Tolerance {
            of_phases: |_| 1.0,
            outages,
        };
        let found = differences([&course(&[2.0, 8.0]), &course(edges)], 12.0, &tolerance);
        found.first().map(|first| first.at.round() as u32)
    }

    #[test]
    fn phases_and_outages_are_tolerated_and_the_shortest_gap_is_not() {
        assert_eq!(first_difference(&[2.8, 7.2], &[]), None);
        assert_eq!(first_difference(&[2.0, 9.5], &[]), Some(8));
        assert_eq!(first_difference(&[2.0, 9.5], &[7.5..9.0, 20.0..21.0]), None);
        assert_eq!(first_difference(&[2.0, 5.01, 5.02, 8.0], &[]), Some(5));
        assert_eq!(first_difference(&[], &[]), Some(2));
    }
}
