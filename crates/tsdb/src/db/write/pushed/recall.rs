//! Reads stored samples in order to check pushed ones for conflicts.
//!
//! Memory suffices for nearly all checks: a page has the newest sample of each series since the start, and all unflushed samples.
//! The store is read for a pushed sample that is older than those, or not newer than what a transfer has stored, or an earlier process.
use std::collections::HashMap;

use model::{Fingerprint, GroupKey, Millis, Sample, TimeRange};

use crate::{
    db::{MAX_AHEAD, Tsdb},
    error::TsdbError,
    pushed::Hidden,
};

/// A series that was silent for this long after a pushed sample is treated like a new one.
const LOOK_AHEAD: Millis = Millis::from_seconds(2 * 3600);

/// The stored samples of a group, from the oldest pushed one on.
#[derive(Default)]
pub(super) struct Recalled {
    series: HashMap<Fingerprint, Vec<Sample>>,
    /// What memory lacks of this group, if that is known now.
    pub(super) hidden: Option<Hidden>,
}

impl Recalled {
    /// Returns the samples of a series, oldest first. The value of a histogram is its sum.
    pub(super) fn of(&self, series: Fingerprint) -> &[Sample] {
        self.series.get(&series).map_or(&[], Vec::as_slice)
    }
}

impl Tsdb {
    /// Reads what `group` has in and after `pushed`. `hidden` is what memory lacks of the database.
    pub(super) fn recall(
        &self,
        group: GroupKey,
        pushed: TimeRange,
        hidden: Hidden,
    ) -> Result<Recalled, TsdbError> {
        let range = pushed.union(TimeRange::at(pushed.end() + LOOK_AHEAD));
        // Samples from before the clock was set back keep no current ones out.
        let now = self.times.now();
        let is_current = !pushed.end().is_ahead_of(now) && range.end() >= now + MAX_AHEAD;
        let slice = self.read_slots(group, range)?;
        let (mut recalled, mut until) = (Recalled::default(), range.start() - Millis::new(1));
        for (slice, series) in slice
            .iter()
            .flat_map(|slice| slice.series.iter().map(move |s| (slice, s)))
        {
            let values = series.values.to_numbers();
            let times = series.rows.iter().map(|row| slice.rows[row as usize].at);
            let samples = recalled
                .series
                .entry(series.labels.fingerprint())
                .or_default();
            samples.extend(times.enumerate().map(|(i, at)| Sample {
                at,
                value: values[i],
            }));
            samples.retain(|sample| !(is_current && sample.at.is_ahead_of(now)));
            until = samples.last().map_or(until, |last| until.max(last.at));
        }
        recalled.hidden = (is_current || hidden.until <= range.end()).then_some(Hidden {
            until: until.min(hidden.until),
            ..hidden
        });
        Ok(recalled)
    }
}
