//! The identity of a cluster, and how far a member has followed its state.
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
    /// Returns true if both name a cluster, and not the same.
    pub fn is_foreign_to(self, other: Self) -> bool {
        self.cluster != 0 && other.cluster != 0 && self.cluster != other.cluster
    }

    /// Returns true if `other` lacks something of this.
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
        let first = self.lifetimes.iter().min_by_key(|lifetime| lifetime.node);
        let first = first.filter(|_| self.epoch > 0);
        Seen {
            cluster: first.map_or(0, |first| first.joined.as_millis().max(1)),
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
