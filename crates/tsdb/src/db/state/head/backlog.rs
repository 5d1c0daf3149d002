//! Detects the end of a backfill, so that its log records and segments need not wait for the next generation.
use model::{Millis, Timestamp};

/// Pushed samples of this age belong to a backfill.
const MIN_AGE: Millis = Millis::from_seconds(15 * 60);
/// A backfill has ended when it has sent nothing for this long.
const SILENCE: Millis = Millis::from_seconds(8);

/// The old samples that were pushed since the last compaction.
#[derive(Debug, Default)]
pub(crate) struct Backlog {
    n_samples: u64,
    last_arrival: Timestamp,
}

impl Backlog {
    /// Records that `n_samples` samples from the time `oldest` on have arrived at `now`.
    pub(crate) fn record(&mut self, n_samples: usize, oldest: Timestamp, now: Timestamp) {
        if oldest + MIN_AGE <= now {
            self.n_samples += n_samples as u64;
            self.last_arrival = now;
        }
    }

    /// Returns true once if a backfill of at least `min_samples` has ended.
    pub(crate) fn take_if_ended(&mut self, min_samples: u64, now: Timestamp) -> bool {
        let has_ended = self.n_samples >= min_samples && self.last_arrival + SILENCE <= now;
        if has_ended {
            self.n_samples = 0;
        }
        has_ended
    }
}
