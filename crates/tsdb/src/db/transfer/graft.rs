//! Moves a group from a volume of one database into the volume of the same days in another one, without decoding its samples.
use std::{ops::Range, sync::Arc};

use model::{GroupKey, Labels};
use roaring::RoaringBitmap;
use store::{Batch, Entry, KeyRange, MemoryStore};

use super::receive::TransferOutcome;
use crate::{
    block::BlockHead,
    codec::{DecodeError, open_any},
    db::{
        EXPLICIT_BEFORE, Options, Tsdb,
        state::{
            damage::TRUNCATED,
            stored_block::{BlockId, CHUNK, HEAD, LABELS},
            volumes::{OpenVolume, groups_entry},
        },
        upkeep::indexer::add_block,
    },
    dictionary,
    error::TsdbError,
    index::PresentSeries,
    keys::{DATA, Key},
    row::DictionaryId,
    volume::{IndexId, Volume, range_of_days},
};

/// All that a volume has of one group, as it is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SealedGroup {
    /// The group.
    pub group: GroupKey,
    /// The days of the volume, counted from the Unix epoch.
    pub days: Range<i64>,
    /// The entries in the order of their keys, which have the dictionary 0.
    pub entries: Vec<Entry>,
}

/// The heads of the blocks of a group, and its label sets by ordinal.
type Contents = (Vec<(BlockId, BlockHead)>, Vec<Labels>);

impl SealedGroup {
    /// The size of the largest group. It is in memory as a whole on both sides.
    pub const MAX_BYTES: usize = 96 << 20;

    /// Reads `group` from `volume`. Returns `None` if it is empty, too large or damaged.
    pub(crate) fn read(
        db: &Tsdb,
        volume: Volume,
        group: GroupKey,
    ) -> Result<Option<Self>, TsdbError> {
        let (mut entries, mut n_bytes, keys) = (Vec::new(), 0, Key::tag(DATA).group(group).bytes());
        for entry in db
            .store
            .scan_once(&volume.family(), KeyRange::prefix(&keys))?
        {
            let Ok((mut key, value)) = entry else {
                return Ok(None);
            };
            n_bytes += key.len() + value.len();
            if n_bytes > Self::MAX_BYTES {
                return Ok(None);
            }
            BlockId::set_dictionary(&mut key, DictionaryId(0));
            entries.push((key, value));
        }
        let days = volume.days();
        let sealed = Self {
            group,
            days,
            entries,
        };
        Ok(sealed.contents().is_ok().then_some(sealed))
    }

    /// Decodes all but the samples, and checks that all entries are there and intact.
    fn contents(&self) -> Result<Contents, DecodeError> {
        let error = |what| DecodeError { offset: 0, what };
        let prefix = Key::tag(DATA).group(self.group).bytes();
        let n_days = self.days.end.saturating_sub(self.days.start);
        if !Volume::LENGTHS.contains(&n_days) || self.days.start % n_days != 0 {
            return Err(error("no volume has these days"));
        }
        let (mut heads, mut labels, mut n_chunks) = (Vec::new(), Vec::new(), 0);
        for (key, value) in &self.entries {
            match key
                .strip_prefix(&prefix[..])
                .ok_or(error("a key of another group"))?
            {
                [LABELS, ..] => labels.extend(dictionary::decode(value)?),
                [HEAD, ..] => heads.push((
                    BlockId::from_key(key).ok_or(TRUNCATED)?,
                    BlockHead::decode(value)?,
                )),
                rest => {
                    n_chunks +=
                        open_any(value).map(|_| usize::from(rest.first() == Some(&CHUNK)))?
                }
            }
        }
        let slots = range_of_days(&self.days);
        let is_valid = |head: &BlockHead| {
            head.sealed.is_some()
                && slots.union(head.slots()) == slots
                && head.ordinals.iter().all(|o| (*o as usize) < labels.len())
        };
        let n_expected: usize = heads.iter().map(|(_, h)| usize::from(h.n_chunks())).sum();
        if heads.is_empty() || n_chunks != n_expected || !heads.iter().all(|(_, h)| is_valid(h)) {
            return Err(error("entries are missing"));
        }
        Ok((heads, labels))
    }
}

