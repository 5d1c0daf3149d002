//! Export: all rows of some shards, for an ingester that lacks them.
use std::{
    collections::{BTreeSet, btree_set},
    sync::Arc,
};

use model::{GroupKey, GroupSlice, Millis, Shard, TimeRange};

use super::{
    Database, SealedGroup,
    arrivals::{Arrival, sampled_range, with_spread},
    delete::TombstoneSet,
    select::SeriesReader,
};
use crate::{error::TsdbError, keys::FamilyKind, volume::Volume};

/// The data selected by [`Tsdb::export`](super::Tsdb::export). It is read during the iteration.
#[derive(Debug)]
pub struct Export {
    inner: Arc<Database>,
    /// The groups and days that are not read yet.
    parts: btree_set::IntoIter<(GroupKey, i64)>,
    /// The slots of scraped rows.
    range: TimeRange,
    /// The timestamps of pushed samples.
    sampled: TimeRange,
    arrivals: Vec<Arrival>,
    tombstones: TombstoneSet,
    errors: Vec<TsdbError>,
    /// The groups of volumes that [`Self::next_sealed`] may still return, and those that it has returned.
    sealed: BTreeSet<(Volume, GroupKey)>,
    copied: BTreeSet<(Volume, GroupKey)>,
}

impl Export {
    /// Returns the rows of `range`, and the pushed samples that arrived in or around it.
    pub(super) fn of_arrivals(
        inner: &Arc<Database>,
        shards: impl IntoIterator<Item = Shard>,
        range: TimeRange,
    ) -> Result<Self, TsdbError> {
        let arrived = with_spread(range);
        let arrivals = inner.arrivals.in_range(arrived);
        let sampled = sampled_range(arrived, &arrivals);
        Self::new(inner, shards, range, sampled, arrivals)
    }

    /// Returns the scraped rows of `shards` in `range`, and their pushed samples in `sampled`, which must include `range`.
    pub(super) fn new(
        inner: &Arc<Database>,
        shards: impl IntoIterator<Item = Shard>,
        range: TimeRange,
        sampled: TimeRange,
        arrivals: Vec<Arrival>,
    ) -> Result<Self, TsdbError> {
        let shards: BTreeSet<Shard> = shards.into_iter().collect();
        // Read before the data: a tombstone is removed only after the data was rewritten without the deleted samples.
        let tombstones = inner.tombstones.current();
        let mut errors = inner
            .damage
            .losses(range, |group| shards.contains(&group.shard()));
        let parts = SeriesReader::new(inner)
            .stored_parts(&shards, sampled, &mut |error| errors.push(error))?;
        let shelf = inner.families.volumes.shelf();
        let is_long =
            range.end() - range.start() >= FamilyKind::Blocks.span_length() - Millis::new(1);
        let whole = |(group, day): &(GroupKey, i64)| {
            let volume = shelf.of_day(*day)?;
            // More pushed samples do no harm, and a few of a volume would keep its other rows from being copied as they are.
            let wanted = if group.is_pushed() { sampled } else { range };
            let is_wanted =
                wanted.union(volume.range()) == wanted || (group.is_pushed() && is_long);
            is_wanted.then_some((volume, *group))
        };
        Ok(Self {
            sealed: parts.iter().filter_map(whole).collect(),
            copied: BTreeSet::new(),
            inner: Arc::clone(inner),
            parts: parts.into_iter(),
            range,
            sampled,
            arrivals,
            tombstones,
            errors,
        })
    }

    /// Returns the next group that can be copied from a volume without decoding it. The iteration leaves out what this has returned before.
    ///
    /// # Errors
    /// An error of the store.
    pub fn next_sealed(&mut self) -> Result<Option<SealedGroup>, TsdbError> {
        while let Some((volume, group)) = self.sealed.pop_first() {
            if !self.tombstones.values().any(|t| t.concerns(volume))
                && let Some(sealed) = SealedGroup::read(&self.inner, volume, group)?
            {
                self.copied.insert((volume, group));
                return Ok(Some(sealed));
            }
        }
        Ok(None)
    }

    /// Returns when pushed samples arrived that are much older or newer than their arrival. [`Tsdb::import`](super::Tsdb::import) needs it, so
    /// that the importer can export them in turn.
    pub fn arrivals(&self) -> &[Arrival] {
        &self.arrivals
    }
}

impl Iterator for Export {
    type Item = Result<GroupSlice, TsdbError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(error) = self.errors.pop() {
                return Some(Err(error));
            }
            let (group, day) = self.parts.next()?;
            let wanted = if group.is_pushed() {
                self.sampled
            } else {
                self.range
            };
            let Some(slots) = common_range(wanted, FamilyKind::Blocks.range(day)) else {
                continue;
            };
            let errors = &mut self.errors;
            let mut on_damage = |error: TsdbError| {
                self.inner.damage.report(&error);
                errors.push(error.for_group(group));
            };
            let shelf = self.inner.families.volumes.shelf();
            let read = SeriesReader::new(&self.inner).read_all_series_on(
                &shelf.filter(|volume| !self.copied.contains(&(volume, group))),
                group,
                slots,
                &self.tombstones,
                &mut on_damage,
            );
            match read {
                Ok(Some(slice)) => return Some(Ok(slice)),
                Ok(None) => {}
                Err(error) => return Some(Err(error.for_group(group))),
            }
        }
    }
}

fn common_range(a: TimeRange, b: TimeRange) -> Option<TimeRange> {
    TimeRange::new(a.start().max(b.start()), a.end().min(b.end())).ok()
}

impl SeriesReader<'_> {
    /// Returns the groups in `shards` that may have data with slots in `range`, each with the days of that data.
    ///
    /// Memory comes first, then segments, blocks and volumes: data moves in this order, so that none is missed.
    pub(super) fn stored_parts(
        &self,
        shards: &BTreeSet<Shard>,
        range: TimeRange,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<BTreeSet<(GroupKey, i64)>, TsdbError> {
        let shelf = self.families.volumes.shelf();
        let mut parts = self.head.parts_in_memory();
        parts.retain(|(group, _)| shards.contains(&group.shard()));
        for family in self.families.with_slots_in(&shelf, range) {
            let (slots, day) = (FamilyKind::range_of(&family), |at| {
                FamilyKind::Blocks.span_at(at)
            });
            let days = day(slots.start().max(range.start()))..=day(slots.end().min(range.end()));
            let mut next = Some(GroupKey(0));
            while let Some(from) = next {
                let Some(group) = self.blocks.first_group(&family, from, on_damage)? else {
                    break;
                };
                next = if shards.contains(&group.shard()) {
                    parts.extend(days.clone().map(|day| (group, day)));
                    group.0.checked_add(1).map(GroupKey)
                } else {
                    // Skips the groups of all shards that are not wanted.
                    let mut later = shards.range(group.shard()..);
                    later.next().map(|shard| GroupKey(u64::from(shard.0) << 48))
                };
            }
        }
        Ok(parts)
    }
}
