//! Reads segments and blocks from their column families.
use std::sync::Arc;

use model::{GroupKey, TimeRange};
use roaring::RoaringBitmap;
use store::KeyRange;

use super::store_reader::{ReadPurpose, StoreReader};
use crate::{
    block::{BlockHead, EncodedBlock, OrdinalSet},
    db::{
        EXPLICIT_BEFORE,
        state::{
            damage::{MISSING_CHUNK, unless_corrupt},
            stored_block::{CHUNK, HEAD, StoredBlock},
        },
    },
    error::TsdbError,
    keys::{DATA, FamilyKind, Key, KeyParts},
    table::{Column, Table},
};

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

    /// Returns the blocks of `group` in `family` that may have data in `range`, by their latest time.
    ///
    /// A query gets the rows of sealed blocks packed, since it mostly needs few of them.
    pub(crate) fn blocks(
        &self,
        family: &str,
        group: GroupKey,
        range: TimeRange,
    ) -> Result<Vec<StoredBlock>, TsdbError> {
        // Blocks overlap by less than a span of segments, so the blocks after one that begins this late lie after the range.
        let last_start = range.end() + EXPLICIT_BEFORE + FamilyKind::Segments.span_length();
        let is_far_ahead = |head: &BlockHead| head.slots().start() > last_start;
        let is_cached = self.purpose == ReadPurpose::Query
            && (FamilyKind::Segments.includes(family) || FamilyKind::Blocks.includes(family));
        let cached = is_cached.then(|| {
            self.db
                .families
                .head_cache
                .get(family, group, range.start())
        });
        if let Some(Ok(blocks)) = &cached {
            let blocks = blocks.iter().filter(|block| block.id.end >= range.start());
            return Ok(blocks
                .take_while(|block| !is_far_ahead(&block.head))
                .cloned()
                .collect());
        }
        let key = |part| Key::tag(DATA).group(group).byte(part);
        let keys = KeyRange::between(key(HEAD).time(range.start()).bytes(), key(CHUNK).bytes());
        let (mut blocks, mut is_intact) = (Vec::new(), true);
        let name = Arc::from(family);
        for entry in self.scan(family, keys)? {
            match unless_corrupt(StoredBlock::decode(&name, entry))? {
                Ok(block) if is_far_ahead(&block.head) => return Ok(blocks),
                Ok(mut block) => {
                    if self.purpose == ReadPurpose::Maintenance {
                        block.head.unpack();
                    }
                    blocks.push(block);
                }
                Err(error) => {
                    is_intact = false;
                    self.skip_rows(group, FamilyKind::range_of(family), error);
                }
            }
        }
        if let Some(Err(insert)) = cached.filter(|_| is_intact) {
            insert(&blocks);
        }
        Ok(blocks)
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
        Ok(heads
            .filter_map(move |entry| self.or_skip(StoredBlock::decode(&name, entry)).transpose()))
    }

    /// Returns the rows of `block` with the intact columns of `wanted`, and has the others repaired.
    ///
    /// Returns `None` if the family was dropped meanwhile: the data of a segment is in a block then, which a cursor reaches later.
    pub(crate) fn read(
        &self,
        block: &StoredBlock,
        wanted: &RoaringBitmap,
    ) -> Result<Option<Table>, TsdbError> {
        let (table, errors) = self.decode(block, wanted)?;
        if !errors.is_empty() {
            if !self.db.families.contains(&block.family) {
                return Ok(None);
            }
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
        Ok(Some(table))
    }

    /// Like [`Self::read`], but leaves the errors of damaged chunks to the caller.
    pub(crate) fn decode(
        &self,
        block: &StoredBlock,
        wanted: &RoaringBitmap,
    ) -> Result<(Table, Vec<TsdbError>), TsdbError> {
        let StoredBlock { family, id, head } = block;
        let mut columns = Vec::with_capacity(head.ordinals.len().min(wanted.len() as usize));
        let mut errors = Vec::new();
        let wanted = &OrdinalSet::from(wanted);
        if !head.is_inline() {
            for number in head.chunks_with(wanted) {
                errors.extend(
                    unless_corrupt(self.decode_chunk(block, number, wanted, &mut columns))?.err(),
                );
            }
        } else if let Err(source) = head.inline_columns(wanted, &mut columns) {
            errors.push(TsdbError::corrupt(family, id.description(), source));
        }
        Ok((block.table(columns), errors))
    }

    /// Appends the columns of `wanted` that the chunk `number` contains.
    pub(super) fn decode_chunk(
        &self,
        block: &StoredBlock,
        number: u16,
        wanted: &OrdinalSet,
        columns: &mut Vec<Column>,
    ) -> Result<(), TsdbError> {
        let StoredBlock { family, id, head } = block;
        let chunk = self
            .get(family, &id.key(CHUNK).u16(number).bytes())?
            .ok_or(MISSING_CHUNK);
        chunk
            .and_then(|chunk| head.chunk_columns(number, &chunk, wanted, columns))
            .map_err(|source| {
                TsdbError::corrupt(
                    family,
                    format!("chunk {number} of {}", id.description()),
                    source,
                )
            })
    }

    /// Returns a block as it is stored. A chunk that the store cannot read is empty.
    pub(crate) fn copy(&self, block: &StoredBlock) -> Result<EncodedBlock, TsdbError> {
        let StoredBlock { family, id, head } = block;
        let read = |key: Key| {
            unless_corrupt(self.get(family, &key.bytes()))
                .map(|read| read.ok().flatten().unwrap_or_default())
        };
        let chunks = (0..head.n_chunks()).map(|number| read(id.key(CHUNK).u16(number)));
        Ok(EncodedBlock {
            head: read(id.key(HEAD))?,
            chunks: chunks.collect::<Result<_, _>>()?,
            summaries: Vec::new(),
        })
    }
}
