//! The column families of the store. Changes to segments, blocks and indexes go through here, which invalidates the caches afterwards.
use std::{collections::BTreeSet, sync::Arc};

use model::{GroupKey, TimeRange};
use parking_lot::Mutex;
use store::{Batch, Change, Entry, Store, StoreError};

use super::{EXPLICIT_BEFORE, MAX_AHEAD, day_lookups::DayLookups, head_cache::HeadCache};
use crate::{
    error::TsdbError,
    keys::{FamilyKind, KeyParts},
};

/// The existing column families, and what is cached of them.
#[derive(Debug)]
pub(super) struct Families {
    pub(super) store: Arc<dyn Store>,
    names: Mutex<BTreeSet<String>>,
    pub(super) day_lookups: DayLookups,
    pub(super) head_cache: HeadCache,
}

impl Families {
    pub(super) fn open(store: Arc<dyn Store>) -> Result<Self, TsdbError> {
        Ok(Self {
            names: Mutex::new(store.families()?.into_iter().collect()),
            store,
            day_lookups: DayLookups::default(),
            head_cache: HeadCache::default(),
        })
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.names.lock().contains(name)
    }

    /// Returns the spans for which a family of `kind` exists, ascending.
    pub(super) fn spans(&self, kind: FamilyKind) -> Vec<i64> {
        kind.spans(self.names.lock().iter())
    }

    /// Returns the spans for which a family of `kind` exists and may have samples in `range`.
    pub(super) fn spans_in(&self, kind: FamilyKind, range: TimeRange) -> Vec<i64> {
        let (first, last) = (range.start() - MAX_AHEAD, range.end() + EXPLICIT_BEFORE);
        let (first, last) = (kind.span_at(first), kind.span_at(last));
        let mut spans = self.spans(kind);
        spans.retain(|span| (first..=last).contains(span));
        spans
    }

    /// Returns the spans of segments, then those of blocks, that may have rows with slots in `range`.
    pub(super) fn spans_of_slots(
        &self,
        range: TimeRange,
    ) -> impl Iterator<Item = (FamilyKind, i64)> {
        let kinds = [FamilyKind::Segments, FamilyKind::Blocks].into_iter();
        kinds.flat_map(move |kind| {
            let wanted = kind.span_at(range.start())..=kind.span_at(range.end());
            let mut spans = self.spans(kind);
            spans.retain(|span| wanted.contains(span));
            spans.into_iter().map(move |span| (kind, span))
        })
    }

    /// Creates the column family `name` if it does not exist.
    pub(super) fn ensure(&self, name: &str) -> Result<(), TsdbError> {
        let mut families = self.names.lock();
        if !families.contains(name) {
            self.store.create_family(name)?;
            families.insert(name.to_owned());
        }
        Ok(())
    }

    /// Writes `batch` and creates its column families where necessary.
    pub(super) fn write(&self, batch: Batch) -> Result<(), TsdbError> {
        let families: BTreeSet<&str> = batch.changes().map(|(family, _)| family).collect();
        let (mut days, mut groups) = (Vec::new(), Vec::new());
        for family in families {
            self.ensure(family)?;
            days.extend(FamilyKind::Index.span_of(family));
            if FamilyKind::Segments.includes(family) || FamilyKind::Blocks.includes(family) {
                groups
                    .extend(changed_groups(&batch, family).map(|group| (family.to_owned(), group)));
            }
        }
        let written = self.store.write(batch);
        for day in days {
            self.day_lookups.invalidate(day);
        }
        for (family, group) in groups {
            self.head_cache.invalidate(&family, group);
        }
        Ok(written?)
    }

    /// Like [`Self::write`], but durable on return.
    pub(super) fn write_synced(&self, batch: Batch) -> Result<(), TsdbError> {
        self.write(batch)?;
        Ok(self.store.sync()?)
    }

    /// Adds `entries` to `family`; see [`store::Store::ingest`].
    pub(super) fn ingest(
        &self,
        family: &str,
        mut entries: impl Iterator<Item = Result<Entry, StoreError>>,
    ) -> Result<(), TsdbError> {
        let ingested = self.store.ingest(family, &mut entries);
        self.invalidate_family(family);
        Ok(ingested?)
    }

    /// Drops the column family `name` with all its entries.
    pub(super) fn remove(&self, name: &str) -> Result<(), TsdbError> {
        let mut families = self.names.lock();
        self.store.drop_family(name)?;
        families.remove(name);
        self.invalidate_family(name);
        Ok(())
    }

    /// Invalidates the cached data of a family. This clears all block heads, so that those of old data do not fill their cache forever.
    fn invalidate_family(&self, name: &str) {
        match FamilyKind::Index.span_of(name) {
            Some(day) => self.day_lookups.invalidate(day),
            None => self.head_cache.clear(),
        }
    }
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
