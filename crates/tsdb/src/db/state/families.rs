//! The column families of the store. Changes to segments, blocks and indexes go through here, which invalidates the caches afterwards,
//! before the data leaves its previous place.
pub(crate) mod day_lookups;
pub(crate) mod found_series;
pub(crate) mod head_cache;
pub(crate) mod sheet;
pub(crate) mod unsealed;
pub(crate) mod window_cache;
pub(crate) mod written_days;

use std::{
    collections::BTreeSet,
    ops::{
        Bound::{Included, Unbounded},
        Range,
    },
    sync::{
        Arc,
        atomic::{
            AtomicU64,
            Ordering::{Acquire, Release},
        },
    },
};

use model::{DynSort as _, GroupKey, TimeRange};
use parking_lot::{Mutex, RwLock};
use store::{Batch, Change, Entry, Store, StoreError};

use self::{
    day_lookups::DayLookups, head_cache::HeadCache, unsealed::UnsealedFamilies,
    window_cache::WindowCache, written_days::WrittenDays,
};
use super::volumes::{Shelf, Volumes};
use crate::{
    db::{EXPLICIT_BEFORE, MAX_AHEAD},
    error::TsdbError,
    keys::{FamilyKind, KeyParts, META},
    volume::{IndexId, Volume},
};

/// The caches of queries get their initial size for each this many scraped groups in memory.
const GROUPS_PER_SCALE: usize = 4096;

/// Changes whenever stored samples may have vanished. What a query has derived from some blocks holds as long as this stays the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Removals {
    pub(crate) n_families: u64,
    pub(crate) last_deletion: u64,
}

/// The existing column families, and what is cached of them.
#[derive(Debug)]
pub(crate) struct Families {
    pub(crate) store: Arc<dyn Store>,
    names: Mutex<BTreeSet<String>>,
    pub(crate) unsealed: UnsealedFamilies,
    n_dropped: AtomicU64,
    /// Locked for writing while an index is replaced, since a query would take its absence for a day without series.
    pub(crate) index_replacement: RwLock<()>,
    pub(crate) day_lookups: DayLookups,
    pub(crate) head_cache: HeadCache,
    /// The multiple of their initial size that these two have.
    cache_scale: Mutex<u64>,
    pub(crate) window_cache: WindowCache,
    pub(crate) volumes: Volumes,
    pub(crate) written: Mutex<WrittenDays>,
}

impl Families {
    pub(crate) fn open(store: Arc<dyn Store>) -> Result<Self, TsdbError> {
        let names = store.families()?;
        Ok(Self {
            volumes: Volumes::load(&*store, &names)?,
            unsealed: UnsealedFamilies::new(&names),
            written: Mutex::default(),
            n_dropped: AtomicU64::new(0),
            names: Mutex::new(names.into_iter().collect()),
            store,
            index_replacement: RwLock::default(),
            day_lookups: DayLookups::default(),
            head_cache: HeadCache::default(),
            cache_scale: Mutex::new(1),
            window_cache: window_cache::new(),
        })
    }

    /// Sizes the caches for `n_groups` targets. A query for one metric of all targets needs entries for each, and would displace its own.
    pub(crate) fn fit_caches_to(&self, n_groups: usize) {
        let wanted = n_groups.div_ceil(GROUPS_PER_SCALE).max(1) as u64;
        let mut scale = self.cache_scale.lock();
        if std::mem::replace(&mut *scale, wanted) != wanted {
            self.head_cache.scale(wanted);
            self.day_lookups.scale(wanted);
        }
    }

    pub(crate) fn contains(&self, name: &str) -> bool {
        self.names.lock().contains(name)
    }

    /// Returns the spans for which a family of `kind` exists, ascending.
    pub(crate) fn spans(&self, kind: FamilyKind) -> Vec<i64> {
        let names = self.names.lock();
        let later = names.range::<str, _>((Included(kind.name()), Unbounded));
        kind.spans(later.take_while(|name| kind.includes(name)))
    }

    /// Returns the spans for which a family of `kind` exists and may have samples in `range`.
    pub(crate) fn spans_in(&self, kind: FamilyKind, range: TimeRange) -> Vec<i64> {
        let slots = slots_around(range);
        let (first, last) = (kind.span_at(slots.start()), kind.span_at(slots.end()));
        let mut spans = self.spans(kind);
        spans.retain(|span| (first..=last).contains(span));
        spans
    }

