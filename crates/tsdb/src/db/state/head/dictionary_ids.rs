//! Dictionary IDs. An ID is never reused, not even after a crash.
//!
//! A group that returns after it was evicted gets a dictionary with a new ID, since stored data still refers to the old
//! one. IDs are reserved in the store before they are used.
use store::{Batch, Store};

use crate::{db::state::stored_block::BlockId, error::TsdbError, keys::META, row::DictionaryId};

const KEY: &[u8] = b"next dictionary";
/// How many IDs are reserved at a time: more than are used between two calls of [`super::Tsdb::maintain`].
const RESERVE: u32 = 1 << 16;
/// Marks the position of a block as that of a transfer. No slot is this large.
const RECEIVED: i64 = 1 << 62;
/// The low bits of such a position, which count the blocks of the transfer.
const BLOCK_BITS: u32 = 30;

/// Allocates dictionary IDs in ascending order.
#[derive(Debug)]
pub(crate) struct DictionaryIds {
    next: u32,
    reserved: u32,
    /// The IDs of the transfer that is in progress, ascending.
    receiving: Vec<u32>,
}

/// The dictionaries whose data a reader sees: those that existed when it began to look for series.
///
/// Data of a later dictionary would have rows without the selected series, as if these had ended.
#[derive(Clone, Debug)]
pub(crate) struct KnownDictionaries {
    next: u32,
    receiving: Vec<u32>,
}

/// Returns the position of the first block of the transfer that has allocated `id` for itself.
pub(crate) fn first_position(id: DictionaryId) -> i64 {
    RECEIVED | i64::from(id.0) << BLOCK_BITS
}

impl KnownDictionaries {
    /// Returns false for a block of a later dictionary, and for scraped rows of a later transfer, which may have added series to a known one.
    pub(crate) fn contains_block(&self, block: BlockId) -> bool {
        let is_received = block.position >= RECEIVED && !block.group.is_pushed();
        self.contains(block.dictionary)
            && (!is_received || self.contains(DictionaryId((block.position >> BLOCK_BITS) as u32)))
    }

    pub(crate) fn contains(&self, id: DictionaryId) -> bool {
        id.0 < self.next && self.receiving.binary_search(&id.0).is_err()
    }
}

impl DictionaryIds {
    /// Continues after the IDs that earlier runs reserved.
    pub(crate) fn load(store: &dyn Store) -> Result<Self, TsdbError> {
        let stored = store.get(META, KEY)?;
        let stored = stored.and_then(|value| Some(u32::from_be_bytes(value.try_into().ok()?)));
        let next = stored.unwrap_or(0);
        let mut ids = Self {
            next,
            reserved: next,
            receiving: Vec::new(),
        };
        ids.reserve(store)?;
        Ok(ids)
    }

    /// Reserves more IDs if half of them are used.
    pub(crate) fn reserve(&mut self, store: &dyn Store) -> Result<(), TsdbError> {
        if self.reserved.saturating_sub(self.next) > RESERVE / 2 {
            return Ok(());
        }
        let reserved = self.next.saturating_add(RESERVE);
        let mut batch = Batch::new();
        batch.put(META, KEY, reserved.to_be_bytes());
        store.write(batch)?;
        self.reserved = reserved;
        Ok(())
    }

    /// Returns the ID that [`DictionaryIds::allocate`] returns next.
    pub(crate) fn next(&self) -> DictionaryId {
        DictionaryId(self.next)
    }

    /// Returns an ID that was never used.
    pub(crate) fn allocate(&mut self) -> DictionaryId {
        let id = DictionaryId(self.next);
        self.next = self.next.saturating_add(1);
        id
    }

    /// Returns an ID that was never used. New readers do not see its data until [`DictionaryIds::end_transfer`].
    pub(crate) fn allocate_for_transfer(
        &mut self,
        store: &dyn Store,
    ) -> Result<DictionaryId, TsdbError> {
        self.reserve(store)?;
        let id = self.allocate();
        self.receiving.push(id.0);
        Ok(id)
    }

    /// Makes the data of the transfer visible to new readers.
    pub(crate) fn end_transfer(&mut self) {
        self.receiving = Vec::new();
    }

    /// Returns the dictionaries that exist now.
    pub(crate) fn known(&self) -> KnownDictionaries {
        KnownDictionaries {
            next: self.next,
            receiving: self.receiving.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use store::MemoryStore;

    use super::*;

    #[test]
    fn no_id_is_allocated_twice() {
        let store = MemoryStore::new();
        store.create_family(META).unwrap();
        let mut ids = DictionaryIds::load(&store).unwrap();
        let mut last = ids.allocate();
        for _ in 0..3 {
            for _ in 0..RESERVE {
                ids.reserve(&store).unwrap();
                assert!(ids.allocate() > last);
                last.0 += 1;
            }
            ids = DictionaryIds::load(&store).unwrap();
            let next = ids.allocate();
            assert!(next > last);
            last = next;
        }
    }

    #[test]
    fn a_reader_knows_the_dictionaries_that_existed_when_it_began() {
        let store = MemoryStore::new();
        store.create_family(META).unwrap();
        let mut ids = DictionaryIds::load(&store).unwrap();
        let before = ids.allocate();
        let at_first = ids.known();
        let received = ids.allocate_for_transfer(&store).unwrap();
        let later = ids.allocate();
        let meanwhile = ids.known();
        ids.end_transfer();
        let afterwards = ids.known();
        let contains =
            |known: &KnownDictionaries| [before, received, later].map(|id| known.contains(id));
        assert_eq!(contains(&at_first), [true, false, false]);
        assert_eq!(contains(&meanwhile), [true, false, true]);
        assert_eq!(contains(&afterwards), [true; 3]);
    }
}
