//! Lets a transfer skip the rows that its receiver has already.
//!
//! The receiver sends an **inventory**: a digest for each group and range of time that it stores. The source computes its own digests for the
//! same ranges, and sends only the ranges in which they differ.
//!
//! A digest covers the slots and stamps of scraped rows, and the series, times and values of pushed samples. It does not depend on how they
//! are divided into blocks, but a pushed sample that is stored twice counts twice. Digests that differ only cost a transfer.
//!
//! Sealed and received blocks store their share of the digest, so that comparing an import decodes none of its samples.
//! Only a receiver that may be repairing damage reads the columns of such blocks, to leave out the damaged ones.
use roaring::RoaringBitmap;
use std::{
    collections::{BTreeMap, BTreeSet},
    hash::BuildHasher as _,
};

use foldhash::quality::FixedState;
use model::{GroupKey, Millis, RowHeader, Shard, Stamp, TimeRange, Timestamp};

use super::scope::{Scope, merged};
use crate::{
    db::{
        Tsdb,
        read::{
            cursor::Part,
            select::GroupSelection,
            series_labels::SeriesLabels,
            store_reader::{ReadPurpose, StoreReader},
        },
        state::{arrivals::Arrival, stored_block::StoredBlock, tombstones::TombstoneSet},
        upkeep::seal::has_ended,
    },
    error::TsdbError,
    keys::FamilyKind,
    pushed::digest,
    table::{RowRange, Table},
};

/// An inventory ends after this many entries, so that it fits into a message. The source sends the other groups whole.
const MAX_ENTRIES: usize = 500_000;

/// Identifies the intact rows that a database has of a group in a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InventoryEntry {
    /// The group.
    pub group: GroupKey,
    /// The slots of the rows.
    pub slots: TimeRange,
    /// A hash of the rows.
    pub digest: u64,
}

/// Whether a block counts without a look at its columns and labels.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Trust {
    /// As in the coverage. Queries and scrubbing find damage.
    Heads,
    /// Only if all checksums are right.
    Verified,
}

/// Computes the digests of some ranges of one group.
struct Digester<'d> {
    db: &'d Tsdb,
    reader: &'d StoreReader<'d>,
    group: GroupKey,
    trust: Trust,
    tombstones: TombstoneSet,
    /// Disjoint and ascending.
    ranges: &'d [TimeRange],
    /// For each range, the hashes so far, or `None` if it has damaged data.
    sums: Vec<Option<Sums>>,
    /// The series of the blocks that were not decoded. Their labels are checked once, at the end.
    unchecked: GroupSelection,
    /// The best stamp of each slot of a scraped group.
    stamps: BTreeMap<Timestamp, Stamp>,
}

/// The sums of the hashes of the rows in one range.
#[derive(Clone, Copy, Default)]
struct Sums {
    sealed: u64,
    unsealed: u64,
}

impl Sums {
    /// The sources of a volume stay until their last reader has ended. They have the same samples, which count once.
    fn digest(self) -> u64 {
        if self.sealed == self.unsealed {
            self.sealed
        } else {
            self.sealed.wrapping_add(self.unsealed)
        }
    }
}

/// Returns true if the scraped rows of `range` are worth comparing. Those of a shorter one are a part of one block.
pub(super) fn is_long(range: TimeRange) -> bool {
    range.end() - range.start() >= FamilyKind::Segments.span_length()
}

impl Tsdb {
    /// Describes what this database has of the export of `shards` in `range` from one with these `arrivals`, by ascending group and time.
    ///
    /// # Errors
    /// An error of the store.
    pub fn inventory(
        &self,
        shards: impl IntoIterator<Item = Shard>,
        range: TimeRange,
        arrivals: &[Arrival],
    ) -> Result<Vec<InventoryEntry>, TsdbError> {
        let scope = Scope::of_arrivals(shards, range, arrivals);
        let days = scope.group_days(&self.reader(ReadPurpose::Maintenance))?;
        let groups: BTreeSet<GroupKey> = days.into_iter().map(|(group, _)| group).collect();
        // A long range may be that of damage that an earlier process has found.
        let trust = if is_long(range) || self.damage.has_places() {
            Trust::Verified
        } else {
            Trust::Heads
        };
        let mut entries = Vec::new();
        for group in groups
            .into_iter()
            .filter(|group| group.is_pushed() || is_long(range))
        {
            let ranges = self.block_ranges(group, scope.ranges_of(group))?;
            entries.extend(self.describe(group, &ranges, trust)?);
            if entries.len() >= MAX_ENTRIES {
                break;
            }
        }
        Ok(entries)
    }

