//! The clock of a member. It hides a large jump of the machine's clock for a moment, and a clock with which most members disagree for as long as they do.
use std::sync::{Arc, Mutex, MutexGuard};

use model::{Millis, Timestamp};
use runtime::{Clock, Components, TokioClock};
use tracing::{info, warn};

/// Smaller steps are followed at once. They are normal for a machine that was suspended.
const MAX_STEP: Millis = Millis::from_seconds(24 * 3600);
/// How long a jump is ignored. It may be the correction of a clock that was wrong at the start.
const DELAY: Millis = Millis::from_seconds(30);

/// Returns `components` with the clock of a member.
pub(crate) fn without_jumps(components: Components) -> Components {
    let clock = Arc::new(SteadyClock {
        monotonic: TokioClock::starting_at(components.clock.now()),
        wall: Arc::clone(&components.clock),
        filter: Mutex::default(),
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

impl SteadyClock {
    fn filter(&self) -> MutexGuard<'_, JumpFilter> {
        self.filter.lock().expect("the filter does not panic")
    }
}

impl Clock for SteadyClock {
    fn now(&self) -> Timestamp {
        self.filter().apply(self.wall.now(), self.monotonic.now())
    }

    fn machine_time(&self) -> Timestamp {
        self.wall.now()
    }

    fn compare(&self, majority: Timestamp) {
        self.filter()
            .compare(majority, self.wall.now(), self.monotonic.now());
    }
}

#[derive(Default)]
struct JumpFilter {
    /// The last accepted difference between the time and the monotonic clock.
    offset: Millis,
    /// The monotonic time of the jump that is being ignored.
    jumped_at: Option<Timestamp>,
    /// The offset of the majority at the last comparison, if the machine's clock differed from it.
    dissent: Option<Millis>,
    /// Whether `offset` is that of the majority.
    is_outvoted: bool,
}

fn differ(a: Timestamp, b: Timestamp) -> bool {
    a.is_ahead_of(b) || b.is_ahead_of(a)
}

impl JumpFilter {
    /// Returns the current time for these readings of both clocks.
    fn apply(&mut self, wall: Timestamp, monotonic: Timestamp) -> Timestamp {
        let expected = monotonic + self.offset;
        if self.is_outvoted {
            return expected;
        }
        if wall > expected + MAX_STEP || wall < expected - MAX_STEP {
            let jumped_at = *self.jumped_at.get_or_insert_with(|| {
                let seconds = (wall - expected).as_seconds();
                let direction = if wall > expected { "ahead" } else { "back" };
                warn!(
                    seconds,
                    "time has jumped {direction}, which is ignored for 30 s"
                );
                monotonic
            });
            if monotonic < jumped_at + DELAY {
                return expected;
            }
        }
        (self.offset, self.jumped_at) = (wall - monotonic, None);
        wall
    }

    /// Takes the time of the `majority` if it contradicts the machine's clock twice. Once, all clocks may have jumped during a heartbeat.
    fn compare(&mut self, majority: Timestamp, wall: Timestamp, monotonic: Timestamp) {
        let dissent = differ(majority, wall).then_some(majority - monotonic);
        match (std::mem::replace(&mut self.dissent, dissent), dissent) {
            (Some(before), Some(offset)) if !differ(monotonic + before, majority) => {
                if !std::mem::replace(&mut self.is_outvoted, true) {
                    let seconds = (wall - majority).as_seconds();
                    warn!(
                        seconds,
                        "the clock differs from that of most members, whose time is used: correct the clock"
                    );
                }
                (self.offset, self.jumped_at) = (offset, None);
            }
            (_, None) if std::mem::take(&mut self.is_outvoted) => {
                info!("the clock agrees with most members again")
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_millis(seconds * 1000)
    }

    #[test]
    fn a_large_jump_is_followed_only_if_it_lasts() {
        let mut filter = JumpFilter::default();
        for (monotonic, wall, expected) in [
            (0, 100, 100),
            (1, 500_000, 101),
            (2, -500_000, 102),
            (3, 103, 103),
            (70, 500_000, 170),
            (99, 500_029, 199),
            (100, 500_030, 500_030),
        ] {
            assert_eq!(filter.apply(at(wall), at(monotonic)), at(expected));
        }
    }

    #[test]
    fn the_majority_overrules_a_clock_until_both_agree() {
        let mut filter = JumpFilter::default();
        for (monotonic, wall, majority, expected) in [
            (0, 7000, 0, 7000),
            (2, 7002, 7002, 7002),
            (4, 9004, 7004, 9004),
            (6, 9006, 7006, 7006),
            (900, 900_000, 7900, 7900),
            (902, 7903, 7902, 7903),
        ] {
            filter.compare(at(majority), at(wall), at(monotonic));
            assert_eq!(filter.apply(at(wall), at(monotonic)), at(expected));
        }
    }
}
