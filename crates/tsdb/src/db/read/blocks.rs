//! Reads segments and blocks from their column families.
use std::{
    cell::Cell,
    ops::{Deref, Range},
    sync::Arc,
};

use model::{GroupKey, Presence, TimeRange};
use roaring::RoaringBitmap;
use store::{Borrowed, Entry, KeyRange, StoreError};

use super::store_reader::StoreReader;
use crate::{
    block::{Detail, EncodedBlock, OrdinalSet, TimesReader, Weight},
    codec::DecodeError,
    db::state::{
        damage::{MISSING_CHUNK, unless_corrupt},
        pages::Address,
        stored_block::{BlockId, HEAD, StoredBlock},
    },
    error::TsdbError,
    keys::{DATA, FamilyKind, Key, KeyParts},
    table::{Column, RowRange},
};

/// Gets the chunks that a decoder asks for, and keeps a failure of the store, which must not count as damage.
pub(super) struct FurtherEntries<'s> {
    reader: &'s StoreReader<'s>,
    block: &'s StoredBlock,
    failure: Cell<Option<StoreError>>,
}

/// Some bytes of a page, which has them.
struct PartOfPage<'s>(Borrowed<'s>, Range<usize>);

impl Deref for PartOfPage<'_> {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0[self.1.clone()]
    }
}

impl<'s> FurtherEntries<'s> {
    pub(super) fn get(&self, number: u16, detail: Detail) -> Result<Borrowed<'s>, DecodeError> {
        let entry = self.reader.chunk(self.block, number, detail);
        let entry = entry.map_err(|error| self.failure.set(Some(error)));
        entry.ok().flatten().ok_or(MISSING_CHUNK)
    }

    /// Returns the store's error if a [`get`](Self::get) has failed since the last call, and otherwise `decoded`.
    pub(super) fn unless_failed<T>(&self, decoded: Result<T, TsdbError>) -> Result<T, TsdbError> {
        (self.failure.take()).map_or(decoded, |error| Err(error.into()))
    }
}

