//! Pages: entries of a volume in which many small groups keep their chunks of one metric. A query for a metric of thousands of pods then
//! reads few entries, and nothing of other metrics.
//!
//! Only the store has pages. Sealing, copies and transfers handle the **own entries** of a group, in which each chunk has its key.
use std::collections::BTreeMap;

use model::GroupKey;
use store::{Entry, KeyRange, Store};

use super::{
    damage::MISSING_CHUNK,
    stored_block::{BlockId, CHUNK, HEAD, PAGE, SUMMARY_PAGE, StoredBlock},
};
use crate::{
    block::{BlockHead, Detail, MetricChunks, MetricHash, PageId, Place, Places},
    error::TsdbError,
    keys::{DATA, Key},
};

/// A page is complete at this size, which is that of a block in the files of the store. A query for one pod reads no more for it.
const PAGE_BYTES: usize = 16 << 10;

impl PageId {
    pub(crate) fn key(self) -> Vec<u8> {
        let part = match self.detail {
            Detail::Samples => PAGE,
            Detail::Summary => SUMMARY_PAGE,
        };
        let section = Key::tag(DATA).group(self.section);
        section.byte(part).u32(self.number).bytes()
    }
}

/// Collects chunks in pages. Each group must be new to its volume, and its blocks must follow each other.
#[derive(Debug, Default)]
pub(crate) struct Pager {
    /// The first group since the last [`Self::finish`], under whose key the pages are stored, and the number of these.
    section: Option<(GroupKey, u32)>,
    /// The pages that have room.
    open: BTreeMap<(Detail, MetricHash), (PageId, Vec<u8>)>,
    is_finished: bool,
}

/// The head of a block whose chunks are getting their places.
struct OpenHead {
    id: BlockId,
    chunks: MetricChunks,
    places: Places,
    entry: Entry,
}

impl Pager {
    /// Takes own `entries`, and appends what is to be stored to `dst`. Pages may stay here until [`Self::finish`].
    ///
    /// The head of a block must come before its chunks and summaries, with either all or none of them.
    pub(crate) fn add(&mut self, entries: Vec<Entry>, dst: &mut Vec<Entry>) {
        let mut heads: Vec<OpenHead> = Vec::new();
        for (key, value) in entries {
            if let Some((id, chunks)) = metric_chunks(&key, &value) {
                heads.push(OpenHead {
                    id,
                    places: Places::new(&chunks),
                    chunks,
                    entry: (key, value),
                });
                continue;
            }
            let is_placed = BlockId::of_chunk(&key).and_then(|(id, number, detail)| {
                let head = heads.iter_mut().find(|head| head.id == id)?;
                let list = (detail, head.chunks.metric(number)?);
                let place = self.append(id.group, list, &value, dst);
                head.places.set(number, place);
                Some(())
            });
            if is_placed.is_none() {
                dst.push((key, value));
            }
        }

        for head in heads {
            let (key, stored) = head.entry;
            dst.push((key, head.chunks.head_with_places(&stored, &head.places)));
        }
    }

    /// Appends the pages that are not complete to `dst`.
    pub(crate) fn finish(&mut self, dst: &mut Vec<Entry>) {
        let open = std::mem::take(&mut self.open).into_values();
        dst.extend(open.map(|(id, page)| (id.key(), page)));
        self.is_finished = true;
    }

    fn append(
        &mut self,
        group: GroupKey,
        list: (Detail, MetricHash),
        chunk: &[u8],
        dst: &mut Vec<Entry>,
    ) -> Place {
        // A group with many blocks may span several files, whose pages then need different numbers.
        if std::mem::take(&mut self.is_finished) {
            self.section.take_if(|(section, _)| *section != group);
        }
        let (section, n_pages) = self.section.get_or_insert((group, 0));
        let (id, page) = self.open.entry(list).or_insert_with(|| {
            let id = PageId {
                section: *section,
                detail: list.0,
                number: *n_pages,
            };
            *n_pages += 1;
            (id, Vec::new())
        });

        let place = Place {
            page: *id,
            bytes: page.len()..page.len() + chunk.len(),
        };
        page.extend_from_slice(chunk);
        if page.len() >= PAGE_BYTES {
            dst.extend(self.open.remove(&list).map(|(id, page)| (id.key(), page)));
        }
        place
    }
}

