//! The active series of one team in the whole cluster, as far as one ingester knows them.
//!
//! **Each group counts with the highest number that any ingester has for it.** So neither copies nor a move count a series twice, and an
//! ingester that gains a group finds its room paid for. No ingester knows what the others have admitted since their last heartbeats.
use std::collections::{BTreeMap, HashSet};

use model::{Fingerprint, GroupKey, SeriesId};

/// A new replica of a pushed group may admit other series than those of the old one, which then has both, and so reports more room.
/// That ends at this multiple of the limit.
const MAX_FACTOR_OF_MOVES: u64 = 2;

/// Numbers of active series.
pub(crate) type ByGroup = BTreeMap<GroupKey, u64>;

/// What a series asks of its team.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Demand {
    /// That its row has this many series.
    Row(u64),
    /// That this pushed series becomes active.
    Series(Fingerprint),
    /// That a pushed series is stored which has ended already. It takes no room, but is refused where there is none.
    Ended,
}

/// What the leader has said about a team.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Heard {
    pub(super) by_group: ByGroup,
    /// The series of the groups that `by_group` leaves out.
    pub(super) n_elsewhere: u64,
    /// In place of the groups: the series of which other ingesters are the first replicas.
    pub(super) n_of_others: u64,
}

#[derive(Debug, Default)]
pub(super) struct Account {
    /// The series of this ingester at the last count, and those that it has admitted since.
    own: ByGroup,
    /// Those among the counted series of which another ingester is the first replica.
    n_copies: u64,
    /// The pushed series that were admitted since. A request may name a series several times, and may be repeated.
    admitted: HashSet<Fingerprint>,
    heard: Heard,
    total: u64,
}

impl Account {
    pub(super) const fn own(&self) -> &ByGroup {
        &self.own
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.total == 0
    }

    pub(super) fn set_own(&mut self, own: ByGroup, n_copies: u64) {
        (self.own, self.n_copies, self.admitted) = (own, n_copies, HashSet::new());
        self.add_up();
    }

    pub(super) fn set_heard(&mut self, heard: Heard) {
        if self.heard != heard {
            self.heard = heard;
            self.add_up();
        }
    }

    /// Returns true if a team with `limit` has room for `demand` in `group`.
    pub(super) fn has_room(&self, group: GroupKey, demand: Demand, limit: u64) -> bool {
        let room = limit.saturating_sub(self.total);
        match demand {
            Demand::Row(n_series) => n_series <= self.counted(group).saturating_add(room),
            Demand::Series(series) if self.admitted.contains(&series) => true,
            Demand::Series(_) | Demand::Ended => {
                let is_paid_for = n_in(&self.own, group) < self.counted(group);
                room > 0 || is_paid_for && self.total < limit.saturating_mul(MAX_FACTOR_OF_MOVES)
            }
        }
    }

    pub(super) fn charge(&mut self, group: GroupKey, demand: Demand) {
        let n_own = n_in(&self.own, group);
        let n_own = match demand {
            Demand::Row(n_series) => n_own.max(n_series),
            Demand::Series(series) => n_own + u64::from(self.admitted.insert(series)),
            Demand::Ended => return,
        };
        self.total += n_own.saturating_sub(self.counted(group));
        self.own.insert(group, n_own);
    }

    /// Frees the room of a pushed series that ends.
    pub(super) fn release(&mut self, SeriesId { group, fingerprint }: SeriesId) {
        let before = self.counted(group);
        self.admitted.remove(&fingerprint);
        self.own
            .entry(group)
            .and_modify(|n_own| *n_own = n_own.saturating_sub(1));
        self.total -= before - self.counted(group);
    }

    fn counted(&self, group: GroupKey) -> u64 {
        n_in(&self.own, group).max(n_in(&self.heard.by_group, group))
    }

    fn add_up(&mut self) {
        let beyond_own = self
            .heard
            .by_group
            .iter()
            .map(|(group, n)| n.saturating_sub(n_in(&self.own, *group)));
        self.total = self.own.values().sum::<u64>()
            + beyond_own.sum::<u64>()
            + self.heard.n_elsewhere
            + self.heard.n_of_others.saturating_sub(self.n_copies);
    }
}

fn n_in(counts: &ByGroup, group: GroupKey) -> u64 {
    counts.get(&group).copied().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: GroupKey = GroupKey(1);
    const B: GroupKey = GroupKey(2);

    fn account(own: &[(GroupKey, u64)], heard: &[(GroupKey, u64)]) -> Account {
        let mut account = Account::default();
        account.set_own(own.iter().copied().collect(), 0);
        account.set_heard(Heard {
            by_group: heard.iter().copied().collect(),
            n_of_others: 0,
            n_elsewhere: 0,
        });
        account
    }

    /// Returns how many of `demands` a team with a limit of 100 is granted.
    fn n_granted(
        account: &mut Account,
        group: GroupKey,
        demands: impl Iterator<Item = Demand>,
    ) -> usize {
        let mut n_granted = 0;
        for demand in demands {
            if account.has_room(group, demand, 100) {
                account.charge(group, demand);
                n_granted += 1;
            }
        }
        n_granted
    }

    fn pushed(numbers: std::ops::Range<u64>) -> impl Iterator<Item = Demand> {
        numbers.map(|number| Demand::Series(Fingerprint([number, 0])))
    }

    #[test]
    fn a_group_that_has_moved_gets_its_series_and_the_room_of_the_team() {
        let moved = || account(&[(A, 30)], &[(A, 30), (B, 60)]);
        assert_eq!(n_granted(&mut moved(), B, (1..1000).map(Demand::Row)), 70);
        assert_eq!(n_granted(&mut moved(), B, pushed(0..1000)), 70);
        assert_eq!(n_granted(&mut moved(), A, pushed(0..1000)), 10);
    }

    #[test]
    fn above_the_limit_a_move_keeps_pushed_series_only_within_the_margin() {
        assert_eq!(
            n_granted(
                &mut account(&[], &[(A, 500)]),
                A,
                (1..1000).map(Demand::Row)
            ),
            500
        );
        assert_eq!(
            n_granted(&mut account(&[], &[(A, 199)]), A, pushed(0..1000)),
            199
        );
        assert_eq!(
            n_granted(&mut account(&[], &[(A, 200)]), A, pushed(0..1000)),
            0
        );
    }

    #[test]
    fn a_repeated_or_ended_series_takes_no_further_room() {
        let demands = [Demand::Ended]
            .into_iter()
            .chain(pushed(0..100))
            .chain(pushed(0..101))
            .chain([Demand::Ended]);
        assert_eq!(n_granted(&mut Account::default(), A, demands), 201);
    }

    #[test]
    fn an_ended_series_makes_room_in_its_group_before_the_others_know() {
        let mut full = account(&[(A, 100)], &[(A, 100)]);
        full.release(SeriesId {
            group: A,
            fingerprint: Fingerprint([0, 1]),
        });
        assert_eq!(
            [B, A].map(|group| n_granted(&mut full, group, pushed(0..9))),
            [0, 1]
        );
    }

    #[test]
    fn a_sum_in_place_of_groups_counts_copies_once() {
        let mut account = Account::default();
        account.set_own([(A, 30), (B, 20)].into(), 20);
        account.set_heard(Heard {
            n_of_others: 60,
            ..Heard::default()
        });
        assert_eq!(n_granted(&mut account, A, pushed(0..1000)), 10);
    }
}
