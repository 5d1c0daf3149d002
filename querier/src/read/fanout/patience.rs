//! How long a query waits for an ingester once the other answers are complete.
//!
//! The ingester may still have a better scrape of a slot, or one that it has not shipped yet.
use std::time::Duration;

/// How long a call without hedging waits, in addition to the time that it has taken so far.
pub(crate) const GRACE: Duration = Duration::from_secs(2);
/// How long it waits for an ingester that has failed a short time ago.
const GRACE_FOR_SUSPECTS: Duration = Duration::from_millis(50);
/// A hedged call waits one of this many parts of its time for an ingester that was slow before, which may have recovered.
const PARTS_FOR_SLOW: u32 = 4;

/// What the recent calls to an ingester have shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// It has never answered.
    Unknown,
    Healthy,
    /// A hedged call has ended without it.
    Slow,
    /// It has failed, or has no lease.
    Suspect,
}

impl Standing {
    /// Returns how much longer a call waits that has taken `elapsed`. `hedge` is its hedge delay, if it has one.
    pub(super) fn patience(self, elapsed: Duration, hedge: Option<Duration>) -> Duration {
        match (self, hedge) {
            (Self::Healthy, Some(delay)) => elapsed + delay,
            (Self::Slow | Self::Suspect, Some(_)) => elapsed / PARTS_FOR_SLOW,
            (Self::Suspect, None) => GRACE_FOR_SUSPECTS,
            (Self::Unknown, _) | (_, None) => elapsed + GRACE,
        }
    }
}