/// Adds `groups`, which have the same days, to the volume of these days. Returns those that must be merged with what is stored.
fn graft<'g>(
    db: &Tsdb,
    groups: &'g [SealedGroup],
    deletion: u64,
    outcome: &mut TransferOutcome,
) -> Result<Vec<&'g SealedGroup>, TsdbError> {
    let corrupt = |sealed: &SealedGroup, e| {
        TsdbError::corrupt("an export", "a sealed group", e).for_group(sealed.group)
    };
    let contents = groups
        .iter()
        .map(|sealed| sealed.contents().map_err(|e| corrupt(sealed, e)));
    let contents = contents.collect::<Result<Vec<_>, _>>()?;
    let _maintenance = db.maintenance.lock();
    let open = volume_for(db, &groups[0].days, deletion)?;
    // Readers that have begun keep this list, and so ignore the new blocks, whose series they have not selected.
    let Some((volume, mut listed)) =
        open.and_then(|open| Some((open.volume, open.groups(&*db.store)?.to_vec())))
    else {
        return Ok(groups.iter().collect());
    };
    let (family, index) = (volume.family(), IndexId::Volume(volume));
    let (mut batch, mut series, mut others) = (Batch::new(), PresentSeries::default(), Vec::new());
    for (sealed, (heads, labels)) in groups.iter().zip(&contents) {
        let Err(position) = listed.binary_search(&sealed.group) else {
            others.extend(
                (SealedGroup::read(db, volume, sealed.group)?.as_ref() != Some(sealed))
                    .then_some(sealed),
            );
            continue;
        };
        listed.insert(position, sealed.group);
        for (mut key, value) in sealed.entries.iter().cloned() {
            BlockId::set_dictionary(&mut key, volume.dictionary);
            batch.put(&family, key, value);
        }
        for (id, head) in heads {
            let dictionary = volume.dictionary;
            add_block(&mut series, BlockId { dictionary, ..*id }, head);
            db.times.extend(head.slots().start());
            db.times.extend(head.slots().end());
            outcome.n_rows += head.sealed.as_ref().map_or(0, |s| s.rows.len() as u64);
            outcome.n_samples += head.sealed.as_ref().map_or(0, |s| s.n_samples);
        }
        db.head.add_to_catalog(labels.iter().flat_map(Labels::iter));
        if sealed.group.is_pushed() {
            db.head
                .invalidate_digest(sealed.group, volume.range().end());
        }
    }
    if batch.is_empty() {
        return Ok(others);
    }
    let mut labels = |group, _, ordinals: &RoaringBitmap| {
        let (_, labels) = &contents[groups.partition_point(|sealed| sealed.group < group)];
        Ok(ordinals
            .iter()
            .map(|o| (o, labels[o as usize].clone()))
            .collect())
    };
    let additions = db.families.index(index).additions(&series, &mut labels);
    for (key, value) in additions.inspect_err(|error| db.damage.mark_index_damaged(index, error))? {
        batch.put(&index.family(), key, value);
    }
    let (key, value) = groups_entry(&listed);
    batch.put(&family, key, value);
    db.times.save_range(&*db.store)?;
    db.families.write(batch)?;
    db.families.day_lookups.invalidate(index);
    db.families.volumes.publish(volume);
    db.head.hide_until(volume.range().end());
    db.changes
        .lock()
        .record(volume.range().start() - EXPLICIT_BEFORE);
    Ok(others)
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

impl Tsdb {
    /// Like [`Tsdb::receive`], for what [`Export::next_sealed`](crate::Export::next_sealed) returned. Groups are decoded only if the volume
    /// here has other days, other rows of them, or samples that wait for their deletion.
    ///
    /// # Errors
    /// An error of the store, or a damaged group. The call can be repeated.
    pub fn receive_sealed(
        &self,
        mut groups: Vec<SealedGroup>,
        deletion: u64,
    ) -> Result<TransferOutcome, TsdbError> {
        let mut outcome = TransferOutcome::default();
        groups.retain(|sealed| self.times.first_kept() <= range_of_days(&sealed.days).end());
        groups.sort_by_key(|sealed| (sealed.days.start, sealed.days.end, sealed.group));
        for alike in groups.chunk_by(|a, b| a.days == b.days) {
            for sealed in graft(self, alike, deletion, &mut outcome)? {
                // A database in memory decodes the rows, which then take the way of all others.
                let options = Options {
                    retention: None,
                    ..Options::default()
                };
                let decoder = Tsdb::open(Arc::new(MemoryStore::new()), options, self.times.now())?;
                graft(
                    &decoder,
                    std::slice::from_ref(sealed),
                    0,
                    &mut TransferOutcome::default(),
                )?;
                for slice in decoder.export([sealed.group.shard()], range_of_days(&sealed.days))? {
                    let day = self.receive(vec![slice?], &[], deletion)?;
                    outcome.n_rows += day.n_rows;
                    outcome.n_samples += day.n_samples;
                }
            }
            self.store.sync()?;
        }
        Ok(outcome)
    }
}
