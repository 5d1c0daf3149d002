//! Segments and blocks as entries of a column family.
use std::sync::Arc;

use model::{GroupKey, Timestamp};
use roaring::RoaringBitmap;
use store::{Batch, Entry};

use super::damage::TRUNCATED;
use crate::{
    block::{BlockBuilder, BlockHead, Detail, EncodedBlock},
    codec::{open, seal},
    error::TsdbError,
    keys::{DATA, Key, KeyParts},
    row::DictionaryId,
    table::{Column, Table},
};

pub(crate) const HEAD: u8 = 0;
pub(crate) const CHUNK: u8 = 1;
const SUMMARY: u8 = 2;
/// The part of a group in a volume that has its label sets.
pub(crate) const LABELS: u8 = 3;
/// The part with the digests of received blocks.
const DIGEST: u8 = 4;
/// The part with the chunks of striped blocks.
const STRIPE: u8 = 5;
/// The parts with the [pages](super::pages) of chunks and of summaries that begin with a group. They follow its own entries.
pub(crate) const PAGE: u8 = 6;
pub(crate) const SUMMARY_PAGE: u8 = 7;
const DIGEST_VERSION: u8 = 1;

/// The identity of a block within its family.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct BlockId {
    pub(crate) group: GroupKey,
    /// The latest time of any row or sample.
    pub(crate) end: Timestamp,
    pub(crate) dictionary: DictionaryId,
    /// Up to where the group was flushed with the block: a slot, or the sequence number of a batch in a pushed group. For
    /// received rows, a number that no other block has.
    pub(crate) position: i64,
}

impl BlockId {
    pub(crate) fn key(self, part: u8) -> Key {
        self.after(Key::tag(DATA).group(self.group).byte(part))
    }

    fn after(self, prefix: Key) -> Key {
        prefix
            .time(self.end)
            .dictionary(self.dictionary)
            .time(Timestamp::from_millis(self.position))
    }

    /// Returns the key of the chunk `number`. The chunks of striped blocks sort by their number first.
    pub(crate) fn chunk_key(self, number: u16, is_striped: bool) -> Vec<u8> {
        if is_striped {
            let stripe = Key::tag(DATA).group(self.group).byte(STRIPE).u16(number);
            self.after(stripe).bytes()
        } else {
            self.key(CHUNK).u16(number).bytes()
        }
    }

    pub(crate) fn from_key(key: &[u8]) -> Option<Self> {
        let mut parts = KeyParts(key);
        parts.tag()?;
        let group = parts.group()?;
        parts.tag()?;
        Some(Self {
            group,
            end: parts.time()?,
            dictionary: parts.dictionary()?,
            position: parts.time()?.as_millis(),
        })
    }

    /// Returns the block whose head has `key`, or `None` for any other entry.
    pub(crate) fn of_head(key: &[u8]) -> Option<Self> {
        // The byte after the tag and the group tells heads from chunks.
        Self::from_key(key).filter(|_| key[0] == DATA && key[9] == HEAD)
    }

    /// Returns the key of the summary of the chunk `number`.
    pub(crate) fn summary_key(self, number: u16) -> Vec<u8> {
        self.key(SUMMARY).u16(number).bytes()
    }

    /// Returns the key that the chunk `number` of a sealed block, or its summary, has outside of a page.
    pub(crate) fn own_key(self, number: u16, detail: Detail) -> Vec<u8> {
        match detail {
            Detail::Samples => self.chunk_key(number, false),
            Detail::Summary => self.summary_key(number),
        }
    }

    /// Returns the arguments of [`Self::own_key`] that give `key`, or `None` for any other entry.
    pub(crate) fn of_chunk(key: &[u8]) -> Option<(Self, u16, Detail)> {
        let (id, number) = (Self::from_key(key)?, u16::from_be_bytes(*key.last_chunk()?));
        let mut details = Detail::ALL.into_iter();
        let detail = details.find(|detail| id.own_key(number, *detail) == key)?;
        Some((id, number, detail))
    }

    /// Returns the key of the digest of a received block. Whatever changes the samples of the block must delete it.
    pub(crate) fn digest_key(self) -> Vec<u8> {
        self.key(DIGEST).bytes()
    }

    /// Returns the entry with the sum of the hashes of the block's samples.
    pub(crate) fn digest_entry(self, digest: u64) -> Entry {
        let body = [&[DIGEST_VERSION][..], &digest.to_le_bytes()].concat();
        (self.digest_key(), seal(body))
    }

