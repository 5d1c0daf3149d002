//! Tells sealing which days have changed.
use std::{collections::BTreeSet, ops::Range};

/// The days whose segments, blocks or labels were written since sealing has last looked.
#[derive(Debug, Default)]
pub(crate) struct WrittenDays {
    pub(crate) days: BTreeSet<i64>,
    /// The days that are being sealed. A write to them is also recorded in the store, for the next process.
    pub(crate) watched: Range<i64>,
}

impl WrittenDays {
    const PREFIX: &[u8] = b"written day ";

    /// Returns the key in [`META`] that records a write to `day`.
    pub(crate) fn key(day: i64) -> Vec<u8> {
        [Self::PREFIX, &day.to_be_bytes()].concat()
    }

    /// Adds `day`, and returns true if it is being sealed.
    pub(crate) fn add(&mut self, day: i64) -> bool {
        self.days.insert(day);
        self.watched.contains(&day)
    }
}
