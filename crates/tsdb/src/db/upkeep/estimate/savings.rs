//! Measures how many bytes a volume and its index would lose without some series of a group.
use foldhash::HashMap;
use model::{GroupKey, Labels, TimeRange};
use roaring::RoaringBitmap;
use store::Store;

use super::{
    compression::{compressed, saved_bytes, saved_in_page},
    quota::Quota,
};
use crate::{
    block::{BlockBuilder, Detail, Place},
    db::{
        Tsdb,
        read::{
            store_reader::{ReadPurpose, StoreReader},
            volume::{LABELS_PER_CHUNK, labels_key},
        },
        state::{
            pages::Address,
            stored_block::{HEAD, StoredBlock},
        },
    },
    dictionary,
    error::TsdbError,
    index::postings_prefixes,
    table::{Column, RowRange},
    volume::{IndexId, Volume},
};

/// The number of chunks of columns that are encoded for each draw of a group.
const CHUNKS_PER_DRAW: usize = 2;
/// The most that an ID takes in a roaring bitmap.
const ID_BYTES: f64 = 2.0;

/// The savings in one volume. Those of a group are scaled by its quota.
pub(super) struct Savings<'s> {
    db: &'s Tsdb,
    store: &'s dyn Store,
    reader: StoreReader<'s>,
    volume: Volume,
    /// The IDs of all dropped series in the index.
    ids: &'s RoaringBitmap,
    /// The savings for each series in the postings with these keys.
    postings: HashMap<Vec<u8>, f64>,
}

impl<'s> Savings<'s> {
    pub(super) fn new(db: &'s Tsdb, volume: Volume, ids: &'s RoaringBitmap) -> Self {
        Self {
            db,
            store: &*db.store,
            // Maintenance would unpack the rows of all heads.
            reader: db.reader(ReadPurpose::Query),
            volume,
            ids,
            postings: HashMap::default(),
        }
    }

    /// Returns the savings in the blocks of `group` without the ordinals `dropped`.
    pub(super) fn of_samples(
        &self,
        group: GroupKey,
        dropped: &RoaringBitmap,
        quota: Quota,
    ) -> Result<f64, TsdbError> {
        let n_dropped = |all: &[u32]| all.iter().filter(|o| dropped.contains(**o)).count() as u64;
        let (family, mut blocks) = (self.volume.family().into(), Vec::new());
        let cursor = self.reader.cursor(group, RowRange::Times(TimeRange::ALL));
        for block in cursor.within([&family]) {
            let StoredBlock { id, head, .. } = block?;
            blocks.push((id, n_dropped(&head.ordinals)));
        }
        let mut saved = 0.0;
        for (i, quota) in (quota.times(CHUNKS_PER_DRAW)).divide(blocks.iter().map(|(_, n)| *n)) {
            let (id, n_columns) = blocks[i];
            let block = self.reader.block(&family, id)?;
            let is_whole = n_columns == block.head.ordinals.len() as u64;
            if is_whole {
                saved += quota.scale * self.of_stored(&id.key(HEAD).bytes())?;
            }
            let weights =
                (0..block.head.n_chunks()).map(|i| n_dropped(block.head.chunk_ordinals(i)));
            for (number, quota) in quota.divide(weights) {
                let number = number as u16;
                let addresses = Detail::ALL.map(|detail| block.address(number, detail));
                let of_chunk = if is_whole {
                    let of_whole = |address| self.of_chunk(address, None);
                    addresses
                        .iter()
                        .flatten()
                        .map(of_whole)
                        .sum::<Result<f64, _>>()?
                } else {
                    self.of_columns(&block, number, &addresses, dropped)?
                };
                saved += quota.scale * of_chunk;
            }
        }
        self.reader.require_intact()?;
        Ok(saved)
    }

    /// Returns the bytes that dropping some columns saves in the chunk and the summary at `addresses`.
    /// Explicit timestamps save nothing, since other columns of the block may borrow them.
    fn of_columns(
        &self,
        block: &StoredBlock,
        number: u16,
        addresses: &[Option<Address>; 2],
        dropped: &RoaringBitmap,
    ) -> Result<f64, TsdbError> {
        let StoredBlock { id, head, .. } = block;
        let ordinals = head.chunk_ordinals(number).iter().collect();
        let mut columns = self.reader.read(block, &ordinals)?.unwrap_or_default();
        let mut builder = BlockBuilder::sealed(id.group, head.rows.clone(), columns.len(), 1);
        let mut encode = |columns: &[Column]| {
            if columns.is_empty() {
                return Default::default();
            }
            let (chunk, summary) = builder.encode_loose(columns);
            [chunk.bytes, summary.map(|s| s.bytes).unwrap_or_default()]
        };
        let before = encode(&columns);
        columns.retain(|column| !dropped.contains(column.ordinal.0));
        let after = encode(&columns);
        let of_change = |((address, before), after): ((&Option<Address>, _), _)| match address {
            Some(address) => self.of_chunk(address, Some([before, after])),
            None => Ok(0.0),
        };
        (addresses.iter().zip(before).zip(after))
            .map(of_change)
            .sum()
    }

