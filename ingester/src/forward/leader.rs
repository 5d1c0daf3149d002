//! The **leader** of a family is the holder of its first live member: a pushed one if there is any, and that with the lowest key.
//! The leader borrows the rows of all members, and sends them in the order of their times.
use std::collections::BTreeMap;

use futures::future::join_all;
use model::{GroupKey, Millis, NodeId, Timestamp};
use proto::v1::MemberRows;
use tsdb::TsdbError;

use super::{
    chunk::Part,
    loan::Loan,
    peers::Peer,
    relatives::Relations,
    scraped::is_end,
    survey::{MAX_ROWS, Survey},
};

/// A round borrows about this many samples of a family, and one row at least.
const MAX_SAMPLES: u64 = 1 << 19;

/// The rows of a family that one round sends.
pub(super) struct Borrowed {
    pub(super) parts: Vec<Part>,
    /// Whether further rows could leave at once.
    pub(super) has_more: bool,
}

impl Relations {
    /// Returns the next rows of the family of `group`, if there are any and this ingester is its leader. Its members then stay claimed.
    pub(super) async fn lead(&self, group: GroupKey) -> Result<Option<Borrowed>, TsdbError> {
        let first = self.survey(group).await?;
        let may_send = first.is_own_turn() && !first.sendable().is_empty();
        if !may_send || !self.queue.shared.lock().families.claim(&first.members) {
            return Ok(None);
        }
        // Of two ingesters that claim a member at once, at least one hears of the other now.
        let survey = self.survey(group).await?;
        let is_claimed = |group| first.members.binary_search(group).is_ok();
        let borrowed = if survey.is_own_turn() && survey.live.keys().all(is_claimed) {
            self.borrow(&survey).await?
        } else {
            None
        };
        if borrowed.is_none() {
            self.queue.shared.lock().families.release(&first.members);
        }
        Ok(borrowed)
    }

    async fn borrow(&self, survey: &Survey) -> Result<Option<Borrowed>, TsdbError> {
        let live = Vec::from_iter(survey.live.keys().copied());
        let mut holders: BTreeMap<Option<NodeId>, (Option<&Peer>, Vec<GroupKey>)> = BTreeMap::new();
        for (group, (peer, _)) in &survey.live {
            let node = peer.as_ref().map(|peer| peer.node);
            let (_, groups) = holders.entry(node).or_insert((peer.as_ref(), Vec::new()));
            groups.push(*group);
        }
        let rows = survey.sendable();
        let n_fitting = n_fitting(&rows);
        let is_cut = |(_, rows): &(_, MemberRows)| rows.unsent_millis.len() == MAX_ROWS;
        let mut has_more = n_fitting < rows.len() || survey.live.values().any(is_cut);
        // A loan ends at a time, so it includes every row that has the same time as the last row that fits.
        let last = rows[..n_fitting].last().map(|(at, _)| *at);
        let mut later = rows.iter().map(|(at, _)| *at).filter(|at| Some(*at) > last);
        let mut end = later.next().unwrap_or(survey.complete_until());
        // The markers of an end depend on the series that its relatives have continued, which their holders learn by reading these rows.
        let mut has_read = false;
        while rows.first().is_some_and(|(first, _)| *first < end) {
            let until = end - Millis::new(1);
            let mut loans = Vec::with_capacity(holders.len());
            for (peer, groups) in holders.values() {
                loans.push(self.borrow_from(*peer, groups, &live, until));
            }
            let (mut parts, mut waiting) = (Vec::new(), Timestamp::MAX);
            for loan in join_all(loans).await {
                match loan? {
                    Loan::Parts(some) => parts.extend(some),
                    Loan::Waits(at) => waiting = waiting.min(at.min(until)),
                }
            }
            let has_end = |part: &Part| part.slice.rows.iter().any(is_end);
            if waiting < Timestamp::MAX {
                (end, has_more) = (waiting, false);
            } else if has_read || !parts.iter().any(has_end) {
                let has_more = has_more && !parts.is_empty();
                return Ok(Some(Borrowed { parts, has_more }));
            } else {
                has_read = true;
            }
        }
        Ok(None)
    }
}

impl Survey {
    fn is_own_turn(&self) -> bool {
        // The holder of a pushed group leads: other ingesters could borrow its samples only up to the previous round of that holder.
        let first = (self.live.iter()).min_by_key(|(group, _)| !group.is_pushed());
        !self.must_wait && first.is_some_and(|(_, (peer, _))| peer.is_none())
    }

    /// Returns the time before which no member will get another row.
    fn complete_until(&self) -> Timestamp {
        let ends = self
            .live
            .values()
            .map(|(_, rows)| rows.complete_until_millis);
        ends.min().map_or(Timestamp::MIN, Timestamp::from_millis)
    }

    /// Returns the time and size of each unsent row before [`Self::complete_until`], ascending.
    fn sendable(&self) -> Vec<(Timestamp, u64)> {
        let (end, mut all) = (self.complete_until().as_millis(), Vec::new());
        for (_, rows) in self.live.values() {
            let times = rows.unsent_millis.iter().filter(|at| **at < end);
            all.extend(times.map(|at| (Timestamp::from_millis(*at), rows.n_series)));
        }
        all.sort_unstable();
        all
    }
}

/// Returns how many of `rows` one round takes.
fn n_fitting(rows: &[(Timestamp, u64)]) -> usize {
    let mut n_samples = 0;
    let has_room = |(_, n_series): &&(Timestamp, u64)| {
        let has_room = n_samples < MAX_SAMPLES;
        n_samples += n_series;
        has_room
    };
    rows.iter().take_while(has_room).count()
}
