//! A **sheet** has what a query needs of a metric in a volume, apart from its values: the labels, the times and the places of the columns.
//!
//! The heads of blocks have these by group, among those of all other metrics. A sheet has them for many small groups in a few arrays, which a
//! query reads from front to back.
use std::{collections::BTreeSet, ops::Range};

use model::{InstanceHash, Labels, TimeRange, Timestamp};

use super::day_lookups::LabelSets;
use crate::{
    block::{Detail, RowWindow, TimeRun},
    db::state::{pages::Address, stored_block::StoredBlock},
};

/// The selected series of some groups that follow each other in a volume.
#[derive(Debug, Default)]
pub(crate) struct Sheet {
    /// `None` for a group that must be read by its heads.
    groups: Vec<Option<GroupEntry>>,
    ordinals: Vec<u32>,
    labels: Vec<Labels>,
    instances: Vec<InstanceHash>,
    blocks: Vec<BlockEntry>,
    times: Vec<TimeRun>,
    chunks: Vec<ChunkEntry>,
    columns: Vec<u32>,
}

#[derive(Debug)]
struct GroupEntry {
    /// The indexes of its ordinals, and of their labels.
    series: Range<usize>,
    instances: Range<usize>,
    blocks: Range<usize>,
}

#[derive(Debug)]
struct BlockEntry {
    slots: TimeRange,
    bounds: TimeRange,
    digest: u64,
    times: Range<usize>,
    /// Those with a selected column.
    chunks: Range<usize>,
}

#[derive(Debug)]
struct ChunkEntry {
    address: Address,
    /// The ordinals of all its columns.
    columns: Range<usize>,
}

/// A group in a sheet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SheetGroup<'s> {
    sheet: &'s Sheet,
    entry: &'s GroupEntry,
}

/// A block in a sheet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SheetBlock<'s> {
    pub(crate) group: SheetGroup<'s>,
    entry: &'s BlockEntry,
}

impl Sheet {
    /// Adds the next group, which has these selected `series` and these `blocks`.
    ///
    /// The group is left out if a block has irregular times, or the selected columns in its head.
    pub(crate) fn push(&mut self, series: LabelSets, blocks: &[StoredBlock]) {
        let wanted = Vec::from_iter(series.iter().map(|(ordinal, _)| *ordinal));
        let blocks = blocks.iter().map(|block| self.describe(block, &wanted));
        let Some(blocks) = Option::<Vec<_>>::from_iter(blocks) else {
            return self.leave_out();
        };

        let labels = series.into_iter().map(|(_, labels)| labels);
        let series = append(&mut self.labels, labels);
        self.ordinals.extend(wanted);
        let instances = self.labels[series.clone()].iter().map(InstanceHash::of);
        self.groups.push(Some(GroupEntry {
            series,
            instances: append(&mut self.instances, BTreeSet::from_iter(instances)),
            blocks: append(&mut self.blocks, blocks),
        }));
    }

    /// Skips the next group.
    pub(crate) fn leave_out(&mut self) {
        self.groups.push(None);
    }

    fn describe(&mut self, block: &StoredBlock, wanted: &[u32]) -> Option<BlockEntry> {
        let head = &block.head;
        let sealed = (head.sealed.as_ref()).filter(|sealed| sealed.rows.are_in_order)?;
        let times = TimeRun::all_of(&sealed.rows.times)?;

        let mut chunks = Vec::new();
        for number in head.parts_with(wanted) {
            let ordinals = head.chunk_ordinals(number?);
            chunks.push(ChunkEntry {
                address: block.address(number?, Detail::Samples)?,
                columns: append(&mut self.columns, ordinals.iter().copied()),
            });
        }
        Some(BlockEntry {
            slots: head.slots(),
            bounds: head.bounds,
            digest: sealed.digest,
            times: append(&mut self.times, times),
            chunks: append(&mut self.chunks, chunks),
        })
    }

    /// Returns the group with this `index`, unless it was left out.
    pub(crate) fn group(&self, index: usize) -> Option<SheetGroup<'_>> {
        let entry = self.groups[index].as_ref()?;
        Some(SheetGroup { sheet: self, entry })
    }

    /// Returns the approximate size in memory.
    pub(crate) fn n_bytes(&self) -> usize {
        const fn size<T>(items: &Vec<T>) -> usize {
            items.capacity() * size_of::<T>()
        }
        let texts: usize = self.labels.iter().map(Labels::n_bytes).sum();
        let series = texts + size(&self.ordinals) + size(&self.labels) + size(&self.instances);
        let blocks = size(&self.blocks) + size(&self.times) + size(&self.chunks);
        size_of::<Self>() + size(&self.groups) + series + blocks + size(&self.columns)
    }
}

/// Appends `items` to `all`, and returns their indexes.
fn append<T>(all: &mut Vec<T>, items: impl IntoIterator<Item = T>) -> Range<usize> {
    let start = all.len();
    all.extend(items);
    start..all.len()
}

impl<'s> SheetGroup<'s> {
    /// Returns the ordinals of the selected series, ascending.
    pub(crate) fn ordinals(self) -> &'s [u32] {
        &self.sheet.ordinals[self.entry.series.clone()]
    }

    /// Returns the labels of these.
    pub(crate) fn labels(self) -> &'s [Labels] {
        &self.sheet.labels[self.entry.series.clone()]
    }

    /// Returns their distinct instances.
    pub(crate) fn instances(self) -> &'s [InstanceHash] {
        &self.sheet.instances[self.entry.instances.clone()]
    }

    pub(crate) fn blocks(self) -> impl Iterator<Item = SheetBlock<'s>> {
        let entries = self.sheet.blocks[self.entry.blocks.clone()].iter();
        entries.map(move |entry| SheetBlock { group: self, entry })
    }
}

impl<'s> SheetBlock<'s> {
    /// Returns the range from the first to the last slot.
    pub(crate) const fn slots(self) -> TimeRange {
        self.entry.slots
    }

    /// Returns the range from the earliest to the latest time of any row or sample.
    pub(crate) const fn bounds(self) -> TimeRange {
        self.entry.bounds
    }

    /// Returns the sum of the hashes of all samples, if the group is pushed.
    pub(crate) const fn digest(self) -> u64 {
        self.entry.digest
    }

    /// Appends the times in `range`, and returns their rows.
    pub(crate) fn read_times(self, range: TimeRange, times: &mut Vec<Timestamp>) -> RowWindow {
        let runs = &self.group.sheet.times[self.entry.times.clone()];
        TimeRun::read(runs, range, times)
    }

    /// Iterates over the chunks with a selected column, each with the ordinals of all its columns.
    pub(crate) fn chunks(self) -> impl Iterator<Item = (&'s Address, &'s [u32])> {
        let sheet = self.group.sheet;
        let entries = sheet.chunks[self.entry.chunks.clone()].iter();
        entries.map(|chunk| (&chunk.address, &sheet.columns[chunk.columns.clone()]))
    }
}
