//! Compaction: the segments of two hours become blocks, and their series part of the day's index.
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::atomic::Ordering::Relaxed,
};

use model::{GroupKey, Labels, Millis, TimeRange, Timestamp};
use roaring::RoaringBitmap;
use store::{Entry, MemoryStore, StoreError, StoreErrorKind};

use super::{
    Database,
    blocks::{BlockId, BlockReader, ReadPurpose, StoredBlock},
    damage::Damage,
    delete::{TombstoneSet, Tombstones, hide_deleted},
    families::Families,
    head::Head,
    label_queries::LabelReader,
    select::SeriesReader,
    series_labels::SeriesLabels,
    stats::Counters,
    time_bounds::TimeBounds,
};
use crate::{
    block::{BlockBuilder, BlockHead, Compression, EncodedBlock, compacted_order},
    error::{ErrorKind, TsdbError},
    index::{DayIndex, SeriesSet},
    keys::{FamilyKind, GroupKeyRange},
    pushed::MAX_RUNS,
    row::DictionaryId,
    table::{self, Column, Table},
};

/// The largest number of rows in a block: two hours with more than one row per second. Denser data becomes several
/// blocks.
pub(super) const MAX_ROWS: usize = 8192;
/// The time before a block within which its group surely has another row.
const MAX_ROW_DISTANCE: Millis = Millis::from_seconds(3600);
/// The number of columns that are in memory at once.
const COLUMNS_AT_ONCE: usize = 960;

/// A damaged entry that was skipped.
#[derive(Debug)]
pub(super) struct SkippedEntry {
    /// The group of the entry, if it is known.
    pub(super) group: Option<GroupKey>,
    pub(super) error: TsdbError,
}

/// The segments of one group and dictionary.
type Segments = Vec<(BlockId, BlockHead)>;

/// Turns segments into blocks, and builds the indexes of days.
pub(super) struct Compactor<'d> {
    head: &'d Head,
    families: &'d Families,
    blocks: &'d BlockReader,
    times: &'d TimeBounds,
    damage: &'d Damage,
    tombstones: &'d Tombstones,
    counters: &'d Counters,
    reader: SeriesReader<'d>,
    labels: LabelReader<'d>,
}

impl<'d> Compactor<'d> {
    pub(super) fn new(db: &'d Database) -> Self {
        Self {
            head: &db.head,
            families: &db.families,
            blocks: &db.blocks,
            times: &db.times,
            damage: &db.damage,
            tombstones: &db.tombstones,
            counters: &db.counters,
            reader: SeriesReader::new(db),
            labels: LabelReader::new(db),
        }
    }

    /// Compacts the segments of `period`, whose rows must be flushed and synced. Returns the number of blocks.
    ///
    /// Writes the blocks, adds their series to the day's index, releases the dictionaries that only the segments
    /// needed, and drops the segments. All steps can be repeated after a crash.
    pub(super) fn compact_period(&self, period: i64) -> Result<usize, TsdbError> {
        let family = FamilyKind::Segments.family(period);
        let day = FamilyKind::Blocks.span_at(FamilyKind::Segments.start(period));
        let marks = self.blocks.flush_marks(&family, GroupKeyRange::ALL)?;
        let groups: BTreeSet<GroupKey> = marks.iter().map(|mark| mark.group).collect();
        self.families.ensure(&FamilyKind::Index.family(day))?;
        let mut entries = BlockEntries {
            compactor: self,
            indexed: self.indexed_series(day)?,
            family: &family,
            groups: groups.iter().copied().collect(),
            pending: VecDeque::new(),
            series: SeriesSet::new(),
            n_blocks: 0,
            skipped: Vec::new(),
            error: None,
        };
        let blocks = FamilyKind::Blocks.family(day);
        self.families.ensure(&blocks)?;
        let ingested = self.families.ingest(&blocks, &mut entries);
        if let Some(error) = entries.error {
            return Err(error);
        }
        ingested?;
        let index_entries = self.index_entries(
            FamilyKind::Segments.start(period),
            &entries.series,
            &mut entries.skipped,
        )?;
        self.families.ingest(
            &FamilyKind::Index.family(day),
            index_entries.into_iter().map(Ok),
        )?;
        for SkippedEntry { group, error } in entries.skipped {
            self.times
                .note_inactive_sample(FamilyKind::Segments.start(period + 1));
            self.damage
                .record_loss(group, FamilyKind::Segments.range(period), &error)?;
        }
        let n_blocks = entries.n_blocks;
        for group in groups {
            if group.is_pushed() {
                self.head.release_compacted_pushed(group, period)
            } else {
                self.head.release_compacted(group, period)
            }
        }
        self.families.remove(&family)?;
        self.counters.blocks.fetch_add(n_blocks as u64, Relaxed);
        Ok(n_blocks)
    }

