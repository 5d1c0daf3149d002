//! Rewrites the rows of one group as sealed blocks with one dictionary.
use std::collections::BTreeMap;

use foldhash::HashMap;
use model::{GroupKey, Labels, TimeRange, Timestamp};
use roaring::RoaringBitmap;

use super::job::Output;
use crate::{
    block::{BlockBuilder, BlockHead, compacted_order},
    db::{
        MAX_SLOT_DISTANCE, Tsdb,
        read::{
            blocks::{ReadPurpose, StoredBlock},
            select::GroupSelection,
            series_labels::SeriesLabels,
            volume::{LABELS_PER_CHUNK, labels_key},
        },
        state::{
            block_id::BlockId,
            tombstones::{TombstoneSet, hide_deleted, is_removable},
        },
        upkeep::compact::MAX_ROWS,
    },
    dictionary,
    error::TsdbError,
    keys::FamilyKind,
    pushed::digest,
    row::{DictionaryId, Ordinal},
    table::{self, Column, Table},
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

/// A block that has rows of the group.
struct Source<'f> {
    family: &'f str,
    id: BlockId,
    head: BlockHead,
}

/// The sources of some days, and the series in them.
struct Sources<'f> {
    group: GroupKey,
    blocks: Vec<Source<'f>>,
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
            (Vec::<Source<'_>>::new(), Vec::new(), MAX_ROWS);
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
                let range = TimeRange::at(slots[0]).union(TimeRange::at(slots[slots.len() - 1]));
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
    fn sources_of_day<'f>(
        &self,
        db: &Tsdb,
        families: &'f [String],
    ) -> Result<(Vec<Source<'f>>, Vec<Timestamp>), TsdbError> {
        let day = range_of_days(&(self.next_day..self.next_day + 1));
        let times = TimeRange::at(day.start() - MAX_SLOT_DISTANCE).union(day);
        let (mut sources, mut slots, purpose) = (Vec::new(), Vec::new(), ReadPurpose::Maintenance);
        for family in families
            .iter()
            .filter(|f| FamilyKind::range_of(f).overlaps(day))
        {
            let blocks = &db.blocks;
            let heads =
                intact(|on_damage| blocks.heads(purpose, family, self.group, times, on_damage))?;
            for (id, head) in heads
                .into_iter()
                .filter(|(_, head)| head.slots().overlaps(day))
            {
                let own = head.rows.iter().map(|row| row.slot);
                slots.extend(own.filter(|slot| day.contains(*slot) && self.since <= *slot));
                sources.push(Source { family, id, head });
            }
        }
        slots.sort();
        slots.dedup();
        Ok((sources, slots))
    }

    /// Writes the rows with slots in `range` as a block.
    fn write_block(
        &mut self,
        db: &Tsdb,
        sources: &Sources<'_>,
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

impl<'f> Sources<'f> {
    /// Finds the series of `blocks`. Those whose labels were lost are left out.
    fn load(db: &Tsdb, group: GroupKey, blocks: Vec<Source<'f>>) -> Result<Self, TsdbError> {
        let mut selection = GroupSelection::new();
        for Source { id, head, .. } in &blocks {
            let ordinals = selection.entry(id.dictionary).or_default();
            ordinals.extend(&*head.ordinals);
        }
        let slots = blocks.iter().map(|source| source.head.slots());
        let slots = slots.reduce(TimeRange::union).unwrap_or(TimeRange::ALL);
        let labels = intact(|on_damage| db.series_labels_or(group, &selection, slots, on_damage))?;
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
        for Source { family, id, head } in self
            .blocks
            .iter()
            .filter(|s| s.head.slots().overlaps(range))
        {
            let (block, dictionary) = (
                StoredBlock {
                    family,
                    id: *id,
                    head,
                },
                id.dictionary,
            );
            let (wanted, purpose) = (
                wanted.get(&dictionary).unwrap_or(&none),
                ReadPurpose::Maintenance,
            );
            let table = intact(|on_damage| {
                db.blocks
                    .read_existing_block(purpose, block, wanted, on_damage)
            })?;
            let Some(mut table) = table else {
                continue;
            };
            let labels = |ordinal| self.labels.get(dictionary, ordinal);
            hide_deleted(&self.tombstones, self.group, &mut table, labels);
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

/// Returns the result of `read`, unless it reports damage to its argument.
fn intact<T>(
    read: impl FnOnce(&mut dyn FnMut(TsdbError)) -> Result<T, TsdbError>,
) -> Result<T, TsdbError> {
    let mut damage = None;
    let result = read(&mut |error| damage = Some(error));
    damage.map_or(result, Err)
}
