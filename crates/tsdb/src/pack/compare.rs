//! Finds the rows of a pack that its successor lacks.
//!
//! [`Digests`] come from the heads of blocks, and show most groups to be equal. Only the other groups are compared row by row.
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    hash::BuildHasher as _,
    ops::Range,
};

use foldhash::quality::FixedState;
use model::{GroupKey, GroupSlice, Labels, RowHeader, SeriesSlice, TimeRange, Timestamp};

use super::{Obstacle, Obstacles, PackRead, damaged, gathered::Gathered, selected::PackedGroup};
use crate::table::RowRange;

/// For each group of some packs, the sum of the hashes of its scraped rows or pushed samples. `None` if a pack has not stored its share.
#[derive(Clone, Debug, Default)]
pub struct Digests(BTreeMap<GroupKey, Option<u64>>);

impl Digests {
    /// Returns the groups of these packs that may have other rows in `successor`.
    pub fn differences(&self, successor: &Self) -> BTreeSet<GroupKey> {
        let groups = self.0.iter();
        let different =
            groups.filter(|(key, sum)| sum.is_none() || successor.0.get(key) != Some(sum));
        different.map(|(key, _)| *key).collect()
    }
}

/// What a successor may lack, besides the samples of deletions.
pub struct Tolerance<'t> {
    /// Returns true for a series that retention removes.
    pub has_expired: &'t dyn Fn(&Labels) -> bool,
    /// Whether a pushed sample may have another value, as it must if two replaced packs disagree.
    pub allows_other_values: bool,
}

/// A row of a pack for which its successor has no equal or better one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LackingRow {
    /// The target, or the group of pushed series.
    pub group: GroupKey,
    /// The slot of the scrape, or the time of the pushed sample.
    pub slot: Timestamp,
}

impl PackRead {
    /// Adds the digests of all packs to `digests`, without decoding a sample. See [`Self::visit_all`] for `download`.
    ///
    /// # Errors
    /// The first pack that cannot be read.
    pub fn add_digests(
        mut self,
        download: &mut dyn FnMut(usize, Range<u64>) -> Vec<u8>,
        digests: &mut Digests,
    ) -> Result<(), (usize, Obstacle)> {
        (self.wanted.with_samples, self.wanted.with_labels) = (false, false);
        self.complete(download, Self::groups)?;
        for key in self.all_groups() {
            let shares = self.complete(download, |read| {
                read.of_each(key, |_, group| digest(key, group))
            })?;
            let sum = digests.0.entry(key).or_insert(Some(0));
            for share in shares.into_iter().flatten() {
                *sum = sum.zip(share).map(|(sum, share)| sum.wrapping_add(share));
            }
            self.sweep();
        }
        Ok(())
    }

    /// Returns a row of `groups` that the first of two packs has, and the second one lacks.
    ///
    /// # Errors
    /// The first pack that cannot be read.
    pub fn find_lacking(
        mut self,
        download: &mut dyn FnMut(usize, Range<u64>) -> Vec<u8>,
        groups: &BTreeSet<GroupKey>,
        tolerance: &Tolerance<'_>,
    ) -> Result<Option<LackingRow>, (usize, Obstacle)> {
        self.complete(download, Self::groups)?;
        for &group in self.all_groups().intersection(groups) {
            let pieces = if group.is_pushed() {
                self.complete(download, |read| read.pieces(group))?
            } else {
                vec![self.range]
            };
            for slots in pieces {
                let compare = |read: &mut Self| read.lacking_slot(group, slots, tolerance);
                if let Some(slot) = self.complete(download, compare)? {
                    return Ok(Some(LackingRow { group, slot }));
                }
            }
            self.sweep();
        }
        Ok(None)
    }