    /// Returns the savings if the chunk or summary at `address` changes from the first to the second of `versions`, or else is dropped.
    fn of_chunk(
        &self,
        address: &Address,
        versions: Option<[Vec<u8>; 2]>,
    ) -> Result<f64, TsdbError> {
        let family = self.volume.family();
        match (address, versions) {
            (Address::Key(key), None) => self.of_stored(key),
            (Address::Key(key), Some([before, after])) => {
                saved_bytes(self.store, &family, key, &before, &after)
            }
            (Address::Page(Place { page, bytes }), versions) => {
                let page = self.store.get(&family, &page.key())?.unwrap_or_default();
                let stored = || page.get(bytes.clone()).unwrap_or_default().to_vec();
                let [before, after] = versions.unwrap_or_else(|| [stored(), Vec::new()]);
                Ok(saved_in_page(&page, bytes.clone(), &before, &after))
            }
        }
    }

    /// Returns the savings in the dictionary of `group` and in the index without the ordinals `dropped`.
    pub(super) fn of_labels(
        &mut self,
        group: GroupKey,
        dropped: &RoaringBitmap,
        quota: Quota,
    ) -> Result<f64, TsdbError> {
        let chunk = |i: u32| i * LABELS_PER_CHUNK..(i + 1) * LABELS_PER_CHUNK;
        let chunks = 0..=dropped.max().unwrap_or(0) / LABELS_PER_CHUNK;
        let mut saved = 0.0;
        for (i, quota) in quota.divide(chunks.map(|i| dropped.range_cardinality(chunk(i)))) {
            let ordinals = chunk(i as u32);
            let key = labels_key(group, ordinals.start);
            let sets = (self.reader).load_sealed_labels(self.volume, group, &ordinals.collect())?;
            let (mut all, mut kept, mut gone) = (Vec::new(), Vec::new(), Vec::new());
            for (ordinal, labels) in sets {
                all.push(labels.clone());
                let part = if dropped.contains(ordinal) {
                    &mut gone
                } else {
                    &mut kept
                };
                part.push(labels);
            }
            let (before, after) = (dictionary::encode(&all), dictionary::encode(&kept));
            saved += quota.scale
                * saved_bytes(self.store, &self.volume.family(), &key, &before, &after)?;
            for (i, quota) in quota.divide(gone.iter().map(|_| 1)) {
                saved += quota.scale * self.of_indexed(&gone[i])?;
            }
        }
        self.reader.require_intact()?;
        Ok(saved)
    }

    /// Returns the savings in the index without the series with `labels`.
    fn of_indexed(&mut self, labels: &Labels) -> Result<f64, TsdbError> {
        let mut saved = 0.0;
        for prefix in labels
            .iter()
            .flat_map(|(name, value)| postings_prefixes(name, value))
        {
            if !self.postings.contains_key(&prefix) {
                let of_postings = self.of_postings(&prefix)?;
                self.postings.insert(prefix.clone(), of_postings);
            }
            saved += self.postings[&prefix];
        }
        Ok(saved)
    }

    /// Returns the savings for each series in the postings under `prefix`. Their key remains unless all their series are dropped.
    fn of_postings(&self, prefix: &[u8]) -> Result<f64, TsdbError> {
        let index = IndexId::Volume(self.volume);
        let Some(((key, value), ids)) = self.db.families.index(index).last_postings(prefix)? else {
            return Ok(0.0);
        };
        let saved = if ids.is_subset(self.ids) {
            saved_bytes(self.store, &index.family(), &key, &value, &[])?
        } else {
            compressed(&[&value]).min(ID_BYTES * ids.len() as f64)
        };
        Ok(saved / ids.len() as f64)
    }

    /// Returns the savings without the entry of the volume that has `key`, if there is one.
    fn of_stored(&self, key: &[u8]) -> Result<f64, TsdbError> {
        let family = self.volume.family();
        let value = self.store.get_once(&family, key)?.unwrap_or_default();
        saved_bytes(self.store, &family, key, &value, &[])
    }
}
