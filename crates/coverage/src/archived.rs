//! What an ingester with an archive says about it, so that queries know which times to read there.
use model::{TimeRange, Timestamp};

/// The border between the archive and the disk of one ingester.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Archived {
    /// The archive has no earlier slot. It is [`Timestamp::MAX`] for an empty archive, and [`Timestamp::MIN`] for one of another cluster
    /// that was not listed yet.
    pub first: Timestamp,
    /// The disks of the cluster may lack the earlier samples of the archive.
    pub until: Timestamp,
    /// Includes all later times of which the archive has rows from other disks, as after a restore.
    pub foreign: Option<TimeRange>,
    /// Includes all days before `until` of which this disk may have samples that the archive lacks.
    pub early_pending: Option<TimeRange>,
    /// Any later day may have such samples, too.
    pub pending_since: Timestamp,
    /// The number of ranges of shards into which the newest packs are divided.
    pub n_partitions: u32,
    /// Whether so many days beyond the retention are on this disk that an import should wait.
    pub is_full: bool,
    /// Whether the ingester writes nothing to the archive.
    pub is_read_only: bool,
}
