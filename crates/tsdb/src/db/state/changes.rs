//! Remembers how far into the past recent writes have reached, so that callers know which cached results are still valid.
use std::collections::VecDeque;

use model::{Changes, DataVersion, Millis, Outcome, RowHeader, Timestamp};

/// Slots are rounded down to multiples of this many milliseconds.
const RESOLUTION: i64 = 1000;
/// The maximum number of entries, which is sufficient for four hours. Older entries are merged.
const MAX_ENTRIES: usize = 1 << 14;

/// The oldest slot that was written since each version.
#[derive(Debug)]
pub(crate) struct ChangeLog {
    version: DataVersion,
    /// The numbers and slots of the writes after which only later slots were written. Both ascend.
    entries: VecDeque<(u64, Timestamp)>,
    max_lag: Millis,
}

impl ChangeLog {
    pub(crate) fn new(now: Timestamp) -> Self {
        Self {
            version: DataVersion {
                opened: now.as_millis(),
                n_writes: 0,
            },
            entries: VecDeque::new(),
            max_lag: Millis::ZERO,
        }
    }

    /// Records a new row of a scraped group, whose explicit timestamps begin at `oldest`.
    pub(super) fn record_row(&mut self, header: &RowHeader, oldest: Option<Timestamp>) {
        // The time of such a row lies long before its slot, which must not count as the lag of all rows.
        if header.stamp.outcome == Outcome::End {
            return self.record(header.at.min(header.slot));
        }
        let oldest = oldest.map_or(header.at, |time| time.min(header.at));
        self.max_lag = self.max_lag.max(header.slot - oldest);
        self.record(header.slot);
    }

    /// Records a change of the rows from `slot` on. The caller has made the change visible, or holds the lock of its group.
    pub(super) fn record(&mut self, slot: Timestamp) {
        let slot = slot
            .as_millis()
            .div_euclid(RESOLUTION)
            .saturating_mul(RESOLUTION);
        let slot = Timestamp::from_millis(slot);
        while self.entries.back().is_some_and(|(_, last)| *last >= slot) {
            self.entries.pop_back();
        }
        if self.entries.len() == MAX_ENTRIES {
            self.entries[1].1 = self.entries[0].1;
            self.entries.pop_front();
        }
        self.version.n_writes += 1;
        self.entries.push_back((self.version.n_writes, slot));
    }

    pub(crate) fn since(&self, version: DataVersion) -> Changes {
        let first_slot = if version.opened == self.version.opened {
            let next = self
                .entries
                .partition_point(|(n, _)| *n <= version.n_writes);
            self.entries
                .get(next)
                .map_or(Timestamp::MAX, |(_, slot)| *slot)
        } else {
            Timestamp::MIN
        };
        Changes {
            version: self.version,
            first_slot,
            max_lag: self.max_lag,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn second(n: i64) -> Timestamp {
        Timestamp::from_millis(n * 1000)
    }

    proptest! {
        #[test]
        fn the_oldest_slot_since_each_version_is_known(slots in prop::collection::vec(-9..9_i64, 0..20)) {
            let (mut log, mut versions) = (ChangeLog::new(second(1)), Vec::new());
            for slot in &slots {
                versions.push(log.version);
                log.record(second(*slot) + Millis::new(999));
            }
            for (i, version) in versions.into_iter().enumerate() {
                prop_assert_eq!(log.since(version).first_slot, second(*slots[i..].iter().min().unwrap()));
            }
            prop_assert_eq!(log.since(log.version).first_slot, Timestamp::MAX);
            prop_assert_eq!(ChangeLog::new(second(2)).since(log.version).first_slot, Timestamp::MIN);
        }
    }

    #[test]
    fn a_full_log_forgets_no_change() {
        let mut log = ChangeLog::new(second(1));
        let first = log.version;
        (0..2 * MAX_ENTRIES as i64).for_each(|slot| log.record(second(slot)));
        assert_eq!(
            (log.entries.len(), log.since(first).first_slot),
            (MAX_ENTRIES, second(0))
        );
    }
}
