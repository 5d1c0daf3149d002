//! Which cluster may write to an archive. Only `--archive.adopt` changes that, or gives a cluster a second archive.
use std::collections::BTreeSet;

use model::{Deletion, Timestamp};
use serde::{Deserialize, Serialize};

use crate::{Catalog, DAY, DeletionHash, DiskRecord, NamedDeletion, records::millis};

/// A cluster that writes, or has written, to the archive.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Owner {
    /// Counts the changes of ownership from 1 on.
    #[serde(default)]
    pub number: u32,
    /// The identity of the cluster.
    #[serde(default)]
    pub cluster: i64,
    /// Its disks stand for the time from here on.
    #[serde(with = "millis")]
    pub since: Timestamp,
    /// Whether this cluster has begun the archive.
    #[serde(default)]
    pub founder: bool,
    /// The deletions that the cluster or the bucket had when the cluster first adopted the archive. Each stays on its side.
    #[serde(default)]
    pub(crate) earlier_deletions: BTreeSet<DeletionHash>,
}

impl Owner {
    /// Returns true if `deletion` holds both for the disks of this cluster and for the bucket.
    pub(crate) fn shares(&self, deletion: &NamedDeletion) -> bool {
        self.founder
            || (deletion.deletion.committed >= self.since
                && !self.earlier_deletions.contains(&deletion.hash))
    }
}

/// Why a cluster may not write to a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The cluster has never owned the archive.
    #[error(
        "it belongs to another cluster: name another prefix, or add --archive.adopt if that cluster is lost, or --archive.read-only"
    )]
    Foreign,
    /// The cluster is a former owner.
    #[error(
        "another cluster has adopted it: stop that cluster, and restart this one with --archive.adopt to take the archive back"
    )]
    Adopted,
    /// The bucket is empty, and the cluster expects the archive of another one.
    #[error(
        "it is empty, so there is nothing to adopt: correct --archive.url, or remove --archive.adopt to begin a new archive"
    )]
    NothingToAdopt,
    /// The bucket is empty, and a disk remembers an archive.
    #[error(
        "this cluster has had an archive, which is not there: correct --archive.url or copy the archive there, or restart with --archive.adopt to begin anew without the days that the disks have dropped"
    )]
    Vanished,
    /// The bucket is empty, and a disk that did not answer may remember an archive.
    #[error("it is empty, and a new archive begins only when all ingesters answer")]
    Unanswered,
}

/// An ingester that wants its cluster to own an archive.
pub struct Claimant<'c> {
    /// The identity of the cluster, which is the time at which it was founded.
    pub cluster: i64,
    /// Whether the operator has asked for an adoption that has not happened yet.
    pub adopts: bool,
    /// What this disk knows, also from the other ones.
    pub record: &'c DiskRecord,
    /// Whether all ingesters have told what they know.
    pub has_all_answers: bool,
    /// The deletions that the cluster had before the bucket was listed.
    pub deletions: &'c [Deletion],
    /// The time by the clock of the ingester.
    pub now: Timestamp,
}

impl Claimant<'_> {
    /// Returns the entry to add to `catalog`, or `None` if the cluster is the owner.
    ///
    /// # Errors
    /// [`Refusal`]
    pub fn claim(&self, catalog: &Catalog) -> Result<Option<Owner>, Refusal> {
        let has_own_pack = || {
            catalog
                .all()
                .any(|pack| self.record.has_given_mark_of(pack))
        };
        // A job that was running when the archive vanished leaves its pack in the empty place.
        let is_stray = catalog.owner().is_none()
            && catalog.start() > Some(self.record.border.first)
            && has_own_pack();
        if catalog.start().is_none() || is_stray {
            return self.found().map(Some);
        }
        let removed = self.record.owner.as_ref().filter(|own| {
            own.cluster == self.cluster
                && catalog
                    .owner()
                    .is_none_or(|last| last.number < own.number && last.cluster != own.cluster)
                && has_own_pack()
        });
        if removed.is_some() {
            return Ok(removed.cloned());
        }
        let of_packs = catalog.all().map(|pack| pack.receipt.deletion.owner);
        let number = of_packs.fold(catalog.owner().map_or(1, |last| last.number), u32::max) + 1;
        match catalog.entry_of(self.cluster) {
            Some(own) if catalog.owner() == Some(own) => Ok(None),
            Some(own) if self.adopts => Ok(Some(Owner {
                number,
                ..own.clone()
            })),
            Some(_) => Err(Refusal::Adopted),
            None if self.adopts => Ok(Some(self.adopt(catalog, number))),
            None => Err(Refusal::Foreign),
        }
    }

    fn found(&self) -> Result<Owner, Refusal> {
        let since = match (self.record.border.has_archive(), self.adopts) {
            // The days that only the vanished archive had become a hole.
            (true, true) => self.record.border.first,
            (true, false) => return Err(Refusal::Vanished),
            (false, true) => return Err(Refusal::NothingToAdopt),
            (false, false) if !self.has_all_answers => return Err(Refusal::Unanswered),
            (false, false) => self.now.floor(DAY),
        };
        Ok(Owner {
            number: 1,
            cluster: self.cluster,
            since,
            founder: true,
            ..Owner::default()
        })
    }

    fn adopt(&self, catalog: &Catalog, number: u32) -> Owner {
        let own = self.deletions.iter().map(|one| NamedDeletion::of(one).hash);
        let end = catalog.end().unwrap_or(Timestamp::MIN).min(self.now);
        Owner {
            number,
            cluster: self.cluster,
            since: Timestamp::from_millis(self.cluster).max(end),
            founder: false,
            earlier_deletions: own.chain(catalog.deletions.keys().cloned()).collect(),
        }
    }
}

impl Catalog {
    /// Returns the cluster that may write.
    pub fn owner(&self) -> Option<&Owner> {
        self.owners.last()
    }

    /// Returns the last entry of `cluster`, if that is the owner or once was.
    pub fn entry_of(&self, cluster: i64) -> Option<&Owner> {
        self.owners.iter().rfind(|owner| owner.cluster == cluster)
    }

    /// Returns true if the entry with `number` exists, and is not that of `cluster`.
    pub fn is_other_owner(&self, number: u32, cluster: i64) -> bool {
        let mut entries = self
            .owners
            .iter()
            .filter(|owner| owner.number == number)
            .peekable();
        entries.peek().is_some() && entries.all(|owner| owner.cluster != cluster)
    }
}
