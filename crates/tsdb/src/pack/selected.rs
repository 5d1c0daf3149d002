//! The chunks of one pack that have selected series.
use std::{cell::Cell, collections::BTreeMap, ops::Range};

use model::{GroupKey, Labels, METRIC_NAME, Statistic};

use super::{
    Directory, Obstacle, damaged,
    directory::{MetricPlace, Shared},
    index::{HeadPlace, IndexEntry},
    page::{Page, Section},
    parts::Downloaded,
    read::Wanted,
};
use crate::{
    block::{
        BlockHead, Lender, LoadColumns, OrdinalSet, PackedRows,
        summary::{self, HourlySummary},
    },
    codec::{DecodeError, Reader, seal},
    table::Column,
};

/// A metric of at most this size is downloaded together with its index, which saves a request.
const SMALL_METRIC_BYTES: u64 = if cfg!(test) { 100 } else { 256 << 10 };

#[derive(Debug)]
pub(super) struct Selected {
    pub(super) directory: Directory,
    /// The sections of chunks and of summaries of each selected metric.
    metrics: Vec<[Section; 2]>,
    pub(super) groups: BTreeMap<GroupKey, Vec<Chunk>>,
}

/// A chunk with selected series.
#[derive(Debug)]
pub(super) struct Chunk {
    /// An index into [`Selected::metrics`].
    metric: usize,
    number: u64,
    entry: IndexEntry,
    /// For each column, its labels if it is selected.
    pub(super) series: Vec<Option<Labels>>,
}

/// One group in one pack.
#[derive(Clone, Copy)]
pub(super) struct PackedGroup<'p> {
    selected: &'p Selected,
    parts: &'p Downloaded,
    key: GroupKey,
    /// The numbers of its entries in the sections of [`Shared::ALL`].
    entries: &'p [Range<u64>; 3],
}

impl Selected {
    /// Finds the series in the indexes of the metrics that are `wanted`.
    pub(super) fn find(parts: &Downloaded, wanted: &Wanted) -> Result<Self, Obstacle> {
        let directory = Directory::read(parts)?;
        let of_name = Vec::from_iter(
            wanted
                .matchers
                .iter()
                .filter(|one| one.name() == METRIC_NAME),
        );
        let matching = directory
            .metrics
            .iter()
            .filter(|(name, _)| of_name.iter().all(|one| one.matches(name)));
        let places = Vec::from_iter(matching.map(|(_, place)| place.clone()));
        let first_download = |MetricPlace { start, index }: &MetricPlace| match index.end - start {
            ..=SMALL_METRIC_BYTES if wanted.with_samples && !parts.is_local => *start..index.end,
            _ => index.clone(),
        };
        parts.require(places.iter().map(first_download).collect())?;
        let mut selected = Self {
            directory,
            metrics: Vec::new(),
            groups: BTreeMap::new(),
        };
        for MetricPlace { index, .. } in places {
            selected.search(parts.get(index.clone())?, index.start, wanted)?;
        }
        Ok(selected)
    }

    /// Adds the chunks of the `index` at `offset` that have matching series.
    fn search(&mut self, index: &[u8], offset: u64, wanted: &Wanted) -> Result<(), DecodeError> {
        let (metric, mut group, mut number) = (self.metrics.len(), 0_u64, 0);
        for page in Page::decode_all(index, offset) {
            for bytes in page?.entries() {
                if self.metrics.len() == metric {
                    let reader = &mut Reader::new(bytes);
                    self.metrics
                        .push([Section::decode(reader)?, Section::decode(reader)?]);
                    continue;
                }
                let (entry, series) = IndexEntry::decode(bytes)?;
                group = group.saturating_add(entry.group_step);
                let (key, _) = self
                    .directory
                    .groups
                    .get(group as usize)
                    .ok_or(damaged("a chunk of an unknown group"))?;
                let series = if wanted.with_labels && wanted.has_group(*key) {
                    let all = IndexEntry::series(series)?.into_iter();
                    Vec::from_iter(all.map(|labels| wanted.has_series(&labels).then_some(labels)))
                } else {
                    Vec::new()
                };
                let names_head = !wanted.with_labels && key.is_pushed() && wanted.has_group(*key);
                if names_head || series.iter().any(Option::is_some) {
                    self.groups.entry(*key).or_default().push(Chunk {
                        metric,
                        number,
                        entry,
                        series,
                    });
                }
                number += 1;
            }
        }
        Ok(())
    }

    /// Returns `None` if the pack has no row of the group `key`.
    pub(super) fn group<'p>(
        &'p self,
        parts: &'p Downloaded,
        key: GroupKey,
    ) -> Option<PackedGroup<'p>> {
        let groups = &self.directory.groups;
        let index = groups.binary_search_by_key(&key, |(key, _)| *key).ok()?;
        Some(PackedGroup {
            selected: self,
            parts,
            key,
            entries: &groups[index].1,
        })
    }
}

impl Chunk {
    /// Returns the positions of the selected columns.
    pub(super) fn wanted(&self) -> Vec<u32> {
        (0..)
            .zip(&self.series)
            .filter(|(_, labels)| labels.is_some())
            .map(|(position, _)| position)
            .collect()
    }

    fn positions(&self) -> Vec<u32> {
        (0..self.series.len() as u32).collect()
    }
}

