//! Rewrites the rows of one group as sealed blocks with one dictionary.
use foldhash::HashMap;
use model::{GroupKey, Labels, Timestamp};

use super::{
    job::Output,
    sources::{Source, Sources},
};
use crate::{
    block::BlockBuilder,
    db::{
        Tsdb,
        read::{
            store_reader::ReadPurpose,
            volume::{LABELS_PER_CHUNK, labels_key},
        },
        state::{stored_block::BlockId, tombstones::is_removable},
        upkeep::compact::MAX_ROWS,
    },
    dictionary,
    error::TsdbError,
    keys::FamilyKind,
    pushed::digest,
    row::Ordinal,
    table::RowRange,
    volume::{Volume, range_of_days},
};

/// The size of the decoded heads of sources that stay in memory. Further ones are read again when they are needed.
const MAX_HEAD_BYTES: usize = if cfg!(test) { 1 << 10 } else { 32 << 20 };
/// The number of samples that are decoded at once.
const SAMPLES_AT_ONCE: usize = 2 << 20;
/// The same if some are native histograms, which take dozens of times the memory of a float.
const HISTOGRAMS_AT_ONCE: usize = 64 << 10;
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
    /// Whether a source so far has native histograms.
    has_histograms: bool,
    /// The dictionary so far.
    ordinals: HashMap<Labels, u32>,
}

/// A block that is still to be written.
struct PlannedBlock<'p> {
    slots: &'p [Timestamp],
    /// Indexes into [`Sources::series`].
    series: &'p [usize],
}

impl GroupSealer {
    pub(super) fn new(volume: Volume, group: GroupKey, since: Option<Timestamp>) -> Self {
        Self {
            volume,
            group,
            since: since.unwrap_or(Timestamp::MIN),
            next_day: volume.first_day,
            has_histograms: false,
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
        let (mut blocks, mut slots) = (Vec::<Source>::new(), Vec::new());
        let mut n_columns = 0;
        let mut n_head_bytes = 0;
        while self.volume.days().contains(&self.next_day) {
            let (new, of_day) = self.sources_of_day(db, families, &mut n_head_bytes)?;
            n_columns = new
                .iter()
                .map(Source::n_columns)
                .fold(n_columns, usize::max);
            if !slots.is_empty() && slots.len() + of_day.len() > max_rows(n_columns) {
                break;
            }
            blocks.extend(new);
            slots.extend(of_day);
            self.next_day += 1;
        }
        let n_series = Source::n_series(&blocks);
        let _turn = db.turns.for_group(n_series);
        if !slots.is_empty() {
            self.write_blocks(&Sources::load(db, self.group, blocks)?, slots, output)?;
        }
        let has_more = self.volume.days().contains(&self.next_day);
        if !has_more {
            self.write_labels(output)?;
        }
        Ok(has_more)
    }

    /// Returns the blocks with rows of the next day, and the distinct slots of these rows.
    fn sources_of_day(
        &mut self,
        db: &Tsdb,
        families: &[String],
        n_head_bytes: &mut usize,
    ) -> Result<(Vec<Source>, Vec<Timestamp>), TsdbError> {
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
                self.has_histograms = self.has_histograms || reader.weight(&block)?.has_histograms;
                *n_head_bytes += block.head.n_bytes();
                sources.push(Source::new(block, *n_head_bytes <= MAX_HEAD_BYTES));
            }
        }
        reader.require_intact()?;
        slots.sort();
        slots.dedup();
        Ok((sources, slots))
    }

    /// Writes the rows with `slots`, which are not empty, as blocks for each timeline.
    fn write_blocks(
        &mut self,
        sources: &Sources<'_>,
        slots: Vec<Timestamp>,
        output: &mut Output<'_>,
    ) -> Result<(), TsdbError> {
        let last_slot = slots[slots.len() - 1];
        let timelines = sources.timelines(slots)?;
        let mut planned = Vec::new();
        for timeline in &timelines {
            let n_blocks = timeline
                .slots
                .len()
                .div_ceil(max_rows(timeline.series.len()));
            let parts = timeline
                .slots
                .chunks(timeline.slots.len().div_ceil(n_blocks));
            planned.extend(parts.map(|slots| PlannedBlock {
                slots,
                series: &timeline.series,
            }));
        }
        // A scan ends at the first block that begins after its range. With a common end, the keys of all timelines ascend by their start.
        planned.sort_by_key(|block| block.slots[0]);
        let mut position = i64::MIN;
        for block in planned {
            position = block.slots[0].as_millis().max(position + 1);
            let (own_end, encoded) = self
                .build_block(sources, &block, timelines.len(), output)?
                .finish();
            let id = BlockId {
                group: self.group,
                end: if timelines.len() > 1 {
                    last_slot
                } else {
                    own_end
                },
                dictionary: self.volume.dictionary,
                position,
            };
            id.entries(encoded)
                .try_for_each(|entry| output.push(entry))?;
        }
        Ok(())
    }

    fn build_block(
        &mut self,
        sources: &Sources<'_>,
        block: &PlannedBlock<'_>,
        n_timelines: usize,
        output: &mut Output<'_>,
    ) -> Result<BlockBuilder, TsdbError> {
        let group = self.group;
        let rows = sources.rows(block.slots, block.series)?;
        let mut builder =
            BlockBuilder::sealed(group, rows.clone(), block.series.len(), n_timelines);
        let n_at_once = if self.has_histograms {
            HISTOGRAMS_AT_ONCE
        } else {
            SAMPLES_AT_ONCE
        };
        for series in block.series.chunks(n_at_once / rows.len()) {
            for mut column in sources.columns(&rows, series)? {
                let labels = &sources.series[column.ordinal.0 as usize].labels;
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
        Ok(builder)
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

/// Returns the largest number of rows in a block with `n_columns`.
fn max_rows(n_columns: usize) -> usize {
    (SAMPLES_PER_BLOCK / n_columns.max(1)).clamp(MIN_ROWS, MAX_ROWS)
}
