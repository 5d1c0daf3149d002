//! Finds the slots that have failed in one database and succeeded in another one, by the headers of the rows alone.
use std::collections::BTreeMap;

use model::{GroupKey, Outcome, TimeRange, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    db::{Tsdb, read::store_reader::ReadPurpose},
    error::{ErrorKind, TsdbError},
    keys::FamilyKind,
    table::RowRange,
};

/// Identifies the failed scrapes of one target. Its size does not depend on their number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailedSlots {
    /// The group of the target.
    pub group: GroupKey,
    /// From the first failure to the last one.
    pub slots: TimeRange,
    /// A hash of the slots that have failed.
    pub digest: u64,
}

/// The best outcome of each slot.
type Outcomes = BTreeMap<Timestamp, Outcome>;

impl FailedSlots {
    fn of(group: GroupKey, outcomes: &Outcomes) -> Option<Self> {
        let failed = outcomes
            .iter()
            .filter(|(_, outcome)| **outcome == Outcome::Failed);
        let each = failed.map(|(slot, _)| Self {
            group,
            slots: TimeRange::at(*slot),
            digest: xxh3_64(&slot.as_millis().to_le_bytes()),
        });
        each.reduce(|all, next| Self {
            group,
            slots: all.slots.union(next.slots),
            digest: all.digest ^ next.digest,
        })
    }
}

impl Tsdb {
    /// Returns the scraped groups that may have rows on the UTC day of `time`, ascending.
    ///
    /// # Errors
    /// An error of the store.
    pub fn scraped_groups_of_day(&self, time: Timestamp) -> Result<Vec<GroupKey>, TsdbError> {
        let wanted = FamilyKind::Blocks.span_at(time);
        let reader = self.reader(ReadPurpose::Maintenance);
        let all = reader.group_days(|_| true, FamilyKind::Blocks.range(wanted))?;
        let scraped = all
            .into_iter()
            .filter(|(group, day)| *day == wanted && !group.is_pushed());
        Ok(scraped.map(|(group, _)| group).collect())
    }

    /// Describes the failed scrapes of `group` in `slots`, if there are any.
    ///
    /// # Errors
    /// An error of the store.
    pub fn failed_slots(
        &self,
        group: GroupKey,
        slots: TimeRange,
    ) -> Result<Option<FailedSlots>, TsdbError> {
        Ok(FailedSlots::of(group, &self.outcomes(group, slots)?))
    }

    /// Returns false if this database certainly has no success for any of the slots that have failed in another one.
    ///
    /// # Errors
    /// An error of the store.
    pub fn may_replace(&self, theirs: FailedSlots) -> Result<bool, TsdbError> {
        let own = self.outcomes(theirs.group, theirs.slots)?;
        let has_success = own.values().any(|outcome| *outcome == Outcome::Success);
        Ok(has_success && FailedSlots::of(theirs.group, &own) != Some(theirs))
    }

    fn outcomes(&self, group: GroupKey, slots: TimeRange) -> Result<Outcomes, TsdbError> {
        let shelf = self.families.volumes.shelf();
        let reader = self.reader(ReadPurpose::Maintenance);
        let cursor = reader.cursor(group, RowRange::Slots(slots));

        let mut outcomes = Outcomes::new();
        for part in cursor.parts(&shelf) {
            let rows = match part {
                Ok(part) => cursor.headers(part).into_iter(),
                // The reader has reported the damage, and repair takes what others have of that time.
                Err(error) if error.kind() == ErrorKind::Corrupt => continue,
                Err(error) => return Err(error),
            };
            for row in rows.filter(|row| slots.contains(row.slot)) {
                let best = outcomes.entry(row.slot).or_insert(row.stamp.outcome);
                *best = row.stamp.outcome.max(*best);
            }
        }
        Ok(outcomes)
    }
}

#[cfg(test)]
mod tests {
    use store::MemoryStore;

    use super::*;
    use crate::db::tests::{GROUP, append, at, head, open, series};

    /// Returns a database with a slot for each character: `+` is a success, `-` a failure, and a space has no row.
    fn replica(slots: &str) -> Tsdb {
        let db = open(&MemoryStore::new(), 0);
        for (kind, slot) in slots.chars().zip(10..).filter(|(kind, _)| *kind != ' ') {
            let mut header = head(slot);
            if kind == '-' {
                header.stamp.outcome = Outcome::Failed;
            }
            append(&db, header, &[(series("a", "1"), 1.0)]).unwrap();
        }
        db
    }

    fn may_replace(own: &Tsdb, other: &Tsdb) -> bool {
        let theirs = other.failed_slots(GROUP, TimeRange::between(at(0), at(100)));
        theirs
            .unwrap()
            .is_some_and(|theirs| own.may_replace(theirs).unwrap())
    }

    #[test]
    fn only_a_success_among_other_failures_is_worth_a_transfer() {
        for (own, other, expected) in [
            ("+++++", "+++++", false),
            ("+-+-+", "+++++", false),
            ("+-+-+", "+-+-+", false),
            ("  ---", "-----", false),
            ("   ++", "--+++", false),
            ("+++++", "++-++", true),
            ("-+-+-", "-+---", true),
            ("--++-", "-+-+-", true),
        ] {
            let found = may_replace(&replica(own), &replica(other));
            assert_eq!(found, expected, "{own:?} and {other:?}");
        }
    }

    #[test]
    fn a_failure_no_longer_counts_once_the_success_is_received() {
        let (own, other) = (replica("+++"), replica("+-+"));
        for db in [&own, &other] {
            db.flush_all(|group| group.rows.len()).unwrap();
        }
        assert!(may_replace(&own, &other));

        let export = own.export([GROUP.shard()], TimeRange::ALL).unwrap();
        other
            .receive(export.map(Result::unwrap).collect(), &[], 0)
            .unwrap();
        assert!(!may_replace(&own, &other));
    }

    #[test]
    fn a_group_in_memory_belongs_only_to_the_days_of_its_rows() {
        let db = replica("+");
        assert_eq!(db.scraped_groups_of_day(at(500)).unwrap(), [GROUP]);
        assert_eq!(db.scraped_groups_of_day(at(86_400_000)).unwrap(), []);
    }
}
