//! The downloaded bytes of a pack.
use std::{
    collections::{BTreeMap, btree_map::Entry},
    ops::Range,
};

use model::DynSort as _;
use parking_lot::Mutex;

use super::{
    Obstacle, damaged,
    page::{Page, Section},
};
use crate::codec::Reader;

/// Ranges that are closer than this are downloaded as one, since a request takes as long as about that many bytes.
const MAX_GAP: u64 = if cfg!(test) { 100 } else { 1 << 20 };

#[derive(Debug)]
pub(super) struct Downloaded {
    pub(super) size: u64,
    /// Whether a request costs so little that only the needed bytes are asked for.
    pub(super) is_local: bool,
    /// By their offsets. None contains another one, so their ends ascend, too.
    parts: BTreeMap<u64, Vec<u8>>,
    /// The decoded pages by their offsets, and whether each was used since the last sweep.
    pages: Mutex<BTreeMap<u64, (Page, bool)>>,
}

impl Downloaded {
    pub(super) fn new(size: u64) -> Self {
        Self {
            size,
            is_local: false,
            parts: BTreeMap::new(),
            pages: Mutex::default(),
        }
    }

    pub(super) fn add(&mut self, offset: u64, bytes: Vec<u8>) {
        let end = offset + bytes.len() as u64;
        if self.downloaded(&(offset..end)).is_none() {
            self.parts
                .retain(|start, other| *start < offset || end < start + other.len() as u64);
            self.parts.insert(offset, bytes);
        }
    }

    fn downloaded(&self, range: &Range<u64>) -> Option<&[u8]> {
        let (start, bytes) = self.parts.range(..=range.start).next_back()?;
        bytes.get((range.start - start) as usize..range.end.checked_sub(*start)? as usize)
    }

    /// Fails unless all `ranges` are downloaded.
    pub(super) fn require(&self, mut ranges: Vec<Range<u64>>) -> Result<(), Obstacle> {
        if ranges
            .iter()
            .any(|range| range.is_empty() || range.end > self.size)
        {
            return Err(damaged("a range beyond the pack").into());
        }
        ranges.retain(|range| self.downloaded(range).is_none());
        ranges.dyn_sort_by_key(|range| range.start);
        let max_gap = if self.is_local { 0 } else { MAX_GAP };
        ranges.dedup_by(|next, united| {
            let is_near = next.start <= united.end.saturating_add(max_gap);
            if is_near {
                united.end = united.end.max(next.end);
            }
            is_near
        });
        if ranges.is_empty() {
            Ok(())
        } else {
            Err(Obstacle::Lacks(ranges))
        }
    }

    pub(super) fn get(&self, range: Range<u64>) -> Result<&[u8], Obstacle> {
        self.require(vec![range.clone()])?;
        Ok(self.downloaded(&range).expect("it was just required"))
    }

    /// Returns the entry `number` of `section`.
    pub(super) fn entry(&self, section: &Section, number: u64) -> Result<Vec<u8>, Obstacle> {
        let (range, index) = section.find(number)?;
        let offset = range.start;
        // Threads that read neighboring groups need the same page at the same time, so one of them decodes it for all.
        let mut pages = self.pages.lock();
        let (page, is_used) = match pages.entry(offset) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => place.insert((
                Page::decode(&mut Reader::new(self.get(range)?), offset)?,
                true,
            )),
        };
        *is_used = true;
        Ok(page.get(index)?.to_vec())
    }

    /// Forgets the decoded pages that were not used since the last call. A page often has entries of many groups.
    pub(super) fn sweep(&self) {
        self.pages
            .lock()
            .retain(|_, (_, is_used)| std::mem::take(is_used));
    }
}
