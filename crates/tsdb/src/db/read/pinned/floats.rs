//! Reads a batch of groups with a few selected series each, as a metric of thousands of pods has them.
//!
//! Tables and slices cost more than such samples do. So the parts of a group are appended to one another, into buffers that the batch shares.
//! That is exact for samples with the times of their rows, in parts that do not overlap. Deletions, overlaps, explicit timestamps and damage
//! need the merge of [`PinnedSelection::open`]. So do histograms, unless the caller takes them as columns.
mod blocks;
mod head_scan;
mod series;

use std::sync::Arc;

use model::{GroupKey, Histogram, Millis, Series, TimeRange, Timestamp};
use roaring::RoaringBitmap;
use smallvec::SmallVec;

use self::{blocks::BlockReader, series::SeriesBuffers};
use super::{PinnedGroup, PinnedSelection, prefetch::GROUPS_AT_ONCE, sheets::Block, sliding};
use crate::{
    block::FloatColumn,
    db::{
        read::{
            group::Needs,
            head::rows_unless_after,
            select::GroupSelection,
            store_reader::{ReadPurpose, StoreReader},
        },
        state::{
            families::{head_cache::ListedBlock, sheet::SheetBlock},
            volumes::OpenVolume,
        },
    },
    dictionary::{Dictionary, Reducer},
    group::{Group, HeadRow},
    pushed::PushedGroup,
    row::{DictionaryId, Ordinal},
    table::Table,
    thin::MIN_ROWS_PER_EDGE,
};

/// More series of a group share the costs of a merge.
pub(super) const MAX_SERIES: u64 = 32;
/// Bounds the decoded samples of a group: the product of its series and the hours of the range.
const MAX_SERIES_HOURS: u64 = 512;
/// The same for a query with so few steps that thinning saves most of the decoding.
const MAX_THINNABLE_SERIES_HOURS: u64 = 48;
/// The time between two rows by which that is estimated.
const INTERVAL: Millis = Millis::from_seconds(15);

/// Reads the groups of a batch one after the other.
#[derive(Debug)]
pub struct FloatReader<'p> {
    pinned: &'p PinnedSelection,
    /// The most series that it reads of one dictionary.
    max_series: u64,
    /// The time of an instant selector that needs nothing before the last row.
    latest: Option<Timestamp>,
    label_names: Option<&'p [&'p str]>,
    reducer: Reducer,
    series: SeriesBuffers,
    head: HeadCopy,
    blocks: Vec<Block<'p>>,
    block_reader: BlockReader<'p>,
}

/// The selected samples in the head. It is read first, since its rows may move to a segment, and appended last.
#[derive(Debug, Default)]
struct HeadCopy {
    /// The first slot of a scraped group, in the range or not.
    first_slot: Option<Timestamp>,
    /// The times of its rows in the range.
    times: Vec<Timestamp>,
    /// The row, the series and the value of each sample.
    samples: Vec<(usize, usize, f64)>,
    /// The series and the histogram of those that have one.
    histograms: Vec<(usize, Arc<Histogram>)>,
    /// Set if the first of these rows has all selected series, and older ones were left out. Stored data from this time on may supersede it.
    skipped_until: Option<Timestamp>,
    /// The head of a pushed group.
    tables: Vec<Table>,
}

/// The group that is being read.
#[derive(Clone, Copy)]
struct Current<'g> {
    key: GroupKey,
    group: &'g PinnedGroup,
    selection: &'g GroupSelection,
    reader: &'g StoreReader<'g>,
}

