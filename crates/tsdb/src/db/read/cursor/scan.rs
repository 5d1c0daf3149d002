//! Lists the heads of the blocks that a [`Cursor`] finds in one family.
use std::sync::Arc;

use model::Timestamp;
use store::{Entry, KeyRange, Scan};

use super::Cursor;
use crate::{
    block::BlockHead,
    db::{
        EXPLICIT_BEFORE,
        read::{select::GroupSelection, store_reader::ReadPurpose},
        state::{
            damage::unless_corrupt,
            stored_block::{BlockId, CHUNK, HEAD, StoredBlock},
        },
    },
    error::TsdbError,
    keys::{DATA, FamilyKind, Key},
};

/// A query decodes heads of this size for the cache although it has selected none of their series.
const MAX_UNSELECTED_BYTES: usize = 1 << 20;
/// Looking for selected series in a block with more columns takes longer than it saves.
const MAX_SEARCHED_COLUMNS: usize = 256;

pub(super) type Blocks<'r> = Box<dyn Iterator<Item = Result<StoredBlock, TsdbError>> + 'r>;

/// The blocks of a group in a family, by their latest time. A query gets the rows of sealed blocks packed, since it mostly needs few of them.
struct BlockScan<'r> {
    cursor: Cursor<'r>,
    family: Arc<str>,
    entries: Scan<'r>,
    /// Whether no block was left out so far.
    is_complete: bool,
}

impl<'r> Cursor<'r> {
    pub(super) fn blocks_in(self, family: &str) -> Result<Blocks<'r>, TsdbError> {
        Ok(
            if self.reader.purpose == ReadPurpose::Query && is_unsealed(family) {
                Box::new(self.cached(family)?.into_iter().map(Ok))
            } else {
                Box::new(self.scan(family)?)
            },
        )
    }

    fn cached(self, family: &str) -> Result<Vec<StoredBlock>, TsdbError> {
        let since = self.times().start();
        let insert = match self
            .reader
            .db
            .families
            .head_cache
            .get(family, self.group, since)
        {
            Ok(blocks) => {
                let later = blocks.iter().filter(|block| block.id.end >= since);
                let near =
                    later.take_while(|block| block.head.slots().start() <= self.last_start());
                return Ok(near
                    .filter(|block| self.may_select(block))
                    .cloned()
                    .collect());
            }
            Err(insert) => insert,
        };
        let mut scan = Self {
            selection: None,
            ..self
        }
        .scan(family)?;
        let (mut blocks, mut n_unselected_bytes) = (Vec::new(), 0);
        while let Some(block) = scan.next().transpose()? {
            if !self.may_select(&block) {
                n_unselected_bytes += block.head.n_bytes();
            }
            if n_unselected_bytes > MAX_UNSELECTED_BYTES {
                scan.cursor = self;
            }
            blocks.push(block);
        }
        if scan.is_complete {
            insert(&blocks);
        }
        blocks.retain(|block| self.may_select(block));
        Ok(blocks)
    }

    fn scan(self, family: &str) -> Result<BlockScan<'r>, TsdbError> {
        let key = |part| Key::tag(DATA).group(self.group).byte(part);
        let keys = KeyRange::between(
            key(HEAD).time(self.times().start()).bytes(),
            key(CHUNK).bytes(),
        );
        Ok(BlockScan {
            cursor: self,
            family: Arc::from(family),
            entries: self.reader.scan(family, keys)?,
            is_complete: true,
        })
    }

    /// Returns a time such that a block that begins later, and all after it, lie after the range. Unsealed blocks overlap by less than a
    /// period, and sealed ones ascend by their start.
    fn last_start(self) -> Timestamp {
        self.times().end() + EXPLICIT_BEFORE + FamilyKind::Segments.span_length()
    }

    fn may_select(self, block: &StoredBlock) -> bool {
        let ordinals = &block.head.ordinals;
        self.selection.is_none_or(|selection| {
            selection.get(&block.id.dictionary).is_some_and(|wanted| {
                ordinals.len() > MAX_SEARCHED_COLUMNS
                    || ordinals.iter().any(|ordinal| wanted.contains(*ordinal))
            })
        })
    }
}

impl Iterator for BlockScan<'_> {
    type Item = Result<StoredBlock, TsdbError>;

    fn next(&mut self) -> Option<Self::Item> {
        let Cursor {
            reader,
            group,
            selection,
            ..
        } = self.cursor;
        let last_start = self.cursor.last_start();
        loop {
            let entry = self.entries.next()?;
            if let (Ok(entry), Some(selection)) = (&entry, selection)
                && let Some(id) = unselected(entry, selection)
            {
                self.is_complete = false;
                if id.end > last_start && is_unsealed(&self.family) {
                    return None;
                }
                continue;
            }
            match unless_corrupt(StoredBlock::decode(&self.family, entry)) {
                Ok(Ok(block)) if block.head.slots().start() > last_start => {
                    self.is_complete = false;
                    return None;
                }
                Ok(Ok(mut block)) => {
                    if reader.purpose == ReadPurpose::Maintenance {
                        block.head.unpack();
                    }
                    return Some(Ok(block));
                }
                Ok(Err(damage)) => {
                    self.is_complete = false;
                    reader.skip_rows(group, FamilyKind::range_of(&self.family), damage);
                }
                Err(error) => return Some(Err(error)),
            }
        }
    }
}

fn is_unsealed(family: &str) -> bool {
    FamilyKind::Segments.includes(family) || FamilyKind::Blocks.includes(family)
}

/// Returns the ID of a block if it certainly has no series of `selection`.
fn unselected((key, head): &Entry, selection: &GroupSelection) -> Option<BlockId> {
    let id = BlockId::from_key(key)?;
    let has_none = |wanted| BlockHead::lacks_all(head, wanted, MAX_SEARCHED_COLUMNS) == Ok(true);
    selection
        .get(&id.dictionary)
        .is_none_or(has_none)
        .then_some(id)
}
