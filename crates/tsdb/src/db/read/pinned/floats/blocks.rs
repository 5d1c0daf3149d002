//! Reads the selected columns of the blocks of one group after the other.
use std::fmt;

use model::TimeRange;
use store::{Borrowed, Store};

use super::series::SeriesBuffers;
use crate::{
    block::{ChainBuffers, Detail, FloatBlock, FloatColumn, PageId},
    db::state::{
        families::head_cache::{KeptHead, ListedBlock},
        pages::Address,
        stored_block::HEAD,
    },
    row::DictionaryId,
};

/// What the blocks of a batch share. It reports no damage, since a group that it cannot read is read again by a merge.
pub(super) struct BlockReader<'s> {
    store: &'s dyn Store,
    /// The last page of each volume, by its dictionary. The next groups mostly need the same one.
    pages: Vec<(DictionaryId, PageId, Borrowed<'s>)>,
    buffers: ChainBuffers,
}

impl fmt::Debug for BlockReader<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BlockReader").finish_non_exhaustive()
    }
}

impl<'s> BlockReader<'s> {
    pub(super) fn new(store: &'s dyn Store) -> Self {
        Self {
            store,
            pages: Vec::new(),
            buffers: ChainBuffers::default(),
        }
    }

    /// Begins a part of `series` with the rows of `listed` in `range`. Returns `None` if that needs a merge.
    pub(super) fn open<'l>(
        &self,
        listed: &'l ListedBlock,
        range: TimeRange,
        series: &mut SeriesBuffers,
    ) -> Option<FloatBlock<'l>> {
        series.add_part(|times| match &listed.head {
            Some(KeptHead::Decoded(head)) => FloatBlock::of(head, range, times),
            Some(KeptHead::Stored(head)) => FloatBlock::decode(head, range, times),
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
        let Some(number) = chunk else {
            return block.read(None, wanted, &mut self.buffers, visit);
        };
        let (store, volume) = (self.store, listed.id.dictionary);
        let get = |key: Vec<u8>| store.get_borrowed(&listed.family, &key).ok().flatten();
        let own;
        let chunk = match Address::of(listed.id, block.head(), number, Detail::Samples)? {
            Address::Key(key) => {
                own = get(key)?;
                &**own
            }
            Address::Page(place) => {
                let is_wanted = |(id, page, _): &(_, _, _)| (*id, *page) == (volume, place.page);
                if !self.pages.iter().any(is_wanted) {
                    self.pages.retain(|(id, ..)| *id != volume);
                    self.pages
                        .push((volume, place.page, get(place.page.key())?));
                }
                let (.., page) = self.pages.iter().find(|one| is_wanted(one))?;
                page.get(place.bytes)?
            }
        };
        block.read(Some((number, chunk)), wanted, &mut self.buffers, visit)
    }
}
