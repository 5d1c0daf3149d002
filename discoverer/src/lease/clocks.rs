//! Compares the clocks of the members.
use std::{collections::BTreeMap, time::Duration};

use model::{Millis, NodeId, protocol::HEARTBEAT};

/// Clocks that differ by no more than this agree. It includes the time that a heartbeat takes.
const AGREEMENT: Millis = Millis::from_seconds(2);
/// A member that was silent for longer has no vote.
const MAX_AGE: Duration = HEARTBEAT.saturating_mul(2);

/// How far the clock of each member was ahead of the leader's, and when.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clocks {
    offsets: BTreeMap<NodeId, (Millis, Duration)>,
    majority: Option<Millis>,
}

impl Clocks {
    pub(crate) fn record(&mut self, node: NodeId, offset: Millis, now: Duration) {
        self.offsets.insert(node, (offset, now));
    }

    /// Finds the offset on which more than half of `n_members` agree.
    pub(crate) fn count_votes(&mut self, n_members: usize, now: Duration) {
        self.offsets.retain(|_, (_, at)| now <= *at + MAX_AGE);
        let mut offsets = Vec::from_iter(self.offsets.values().map(|(offset, _)| *offset));
        offsets.sort_unstable();
        self.majority = offsets.get(offsets.len() / 2).copied().filter(|median| {
            let agreeing = *median - AGREEMENT..=*median + AGREEMENT;
            2 * offsets
                .iter()
                .filter(|offset| agreeing.contains(offset))
                .count()
                > n_members
        });
    }

    /// Returns how far most clocks are ahead of the leader's.
    pub(crate) fn majority(&self) -> Option<Millis> {
        self.majority
    }

    /// Returns how far each clock is ahead of the majority, or of the leader's if there is none.
    pub(crate) fn errors(&self) -> impl Iterator<Item = (NodeId, Millis)> {
        self.offsets
            .iter()
            .map(|(node, (offset, _))| (*node, *offset - self.majority.unwrap_or_default()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_that_differs_from_most_is_wrong_even_if_it_is_the_leaders() {
        let mut clocks = Clocks::default();
        for (node, offset) in [(1, 0), (2, -60_010), (3, -60_000)] {
            clocks.record(NodeId(node), Millis::new(offset), Duration::ZERO);
        }
        clocks.count_votes(3, HEARTBEAT);
        assert_eq!(
            Vec::from_iter(clocks.errors().map(|(_, error)| error.as_millis())),
            [60_000, -10, 0]
        );
        clocks.count_votes(4, HEARTBEAT);
        assert_eq!(clocks.majority(), None);
    }
}
