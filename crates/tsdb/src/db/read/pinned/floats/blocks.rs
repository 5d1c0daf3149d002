//! Reads the selected columns of the blocks of one group after the other.
use model::TimeRange;
use store::{Borrowed, Store};

use super::{head_scan::HeadScans, series::SeriesBuffers};
use crate::{
    block::{ChainBuffers, Columns, Detail, FloatBlock, FloatColumn, PageId, RowWindow},
    db::state::{
        families::head_cache::{KeptHead, ListedBlock},
        pages::Address,
        stored_block::HEAD,
    },
    row::DictionaryId,
};

/// A group is scanned only if the query needs this many of its blocks. With fewer, a scan would mostly skip unwanted ones.
const MIN_SCANNED_BLOCKS: usize = 4;

/// What the blocks of a batch share. It reports no damage, since a group that it cannot read is read again by a merge.
#[derive(derive_more::Debug)]
#[debug("BlockReader {{ .. }}")]
pub(super) struct BlockReader<'s> {
    store: &'s dyn Store,
    /// The last page of each volume, by its dictionary. The next groups mostly need the same one.
    pages: Vec<(DictionaryId, PageId, Borrowed<'s>)>,
    pub(super) scans: HeadScans<'s>,
    buffers: ChainBuffers,
}

impl<'s> BlockReader<'s> {
    pub(super) fn new(store: &'s dyn Store) -> Self {
        Self {
            store,
            pages: Vec::new(),
            scans: HeadScans::default(),
            buffers: ChainBuffers::default(),
        }
    }

    /// Begins a part of `series` with the rows in `range` of `listed`, one of the `n_blocks` of its group. Returns `None` if that needs a merge.
    pub(super) fn open<'l>(
        &mut self,
        (listed, n_blocks): (&'l ListedBlock, usize),
        range: TimeRange,
        series: &mut SeriesBuffers,
    ) -> Option<FloatBlock<'l>> {
        series.add_part(|times| match &listed.head {
            Some(KeptHead::Decoded(head)) => FloatBlock::of(head, range, times),
            Some(KeptHead::Stored(head)) => FloatBlock::decode(head, range, times),
            None if listed.is_inline
                && n_blocks >= MIN_SCANNED_BLOCKS
                && let Some(head) = self.scans.head(self.store, listed) =>
            {
                FloatBlock::decode(&head, range, times)
            }
            None => {
                let key = listed.id.key(HEAD).bytes();
                let head = self.store.get_borrowed(&listed.family, &key).ok()??;
                FloatBlock::decode(&head, range, times)
            }
        })
    }

    /// Passes the `wanted` columns in a `chunk` of `block` to `visit`. Returns `None` if that needs a merge.
    pub(super) fn read(
        &mut self,
        (listed, block): (&ListedBlock, &FloatBlock<'_>),
        chunk: Option<u16>,
        wanted: &[u32],
        visit: impl FnMut(FloatColumn<'_>) -> Option<()>,
    ) -> Option<()> {
        let FloatBlock { head, rows } = block;
        let Some(number) = chunk else {
            return Columns::of_head(head)?.read(rows, wanted, &mut self.buffers, visit);
        };
        let address = Address::of(listed.id, head, number, Detail::Samples)?;
        let chunk = (&address, head.chunk_ordinals(number));
        self.read_chunk(
            (&listed.family, listed.id.dictionary),
            chunk,
            rows,
            wanted,
            visit,
        )
    }

    /// The same for the chunk at `address`, whose columns have `ordinals` in `dictionary`.
    pub(super) fn read_chunk(
        &mut self,
        (family, dictionary): (&str, DictionaryId),
        (address, ordinals): (&Address, &[u32]),
        rows: &RowWindow,
        wanted: &[u32],
        visit: impl FnMut(FloatColumn<'_>) -> Option<()>,
    ) -> Option<()> {
        let store = self.store;
        let get = |key: &[u8]| store.get_borrowed(family, key).ok().flatten();
        let own;
        let chunk = match address {
            Address::Key(key) => {
                own = get(key)?;
                &**own
            }
            Address::Page(place) => {
                let is_wanted =
                    |(id, page, _): &(_, _, _)| (*id, *page) == (dictionary, place.page);
                if !self.pages.iter().any(is_wanted) {
                    self.pages.retain(|(id, ..)| *id != dictionary);
                    self.pages
                        .push((dictionary, place.page, get(&place.page.key())?));
                }
                let (.., page) = self.pages.iter().find(|one| is_wanted(one))?;
                page.get(place.bytes.clone())?
            }
        };
        Columns::of_chunk(chunk, ordinals)?.read(rows, wanted, &mut self.buffers, visit)
    }
}