impl PinnedSelection {
    /// Begins a batch of groups that are merged with no other replica and no other group.
    pub fn floats<'p>(&'p self, needs: Needs<'p>) -> FloatReader<'p> {
        let length = (self.range.end() - self.range.start()).as_millis();
        let max_series_hours = match needs.windows {
            Some(windows) if sliding::is_long(&windows) => 0,
            Some(windows)
                if length / INTERVAL.as_millis() / MIN_ROWS_PER_EDGE as i64
                    > 2 * i64::from(windows.n_steps)
                    && self.view.is_sealed(self.range) =>
            {
                MAX_THINNABLE_SERIES_HOURS
            }
            _ => MAX_SERIES_HOURS,
        };
        let n_hours = 1 + length.unsigned_abs() / 3_600_000;
        FloatReader {
            pinned: self,
            max_series: MAX_SERIES.min(max_series_hours / n_hours),
            latest: self.view.latest(needs.windows, self.range),
            // Deletions are found by whole label sets.
            label_names: needs.labels.filter(|_| self.view.tombstones.is_empty()),
            reducer: Reducer::default(),
            series: SeriesBuffers::new(needs.takes_columns),
            head: HeadCopy::default(),
            blocks: Vec::new(),
            block_reader: BlockReader::new(&*self.db.store),
        }
    }
}

impl<'p> FloatReader<'p> {
    /// Passes what [`Self::read`] returns for each of the groups `keys` to `visit`.
    ///
    /// # Errors
    /// The first one of `visit`.
    pub fn read_all<E>(
        &mut self,
        keys: &[GroupKey],
        mut visit: impl FnMut(Option<&[Series]>) -> Result<(), E>,
    ) -> Result<(), E> {
        keys.chunks(GROUPS_AT_ONCE).try_for_each(|keys| {
            self.pinned.prefetch_samples(keys, self.latest);
            keys.iter().try_for_each(|key| visit(self.read(*key)))
        })
    }

    /// Returns those series of a group that have samples in the range, with their staleness markers. Returns `None` if the group needs a
    /// merge, or cannot be read. [`PinnedSelection::open`] then has the series or the error.
    pub fn read(&mut self, key: GroupKey) -> Option<&[Series]> {
        let PinnedSelection { db, view, .. } = self.pinned;
        let group = self.pinned.groups.get(&key)?;
        let selection = &group.series;
        if selection
            .values()
            .any(|ordinals| ordinals.len() > self.max_series)
        {
            return None;
        }
        let reader = &db.reader(ReadPurpose::Query);
        let current = Current {
            key,
            group,
            selection,
            reader,
        };
        let mut blocks = std::mem::take(&mut self.blocks);
        self.find_parts(current, self.latest, &mut blocks)?;
        if self.head.skipped_until.is_some() && !blocks.is_empty() {
            self.find_parts(current, None, &mut blocks)?;
        }

        let is_compacted = group.n_series > 1 && !blocks.iter().all(Block::is_segment);
        self.append_blocks(current, &mut blocks)?;
        self.blocks = blocks;
        self.append_head(current)?;
        self.pinned.require_isolated(key).ok()?;

        let series = self.series.finish(is_compacted)?;
        let is_deleted = |one: &Series| view.tombstones.values().any(|t| t.selects(&one.labels));
        (reader.n_skipped() == 0 && !series.iter().any(is_deleted)).then_some(series)
    }

    /// Begins a group: copies its head, and lists its `blocks`. For an instant selector at `latest`, that may leave out older rows.
    fn find_parts(
        &mut self,
        current: Current<'_>,
        latest: Option<Timestamp>,
        blocks: &mut Vec<Block<'p>>,
    ) -> Option<()> {
        let (key, group, range) = (current.key, current.group, self.pinned.range);
        let n_series = group.n_series as usize;
        self.series
            .begin(!key.is_pushed(), group.series.len() > 1, n_series);
        self.copy_head(current, latest)?;

        let start = self.head.skipped_until.unwrap_or(range.start());
        let range = TimeRange::between(start, range.end());
        blocks.clear();
        let add = |block| blocks.push(block);
        (self
            .pinned
            .for_each_block((key, group), range, current.reader, add))
        .ok()
    }

    fn copy_head(&mut self, current: Current<'_>, latest: Option<Timestamp>) -> Option<()> {
        let copy = &mut self.head;
        (copy.first_slot, copy.skipped_until) = (None, None);
        copy.times.clear();
        copy.samples.clear();
        copy.histograms.clear();
        copy.tables.clear();
        if let Some(group) = current.group.lock_pushed() {
            self.copy_pages(current, &group, latest);
        } else if let Some(group) = &current.group.head {
            self.copy_rows(current, &group.lock(), latest)?;
        }
        Some(())
    }