    /// Returns the indexes of days, then those on `shelf`, that may list series with samples in `range`.
    pub(crate) fn indexes_in(&self, shelf: &Shelf, range: TimeRange) -> Vec<IndexId> {
        let days = self.spans_in(FamilyKind::Index, range).into_iter();
        let volumes = shelf.with_slots_in(slots_around(range));
        let volumes = volumes.map(|open| IndexId::Volume(open.volume));
        days.map(IndexId::Day).chain(volumes).collect()
    }

    /// Iterates over the families of segments, then those of blocks, then those on `shelf`, that may have rows with slots in `range`. Those
    /// of blocks are listed when the iteration reaches them, so that a compaction cannot hide rows.
    pub(crate) fn with_slots_in(
        &self,
        shelf: &Shelf,
        range: TimeRange,
    ) -> impl Iterator<Item = String> {
        let unsealed = [FamilyKind::Segments, FamilyKind::Blocks]
            .into_iter()
            .flat_map(move |kind| self.unsealed.of_slots(kind, range))
            .map(|family| family.to_string());
        unsealed.chain(shelf.with_slots_in(range).map(|open| open.family.clone()))
    }

    /// Creates the column family `name` if it does not exist.
    pub(crate) fn ensure(&self, name: &str) -> Result<(), TsdbError> {
        let mut families = self.names.lock();
        if !families.contains(name) {
            self.store.create_family(name)?;
            families.insert(name.to_owned());
            self.unsealed.set(&*families);
        }
        Ok(())
    }

    /// Writes `batch` and creates its column families where necessary.
    pub(crate) fn write(&self, mut batch: Batch) -> Result<(), TsdbError> {
        if batch.is_empty() {
            return Ok(());
        }
        let families: BTreeSet<&str> = batch.changes().map(|(family, _)| family).collect();
        let (mut indexes, mut groups, mut watched) = (Vec::new(), Vec::new(), Vec::new());
        for family in families {
            watched.extend(self.note_write(family));
            self.ensure(family)?;
            indexes.extend(FamilyKind::Index.span_of(family).map(IndexId::Day));
            indexes.extend(Volume::of_family(family).map(IndexId::Volume));
            if FamilyKind::Segments.includes(family)
                || FamilyKind::Blocks.includes(family)
                || Volume::of_family(family).is_some()
            {
                groups
                    .extend(changed_groups(&batch, family).map(|group| (family.to_owned(), group)));
            }
        }
        if !groups.is_empty() {
            for (family, change) in batch.changes() {
                if let Change::Put((key, _)) = change {
                    self.unsealed.note_entry(family, key);
                }
            }
        }
        for day in watched {
            batch.put(META, WrittenDays::key(day), []);
        }
        let written = self.store.write(batch);
        for (family, group) in groups {
            self.head_cache.invalidate(&family, group);
        }
        // Afterwards, since the sheets of a volume are made of heads.
        for index in indexes {
            self.day_lookups.invalidate(index);
        }
        Ok(written?)
    }

    /// Records that `family` is about to be written. Returns its day if that is being sealed.
    fn note_write(&self, family: &str) -> Option<i64> {
        let kinds = [FamilyKind::Segments, FamilyKind::Blocks, FamilyKind::Series];
        let day = |kind: FamilyKind| Some(kind.day_of(kind.span_of(family)?));
        let day = kinds.into_iter().find_map(day);
        let day = day.or_else(|| Some(Volume::of_family(family)?.first_day))?;
        self.written.lock().add(day).then_some(day)
    }

    /// Like [`Self::note_write`], before blocks are ingested.
    pub(crate) fn note_ingestion(&self, family: &str) -> Result<(), TsdbError> {
        if let Some(day) = self.note_write(family) {
            let mut batch = Batch::new();
            batch.put(META, WrittenDays::key(day), []);
            self.store.write_synced(batch)?;
        }
        Ok(())
    }

    /// Like [`Self::write`], but durable on return.
    pub(crate) fn write_synced(&self, batch: Batch) -> Result<(), TsdbError> {
        self.write(batch)?;
        Ok(self.store.sync()?)
    }

    /// Adds `entries` to `family`; see [`store::Store::ingest`].
    pub(crate) fn ingest(
        &self,
        family: &str,
        entries: impl Iterator<Item = Result<Entry, StoreError>>,
    ) -> Result<(), TsdbError> {
        let mut entries = entries.inspect(|entry| {
            if let Ok((key, _)) = entry {
                self.unsealed.note_entry(family, key);
            }
        });
        let ingested = self.store.ingest(family, &mut entries);
        self.invalidate_family(family);
        Ok(ingested?)
    }

