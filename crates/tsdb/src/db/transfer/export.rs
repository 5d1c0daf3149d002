//! Export: all rows of some shards, for an ingester that lacks them.
use std::collections::{BTreeMap, BTreeSet, VecDeque, btree_set};

use model::{GroupKey, GroupSlice, Millis, Shard, TimeRange};

use super::{
    inventory::{self, InventoryEntry},
    scope::{Scope, without},
    sealed_part::{PartReader, SealedPart},
};
use crate::{
    db::{
        Tsdb,
        read::store_reader::ReadPurpose,
        state::{
            arrivals::{Arrival, with_spread},
            tombstones::TombstoneSet,
        },
    },
    error::TsdbError,
    keys::FamilyKind,
    table::RowRange,
    volume::Volume,
};

/// The data selected by [`Tsdb::export`]. It is read during the iteration.
#[derive(Debug)]
pub struct Export {
    db: Tsdb,
    /// The groups and days that are not read yet.
    group_days: btree_set::IntoIter<(GroupKey, i64)>,
    /// What is left of the current one.
    pieces: VecDeque<Piece>,
    scope: Scope,
    /// The inventory of the receiver, until a group is compared.
    inventory: BTreeMap<GroupKey, Vec<InventoryEntry>>,
    /// The slots for which the receiver has the same rows.
    equal: BTreeMap<GroupKey, Vec<TimeRange>>,
    arrivals: Vec<Arrival>,
    tombstones: TombstoneSet,
    errors: Vec<TsdbError>,
    /// The groups of volumes that [`Self::next_sealed`] may still return, and those that it has returned.
    sealed: BTreeSet<(Volume, GroupKey)>,
    copied: BTreeSet<(Volume, GroupKey)>,
    /// The one whose next part it returns.
    current: Option<PartReader>,
}

/// Some rows that are read at once.
#[derive(Debug)]
struct Piece {
    group: GroupKey,
    slots: TimeRange,
    n_series: usize,
}

impl Export {
    pub(super) fn new(db: &Tsdb, scope: Scope, arrivals: Vec<Arrival>) -> Result<Self, TsdbError> {
        let range = scope.range;
        // Read before the data: a tombstone is removed only after the data was rewritten without the deleted samples.
        let tombstones = db.tombstones.current();
        let mut errors = db
            .damage
            .losses(range, |group| scope.shards.contains(&group.shard()));
        let reader = db.reader(ReadPurpose::Maintenance);
        let group_days = scope.group_days(&reader)?;
        errors.extend(reader.take_skipped());
        let shelf = db.families.volumes.shelf();
        let is_long =
            range.end() - range.start() >= FamilyKind::Blocks.span_length() - Millis::new(1);
        let whole = |(group, day): &(GroupKey, i64)| {
            let volume = shelf.of_day(*day)?;
            // More pushed samples do no harm, and a few of a volume would keep its other rows from being copied as they are.
            let is_wanted = without(volume.range(), scope.ranges_of(*group)).is_empty()
                || (group.is_pushed() && is_long);
            is_wanted.then_some((volume, *group))
        };
        Ok(Self {
            sealed: group_days.iter().filter_map(whole).collect(),
            copied: BTreeSet::new(),
            current: None,
            db: db.clone(),
            pieces: VecDeque::new(),
            group_days: group_days.into_iter(),
            scope,
            inventory: BTreeMap::new(),
            equal: BTreeMap::new(),
            arrivals,
            tombstones,
            errors,
        })
    }

    /// Returns true if the export may be so large that the receiver should first say what it has.
    pub fn is_worth_comparing(&self) -> bool {
        self.group_days.len() > 0
            && (!self.arrivals.is_empty() || inventory::is_long(self.scope.range))
    }

    /// Leaves out the rows that the receiver has according to its [`Tsdb::inventory`].
    pub fn skip_equal(&mut self, inventory: Vec<InventoryEntry>) {
        for entry in inventory {
            self.inventory.entry(entry.group).or_default().push(entry);
        }
    }

    /// Returns the next part of the groups that can be copied from a volume without decoding them. The iteration leaves out what this has returned before.
    ///
    /// # Errors
    /// An error of the store.
    pub fn next_sealed(&mut self) -> Result<Option<SealedPart>, TsdbError> {
        while self.current.is_none()
            && let Some((volume, group)) = self.sealed.pop_first()
        {
            if !self.tombstones.values().any(|t| t.concerns(volume))
                && self.lacking(group, volume.range())? == [volume.range()]
                && let Some(reader) = PartReader::open(&self.db, volume, group)?
            {
                self.copied.insert((volume, group));
                self.current = Some(reader);
            }
        }
        let Some(mut reader) = self.current.take() else {
            return Ok(None);
        };
        let part = reader.next_part(&self.db)?;
        self.current = (!part.is_last).then_some(reader);
        Ok(Some(part))
    }

