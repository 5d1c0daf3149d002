//! The series that a selector matches in one index.
use std::sync::Arc;

use foldhash::{HashMap, fast::RandomState};
use indexmap::IndexMap;
use model::GroupKey;
use roaring::RoaringBitmap;

use crate::{index::SeriesSet, row::DictionaryId};

/// The approximate sizes of a bitmap without its contents, and of an entry in a map.
const BITMAP_BYTES: usize = 128;
const ENTRY_BYTES: usize = 48;

/// Gives equal sets of ordinals one bitmap. The pods of a workload have a metric at the same ordinals, so a query over thousands of them
/// allocates and reads only a few.
#[derive(Debug, Default)]
pub(crate) struct OrdinalSets {
    known: HashMap<Vec<u32>, Arc<RoaringBitmap>>,
    buffer: Vec<u32>,
}

impl OrdinalSets {
    pub(crate) fn get(&mut self, ordinals: impl Iterator<Item = u32>) -> Arc<RoaringBitmap> {
        self.buffer.clear();
        self.buffer.extend(ordinals);
        if let Some(known) = self.known.get(&self.buffer) {
            return Arc::clone(known);
        }
        let sorted = RoaringBitmap::from_sorted_iter(self.buffer.iter().copied());
        let new = Arc::new(sorted.unwrap_or_else(|_| RoaringBitmap::from_iter(&self.buffer)));
        self.known.insert(self.buffer.clone(), Arc::clone(&new));
        new
    }
}

/// Ordinals by group and dictionary, ascending. In a volume, a group has one dictionary.
#[derive(Debug)]
pub(crate) struct FoundSeries {
    /// Identifies the look-up. It changes with the index, and with the blocks of a volume.
    pub(crate) id: u128,
    pub(crate) series: IndexMap<(GroupKey, DictionaryId), Arc<RoaringBitmap>, RandomState>,
    pub(crate) n_series: u64,
    /// The approximate size in memory.
    pub(crate) n_bytes: usize,
}

impl FoundSeries {
    pub(super) fn new(id: u128, all: &SeriesSet) -> Self {
        let mut sets = OrdinalSets::default();
        let series = IndexMap::from_iter(
            all.iter()
                .map(|(key, ordinals)| (*key, sets.get(ordinals.iter()))),
        );
        let bitmaps = sets.known.values();
        let bitmaps = bitmaps.map(|ordinals| BITMAP_BYTES + ordinals.serialized_size());
        Self {
            id,
            n_series: all.values().map(RoaringBitmap::len).sum(),
            n_bytes: series.len() * ENTRY_BYTES + bitmaps.sum::<usize>(),
            series,
        }
    }
}
