//! The names of volumes and indexes.
//!
//! Volumes are ordered by group, then by metric, since replication, pushdown and repair all work by group. The price is a seek
//! and a block's head for each group and volume, which a query of one series per group cannot share.
use std::ops::Range;

use model::{Millis, TimeRange, protocol::MAX_VOLUME_DAYS};

use crate::{keys::FamilyKind, row::DictionaryId};

const DATA_PREFIX: &str = "sealed-";

/// Some whole UTC days whose rows were rewritten for long queries. The volumes of a database do not overlap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Volume {
    pub(crate) first_day: i64,
    pub(crate) n_days: i64,
    /// The ID of the dictionary that each group has in this volume. A volume replaces those with lower IDs in its days.
    pub(crate) dictionary: DictionaryId,
}

impl Volume {
    /// The numbers of days that a volume may have. Its first day is a multiple of that number, so that volumes nest.
    pub(crate) const LENGTHS: [i64; 3] = [MAX_VOLUME_DAYS, 4, 1];

    /// Returns the volume whose blocks are in `family`.
    pub(crate) fn of_family(family: &str) -> Option<Self> {
        let (days, dictionary) = family.strip_prefix(DATA_PREFIX)?.rsplit_once('-')?;
        let (first_day, n_days) = days.split_once('+')?;
        Some(Self {
            first_day: first_day.parse().ok()?,
            n_days: n_days.parse().ok()?,
            dictionary: DictionaryId(dictionary.parse().ok()?),
        })
    }

    /// Returns the family of the blocks and label sets.
    pub(crate) fn family(self) -> String {
        self.name(DATA_PREFIX)
    }

    fn name(self, prefix: &str) -> String {
        let DictionaryId(id) = self.dictionary;
        format!("{prefix}{}+{}-{id}", self.first_day, self.n_days)
    }

    pub(crate) fn days(self) -> Range<i64> {
        self.first_day..self.first_day + self.n_days
    }

    /// Returns the slots that belong to the volume.
    pub(crate) fn range(self) -> TimeRange {
        range_of_days(&self.days())
    }
}

/// Returns the time range of `days`, of which there is at least one.
pub(crate) fn range_of_days(days: &Range<i64>) -> TimeRange {
    let start = |day| FamilyKind::Blocks.start(day);
    TimeRange::at(start(days.start)).union(TimeRange::at(start(days.end) - Millis::new(1)))
}

/// One of the stored indexes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum IndexId {
    /// That of a day that is not sealed, or has data beside its volume.
    Day(i64),
    Volume(Volume),
}

impl IndexId {
    pub(crate) fn family(self) -> String {
        match self {
            Self::Day(day) => FamilyKind::Index.family(day),
            Self::Volume(volume) => volume.name("postings-"),
        }
    }

    /// Returns the slots of the rows whose series the index lists.
    pub(crate) fn range(self) -> TimeRange {
        match self {
            Self::Day(day) => FamilyKind::Index.range(day),
            Self::Volume(volume) => volume.range(),
        }
    }
}
