//! Hides a large jump of the machine's clock from a member, for long enough that NTP or an operator can correct it.
//!
//! One row from the future would make an ingester reject the true samples of all writers as too old.
use std::sync::{Arc, Mutex};

use model::{Millis, Timestamp};
use runtime::{Clock, Components, TokioClock};
use tracing::warn;

/// Smaller steps are followed at once. They are normal for a machine that was suspended.
const MAX_STEP: Millis = Millis::from_seconds(24 * 3600);
/// How long a jump is ignored. It may be the correction of a clock that was wrong at the start.
const DELAY: Millis = Millis::from_seconds(3600);

/// Returns `components` with a clock that ignores jumps.
pub(crate) fn without_jumps(components: Components) -> Components {
    let clock = Arc::new(SteadyClock {
        monotonic: TokioClock::starting_at(components.clock.now()),
        wall: Arc::clone(&components.clock),
        filter: Mutex::new(JumpFilter::NEW),
    });
    Components {
        clock,
        ..components
    }
}

struct SteadyClock {
    wall: Arc<dyn Clock>,
    monotonic: TokioClock,
    filter: Mutex<JumpFilter>,
}

impl Clock for SteadyClock {
    fn now(&self) -> Timestamp {
        let mut filter = self.filter.lock().expect("the filter does not panic");
        filter.apply(self.wall.now(), self.monotonic.now())
    }
}

struct JumpFilter {
    /// The last accepted difference between the wall clock and the monotonic one.
    offset: Millis,
    /// The monotonic time of the jump that is being ignored.
    jumped_at: Option<Timestamp>,
}

impl JumpFilter {
    const NEW: Self = Self {
        offset: Millis::ZERO,
        jumped_at: None,
    };

    /// Returns the current time for these readings of both clocks.
    fn apply(&mut self, wall: Timestamp, monotonic: Timestamp) -> Timestamp {
        let expected = monotonic + self.offset;
        if wall > expected + MAX_STEP || wall < expected - MAX_STEP {
            let jumped_at = *self.jumped_at.get_or_insert_with(|| {
                let seconds = (wall - expected).as_seconds();
                let direction = if wall > expected { "ahead" } else { "back" };
                warn!(seconds, "time has jumped {direction}, which is ignored for an hour: correct the clock, or restart the process if it is right");
                monotonic
            });
            if monotonic < jumped_at + DELAY {
                return expected;
            }
        }
        (self.offset, self.jumped_at) = (wall - monotonic, None);
        wall
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_jump_is_followed_only_if_it_lasts() {
        let (mut filter, at) = (JumpFilter::NEW, |minutes: i64| {
            Timestamp::from_millis(minutes * 60_000)
        });
        for (monotonic, wall, expected) in [
            (0, 100, 100),
            (1, 50_000, 101),
            (2, -50_000, 102),
            (3, 103, 103),
            (70, 50_000, 170),
            (129, 50_059, 229),
            (130, 50_060, 50_060),
            (131, 50_061, 50_061),
        ] {
            assert_eq!(filter.apply(at(wall), at(monotonic)), at(expected));
        }
    }
}
