//! Adds series to the indexes of days and volumes, and rebuilds damaged ones. Callers hold the lock of maintenance.
use model::{GroupKey, Labels, TimeRange};
use roaring::RoaringBitmap;
use store::{Batch, MemoryStore};

use crate::{
    block::BlockHead,
    db::{
        Tsdb,
        read::store_reader::ReadPurpose,
        state::stored_block::{BlockId, StoredBlock},
    },
    error::{ErrorKind, TsdbError},
    index::{DayIndex, PresentSeries},
    keys::{FamilyKind, META},
    row::DictionaryId,
    table::RowRange,
    volume::IndexId,
};

/// The prefix of the keys in [`META`] that mark an index as being replaced. The name of the index's family completes the key.
const REPLACING: &[u8] = b"replacing ";

/// A damaged entry that was skipped.
#[derive(Debug)]
pub(crate) struct SkippedEntry {
    /// The group of the entry, if it is known.
    pub(crate) group: Option<GroupKey>,
    pub(crate) error: TsdbError,
}

impl SkippedEntry {
    pub(super) fn all(
        group: Option<GroupKey>,
        errors: Vec<TsdbError>,
    ) -> impl Iterator<Item = Self> {
        errors.into_iter().map(move |error| Self { group, error })
    }
}

impl Tsdb {
    /// Adds `series` to the index of `day`. Returns false if the index is damaged; it will be rebuilt from all blocks.
    pub(crate) fn add_to_index(
        &self,
        day: i64,
        series: &PresentSeries,
        skipped: &mut Vec<SkippedEntry>,
    ) -> Result<bool, TsdbError> {
        let _transfers = self.transfers.lock();
        let (families, index) = (&self.families, IndexId::Day(day));
        families.ensure(&index.family())?;
        let mut labels = |group, dictionary, ordinals: &RoaringBitmap| {
            self.find_labels(index, group, dictionary, ordinals, skipped)
        };
        match families.index(index).additions(series, &mut labels) {
            Err(error) if error.kind() == ErrorKind::Corrupt => {
                self.damage.mark_index_damaged(index, &error);
                Ok(false)
            }
            entries => {
                families.ingest(&index.family(), entries?.into_iter().map(Ok))?;
                Ok(true)
            }
        }
    }

    /// Builds `index` anew from its blocks and their dictionaries.
    pub(crate) fn build_index(&self, index: IndexId) -> Result<(), TsdbError> {
        let _transfers = matches!(index, IndexId::Day(_)).then(|| self.transfers.lock());
        let mut skipped: Vec<SkippedEntry> = Vec::new();
        let series = self.series_to_index(index, &mut skipped)?;
        // A day holds the lock of transfers, under which no turn may be awaited.
        let _turn =
            matches!(index, IndexId::Volume(_)).then(|| self.turns.for_group(series.largest()));
        let (empty, family) = (MemoryStore::new(), index.family());
        let mut labels = |group, dictionary, ordinals: &RoaringBitmap| {
            self.find_labels(index, group, dictionary, ordinals, &mut skipped)
        };
        let entries = DayIndex::new(&empty, family.clone()).additions(&series, &mut labels)?;
        for SkippedEntry { group, error } in skipped {
            self.damage.record_loss(group, index.range(), &error)?;
        }
        let mark = [REPLACING, family.as_bytes()].concat();
        let (mut begin, mut end) = (Batch::new(), Batch::new());
        begin.put(META, mark.clone(), Vec::new());
        end.delete(META, mark);
        self.families.write_synced(begin)?;
        let replacing = self.families.index_replacement.write();
        (self.families.remove(&family))
            .and_then(|()| self.families.ensure(&family))
            .and_then(|()| self.families.ingest(&family, entries.into_iter().map(Ok)))
            .inspect_err(|_| self.damage.rebuild_indexes([index]))?;
        self.families.day_lookups.invalidate(index);
        drop(replacing);
        self.load_catalog_of(index)?;
        self.damage.mark_index_intact(index);
        self.families.write(end)
    }

