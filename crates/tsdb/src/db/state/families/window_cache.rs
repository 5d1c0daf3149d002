//! Keeps the stored part of the long windows that rules read again and again; see `crates/tsdb/src/db/read/pinned/sliding.rs`.
use std::{collections::BTreeMap, sync::Arc};

use model::{GroupKey, Labels, Omitted, Timestamp};
use quick_cache::{Weighter, sync::Cache};
use roaring::RoaringBitmap;

use super::Removals;
use crate::{
    db::state::stored_block::{BlockId, BlockSet},
    row::DictionaryId,
    table::{Column, Table},
};

/// The size of the cache in bytes.
const MAX_BYTES: u64 = 64 << 20;
/// Gives the cache four locks. More would lower the size of the largest entry, which is the share of one lock.
const N_EXPECTED: usize = 4 * 32;
/// The approximate size of an entry or a bitmap without its contents.
const OVERHEAD_BYTES: usize = 256;

/// An entry is `None` if the samples of its window cannot be thinned, so that this is not tried each time.
pub(crate) type WindowCache = Cache<WindowKey, Option<Arc<CachedWindow>>, Bytes>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct WindowKey {
    pub(crate) group: GroupKey,
    /// A hash of the selector, the width of the window and its statistic.
    pub(crate) query: u128,
    /// The latest start of a window that the entry serves. It has all samples up to this time.
    pub(crate) last_start: Timestamp,
}

/// The selected series of some segments, blocks and volumes of a group, merged and thinned.
#[derive(Debug)]
pub(crate) struct CachedWindow {
    /// The ordinals of its columns are indexes into `labels`.
    pub(crate) table: Table,
    pub(crate) labels: Vec<Labels>,
    pub(crate) origin: Origin,
}

/// What a [`CachedWindow`] was made of.
#[derive(Debug)]
pub(crate) struct Origin {
    pub(crate) removals: Removals,
    /// The start and the end of the window that was read.
    pub(crate) start: Timestamp,
    pub(crate) end: Timestamp,
    pub(crate) last_slot: Option<Timestamp>,
    pub(crate) blocks: BlockSet,
    /// The dictionaries of these blocks and of the volumes.
    pub(crate) dictionaries: BTreeMap<DictionaryId, ReadOrdinals>,
}

/// The columns that were read of one dictionary.
#[derive(Debug)]
pub(crate) struct ReadOrdinals {
    pub(crate) selected: RoaringBitmap,
    /// No block that was read has a greater ordinal.
    pub(crate) last_stored: u32,
}

#[derive(Clone)]
pub(crate) struct Bytes;

pub(super) fn new() -> WindowCache {
    Cache::with_weighter(N_EXPECTED, MAX_BYTES, Bytes)
}

impl Weighter<WindowKey, Option<Arc<CachedWindow>>> for Bytes {
    fn weight(&self, _: &WindowKey, window: &Option<Arc<CachedWindow>>) -> u64 {
        (OVERHEAD_BYTES + window.as_deref().map_or(0, CachedWindow::n_bytes)) as u64
    }
}

impl CachedWindow {
    fn n_bytes(&self) -> usize {
        let of_series = |(column, labels): (&Column, &Labels)| {
            let rows = column
                .rows
                .as_range()
                .map_or(column.rows.len() * size_of::<u32>(), |_| 0);
            size_of::<Column>()
                + rows
                + column.values.n_bytes()
                + size_of_val(&column.times[..])
                + column.omitted.len() * size_of::<(u32, Omitted)>()
                + labels.n_bytes()
        };
        let origin = self.origin.blocks.len() * size_of::<(Arc<str>, BlockId)>()
            + self.origin.dictionaries.len() * OVERHEAD_BYTES;
        origin
            + size_of_val(&self.table.rows[..])
            + self
                .table
                .columns
                .iter()
                .zip(&self.labels)
                .map(of_series)
                .sum::<usize>()
    }
}