    /// Returns the series in the index of `day`. The result is empty if there are no tombstones, as it is needed only
    /// for them.
    fn indexed_series(&self, day: i64) -> Result<SeriesSet, TsdbError> {
        if self.tombstones.current().is_empty() {
            return Ok(SeriesSet::new());
        }
        match self.families.day_index(day).all_series() {
            Err(error) if error.kind() == ErrorKind::Corrupt => {
                self.damage.mark_index_damaged(day, &error);
                Ok(SeriesSet::new())
            }
            series => series,
        }
    }

    /// Returns the entries that add `series` to the index of the day that contains `start`.
    fn index_entries(
        &self,
        start: Timestamp,
        series: &SeriesSet,
        skipped: &mut Vec<SkippedEntry>,
    ) -> Result<Vec<Entry>, TsdbError> {
        let day = FamilyKind::Index.span_at(start);
        let index = self.families.day_index(day);
        let mut labels = |group, dictionary, ordinals: &RoaringBitmap| {
            self.find_labels(start, group, dictionary, ordinals, skipped)
        };
        match index.additions(series, &mut labels) {
            Err(error) if error.kind() == ErrorKind::Corrupt => {
                // The index will be rebuilt from all blocks, including the new ones.
                self.damage.mark_index_damaged(day, &error);
                Ok(Vec::new())
            }
            entries => entries,
        }
    }

    /// Rebuilds the index of `day` from the blocks and dictionaries of that day.
    pub(super) fn rebuild_index(&self, day: i64) -> Result<(), TsdbError> {
        let mut skipped: Vec<SkippedEntry> = Vec::new();
        let heads = self
            .blocks
            .all_heads(&FamilyKind::Blocks.family(day), &mut |error| {
                skipped.push(SkippedEntry { group: None, error })
            })?;
        let mut series = SeriesSet::new();
        let mut add = |heads: Vec<(BlockId, BlockHead)>| {
            for (id, head) in heads {
                let ordinals = series.entry((id.group, id.dictionary)).or_default();
                ordinals.extend(head.ordinals);
            }
        };
        add(heads);
        // Segments count only if their dictionary was evicted: otherwise the active index lists their series.
        for period in self.families.spans(FamilyKind::Segments) {
            if FamilyKind::Index.span_at(FamilyKind::Segments.start(period)) == day {
                let family = FamilyKind::Segments.family(period);
                let mut heads = self
                    .blocks
                    .all_heads(&family, &mut |error| self.damage.report(&error))?;
                heads.retain(|(id, _)| !self.head.is_in_memory(id.group, id.dictionary));
                add(heads);
            }
        }
        let (empty, family) = (MemoryStore::new(), FamilyKind::Index.family(day));
        let start = FamilyKind::Index.start(day);
        let mut labels = |group, dictionary, ordinals: &RoaringBitmap| {
            self.find_labels(start, group, dictionary, ordinals, &mut skipped)
        };
        let entries = DayIndex::new(&empty, family.clone()).additions(&series, &mut labels)?;
        for SkippedEntry { group, error } in skipped {
            self.damage
                .record_loss(group, FamilyKind::Index.range(day), &error)?;
        }
        self.families.remove(&family)?;
        self.families.ensure(&family)?;
        self.families.ingest(&family, entries.into_iter().map(Ok))?;
        self.labels.load_catalog_of(day)?;
        self.damage.mark_index_intact(day);
        Ok(())
    }

    /// Returns the labels of `ordinals`, ascending, without those that are lost. `start` is within the day of their
    /// data.
    pub(super) fn find_labels(
        &self,
        start: Timestamp,
        group: GroupKey,
        dictionary: DictionaryId,
        ordinals: &RoaringBitmap,
        skipped: &mut Vec<SkippedEntry>,
    ) -> Result<Vec<(u32, Labels)>, TsdbError> {
        let mut found = None;
        self.head.for_each_dictionary(group, |in_memory| {
            if in_memory.id == dictionary {
                found = Some(in_memory.labels_of(ordinals));
            }
        });
        let on_damage = &mut |error| {
            let group = Some(group);
            skipped.push(SkippedEntry { group, error });
        };
        found.map_or_else(
            || {
                self.blocks.load_labels(
                    group,
                    dictionary,
                    ordinals,
                    TimeRange::at(start),
                    on_damage,
                )
            },
            Ok,
        )
    }

