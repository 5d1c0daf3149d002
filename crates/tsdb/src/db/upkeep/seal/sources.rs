//! Reads the segments and blocks from which some days of a group are sealed, a few series at a time.
use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use foldhash::HashMap;
use model::{DynSort as _, GroupKey, Labels, RowHeader, TimeRange, Timestamp};
use roaring::RoaringBitmap;

use crate::{
    block::compacted_order,
    db::{
        Tsdb,
        read::{
            select::GroupSelection,
            series_labels::SeriesLabels,
            store_reader::{ReadPurpose, StoreReader},
        },
        state::{
            stored_block::{BlockId, StoredBlock},
            tombstones::TombstoneSet,
        },
    },
    error::TsdbError,
    row::{DictionaryId, Ordinal},
    table::{
        self, Column, Table,
        timelines::{self, Timeline, TimelineFinder},
    },
};

/// A segment or block whose head need not be in memory.
pub(crate) struct Source {
    family: Arc<str>,
    id: BlockId,
    is_sealed: bool,
    slots: TimeRange,
    ordinals: RoaringBitmap,
    kept: Option<Box<StoredBlock>>,
}

/// A series with its ordinals in the dictionaries of the sources.
#[derive(Default)]
pub(crate) struct SourceSeries {
    pub(crate) labels: Labels,
    places: Vec<(DictionaryId, u32)>,
}

/// The segments and blocks that have the rows of one group for some days. Sealing and packing read them as one table.
pub(crate) struct Sources<'d> {
    pub(super) db: &'d Tsdb,
    reader: StoreReader<'d>,
    group: GroupKey,
    /// In the order in which their samples were stored.
    blocks: Vec<Source>,
    /// The indexes of the blocks of each dictionary.
    by_dictionary: HashMap<DictionaryId, Vec<usize>>,
    labels: SeriesLabels,
    tombstones: TombstoneSet,
    /// In the order of the new columns.
    pub(crate) series: Vec<SourceSeries>,
    /// The index into `series` of each place.
    indexes: HashMap<(DictionaryId, u32), usize>,
}

impl Source {
    pub(crate) fn new(block: StoredBlock, keeps_head: bool) -> Self {
        Self {
            family: Arc::clone(&block.family),
            id: block.id,
            is_sealed: block.head.sealed.is_some(),
            slots: block.head.slots(),
            ordinals: block.ordinals(),
            kept: keeps_head.then(|| Box::new(block)),
        }
    }

    pub(crate) fn n_columns(&self) -> usize {
        self.ordinals.len() as usize
    }

    /// Returns the number of series in `all`. A series counts once for each of its dictionaries.
    pub(crate) fn n_series(all: &[Self]) -> usize {
        Self::selection(all)
            .values()
            .map(|ordinals| ordinals.len() as usize)
            .sum()
    }

    fn selection(all: &[Self]) -> GroupSelection {
        let mut selection = GroupSelection::new();
        for source in all {
            *selection.of_mut(source.id.dictionary) |= &source.ordinals;
        }
        selection
    }

    fn open(&self, reader: &StoreReader<'_>) -> Result<Cow<'_, StoredBlock>, TsdbError> {
        match self.kept.as_deref() {
            Some(block) => Ok(Cow::Borrowed(block)),
            None => reader.block(&self.family, self.id).map(Cow::Owned),
        }
    }
}

impl<'d> Sources<'d> {
    /// Finds the series of `blocks`. Those whose labels were lost are left out.
    pub(crate) fn load(
        db: &'d Tsdb,
        group: GroupKey,
        mut blocks: Vec<Source>,
    ) -> Result<Self, TsdbError> {
        blocks.dyn_sort_by_key(|Source { is_sealed, id, .. }| {
            (!*is_sealed, id.dictionary, id.position, id.end)
        });
        // A sealed block may have rows of several days.
        blocks.dedup_by(|a, b| a.id == b.id && a.family == b.family);
        let selection = Source::selection(&blocks);
        let mut by_dictionary: HashMap<_, Vec<usize>> = HashMap::default();
        for (index, source) in blocks.iter().enumerate() {
            by_dictionary
                .entry(source.id.dictionary)
                .or_default()
                .push(index);
        }
        let slots = blocks
            .iter()
            .map(|source| source.slots)
            .reduce(TimeRange::union);
        let reader = db.reader(ReadPurpose::Maintenance);
        let labels = reader.series_labels(group, &selection, slots.unwrap_or(TimeRange::ALL))?;
        reader.require_intact()?;
        let series = ordered_series(&selection, &labels);
        let numbered = series.iter().enumerate();
        let indexes =
            numbered.flat_map(|(index, one)| one.places.iter().map(move |place| (*place, index)));
        Ok(Self {
            indexes: indexes.collect(),
            db,
            reader,
            group,
            blocks,
            by_dictionary,
            labels,
            tombstones: db.tombstones.current(),
            series,
        })
    }

