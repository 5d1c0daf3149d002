//! What a listing of the archive says: which packs count, what they have, and what they lack.
mod summary;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use coverage::{ShardSet, ShardTimes};
use model::{Millis, TimeRange, Timestamp};

pub use self::summary::{Removal, Summary};
use crate::{
    Condition, DAY, DeletionHash, Error, Expiry, HOUR, NamedDeletion, Owner, Pack, PackName,
    Partition, Policy, Span, day_of, day_start,
    pack::{covers, find_replaced},
};

/// For how long a policy stays in force beside the next one.
const POLICY_DELAY: Millis = Millis::from_seconds(3 * 86_400);

/// The contents of an archive.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    /// By day, and then by name.
    pub(crate) days: BTreeMap<i64, Vec<Pack>>,
    /// Ascending. The last one may write.
    pub(crate) owners: Vec<Owner>,
    pub(crate) deletions: BTreeMap<DeletionHash, NamedDeletion>,
    /// By their numbers, each with the time at which it was written.
    pub(crate) policies: BTreeMap<u32, (Timestamp, Arc<Policy>)>,
    /// When the newest object was written. It stands for the clock of the bucket.
    pub(crate) newest: Timestamp,
    /// The packs that this process has seen before their time had ended: its clock, or that of their packer, was wrong.
    pub(crate) premature: BTreeSet<PackName>,
}

impl Catalog {
    /// Adds `packs`, and finds those that are replaced.
    pub(crate) fn with_packs(mut self, packs: impl IntoIterator<Item = Pack>) -> Self {
        for pack in packs {
            self.days.entry(pack.name.span.day).or_default().push(pack);
        }
        for packs in self.days.values_mut() {
            packs.sort_by_key(|pack| pack.name);
            find_replaced(packs);
        }
        self
    }

    /// Marks the packs for which `fault` returns an error as unreadable, so that their inputs count again.
    #[must_use]
    pub fn with_unreadable(mut self, fault: impl Fn(&Pack) -> Option<Error>) -> Self {
        for pack in self.days.values_mut().flatten() {
            if let Some(error) = fault(pack) {
                pack.condition = Condition::Unreadable(error);
            }
        }
        self.with_packs([])
    }

    /// Notes the packs whose time has not ended `now`, and keeps those that were noted in the `known` catalog.
    pub(crate) fn with_premature(mut self, known: &Self, now: Timestamp) -> Self {
        let names = self.all_current().map(|pack| pack.name);
        self.premature = names
            .filter(|name| now < name.span.time().end || known.premature.contains(name))
            .collect();
        self
    }

    /// Returns true if `pack` is there, and can have all samples of its time.
    pub(crate) fn is_final(&self, pack: &Pack) -> bool {
        pack.is_intact() && pack.receipt.until.is_none() && !self.premature.contains(&pack.name)
    }

    /// Iterates over all packs, also those that are replaced.
    pub fn all(&self) -> impl Iterator<Item = &Pack> + Clone {
        self.days.values().flatten()
    }

    /// Returns the pack with `name`.
    pub fn get(&self, name: PackName) -> Option<&Pack> {
        let packs = self.days.get(&name.span.day)?;
        Some(&packs[packs.binary_search_by_key(&name, |pack| pack.name).ok()?])
    }

    /// Iterates over the packs whose receipts the listing has failed to get.
    pub fn unknown(&self) -> impl Iterator<Item = &Pack> {
        self.all()
            .filter(|pack| matches!(pack.condition, Condition::Unknown(_)))
    }

    /// Iterates over the packs of `days` that readers need, also those that cannot be read.
    pub fn current(&self, days: Range<i64>) -> impl DoubleEndedIterator<Item = &Pack> + Clone {
        let packs = self.days.range(days).flat_map(|(_, packs)| packs);
        packs.filter(|pack| !pack.is_hidden)
    }

    /// Iterates over all packs that readers need.
    pub fn all_current(&self) -> impl DoubleEndedIterator<Item = &Pack> + Clone {
        self.current(i64::MIN..i64::MAX)
    }

    /// Iterates over the packs that are not replaced, and may have rows of `span` and `partition`.
    pub fn overlapping(
        &self,
        span: Span,
        partition: Partition,
    ) -> impl Iterator<Item = &Pack> + Clone {
        self.days
            .get(&span.day)
            .into_iter()
            .flatten()
            .filter(move |pack| {
                pack.replaced.is_none()
                    && pack.name.partition.overlaps(partition)
                    && pack.name.span.slots().overlaps(span.slots())
            })
    }

    /// Iterates over the packs that are not replaced, and may have samples in `range`.
    pub fn around(&self, range: TimeRange) -> impl Iterator<Item = &Pack> + Clone {
        let slots = TimeRange::between(range.start() - HOUR, range.end() + HOUR);
        let packs = self.current(day_of(slots.start())..day_of(slots.end()) + 1);
        packs.filter(move |pack| pack.name.span.slots().overlaps(slots))
    }

    /// Returns the first time for which there are packs or should be some.
    pub fn start(&self) -> Option<Timestamp> {
        let first_day = self.days.keys().next().map(|day| day_start(*day));
        first_day
            .into_iter()
            .chain(self.owners.first().map(|owner| owner.since))
            .min()
    }

