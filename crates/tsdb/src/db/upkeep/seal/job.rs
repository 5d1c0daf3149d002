//! Writes one volume, group by group, and records in the store how far it is.
//!
//! ```text
//! "sealing <family>" -> version u8 | last deletion uvarint | first slot that is kept varint | next group u64 LE
//! ```
use std::collections::{BTreeMap, BTreeSet};

use model::{GroupKey, Timestamp};
use store::{Batch, Entry, KeyRange};

use super::group::GroupSealer;
use crate::{
    codec::{DecodeError, Reader, open, put_uvarint, put_varint, seal},
    db::read::select::Matches,
    db::{
        Tsdb,
        read::store_reader::ReadPurpose,
        state::{
            families::written_days::WrittenDays,
            pages::{OwnEntries, Pager},
            stored_block::BlockId,
            volumes::sealing_key,
        },
    },
    error::{ErrorKind, TsdbError},
    keys::{DATA, FamilyKind, Key, META},
    volume::{IndexId, Volume},
};

const VERSION: u8 = 1;
/// A step ends after the block with which it has written this many samples. Tests take a step for each block.
const SAMPLES_PER_STEP: usize = if cfg!(test) { 1 } else { 32 << 20 };
/// The size at which the entries in memory become a file. A copied byte counts as a sample.
const FILE_BYTES: usize = 32 << 20;
/// A larger group is copied entry by entry, without pages.
const MAX_PAGED_BYTES: usize = 16 << 20;

/// A volume that is being written.
#[derive(Debug)]
pub(super) struct Job {
    pub(super) volume: Volume,
    /// The number of the last deletion when the job began.
    pub(super) last_deletion: u64,
    /// Rows with earlier slots are dropped.
    pub(super) since: Option<Timestamp>,
    /// The groups that are not complete, with the families that have their rows.
    groups: BTreeMap<GroupKey, Vec<String>>,
    /// The volume of the same days that this one replaces, and its groups with deleted samples. The others are copied if they have no new rows.
    predecessor: Option<(String, BTreeSet<GroupKey>)>,
    /// The first of `groups`, if it was begun.
    current: Option<GroupSealer>,
    pager: Pager,
}

/// The entries of a step on their way to the store.
pub(super) struct Output<'o> {
    db: &'o Tsdb,
    family: String,
    entries: Vec<Entry>,
    pager: &'o mut Pager,
    n_bytes: usize,
    pub(super) n_samples: usize,
}

impl Output<'_> {
    /// Adds an entry as it is.
    pub(super) fn push(&mut self, entry: Entry) -> Result<(), TsdbError> {
        self.n_bytes += entry.1.len();
        self.entries.push(entry);
        self.flush_if_full()
    }

    /// Adds the `entries` of whole blocks. Chunks that are cut by metric go into pages.
    pub(super) fn push_blocks(&mut self, entries: Vec<Entry>) -> Result<(), TsdbError> {
        self.n_bytes += entries.iter().map(|(_, value)| value.len()).sum::<usize>();
        self.pager.add(entries, &mut self.entries);
        self.flush_if_full()
    }

    fn flush_if_full(&mut self) -> Result<(), TsdbError> {
        if self.n_bytes >= FILE_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<(), TsdbError> {
        self.n_bytes = 0;
        self.pager.finish(&mut self.entries);
        self.entries.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        let families = &self.db.families;
        families.ingest(&self.family, self.entries.drain(..).map(Ok))
    }
}

impl Job {
    /// Creates `volume`, marked as incomplete.
    pub(super) fn begin(
        db: &Tsdb,
        volume: Volume,
        since: Option<Timestamp>,
    ) -> Result<Self, TsdbError> {
        let families = &db.families;
        let mut job = Self::new(volume, db.tombstones.last_deletion(), since);
        let mut batch = job.record(GroupKey(0));
        (volume.days()).for_each(|day| batch.delete(META, WrittenDays::key(day)));
        families.written.lock().watched = volume.days();
        families.store.write_synced(batch)?;
        families.ensure(&volume.family())?;
        families.volumes.add_stored(volume);
        job.find_groups(db, GroupKey(0))?;
        Ok(job)
    }

    /// Continues the incomplete `volume` at the first group that it lacks. Returns `None` if the record of the job is damaged.
    pub(super) fn resume(db: &Tsdb, volume: Volume) -> Result<Option<Self>, TsdbError> {
        let store = &db.store;
        let decode = |record: &[u8]| -> Result<(Self, GroupKey), DecodeError> {
            let mut reader = Reader::new(open(record, VERSION)?);
            let (last_deletion, since) =
                (reader.uvarint()?, Timestamp::from_millis(reader.varint()?));
            let job = Self::new(
                volume,
                last_deletion,
                (since != Timestamp::MIN).then_some(since),
            );
            Ok((job, GroupKey(reader.u64_le()?)))
        };
        let record = store.get(META, sealing_key(volume).as_bytes())?;
        let Ok((mut job, next)) = decode(&record.unwrap_or_default()) else {
            return Ok(None);
        };
        let mut batch = Batch::new();
        let unfinished = KeyRange::between(Key::tag(DATA).group(next).bytes(), [DATA + 1]);
        batch.delete_range(&volume.family(), unfinished);
        store.write_synced(batch)?;
        job.find_groups(db, next)?;
        Ok(Some(job))
    }

