//! The result of a trial for one system.
use std::fmt::{self, Write as _};

use super::{
    difference::{Difference, Flaw},
    receiver::Traffic,
};

/// The fewest samples with which a seed passes.
const MIN_SAMPLES: usize = 1000;

/// How a seed has ended. Only `Equal` passes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Equal,
    Different,
    /// All differences are in series that two targets have written at the same time.
    DifferentInShared,
    TooFew,
    /// A process did not start, stop or answer.
    Error,
}

/// What a system has stored and sent.
pub(super) struct Report {
    /// The number of samples that the sender has up to the cut-off.
    pub(super) n_samples: usize,
    /// The number of those that the receiver has with the timestamp of another replica.
    pub(super) n_shifted: usize,
    /// The number of those that it has with the timestamps of two replicas, in a seed with a kill.
    pub(super) n_repeated: usize,
    /// The number of those whose values each replica measures itself.
    pub(super) n_uncompared: usize,
    pub(super) traffic: Traffic,
    /// Sorted by time, except that those in shared series come last.
    pub(super) differences: Vec<Difference>,
    /// A line for each operation, with the times at which it began and ended.
    pub(super) history: Vec<String>,
}

impl Report {
    pub(super) fn outcome(&self) -> Outcome {
        if !self.differences.iter().all(Difference::is_in_shared_series) {
            Outcome::Different
        } else if self.n_samples < MIN_SAMPLES {
            Outcome::TooFew
        } else if self.differences.is_empty() {
            Outcome::Equal
        } else {
            Outcome::DifferentInShared
        }
    }

    /// Returns the numbers, the history and all differences.
    pub(super) fn details(&self) -> String {
        let mut text = format!("{self}\n");
        let differences = self.differences.iter().map(Difference::to_string);
        for line in self.history.iter().cloned().chain(differences) {
            let _ = writeln!(text, "  {line}");
        }
        text
    }

    fn count(&self, flaw: Flaw) -> usize {
        let differences = self.differences.iter().filter(|own| own.flaw == flaw);
        differences.map(|difference| difference.count).sum()
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} samples ({} missing, {} extra, {} twice, {} changed, {} shifted, {} repeated, {} compared only by time), {} requests, {} refusals",
            self.n_samples,
            self.count(Flaw::Missing),
            self.count(Flaw::Extra),
            self.count(Flaw::Twice),
            self.count(Flaw::Changed),
            self.n_shifted,
            self.n_repeated,
            self.n_uncompared,
            self.traffic.n_requests,
            self.traffic.refusals.len(),
        )?;
        if self.count(Flaw::Refused) < self.traffic.refusals.len() {
            f.write_str(" in a seed with a kill")?;
        }
        Ok(())
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Equal => "equal",
            Self::Different => "DIFFERENT",
            Self::DifferentInShared => "DIFFERENT only in series that two targets wrote",
            Self::TooFew => "TOO FEW SAMPLES",
            Self::Error => "ERROR",
        })
    }
}
