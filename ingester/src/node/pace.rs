//! Slows down a round of calls to many ingesters while all of them answer late.
//!
//! After an outage, every ingester calls every other one. Without pauses, these calls can overload the machines until handshakes and
//! heartbeats time out, and each retry or lost lease then causes more calls. The leader has more to do than any peer, so its delay counts, too.
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

/// The fastest of this many calls sets the pace, so that a few slow peers delay no call to the others.
const N_COMPARED: usize = 4;
/// A call that takes up to this much longer than the network needs shows no overload.
const PROMPT: Duration = Duration::from_millis(10);
/// The network is taken to need at most this time. A process that starts during an overload may have had no prompt call yet.
const MAX_LATENCY: Duration = Duration::from_millis(30);
/// The pause is this many times the delay beyond [`PROMPT`].
const PAUSE_PER_DELAY: u32 = 8;
/// A round of a hundred calls pauses for at most 25 s for its peers.
const MAX_PAUSE: Duration = Duration::from_millis(250);

/// A call waits at most this time for a late heartbeat, so that the round goes on while no discoverer answers.
const MAX_YIELD: Duration = Duration::from_secs(2);
/// How often it looks for the answer meanwhile.
const YIELD_STEP: Duration = Duration::from_millis(100);

/// Returns true while calls must wait, since the leader is late with its answer to a heartbeat.
pub(crate) type MustYield = dyn Fn() -> bool + Send + Sync;

/// The shortest time of any call of this process, which is what the network needs. A slow network alone thus causes no pauses.
#[derive(Default)]
pub(crate) struct Latency(Mutex<Option<Duration>>);

/// The times of the last calls of one round.
#[derive(Clone, Copy)]
pub(crate) struct Pace<'l> {
    latency: &'l Latency,
    must_yield: &'l MustYield,
    /// The newest comes first.
    times: [Option<Duration>; N_COMPARED],
}

impl<'l> Pace<'l> {
    pub(crate) const fn new(latency: &'l Latency, must_yield: &'l MustYield) -> Self {
        Self {
            latency,
            must_yield,
            times: [None; N_COMPARED],
        }
    }

    /// Records that a call has taken `time`.
    pub(crate) fn record(&mut self, time: Duration) {
        self.times.rotate_right(1);
        self.times[0] = Some(time);
        let mut shortest = self.latency.0.lock();
        *shortest = Some(shortest.map_or(time, |shortest| shortest.min(time)));
    }

    /// Waits until the next call may begin. The first ones of a round never wait, so that a small cluster has no pauses.
    pub(crate) async fn pause(self) {
        let Some(fastest) = self.times.into_iter().min().flatten() else {
            return;
        };
        let prompt = PROMPT + self.latency.0.lock().unwrap_or_default().min(MAX_LATENCY);
        if fastest > prompt {
            sleep(MAX_PAUSE.min((fastest - prompt) * PAUSE_PER_DELAY)).await;
        }

        let deadline = Instant::now() + MAX_YIELD;
        while (self.must_yield)() && Instant::now() < deadline {
            sleep(YIELD_STEP).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how long each call of a round waits, if its peers are prompt and the leader is late for `n_late` milliseconds.
    async fn waits(n_late: u64) -> Vec<u128> {
        let (latency, start) = (Latency::default(), Instant::now());
        let is_late = move || start.elapsed() < Duration::from_millis(n_late);
        let (mut pace, mut waits) = (Pace::new(&latency, &is_late), Vec::new());
        for _ in 0..7 {
            let began = Instant::now();
            pace.pause().await;
            waits.push(began.elapsed().as_millis());
            pace.record(Duration::ZERO);
        }
        waits
    }

    #[tokio::test(start_paused = true)]
    async fn a_long_round_waits_for_a_late_leader_but_goes_on_without_one() {
        assert_eq!(waits(300).await, [0, 0, 0, 0, 300, 0, 0]);
        assert_eq!(waits(60_000).await, [0, 0, 0, 0, 2000, 2000, 2000]);
    }
}
