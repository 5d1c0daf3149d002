//! Reads whole rows of a pack, so that they can be stored again.
use std::ops::Range;

use model::{GroupKey, GroupSlice, Millis, TimeRange};

use super::{Obstacle, Obstacles, PackRead};
use crate::table::RowRange;

/// The approximate number of samples in a slice.
const SLICE_SAMPLES: u64 = if cfg!(test) { 50 } else { 2 << 20 };

impl PackRead {
    /// Calls `visit` with the rows that have their slots in the range of the read, as [`Tsdb::receive`](crate::Tsdb::receive) takes them.
    /// It ends early if `visit` returns false. See [`Self::visit_all`] for `download`.
    ///
    /// # Errors
    /// The first pack that cannot be read.
    pub fn visit_rows(
        &mut self,
        mut download: impl FnMut(usize, Range<u64>) -> Vec<u8>,
        mut visit: impl FnMut(GroupSlice) -> bool,
    ) -> Result<(), (usize, Obstacle)> {
        self.complete(&mut download, Self::groups)?;
        for key in self.all_groups() {
            for slots in self.complete(&mut download, |read| read.pieces(key))? {
                let rows = |read: &mut Self| {
                    read.gather(key, RowRange::Slots(slots), None)
                        .map_err(|obstacle| vec![obstacle])
                };
                if !self
                    .complete(&mut download, rows)?
                    .into_iter()
                    .all(&mut visit)
                {
                    return Ok(());
                }
            }
            self.sweep();
        }
        Ok(())
    }

    /// Divides the range into parts of equal length, in which the group `key` has about [`SLICE_SAMPLES`].
    pub(super) fn pieces(&self, key: GroupKey) -> Result<Vec<TimeRange>, Obstacles> {
        let (mut n_samples, mut all) = (0, None::<TimeRange>);
        for (index, parts, selected) in self.searched() {
            if let Some(group) = selected.group(parts, key) {
                n_samples += group
                    .max_samples()
                    .map_err(|obstacle| vec![(index, obstacle)])?;
                let slots = selected.directory.scope.slots;
                all = Some(all.map_or(slots, |all| all.union(slots)));
            }
        }
        let Some(all) = all.and_then(|all| all.intersection(self.range)) else {
            return Ok(Vec::new());
        };
        let n_pieces = n_samples.div_ceil(SLICE_SAMPLES).max(1).cast_signed();
        let length = Millis::new((all.end() - all.start()).as_millis() / n_pieces);
        let piece = |start| TimeRange::new(start, all.end().min(start + length)).ok();
        let next = |last: &TimeRange| {
            piece(last.end() + Millis::new(1)).filter(|_| last.end() < all.end())
        };
        Ok(std::iter::successors(piece(all.start()), next).collect())
    }
}