impl<'p> PackedGroup<'p> {
    /// Returns the blocks that a read needs, each with its selected chunks. A scraped row also matters by lacking a series.
    pub(super) fn blocks(self) -> Result<BTreeMap<HeadPlace, Vec<&'p Chunk>>, DecodeError> {
        let mut blocks: BTreeMap<HeadPlace, Vec<&Chunk>> = BTreeMap::new();
        if !self.key.is_pushed() {
            let rows = &self.entries[Shared::Rows as usize];
            for number in 0..rows.end - rows.start {
                self.page_of(Shared::Rows, number)?;
                blocks.insert(HeadPlace(Shared::Rows, number), Vec::new());
            }
        }
        for chunk in self.selected.groups.get(&self.key).into_iter().flatten() {
            blocks.entry(chunk.entry.head).or_default().push(chunk);
        }
        Ok(blocks)
    }

    /// Returns an upper bound of the number of its selected samples.
    pub(super) fn max_samples(self) -> Result<u64, Obstacle> {
        let mut n_samples = 0;
        for (place, chunks) in self.blocks()? {
            let n_rows = self.head(place)?.sealed.map_or(0, |head| head.rows.len());
            let n_series: usize = chunks.iter().map(|chunk| chunk.series.len()).sum();
            n_samples += n_rows as u64 * n_series as u64;
        }
        Ok(n_samples)
    }

    /// Appends the pages that a read needs to `dst`: those of the summaries that exist if it `prefers_summaries`, and else of the chunks.
    pub(super) fn add_pages(
        self,
        prefers_summaries: bool,
        dst: &mut Vec<Range<u64>>,
    ) -> Result<(), DecodeError> {
        for (HeadPlace(section, number), chunks) in self.blocks()? {
            dst.push(self.page_of(section, number)?);
            for Chunk {
                metric,
                number,
                entry,
                ..
            } in chunks
            {
                let [own_chunks, own_summaries] = &self.selected.metrics[*metric];
                let (own, shared, times) = match &entry.summary_times {
                    Some(times) if prefers_summaries => {
                        (own_summaries, Shared::SummaryTimes, times)
                    }
                    _ => (own_chunks, Shared::Times, &entry.times),
                };
                dst.push(own.find(*number)?.0);
                for number in times {
                    dst.push(self.page_of(shared, *number)?);
                }
            }
        }
        Ok(())
    }

    pub(super) fn head(self, HeadPlace(section, number): HeadPlace) -> Result<BlockHead, Obstacle> {
        Ok(BlockHead::decode(&seal(self.shared(section, number)?))?)
    }

    /// Returns the columns of `chunk` at the `wanted` positions, which are their ordinals.
    pub(super) fn columns(
        self,
        head: &BlockHead,
        chunk: &Chunk,
        wanted: &OrdinalSet,
    ) -> Result<Vec<Column>, Obstacle> {
        let bytes = seal(
            self.parts
                .entry(&self.selected.metrics[chunk.metric][0], chunk.number)?,
        );
        self.with_times(Shared::Times, &chunk.entry.times, |load| {
            let mut columns = Vec::new();
            head.loose_columns(&bytes, &chunk.positions(), wanted, load, &mut columns)
                .map(|()| columns)
        })
    }

    /// Returns the selected columns of the summary of `chunk` that have `statistic`.
    pub(super) fn summaries(
        self,
        rows: &PackedRows,
        chunk: &Chunk,
        statistic: Statistic,
    ) -> Result<Vec<HourlySummary>, Obstacle> {
        let Some(times) = &chunk.entry.summary_times else {
            return Ok(Vec::new());
        };
        let bytes = seal(
            self.parts
                .entry(&self.selected.metrics[chunk.metric][1], chunk.number)?,
        );
        let wanted = OrdinalSet::from(&chunk.wanted().into_iter().collect());
        self.with_times(Shared::SummaryTimes, times, |load| {
            summary::decode(&bytes, rows, &chunk.positions(), &wanted, statistic, load)
        })
    }

    /// Lets `decode` load the timestamps with `numbers`. A page that is not downloaded does not count as damage.
    fn with_times<T>(
        self,
        section: Shared,
        numbers: &[u64],
        decode: impl FnOnce(LoadColumns<'_>) -> Result<T, DecodeError>,
    ) -> Result<T, Obstacle> {
        let (obstacle, missing) = (Cell::new(None), || damaged("borrowed times are missing"));
        let decoded = decode(&|index| {
            let times = self.shared(
                section,
                *numbers.get(usize::from(index)).ok_or_else(missing)?,
            );
            let times = times.map_err(|found| obstacle.set(Some(found)));
            times.map(Lender::Apart).map_err(|()| missing())
        });
        obstacle.take().map_or(decoded.map_err(Obstacle::from), Err)
    }

    fn shared(self, section: Shared, number: u64) -> Result<Vec<u8>, Obstacle> {
        let (section, number) = self.locate(section, number);
        self.parts.entry(section, number)
    }

    fn page_of(self, section: Shared, number: u64) -> Result<Range<u64>, DecodeError> {
        let (section, number) = self.locate(section, number);
        Ok(section.find(number)?.0)
    }

    fn locate(self, section: Shared, number: u64) -> (&'p Section, u64) {
        let first = self.entries[section as usize].start;
        (
            &self.selected.directory.sections[section as usize],
            first.saturating_add(number),
        )
    }
}