/// Returns the block and its chunks, if the entry is an intact head of a block that is cut by metric.
fn metric_chunks(key: &[u8], value: &[u8]) -> Option<(BlockId, MetricChunks)> {
    let id = BlockId::of_head(key)?;
    Some((id, *BlockHead::decode(value).ok()?.by_metric?))
}

/// Reads the own entries of a group in a volume.
#[derive(Debug)]
pub(crate) struct OwnEntries {
    family: String,
    group: GroupKey,
    /// The chunks and summaries in pages, by the keys that they would have otherwise.
    paged: BTreeMap<Vec<u8>, Place>,
}

impl OwnEntries {
    /// Reads the heads of `group` in `family`.
    ///
    /// # Errors
    /// An error of the store.
    pub(crate) fn open(
        store: &dyn Store,
        family: String,
        group: GroupKey,
    ) -> Result<Self, TsdbError> {
        let key = |part| Key::tag(DATA).group(group).byte(part).bytes();
        let mut paged = BTreeMap::new();
        for entry in store.scan(&family, KeyRange::between(key(HEAD), key(CHUNK)))? {
            let (key, value) = entry?;
            let Some((id, chunks)) = metric_chunks(&key, &value) else {
                continue;
            };
            for (number, place) in chunks.places() {
                paged.insert(id.own_key(number, place.page.detail), place);
            }
        }
        Ok(Self {
            family,
            group,
            paged,
        })
    }

    /// Iterates over the entries from the key `from` on, ascending.
    ///
    /// # Errors
    /// An error of the store. An item may also fail since its page is missing.
    pub(crate) fn from<'e>(
        &'e self,
        store: &'e dyn Store,
        from: &[u8],
    ) -> Result<impl Iterator<Item = Result<Entry, TsdbError>> + use<'e>, TsdbError> {
        let group = || Key::tag(DATA).group(self.group);
        let from = group().bytes().max(from.to_vec());
        let keys = KeyRange::between(from.clone(), group().byte(PAGE).bytes());
        // The heads and labels of small groups share a block of the store, which is worth its place in the cache.
        let stored = if self.paged.is_empty() {
            store.scan_once(&self.family, keys)?
        } else {
            store.scan(&self.family, keys)?
        };

        let (mut stored, mut paged) = (stored.peekable(), self.paged.range(from..).peekable());
        Ok(std::iter::from_fn(move || {
            let is_first = |(own, _): &(&Vec<u8>, _)| match stored.peek() {
                Some(Ok((key, _))) => *own < key,
                next => next.is_none(),
            };
            if let Some((key, place)) = paged.next_if(is_first) {
                return Some(self.read(store, place).map(|chunk| (key.clone(), chunk)));
            }
            Some(stored.next()?.map(without_places).map_err(TsdbError::from))
        }))
    }

    fn read(&self, store: &dyn Store, place: &Place) -> Result<Vec<u8>, TsdbError> {
        let page = store.get_borrowed(&self.family, &place.page.key())?;
        let chunk = page.as_ref().and_then(|page| page.get(place.bytes.clone()));
        chunk.map(<[u8]>::to_vec).ok_or_else(|| {
            let what = format!("a page of group {}", self.group);
            TsdbError::corrupt(&self.family, what, MISSING_CHUNK)
        })
    }
}

fn without_places((key, value): Entry) -> Entry {
    match metric_chunks(&key, &value) {
        Some((_, chunks)) => (key, chunks.head_without_places(&value)),
        None => (key, value),
    }
}

/// Where the store has a chunk or a summary.
#[derive(Debug)]
pub(crate) enum Address {
    /// In an entry of its own.
    Key(Vec<u8>),
    Page(Place),
}

impl Address {
    /// Returns the address of the chunk `number` of a block, or that of its summary. Returns `None` if the head says that there is none.
    pub(crate) fn of(id: BlockId, head: &BlockHead, number: u16, detail: Detail) -> Option<Self> {
        match (&head.by_metric, detail) {
            (Some(chunks), _) if chunks.are_in_pages() => {
                chunks.place(number, detail).map(Self::Page)
            }
            (_, Detail::Samples) => Some(Self::Key(id.chunk_key(number, head.is_striped))),
            (_, Detail::Summary) => Some(Self::Key(id.summary_key(number))),
        }
    }
}

impl StoredBlock {
    pub(crate) fn address(&self, number: u16, detail: Detail) -> Option<Address> {
        Address::of(self.id, &self.head, number, detail)
    }
}
