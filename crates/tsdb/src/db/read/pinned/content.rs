//! Identifies what a replica has of a group, mostly from the lists of its blocks.
use model::{DynSort as _, GroupKey, RowHeader, RowRun, TimeRange};
use smallvec::SmallVec;

use super::{PinnedGroup, PinnedSelection};
use crate::{
    db::{
        EXPLICIT_AFTER, EXPLICIT_BEFORE,
        read::{
            cursor::{Cursor, Part},
            head::{may_reach, rows_unless_after},
            store_reader::StoreReader,
        },
        state::families::{
            head_cache::{Listed, ListedBlock},
            slots_around,
        },
    },
    error::TsdbError,
    table::RowRange,
};

/// Where some rows of a scraped group are.
enum Source {
    Head(Vec<RowHeader>),
    Block(Listed),
}

impl Source {
    fn slots(&self) -> TimeRange {
        match self {
            Self::Head(rows) => TimeRange::between(rows[0].slot, rows[rows.len() - 1].slot),
            Self::Block(block) => block.slots,
        }
    }

    /// Returns `None` if the block is damaged, or if its rows have moved.
    fn rows(&self, cursor: Cursor<'_>) -> Result<Option<Vec<RowHeader>>, TsdbError> {
        Ok(match self {
            Self::Head(rows) => Some(rows.clone()),
            Self::Block(block) => (cursor.load(ListedBlock::clone(block))?)
                .map(|block| cursor.headers(Part::Stored(block))),
        })
    }
}

impl PinnedSelection {
    /// Returns false if no part of `group` with selected series reaches into the range.
    pub(super) fn may_have_samples(
        &self,
        key: GroupKey,
        group: &PinnedGroup,
        reader: &StoreReader<'_>,
    ) -> Result<bool, TsdbError> {
        let is_in_head = match &group.head {
            Some(head) => may_reach(&self.view.head_of(&head.lock()), self.range),
            None => group.lock_pushed().is_some_and(|pushed| {
                let mut oldest = pushed.pages.iter().filter_map(|page| page.head.oldest());
                oldest.any(|oldest| oldest <= self.range.end())
            }),
        };
        if is_in_head {
            return Ok(true);
        }
        let mut reaches = false;
        self.for_each_block((key, group), self.range, reader, |_| reaches = true)?;
        Ok(reaches)
    }

    /// Returns the best row of each slot of a scraped group that may have a sample in the range.
    ///
    /// Returns none if no part reaches into the range. Otherwise, an ingester that has got the group just after the range would keep the earlier
    /// one from standing for it.
    pub(super) fn row_runs(
        &self,
        key: GroupKey,
        group: &PinnedGroup,
        reader: &StoreReader<'_>,
    ) -> Result<Vec<RowRun>, TsdbError> {
        if let Some(runs) = self.recent_row_runs(group) {
            return Ok(runs);
        }
        loop {
            let n_dropped = self.db.families.n_dropped();
            let (runs, is_whole) = self.listed_row_runs(key, group, reader)?;
            // Otherwise a compaction has moved rows, which the next lists have.
            if is_whole || n_dropped == self.db.families.n_dropped() {
                return Ok(runs);
            }
        }
    }

    /// Returns the slots of the rows that may have a sample in the range.
    fn slots(&self) -> TimeRange {
        TimeRange::between(
            self.range.start() - EXPLICIT_AFTER,
            self.range.end() + EXPLICIT_BEFORE,
        )
    }

    /// Like [`Self::row_runs`], if the group has kept track of these rows, and one of them is in the range.
    fn recent_row_runs(&self, group: &PinnedGroup) -> Option<Vec<RowRun>> {
        let (head, slots) = (group.head.as_ref()?.lock(), self.slots());
        self.view.sees_all_of(&head).then_some(())?;
        let runs = (self.view.recent_rows(&head, slots.start())?).runs(slots, self.range)?;
        runs.iter().any(|run| run.is_in_range).then_some(runs)
    }

    /// Like [`Self::row_runs`]. Also returns whether all blocks that were needed could be read.
    fn listed_row_runs(
        &self,
        key: GroupKey,
        group: &PinnedGroup,
        reader: &StoreReader<'_>,
    ) -> Result<(Vec<RowRun>, bool), TsdbError> {
        let (range, slots) = (self.range, self.slots());
        let times = range.union(TimeRange::at(slots.start()));
        let cursor = reader.cursor(key, RowRange::Times(times));
        let (mut sources, mut reaches) = (SmallVec::<[Source; 4]>::new(), false);
        if let Some(head) = &group.head {
            let head = head.lock();
            let head = self.view.head_of(&head);
            let rows = Vec::from_iter(rows_unless_after(&head, range).iter().map(|row| row.header));
            sources.extend((!rows.is_empty()).then_some(Source::Head(rows)));
            reaches = may_reach(&head, range);
        }
        let mut add = |block: Listed| {
            reaches |= block.bounds().overlaps(range);
            sources.push(Source::Block(block));
        };
        cursor.for_each_unsealed(&self.view, &mut add)?;
        for volume in self.view.shelf.with_slots_in(slots_around(times)) {
            cursor.for_each_sealed(volume, &mut add)?;
        }
        if !reaches {
            return Ok((Vec::new(), true));
        }
        sources.dyn_sort_by_key(|source| source.slots().start());

        let (mut runs, mut is_whole, mut rest) = (Vec::new(), true, &sources[..]);
        while !rest.is_empty() {
            let overlapping;
            (overlapping, rest) = rest.split_at(n_overlapping(rest));
            if let [Source::Block(block)] = overlapping
                && let Some(own) = &block.runs
                && own.push_to(&mut runs, slots, range)
            {
                continue;
            }
            let mut rows = Vec::new();
            for source in overlapping {
                let read = source.rows(cursor)?;
                is_whole &= read.is_some();
                rows.append(&mut read.unwrap_or_default());
            }
            keep_best(&mut rows);
            for row in rows
                .iter()
                .filter(|row| slots.contains(row.slot) || range.contains(row.at))
            {
                RowRun::push(&mut runs, row.slot, row.stamp, range.contains(row.at));
            }
        }
        Ok((runs, is_whole))
    }
}

/// Returns how many of `sources`, which ascend by their first slot, overlap the first one directly or through others.
fn n_overlapping(sources: &[Source]) -> usize {
    let mut end = sources[0].slots().end();
    let overlaps = |source: &&Source| {
        let does_overlap = source.slots().start() <= end;
        end = end.max(source.slots().end());
        does_overlap
    };
    sources.iter().take_while(overlaps).count()
}

/// Sorts `rows`, and keeps the best one of each slot.
fn keep_best(rows: &mut Vec<RowHeader>) {
    rows.sort_by_key(|row| row.slot);
    rows.dedup_by(|row, best| {
        if row.slot == best.slot && row.stamp.supersedes(&best.stamp) {
            *best = *row;
        }
        row.slot == best.slot
    });
}