    /// Divides the series and the ascending `slots`, which are all of their range. A scraped group has one timeline.
    pub(crate) fn timelines(&self, slots: Vec<Timestamp>) -> Result<Vec<Timeline>, TsdbError> {
        if !self.group.is_pushed() {
            return Ok(vec![Timeline {
                series: (0..self.series.len()).collect(),
                slots,
            }]);
        }
        let mut finder = TimelineFinder::new(self.series.len());
        for source in &self.blocks {
            let block = source.open(&self.reader)?;
            let presences = self.reader.presences(&block)?;
            self.reader.require_intact()?;
            let index = |ordinal: u32| self.indexes.get(&(source.id.dictionary, ordinal)).copied();
            finder.add(
                &block.head.rows,
                presences
                    .iter()
                    .filter_map(|(ordinal, rows)| Some((index(*ordinal)?, rows))),
            );
        }
        let mut timelines = finder.finish();
        let range = range_of(&slots);
        timelines.retain_mut(|timeline| {
            timeline.slots.retain(|slot| range.contains(*slot));
            !timeline.slots.is_empty()
        });
        Ok(timelines)
    }

    /// Returns the header for each of `slots`, which belong to the timeline of `series`.
    pub(crate) fn rows(
        &self,
        slots: &[Timestamp],
        series: &[usize],
    ) -> Result<Vec<RowHeader>, TsdbError> {
        if !self.group.is_pushed() {
            return Ok(table::concat(self.group, self.tables(slots, &[])?).rows);
        }
        let mut rows = vec![None; slots.len()];
        for source in self.needed(slots, &self.selection(series)) {
            let block = source.open(&self.reader)?;
            let mut next = slots.partition_point(|slot| *slot < source.slots.start());
            for row in timelines::rows_of(&block.head.rows, slots) {
                let header = block.head.rows[row];
                while slots[next] < header.slot {
                    next += 1;
                }
                rows[next].get_or_insert(header);
            }
        }
        Ok(rows.into_iter().flatten().collect())
    }

    /// Returns the merged columns of `series` in a result of [`Self::rows`]. Their ordinals are indexes into [`Self::series`].
    pub(crate) fn columns(
        &self,
        rows: &[RowHeader],
        series: &[usize],
    ) -> Result<Vec<Column>, TsdbError> {
        let slots: Vec<Timestamp> = rows.iter().map(|row| row.slot).collect();
        let tables = self.tables(&slots, series)?;
        let mut merged = table::concat(self.group, tables);
        if merged.rows.len() < rows.len() {
            // The other series of the timeline have more rows.
            merged = table::concat(
                self.group,
                vec![
                    merged,
                    Table {
                        rows: rows.to_vec(),
                        ..Table::default()
                    },
                ],
            );
        }
        Ok(merged.columns)
    }

    fn selection(&self, series: &[usize]) -> GroupSelection {
        let mut selection = GroupSelection::new();
        for (id, ordinal) in series.iter().flat_map(|index| &self.series[*index].places) {
            selection.of_mut(*id).insert(*ordinal);
        }
        selection
    }

    /// Returns the sources that decide about the series of `selection` in `slots`. A scraped row does so also by lacking them.
    fn needed(&self, slots: &[Timestamp], selection: &GroupSelection) -> Vec<&Source> {
        let mut indexes = BTreeSet::new();
        if self.group.is_pushed() {
            for (id, wanted) in selection {
                let all = self.by_dictionary[id].iter().copied();
                indexes
                    .extend(all.filter(|index| !self.blocks[*index].ordinals.is_disjoint(wanted)));
            }
        } else {
            indexes.extend(0..self.blocks.len());
        }
        let sources = indexes.into_iter().map(|index| &self.blocks[index]);
        sources
            .filter(|source| source.slots.overlaps(range_of(slots)))
            .collect()
    }

    /// Returns what each source has of `series` in `slots`.
    fn tables(&self, slots: &[Timestamp], series: &[usize]) -> Result<Vec<Table>, TsdbError> {
        let selection = self.selection(series);
        let (mut tables, none) = (Vec::new(), RoaringBitmap::new());
        for source in self.needed(slots, &selection) {
            let block = source.open(&self.reader)?;
            let dictionary = source.id.dictionary;
            let Some(columns) = self
                .reader
                .read(&block, selection.get(&dictionary).unwrap_or(&none))?
            else {
                continue;
            };
            self.reader.require_intact()?;
            let mut table = block.table(columns);
            self.labels
                .hide_deleted(&self.tombstones, self.group, &mut table);
            for column in &mut table.columns {
                column.ordinal = Ordinal(self.indexes[&(dictionary, column.ordinal.0)] as u32);
            }
            tables.push(block.own(timelines::restrict(&table.rows, slots, table.columns)));
        }
        tables.dyn_sort_by_key(|table| table.rows.first().map(|row| row.slot));
        Ok(tables)
    }
}

/// Returns the series of `selection` that have `labels`, in the order of the columns of a block.
fn ordered_series(selection: &GroupSelection, labels: &SeriesLabels) -> Vec<SourceSeries> {
    let mut places: BTreeMap<&Labels, Vec<(DictionaryId, u32)>> = BTreeMap::new();
    for (id, ordinals) in selection {
        for ordinal in ordinals {
            if let Some(labels) = labels.get(*id, Ordinal(ordinal)) {
                places.entry(labels).or_default().push((*id, ordinal));
            }
        }
    }
    let mut all: Vec<_> = places
        .into_iter()
        .map(|(labels, places)| SourceSeries {
            labels: labels.clone(),
            places,
        })
        .collect();
    let order = compacted_order((0..).zip(all.iter().map(|series| series.labels.clone())));
    order
        .into_iter()
        .map(|i| std::mem::take(&mut all[i as usize]))
        .collect()
}

/// Returns the range of ascending `slots`, which are not empty.
fn range_of(slots: &[Timestamp]) -> TimeRange {
    TimeRange::between(slots[0], slots[slots.len() - 1])
}
