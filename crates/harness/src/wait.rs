//! Waits for conditions.
use std::{fmt::Debug, time::Duration};

use anyhow::{Context as _, ensure};
use tokio::time::{Instant, sleep};

/// The default limit of waits and requests. It is long enough for unoptimized processes on a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(120);

/// How long and how often a condition is checked.
#[derive(Clone, Copy, Debug)]
#[must_use]
pub struct Wait {
    limit: Duration,
    pause: Duration,
}

impl Default for Wait {
    fn default() -> Self {
        Self::at_most(TIMEOUT)
    }
}

impl Wait {
    /// Gives up at the first failed check after `limit`.
    pub const fn at_most(limit: Duration) -> Self {
        Self {
            limit,
            pause: Duration::from_millis(50),
        }
    }

    /// Sets the pause between two checks, which is 50 ms by default.
    pub const fn every(self, pause: Duration) -> Self {
        Self { pause, ..self }
    }

    /// Calls `check` until it succeeds. A timeout names the `condition` and the last error.
    pub async fn until<T>(
        self,
        condition: &str,
        mut check: impl AsyncFnMut() -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let Self { limit, pause } = self;
        let started = Instant::now();
        loop {
            let result = check().await;
            if result.is_ok() || started.elapsed() > limit {
                return result.with_context(|| {
                    format!("timed out after {limit:?} waiting until {condition}")
                });
            }
            sleep(pause).await;
        }
    }
}

/// Calls `check` until it succeeds, as an assertion of a test.
///
/// # Panics
/// If it still fails after [`TIMEOUT`].
pub async fn until<T>(condition: &str, check: impl AsyncFnMut() -> anyhow::Result<T>) -> T {
    let result = Wait::default().until(condition, check).await;
    result.unwrap_or_else(|error| panic!("{error:#}"))
}

/// Like `assert_eq!`, but returns an error, so that it can be waited for.
pub fn equal<T: PartialEq + Debug>(found: T, expected: T) -> anyhow::Result<()> {
    ensure!(found == expected, "{found:?} instead of {expected:?}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_timeout_names_the_condition_and_the_last_error() {
        let wait = Wait::at_most(Duration::from_millis(1));
        let error = wait.until("both are up", async || equal(1, 2)).await;
        assert_eq!(
            format!("{:#}", error.unwrap_err()),
            "timed out after 1ms waiting until both are up: 1 instead of 2"
        );
    }
}