    /// Returns the blocks that replace the segments of `group` in `family`, and adds their series to `series`.
    ///
    /// `indexed` are the series in the day's index.
    fn compact_group(
        &self,
        family: &str,
        group: GroupKey,
        indexed: &SeriesSet,
        series: &mut SeriesSet,
        skipped: &mut Vec<SkippedEntry>,
    ) -> Result<Vec<(BlockId, EncodedBlock)>, TsdbError> {
        let mut on_damage = |error| {
            let group = Some(group);
            skipped.push(SkippedEntry { group, error });
        };
        let purpose = ReadPurpose::Maintenance;
        let heads = self
            .blocks
            .heads(purpose, family, group, TimeRange::ALL, &mut on_damage)?;
        let mut by_dictionary: BTreeMap<DictionaryId, Segments> = BTreeMap::new();
        for (id, head) in heads {
            self.times.note_inactive_sample(id.end);
            let segments = by_dictionary.entry(id.dictionary).or_default();
            segments.push((id, head));
        }
        let tombstones = self.tombstones.current();
        let none_indexed = RoaringBitmap::new();
        let mut blocks = Vec::new();
        for (dictionary, segments) in by_dictionary {
            let ordinals: RoaringBitmap = segments.iter().flat_map(|(_, h)| &h.ordinals).collect();
            let order = self.column_order(
                group,
                dictionary,
                &ordinals,
                FamilyKind::range_of(family).start(),
            )?;
            let labels = if tombstones.is_empty() {
                SeriesLabels::default()
            } else {
                let selection = BTreeMap::from([(dictionary, ordinals)]);
                let bounds = segments.iter().map(|(_, head)| head.bounds);
                let bounds = bounds.reduce(TimeRange::union).unwrap_or(TimeRange::ALL);
                self.reader.series_labels(group, &selection, bounds)?
            };
            let key = (group, dictionary);
            let deletions = Deletions {
                indexed: indexed.get(&key).unwrap_or(&none_indexed),
                tombstones: &tombstones,
                labels: &labels,
            };
            for part in split_into_blocks(segments, group.is_pushed()) {
                let mut errors = Vec::new();
                let (present, (end, block)) =
                    self.merge_segments(family, &part, &order, &deletions, &mut |error| {
                        errors.push(error);
                    })?;
                if !errors.is_empty() && !group.is_pushed() {
                    // Rows that lost some of their series would pass for whole ones. The segments stay as they are, so that an
                    // import can replace the damaged ones.
                    errors.iter().for_each(|error| self.damage.report(error));
                    self.damage.note(Some(group), FamilyKind::range_of(family));
                    for (id, head) in &part {
                        let id = *id;
                        series.entry(key).or_default().extend(&head.ordinals);
                        blocks.push((
                            id,
                            self.blocks.copy_block(StoredBlock { family, id, head })?,
                        ));
                    }
                    continue;
                }
                errors.into_iter().for_each(&mut on_damage);
                *series.entry(key).or_default() |= present;
                let positions = part.iter().map(|(id, _)| id.position);
                let id = BlockId {
                    group,
                    end,
                    dictionary,
                    position: positions.max().expect("a block has segments"),
                };
                blocks.push((id, block));
            }
        }
        Ok(blocks)
    }

    /// Returns `ordinals` in the order in which a block stores its columns. `start` is within the day of their data.
    fn column_order(
        &self,
        group: GroupKey,
        id: DictionaryId,
        ordinals: &RoaringBitmap,
        start: Timestamp,
    ) -> Result<Vec<u32>, TsdbError> {
        // Damaged labels are reported when the series are indexed. Their columns come last.
        let mut order =
            compacted_order(self.find_labels(start, group, id, ordinals, &mut Vec::new())?);
        order.extend(ordinals - RoaringBitmap::from_iter(&order));
        Ok(order)
    }

    /// Merges segments of one dictionary into a block with columns in the given order. Returns the ordinals of the
    /// block, its latest time and the block.
    fn merge_segments(
        &self,
        family: &str,
        segments: &[(BlockId, BlockHead)],
        order: &[u32],
        deletions: &Deletions<'_>,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<(RoaringBitmap, (Timestamp, EncodedBlock)), TsdbError> {
        let mut read = |wanted: &RoaringBitmap| {
            let tables = segments.iter().map(|(id, head)| {
                let id = *id;
                let block = StoredBlock { family, id, head };
                let purpose = ReadPurpose::Maintenance;
                let mut table = self.blocks.read_block(purpose, block, wanted, on_damage)?;
                deletions.hide(id.group, &mut table);
                Ok(table)
            });
            tables.collect::<Result<Vec<Table>, TsdbError>>()
        };
        let is_pushed = segments.iter().any(|(id, _)| id.group.is_pushed());
        let concat = if is_pushed {
            table::union::concat
        } else {
            table::concat
        };
        let rows = concat(read(&RoaringBitmap::new())?).rows;
        let dictionary = segments.first().map(|(id, _)| id.dictionary);
        let first = dictionary.zip(rows.first().map(|row| row.at));
        let is_deleted = |column: &Column| {
            first.is_some_and(|(dictionary, at)| deletions.cover(dictionary, at, column))
        };
        let mut present = RoaringBitmap::new();
        let mut builder = BlockBuilder::new(rows, Compression::Small);
        for ordinals in order.chunks(COLUMNS_AT_ONCE) {
            let wanted: RoaringBitmap = ordinals.iter().copied().collect();
            let columns = concat(read(&wanted)?).columns;
            let mut columns: BTreeMap<u32, _> =
                columns.into_iter().map(|c| (c.ordinal.0, c)).collect();
            let in_order = ordinals.iter().filter_map(|o| columns.remove(o));
            for column in in_order.filter(|column| !is_deleted(column)) {
                present.insert(column.ordinal.0);
                builder.push(column);
            }
        }
        Ok((present, builder.finish()))
    }
}

