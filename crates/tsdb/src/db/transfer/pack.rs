//! Writes the merged rows of some shards and slots as a pack.
use std::{collections::BTreeMap, io::Write};

use model::{DynSort as _, GroupKey, Labels, TimeRange};
use store::Store;

use crate::{
    block::BlockBuilder,
    db::{
        Tsdb,
        read::store_reader::ReadPurpose,
        upkeep::seal::{
            merged::{Load, PlannedBlock, plan_blocks},
            sources::{Source, Sources},
        },
    },
    error::TsdbError,
    pack::{Directory, Packer, Scope},
    table::Column,
};

impl Tsdb {
    /// Writes all rows of `scope` to `sink`, with the `notes` of the caller. Returns the directory of the pack.
    ///
    /// The rows are sorted by metric in a family of `scratch`, which needs as much space as the pack. Maintenance waits meanwhile.
    /// `sink` is flushed before each group, and can end the work by failing.
    ///
    /// # Errors
    /// An error of a store or of `sink`, or damaged data.
    pub fn pack(
        &self,
        scope: &Scope,
        notes: Vec<u8>,
        scratch: &dyn Store,
        sink: &mut dyn Write,
    ) -> Result<Directory, TsdbError> {
        let _maintenance = self.maintenance.lock();
        self.flush_all(|group| group.rows.len())?;
        self.flush_all_pushed(|_| true)?;
        let mut packer = Packer::new(scratch)?;
        for (group, families) in self.families_by_group(scope)? {
            sink.flush().map_err(TsdbError::Pack)?;
            self.pack_group(group, &families, scope.slots, &mut packer)?;
        }
        packer.finish(scope.clone(), notes, sink)
    }

    /// Returns the families that may have rows of each group of `scope`.
    fn families_by_group(
        &self,
        scope: &Scope,
    ) -> Result<BTreeMap<GroupKey, Vec<String>>, TsdbError> {
        let (reader, shelf) = (
            self.reader(ReadPurpose::Maintenance),
            self.families.volumes.shelf(),
        );
        let mut all: BTreeMap<GroupKey, Vec<String>> = BTreeMap::new();
        for family in self.families.with_slots_in(&shelf, scope.slots) {
            // A transfer may have left the chunks of a group that the volume does not list.
            let volume = shelf
                .with_slots_in(scope.slots)
                .find(|open| open.family == family);
            for group in reader.groups(&family)? {
                if scope.shards.contains(&group.shard())
                    && volume.is_none_or(|open| open.may_have(&*self.store, group))
                {
                    all.entry(group).or_default().push(family.clone());
                }
            }
        }
        reader.require_intact()?;
        Ok(all)
    }

    fn pack_group(
        &self,
        group: GroupKey,
        families: &[String],
        range: TimeRange,
        packer: &mut Packer<'_>,
    ) -> Result<(), TsdbError> {
        let mut load = Load::default();
        let (blocks, slots) = load.add(self, group, families, range)?;
        if slots.is_empty() {
            return Ok(());
        }
        let _turn = self.turns.for_group(Source::n_series(&blocks));
        let sources = Sources::load(self, group, blocks)?;
        let mut timelines = sources.timelines(slots)?;
        for timeline in &mut timelines {
            // Labels that begin with a capital letter sort before the name.
            timeline
                .series
                .dyn_sort_by_key(|index| sources.series[*index].labels.metric_name());
        }
        packer.begin_group(group);
        plan_blocks(&timelines)
            .iter()
            .try_for_each(|block| pack_block(group, &sources, &load, block, packer))
    }
}

/// Adds the rows of `block`, and its columns as chunks that each have one metric.
fn pack_block(
    group: GroupKey,
    sources: &Sources<'_>,
    load: &Load,
    block: &PlannedBlock<'_>,
    packer: &mut Packer<'_>,
) -> Result<(), TsdbError> {
    let rows = sources.rows(block.slots, block.series)?;
    let is_up = |index: &usize| sources.series[*index].labels.metric_name() == "up";
    let place = packer.begin_block(&rows, block.series.iter().any(is_up));
    let mut builder = BlockBuilder::sealed(group, rows.clone(), 0, 1);
    let (mut series, mut columns) = (Vec::<Labels>::new(), Vec::<Column>::new());
    load.visit_columns(sources, &rows, block.series, |labels, column| {
        let is_other = series
            .first()
            .is_some_and(|first| first.metric_name() != labels.metric_name());
        if is_other || series.len() == builder.chunk_len() {
            packer.add_chunk(place, &mut builder, &series, &columns)?;
            series.clear();
            columns.clear();
        }
        builder.add_to_digest(labels, &column);
        series.push(labels.clone());
        columns.push(column);
        Ok(())
    })?;
    if !series.is_empty() {
        packer.add_chunk(place, &mut builder, &series, &columns)?;
    }
    packer.end_block(place, builder)
}
