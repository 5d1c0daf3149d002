//! Reads of the archive, which any ingester that has one can serve.
use coverage::{ShardSet, ShardTimes};
use model::Timestamp;
use proto::{WireError, v1};
use tonic::Status;

/// Why an ingester rejects a read of the archive that no other one needs to try.
pub const ARCHIVE_TOO_LARGE: &str = "the selected part of the archive does not fit into memory";

/// The part of the archive that one ingester reads for a query.
#[derive(Clone, Debug)]
pub struct ArchiveShare {
    /// The shards of the groups.
    pub shards: ShardSet,
    /// Packs that begin at this time or later are left out.
    pub before: Timestamp,
}

/// What the packs of an [`ArchiveShare`] have of the selected times.
#[derive(Clone, Debug, Default)]
pub struct ArchiveReport {
    /// The shards and times of which they have all rows.
    pub complete: ShardTimes,
    /// Those of which they should have all rows, and do not.
    pub lacking: ShardTimes,
    /// Why a pack cannot be read, or nothing.
    pub damage: String,
    /// The number of packs that were read.
    pub n_packs: u64,
    /// The bytes that were not in the cache.
    pub n_downloaded_bytes: u64,
}

impl ArchiveReport {
    /// Adds the report about other shards or selections.
    pub fn add(&mut self, other: Self) {
        self.complete = self.complete.union(&other.complete);
        self.lacking = self.lacking.union(&other.lacking);
        if self.damage.is_empty() {
            self.damage = other.damage;
        }
        self.n_packs += other.n_packs;
        self.n_downloaded_bytes += other.n_downloaded_bytes;
    }
}

impl From<&ArchiveShare> for v1::ArchiveShare {
    fn from(share: &ArchiveShare) -> Self {
        Self {
            shards: share.shards.encode(),
            before_millis: share.before.as_millis(),
        }
    }
}

impl TryFrom<v1::ArchiveShare> for ArchiveShare {
    type Error = Status;

    fn try_from(message: v1::ArchiveShare) -> Result<Self, Status> {
        Ok(Self {
            shards: ShardSet::decode(&message.shards).map_err(WireError::from)?,
            before: Timestamp::from_millis(message.before_millis),
        })
    }
}

impl From<ArchiveReport> for v1::ArchiveReport {
    fn from(report: ArchiveReport) -> Self {
        Self {
            complete: report.complete.encode(),
            lacking: report.lacking.encode(),
            damage: report.damage,
            n_packs: report.n_packs,
            n_downloaded_bytes: report.n_downloaded_bytes,
        }
    }
}

impl TryFrom<v1::ArchiveReport> for ArchiveReport {
    type Error = Status;

    fn try_from(message: v1::ArchiveReport) -> Result<Self, Status> {
        Ok(Self {
            complete: ShardTimes::decode(&message.complete).map_err(WireError::from)?,
            lacking: ShardTimes::decode(&message.lacking).map_err(WireError::from)?,
            damage: message.damage,
            n_packs: message.n_packs,
            n_downloaded_bytes: message.n_downloaded_bytes,
        })
    }
}