/// Distributes segments to blocks of a bounded number of rows.
fn split_into_blocks(mut segments: Segments, is_pushed: bool) -> Vec<Segments> {
    let max_rows = if is_pushed { MAX_RUNS } else { MAX_ROWS };
    // Blocks may overlap in time. The one with the older samples must have the lower position, since the first value of
    // a pushed sample wins.
    segments.sort_by_key(|(id, _)| (id.position, id.end));
    let (mut blocks, mut n_rows): (Vec<Segments>, _) = (Vec::new(), 0);
    for segment in segments {
        let n_new = segment.1.rows.len();
        match blocks.last_mut() {
            Some(block) if n_rows + n_new <= max_rows => {
                n_rows += n_new;
                block.push(segment);
            }
            _ => {
                n_rows = n_new;
                blocks.push(vec![segment]);
            }
        }
    }
    blocks
}

/// The deletions that concern the series of one dictionary.
struct Deletions<'a> {
    /// The series in the day's index. They keep their columns, since an index never shrinks.
    indexed: &'a RoaringBitmap,
    tombstones: &'a TombstoneSet,
    labels: &'a SeriesLabels,
}

impl Deletions<'_> {
    /// Replaces the deleted samples of `table`.
    fn hide(&self, group: GroupKey, table: &mut Table) {
        let dictionary = table.dictionary;
        let labels = |ordinal| self.labels.get(dictionary, ordinal);
        hide_deleted(self.tombstones, group, table, labels);
    }

    /// Returns true if a column can be removed from a block whose first row is at `first`.
    ///
    /// All its samples must be deleted, and also those shortly before the block. Otherwise the absence of the series
    /// from the block would look like its end.
    fn cover(&self, dictionary: DictionaryId, first: Timestamp, column: &Column) -> bool {
        let values = column.values.to_numbers();
        if self.indexed.contains(column.ordinal.0)
            || !values.iter().all(|value| model::is_deleted_nan(*value))
        {
            return false;
        }
        let labels = self.labels.get(dictionary, column.ordinal);
        labels.is_some_and(|labels| {
            let mut tombstones = self.tombstones.values();
            tombstones.any(|t| t.range.start() + MAX_ROW_DISTANCE <= first && t.selects(labels))
        })
    }
}

/// Compacts a family of segments group by group and returns the entries of all blocks in the order of their keys.
struct BlockEntries<'a> {
    compactor: &'a Compactor<'a>,
    /// The series in the day's index.
    indexed: SeriesSet,
    family: &'a str,
    /// The groups that are not compacted yet.
    groups: VecDeque<GroupKey>,
    /// The remaining entries of the current group.
    pending: VecDeque<Entry>,
    /// The series of all blocks so far.
    series: SeriesSet,
    n_blocks: usize,
    skipped: Vec<SkippedEntry>,
    /// Why the iteration ended early.
    error: Option<TsdbError>,
}

impl Iterator for BlockEntries<'_> {
    type Item = Result<Entry, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(entry) = self.pending.pop_front() {
                return Some(Ok(entry));
            }
            let group = self.groups.pop_front()?;
            match self.compactor.compact_group(
                self.family,
                group,
                &self.indexed,
                &mut self.series,
                &mut self.skipped,
            ) {
                Ok(blocks) => {
                    self.n_blocks += blocks.len();
                    let blocks = blocks.into_iter().flat_map(|(id, b)| id.entries(b));
                    let mut entries: Vec<Entry> = blocks.collect();
                    entries.sort();
                    entries.dedup_by(|a, b| a.0 == b.0);
                    self.pending = entries.into();
                }
                Err(error) => {
                    // The store needs a `StoreError` to stop; the caller returns the original error.
                    self.error = Some(error);
                    let attempt = format!("compact the family {}", self.family);
                    return Some(Err(StoreError::new(StoreErrorKind::Unavailable, attempt)));
                }
            }
        }
    }
}
