//! Takes chunks group by group, sorts them by metric in a store, and writes the pack.
use std::{collections::BTreeMap, io::Write, ops::Range};

use foldhash::HashMap;
use model::{GroupKey, Labels, RowHeader};
use store::{Entry, KeyRange, Store};
use xxhash_rust::xxh3::xxh3_128;

use super::{
    Directory, Scope,
    directory::{MetricPlace, Shared},
    index::{HeadPlace, IndexEntry},
    page::{Section, SectionWriter},
};
use crate::{
    block::{BlockBuilder, Loose},
    codec::{times, unsealed},
    error::TsdbError,
    table::Column,
};

const FAMILY: &str = "pack";
/// The size at which the entries in memory become a file.
const FILE_BYTES: usize = if cfg!(test) { 1 << 10 } else { 32 << 20 };
/// The memory of the key of an entry, and of its place in the list.
const ENTRY_BYTES: usize = 80;
/// Slots that take no more bytes are regular, so that their head costs other queries little.
const MAX_REGULAR_BYTES: usize = 256;

/// A list of entries that becomes a section.
#[derive(Clone, Copy)]
enum List {
    Shared(Shared),
    Chunks(u32),
    Summaries(u32),
    Index(u32),
}

/// A metric so far.
struct Metric {
    id: u32,
    n_chunks: u64,
    /// The index of the group of its last chunk.
    group: usize,
}

pub(crate) struct Packer<'s> {
    scratch: &'s dyn Store,
    /// The entries that are not in `scratch` yet, and their size.
    pending: (Vec<Entry>, usize),
    groups: Vec<(GroupKey, [Range<u64>; 3])>,
    /// The numbers of the timestamps of the last group, by their hashes.
    times: HashMap<(usize, u128), u64>,
    metrics: BTreeMap<String, Metric>,
    n_samples: u64,
}

impl List {
    fn prefix(self) -> Vec<u8> {
        let (tag, id) = match self {
            Self::Shared(section) => (0, section as u32),
            Self::Chunks(id) => (1, id),
            Self::Summaries(id) => (2, id),
            Self::Index(id) => (3, id),
        };
        [&[tag][..], &id.to_be_bytes()].concat()
    }
}

impl<'s> Packer<'s> {
    /// Drops what an earlier packer has left in `scratch`.
    pub(crate) fn new(scratch: &'s dyn Store) -> Result<Self, TsdbError> {
        if scratch.families()?.iter().any(|family| family == FAMILY) {
            scratch.drop_family(FAMILY)?;
        }
        scratch.create_family(FAMILY)?;
        Ok(Self {
            scratch,
            pending: Default::default(),
            groups: Vec::new(),
            times: HashMap::default(),
            metrics: BTreeMap::new(),
            n_samples: 0,
        })
    }

    /// Groups must ascend.
    pub(crate) fn begin_group(&mut self, group: GroupKey) {
        let before = self
            .groups
            .last()
            .map(|(_, entries)| entries.clone())
            .unwrap_or_default();
        self.groups
            .push((group, before.map(|entries| entries.end..entries.end)));
        self.times.clear();
    }

    /// Returns the place for the head of a block with `rows`, which `are_scrapes` if they have the series `up`.
    pub(crate) fn begin_block(&mut self, rows: &[RowHeader], are_scrapes: bool) -> HeadPlace {
        let mut slots = Vec::new();
        times::encode(
            &mut slots,
            &Vec::from_iter(rows.iter().map(|row| row.slot.as_millis())),
        );
        let is_pushed = self
            .groups
            .last()
            .is_some_and(|(group, _)| group.is_pushed());
        let has_own_times = is_pushed && !are_scrapes && slots.len() > MAX_REGULAR_BYTES;
        let section = if has_own_times {
            Shared::Times
        } else {
            Shared::Rows
        };
        HeadPlace(section, self.reserve(section))
    }

    /// Adds `columns` of one metric, whose labels are `series`.
    pub(crate) fn add_chunk(
        &mut self,
        head: HeadPlace,
        block: &mut BlockBuilder,
        series: &[Labels],
        columns: &[Column],
    ) -> Result<(), TsdbError> {
        self.n_samples += columns
            .iter()
            .map(|column| column.rows.len() as u64)
            .sum::<u64>();
        let (chunk, summary) = block.encode_loose(columns);
        let (group, id) = (self.groups.len() - 1, self.metrics.len() as u32);
        let name = series[0].metric_name().to_owned();
        let metric = self.metrics.entry(name).or_insert(Metric {
            id,
            n_chunks: 0,
            group: 0,
        });
        let (id, number) = (metric.id, metric.n_chunks);
        metric.n_chunks += 1;
        let entry = IndexEntry {
            group_step: (group - std::mem::replace(&mut metric.group, group)) as u64,
            head,
            times: self.add_times(Shared::Times, &chunk)?,
            summary_times: summary
                .as_ref()
                .map(|summary| self.add_times(Shared::SummaryTimes, summary))
                .transpose()?,
        };
        self.put(List::Chunks(id), number, unsealed(&chunk.bytes))?;
        self.put(
            List::Summaries(id),
            number,
            summary.as_ref().map_or(&[], |one| unsealed(&one.bytes)),
        )?;
        self.put(List::Index(id), number, &entry.encode(series))
    }

