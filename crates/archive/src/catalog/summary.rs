//! The archive as people see it: its size, its holes, and what retention is about to remove.
use std::{collections::BTreeMap, ops::Range, sync::Arc};

use coverage::{ShardSet, ShardTimes};
use model::{Millis, Timestamp};

use super::{Catalog, POLICY_DELAY};
use crate::{Condition, Expiry, Pack, day_start};

/// The figures of an archive.
#[derive(Clone, Debug, Default)]
pub struct Summary {
    /// The time from the first pack to the last one whose time had ended.
    pub time: Option<Range<Timestamp>>,
    /// The number of packs that count.
    pub n_packs: u64,
    /// Their size.
    pub n_bytes: u64,
    /// The number of their samples.
    pub n_samples: u64,
    /// The names of the packs and receipts that are needed, but are gone or cannot be read.
    pub absent: Vec<String>,
    /// The shards and times that it lacks before its newest hour.
    pub holes: ShardTimes,
    /// What the newest policy of retention has yet to remove.
    pub removals: Vec<Removal>,
}

/// The old days of the series that one rule of retention selects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Removal {
    /// The selector of the rule; empty for the default.
    pub selector: String,
    /// How long it keeps series.
    pub keep: Millis,
    /// The time of the samples.
    pub time: Range<Timestamp>,
    /// The size of the packs of that time, with all their series.
    pub n_bytes: u64,
    /// When the delay of the policy ends.
    pub not_before: Timestamp,
}

impl Catalog {
    /// Returns the figures. Disks have the days from `until` on, so that nothing of them expires.
    pub fn summary(&self, now: Timestamp, until: Timestamp) -> Summary {
        let present = Vec::from_iter(self.all_current().filter(|pack| pack.is_intact()));
        let finals = present.iter().filter(|pack| self.is_final(pack));
        let times = finals.map(|pack| pack.name.span.time());
        let mut holes = ShardTimes::new();
        if let Some((start, end)) = self.start().zip(times.clone().map(|time| time.start).max()) {
            holes = self.expected(start..end);
        }
        // Disks still have what is only waiting for its first pack.
        let mut packed = ShardTimes::of(ShardSet::ALL, Timestamp::MIN..until);
        let (mut complete, mut sets) = (ShardTimes::new(), BTreeMap::new());
        for pack in self.all_current() {
            let shards = sets
                .entry(pack.name.partition)
                .or_insert_with(|| pack.name.partition.shards());
            let pairs = ShardTimes::of(shards.clone(), pack.time());
            packed = packed.union(&pairs);
            if pack.receipt.until.is_some() || !self.premature.contains(&pack.name) {
                holes = holes.union(&pairs);
            }
            if pack.is_intact() {
                complete = complete.union(&pairs.difference(&pack.receipt.holes));
            }
        }
        Summary {
            time: (present.first().map(|pack| pack.name.span.time().start))
                .zip(times.map(|time| time.end).max().or(self.end()))
                .map(|(start, end)| start..end),
            n_packs: present.len() as u64,
            n_bytes: present.iter().map(|pack| pack.receipt.bytes).sum(),
            n_samples: present.iter().map(|pack| pack.receipt.samples).sum(),
            absent: self.absent().collect(),
            holes: holes.difference(&complete).intersection(&packed),
            removals: self.removals(now, until),
        }
    }

    /// Iterates over [`Summary::absent`].
    pub fn absent(&self) -> impl Iterator<Item = String> {
        self.all_current()
            .filter_map(|pack: &Pack| match pack.condition {
                Condition::Intact | Condition::Unknown(_) => None,
                Condition::WithoutReceipt => Some(pack.name.receipt()),
                Condition::Gone | Condition::Unreadable(_) => Some(pack.name.object()),
            })
    }

    /// Returns what a policy that is not in force yet will remove.
    pub fn delayed_removals(&self, now: Timestamp) -> Vec<Removal> {
        self.removals(now, Timestamp::MIN)
    }

    fn removals(&self, now: Timestamp, mut until: Timestamp) -> Vec<Removal> {
        let Some((written, policy)) = self.policies.values().next_back() else {
            return Vec::new();
        };
        if self.clock(now) < *written + POLICY_DELAY {
            // A typo must show now, even if the disks hold its days for longer than the delay.
            until = Timestamp::MAX;
        }
        let mut due = Vec::new();
        for (day, age) in self.ages(now) {
            let expiry =
                Expiry::of(&[Arc::clone(policy)], age).filter(|_| day_start(day + 1) <= until);
            let packs = self.current(day..day + 1).filter(|pack| {
                pack.receipt.samples > 0
                    && expiry
                        .iter()
                        .any(|one| !one.is_applied(&pack.receipt.expired))
            });
            due.extend(packs.map(|pack| (age, pack)));
        }
        let removal = |rule: &crate::policy::Rule| {
            let packs = due.iter().filter(|(age, _)| rule.has_expired(*age));
            let times = packs.clone().map(|(_, pack)| pack.name.span.time());
            Some(Removal {
                selector: rule.selector.clone(),
                keep: rule.keep?,
                time: times.reduce(|first, last| first.start..last.end)?,
                n_bytes: packs.map(|(_, pack)| pack.receipt.bytes).sum(),
                not_before: *written + POLICY_DELAY,
            })
        };
        policy.rules.iter().filter_map(removal).collect()
    }
}