impl StoreReader<'_> {
    /// Returns the first group from `from` on that has a block in `family`.
    pub(crate) fn first_group(
        &self,
        family: &str,
        from: GroupKey,
    ) -> Result<Option<GroupKey>, TsdbError> {
        let keys = KeyRange {
            from: Key::tag(DATA).group(from).bytes(),
            ..KeyRange::prefix(&[DATA])
        };
        for entry in self.db.store.scan(family, keys)? {
            let Some((key, _)) = self.or_skip(entry)? else {
                continue;
            };
            let mut parts = KeyParts(&key);
            if let (Some(_), Some(group)) = (parts.tag(), parts.group()) {
                return Ok(Some(group));
            }
        }
        Ok(None)
    }

    /// Returns the groups that have a block in `family`, ascending.
    pub(crate) fn groups(&self, family: &str) -> Result<Vec<GroupKey>, TsdbError> {
        let (mut groups, mut next) = (Vec::new(), Some(GroupKey(0)));
        while let Some(from) = next {
            let group = self.first_group(family, from)?;
            groups.extend(group);
            next = group.and_then(|group| group.0.checked_add(1).map(GroupKey));
        }
        Ok(groups)
    }

    /// Returns all blocks of `group` in `family`, by their latest time.
    pub(crate) fn blocks(
        &self,
        family: &str,
        group: GroupKey,
    ) -> Result<Vec<StoredBlock>, TsdbError> {
        self.cursor(group, RowRange::Times(TimeRange::ALL))
            .within([family])
            .collect()
    }

    /// Reads the head of a block again.
    pub(crate) fn block(&self, family: &Arc<str>, id: BlockId) -> Result<StoredBlock, TsdbError> {
        let key = id.key(HEAD).bytes();
        let head = self.get(family, &key)?.unwrap_or_default();
        let mut block = StoredBlock::with_head(family, id, &head)?;
        block.head.unpack();
        Ok(block)
    }

    /// Returns the sum of the hashes of the samples in a `block` of a pushed group, if that is stored and intact.
    pub(crate) fn digest(&self, block: &StoredBlock) -> Result<Option<u64>, TsdbError> {
        if let Some(sealed) = &block.head.sealed {
            return Ok(Some(sealed.digest));
        }
        let stored = unless_corrupt(self.get(&block.family, &block.id.digest_key()))?;
        Ok(stored
            .ok()
            .flatten()
            .as_deref()
            .and_then(BlockId::decode_digest))
    }

    /// Returns the weight of the intact columns of `block`. Reading the others reports their damage.
    pub(crate) fn weight(&self, block: &StoredBlock) -> Result<Weight, TsdbError> {
        let mut weight = block.head.weight(None).unwrap_or_default();
        for number in 0..block.head.n_chunks() {
            let of_chunk = self.with_chunk(block, number, |chunk| block.head.weight(Some(chunk)));
            weight += unless_corrupt(of_chunk)?.unwrap_or_default();
        }
        Ok(weight)
    }

    /// Returns true if all columns of `block` can be read.
    pub(crate) fn has_intact_columns(&self, block: &StoredBlock) -> Result<bool, TsdbError> {
        for batch in block.head.batches() {
            if !self.decode(block, &batch)?.1.is_empty() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the ordinal and the rows of each intact column of `block`, and has the others repaired.
    pub(crate) fn presences(&self, block: &StoredBlock) -> Result<Vec<(u32, Presence)>, TsdbError> {
        let StoredBlock { family, id, head } = block;
        let corrupt = |source| TsdbError::corrupt(family, id.description(), source);
        let inline = head.presences(None).map_err(corrupt)?;
        let mut all: Vec<_> = head.ordinals.iter().copied().zip(inline).collect();
        for number in 0..head.n_chunks() {
            match unless_corrupt(
                self.with_chunk(block, number, |chunk| head.presences(Some(chunk))),
            )? {
                Ok(rows) => all.extend(head.chunk_ordinals(number).iter().copied().zip(rows)),
                Err(error) => self.skip_chunks(block, vec![error]),
            }
        }
        Ok(all)
    }

    /// Iterates over the blocks of all groups in `family`. The rows of sealed blocks stay packed.
    pub(crate) fn all_blocks(
        &self,
        family: &str,
    ) -> Result<impl Iterator<Item = Result<StoredBlock, TsdbError>>, TsdbError> {
        let entries = self.scan(family, KeyRange::prefix(&[DATA]))?;
        // The byte after the tag and the group tells heads from chunks.
        let heads =
            entries.filter(|entry| !matches!(entry, Ok((key, _)) if key.get(9) != Some(&HEAD)));
        let name = Arc::from(family);
        let decode = move |entry: Result<Entry, StoreError>| {
            let (key, head) = entry?;
            StoredBlock::decode(&name, &key, &head)
        };
        Ok(heads.filter_map(move |entry| self.or_skip(decode(entry)).transpose()))
    }

    /// Returns the intact columns of `wanted` in `block`, and has the others repaired.
    ///
    /// Returns `None` if the family was dropped meanwhile: the data of a segment is in a block then, which a cursor reaches later.
    pub(crate) fn read(
        &self,
        block: &StoredBlock,
        wanted: &RoaringBitmap,
    ) -> Result<Option<Vec<Column>>, TsdbError> {
        let (columns, errors) = self.decode(block, wanted)?;
        if !errors.is_empty() {
            if !self.db.families.contains(&block.family) {
                return Ok(None);
            }
            self.skip_chunks(block, errors);
        }
        Ok(Some(columns))
    }

    /// Has the rows of `block` repaired, some of whose chunks have `errors`.
    fn skip_chunks(&self, block: &StoredBlock, errors: Vec<TsdbError>) {
        let period = |slot| FamilyKind::Segments.range(FamilyKind::Segments.span_at(slot));
        let (group, slots) = (block.id.group, block.head.slots());
        if self.db.damage.note(
            Some(group),
            period(slots.start()).union(period(slots.end())),
        ) || !group.is_pushed()
        {
            errors.into_iter().for_each(|error| self.skip(error));
        }
    }

    /// Like [`Self::read`], but leaves the errors of damaged chunks to the caller.
    pub(crate) fn decode(
        &self,
        block: &StoredBlock,
        wanted: &RoaringBitmap,
    ) -> Result<(Vec<Column>, Vec<TsdbError>), TsdbError> {
        let StoredBlock { family, id, head } = block;
        let mut columns = Vec::with_capacity(head.ordinals.len().min(wanted.len() as usize));
        let mut errors = Vec::new();
        let wanted = &OrdinalSet::from(wanted);
        if !head.is_inline() {
            errors = self.decode_chunks(block, &head.chunks_with(wanted), wanted, &mut columns)?;
        } else if let Err(source) = head.inline_columns(wanted, &mut columns) {
            errors.push(TsdbError::corrupt(family, id.description(), source));
        }
        Ok((columns, errors))
    }

    /// Decodes the `wanted` columns of the given chunks into `columns`. Returns an error for each corrupt chunk.
    pub(super) fn decode_chunks(
        &self,
        block: &StoredBlock,
        numbers: &[u16],
        wanted: &OrdinalSet,
        columns: &mut Vec<Column>,
    ) -> Result<Vec<TsdbError>, TsdbError> {
        let (head, entries) = (&block.head, self.entries(block));
        let load = |lender| head.encoded_columns(entries.get(lender, Detail::Samples)?);
        // The chunks of a block mostly borrow from the same few.
        let (mut times, mut errors) = (TimesReader::new(&load), Vec::new());
        for &number in numbers {
            let decoded = self.with_chunk(block, number, |chunk| {
                head.chunk_columns(number, chunk, wanted, &mut times, columns)
            });
            errors.extend(unless_corrupt(entries.unless_failed(decoded))?.err());
        }
        Ok(errors)
    }

    pub(super) fn entries<'s>(&'s self, block: &'s StoredBlock) -> FurtherEntries<'s> {
        FurtherEntries {
            reader: self,
            block,
            failure: Cell::new(None),
        }
    }

    /// Returns the chunk `number` of `block`, or its summary, unless that is missing.
    pub(super) fn chunk(
        &self,
        block: &StoredBlock,
        number: u16,
        detail: Detail,
    ) -> Result<Option<Borrowed<'_>>, StoreError> {
        // Maintenance, too, needs the cache for stripes and pages, which have the chunks of many blocks.
        let (store, family) = (&self.db.store, &block.family);
        match block.address(number, detail) {
            None => Ok(None),
            Some(Address::Key(key)) if block.head.is_striped => store.get_borrowed(family, &key),
            Some(Address::Key(key)) => self.get_borrowed(family, &key),
            Some(Address::Page(place)) => {
                let page = store.get_borrowed(family, &place.page.key())?;
                let page = page.filter(|page| place.bytes.end <= page.len());
                Ok(page.map(|page| Box::new(PartOfPage(page, place.bytes)) as _))
            }
        }
    }

    fn with_chunk<T>(
        &self,
        block: &StoredBlock,
        number: u16,
        decode: impl FnOnce(&[u8]) -> Result<T, DecodeError>,
    ) -> Result<T, TsdbError> {
        let StoredBlock { family, id, .. } = block;
        let chunk = (self.chunk(block, number, Detail::Samples)?).ok_or(MISSING_CHUNK);
        chunk.and_then(|chunk| decode(&chunk)).map_err(|source| {
            TsdbError::corrupt(
                family,
                format!("chunk {number} of {}", id.description()),
                source,
            )
        })
    }

    /// Returns an unsealed block as it is stored. A chunk that the store cannot read is empty.
    pub(crate) fn copy(&self, block: &StoredBlock) -> Result<EncodedBlock, TsdbError> {
        let StoredBlock { family, id, head } = block;
        let read = |key: Vec<u8>| {
            unless_corrupt(self.get(family, &key))
                .map(|read| read.ok().flatten().unwrap_or_default())
        };
        let chunks = (0..head.n_chunks()).map(|number| read(block.chunk_key(number)));
        Ok(EncodedBlock {
            head: read(id.key(HEAD).bytes())?,
            chunks: chunks.collect::<Result<_, _>>()?,
            summaries: Vec::new(),
            is_striped: head.is_striped,
        })
    }
}
