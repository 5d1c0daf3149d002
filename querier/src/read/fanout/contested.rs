//! Remembers for which groups and instances [picks](cluster::Picks) have failed, so that the following queries need not begin again.
use std::{collections::BTreeMap, time::Duration};

use model::{TimeRange, Timestamp};
use tokio::time::Instant;

use super::Ingesters;

/// After this time, a pick is tried again.
const LIFETIME: Duration = Duration::from_secs(10 * 60);
/// Each request lists all entries. With more of them, as after a move, nothing is picked.
const MAX_ENTRIES: usize = 256;

#[derive(Debug, Default)]
pub(super) struct Contested {
    /// The keys of groups and the hashes of instances, each with the time at which it is forgotten.
    entries: BTreeMap<u64, Instant>,
    /// The end of the last range with too many conflicts, and the time at which that is forgotten.
    pause: Option<(Timestamp, Instant)>,
}

impl Contested {
    /// Returns the entries, ascending, or `None` if nothing should be picked in `range`.
    fn of(&mut self, range: TimeRange, now: Instant) -> Option<Vec<u64>> {
        self.entries.retain(|_, until| now < *until);
        self.pause.take_if(|(_, until)| *until <= now);
        let is_paused = self.pause.is_some_and(|(end, _)| range.start() <= end);
        (!is_paused).then(|| self.entries.keys().copied().collect())
    }

    fn record(&mut self, conflicts: Vec<u64>, range: TimeRange, now: Instant) {
        let until = now + LIFETIME;
        (self.entries).extend(conflicts.into_iter().map(|hash| (hash, until)));
        if self.entries.len() > MAX_ENTRIES {
            self.entries.clear();
            self.pause = self.pause.max(Some((range.end(), until)));
        }
    }
}

impl Ingesters {
    /// Returns the [`cluster::PickRequest::contested`] of a query, or `None` if nothing should be picked in its `range`.
    pub(in crate::read) fn contested_in(&self, range: TimeRange) -> Option<Vec<u64>> {
        self.contested.lock().of(range, Instant::now())
    }

    /// Remembers the `conflicts` of a query of `range`.
    pub(in crate::read) fn record_contested(&self, conflicts: Vec<u64>, range: TimeRange) {
        (self.contested.lock()).record(conflicts, range, Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::range;

    #[test]
    fn few_conflicts_are_listed_and_many_pause_the_picks_up_to_their_range() {
        let (mut contested, now) = (Contested::default(), Instant::now());
        let (earlier, troubled, later) = (range(0, 5), range(10, 20), range(21, 30));
        contested.record(vec![7, 3, 7], troubled, now);
        assert_eq!(contested.of(later, now), Some(vec![3, 7]));
        assert_eq!(contested.of(later, now + LIFETIME), Some(vec![]));

        contested.record(Vec::from_iter(0..=MAX_ENTRIES as u64), troubled, now);
        assert_eq!(contested.of(earlier, now), None);
        assert_eq!(contested.of(troubled, now), None);
        assert_eq!(contested.of(later, now), Some(vec![]));
        assert_eq!(contested.of(troubled, now + LIFETIME), Some(vec![]));
    }
}
