//! Lets a transfer skip the rows that its receiver has already.
//!
//! The receiver sends an **inventory**: a digest for each group and range of time that it stores. The source computes its own digests for the
//! same ranges, and sends only the ranges in which they differ.
//!
//! A digest covers the slots and stamps of scraped rows, and the series, times and values of pushed samples. It does not depend on how they
//! are divided into blocks, but a pushed sample that is stored twice counts twice. Digests that differ only cost a transfer.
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

/// Computes the digests of some ranges of one group.
struct Digester<'d> {
    db: &'d Tsdb,
    reader: &'d StoreReader<'d>,
    group: GroupKey,
    tombstones: TombstoneSet,
    /// Disjoint and ascending.
    ranges: &'d [TimeRange],
    /// For each range, the sum of the hashes so far, or `None` if it has damaged data.
    sums: Vec<Option<u64>>,
    /// The best stamp of each slot of a scraped group.
    stamps: BTreeMap<Timestamp, Stamp>,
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
        let mut entries = Vec::new();
        for group in groups
            .into_iter()
            .filter(|group| group.is_pushed() || is_long(range))
        {
            entries
                .extend(self.describe(group, &self.block_ranges(group, scope.ranges_of(group))?)?);
            if entries.len() >= MAX_ENTRIES {
                break;
            }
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
        let own = self.describe(group, &ranges)?.into_iter();
        Ok(own
            .filter(|entry| theirs.contains(entry))
            .map(|entry| entry.slots)
            .collect())
    }

    /// Returns the periods of the blocks with rows in `wanted`, and the days of the sealed ones.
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
                    let kind = if head.sealed.is_some() {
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

    /// Returns an entry for each of the disjoint and ascending `ranges` that has no damaged data.
    fn describe(
        &self,
        group: GroupKey,
        ranges: &[TimeRange],
    ) -> Result<Vec<InventoryEntry>, TsdbError> {
        let day = |range: &TimeRange| FamilyKind::Blocks.span_at(range.start());
        let mut entries = Vec::new();
        for ranges in ranges.chunk_by(|a, b| day(a) == day(b)) {
            let reader = self.reader(ReadPurpose::Maintenance);
            let digester = Digester {
                db: self,
                reader: &reader,
                group,
                tombstones: self.tombstones.current(),
                ranges,
                sums: vec![Some(0); ranges.len()],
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
                        let selection =
                            GroupSelection::from([(table.dictionary, ordinals.collect())]);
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
            );
        }
        Ok(self.sums)
    }

    fn add_block(&mut self, mut block: StoredBlock) -> Result<(), TsdbError> {
        let slots = block.head.slots();
        let index = self.index_of(slots.start());
        let counts_whole = index.is_some_and(|index| self.ranges[index].contains(slots.end()))
            && !self
                .tombstones
                .values()
                .any(|tombstone| tombstone.range.overlaps(slots));
        match block.head.sealed.as_ref().filter(|_| counts_whole) {
            _ if !self.group.is_pushed() => self.add_rows(&block.head.rows),
            Some(sealed) => self.add(index, sealed.digest),
            None => return self.decode_block(&block),
        }
        // Only the checksums are verified.
        block.head.narrow_to(0..0);
        if !self.db.is_intact(&block)? {
            self.give_up(slots);
        }
        Ok(())
    }

    fn decode_block(&mut self, block: &StoredBlock) -> Result<(), TsdbError> {
        let selection = GroupSelection::from([(block.id.dictionary, block.ordinals())]);
        let labels = self
            .reader
            .series_labels(self.group, &selection, block.head.bounds)?;
        for batch in block.head.batches() {
            let (table, errors) = self.reader.decode(block, &batch)?;
            self.add_samples(table, &labels);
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
                    .for_each(|(row, hash)| self.add(indexes[row], hash)),
                None => self.give_up(TimeRange::ALL),
            }
        }
    }

    fn index_of(&self, slot: Timestamp) -> Option<usize> {
        self.ranges.iter().position(|range| range.contains(slot))
    }

    fn add(&mut self, index: Option<usize>, hash: u64) {
        if let Some(sum) = index.and_then(|index| self.sums[index].as_mut()) {
            *sum = sum.wrapping_add(hash);
        }
    }

    fn give_up(&mut self, damaged: TimeRange) {
        for (range, sum) in self.ranges.iter().zip(&mut self.sums) {
            *sum = sum.filter(|_| !range.overlaps(damaged));
        }
    }
}
