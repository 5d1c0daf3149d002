//! Segments and blocks in their column families: writing and reading.
use std::sync::Arc;

use model::{GroupKey, TimeRange};
use roaring::RoaringBitmap;
use store::{KeyRange, Scan, StoreError, StoreErrorKind};

use super::select::GroupSelection;
use crate::{
    block::{BlockHead, EncodedBlock, OrdinalSet},
    codec::DecodeError,
    db::{
        EXPLICIT_BEFORE,
        state::{
            block_id::{BlockId, CHUNK, HEAD},
            damage::{Damage, skip_damaged},
            families::Families,
        },
    },
    error::TsdbError,
    keys::{DATA, FamilyKind, Key, KeyParts},
    table::{Column, Table},
};

/// A block whose head was read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StoredBlock<'a> {
    pub(crate) family: &'a str,
    pub(crate) id: BlockId,
    pub(crate) head: &'a BlockHead,
}

impl StoredBlock<'_> {
    fn table(&self, columns: Vec<Column>) -> Table {
        self.own(Table {
            rows: self.head.rows.clone(),
            columns,
            ..Table::default()
        })
    }

    /// Marks `table` as a part of this block.
    pub(crate) fn own(&self, table: Table) -> Table {
        Table {
            dictionary: self.id.dictionary,
            position: self.id.position,
            is_sealed: self.head.sealed.is_some(),
            ..table
        }
    }

    /// Appends the columns of `wanted` that the head contains.
    fn inline_columns(
        &self,
        wanted: &OrdinalSet,
        columns: &mut Vec<Column>,
        on_damage: &mut dyn FnMut(TsdbError),
    ) {
        if let Err(source) = self.head.inline_columns(wanted, columns) {
            on_damage(TsdbError::corrupt(
                self.family,
                self.id.description(),
                source,
            ));
        }
    }
}

/// Why data is read. Maintenance reads everything once and must not displace the data of queries from the cache.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ReadPurpose {
    Query,
    /// A query that reads a volume. The heads are not unpacked.
    LongQuery,
    Maintenance,
}

/// Reads segments, blocks and dictionaries from the store. It knows nothing of the head.
///
/// In all methods, `on_damage` gets an error for each damaged entry, which is skipped.
#[derive(Debug)]
pub(crate) struct BlockReader {
    pub(crate) families: Arc<Families>,
    pub(crate) damage: Arc<Damage>,
}

impl BlockReader {
    /// Returns the first group from `from` on that has a block in `family`.
    pub(crate) fn first_group(
        &self,
        family: &str,
        from: GroupKey,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<Option<GroupKey>, TsdbError> {
        let keys = KeyRange {
            from: Key::tag(DATA).group(from).bytes(),
            ..KeyRange::prefix(&[DATA])
        };
        for entry in self.families.store.scan(family, keys)? {
            let Some((key, _)) = skip_damaged(entry, on_damage)? else {
                continue;
            };
            let mut parts = KeyParts(&key);
            if let (Some(_), Some(group)) = (parts.tag(), parts.group()) {
                return Ok(Some(group));
            }
        }
        Ok(None)
    }

    fn scan(
        &self,
        purpose: ReadPurpose,
        family: &str,
        range: KeyRange,
    ) -> Result<Scan<'_>, StoreError> {
        match purpose {
            ReadPurpose::Query | ReadPurpose::LongQuery => self.families.store.scan(family, range),
            ReadPurpose::Maintenance => self.families.store.scan_once(family, range),
        }
    }

