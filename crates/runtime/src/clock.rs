//! Wall clocks. Timers are those of tokio, which a simulation pauses.
use std::time::{SystemTime, UNIX_EPOCH};

use model::{Millis, Timestamp};

/// A wall clock.
pub trait Clock: Send + Sync {
    /// Returns the current time.
    fn now(&self) -> Timestamp;

    /// Returns the time by the machine's clock, which [`Clock::now`] may distrust.
    fn machine_time(&self) -> Timestamp {
        self.now()
    }

    /// Tells the clock the current time of most members of the cluster.
    fn compare(&self, _majority: Timestamp) {}
}

/// The machine's clock.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now(&self) -> Timestamp {
        let since = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        Timestamp::from_millis(i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
    }
}

/// A clock that follows tokio's timer, and therefore stands still while tokio's time is paused.
#[derive(Clone, Copy, Debug)]
pub struct TokioClock {
    origin: tokio::time::Instant,
    at_origin: Timestamp,
}

impl TokioClock {
    /// Returns a clock whose current time is `at`.
    pub fn starting_at(at: Timestamp) -> Self {
        Self {
            origin: tokio::time::Instant::now(),
            at_origin: at,
        }
    }
}

impl Clock for TokioClock {
    fn now(&self) -> Timestamp {
        self.at_origin + Millis::from(self.origin.elapsed())
    }
}
