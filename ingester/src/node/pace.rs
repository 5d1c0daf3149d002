//! Slows down a round of calls to many ingesters while all of them answer late.
//!
//! After an outage, every ingester calls every other one. Without pauses, these calls can overload the machines until handshakes and
//! heartbeats time out, and each retry or lost lease then causes more calls.
use std::time::Duration;

use tokio::time::sleep;

/// The fastest of this many calls sets the pace, so that a few slow peers delay no call to the others.
const N_COMPARED: usize = 4;
/// A call of up to this time shows no overload.
const PROMPT: Duration = Duration::from_millis(10);
/// The pause is this many times the delay beyond [`PROMPT`].
const PAUSE_PER_DELAY: u32 = 8;
/// Even on a slow network, a round of a hundred calls pauses for at most 25 s.
const MAX_PAUSE: Duration = Duration::from_millis(250);

/// The times of the last calls of one round.
#[derive(Clone, Copy, Default)]
pub(crate) struct Pace {
    times: [Duration; N_COMPARED],
}

impl Pace {
    /// Records that a call has taken `time`.
    pub(crate) fn record(&mut self, time: Duration) {
        self.times.rotate_right(1);
        self.times[0] = time;
    }

    /// Waits until the next call may begin.
    pub(crate) async fn pause(self) {
        let fastest = self.times.into_iter().min().unwrap_or_default();
        if fastest > PROMPT {
            sleep(MAX_PAUSE.min((fastest - PROMPT) * PAUSE_PER_DELAY)).await;
        }
    }
}