    /// Returns when pushed samples arrived that are much older or newer than their arrival. [`Tsdb::receive`] needs it, so
    /// that the receiver can export them in turn.
    pub fn arrivals(&self) -> &[Arrival] {
        &self.arrivals
    }

    /// Returns the parts of `slots` for which the receiver may lack rows of `group`.
    fn lacking(&mut self, group: GroupKey, slots: TimeRange) -> Result<Vec<TimeRange>, TsdbError> {
        if let Some(theirs) = self.inventory.remove(&group) {
            self.equal
                .insert(group, self.db.equal_ranges(group, &theirs)?);
        }
        Ok(without(
            slots,
            self.equal.get(&group).map_or(&[], Vec::as_slice),
        ))
    }

    /// Queues the pieces of what `group` has on `day`.
    fn begin_day(&mut self, group: GroupKey, day: i64) -> Result<(), TsdbError> {
        let lacking = self.lacking(group, FamilyKind::Blocks.range(day))?;
        let reader = self.db.reader(ReadPurpose::Maintenance);
        let shelf = self.db.families.volumes.shelf();
        let uncopied = shelf.filter(|volume| !self.copied.contains(&(volume, group)));
        let wanted = self.scope.ranges_of(group);
        for slots in lacking
            .iter()
            .flat_map(|part| wanted.iter().filter_map(|range| range.intersection(*part)))
        {
            let pieces = reader
                .cursor(group, RowRange::Slots(slots))
                .pieces(&uncopied)?;
            let n_series = pieces.n_series;
            self.pieces
                .extend(pieces.slots.into_iter().map(|slots| Piece {
                    group,
                    slots,
                    n_series,
                }));
        }
        Ok(())
    }
}

impl Iterator for Export {
    type Item = Result<GroupSlice, TsdbError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(error) = self.errors.pop() {
                return Some(Err(error));
            }
            let Some(Piece {
                group,
                slots,
                n_series,
            }) = self.pieces.pop_front()
            else {
                let (group, day) = self.group_days.next()?;
                if let Err(error) = self.begin_day(group, day) {
                    return Some(Err(error.for_group(group)));
                }
                continue;
            };
            let _turn = self.db.turns.for_group(n_series);
            let reader = self.db.reader(ReadPurpose::Maintenance);
            let shelf = self.db.families.volumes.shelf();
            let uncopied = shelf.filter(|volume| !self.copied.contains(&(volume, group)));
            let read = reader.read_slots(&uncopied, group, slots, &self.tombstones);
            self.errors.extend(reader.take_skipped_of(group));
            match read {
                Ok(Some(slice)) => return Some(Ok(slice)),
                Ok(None) => {}
                Err(error) => return Some(Err(error.for_group(group))),
            }
        }
    }
}

impl Tsdb {
    /// Returns all that is stored for the groups in `shards` in `range`, by ascending group and then by UTC day.
    ///
    /// For a scraped group, these are all rows with a slot in the range, also those without a sample. A deleted sample
    /// has the value [`model::DELETED_NAN`]. For a pushed group, these are at least the samples that arrived in the
    /// range or within 6 s of it, whatever their timestamps; [`Export::arrivals`] must be received with them.
    ///
    /// Each slice has a bounded number of rows of one group and day. An error of the iterator names damaged data; the intact rows of the
    /// same day come before it, and other slices follow.
    ///
    /// # Errors
    /// An error of the store.
    pub fn export(
        &self,
        shards: impl IntoIterator<Item = Shard>,
        range: TimeRange,
    ) -> Result<Export, TsdbError> {
        let arrivals = self.arrivals.in_range(with_spread(range));
        Export::new(self, Scope::of_arrivals(shards, range, &arrivals), arrivals)
    }

    /// Like [`Self::export`], with only those pushed samples whose timestamps are in `range`.
    ///
    /// # Errors
    /// An error of the store.
    pub fn export_slots(
        &self,
        shards: impl IntoIterator<Item = Shard>,
        range: TimeRange,
    ) -> Result<Export, TsdbError> {
        Export::new(self, Scope::of_slots(shards, range), Vec::new())
    }
}
