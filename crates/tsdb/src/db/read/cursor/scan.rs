//! Lists the heads of the blocks that a [`Cursor`] finds in one family.
use std::sync::Arc;

use model::Timestamp;
use store::{KeyRange, Scan};

use super::Cursor;
use crate::{
    block::wanted_among,
    db::{
        EXPLICIT_BEFORE,
        read::store_reader::ReadPurpose,
        state::{
            damage::unless_corrupt,
            families::head_cache::{Extent, Heads, KeptHead, Listed, ListedBlock},
            stored_block::{CHUNK, HEAD, StoredBlock},
        },
    },
    error::TsdbError,
    keys::{DATA, FamilyKind, Key},
    table::RowRange,
};

/// The size of the heads that the list of a pushed group keeps. Those of many timelines may be larger than their samples.
const MAX_KEPT_BYTES: usize = if cfg!(test) { 1 << 10 } else { 768 << 10 };

pub(super) type Blocks<'r> = Box<dyn Iterator<Item = Result<StoredBlock, TsdbError>> + 'r>;

/// The blocks of a group in a family, by their latest time. A query gets the rows of sealed blocks packed, since it mostly needs few of them.
struct BlockScan<'r> {
    cursor: Cursor<'r>,
    family: Arc<str>,
    entries: Scan<'r>,
    /// The scan ends at the first block that begins later.
    last_start: Timestamp,
    /// The first slot of that block, once it is found.
    next_start: Option<Timestamp>,
    /// Whether no damaged block was left out so far.
    is_intact: bool,
    /// The head of the last block, as it is stored.
    stored: Vec<u8>,
}