    /// Drops the column family `name` with all its entries.
    pub(crate) fn remove(&self, name: &str) -> Result<(), TsdbError> {
        let mut families = self.names.lock();
        self.store.drop_family(name)?;
        if FamilyKind::Segments.includes(name)
            || FamilyKind::Blocks.includes(name)
            || Volume::of_family(name).is_some()
        {
            self.n_dropped.fetch_add(1, Release);
        }
        if families.remove(name) {
            self.unsealed.set(&*families);
            self.invalidate_family(name);
        }
        Ok(())
    }

    /// Returns how many families of segments and blocks, and how many volumes, this process has dropped.
    pub(crate) fn n_dropped(&self) -> u64 {
        self.n_dropped.load(Acquire)
    }

    /// Drops `volume` with its index. If a crash leaves it without the index, that is rebuilt.
    pub(crate) fn remove_volume(&self, volume: Volume) -> Result<(), TsdbError> {
        self.volumes.withdraw(volume);
        self.remove(&IndexId::Volume(volume).family())?;
        self.remove(&volume.family())?;
        self.volumes.remove_stored(volume);
        Ok(())
    }

    /// Returns the kind and the span of each family that has unsealed data of `days`.
    pub(crate) fn of_days(&self, days: &Range<i64>) -> Vec<(FamilyKind, i64)> {
        let of_kind = |kind: FamilyKind| self.spans(kind).into_iter().map(move |span| (kind, span));
        let all = FamilyKind::BY_SLOT.into_iter().flat_map(of_kind);
        all.filter(|(kind, span)| days.contains(&kind.day_of(*span)))
            .collect()
    }

    /// Returns the approximate size of the unsealed data of `days`.
    pub(crate) fn unsealed_bytes(&self, days: &Range<i64>) -> Result<u64, TsdbError> {
        let size = |(kind, span): (FamilyKind, i64)| self.store.size_bytes(&kind.family(span));
        Ok(self
            .of_days(days)
            .into_iter()
            .map(size)
            .sum::<Result<_, _>>()?)
    }

    /// Returns the approximate size of `volume` with its index.
    pub(crate) fn volume_bytes(&self, volume: Volume) -> Result<u64, TsdbError> {
        let index = self.store.size_bytes(&IndexId::Volume(volume).family())?;
        Ok(index + self.store.size_bytes(&volume.family())?)
    }

    /// Returns the stored days as they are dropped together, oldest first: those of each volume, and each other one by itself.
    pub(crate) fn stored_days(&self) -> Vec<(Range<i64>, Option<Volume>)> {
        let shelf = self.volumes.shelf();
        let unsealed = self.of_days(&(i64::MIN..i64::MAX)).into_iter();
        let unsealed = unsealed.map(|(kind, span)| kind.day_of(span));
        let unsealed = unsealed.filter(|day| shelf.of_day(*day).is_none());
        let mut all: Vec<_> = unsealed.map(|day| (day..day + 1, None)).collect();
        all.extend(shelf.iter().map(|volume| (volume.days(), Some(volume))));
        all.dyn_sort_by_key(|(days, _)| days.start);
        all.dedup();
        all
    }

    /// Invalidates the cached data of a family. This clears all block heads, so that those of old data do not fill their cache forever.
    fn invalidate_family(&self, name: &str) {
        if let Some(day) = FamilyKind::Index.span_of(name) {
            self.day_lookups.invalidate(IndexId::Day(day));
        } else if FamilyKind::Segments.includes(name) || FamilyKind::Blocks.includes(name) {
            self.head_cache.clear();
        }
    }
}

/// Returns the slots of the rows that may have samples in `range`.
pub(crate) fn slots_around(range: TimeRange) -> TimeRange {
    TimeRange::between(range.start() - MAX_AHEAD, range.end() + EXPLICIT_BEFORE)
}

/// Returns the groups whose entries `batch` changes in a family of segments or blocks.
fn changed_groups(batch: &Batch, family: &str) -> impl Iterator<Item = GroupKey> {
    let changes = batch.changes().filter(|(other, _)| *other == family);
    let groups = changes.filter_map(|(_, change)| {
        let key = match change {
            Change::Put((key, _)) | Change::Delete(key) => key,
            Change::DeleteRange(_) => unreachable!("blocks are deleted one by one"),
        };
        let mut parts = KeyParts(key);
        parts.tag().and_then(|_| parts.group())
    });
    groups.collect::<BTreeSet<_>>().into_iter()
}
