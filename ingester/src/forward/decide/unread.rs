//! The timestamps of pushed samples that a source has yet to read. The storage orders samples by their timestamps, not by their arrival.
use std::ops::Range;

use model::{Millis, Timestamp};

/// A search for unsent samples begins this long before the position.
pub(crate) const LOOKBACK: Millis = Millis::from_seconds(45);
/// Ranges that are closer than this are read together.
const MAX_GAP: Millis = Millis::from_seconds(600);

/// The unread timestamps of one group. It only saves searches, so forgetting it loses nothing.
#[derive(Default)]
pub(crate) struct Unread {
    /// Ascending.
    pub(crate) ranges: Vec<Range<Timestamp>>,
    /// The token of the sender and the version of the coverage for which the ranges are complete.
    pub(crate) valid_for: Option<(u64, u64)>,
    /// The position of the shard when the group was last read. The entry expires when the queue has long passed it.
    pub(crate) position: Timestamp,
}

impl Unread {
    pub(crate) fn add(&mut self, time: Range<Timestamp>) {
        let index = self.ranges.partition_point(|one| one.start < time.start);
        self.ranges.insert(index, time);
        self.ranges.dedup_by(|next, united| {
            let is_near = next.start <= united.end + MAX_GAP;
            if is_near {
                united.end = united.end.max(next.end);
            }
            is_near
        });
    }

    /// Removes the timestamps before `end`, and returns a range that has them all.
    pub(crate) fn take(&mut self, end: Timestamp) -> Option<Range<Timestamp>> {
        let last = self.ranges.iter().rfind(|one| one.start < end)?;
        let taken = self.ranges[0].start..last.end.min(end);
        self.ranges.retain_mut(|one| {
            one.start = one.start.max(end);
            one.start < one.end
        });
        Some(taken)
    }
}
