//! Tells whether the clock has jumped lately, and may therefore be wrong.
use std::time::Duration;

use model::{Millis, Timestamp};
use tokio::time::Instant;

/// A clock that keeps a new time for this long counts as right.
const PROBATION: Duration = Duration::from_secs(24 * 3600);
/// A start after a longer time may be one with a clock that is ahead.
const USUAL_DOWNTIME: Millis = Millis::from_seconds(600);

/// The last reading of the clock that counts as right.
#[derive(Debug)]
pub(super) struct Steadiness {
    time: Timestamp,
    read_at: Instant,
}

impl Steadiness {
    /// Begins at `now`. The previous process ran until `last_seen`, which is 0 if there was none.
    pub(super) fn new(last_seen: Timestamp, now: Timestamp) -> Self {
        let is_usual = last_seen == Timestamp::default()
            || (last_seen..last_seen + USUAL_DOWNTIME).contains(&now);
        Self {
            time: if is_usual { now } else { last_seen },
            read_at: Instant::now(),
        }
    }

    /// Returns true if `now` continues the readings that count as right.
    pub(super) fn admits(&mut self, now: Timestamp) -> bool {
        let elapsed = self.read_at.elapsed();
        let expected = self.time + Millis::from(elapsed);
        let is_steady =
            elapsed >= PROBATION || !(now.is_ahead_of(expected) || expected.is_ahead_of(now));
        if is_steady {
            (self.time, self.read_at) = (now, Instant::now());
        }
        is_steady
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_clock_counts_as_right_when_it_has_returned_or_kept_its_time_for_a_day() {
        let hour = |n: i64| Timestamp::from_millis(n * 3_600_000);
        let mut clock = Steadiness::new(hour(100), hour(109));
        for (n_passed, now, expected) in [
            (0, 109, false),
            (1, 101, true),
            (1, 50, false),
            (22, 72, false),
            (1, 73, true),
            (1, 74, true),
        ] {
            tokio::time::advance(Duration::from_secs(n_passed * 3600)).await;
            assert_eq!(clock.admits(hour(now)), expected, "{now}");
        }
    }
}