    /// Like [`Self::inventory`], for [`Self::export_slots`] of at most a day.
    ///
    /// # Errors
    /// An error of the store.
    pub fn inventory_of_slots(
        &self,
        shards: impl IntoIterator<Item = Shard>,
        range: TimeRange,
    ) -> Result<Vec<InventoryEntry>, TsdbError> {
        let mut entries = Vec::new();
        let shards = BTreeSet::from_iter(shards);
        let groups = self.groups(|shard| shards.contains(&shard), range)?;
        for group in groups.into_iter().take(MAX_ENTRIES) {
            entries.extend(self.describe(group, &[range], Trust::Heads)?);
        }
        Ok(entries)
    }

    /// Returns the ranges of `theirs`, the inventory of `group` elsewhere, for which this database has the same rows.
    pub(super) fn equal_ranges(
        &self,
        group: GroupKey,
        theirs: &[InventoryEntry],
    ) -> Result<Vec<TimeRange>, TsdbError> {
        let ranges = merged(
            theirs.iter().map(|entry| entry.slots).collect(),
            Millis::ZERO,
        );
        // If the receiver has the rows, it does not matter whether they are still intact here.
        let own = self.describe(group, &ranges, Trust::Heads)?.into_iter();
        Ok(own
            .filter(|entry| theirs.contains(entry))
            .map(|entry| entry.slots)
            .collect())
    }

    /// Returns the periods of the blocks with rows in `wanted`, and the days of those that are sealed, or may be so at the source. That
    /// would have to decode a sealed block to compare its periods.
    fn block_ranges(
        &self,
        group: GroupKey,
        wanted: &[TimeRange],
    ) -> Result<Vec<TimeRange>, TsdbError> {
        let shelf = self.families.volumes.shelf();
        let reader = self.reader(ReadPurpose::Maintenance);
        let mut ranges = Vec::new();
        for range in wanted {
            for part in reader.cursor(group, RowRange::Slots(*range)).parts(&shelf) {
                if let Part::Stored(StoredBlock { head, .. }) = part?
                    && head.slots().overlaps(*range)
                {
                    let day = FamilyKind::Blocks.span_at(head.slots().start());
                    let is_due = group.is_pushed()
                        && has_ended(day, self.times.now())
                        && range.union(FamilyKind::Blocks.range(day)) == *range;
                    let kind = if head.sealed.is_some() || is_due {
                        FamilyKind::Blocks
                    } else {
                        FamilyKind::Segments
                    };
                    let span = |slot| kind.range(kind.span_at(slot));
                    ranges.push(span(head.slots().start()).union(span(head.slots().end())));
                }
            }
        }
        Ok(merged(ranges, Millis::ZERO))
    }

    /// Returns an entry for each of the disjoint and ascending `ranges` in which no damaged data was met.
    fn describe(
        &self,
        group: GroupKey,
        ranges: &[TimeRange],
        trust: Trust,
    ) -> Result<Vec<InventoryEntry>, TsdbError> {
        let day = |range: &TimeRange| FamilyKind::Blocks.span_at(range.start());
        let mut entries = Vec::new();
        for ranges in ranges.chunk_by(|a, b| day(a) == day(b)) {
            let reader = self.reader(ReadPurpose::Maintenance);
            let digester = Digester {
                db: self,
                reader: &reader,
                group,
                trust,
                tombstones: self.tombstones.current(),
                ranges,
                sums: vec![Some(Sums::default()); ranges.len()],
                unchecked: GroupSelection::new(),
                stamps: BTreeMap::new(),
            };
            let digests = ranges
                .iter()
                .zip(digester.run()?)
                .filter(|_| reader.n_skipped() == 0);
            entries.extend(digests.filter_map(|(slots, digest)| {
                Some(InventoryEntry {
                    group,
                    slots: *slots,
                    digest: digest?,
                })
            }));
        }
        Ok(entries)
    }
}