    /// Copies the head of a pushed `group`.
    fn copy_pages(&mut self, current: Current<'_>, group: &PushedGroup, latest: Option<Timestamp>) {
        let range = self.pinned.range;
        for page in &group.pages {
            let id = page.dictionary.id;
            let Some(ordinals) = current.selection.get(&id) else {
                continue;
            };
            let wanted = || ordinals.iter().filter_map(|one| u16::try_from(one).ok());
            let last = (latest.filter(|_| current.selection.len() == 1))
                .and_then(|at| page.head.last_time_of_all(wanted(), at))
                .filter(|last| range.contains(*last));
            self.head.skipped_until = last;

            let range = TimeRange::between(last.unwrap_or(range.start()), range.end());
            (self.head.tables).extend(page.head.tables(id, range, wanted(), |_| 0));
        }
    }

    /// Copies the head of a scraped `group`.
    fn copy_rows(
        &mut self,
        current: Current<'_>,
        group: &Group,
        latest: Option<Timestamp>,
    ) -> Option<()> {
        let PinnedSelection { range, view, .. } = self.pinned;
        let rows = view.head_of(group);
        self.head.first_slot = rows.first().map(|row| row.header.slot);
        if rows_unless_after(&rows, *range).is_empty() {
            return Some(());
        }

        let selected = |row: &HeadRow| current.selection.get(&row.values.dictionary());
        let has_explicit_time = |row: &HeadRow| {
            let mut ordinals = selected(row).into_iter().flatten();
            ordinals.any(|ordinal| row.values.explicit_time(ordinal as usize).is_some())
        };
        if rows
            .iter()
            .any(|row| row.values.has_times() && has_explicit_time(row))
        {
            return None;
        }

        let last = latest.and_then(|at| self.last_row(current, &rows, at));
        let header = last.map(|index| rows[index].header);
        self.head.skipped_until = header.map(|header| header.at.min(header.slot));
        let rows = rows[last.unwrap_or(0)..].iter();
        let rows = rows.filter(|row| range.contains(row.header.at));
        for row in rows {
            let Some(dictionary) = group.dictionary(row.values.dictionary()) else {
                continue;
            };
            let index = self.head.times.len();
            self.head.times.push(row.header.at);
            let Some(ordinals) = selected(row) else {
                continue;
            };
            self.add_labels(current, dictionary, ordinals);
            let mut values = row.values.cursor();
            for (ordinal, series) in self.series.of_dictionary(dictionary.id) {
                if let Some(extras) = row.values.extras() {
                    extras
                        .starts
                        .get(ordinal as usize)
                        .is_none()
                        .then_some(())?;
                    let histogram = row.values.histogram(Ordinal(ordinal));
                    (self.head.histograms).extend(histogram.map(|one| (series, Arc::clone(one))));
                }
                let value = values.get(ordinal as usize);
                (self.head.samples).extend(value.map(|value| (index, series, value)));
            }
        }
        Some(())
    }

    /// Returns the index of the last row of the head until `at`, if it has a sample of each selected series.
    fn last_row(&self, current: Current<'_>, rows: &[HeadRow], at: Timestamp) -> Option<usize> {
        let range = self.pinned.range;
        let index = rows.iter().rposition(|row| row.header.at <= at)?;
        let (row, earlier) = (&rows[index], &rows[..index]);
        let ordinals = current.selection.get(&row.values.dictionary())?;
        let has_all = current.selection.len() == 1
            && ordinals
                .iter()
                .all(|ordinal| row.values.has(ordinal as usize));
        let is_last = earlier.iter().all(|other| other.header.at < row.header.at);
        (has_all && is_last && range.contains(row.header.at)).then_some(index)
    }

