//! Rewrites the rows of one group as sealed blocks with one dictionary.
use foldhash::HashMap;
use model::{GroupKey, Labels, Timestamp};

use super::{
    job::Output,
    merged::{Load, PlannedBlock, max_rows, plan_blocks},
    sources::{Source, Sources},
};
use crate::{
    block::BlockBuilder,
    db::{
        Tsdb,
        read::volume::{LABELS_PER_CHUNK, labels_key},
        state::stored_block::BlockId,
    },
    dictionary,
    error::TsdbError,
    row::Ordinal,
    volume::{Volume, range_of_days},
};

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
        let (mut blocks, mut slots) = (Vec::<Source>::new(), Vec::new());
        let mut n_columns = 0;
        let mut load = Load::default();
        while self.volume.days().contains(&self.next_day) {
            let day = range_of_days(&(self.next_day..self.next_day + 1));
            let (new, mut of_day) = load.add(db, self.group, families, day)?;
            of_day.retain(|slot| self.since <= *slot);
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
            self.write_blocks(
                &Sources::load(db, self.group, blocks)?,
                &load,
                slots,
                output,
            )?;
        }
        let has_more = self.volume.days().contains(&self.next_day);
        if !has_more {
            self.write_labels(output)?;
        }
        Ok(has_more)
    }

    /// Writes the rows with `slots`, which are not empty, as blocks for each timeline.
    fn write_blocks(
        &mut self,
        sources: &Sources<'_>,
        load: &Load,
        slots: Vec<Timestamp>,
        output: &mut Output<'_>,
    ) -> Result<(), TsdbError> {
        let last_slot = slots[slots.len() - 1];
        let timelines = sources.timelines(slots)?;
        // A scan ends at the first block that begins after its range. With a common end, the keys of all timelines ascend by their start.
        let mut position = i64::MIN;
        for block in plan_blocks(&timelines) {
            position = block.slots[0].as_millis().max(position + 1);
            let (own_end, encoded) = self
                .build_block(sources, load, &block, timelines.len(), output)?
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
            output.push_blocks(id.entries(encoded).collect())?;
        }
        Ok(())
    }

    fn build_block(
        &mut self,
        sources: &Sources<'_>,
        load: &Load,
        block: &PlannedBlock<'_>,
        n_timelines: usize,
        output: &mut Output<'_>,
    ) -> Result<BlockBuilder, TsdbError> {
        let group = self.group;
        let rows = sources.rows(block.slots, block.series)?;
        let mut builder =
            BlockBuilder::of_volume(group, rows.clone(), block.series.len(), n_timelines);
        load.visit_columns(sources, &rows, block.series, |labels, mut column| {
            output.n_samples += column.values.numbers_mut().len();
            let next = self.ordinals.len() as u32;
            column.ordinal = Ordinal(*self.ordinals.entry(labels.clone()).or_insert(next));
            builder.push_series(labels, column);
            Ok(())
        })?;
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