    pub(crate) fn end_block(
        &mut self,
        HeadPlace(section, number): HeadPlace,
        block: BlockBuilder,
    ) -> Result<(), TsdbError> {
        self.put_shared(section, number, unsealed(&block.finish().1.head))
    }

    /// Returns the numbers of the timestamps of `chunk`, which are added unless the group has them.
    fn add_times(&mut self, section: Shared, chunk: &Loose) -> Result<Vec<u64>, TsdbError> {
        let mut numbers = Vec::new();
        for times in &chunk.times {
            let key = (section as usize, xxh3_128(times));
            if !self.times.contains_key(&key) {
                let number = self.reserve(section);
                self.put_shared(section, number, times)?;
                self.times.insert(key, number);
            }
            numbers.push(self.times[&key]);
        }
        Ok(numbers)
    }

    /// Returns the entries of the last group in `section`.
    fn entries(&mut self, section: Shared) -> &mut Range<u64> {
        &mut self.groups.last_mut().expect("a group has begun").1[section as usize]
    }

    fn reserve(&mut self, section: Shared) -> u64 {
        let entries = self.entries(section);
        entries.end += 1;
        entries.end - 1 - entries.start
    }

    fn put_shared(&mut self, section: Shared, number: u64, bytes: &[u8]) -> Result<(), TsdbError> {
        let first = self.entries(section).start;
        self.put(List::Shared(section), first + number, bytes)
    }

    fn put(&mut self, list: List, number: u64, bytes: &[u8]) -> Result<(), TsdbError> {
        let key = [&list.prefix()[..], &number.to_be_bytes()].concat();
        self.pending.0.push((key, bytes.to_vec()));
        self.pending.1 += ENTRY_BYTES + bytes.len();
        if self.pending.1 >= FILE_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<(), TsdbError> {
        let (mut entries, _) = std::mem::take(&mut self.pending);
        entries.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        Ok(self
            .scratch
            .ingest(FAMILY, &mut entries.into_iter().map(Ok))?)
    }

    pub(crate) fn finish(
        mut self,
        scope: Scope,
        notes: Vec<u8>,
        sink: &mut dyn Write,
    ) -> Result<Directory, TsdbError> {
        self.flush()?;
        let mut writer = SectionWriter::new(sink).map_err(TsdbError::Pack)?;
        let mut metrics = BTreeMap::new();
        for (name, Metric { id, .. }) in &self.metrics {
            let (chunks, mut tables) = (self.write(List::Chunks(*id), &mut writer)?, Vec::new());
            chunks.encode(&mut tables);
            self.write(List::Summaries(*id), &mut writer)?
                .encode(&mut tables);
            writer.push(&tables).map_err(TsdbError::Pack)?;
            let index = self.write(List::Index(*id), &mut writer)?.range();
            metrics.insert(
                name.clone(),
                MetricPlace {
                    start: chunks.range().start,
                    index,
                },
            );
        }
        let mut sections: [Section; 3] = Default::default();
        for (section, shared) in sections.iter_mut().zip(Shared::ALL) {
            *section = self.write(List::Shared(shared), &mut writer)?;
        }
        self.scratch.drop_family(FAMILY)?;
        let directory = Directory {
            scope,
            notes,
            n_samples: self.n_samples,
            sections,
            groups: self.groups,
            metrics,
        };
        let written = writer
            .push(&directory.encode())
            .and_then(|()| writer.end_section());
        let ended =
            written.and_then(|last| sink.write_all(&Directory::trailer(last.range().start)));
        ended.map(|()| directory).map_err(TsdbError::Pack)
    }

    fn write(&self, list: List, writer: &mut SectionWriter<'_>) -> Result<Section, TsdbError> {
        for entry in self
            .scratch
            .scan_once(FAMILY, KeyRange::prefix(&list.prefix()))?
        {
            writer.push(&entry?.1).map_err(TsdbError::Pack)?;
        }
        writer.end_section().map_err(TsdbError::Pack)
    }
}