impl Digester<'_> {
    fn run(mut self) -> Result<Vec<Option<u64>>, TsdbError> {
        let all = self.ranges[0].union(self.ranges[self.ranges.len() - 1]);
        let shelf = self.db.families.volumes.shelf();
        let cursor = self.reader.cursor(self.group, RowRange::Slots(all));
        for part in cursor.parts(&shelf) {
            match part? {
                Part::Stored(block) if !block.head.slots().overlaps(all) => {}
                Part::Stored(block) => self.add_block(block)?,
                Part::Head if self.group.is_pushed() => {
                    for table in cursor.read_whole(Part::Head)? {
                        let ordinals = table.columns.iter().map(|column| column.ordinal.0);
                        let selection = GroupSelection::of(
                            table.dictionary,
                            RoaringBitmap::from_iter(ordinals),
                        );
                        self.add_samples(
                            table,
                            &self.reader.series_labels(self.group, &selection, all)?,
                        );
                    }
                }
                Part::Head => self.add_rows(&cursor.headers(Part::Head)),
            }
        }
        for (slot, stamp) in std::mem::take(&mut self.stamps) {
            self.add(
                self.index_of(slot),
                FixedState::default().hash_one((slot, stamp)),
                false,
            );
        }
        if !self
            .reader
            .has_intact_labels(self.group, &self.unchecked, all)?
        {
            self.give_up(all);
        }
        Ok(Vec::from_iter(
            self.sums.iter().map(|sums| sums.map(Sums::digest)),
        ))
    }

    fn add_block(&mut self, mut block: StoredBlock) -> Result<(), TsdbError> {
        let slots = block.head.slots();
        let index = self.index_of(slots.start());
        let counts_whole = index.is_some_and(|index| self.ranges[index].contains(slots.end()))
            && !self
                .tombstones
                .values()
                .any(|tombstone| tombstone.range.overlaps(slots));
        if !self.group.is_pushed() {
            self.add_rows(&block.head.rows);
        } else if counts_whole && let Some(digest) = self.reader.digest(&block)? {
            self.add(index, digest, block.head.sealed.is_some());
        } else {
            return self.decode_block(&block);
        }
        if self.trust == Trust::Heads {
            return Ok(());
        }
        *self.unchecked.of_mut(block.id.dictionary) |= block.ordinals();
        // Only the checksums are verified.
        block.head.narrow_to(0..0);
        if !self.reader.has_intact_columns(&block)? {
            self.give_up(slots);
        }
        Ok(())
    }

    fn decode_block(&mut self, block: &StoredBlock) -> Result<(), TsdbError> {
        let selection = GroupSelection::of(block.id.dictionary, block.ordinals());
        let labels = self
            .reader
            .series_labels(self.group, &selection, block.head.bounds)?;
        for batch in block.head.batches() {
            let (columns, errors) = self.reader.decode(block, &batch)?;
            self.add_samples(block.table(columns), &labels);
            if !errors.is_empty() {
                self.give_up(block.head.slots());
            }
        }
        Ok(())
    }

    fn add_rows(&mut self, rows: &[RowHeader]) {
        for row in rows {
            let best = self.stamps.entry(row.slot).or_insert(row.stamp);
            if row.stamp.supersedes(best) {
                *best = row.stamp;
            }
        }
    }

    fn add_samples(&mut self, mut table: Table, labels: &SeriesLabels) {
        labels.hide_deleted(&self.tombstones, self.group, &mut table);
        let indexes: Vec<_> = table
            .rows
            .iter()
            .map(|row| self.index_of(row.slot))
            .collect();
        for column in &table.columns {
            match labels.get(table.dictionary, column.ordinal) {
                Some(labels) => digest::of_samples(labels, &table.rows, column)
                    .for_each(|(row, hash)| self.add(indexes[row], hash, table.is_sealed)),
                None => self.give_up(TimeRange::ALL),
            }
        }
    }

    fn index_of(&self, slot: Timestamp) -> Option<usize> {
        self.ranges.iter().position(|range| range.contains(slot))
    }

    fn add(&mut self, index: Option<usize>, hash: u64, is_sealed: bool) {
        if let Some(sums) = index.and_then(|index| self.sums[index].as_mut()) {
            let sum = if is_sealed {
                &mut sums.sealed
            } else {
                &mut sums.unsealed
            };
            *sum = sum.wrapping_add(hash);
        }
    }

    fn give_up(&mut self, damaged: TimeRange) {
        for (range, sum) in self.ranges.iter().zip(&mut self.sums) {
            *sum = sum.filter(|_| !range.overlaps(damaged));
        }
    }
}