    /// Returns the heads of the blocks of `group` in `family` that may have data in `range`, by their latest time.
    pub(crate) fn heads(
        &self,
        purpose: ReadPurpose,
        family: &str,
        group: GroupKey,
        range: TimeRange,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<Vec<(BlockId, BlockHead)>, TsdbError> {
        // Blocks overlap by less than a span of segments, so the blocks after one that begins this late lie after the range.
        let last_start = range.end() + EXPLICIT_BEFORE + FamilyKind::Segments.span_length();
        let is_far_ahead = |head: &BlockHead| head.slots().start() > last_start;
        let is_query = matches!(purpose, ReadPurpose::Query);
        let cached = is_query.then(|| self.families.head_cache.get(family, group, range.start()));
        if let Some(Ok(heads)) = &cached {
            let heads = heads.iter().filter(|(id, _)| id.end >= range.start());
            let heads = heads.take_while(|(_, head)| !is_far_ahead(head));
            return Ok(heads.cloned().collect());
        }
        let key = |part| Key::tag(DATA).group(group).byte(part);
        let from = key(HEAD).time(range.start()).bytes();
        let keys = KeyRange::between(from, key(CHUNK).bytes());
        let mut is_intact = true;
        let on_damage = &mut |error| {
            is_intact = false;
            if self.damage.note(Some(group), FamilyKind::range_of(family)) {
                on_damage(error);
            }
        };
        let mut heads = Vec::new();
        for entry in self.scan(purpose, family, keys)? {
            let Some((key, value)) = skip_damaged(entry, on_damage)? else {
                continue;
            };
            let Some(id) = BlockId::from_key(&key) else {
                let (offset, what) = (0, "key is too short");
                let source = DecodeError { offset, what };
                on_damage(TsdbError::corrupt(family, "a block's key", source));
                continue;
            };
            let mut head = match BlockHead::decode(&value) {
                Ok(head) => head,
                Err(source) => {
                    on_damage(TsdbError::corrupt(family, id.description(), source));
                    continue;
                }
            };
            if is_far_ahead(&head) {
                return Ok(heads);
            }
            if !matches!(purpose, ReadPurpose::LongQuery) {
                head.unpack();
            }
            heads.push((id, head));
        }
        if let Some(Err(insert)) = cached.filter(|_| is_intact) {
            insert(&heads);
        }
        Ok(heads)
    }

    /// Returns the groups that have a block in `family`, ascending.
    pub(crate) fn groups(
        &self,
        family: &str,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<Vec<GroupKey>, TsdbError> {
        let (mut groups, mut next) = (Vec::new(), Some(GroupKey(0)));
        while let Some(from) = next {
            let group = self.first_group(family, from, on_damage)?;
            groups.extend(group);
            next = group.and_then(|group| group.0.checked_add(1).map(GroupKey));
        }
        Ok(groups)
    }

    /// Calls `visit` with the head of each block in `family`, or with the error of a damaged one.
    pub(crate) fn for_each_head(
        &self,
        family: &str,
        mut visit: impl FnMut(Result<(BlockId, BlockHead), TsdbError>) -> Result<(), TsdbError>,
    ) -> Result<(), TsdbError> {
        for entry in self.scan(ReadPurpose::Maintenance, family, KeyRange::prefix(&[DATA]))? {
            let mut damage = None;
            let Some((key, value)) = skip_damaged(entry, &mut |error| damage = Some(error))? else {
                damage.map_or(Ok(()), |error| visit(Err(error)))?;
                continue;
            };
            // The byte after the tag and the group tells heads from chunks.
            if let Some(id) = BlockId::from_key(&key).filter(|_| key[9] == HEAD) {
                let corrupt = |source| TsdbError::corrupt(family, id.description(), source);
                visit(BlockHead::decode(&value).map(|h| (id, h)).map_err(corrupt))?;
            }
        }
        Ok(())
    }

    /// Returns the rows of a block with the columns of `wanted`.
    pub(crate) fn read_block(
        &self,
        purpose: ReadPurpose,
        block: StoredBlock<'_>,
        wanted: &RoaringBitmap,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<Table, TsdbError> {
        let mut columns = Vec::with_capacity(block.head.ordinals.len().min(wanted.len() as usize));
        let wanted = &wanted.into();
        if block.head.is_inline() {
            block.inline_columns(wanted, &mut columns, on_damage);
        } else {
            for number in block.head.chunks_with(wanted) {
                self.read_chunk(purpose, block, number, wanted, &mut columns, on_damage)?;
            }
        }
        Ok(block.table(columns))
    }

    /// Like [`Self::read_block`], but returns `None` if the family was dropped meanwhile: the data of a segment is in a
    /// block then, which is read next.
    pub(crate) fn read_existing_block(
        &self,
        purpose: ReadPurpose,
        block: StoredBlock<'_>,
        wanted: &RoaringBitmap,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<Option<Table>, TsdbError> {
        let mut errors = Vec::new();
        let table = self.read_block(purpose, block, wanted, &mut |error| errors.push(error))?;
        if !errors.is_empty() && !self.families.contains(block.family) {
            return Ok(None);
        }
        if !errors.is_empty() {
            let period = |slot| FamilyKind::Segments.range(FamilyKind::Segments.span_at(slot));
            let slots = block.head.slots();
            let slots = period(slots.start()).union(period(slots.end()));
            let group = block.id.group;
            if self.damage.note(Some(group), slots) || !group.is_pushed() {
                errors.into_iter().for_each(on_damage);
            }
        }
        Ok(Some(table))
    }

    /// Returns the columns `ordinals` of a chunk of a block, or of its inline columns if `chunk` is `None`.
    ///
    /// Returns `None` if any column is damaged.
    pub(crate) fn read_whole_chunk(
        &self,
        purpose: ReadPurpose,
        block: StoredBlock<'_>,
        chunk: Option<u16>,
        ordinals: &RoaringBitmap,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<Option<Table>, TsdbError> {
        let ordinals = &ordinals.into();
        let (mut is_intact, mut columns) = (true, Vec::new());
        let mut on_damage = |error| {
            is_intact = false;
            on_damage(error);
        };
        if let Some(number) = chunk {
            self.read_chunk(
                purpose,
                block,
                number,
                ordinals,
                &mut columns,
                &mut on_damage,
            )?;
        } else {
            block.inline_columns(ordinals, &mut columns, &mut on_damage);
        }
        Ok(is_intact.then(|| block.table(columns)))
    }

    /// Returns a block as it is stored. A chunk that the store cannot read is empty.
    pub(crate) fn copy_block(&self, block: StoredBlock<'_>) -> Result<EncodedBlock, TsdbError> {
        let StoredBlock { family, id, head } = block;
        let read = |key: Key| match self.families.store.get_once(family, &key.bytes()) {
            Err(error) if error.kind() == StoreErrorKind::Corrupt => Ok(Vec::new()),
            read => read.map(Option::unwrap_or_default),
        };
        let chunks = (0..head.n_chunks()).map(|number| read(id.key(CHUNK).u16(number)));
        Ok(EncodedBlock {
            head: read(id.key(HEAD))?,
            chunks: chunks.collect::<Result<_, StoreError>>()?,
            summaries: Vec::new(),
        })
    }

    /// Appends the columns of `wanted` that the chunk `number` contains.
    fn read_chunk(
        &self,
        purpose: ReadPurpose,
        block: StoredBlock<'_>,
        number: u16,
        wanted: &OrdinalSet,
        columns: &mut Vec<Column>,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<(), TsdbError> {
        let StoredBlock { family, id, head } = block;
        let key = id.key(CHUNK).u16(number).bytes();
        let read = match purpose {
            ReadPurpose::Query | ReadPurpose::LongQuery => self.families.store.get(family, &key),
            ReadPurpose::Maintenance => self.families.store.get_once(family, &key),
        };
        let chunk = match read {
            Err(error) if error.kind() == StoreErrorKind::Corrupt => {
                on_damage(error.into());
                return Ok(());
            }
            read => read?,
        };
        let (offset, what) = (0, "chunk is missing");
        let read = chunk
            .ok_or(DecodeError { offset, what })
            .and_then(|chunk| head.chunk_columns(number, &chunk, wanted, columns));
        if let Err(source) = read {
            let what = format!("chunk {number} of {}", id.description());
            on_damage(TsdbError::corrupt(family, what, source));
        }
        Ok(())
    }

    /// Appends the blocks of `group` in `family` with data in `range`: all their rows, and the selected columns.
    ///
    /// Skips blocks without selected columns in a pushed group, where absence from a row has no meaning.
    pub(crate) fn read_blocks(
        &self,
        family: &str,
        group: GroupKey,
        selection: &GroupSelection,
        range: TimeRange,
        tables: &mut Vec<Table>,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<(), TsdbError> {
        let purpose = ReadPurpose::Query;
        let no_columns = RoaringBitmap::new();
        for (id, mut head) in self.heads(purpose, family, group, range, on_damage)? {
            let is_needed = !group.is_pushed() || selection.contains_key(&id.dictionary);
            if is_needed && head.bounds.overlaps(range) {
                let wanted = selection.get(&id.dictionary).unwrap_or(&no_columns);
                head.narrow(|row| range.contains(row.at));
                let head = &head;
                let block = StoredBlock { family, id, head };
                tables.extend(self.read_existing_block(purpose, block, wanted, on_damage)?);
            }
        }
        Ok(())
    }
}