    /// Appends `blocks`, and leaves the list empty.
    fn append_blocks(&mut self, current: Current<'_>, blocks: &mut Vec<Block<'p>>) -> Option<()> {
        let key = current.key;
        blocks.sort_unstable_by_key(|block| block.slots().start());
        let slots = blocks.iter().map(Block::slots);
        let slots = slots.chain(self.head.first_slot.map(TimeRange::at));
        // In a pushed group, only the samples of each series must follow each other.
        if !key.is_pushed() && !slots.is_sorted_by(|a, b| a.end() < b.start()) {
            return None;
        }

        let n_blocks = blocks.len();
        blocks.drain(..).try_for_each(|block| match block {
            Block::Listed(listed) => self.append_listed(current, &listed, n_blocks),
            Block::InSheet(volume, block) => self.append_from_sheet(volume, block),
        })
    }

    /// Appends one of the `n_blocks` of a group, by its head.
    fn append_listed(
        &mut self,
        current: Current<'_>,
        listed: &ListedBlock,
        n_blocks: usize,
    ) -> Option<()> {
        let (id, range) = (listed.id.dictionary, self.pinned.range);
        let block = (self.block_reader).open((listed, n_blocks), range, &mut self.series)?;
        let wanted =
            SmallVec::<[u32; 8]>::from_iter(current.selection.get(&id).into_iter().flatten());
        for chunk in block.head.parts_with(&wanted) {
            self.load_labels(current, id)?;
            let append = |column: FloatColumn<'_>| self.series.append_floats(id, &column).map(drop);
            (self.block_reader).read((listed, &block), chunk, &wanted, append)?;
        }
        Some(())
    }

    fn append_from_sheet(&mut self, volume: &OpenVolume, block: SheetBlock<'_>) -> Option<()> {
        let (id, range, wanted) = (
            volume.volume.dictionary,
            self.pinned.range,
            block.group.ordinals(),
        );
        let rows = (self.series).add_part(|times| Some(block.read_times(range, times)))?;
        if !self.series.has_dictionary(id) {
            for (ordinal, labels) in wanted.iter().zip(block.group.labels()) {
                self.series.define(id, *ordinal, labels.clone());
            }
        }
        for chunk in block.chunks() {
            let append = |column: FloatColumn<'_>| self.series.append_floats(id, &column).map(drop);
            (self.block_reader).read_chunk((&volume.family, id), chunk, &rows, wanted, append)?;
        }
        Some(())
    }

    fn append_head(&mut self, current: Current<'_>) -> Option<()> {
        self.series.add_rows(self.head.times.iter().copied())?;
        for (row, series, value) in &self.head.samples {
            self.series.append(*series, *row, &[*value])?;
        }
        for (series, histogram) in &self.head.histograms {
            self.series.append_histogram(*series, histogram)?;
        }
        for table in std::mem::take(&mut self.head.tables) {
            self.series.add_rows(table.rows.iter().map(|row| row.at))?;
            for column in &table.columns {
                self.load_labels(current, table.dictionary)?;
                self.series.append_column(table.dictionary, column)?;
            }
        }
        Some(())
    }

    /// Finds the labels of the selected series of the dictionary `id`, in memory or else in the store. Returns `None` if that fails.
    fn load_labels(&mut self, current: Current<'_>, id: DictionaryId) -> Option<()> {
        let ordinals = current.selection.get(&id)?;
        if !self.series.has_dictionary(id) {
            current.group.for_each_dictionary(|dictionary| {
                if dictionary.id == id {
                    self.add_labels(current, dictionary, ordinals);
                }
            });
        }
        if !self.series.has_dictionary(id) {
            let stored =
                (current.reader).cached_labels(current.key, id, ordinals, self.pinned.range);
            for (ordinal, labels) in stored.ok()? {
                self.series.define(id, ordinal, labels);
            }
        }
        Some(())
    }

    /// Like [`Self::load_labels`], for a `dictionary` in memory.
    fn add_labels(
        &mut self,
        current: Current<'_>,
        dictionary: &Dictionary,
        ordinals: &RoaringBitmap,
    ) {
        if self.series.has_dictionary(dictionary.id) {
            return;
        }
        // The columns of a series in several dictionaries are found by whole label sets.
        let names = self.label_names.filter(|_| current.selection.len() == 1);
        for (ordinal, labels) in dictionary.labels_with(ordinals, names, &mut self.reducer) {
            self.series.define(dictionary.id, ordinal, labels);
        }
    }
}