    fn lacking_slot(
        &self,
        key: GroupKey,
        slots: TimeRange,
        tolerance: &Tolerance<'_>,
    ) -> Result<Option<Timestamp>, Obstacles> {
        if !key.is_pushed() {
            let [old, new] = pair(self.of_each(key, |_, group| rows(group, slots))?);
            let stamps = HashMap::<_, _>::from_iter(new.iter().map(|row| (row.slot, row.stamp)));
            let is_lacking = |row: &&RowHeader| {
                stamps
                    .get(&row.slot)
                    .is_none_or(|new| row.stamp.supersedes(new))
            };
            return Ok(old.iter().find(is_lacking).map(|row| row.slot));
        }
        let [old, new] = pair(self.of_each(key, |index, group| {
            let mut gathered = Gathered::new(key, RowRange::Slots(slots), None);
            gathered.add(group, &self.deletions[index])?;
            Ok(gathered.merge())
        })?);
        Ok(lacking_sample(&old, &new, tolerance))
    }

    /// Returns what `read` finds of the group `key` in each pack that has it.
    fn of_each<'p, T>(
        &'p self,
        key: GroupKey,
        read: impl Fn(usize, PackedGroup<'p>) -> Result<T, Obstacle>,
    ) -> Result<Vec<Option<T>>, Obstacles> {
        let results = self.searched().map(|(index, parts, selected)| {
            let found = selected.group(parts, key).map(|group| read(index, group));
            found
                .transpose()
                .map_err(|obstacle| vec![(index, obstacle)])
        });
        results.collect()
    }
}

fn pair<T: Default>(mut found: Vec<Option<T>>) -> [T; 2] {
    [0, 1].map(|index| found[index].take().unwrap_or_default())
}

fn digest(key: GroupKey, group: PackedGroup<'_>) -> Result<Option<u64>, Obstacle> {
    if !key.is_pushed() {
        let hash = |row: RowHeader| FixedState::default().hash_one((row.slot, row.stamp));
        let hashes = rows(group, TimeRange::ALL)?.into_iter().map(hash);
        return Ok(Some(hashes.fold(0, u64::wrapping_add)));
    }
    let mut sum = 0_u64;
    for place in group.blocks()?.into_keys() {
        match group.head(place)?.sealed.map_or(0, |head| head.digest) {
            0 => return Ok(None),
            digest => sum = sum.wrapping_add(digest),
        }
    }
    Ok(Some(sum))
}

fn rows(group: PackedGroup<'_>, slots: TimeRange) -> Result<Vec<RowHeader>, Obstacle> {
    let mut all = Vec::new();
    for place in group.blocks()?.into_keys() {
        let head = group
            .head(place)?
            .sealed
            .ok_or(damaged("a head of another kind"))?;
        let wanted = head.rows.with_slots_in(slots);
        if !wanted.is_empty() {
            all.extend(head.rows.headers_in(wanted));
        }
    }
    Ok(all)
}

/// Returns the time of a pushed sample of `old` that `new` lacks.
fn lacking_sample(
    old: &[GroupSlice],
    new: &[GroupSlice],
    tolerance: &Tolerance<'_>,
) -> Option<Timestamp> {
    let successors =
        HashMap::<_, _>::from_iter(columns(new).map(|(rows, one)| (&one.labels, (rows, one))));
    let mut kept = columns(old).filter(|(_, one)| !(tolerance.has_expired)(&one.labels));
    kept.find_map(|(rows, series)| {
        let successor = successors.get(&series.labels).into_iter();
        let mut candidates = successor.flat_map(|(rows, series)| samples(rows, series));
        let lacking = samples(rows, series).find(|(at, bits)| {
            let next = candidates.find(|(other, _)| other >= at);
            !next.is_some_and(|next| {
                next.0 == *at && (next.1 == *bits || tolerance.allows_other_values)
            })
        });
        lacking.map(|(at, _)| at)
    })
}

fn columns(slices: &[GroupSlice]) -> impl Iterator<Item = (&[RowHeader], &SeriesSlice)> {
    slices
        .iter()
        .flat_map(|slice| slice.series.iter().map(|one| (&slice.rows[..], one)))
}

/// Iterates over the time and the bits of each sample that is not deleted.
fn samples(rows: &[RowHeader], series: &SeriesSlice) -> impl Iterator<Item = (Timestamp, u64)> {
    let all = series
        .rows
        .iter()
        .zip(series.values.to_numbers().into_owned());
    all.filter(|(_, value)| !model::is_deleted_nan(*value))
        .map(|(row, value)| (rows[row as usize].slot, value.to_bits()))
}
