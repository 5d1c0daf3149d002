//! What a database has counted since it was opened.
use std::sync::atomic::AtomicU64;

use crate::error::RejectReason;

/// The totals since the database was opened.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    pub(crate) rows: AtomicU64,
    pub(crate) rejected_rows: AtomicU64,
    pub(crate) samples: AtomicU64,
    pub(crate) samples_out_of_window: AtomicU64,
    pub(crate) identical_samples: AtomicU64,
    rejected_samples: [AtomicU64; RejectReason::ALL.len()],
    pub(crate) segments: AtomicU64,
    pub(crate) blocks: AtomicU64,
    pub(crate) sealed_days: AtomicU64,
    /// The current number, as of the last step of sealing.
    pub(crate) unsealed_days: AtomicU64,
}

impl Counters {
    pub(crate) fn rejected_samples(&self, reason: RejectReason) -> &AtomicU64 {
        &self.rejected_samples[reason as usize]
    }
}
