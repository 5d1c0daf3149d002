//! Adds sealed groups from another database to the volumes of the same days, without decoding their samples.
//!
//! The chunks of a group are written as they arrive. Readers find chunks only through heads, so the group becomes visible at its end, when
//! one batch adds its heads, its labels and its series in the index. Chunks that an interrupted transfer has left are replaced by the next one.
//! A group that arrives in one part is held back as a whole, so that it can share pages with the others of its batch.
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use model::{GroupKey, Labels, TimeRange};
use roaring::RoaringBitmap;
use store::{Batch, Entry, KeyRange};

use super::{
    receive::TransferOutcome,
    sealed_part::{Content, Inspector, SealedPart, prefix, require},
};
use crate::{
    block::BlockHead,
    codec::DecodeError,
    db::{
        Tsdb,
        state::{
            archiving::hours_of,
            commit::Change,
            damage::unless_corrupt,
            pages::Pager,
            stored_block::BlockId,
            volumes::{OpenVolume, groups_entry},
        },
        upkeep::indexer::add_block,
    },
    error::TsdbError,
    index::PresentSeries,
    recent_rows::reach,
    volume::{IndexId, Volume, range_of_days},
};

/// Stores what [`Export::next_sealed`](crate::Export::next_sealed) of one export returns.
#[derive(Debug)]
pub struct Grafter {
    db: Tsdb,
    deletion: u64,
    /// The group whose next part is expected.
    current: Option<Incoming>,
    refused: BTreeSet<GroupKey>,
}

/// A group of which some parts have arrived.
#[derive(Debug)]
struct Incoming {
    inspector: Inspector,
    /// `None` if the group was refused.
    claim: Option<Claim>,
    /// The entries of the heads and the labels, or all of them.
    held_back: Vec<Entry>,
    /// Whether the group has only one part.
    is_whole: bool,
    heads: Vec<(BlockId, BlockHead)>,
    /// By ordinal.
    labels: Vec<Labels>,
}

/// The right to write a group into a volume. Two transfers at once would mix their chunks.
#[derive(Debug)]
struct Claim {
    db: Tsdb,
    volume: Volume,
    group: GroupKey,
}

impl Claim {
    /// Removes what an earlier transfer has left of `group`, unless that transfer still runs.
    fn take(db: &Tsdb, volume: Volume, group: GroupKey) -> Result<Option<Self>, TsdbError> {
        if !db.grafted.lock().insert((volume, group)) {
            return Ok(None);
        }
        let claim = Self {
            db: db.clone(),
            volume,
            group,
        };
        let (family, keys) = (volume.family(), KeyRange::prefix(&prefix(group)));
        if !matches!(
            unless_corrupt(db.store.last(&family, keys.clone()))?,
            Ok(None)
        ) {
            let mut batch = Batch::new();
            batch.delete_range(&family, keys);
            db.store.write(batch)?;
        }
        Ok(Some(claim))
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.db.grafted.lock().remove(&(self.volume, self.group));
    }
}

impl Incoming {
    /// Puts the samples among `entries` into `batch`, unless the group is whole, and holds the rest back.
    fn add(&mut self, entries: Vec<Entry>, batch: &mut Batch) -> Result<(), DecodeError> {
        let Some(Claim { volume, .. }) = self.claim else {
            return Ok(());
        };
        let family = volume.family();
        for mut entry in entries {
            BlockId::set_dictionary(&mut entry.0, volume.dictionary);
            match self.inspector.inspect(&entry)? {
                Content::Head(id, head) => self.heads.push((id, head)),
                Content::Labels(labels) => self.labels.extend(labels),
                Content::Samples if self.is_whole => {}
                Content::Samples => {
                    batch.put(&family, entry.0, entry.1);
                    continue;
                }
            }
            self.held_back.push(entry);
        }
        Ok(())
    }
}

impl Grafter {
    /// `deletion` is the last one that the other database had applied before the export began.
    pub fn new(db: &Tsdb, deletion: u64) -> Self {
        Self {
            db: db.clone(),
            deletion,
            current: None,
            refused: BTreeSet::new(),
        }
    }

    /// Stores the next parts. The groups that end in them are visible and durable on return.
    ///
    /// # Errors
    /// An error of the store, or a damaged group. The export must then begin again, with a new grafter.
    pub fn receive(&mut self, parts: Vec<SealedPart>) -> Result<TransferOutcome, TsdbError> {
        let (mut outcome, mut parts) = (TransferOutcome::default(), parts.into_iter().peekable());
        while let Some(days) = parts.peek().map(|part| part.days.clone()) {
            let alike = std::iter::from_fn(|| parts.next_if(|part| part.days == days));
            self.graft(&days, alike, &mut outcome)?;
            self.db.store.sync()?;
        }
        Ok(outcome)
    }

    /// Returns the groups that must be exported again as rows: those that did not end, and those for which the volume here has other
    /// days, other rows, or samples that wait for their deletion.
    pub fn into_refused(mut self) -> BTreeSet<GroupKey> {
        let unfinished = self.current.map(|incoming| incoming.inspector.group);
        self.refused.extend(unfinished);
        self.refused
    }

