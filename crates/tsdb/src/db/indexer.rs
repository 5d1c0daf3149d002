//! Adds series to the indexes of days and volumes, and rebuilds damaged ones.
use model::{GroupKey, Labels, TimeRange};
use roaring::RoaringBitmap;
use store::{Batch, MemoryStore};

use super::{
    Database,
    blocks::{BlockId, ReadPurpose},
    label_queries::LabelReader,
    select::SeriesReader,
};
use crate::{
    block::BlockHead,
    error::{ErrorKind, TsdbError},
    index::{DayIndex, PresentSeries},
    keys::{FamilyKind, META},
    row::DictionaryId,
    volume::IndexId,
};

/// The prefix of the keys in [`META`] that mark an index as being replaced. The name of the index's family completes the key.
const REPLACING: &[u8] = b"replacing ";

/// A damaged entry that was skipped.
#[derive(Debug)]
pub(super) struct SkippedEntry {
    /// The group of the entry, if it is known.
    pub(super) group: Option<GroupKey>,
    pub(super) error: TsdbError,
}

/// Writes the stored indexes. The caller must hold the lock of maintenance.
pub(super) struct Indexer<'d> {
    reader: SeriesReader<'d>,
    labels: LabelReader<'d>,
}

impl<'d> Indexer<'d> {
    pub(super) fn new(db: &'d Database) -> Self {
        Self {
            reader: SeriesReader::new(db),
            labels: LabelReader::new(db),
        }
    }

    /// Adds `series` to the index of `day`. Returns false if the index is damaged; it will be rebuilt from all blocks.
    pub(super) fn add(
        &self,
        day: i64,
        series: &PresentSeries,
        skipped: &mut Vec<SkippedEntry>,
    ) -> Result<bool, TsdbError> {
        let (families, index) = (self.reader.families, IndexId::Day(day));
        families.ensure(&index.family())?;
        let mut labels = |group, dictionary, ordinals: &RoaringBitmap| {
            self.find_labels(index, group, dictionary, ordinals, skipped)
        };
        match families.index(index).additions(series, &mut labels) {
            Err(error) if error.kind() == ErrorKind::Corrupt => {
                self.reader.damage.mark_index_damaged(index, &error);
                Ok(false)
            }
            entries => {
                families.ingest(&index.family(), entries?.into_iter().map(Ok))?;
                Ok(true)
            }
        }
    }

    /// Builds `index` anew from its blocks and their dictionaries.
    pub(super) fn build(&self, index: IndexId) -> Result<(), TsdbError> {
        let SeriesReader {
            families, damage, ..
        } = self.reader;
        let mut skipped: Vec<SkippedEntry> = Vec::new();
        let series = self.series_of(index, &mut skipped)?;
        let (empty, family) = (MemoryStore::new(), index.family());
        let mut labels = |group, dictionary, ordinals: &RoaringBitmap| {
            self.find_labels(index, group, dictionary, ordinals, &mut skipped)
        };
        let entries = DayIndex::new(&empty, family.clone()).additions(&series, &mut labels)?;
        for SkippedEntry { group, error } in skipped {
            damage.record_loss(group, index.range(), &error)?;
        }
        let mark = [REPLACING, family.as_bytes()].concat();
        let (mut begin, mut end) = (Batch::new(), Batch::new());
        begin.put(META, mark.clone(), Vec::new());
        end.delete(META, mark);
        families.write_synced(begin)?;
        let replacing = families.index_replacement.write();
        (families.remove(&family))
            .and_then(|()| families.ensure(&family))
            .and_then(|()| families.ingest(&family, entries.into_iter().map(Ok)))
            .inspect_err(|_| damage.rebuild_indexes([index]))?;
        families.day_lookups.invalidate(index);
        drop(replacing);
        self.labels.load_catalog_of(index)?;
        damage.mark_index_intact(index);
        families.write(end)
    }

