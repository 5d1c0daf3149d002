//! Why imported samples were not stored.
use std::ops::AddAssign;

/// The numbers of imported samples that an ingester has not stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LeftOut {
    /// Those outside of the retention.
    pub n_expired: u64,
    /// Those for whose time the series has another value, which stays.
    pub n_conflicting: u64,
    /// The histograms with too many buckets.
    pub n_too_large: u64,
}

impl AddAssign for LeftOut {
    fn add_assign(&mut self, other: Self) {
        self.n_expired += other.n_expired;
        self.n_conflicting += other.n_conflicting;
        self.n_too_large += other.n_too_large;
    }
}
