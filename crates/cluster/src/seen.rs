//! The identity of a cluster, and how far a member has followed its state.
use model::{NodeId, Timestamp};
use proto::v1;

use crate::Cluster;

/// What a member has seen of its cluster. It accepts no earlier state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    /// The identity of the cluster: when its first ingester joined, in milliseconds. 0 before the first shard map.
    pub cluster: i64,
    /// The version of the state.
    pub version: u64,
    /// The epoch of the shard map.
    pub epoch: u64,
    /// The number of the last deletion.
    pub last_deletion: u64,
}

impl Seen {
    /// Returns the identity of a cluster from the numbers of its present and former ingesters, and the times at which they joined.
    pub fn identity(epoch: u64, ingesters: impl Iterator<Item = (NodeId, Timestamp)>) -> i64 {
        let first = ingesters.min().filter(|_| epoch > 0);
        first.map_or(0, |(_, joined)| joined.as_millis().max(1))
    }

    /// Returns true if the two members belong to different clusters. A member without a cluster is foreign to none.
    pub fn is_foreign_to(self, other: Self) -> bool {
        self.cluster != 0 && other.cluster != 0 && self.cluster != other.cluster
    }

    /// Returns true if a member that has seen `self` knows changes of the cluster that are missing from `other`.
    pub fn is_ahead_of(self, other: Self) -> bool {
        (self.cluster != 0 && other.cluster == 0)
            || self.version > other.version
            || self.epoch > other.epoch
            || self.last_deletion > other.last_deletion
    }

    /// Returns all that was seen in this and in `later`.
    #[must_use]
    pub fn and(self, later: Self) -> Self {
        Self {
            cluster: if later.cluster == 0 {
                self.cluster
            } else {
                later.cluster
            },
            version: self.version.max(later.version),
            epoch: self.epoch.max(later.epoch),
            last_deletion: self.last_deletion.max(later.last_deletion),
        }
    }
}

impl Cluster {
    /// Returns what a member has seen that knows this state.
    pub fn seen(&self) -> Seen {
        let ingesters = self.lifetimes.iter().map(|l| (l.node, l.joined));
        Seen {
            cluster: Seen::identity(self.epoch, ingesters),
            version: self.version,
            epoch: self.epoch,
            last_deletion: self.last_deletion,
        }
    }
}

impl From<v1::Seen> for Seen {
    fn from(message: v1::Seen) -> Self {
        Self {
            cluster: message.cluster,
            version: message.version,
            epoch: message.epoch,
            last_deletion: message.last_deletion,
        }
    }
}

impl From<Seen> for v1::Seen {
    fn from(seen: Seen) -> Self {
        Self {
            cluster: seen.cluster,
            version: seen.version,
            epoch: seen.epoch,
            last_deletion: seen.last_deletion,
        }
    }
}
