//! The slots, stamps and origins of the latest rows of a scraped group, whether these are in the head or stored.
//!
//! Appends keep them up to date, so that a query compares replicas without looking at a row. They say nothing about the slots up to the last
//! row that has come in another way.
//!
//! A query looks at the slots from [`EXPLICIT_AFTER`] before its range on. A row that is later than that counts by its [`reach`] here.
use model::{NodeId, RowHeader, RowRun, TimeRange, Timestamp};
use smallvec::SmallVec;

use crate::{block::SlotRun, db::EXPLICIT_AFTER};

/// Older runs are forgotten.
const MAX_RUNS: usize = 8;

/// Returns `slot`, or the first slot whose samples may be as new as the time `at` of its row if that is later.
pub(crate) fn reach(slot: Timestamp, at: Timestamp) -> Timestamp {
    slot.max(at - EXPLICIT_AFTER)
}

fn reach_of(run: &SlotRun) -> Timestamp {
    reach(run.last_slot(), run.latest_time())
}

/// Who else has a new row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The ingester in its stamp has stored it, and then shipped it.
    Copy,
    /// Perhaps nobody: it was scraped here, or by a relay.
    Original,
}

#[derive(Debug)]
pub(crate) struct RecentRows {
    /// All rows after the slot `unknown_until`, and perhaps some earlier ones.
    runs: SmallVec<[SlotRun; 1]>,
    unknown_until: Timestamp,
    /// If set, every row after the slot `others_until` is a copy from this ingester.
    writer: Option<NodeId>,
    others_until: Timestamp,
}

impl RecentRows {
    /// Begins a group that may have stored rows up to `slot`.
    pub(crate) fn after(slot: Timestamp) -> Self {
        Self {
            runs: SmallVec::new(),
            unknown_until: slot,
            writer: None,
            others_until: slot,
        }
    }

    /// Returns a slot after which no row of the group reaches.
    pub(crate) fn last_slot(&self) -> Timestamp {
        (self.runs.iter().map(reach_of)).fold(self.unknown_until, Timestamp::max)
    }

    /// Adds a row that follows all appended ones.
    pub(crate) fn push(&mut self, row: &RowHeader, origin: Origin) {
        let writer = (origin == Origin::Copy).then_some(row.stamp.node);
        if writer != self.writer {
            (self.writer, self.others_until) = (writer, self.last_slot());
        }

        if self.runs.last_mut().is_some_and(|last| last.extend(row)) {
            return;
        }
        if self.runs.len() == MAX_RUNS {
            self.unknown_until = self.unknown_until.max(reach_of(&self.runs.remove(0)));
        }
        self.runs.push(SlotRun::new(row));
    }

    /// Records that rows which [`reach`] up to `slot` are added or replaced in another way.
    pub(crate) fn forget_until(&mut self, slot: Timestamp) {
        self.unknown_until = self.unknown_until.max(slot);
        self.others_until = self.others_until.max(slot);
    }

    /// Returns the ingester that has stored all rows from the slot `since` on before they came here.
    pub(crate) fn writer_since(&self, since: Timestamp) -> Option<NodeId> {
        self.writer.filter(|_| self.others_until < since)
    }

    /// Returns the rows that have a slot in `slots` or a time in `range`, if they are known.
    pub(crate) fn runs(&self, slots: TimeRange, range: TimeRange) -> Option<Vec<RowRun>> {
        let mut runs = Vec::new();
        let are_known = self.unknown_until < slots.start()
            && SlotRun::push_all(&mut runs, &self.runs, slots, range);
        are_known.then_some(runs)
    }
}
