//! Rewrites the rows of one group as sealed blocks with one dictionary.
use std::collections::BTreeMap;

use foldhash::HashMap;
use model::{GroupKey, Labels, TimeRange, Timestamp};
use roaring::RoaringBitmap;

use super::job::Output;
use crate::{
    block::{BlockBuilder, compacted_order},
    db::{
        Tsdb,
        read::{
            select::GroupSelection,
            series_labels::SeriesLabels,
            store_reader::ReadPurpose,
            volume::{LABELS_PER_CHUNK, labels_key},
        },
        state::{
            stored_block::{BlockId, StoredBlock},
            tombstones::{TombstoneSet, is_removable},
        },
        upkeep::compact::MAX_ROWS,
    },
    dictionary,
    error::TsdbError,
    keys::FamilyKind,
    pushed::digest,
    row::{DictionaryId, Ordinal},
    table::{self, Column, RowRange, Table},
    volume::{Volume, range_of_days},
};

/// The number of samples that are decoded at once.
const SAMPLES_AT_ONCE: usize = 2 << 20;
/// Blocks of a group with many series have fewer rows, since a block is in memory until it is complete.
const SAMPLES_PER_BLOCK: usize = 128 << 20;
const MIN_ROWS: usize = 512;

/// A group that is being sealed.
#[derive(Debug)]
pub(super) struct GroupSealer {
    volume: Volume,
    group: GroupKey,
    since: Timestamp,
    /// The first day that is not written yet.
    next_day: i64,
    /// The dictionary so far.
    ordinals: HashMap<Labels, u32>,
}

/// The sources of some days, and the series in them.
struct Sources {
    group: GroupKey,
    blocks: Vec<StoredBlock>,
    labels: SeriesLabels,
    tombstones: TombstoneSet,
    /// The label sets in the order of the new columns, each with its places in the dictionaries of the sources.
    series: Vec<(Labels, Vec<(DictionaryId, u32)>)>,
}

impl GroupSealer {
    pub(super) fn new(volume: Volume, group: GroupKey, since: Option<Timestamp>) -> Self {
        Self {
            volume,
            group,
            since: since.unwrap_or(Timestamp::MIN),
            next_day: volume.first_day,
            ordinals: HashMap::default(),
        }
    }

    /// Writes as many days as fit into a block, or one day as several blocks. Returns true if days are left.
    pub(super) fn write_next_days(
        &mut self,
        db: &Tsdb,
        families: &[String],
        output: &mut Output<'_>,
    ) -> Result<bool, TsdbError> {
        let (mut blocks, mut slots, mut max_rows) =
            (Vec::<StoredBlock>::new(), Vec::new(), MAX_ROWS);
        while self.volume.days().contains(&self.next_day) {
            let (mut new, of_day) = self.sources_of_day(db, families)?;
            let n_columns = new.iter().map(|source| source.head.ordinals.len()).max();
            let fitting =
                (SAMPLES_PER_BLOCK / n_columns.unwrap_or(0).max(1)).clamp(MIN_ROWS, max_rows);
            if !slots.is_empty() && slots.len() + of_day.len() > fitting {
                break;
            }
            // A sealed block may have rows of several days.
            new.retain(|a| !blocks.iter().any(|b| a.id == b.id && a.family == b.family));
            blocks.extend(new);
            slots.extend(of_day);
            (max_rows, self.next_day) = (fitting, self.next_day + 1);
        }
        if !slots.is_empty() {
            let sources = Sources::load(db, self.group, blocks)?;
            for slots in slots.chunks(slots.len().div_ceil(slots.len().div_ceil(max_rows))) {
                let range = TimeRange::between(slots[0], slots[slots.len() - 1]);
                self.write_block(db, &sources, range, output)?;
            }
        }
        let has_more = self.volume.days().contains(&self.next_day);
        if !has_more {
            self.write_labels(output)?;
        }
        Ok(has_more)
    }

    /// Returns the blocks with rows of the next day, and the distinct slots of these rows.
    fn sources_of_day(
        &self,
        db: &Tsdb,
        families: &[String],
    ) -> Result<(Vec<StoredBlock>, Vec<Timestamp>), TsdbError> {
        let day = range_of_days(&(self.next_day..self.next_day + 1));
        let reader = db.reader(ReadPurpose::Maintenance);
        let (mut sources, mut slots) = (Vec::new(), Vec::new());
        let families = families
            .iter()
            .filter(|family| FamilyKind::range_of(family).overlaps(day));
        for block in reader
            .cursor(self.group, RowRange::Slots(day))
            .within(families)
        {
            let block = block?;
            if block.head.slots().overlaps(day) {
                let own = block.head.rows.iter().map(|row| row.slot);
                slots.extend(own.filter(|slot| day.contains(*slot) && self.since <= *slot));
                sources.push(block);
            }
        }
        reader.require_intact()?;
        slots.sort();
        slots.dedup();
        Ok((sources, slots))
    }