    /// Schedules the indexes of days whose replacement a crash has interrupted. They may be empty, which no checksum shows.
    /// [`Self::prepare_sealing`] recognizes those of volumes by their missing periods.
    pub(crate) fn resume_indexing(&self) -> Result<(), TsdbError> {
        for index in self
            .families
            .spans(FamilyKind::Series)
            .into_iter()
            .map(IndexId::Day)
        {
            let mark = [REPLACING, index.family().as_bytes()].concat();
            if self.store.get(META, &mark)?.is_some() {
                self.families.ensure(&index.family())?;
                self.damage.rebuild_indexes([index]);
            }
        }
        Ok(())
    }

    /// Returns the series that `index` must list.
    fn series_to_index(
        &self,
        index: IndexId,
        skipped: &mut Vec<SkippedEntry>,
    ) -> Result<PresentSeries, TsdbError> {
        let mut series = PresentSeries::default();
        let day = match index {
            IndexId::Day(day) => day,
            IndexId::Volume(volume) => {
                // A scan would read all samples, too, and maintenance would unpack all rows.
                let reader = self.reader(ReadPurpose::Query);
                for group in reader.groups(&volume.family())? {
                    for block in reader
                        .cursor(group, RowRange::Times(TimeRange::ALL))
                        .within([volume.family()])
                    {
                        let block = block?;
                        add_block(&mut series, block.id, &block.head);
                    }
                }
                skipped.extend(SkippedEntry::all(None, reader.take_skipped()));
                return Ok(series);
            }
        };
        let reader = self.reader(ReadPurpose::Maintenance);
        for block in reader.all_blocks(&FamilyKind::Blocks.family(day))? {
            let block = block?;
            add_block(&mut series, block.id, &block.head);
        }
        skipped.extend(SkippedEntry::all(None, reader.take_skipped()));
        // Segments count only if their dictionary was evicted: otherwise the active index lists their series.
        let periods = self.families.spans(FamilyKind::Segments).into_iter();
        for period in periods.filter(|period| FamilyKind::Segments.day_of(*period) == day) {
            for segment in reader.all_blocks(&FamilyKind::Segments.family(period))? {
                let StoredBlock { id, head, .. } = segment?;
                if !self.head.is_in_memory(id.group, id.dictionary) {
                    add_block(&mut series, id, &head);
                }
            }
        }
        Ok(series)
    }

    /// Returns the labels of `ordinals`, ascending, without those that are lost. Their data belongs to `index`.
    pub(crate) fn find_labels(
        &self,
        index: IndexId,
        group: GroupKey,
        dictionary: DictionaryId,
        ordinals: &RoaringBitmap,
        skipped: &mut Vec<SkippedEntry>,
    ) -> Result<Vec<(u32, Labels)>, TsdbError> {
        let reader = self.reader(ReadPurpose::Maintenance);
        let mut found = None;
        self.head.for_each_dictionary(group, |in_memory| {
            if in_memory.id == dictionary {
                found = Some(in_memory.labels_of(ordinals, None));
            }
        });
        let load = || {
            reader.load_labels(
                group,
                dictionary,
                ordinals,
                TimeRange::at(index.range().start()),
            )
        };
        let labels = found.map_or_else(load, Ok);
        skipped.extend(SkippedEntry::all(Some(group), reader.take_skipped()));
        labels
    }
}

/// Adds the series of a block to `series`.
pub(crate) fn add_block(series: &mut PresentSeries, id: BlockId, head: &BlockHead) {
    let (dictionary, ordinals) = ((id.group, id.dictionary), head.ordinals.iter().copied());
    let sealed = head.sealed.as_ref();
    match sealed.and_then(|sealed| sealed.lifetimes(head.ordinals.len())) {
        Some(lifetimes) => (ordinals.zip(lifetimes))
            .for_each(|(ordinal, slots)| series.add(dictionary, slots, [ordinal])),
        None => series.add(dictionary, head.slots(), head.listed()),
    }
    series.add_deleted(dictionary, head.deleted.iter().copied());
}
