//! One way in which a receiver differs from its sender.
use std::fmt;

use super::{outside::SHARED_METRIC, receiver::Refusal};

/// What is wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Flaw {
    /// Only the sender has a sample.
    Missing,
    /// Only the receiver has a sample.
    Extra,
    /// The receiver has a sample under several values of the external label.
    Twice,
    /// The receiver has a sample with another value.
    Changed,
    /// The receiver has refused a request.
    Refused,
}

/// A refusal, or all samples of a series that have the same flaw.
#[derive(Debug)]
pub(super) struct Difference {
    pub(super) flaw: Flaw,
    /// The number of samples, or 1 for a refusal.
    pub(super) count: usize,
    /// The milliseconds from the beginning of the script to the first sample, or to the refusal.
    pub(super) at: i64,
    /// Names the series and the timestamps.
    text: String,
}

impl Difference {
    /// Describes the samples of `series` at the sorted `times`, if there are any. Times and `origin` are Unix milliseconds.
    pub(super) fn of_samples(flaw: Flaw, series: &str, times: &[i64], origin: i64) -> Option<Self> {
        let (first, last, count) = (times.first()?, times.last()?, times.len());
        Some(Self {
            flaw,
            count,
            at: first - origin,
            text: format!("{count} of {series} from {first} to {last}"),
        })
    }

    pub(super) fn of_refusal(refusal: &Refusal, origin: i64) -> Self {
        let sample = refusal.sample.as_deref().unwrap_or("an unknown series");
        Self {
            flaw: Flaw::Refused,
            count: 1,
            at: refusal.at - origin,
            text: format!("{}, for {sample}", refusal.text),
        }
    }

    /// Returns true if two targets have written its series at the same time.
    pub(super) fn is_in_shared_series(&self) -> bool {
        self.text.contains(SHARED_METRIC)
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.at as f64 / 1000.0;
        write!(f, "{:?} at {seconds:.1} s: {}", self.flaw, self.text)
    }
}
