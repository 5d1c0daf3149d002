//! The policy by which work stays only with a member that succeeds at it.
//!
//! ```text
//! a trial of the member ─┬─> Finding ──> Standing: is the member set aside, and may it return?
//! the same of another  ──┘
//! ```
//!
//! Scrapers, rulers, senders, the replicas of pushes and the choice of a querier differ only in what a trial is.
//! `docs/internals/replication/outliers.md` lists that. The idea is that of Envoy's outlier detection.
use std::time::{Duration, Instant};

/// A member is far slower than another one if it takes [`SLOW_FACTOR`] times as long, and this much more.
/// Scheduling on a busy machine stays below it.
pub const SLOW_MARGIN: Duration = Duration::from_millis(400);
const SLOW_FACTOR: u32 = 3;
/// A member is set aside if so many of its last 16 findings are bad. A timeout counts twice, since it takes the time of several trials.
const MAX_STRIKES: u32 = 3;
/// The bounds of the time from the last bad finding to the return.
const MIN_PENALTY: Duration = Duration::from_secs(5);
const MAX_PENALTY: Duration = Duration::from_secs(300);
/// Earlier trouble no longer adds to the penalty of a member that has been back for this long.
const MEMORY: Duration = Duration::from_secs(600);

/// The result of one attempt at some work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trial {
    /// It has succeeded in this time.
    Took(Duration),
    /// It was given up after this time.
    TimedOut(Duration),
    /// It has ended with an error.
    Failed,
}

/// How a member is worse than another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// It succeeds, but far more slowly.
    Slow,
    /// It does not finish in time.
    Timeout,
    /// It ends with an error.
    Error,
}

/// What a trial says about a member. Of several findings, the greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Finding {
    /// The member does about as well as another one.
    Fine,
    /// The other member has trouble, so the cause may be common to all.
    Common,
    /// The member fails or is far slower where another one succeeds.
    Worse(Reason),
}

impl Trial {
    /// Returns true if no other member could be far faster.
    pub fn is_prompt(self) -> bool {
        self <= Self::Took(SLOW_MARGIN)
    }

    /// Compares this trial with the same work of another member at about the same time.
    pub fn against(self, reference: Self) -> Finding {
        let Self::Took(usual) = reference else {
            return Finding::Common;
        };
        let tolerated = usual.saturating_mul(SLOW_FACTOR);
        match self {
            Self::Took(time) if time.saturating_sub(tolerated) > SLOW_MARGIN => {
                Finding::Worse(Reason::Slow)
            }
            Self::Took(_) => Finding::Fine,
            Self::TimedOut(limit) if limit > tolerated => Finding::Worse(Reason::Timeout),
            Self::TimedOut(_) => Finding::Common,
            Self::Failed => Finding::Worse(Reason::Error),
        }
    }
}

/// Whether a member is set aside from one kind of work.
///
/// A member returns with a good finding once it has had no bad one for as long as its trouble has lasted. A hiccup thus costs seconds,
/// and a member that keeps failing, or fails again after its return, stays aside for longer each time.
#[derive(Clone, Copy, Debug, Default)]
pub struct Standing {
    /// A bit for each of the last findings that was bad. The lowest is the latest.
    strikes: u16,
    /// While the member is aside, the worst reason of that time.
    reason: Option<Reason>,
    /// The current time aside, or the last one.
    term: Option<Term>,
}

#[derive(Clone, Copy, Debug)]
struct Term {
    start: Instant,
    /// The earliest return.
    end: Instant,
    /// The sum of the terms before this one.
    earlier: Duration,
}

impl Standing {
    /// Returns why the member is set aside, if it is.
    pub const fn aside(&self) -> Option<Reason> {
        self.reason
    }

    /// Returns true if the member is not aside, and none of its last findings was bad.
    pub const fn is_clean(&self) -> bool {
        self.strikes == 0 && self.reason.is_none()
    }

    /// Returns true if the member has not had a good finding among the last few.
    pub const fn keeps_failing(&self) -> bool {
        self.strikes.trailing_ones() >= MAX_STRIKES
    }

    /// Returns true if a good finding at `now` would leave the member with its work.
    pub fn may_return(&self, now: Instant) -> bool {
        self.term.is_none_or(|term| now >= term.end)
    }

    /// Records a finding of the time `now`.
    pub fn record(&mut self, finding: Finding, now: Instant) {
        self.strikes = match finding {
            Finding::Fine => self.strikes << 1,
            // Otherwise a server that fails at random for everybody would set one member after the other aside.
            Finding::Common => 0,
            Finding::Worse(Reason::Timeout) => self.strikes << 2 | 0b11,
            Finding::Worse(_) => self.strikes << 1 | 1,
        };
        match finding {
            Finding::Worse(reason)
                if self.reason.is_some() || self.strikes.count_ones() >= MAX_STRIKES =>
            {
                self.term = Some(self.term_after_strike(now));
                self.reason = self.reason.max(Some(reason));
            }
            Finding::Fine | Finding::Common if self.may_return(now) => self.reason = None,
            _ => {}
        }
    }

    fn term_after_strike(&self, now: Instant) -> Term {
        let (start, earlier) = match self.term.filter(|last| now < last.end + MEMORY) {
            Some(current) if self.reason.is_some() => (current.start, current.earlier),
            Some(last) => (now, last.earlier + (last.end - last.start)),
            None => (now, Duration::ZERO),
        };
        let penalty = (earlier + (now - start)).clamp(MIN_PENALTY, MAX_PENALTY);
        Term {
            start,
            end: now + penalty,
            earlier,
        }
    }
}

#[cfg(test)]
mod tests;