    /// Schedules the indexes of days whose replacement a crash has interrupted. They may be empty, which no checksum shows.
    /// `Sealer::open` recognizes those of volumes by their missing periods.
    pub(super) fn resume(&self) -> Result<(), TsdbError> {
        let SeriesReader {
            families, damage, ..
        } = self.reader;
        for index in families
            .spans(FamilyKind::Series)
            .into_iter()
            .map(IndexId::Day)
        {
            let mark = [REPLACING, index.family().as_bytes()].concat();
            if families.store.get(META, &mark)?.is_some() {
                families.ensure(&index.family())?;
                damage.rebuild_indexes([index]);
            }
        }
        Ok(())
    }

    /// Returns the series that `index` must list.
    fn series_of(
        &self,
        index: IndexId,
        skipped: &mut Vec<SkippedEntry>,
    ) -> Result<PresentSeries, TsdbError> {
        let SeriesReader {
            blocks,
            head: memory,
            ..
        } = self.reader;
        let mut series = PresentSeries::default();
        let mut skip = |error| skipped.push(SkippedEntry { group: None, error });
        let day = match index {
            IndexId::Day(day) => day,
            IndexId::Volume(volume) => {
                // A scan would read all samples, too.
                let (family, purpose) = (&volume.family(), ReadPurpose::LongQuery);
                for group in blocks.groups(family, &mut skip)? {
                    let heads = blocks.heads(purpose, family, group, TimeRange::ALL, &mut skip)?;
                    (heads.iter()).for_each(|(id, head)| add_block(&mut series, *id, head));
                }
                return Ok(series);
            }
        };
        blocks.for_each_head(&FamilyKind::Blocks.family(day), |head| {
            head.map_or_else(&mut skip, |(id, head)| add_block(&mut series, id, &head));
            Ok(())
        })?;
        // Segments count only if their dictionary was evicted: otherwise the active index lists their series.
        let periods = self.reader.families.spans(FamilyKind::Segments).into_iter();
        for period in periods.filter(|period| FamilyKind::Segments.day_of(*period) == day) {
            blocks.for_each_head(&FamilyKind::Segments.family(period), |head| {
                match head {
                    Ok((id, _)) if memory.is_in_memory(id.group, id.dictionary) => {}
                    Ok((id, head)) => add_block(&mut series, id, &head),
                    Err(error) => self.reader.damage.report(&error),
                }
                Ok(())
            })?;
        }
        Ok(series)
    }

    /// Returns the labels of `ordinals`, ascending, without those that are lost. Their data belongs to `index`.
    pub(super) fn find_labels(
        &self,
        index: IndexId,
        group: GroupKey,
        dictionary: DictionaryId,
        ordinals: &RoaringBitmap,
        skipped: &mut Vec<SkippedEntry>,
    ) -> Result<Vec<(u32, Labels)>, TsdbError> {
        let mut found = None;
        self.reader.head.for_each_dictionary(group, |in_memory| {
            if in_memory.id == dictionary {
                found = Some(in_memory.labels_of(ordinals, None));
            }
        });
        let on_damage = &mut |error| {
            let group = Some(group);
            skipped.push(SkippedEntry { group, error });
        };
        let (blocks, start) = (self.reader.blocks, TimeRange::at(index.range().start()));
        let load = || blocks.load_labels(group, dictionary, ordinals, start, on_damage);
        found.map_or_else(load, Ok)
    }
}

/// Adds the series of a block to `series`.
pub(super) fn add_block(series: &mut PresentSeries, id: BlockId, head: &BlockHead) {
    let (dictionary, ordinals) = ((id.group, id.dictionary), head.ordinals.iter().copied());
    let sealed = head.sealed.as_ref();
    match sealed.and_then(|sealed| sealed.lifetimes(head.ordinals.len())) {
        Some(lifetimes) => (ordinals.zip(lifetimes))
            .for_each(|(ordinal, slots)| series.add(dictionary, slots, [ordinal])),
        None => series.add(dictionary, head.slots(), ordinals),
    }
}
