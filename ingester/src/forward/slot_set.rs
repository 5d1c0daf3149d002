//! The slots of the rows of a target that were sent.
use model::{Millis, Timestamp};
use proto::v1;

/// This many runs are kept however old they are.
const KEPT_RUNS: usize = 32;
/// Beyond this many runs, the oldest one is forgotten however new it is.
const MAX_RUNS: usize = 1024;

/// A set of slots. It is as large as the number of interruptions of its target, however long that has run.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct SlotSet {
    /// Sorted by their last slots.
    runs: Vec<Run>,
}

/// Slots at equal distances.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Run {
    first: Timestamp,
    last: Timestamp,
    /// Zero for a single slot.
    step: Millis,
}

impl Run {
    fn is_in_step(self, slot: Timestamp) -> bool {
        let distance = (slot - self.first).as_millis();
        distance == 0 || distance.checked_rem(self.step.as_millis()) == Some(0)
    }

    /// Returns the run that has exactly the slots of both, if there is one.
    fn join(self, other: Self) -> Option<Self> {
        let (early, late) = if self.first <= other.first {
            (self, other)
        } else {
            (other, self)
        };
        let step = match (early.step, late.step) {
            (Millis::ZERO, Millis::ZERO) => late.first - early.first,
            (Millis::ZERO, step) | (step, Millis::ZERO) => step,
            (step, other) => Some(step).filter(|_| step == other)?,
        };
        let both = Self {
            first: early.first,
            last: early.last.max(late.last),
            step,
        };
        (both.is_in_step(late.first) && late.first <= early.last + step).then_some(both)
    }
}

impl SlotSet {
    pub(super) fn contains(&self, slot: Timestamp) -> bool {
        let has_slot = |run: &Run| (run.first..=run.last).contains(&slot) && run.is_in_step(slot);
        self.runs.iter().rev().any(has_slot)
    }

    /// Returns false if `slot` is so old that adding it has no effect.
    pub(super) fn can_hold(&self, slot: Timestamp) -> bool {
        self.runs.len() < MAX_RUNS || slot > self.runs[0].last
    }

    /// Returns true if [`Self::forget_before`] may have an effect.
    pub(super) const fn is_large(&self) -> bool {
        self.runs.len() > KEPT_RUNS
    }

    /// Forgets the runs that end before `oldest`, but for the latest ones.
    pub(super) fn forget_before(&mut self, oldest: Timestamp) {
        let n_old = self.runs.partition_point(|run| run.last < oldest);
        (self.runs).drain(..n_old.min(self.runs.len().saturating_sub(KEPT_RUNS)));
    }

    pub(super) const fn n_runs(&self) -> usize {
        self.runs.len()
    }

    pub(super) fn merge(&mut self, other: Self) {
        other.runs.into_iter().for_each(|run| self.add(run));
    }

    fn add(&mut self, mut new: Run) {
        while let Some((index, both)) = (self.runs.iter().enumerate().rev())
            .find_map(|(index, run)| Some((index, run.join(new)?)))
        {
            self.runs.remove(index);
            new = both;
        }
        let index = self.runs.partition_point(|run| run.last <= new.last);
        self.runs.insert(index, new);
        if self.runs.len() > MAX_RUNS {
            self.runs.remove(0);
        }
    }

    pub(super) fn messages(&self) -> Vec<v1::SlotRun> {
        let message = |run: &Run| v1::SlotRun {
            first_millis: run.first.as_millis(),
            last_millis: run.last.as_millis(),
            step_millis: run.step.as_millis(),
        };
        self.runs.iter().map(message).collect()
    }

    pub(super) fn of_messages(messages: &[v1::SlotRun]) -> Self {
        let run = |message: &v1::SlotRun| Run {
            first: Timestamp::from_millis(message.first_millis),
            last: Timestamp::from_millis(message.last_millis),
            step: Millis::new(message.step_millis),
        };
        Self {
            runs: messages.iter().map(run).collect(),
        }
    }
}

impl FromIterator<Timestamp> for SlotSet {
    fn from_iter<I: IntoIterator<Item = Timestamp>>(slots: I) -> Self {
        let mut set = Self::default();
        for slot in slots {
            set.add(Run {
                first: slot,
                last: slot,
                step: Millis::ZERO,
            });
        }
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(slots: impl IntoIterator<Item = i64>) -> SlotSet {
        slots.into_iter().map(Timestamp::from_millis).collect()
    }

    #[test]
    fn a_merged_set_has_exactly_the_slots_of_both() {
        let of_bits = |bits: u32| set((0..8).filter(move |slot| bits >> slot & 1 == 1));
        for (a, b) in (0..256).flat_map(|a| (0..256).map(move |b| (a, b))) {
            let mut both = of_bits(a);
            both.merge(SlotSet::of_messages(&of_bits(b).messages()));
            let bits = (0..10).filter(|slot| both.contains(Timestamp::from_millis(*slot)));
            assert_eq!(bits.map(|slot| 1 << slot).sum::<u32>(), a | b);
        }
    }

    #[test]
    fn only_interruptions_take_space() {
        let mut sent = set((0..10_000).filter(|n| *n != 70).map(|n| n * 15));
        assert_eq!(sent.n_runs(), 2);
        sent.merge(set([70 * 15]));
        assert_eq!(sent.n_runs(), 1);
        let (mut flapping, at) = (
            set((0..10_000).filter(|n| n % 7 != 0)),
            Timestamp::from_millis,
        );
        assert_eq!(flapping.n_runs(), MAX_RUNS);
        assert!(flapping.can_hold(at(5_000)) && !flapping.can_hold(at(7)));
        flapping.forget_before(at(9_000));
        assert!(flapping.contains(at(9_001)) && !flapping.contains(at(8_000)));
        flapping.forget_before(at(20_000));
        assert_eq!(flapping.n_runs(), KEPT_RUNS);
    }
}