    /// Returns the end of the newest pack.
    pub fn end(&self) -> Option<Timestamp> {
        let (_, packs) = self.days.last_key_value()?;
        packs.iter().map(|pack| pack.time().end).max()
    }

    /// Returns the end of the newest span of which all shards are packed, or else since when the owner writes.
    pub fn packed_until(&self) -> Option<Timestamp> {
        let newest = self.all_current().rfind(|pack| self.is_final(pack));
        let day = newest.map_or(0, |pack| pack.name.span.day);
        let recent = (self.current(day - 2..day + 1)).filter(|pack| self.is_final(pack));
        let is_whole = |span: &Span| {
            covers(
                recent.clone().filter(|pack| pack.name.span == *span),
                Partition::ALL,
            )
        };
        let spans = BTreeSet::from_iter(recent.clone().map(|pack| pack.name.span));
        let ends = spans
            .into_iter()
            .filter(is_whole)
            .map(|span| span.time().end);
        ends.chain(self.owner().map(|owner| owner.since)).max()
    }

    /// Returns the shards and times in `time` for which there should be packs: all since the first owner, and earlier imports.
    pub fn expected(&self, time: Range<Timestamp>) -> ShardTimes {
        let since = self.expected_since();
        let mut pairs = ShardTimes::of(ShardSet::ALL, since..Timestamp::MAX);
        let (first, end) = (day_of(time.start), day_of(time.end.min(since)) + 1);
        for pack in self.current(first.min(end)..end) {
            pairs.insert(&pack.name.partition.shards(), pack.name.span.time());
        }
        pairs.within(time)
    }

    /// Returns the time from which on every hour should have a pack.
    pub(crate) fn expected_since(&self) -> Timestamp {
        self.owners
            .first()
            .map_or(Timestamp::MAX, |owner| owner.since)
    }

    /// Returns true if the packs of `span` have all writes to `partition` for which `number` stands on the disk of `node`.
    pub fn has_disk(&self, span: Span, partition: Partition, node: u32, number: u64) -> bool {
        let packs = self.current(span.day..span.day + 1).filter(|pack| {
            pack.name.span == span
                && pack.is_intact()
                && pack.receipt.has_disk(node, number)
                && !self.has_withdrawn_deletion(pack)
        });
        covers(packs, partition)
    }

    /// Returns the number of partitions of the newest packs.
    pub fn n_partitions(&self) -> u32 {
        let newest = self.all_current().next_back();
        newest.map_or(1, |pack| pack.name.partition.n_like_it())
    }

    /// Returns the newest policy of retention with its number.
    pub fn policy(&self) -> Option<(u32, &Policy)> {
        let (number, (_, policy)) = self.policies.last_key_value()?;
        Some((*number, policy))
    }

    /// Returns the time by which ages are judged. Only if both clocks are ahead, it is, too.
    pub fn clock(&self, now: Timestamp) -> Timestamp {
        now.min(self.newest)
    }

    /// Returns the policies that are in force, or were so within [`POLICY_DELAY`].
    fn policies_in_force(&self, now: Timestamp) -> Vec<Arc<Policy>> {
        let mut all = Vec::new();
        for (written, policy) in self.policies.values().rev() {
            all.push(Arc::clone(policy));
            if *written + POLICY_DELAY <= self.clock(now) {
                return all;
            }
        }
        // Before the first policy, everything was kept.
        Vec::new()
    }

    /// Returns the age of each day with packs. It counts only later days with samples, so that a clock that jumps ahead adds one.
    fn ages(&self, now: Timestamp) -> BTreeMap<i64, Millis> {
        let (mut n_later, mut ages) = (0, BTreeMap::new());
        for (day, packs) in self.days.iter().rev() {
            let by_clock = self.clock(now) - day_start(day + 1);
            ages.insert(*day, by_clock.min(Millis::new(n_later * DAY.as_millis())));
            let is_expired = |pack: &Pack| !pack.receipt.expired.is_empty();
            n_later += i64::from(
                packs
                    .iter()
                    .any(|pack| pack.receipt.samples > 0 || is_expired(pack)),
            );
        }
        ages
    }

    /// Returns what has expired of each day before `until`.
    pub(crate) fn expiries(&self, now: Timestamp, until: Timestamp) -> BTreeMap<i64, Expiry> {
        let (policies, ages) = (self.policies_in_force(now), self.ages(now).into_iter());
        ages.filter(|(day, _)| day_start(day + 1) <= until)
            .filter_map(|(day, age)| Some((day, Expiry::of(&policies, age)?)))
            .collect()
    }

    /// Returns the start of the first day whose samples may differ from those of `other`.
    pub fn first_change(&self, other: &Self) -> Option<Timestamp> {
        if !self.deletions.keys().eq(other.deletions.keys()) {
            return self.start().into_iter().chain(other.start()).min();
        }
        let names = |catalog: &Self| {
            BTreeSet::from_iter(
                catalog
                    .all_current()
                    .map(|pack| (pack.name, pack.is_intact())),
            )
        };
        let (own, others) = (names(self), names(other));
        let first = own.symmetric_difference(&others).next();
        first.map(|(name, _)| day_start(name.span.day))
    }
}
