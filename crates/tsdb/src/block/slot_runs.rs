//! The slots and stamps of a block in a few numbers, by which replicas are compared without reading the block.
use std::{ops::Range, sync::Arc};

use model::{Millis, RowHeader, RowRun, TimeRange, Timestamp};

/// A block with more runs is read instead.
const MAX_RUNS: usize = 8;

/// All rows of a block.
#[derive(Clone, Debug)]
pub(crate) struct SlotRuns(Arc<[SlotRun]>);

/// Evenly spaced rows with one stamp.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SlotRun {
    rows: RowRun,
    /// The least and the greatest distance from a slot to the time of its row.
    delays: [Millis; 2],
}

impl SlotRuns {
    /// Returns `None` if `rows`, which ascend by slot, are too irregular.
    pub(crate) fn of(rows: &[RowHeader]) -> Option<Self> {
        let mut runs = Vec::<SlotRun>::new();
        for row in rows {
            if !runs.last_mut().is_some_and(|last| last.extend(row)) {
                runs.push(SlotRun::new(row));
            }
        }
        (runs.len() <= MAX_RUNS).then(|| Self(runs.into()))
    }

    pub(crate) fn n_bytes(&self) -> usize {
        size_of_val(&*self.0)
    }

    /// See [`SlotRun::push_all`].
    pub(crate) fn push_to(
        &self,
        runs: &mut Vec<RowRun>,
        slots: TimeRange,
        range: TimeRange,
    ) -> bool {
        SlotRun::push_all(runs, &self.0, slots, range)
    }
}

impl SlotRun {
    /// Returns the run of one row.
    pub(crate) fn new(row: &RowHeader) -> Self {
        Self {
            rows: RowRun {
                first: row.slot,
                interval: Millis::ZERO,
                n_rows: 1,
                stamp: row.stamp,
                is_in_range: true,
            },
            delays: [row.at - row.slot; 2],
        }
    }

    /// Adds a later row. Returns false if it does not continue the run.
    pub(crate) fn extend(&mut self, row: &RowHeader) -> bool {
        let interval = row.slot - self.last_slot();
        let rows = &mut self.rows;
        if rows.stamp != row.stamp || (rows.n_rows > 1 && interval != rows.interval) {
            return false;
        }
        (rows.interval, rows.n_rows) = (interval, rows.n_rows + 1);
        let ([least, greatest], delay) = (self.delays, row.at - row.slot);
        self.delays = [least.min(delay), greatest.max(delay)];
        true
    }

    pub(crate) fn last_slot(&self) -> Timestamp {
        let rows = &self.rows;
        rows.first + Millis::new(rows.interval.as_millis() * i64::from(rows.n_rows - 1))
    }

    /// Returns a time after which it has no row.
    pub(crate) fn latest_time(&self) -> Timestamp {
        self.last_slot() + self.delays[1]
    }

    /// Appends the rows of `all` that have a slot in `slots` or a time in `range`. Appends nothing and returns false if only the exact
    /// times can tell which those are.
    pub(crate) fn push_all(
        runs: &mut Vec<RowRun>,
        all: &[Self],
        slots: TimeRange,
        range: TimeRange,
    ) -> bool {
        let is_clear = |run: &SlotRun| {
            let (listed, [early, late]) = (
                run.rows_in(slots, Millis::ZERO),
                run.delays.map(|delay| run.rows_in(range, delay)),
            );
            early == late && listed.start <= early.start && early.end <= listed.end
        };
        if !all.iter().all(is_clear) {
            return false;
        }
        for run in all {
            let (listed, inside) = (
                run.rows_in(slots, Millis::ZERO),
                run.rows_in(range, run.delays[0]),
            );
            for (rows, is_in_range) in [
                (listed.start..inside.start, false),
                (inside.clone(), true),
                (inside.end..listed.end, false),
            ] {
                RowRun::push_all(runs, &run.rows, rows, is_in_range);
            }
        }
        true
    }

    /// Returns the rows whose times would be in `range` if all had this `delay`.
    fn rows_in(&self, range: TimeRange, delay: Millis) -> Range<u32> {
        let RowRun {
            first,
            interval,
            n_rows,
            ..
        } = self.rows;
        let n_until = |at: Timestamp| {
            let distance = (at - (first + delay)).as_millis();
            let n_whole = distance.div_euclid(interval.as_millis().max(1));
            n_whole.saturating_add(1).clamp(0, n_rows.into()) as u32
        };
        n_until(range.start() - Millis::new(1))..n_until(range.end())
    }
}

#[cfg(test)]
mod tests {
    use model::{GroupContent, Stamp};
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn runs_give_the_summary_of_the_rows_or_none(
            steps in prop::collection::vec((prop_oneof![9 => Just(10), 1 => 1..30_i64], -2..3_i64, 0..40_u8), 1..20),
            (start, length) in (0..200_i64, 0..100_i64),
        ) {
            let (at, mut slot) = (Timestamp::from_millis, 0);
            let rows = Vec::from_iter(steps.iter().map(|(step, delay, luck)| {
                slot += step;
                let stamp = Stamp { epoch: u64::from(*luck == 0), ..Stamp::HISTORY };
                RowHeader { slot: at(slot), at: at(slot + delay), stamp }
            }));
            let range = TimeRange::between(at(start), at(start + length));
            let slots = TimeRange::between(at(start - 25), at(start + length + 1));
            let (compact, mut found) = (SlotRuns::of(&rows), Vec::new());
            let is_clear = compact.is_some_and(|compact| compact.push_to(&mut found, slots, range));

            let is_listed = |row: &&RowHeader| is_clear && (slots.contains(row.slot) || range.contains(row.at));
            let listed = Vec::from_iter(rows.iter().filter(is_listed).copied());
            prop_assert_eq!(GroupContent::Rows(found), GroupContent::of_rows(&listed, range));
        }
    }

    #[test]
    fn only_a_border_among_the_delays_needs_the_block() {
        let at = Timestamp::from_millis;
        let rows = [(10, 0), (20, 2), (30, 1)].map(|(slot, delay)| RowHeader {
            slot: at(slot),
            at: at(slot + delay),
            stamp: Stamp::HISTORY,
        });
        let compact = SlotRuns::of(&rows).unwrap();
        let is_clear = |start| {
            let range = TimeRange::between(at(start), at(50));
            compact.push_to(&mut Vec::new(), TimeRange::ALL, range)
        };
        assert_eq!([20, 21, 22, 23].map(is_clear), [true, false, false, true]);
    }
}
