//! What became of each sample that an import has read.
use std::collections::BTreeMap;

use indicatif::HumanCount;
use model::{Series, TimeRange};

use crate::progress::samples;

/// Why samples were not stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reason {
    Deleted,
    Repeated,
    Replica,
    Merged,
    Overlapping,
    Conflicting,
    Expired,
    Invalid,
}

impl Reason {
    const fn text(self) -> &'static str {
        match self {
            Self::Deleted => "they are deleted in the source",
            Self::Repeated => "the source has another sample of the series for the same time",
            Self::Replica => "another replica has samples of the series for these times",
            Self::Merged => "another series gets the same labels",
            Self::Overlapping => "Pleiades has its own for these times",
            Self::Conflicting => "an earlier import has stored other values for the same times",
            Self::Expired => "they are older than the retention",
            Self::Invalid => "they are invalid",
        }
    }
}

/// Accounts for each sample of an import. The numbers of read and added samples must equal those of stored and omitted ones, or a sample was lost.
#[derive(Debug, Default)]
pub(super) struct Balance {
    pub(super) n_read: u64,
    /// The staleness markers that the import has added.
    pub(super) n_markers: u64,
    pub(super) n_stored: u64,
    left_out: BTreeMap<Reason, u64>,
}

/// Returns the number of samples that `series` has in `range`.
pub(super) fn count(series: &Series, range: TimeRange) -> u64 {
    let floats = series.samples.iter().filter(|one| range.contains(one.at));
    let natives = series
        .histograms
        .iter()
        .filter(|one| range.contains(one.at));
    (floats.count() + natives.count()) as u64
}

impl Balance {
    pub(super) fn leave_out(&mut self, reason: Reason, n_samples: u64) {
        if n_samples > 0 {
            *self.left_out.entry(reason).or_default() += n_samples;
        }
    }

    /// Returns by how many samples the two sides differ.
    pub(super) fn n_unexplained(&self) -> u64 {
        let n_left_out: u64 = self.left_out.values().sum();
        (self.n_read + self.n_markers).abs_diff(self.n_stored + n_left_out)
    }

    /// Describes all but the stored samples.
    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines = vec![format!("Read {}.", samples(self.n_read))];
        if self.n_markers > 0 {
            lines.push(format!(
                "Added {} staleness markers at the end of the source.",
                HumanCount(self.n_markers)
            ));
        }
        for (reason, n) in &self.left_out {
            lines.push(format!("Left out {}: {}.", HumanCount(*n), reason.text()));
        }
        lines
    }
}