    /// Returns the digest in the value of a [`Self::digest_entry`], unless that is damaged.
    pub(crate) fn decode_digest(value: &[u8]) -> Option<u64> {
        let bytes = open(value, DIGEST_VERSION).ok()?.try_into().ok()?;
        Some(u64::from_le_bytes(bytes))
    }

    /// Replaces the dictionary in the key of any entry of a volume.
    pub(crate) fn set_dictionary(key: &mut [u8], dictionary: DictionaryId) {
        if let Some([HEAD | CHUNK | SUMMARY, rest @ ..]) = key.get_mut(9..22) {
            rest[8..].copy_from_slice(&dictionary.0.to_be_bytes());
        }
    }

    /// Returns the entries of the block, the head first.
    pub(crate) fn entries(self, block: EncodedBlock) -> impl Iterator<Item = Entry> {
        let chunks = block.chunks.into_iter().zip(0u16..);
        let chunks = chunks.map(move |(chunk, i)| (self.chunk_key(i, block.is_striped), chunk));
        let summaries = block.summaries.into_iter();
        let summaries = summaries.map(move |(i, summary)| (self.summary_key(i), summary));
        let head = std::iter::once((self.key(HEAD).bytes(), block.head));
        head.chain(chunks).chain(summaries)
    }

    /// Returns the entry that replaces the columns of a chunk, or of the head if `chunk` is `None`.
    pub(crate) fn replaced_columns(
        self,
        head: &BlockHead,
        chunk: Option<u16>,
        columns: Vec<Column>,
    ) -> Entry {
        if let Some(number) = chunk {
            let key = self.chunk_key(number, head.is_striped);
            return (key, head.encode_chunk(&columns));
        }
        let mut builder = BlockBuilder::new(head.rows.clone(), head.compression);
        for column in columns {
            builder.push(column);
        }
        let (_, block) = builder.finish();
        (self.key(HEAD).bytes(), block.head)
    }

    /// Deletes the entries of the block with this `head`.
    pub(crate) fn delete(self, family: &str, head: &BlockHead, batch: &mut Batch) {
        batch.delete(family, self.key(HEAD).bytes());
        for number in 0..head.n_chunks() {
            batch.delete(family, self.chunk_key(number, head.is_striped));
            if head.sealed.is_some() {
                batch.delete(family, self.summary_key(number));
            }
        }
    }

    pub(crate) fn description(self) -> String {
        let Self {
            group,
            end,
            dictionary,
            ..
        } = self;
        format!(
            "the block of group {group} up to {end} with dictionary {}",
            dictionary.0
        )
    }
}

/// Some segments and blocks, each with its family.
pub(crate) type BlockSet = foldhash::HashSet<(Arc<str>, BlockId)>;

/// A segment or block whose head was read. Its columns are read on demand.
#[derive(Clone, Debug)]
pub(crate) struct StoredBlock {
    pub(crate) family: Arc<str>,
    pub(crate) id: BlockId,
    pub(crate) head: BlockHead,
}

impl StoredBlock {
    /// Decodes the entry of a head.
    pub(crate) fn decode(family: &Arc<str>, key: &[u8], head: &[u8]) -> Result<Self, TsdbError> {
        let id = BlockId::from_key(key)
            .ok_or_else(|| TsdbError::corrupt(family, "a block's key", TRUNCATED))?;
        Self::with_head(family, id, head)
    }

    /// Decodes the stored `head` of the block `id`.
    pub(crate) fn with_head(
        family: &Arc<str>,
        id: BlockId,
        head: &[u8],
    ) -> Result<Self, TsdbError> {
        let head = BlockHead::decode(head)
            .map_err(|source| TsdbError::corrupt(family, id.description(), source))?;
        Ok(Self {
            family: Arc::clone(family),
            id,
            head,
        })
    }

    /// Returns the key of a chunk of an unsealed block.
    pub(crate) fn chunk_key(&self, number: u16) -> Vec<u8> {
        self.id.chunk_key(number, self.head.is_striped)
    }

    pub(crate) fn ordinals(&self) -> RoaringBitmap {
        self.head.ordinals.iter().collect()
    }

    /// Returns the rows of the block with `columns`.
    pub(crate) fn table(&self, columns: Vec<Column>) -> Table {
        self.own(Table {
            rows: self.head.rows.clone(),
            columns,
            ..Table::default()
        })
    }

    /// Like [`Self::table`], without copying the rows.
    pub(crate) fn into_table(mut self, columns: Vec<Column>) -> Table {
        let rows = std::mem::take(&mut self.head.rows);
        self.own(Table {
            rows,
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
}