    /// Stores `parts`, which all have `days`.
    fn graft(
        &mut self,
        days: &Range<i64>,
        parts: impl Iterator<Item = SealedPart>,
        outcome: &mut TransferOutcome,
    ) -> Result<(), TsdbError> {
        let db = self.db.clone();
        let damaged = |source| TsdbError::corrupt("an export", "a sealed group", source);
        Inspector::check_days(days).map_err(damaged)?;
        let _maintenance = db.maintenance.lock();
        if range_of_days(days).end() < db.times.first_kept() {
            self.current = None;
            parts.for_each(drop);
            return Ok(());
        }
        let open = volume_for(&db, days, self.deletion)?;
        let listed = open.as_ref().and_then(|open| open.groups(&*db.store));
        let (mut batch, mut complete) = (Batch::new(), Vec::new());
        for part in parts {
            let group = part.group;
            let is_new = listed.is_some_and(|listed| listed.binary_search(&group).is_err());
            let volume = open.as_ref().filter(|_| is_new).map(|open| open.volume);
            let mut incoming = match self.current.take() {
                Some(incoming) => incoming,
                None => Incoming {
                    inspector: Inspector::new(group, days.clone()),
                    claim: volume.map_or(Ok(None), |volume| Claim::take(&db, volume, group))?,
                    held_back: Vec::new(),
                    is_whole: part.is_last,
                    heads: Vec::new(),
                    labels: Vec::new(),
                },
            };
            let damaged = |source| damaged(source).for_group(group);
            let is_same = (incoming.inspector.group, &incoming.inspector.days) == (group, days);
            require(is_same, "the group before it did not end").map_err(damaged)?;
            // Sealing may have replaced the volume since the last part.
            incoming.claim.take_if(|claim| Some(claim.volume) != volume);
            incoming.add(part.entries, &mut batch).map_err(damaged)?;
            if !part.is_last {
                self.current = Some(incoming);
            } else if incoming.claim.is_some() {
                incoming.inspector.finish().map_err(damaged)?;
                complete.push(incoming);
            } else {
                self.refused.insert(group);
            }
        }
        match open.as_ref().zip(listed) {
            Some((open, listed)) if !complete.is_empty() => {
                publish(&db, open.volume, listed, complete, batch, outcome)
            }
            _ if batch.is_empty() => Ok(()),
            _ => db.families.write(batch),
        }
    }
}

/// Writes `batch` with all that makes `groups` visible in `volume`, which has the `listed` groups so far.
fn publish(
    db: &Tsdb,
    volume: Volume,
    listed: &[GroupKey],
    mut groups: Vec<Incoming>,
    mut batch: Batch,
    outcome: &mut TransferOutcome,
) -> Result<(), TsdbError> {
    let (family, index) = (volume.family(), IndexId::Volume(volume));
    // Readers that have begun keep the old list, and so ignore the new blocks, whose series they have not selected.
    let (mut listed, mut series) = (listed.to_vec(), PresentSeries::default());
    let (mut labels_by_group, mut slots) = (BTreeMap::new(), Vec::new());
    let (mut pager, mut entries) = (Pager::default(), Vec::new());
    for incoming in &mut groups {
        let group = incoming.inspector.group;
        listed.push(group);
        // The head of a block whose chunks are written already gets no places.
        pager.add(std::mem::take(&mut incoming.held_back), &mut entries);
        for (id, head) in incoming.heads.drain(..) {
            add_block(&mut series, id, &head);
            let last = reach(head.slots().end(), head.bounds.end());
            slots.push((group, TimeRange::between(head.slots().start(), last)));
            outcome.n_rows += head.sealed.as_ref().map_or(0, |s| s.rows.len() as u64);
            outcome.n_samples += head.sealed.as_ref().map_or(0, |s| s.n_samples);
        }
        db.head
            .add_to_catalog(incoming.labels.iter().flat_map(Labels::iter));
        labels_by_group.insert(group, &incoming.labels);
    }
    pager.finish(&mut entries);
    for (key, value) in entries {
        batch.put(&family, key, value);
    }

    let _turn = db.turns.for_group(series.largest());
    let mut labels = |group, _, ordinals: &RoaringBitmap| {
        let with_labels = |ordinal| (ordinal, labels_by_group[&group][ordinal as usize].clone());
        Ok(ordinals.iter().map(with_labels).collect())
    };
    let additions = db.families.index(index).additions(&series, &mut labels);
    for (key, value) in additions.inspect_err(|error| db.damage.mark_index_damaged(index, error))? {
        batch.put(&index.family(), key, value);
    }
    listed.sort();
    let (key, value) = groups_entry(&listed);
    batch.put(&family, key, value);
    let change = Change::Received {
        groups: &slots,
        hours: &hours_of(volume.days()).collect(),
        arrivals: &[],
    };
    db.commit(&change, batch, |batch| {
        db.families.write(batch)?;
        db.families.day_lookups.invalidate(index);
        db.families.volumes.publish(volume);
        Ok(())
    })
}

/// Returns the volume of `days`, which is created if no other one has any of them. Returns `None` if it cannot take groups that were
/// exported after `deletion`.
fn volume_for(
    db: &Tsdb,
    days: &Range<i64>,
    deletion: u64,
) -> Result<Option<Arc<OpenVolume>>, TsdbError> {
    let (families, slots) = (&db.families, range_of_days(days));
    let is_being_sealed = db
        .incomplete_volume()?
        .is_some_and(|volume| volume.range().overlaps(slots));
    if is_being_sealed || deletion < db.tombstones.last_deletion() {
        return Ok(None);
    }
    if families
        .volumes
        .shelf()
        .with_slots_in(slots)
        .next()
        .is_none()
    {
        let volume = db.new_volume(days)?;
        // Without its ID on disk, a crash could give the same one to another dictionary.
        db.store.sync()?;
        families.ensure(&volume.family())?;
        families.volumes.add_stored(volume);
        db.complete_volume(volume)?;
        families.volumes.publish(volume);
    }
    let open = families
        .volumes
        .shelf()
        .with_slots_in(slots)
        .next()
        .cloned();
    Ok(open.filter(|open| {
        open.volume.days() == *days
            && !db
                .tombstones
                .current()
                .values()
                .any(|t| t.concerns(open.volume))
            && !db
                .damage
                .damaged_indexes()
                .contains(&IndexId::Volume(open.volume))
    }))
}