    fn new(volume: Volume, last_deletion: u64, since: Option<Timestamp>) -> Self {
        Self {
            volume,
            last_deletion,
            since,
            groups: BTreeMap::new(),
            predecessor: None,
            current: None,
            pager: Pager::default(),
        }
    }

    /// Returns the batch which records that the groups before `next` are complete.
    fn record(&self, next: GroupKey) -> Batch {
        let (mut body, mut batch) = (vec![VERSION], Batch::new());
        put_uvarint(&mut body, self.last_deletion);
        put_varint(&mut body, self.since.unwrap_or(Timestamp::MIN).as_millis());
        body.extend(next.0.to_le_bytes());
        batch.put(META, sealing_key(self.volume), seal(body));
        batch
    }

    /// Finds the sources of the groups from `first` on.
    fn find_groups(&mut self, db: &Tsdb, first: GroupKey) -> Result<(), TsdbError> {
        let reader = db.reader(ReadPurpose::Maintenance);
        let shelf = db.families.volumes.shelf();
        let mut damage = Vec::new();
        for family in db.families.with_slots_in(&shelf, self.volume.range()) {
            let groups = reader.groups(&family)?.into_iter();
            // Repaired damage may remain in the files, and is no reason to stop.
            damage.extend(
                reader
                    .take_skipped()
                    .pop()
                    .filter(|_| db.damage.note(None, FamilyKind::range_of(&family))),
            );
            // A transfer may have left the chunks of a group that the volume does not list.
            let volume = shelf
                .with_slots_in(self.volume.range())
                .find(|open| open.family == family);
            let is_listed = |group| volume.is_none_or(|open| open.may_have(&*db.store, group));
            for group in groups.filter(|group| *group >= first && is_listed(*group)) {
                self.groups.entry(group).or_default().push(family.clone());
            }
        }
        let old = shelf.of_day(self.volume.first_day);
        if let Some(old) =
            old.filter(|old| old.days() == self.volume.days() && self.since.is_none())
        {
            let (tombstones, mut with_deleted) = (db.tombstones.current(), Matches::default());
            let concerning = tombstones.values().filter(|t| t.concerns(old));
            for matchers in concerning.flat_map(|tombstone| &tombstone.selectors) {
                let index = [(IndexId::Volume(old), None)].into_iter();
                damage.extend(db.find_stored(matchers, index, &mut with_deleted)?);
            }
            self.predecessor = Some((old.family(), with_deleted.keys().collect()));
        }
        damage.pop().map_or(Ok(()), Err)
    }

    pub(super) fn is_done(&self) -> bool {
        self.groups.is_empty()
    }

    /// Writes the next blocks.
    ///
    /// # Errors
    /// An error of the store, or a damaged source.
    pub(super) fn advance(&mut self, db: &Tsdb) -> Result<(), TsdbError> {
        let mut output = Output {
            db,
            family: self.volume.family(),
            entries: Vec::new(),
            pager: &mut self.pager,
            n_bytes: 0,
            n_samples: 0,
        };
        while output.n_samples < SAMPLES_PER_STEP
            && let Some((group, sources)) = self.groups.first_key_value()
        {
            let is_unchanged = |(old, with_deleted): &(String, BTreeSet<GroupKey>)| {
                std::slice::from_ref(old) == sources && !with_deleted.contains(group)
            };
            if self.predecessor.as_ref().is_some_and(is_unchanged) {
                copy(*group, &sources[0], self.volume, &mut output).inspect_err(|error| {
                    if error.kind() == ErrorKind::Corrupt {
                        db.damage.note(Some(*group), self.volume.range());
                    }
                })?;
            } else {
                let new = || GroupSealer::new(self.volume, *group, self.since);
                let current = self.current.get_or_insert_with(new);
                if current.write_next_days(db, sources, &mut output)? {
                    continue;
                }
            }
            self.current = None;
            self.groups.pop_first();
        }
        output.flush()?;
        match self.groups.first_key_value() {
            Some((next, _)) => Ok(db.store.write(self.record(*next))?),
            None => Ok(()),
        }
    }
}

/// Copies the entries of `group` from the volume in `family` to `volume`, without decoding its samples.
fn copy(
    group: GroupKey,
    family: &str,
    volume: Volume,
    output: &mut Output<'_>,
) -> Result<(), TsdbError> {
    let store = &*output.db.store;
    let own = OwnEntries::open(store, family.to_owned(), group)?;
    let (mut entries, mut n_bytes) = (Vec::new(), 0);
    for entry in own.from(store, &[])? {
        let (mut key, value) = entry?;
        BlockId::set_dictionary(&mut key, volume.dictionary);
        n_bytes += value.len();
        entries.push((key, value));
        if n_bytes > MAX_PAGED_BYTES {
            entries.drain(..).try_for_each(|entry| output.push(entry))?;
        }
    }
    output.n_samples += n_bytes;
    output.push_blocks(entries)
}