    /// Writes the rows with slots in `range` as a block.
    fn write_block(
        &mut self,
        db: &Tsdb,
        sources: &Sources,
        range: TimeRange,
        output: &mut Output<'_>,
    ) -> Result<(), TsdbError> {
        let (group, rows) = (self.group, sources.read(db, range, &[])?.rows);
        let mut builder = BlockBuilder::sealed(group, rows.clone(), sources.series.len());
        for series in sources.series.chunks(SAMPLES_AT_ONCE / rows.len()) {
            for mut column in sources.read(db, range, series)?.columns {
                let (labels, _) = &series[column.ordinal.0 as usize];
                if is_removable(&sources.tombstones, labels, rows[0].at, &column) {
                    continue;
                }
                output.n_samples += column.values.numbers_mut().len();
                if group.is_pushed() {
                    builder.add_to_digest(digest::of_column(labels, &rows, &column));
                }
                let next = self.ordinals.len() as u32;
                column.ordinal = Ordinal(*self.ordinals.entry(labels.clone()).or_insert(next));
                builder.push(column);
            }
        }
        let (end, block) = builder.finish();
        let id = BlockId {
            group,
            end,
            dictionary: self.volume.dictionary,
            position: range.start().as_millis(),
        };
        id.entries(block).try_for_each(|entry| output.push(entry))
    }

    fn write_labels(&mut self, output: &mut Output<'_>) -> Result<(), TsdbError> {
        let mut all = vec![Labels::empty(); self.ordinals.len()];
        for (labels, ordinal) in self.ordinals.drain() {
            all[ordinal as usize] = labels;
        }
        let chunks = all.chunks(LABELS_PER_CHUNK as usize);
        for (chunk, first) in chunks.zip((0..).step_by(LABELS_PER_CHUNK as usize)) {
            output.push((labels_key(self.group, first), dictionary::encode(chunk)))?;
        }
        Ok(())
    }
}

impl Sources {
    /// Finds the series of `blocks`. Those whose labels were lost are left out.
    fn load(db: &Tsdb, group: GroupKey, blocks: Vec<StoredBlock>) -> Result<Self, TsdbError> {
        let mut selection = GroupSelection::new();
        for StoredBlock { id, head, .. } in &blocks {
            let ordinals = selection.entry(id.dictionary).or_default();
            ordinals.extend(&*head.ordinals);
        }
        let slots = blocks.iter().map(|source| source.head.slots());
        let slots = slots.reduce(TimeRange::union).unwrap_or(TimeRange::ALL);
        let reader = db.reader(ReadPurpose::Maintenance);
        let labels = reader.series_labels(group, &selection, slots)?;
        reader.require_intact()?;
        let mut places: BTreeMap<&Labels, Vec<(DictionaryId, u32)>> = BTreeMap::new();
        for (id, ordinals) in &selection {
            for ordinal in ordinals {
                if let Some(labels) = labels.get(*id, Ordinal(ordinal)) {
                    places.entry(labels).or_default().push((*id, ordinal));
                }
            }
        }
        let mut all: Vec<_> = places
            .into_iter()
            .map(|(l, places)| (l.clone(), places))
            .collect();
        let order = compacted_order((0..).zip(all.iter().map(|(labels, _)| labels.clone())));
        Ok(Self {
            series: (order.into_iter())
                .map(|i| std::mem::take(&mut all[i as usize]))
                .collect(),
            group,
            blocks,
            labels,
            tombstones: db.tombstones.current(),
        })
    }

    /// Merges the rows with slots in `range`. The ordinals of the columns are indexes into `series`.
    fn read(
        &self,
        db: &Tsdb,
        range: TimeRange,
        series: &[(Labels, Vec<(DictionaryId, u32)>)],
    ) -> Result<Table, TsdbError> {
        let (mut wanted, mut indexes) = (GroupSelection::new(), HashMap::default());
        for ((_, places), index) in series.iter().zip(0..) {
            for (id, ordinal) in places {
                wanted.entry(*id).or_default().insert(*ordinal);
                indexes.insert((*id, Ordinal(*ordinal)), Ordinal(index));
            }
        }
        let (mut tables, none) = (Vec::new(), RoaringBitmap::new());
        let reader = db.reader(ReadPurpose::Maintenance);
        for block in self
            .blocks
            .iter()
            .filter(|block| block.head.slots().overlaps(range))
        {
            let dictionary = block.id.dictionary;
            let Some(mut table) = reader.read(block, wanted.get(&dictionary).unwrap_or(&none))?
            else {
                continue;
            };
            reader.require_intact()?;
            self.labels
                .hide_deleted(&self.tombstones, self.group, &mut table);
            let renumber =
                |column: &mut Column| column.ordinal = indexes[&(dictionary, column.ordinal)];
            table.columns.iter_mut().for_each(renumber);
            let first = table.rows.partition_point(|row| row.slot < range.start());
            let end = table.rows.partition_point(|row| row.slot <= range.end());
            table.rows.truncate(end);
            table.rows.drain(..first);
            tables.push(block.own(Table::cropped(table.rows, first as u32, table.columns)));
        }
        tables.sort_by_key(|table| table.rows.first().map(|row| row.slot));
        Ok(if self.group.is_pushed() {
            table::union::concat(tables)
        } else {
            table::concat(tables)
        })
    }
}
