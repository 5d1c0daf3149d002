//! Whether this ingester should leave the sending of a queue to others.
use std::time::Duration;

use cluster::aside::Checkup;
use parking_lot::Mutex;
use proto::v1::Work;
use tokio::time::Instant;

/// How long a receiver may take to answer a request without samples.
pub(crate) const PROBE_LIMIT: Duration = Duration::from_secs(5);
/// An ingester is isolated if others still call it when none has answered it for this long.
const ISOLATION: Duration = Duration::from_secs(15);
/// It stays so for this time after their last call.
const LAST_CALL: Duration = Duration::from_secs(60);

/// The fitness of this ingester as a sender of one queue.
pub(crate) struct Fitness {
    pub(crate) checkup: Checkup,
    isolation: Mutex<Option<Isolation>>,
}

/// A time in which no other ingester has answered.
struct Isolation {
    since: Instant,
    called_at: Instant,
}

impl Fitness {
    pub(super) fn new(queue: &str) -> Self {
        Self {
            checkup: Checkup::new(Work::Sending, queue, PROBE_LIMIT),
            isolation: Mutex::default(),
        }
    }

    /// Returns true if others should take the shards of this ingester.
    ///
    /// An isolated ingester cannot tell what to send, nor compare itself with others. Since it still answers, they would not take its shards.
    pub(crate) fn is_aside(&self) -> bool {
        let is_isolated = |one: &Isolation| {
            one.called_at > one.since + ISOLATION && one.called_at.elapsed() < LAST_CALL
        };
        self.checkup.aside().is_some() || self.isolation.lock().as_ref().is_some_and(is_isolated)
    }

    /// Records whether any other ingester has answered before a round.
    pub(crate) fn record_answers(&self, has_any: bool) {
        let (mut isolation, now) = (self.isolation.lock(), Instant::now());
        *isolation = (!has_any).then(|| {
            isolation.take().unwrap_or(Isolation {
                since: now,
                called_at: now,
            })
        });
    }

    /// Records a call of another ingester.
    pub(crate) fn record_call(&self) {
        // No round begins while the last one waits for the receiver.
        if self.checkup.is_cut_off() {
            self.record_answers(false);
        }
        if let Some(isolation) = &mut *self.isolation.lock() {
            isolation.called_at = Instant::now();
        }
    }
}
