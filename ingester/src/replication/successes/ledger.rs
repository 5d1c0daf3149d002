//! Which failed scrapes have still to be compared with which ingester.
use std::collections::BTreeMap;

use model::{GroupKey, Millis, NodeId, TimeRange, Timestamp};

use super::rest_of_day;

/// For each target, the slots from its first failure to its last one.
#[derive(Debug, Default)]
pub(crate) struct Failures(BTreeMap<GroupKey, TimeRange>);

impl Failures {
    pub(crate) fn add(&mut self, group: GroupKey, slots: TimeRange) {
        let all = self.0.entry(group).or_insert(slots);
        *all = all.union(slots);
    }
}

/// The failures that not every other ingester has been asked about.
#[derive(Default)]
pub(super) struct Ledger {
    failures: Failures,
    /// For each ingester, the first slot that it has to be asked about. One without an entry is asked about all.
    next: BTreeMap<NodeId, Timestamp>,
}

/// The failures to compare with one ingester.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Due {
    pub(super) groups: Vec<GroupKey>,
    /// At most one UTC day.
    pub(super) slots: TimeRange,
}

impl Ledger {
    /// Adds failures. They may precede those that were compared, if the clock was set back.
    pub(super) fn add(&mut self, new: Failures) {
        if let Some(first) = new.0.values().map(|slots| slots.start()).min() {
            for next in self.next.values_mut() {
                *next = first.min(*next);
            }
        }
        for (group, slots) in new.0 {
            self.failures.add(group, slots);
        }
    }

    /// Returns the oldest failures up to the slot `last` about which `peer` has not been asked.
    pub(super) fn due(&self, peer: NodeId, last: Timestamp) -> Option<Due> {
        let open = TimeRange::new(self.next_of(peer), last).ok()?;
        let failures = &self.failures.0;
        let within = failures.values().filter_map(|all| all.intersection(open));
        let slots = rest_of_day(within.map(TimeRange::start).min()?, last)?;

        let failed = failures.iter().filter(|(_, all)| all.overlaps(slots));
        let groups = failed.map(|(group, _)| *group).collect();
        Some(Due { groups, slots })
    }

    /// Records that `peer` has no success for the failures up to the slot `last`.
    pub(super) fn record(&mut self, peer: NodeId, last: Timestamp) {
        let next = self.next_of(peer).max(last + Millis::new(1));
        self.next.insert(peer, next);
    }

    /// Forgets the failures about which all `peers` have been asked. Returns the first slot of the rest.
    pub(super) fn settle(&mut self, peers: &[NodeId]) -> Option<Timestamp> {
        self.next.retain(|peer, _| peers.contains(peer));
        let next = peers.iter().map(|peer| self.next_of(*peer)).min();
        let open = TimeRange::between(next.unwrap_or(Timestamp::MAX), Timestamp::MAX);

        self.failures.0.retain(|_, slots| {
            let rest = slots.intersection(open);
            rest.inspect(|rest| *slots = *rest).is_some()
        });
        self.failures.0.values().map(|slots| slots.start()).min()
    }

    fn next_of(&self, peer: NodeId) -> Timestamp {
        self.next.get(&peer).copied().unwrap_or(Timestamp::MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: NodeId = NodeId(1);
    const B: NodeId = NodeId(2);
    const MIDNIGHT: i64 = 86_400_000;

    fn at(millis: i64) -> Timestamp {
        Timestamp::from_millis(millis)
    }

    /// Returns failures that are given as group and slot.
    fn failures(all: &[(u64, i64)]) -> Failures {
        let mut failures = Failures::default();
        for (group, slot) in all {
            failures.add(GroupKey(*group), TimeRange::at(at(*slot)));
        }
        failures
    }

    fn due(groups: &[u64], first: i64, last: i64) -> Due {
        Due {
            groups: groups.iter().copied().map(GroupKey).collect(),
            slots: TimeRange::between(at(first), at(last)),
        }
    }

    #[test]
    fn a_failure_is_kept_until_every_peer_was_asked_or_has_left() {
        let mut ledger = Ledger::default();
        ledger.add(failures(&[(7, 10), (8, 20), (8, 40)]));
        assert_eq!(ledger.due(A, at(9)), None);
        assert_eq!(ledger.due(A, at(30)), Some(due(&[7, 8], 10, 30)));

        ledger.record(A, at(30));
        assert_eq!(ledger.settle(&[A, B]), Some(at(10)));
        assert_eq!(ledger.due(A, at(50)), Some(due(&[8], 31, 50)));
        assert_eq!(ledger.due(B, at(50)), Some(due(&[7, 8], 10, 50)));

        assert_eq!(ledger.settle(&[A]), Some(at(31)));
        assert_eq!(ledger.settle(&[]), None);
    }

    #[test]
    fn a_long_time_is_compared_day_by_day_without_the_days_that_have_no_failure() {
        let mut ledger = Ledger::default();
        ledger.add(failures(&[(7, 10), (8, 5 * MIDNIGHT + 3)]));
        let now = at(9 * MIDNIGHT);
        assert_eq!(ledger.due(A, now), Some(due(&[7], 10, MIDNIGHT - 1)));

        ledger.record(A, at(MIDNIGHT - 1));
        let expected = due(&[8], 5 * MIDNIGHT + 3, 6 * MIDNIGHT - 1);
        assert_eq!(ledger.due(A, now), Some(expected));
    }

    #[test]
    fn a_failure_after_the_clock_was_set_back_is_compared() {
        let mut ledger = Ledger::default();
        ledger.add(failures(&[(7, 900)]));
        ledger.record(A, at(1000));
        assert_eq!(ledger.settle(&[A]), None);

        ledger.add(failures(&[(7, 10)]));
        assert_eq!(ledger.due(A, at(20)), Some(due(&[7], 10, 20)));
    }
}
