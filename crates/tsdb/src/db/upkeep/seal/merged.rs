//! Divides the merged rows of a group into the blocks that a volume or a pack gets.
use model::{DynSort as _, GroupKey, Labels, RowHeader, TimeRange, Timestamp};

use super::{
    predecessors::Predecessors,
    sources::{Source, Sources},
};
use crate::{
    db::{Tsdb, read::store_reader::ReadPurpose, upkeep::compact::MAX_ROWS},
    error::TsdbError,
    keys::FamilyKind,
    table::{Column, RowRange, timelines::Timeline},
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

/// What the sources so far take.
#[derive(Debug, Default)]
pub(crate) struct Load {
    n_head_bytes: usize,
    has_histograms: bool,
}

/// A block that is still to be written.
pub(crate) struct PlannedBlock<'p> {
    pub(crate) slots: &'p [Timestamp],
    /// Indexes into [`Sources::series`].
    pub(crate) series: &'p [usize],
}

impl Load {
    /// Returns the blocks of `families` that have rows of `group` in `range`, and the distinct slots of these rows.
    pub(crate) fn add(
        &mut self,
        db: &Tsdb,
        group: GroupKey,
        families: &[String],
        range: TimeRange,
    ) -> Result<(Vec<Source>, Vec<Timestamp>), TsdbError> {
        let reader = db.reader(ReadPurpose::Maintenance);
        let (mut sources, mut slots) = (Vec::new(), Vec::new());
        let families = families
            .iter()
            .filter(|family| FamilyKind::range_of(family).overlaps(range));
        for block in reader
            .cursor(group, RowRange::Slots(range))
            .within(families)
        {
            let block = block?;
            if block.head.slots().overlaps(range) {
                let own = block.head.rows.iter().map(|row| row.slot);
                slots.extend(own.filter(|slot| range.contains(*slot)));
                self.has_histograms = self.has_histograms || reader.weight(&block)?.has_histograms;
                self.n_head_bytes += block.head.n_bytes();
                sources.push(Source::new(block, self.n_head_bytes <= MAX_HEAD_BYTES));
            }
        }
        reader.require_intact()?;
        slots.sort();
        slots.dedup();
        Ok((sources, slots))
    }

    /// Calls `visit` with each merged column of `series` in `rows` that is not deleted as a whole. A few are in memory at a time.
    pub(crate) fn visit_columns<'s>(
        &self,
        sources: &'s Sources<'_>,
        rows: &[RowHeader],
        series: &[usize],
        mut visit: impl FnMut(&'s Labels, Column) -> Result<(), TsdbError>,
    ) -> Result<(), TsdbError> {
        let n_at_once = if self.has_histograms {
            HISTOGRAMS_AT_ONCE
        } else {
            SAMPLES_AT_ONCE
        };
        let mut predecessors = Predecessors::new(sources.db, rows[0].at);
        for series in series.chunks(n_at_once / rows.len()) {
            for column in sources.columns(rows, series)? {
                let labels = &sources.series[column.ordinal.0 as usize].labels;
                if !column.is_deleted() || predecessors.include(labels)? {
                    visit(labels, column)?;
                }
            }
        }
        Ok(())
    }
}

/// Returns the blocks of `timelines`, ascending by their first slot.
pub(crate) fn plan_blocks(timelines: &[Timeline]) -> Vec<PlannedBlock<'_>> {
    let mut planned = Vec::new();
    for Timeline { slots, series } in timelines {
        let n_blocks = slots.len().div_ceil(max_rows(series.len()));
        let parts = slots.chunks(slots.len().div_ceil(n_blocks));
        planned.extend(parts.map(|slots| PlannedBlock { slots, series }));
    }
    planned.dyn_sort_by_key(|block| block.slots[0]);
    planned
}

/// Returns the largest number of rows in a block with `n_columns`.
pub(super) fn max_rows(n_columns: usize) -> usize {
    (SAMPLES_PER_BLOCK / n_columns.max(1)).clamp(MIN_ROWS, MAX_ROWS)
}