impl<'r> Cursor<'r> {
    pub(super) fn blocks_in(self, family: &str) -> Result<Blocks<'r>, TsdbError> {
        Ok(match self.reader.purpose {
            ReadPurpose::Query => Box::new(
                self.listed(family)?
                    .filter_map(move |block| self.load(block).transpose()),
            ),
            ReadPurpose::Maintenance => {
                Box::new(self.scan(family, self.times().start(), self.last_start())?)
            }
        })
    }

    /// Iterates over the blocks in `family` that a query needs. Their heads are not read if their list is cached.
    pub(crate) fn listed(
        self,
        family: &str,
    ) -> Result<impl Iterator<Item = ListedBlock> + use<'r>, TsdbError> {
        let all = self.list(family)?;
        Ok(Vec::from_iter(self.needed(&all).map(|block| ListedBlock::clone(&block))).into_iter())
    }

    /// Iterates over those of `all` blocks of a family that a query needs.
    pub(super) fn needed(self, all: &Heads) -> impl Iterator<Item = Listed> {
        let first = all.partition_point(|block| block.id.end < self.times().start());
        let indexes = (first..all.len()).filter(move |index| self.needs(&all[*index]));
        indexes.map(|index| Listed::new(all, index))
    }

    /// Returns `block` with its head. Returns `None` if that is damaged, or if its rows have moved to a part that the cursor reaches later.
    pub(crate) fn load(self, block: ListedBlock) -> Result<Option<StoredBlock>, TsdbError> {
        let ListedBlock {
            family, id, head, ..
        } = block;
        let decoded = match head {
            Some(KeptHead::Decoded(head)) => {
                let head = Arc::unwrap_or_clone(head);
                return Ok(Some(StoredBlock { family, id, head }));
            }
            Some(KeptHead::Stored(head)) => StoredBlock::with_head(&family, id, &head),
            None => match self.reader.get_borrowed(&family, &id.key(HEAD).bytes()) {
                Ok(head) => StoredBlock::with_head(&family, id, head.as_ref().map_or(&[], |h| h)),
                Err(error) => Err(error.into()),
            },
        };
        let skip = |damage| {
            if self.reader.db.families.contains(&family) {
                self.reader
                    .skip_rows(self.group, FamilyKind::range_of(&family), damage);
            }
        };
        Ok(unless_corrupt(decoded)?.map_err(skip).ok())
    }

    /// Returns the blocks in `family` that may reach into the range, and perhaps others.
    pub(super) fn list(self, family: &str) -> Result<Heads, TsdbError> {
        // The blocks of a pushed group overlap, so its list must reach the end.
        let (last_start, max_bytes) = if self.group.is_pushed() {
            (Timestamp::MAX, MAX_KEPT_BYTES)
        } else {
            (self.last_start(), usize::MAX)
        };
        let wanted = Extent {
            since: self.times().start(),
            last_start,
        };
        let vacancy = match (self.reader.db.families.head_cache).get(family, self.group, wanted) {
            Ok(blocks) => return Ok(blocks),
            Err(vacancy) => vacancy,
        };

        let mut scan = self.scan(family, vacancy.extent.since, vacancy.extent.last_start)?;
        let (mut blocks, mut first_kept, mut n_kept_bytes) = (Vec::new(), 0, 0);
        while let Some(block) = scan.next().transpose()? {
            let block = ListedBlock::new(block, &scan.stored);
            n_kept_bytes += block.head.as_ref().map_or(0, KeptHead::n_bytes);
            blocks.push(block);
            while n_kept_bytes > max_bytes {
                n_kept_bytes -= blocks[first_kept]
                    .head
                    .take()
                    .map_or(0, |head| head.n_bytes());
                first_kept += 1;
            }
        }
        if scan.is_intact {
            vacancy.fill(&blocks, scan.next_start);
        }
        Ok(blocks.into())
    }

    fn scan(
        self,
        family: &str,
        since: Timestamp,
        last_start: Timestamp,
    ) -> Result<BlockScan<'r>, TsdbError> {
        let key = |part| Key::tag(DATA).group(self.group).byte(part);
        let keys = KeyRange::between(key(HEAD).time(since).bytes(), key(CHUNK).bytes());
        Ok(BlockScan {
            cursor: self,
            family: Arc::from(family),
            entries: self.reader.scan(family, keys)?,
            last_start,
            next_start: None,
            is_intact: true,
            stored: Vec::new(),
        })
    }

    /// Returns a time such that a block that begins later, and all after it, lie after the range. Unsealed blocks overlap by less than a
    /// period, and sealed ones ascend by their start.
    fn last_start(self) -> Timestamp {
        self.times().end() + EXPLICIT_BEFORE + FamilyKind::Segments.span_length()
    }

    fn needs(self, block: &ListedBlock) -> bool {
        let ListedBlock {
            family,
            id,
            slots,
            ordinals,
            ..
        } = block;
        slots.overlaps(RowRange::Times(self.times()).slots_of(self.group))
            && self.selection.is_none_or(|selection| {
                selection.get(&id.dictionary).is_some_and(|wanted| {
                    let all = ordinals.as_deref().unwrap_or_default();
                    wanted_among(all, wanted).next().is_some()
                })
            })
            && self
                .skipped
                .is_none_or(|skipped| !skipped.contains(&(Arc::clone(family), *id)))
    }
}

impl Iterator for BlockScan<'_> {
    type Item = Result<StoredBlock, TsdbError>;

    fn next(&mut self) -> Option<Self::Item> {
        let Cursor { reader, group, .. } = self.cursor;
        loop {
            let block = self.entries.next()?.map_err(TsdbError::from);
            let block = block.and_then(|(key, head)| {
                self.stored = head;
                StoredBlock::decode(&self.family, &key, &self.stored)
            });
            match unless_corrupt(block) {
                Ok(Ok(block)) if block.head.slots().start() > self.last_start => {
                    self.next_start = Some(block.head.slots().start());
                    return None;
                }
                Ok(Ok(mut block)) => {
                    if reader.purpose == ReadPurpose::Maintenance {
                        block.head.unpack();
                    }
                    return Some(Ok(block));
                }
                Ok(Err(damage)) => {
                    self.is_intact = false;
                    reader.skip_rows(group, FamilyKind::range_of(&self.family), damage);
                }
                Err(error) => return Some(Err(error)),
            }
        }
    }
}
