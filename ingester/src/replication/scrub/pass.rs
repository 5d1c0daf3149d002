//! The order and the pace of scrubbing.
use std::{ops::Range, time::Duration};

use model::{Millis, Timestamp};

/// The time that is compared at once. The false claims of 0.1.0 end at a full hour.
const HOUR: Millis = Millis::from_seconds(3600);
/// A pass takes no longer than this, if its budget allows.
const LONGEST_PASS: Duration = Duration::from_secs(7 * 86_400);
/// A pause is at least this many times as long as the work before it: a twentieth of a core.
const PAUSE_PER_WORK: u32 = 19;

/// The progress through all stored hours, from the newest to the oldest. It survives restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Pass {
    /// The hours from this time on are done.
    done_since: Timestamp,
    /// Whether the coverage may have false claims of 0.1.0, so that this pass hurries and skips no replica.
    pub(super) is_urgent: bool,
}

impl Pass {
    pub(super) fn new(is_urgent: bool) -> Self {
        Self {
            done_since: Timestamp::MAX,
            is_urgent,
        }
    }

    /// Returns the next full hour of `stored`, or `None` at the end of the pass.
    pub(super) fn next(self, stored: &Range<Timestamp>) -> Option<Range<Timestamp>> {
        let end = self.done_since.min(stored.end.floor(HOUR));
        (end > stored.start).then(|| end - HOUR..end)
    }

    pub(super) fn finish(&mut self, hour: &Range<Timestamp>) {
        self.done_since = hour.start;
    }

    /// Returns the pause after an hour of `stored` that took `work`. `interval` is the longest time for two hours.
    pub(super) fn pause(
        self,
        stored: &Range<Timestamp>,
        work: Duration,
        interval: Duration,
    ) -> Duration {
        if self.is_urgent {
            return 3 * work;
        }
        let n_hours = ((stored.end - stored.start).as_seconds() / HOUR.as_seconds()).max(1.0);
        LONGEST_PASS
            .div_f64(n_hours)
            .min(interval / 2)
            .saturating_sub(work)
            .max(PAUSE_PER_WORK * work)
    }

    pub(super) fn encode(self) -> Vec<u8> {
        [
            &self.done_since.as_millis().to_be_bytes()[..],
            &[u8::from(self.is_urgent)],
        ]
        .concat()
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (millis, rest) = bytes.split_first_chunk()?;
        Some(Self {
            done_since: Timestamp::from_millis(i64::from_be_bytes(*millis)),
            is_urgent: rest == [1],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_visits_each_hour_of_a_year_once_within_a_week_or_within_its_budget() {
        let hour = |n: i64| Timestamp::from_millis(n * HOUR.as_millis());
        let stored = hour(24)..hour(8784) + Millis::new(5);
        for (seconds, longest) in [(1, LONGEST_PASS), (10, Duration::from_secs(8760 * 200))] {
            let (mut pass, mut visited, mut took, work) = (
                Pass::new(false),
                Vec::new(),
                Duration::ZERO,
                Duration::from_secs(seconds),
            );
            while let Some(next) = pass.next(&stored) {
                pass.finish(&next);
                visited.push(next.start);
                took += work + pass.pause(&stored, work, HOUR.to_std());
                pass = Pass::decode(&pass.encode()).unwrap();
            }
            assert!(visited.into_iter().eq((24..8784).rev().map(hour)));
            assert!(took.abs_diff(longest) < Duration::from_secs(1), "{took:?}");
        }
    }
}
