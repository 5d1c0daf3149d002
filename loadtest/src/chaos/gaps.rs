//! What is missing from series that should have a sample in each slot.
use std::{fmt, ops::AddAssign};

/// The difference between the samples that series have and those that they should have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Gaps {
    /// The number of series that lack samples.
    pub(super) n_series: u64,
    /// The number of missing samples of all series.
    pub(super) n_samples: u64,
    /// The largest number of samples that one series lacks.
    most: u64,
    /// The number of series that have too many samples, or that should not exist.
    n_excessive: u64,
}

impl Gaps {
    /// Compares `counts`, pairs of a number of samples and the number of series that have so many, with `n_series` series
    /// of `n_slots` samples each.
    pub(super) fn new(counts: &[(u64, u64)], n_series: u64, n_slots: u64) -> Self {
        let n_found = counts.iter().map(|(_, n_series)| n_series).sum();
        let n_absent = n_series.saturating_sub(n_found);
        let mut gaps = Self {
            n_excessive: u64::saturating_sub(n_found, n_series),
            ..Self::default()
        };
        for (n_samples, n_series) in counts.iter().copied().chain([(0, n_absent)]) {
            let n_missing = n_slots.saturating_sub(n_samples);
            if n_missing > 0 && n_series > 0 {
                gaps.n_series += n_series;
                gaps.n_samples += n_missing * n_series;
                gaps.most = gaps.most.max(n_missing);
            } else if n_samples > n_slots {
                gaps.n_excessive += n_series;
            }
        }
        gaps
    }

    /// Returns true if each series has exactly the samples that it should have.
    pub(super) fn is_none(&self) -> bool {
        *self == Self::default()
    }
}

impl AddAssign for Gaps {
    fn add_assign(&mut self, other: Self) {
        self.n_series += other.n_series;
        self.n_samples += other.n_samples;
        self.most = self.most.max(other.most);
        self.n_excessive += other.n_excessive;
    }
}

impl fmt::Display for Gaps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (n_series, n_samples, most) = (self.n_series, self.n_samples, self.most);
        let lack = format!("{n_series} series lack {n_samples} samples, up to {most} each");
        match (n_series, self.n_excessive) {
            (0, 0) => f.write_str("no gaps"),
            (0, n_excessive) => write!(f, "{n_excessive} series have too many samples"),
            (_, 0) => f.write_str(&lack),
            (_, n_excessive) => write!(f, "{lack}, and {n_excessive} have too many"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(counts: &[(u64, u64)], expected: &str) {
        assert_eq!(Gaps::new(counts, 10, 6).to_string(), expected);
    }

    #[test]
    fn series_that_are_short_absent_or_excessive_are_counted() {
        check(&[(6, 10)], "no gaps");
        check(&[(6, 7), (4, 3)], "3 series lack 6 samples, up to 2 each");
        check(&[(6, 8)], "2 series lack 12 samples, up to 6 each");
        check(&[], "10 series lack 60 samples, up to 6 each");
        check(&[(6, 9), (7, 1)], "1 series have too many samples");
        check(&[(6, 12)], "2 series have too many samples");
        check(
            &[(5, 1), (6, 8), (7, 1)],
            "1 series lack 1 samples, up to 1 each, and 1 have too many",
        );
    }

    #[test]
    fn gaps_of_several_groups_of_series_are_added() {
        let mut all = Gaps::new(&[(6, 7), (4, 3)], 10, 6);
        all += Gaps::new(&[(6, 9)], 10, 6);
        assert_eq!(all.to_string(), "4 series lack 12 samples, up to 6 each");
        assert!(!all.is_none());
        assert!(Gaps::new(&[(6, 10)], 10, 6).is_none());
    }
}
