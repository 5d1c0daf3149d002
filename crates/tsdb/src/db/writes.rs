//! Changes to segments, blocks and indexes. They go through these methods, which invalidate the caches afterwards.
use std::collections::BTreeSet;

use model::GroupKey;
use store::{Batch, Change, Entry, StoreError};

use super::Inner;
use crate::{
    error::TsdbError,
    keys::{FamilyKind, KeyParts},
};

impl Inner {
    /// Creates the column family `name` if it does not exist.
    pub(super) fn ensure_family(&self, name: &str) -> Result<(), TsdbError> {
        let mut families = self.families.lock();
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
            self.ensure_family(family)?;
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
    pub(super) fn drop_family(&self, name: &str) -> Result<(), TsdbError> {
        let mut families = self.families.lock();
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
