//! Loads the heads of several groups into the cache of the processor together.
//!
//! From a group to its values and labels leads a chain of pointers, each to memory that no query has read lately. One group after the other,
//! a query would mostly wait for these. Here each link is followed for all groups in one short loop, whose loads overlap.
use std::hint::black_box;

use model::{GroupKey, Timestamp};
use parking_lot::MutexGuard;
use roaring::RoaringBitmap;
use smallvec::SmallVec;

use super::{PinnedGroup, PinnedSelection};
use crate::{
    db::read::select::GroupSelection,
    group::{Group, HeadRow},
};

/// What this many groups need fits into the second level of the cache.
pub(super) const GROUPS_AT_ONCE: usize = 16;

/// Some locked groups, each with its selected series.
struct Heads<'p>(SmallVec<[(MutexGuard<'p, Group>, &'p GroupSelection); GROUPS_AT_ONCE]>);

impl Heads<'_> {
    /// Calls `load` for each group. Its result must depend on the memory that is to be loaded.
    fn load(&self, load: impl Fn(&Group, &GroupSelection) -> usize) {
        let all = self.0.iter().map(|(group, series)| load(group, series));
        black_box(all.fold(0, |a, b| a ^ b));
    }
}

impl PinnedSelection {
    /// Iterates over the groups with selected series, ascending, for a caller that [summarizes](Self::summarize) each.
    pub fn groups_to_summarize(&self) -> impl Iterator<Item = GroupKey> {
        let all = self.groups.as_slice();
        (0..all.len())
            .step_by(GROUPS_AT_ONCE)
            .flat_map(move |start| {
                let some = &all[start..all.len().min(start + GROUPS_AT_ONCE)];
                self.lock_heads(some.values()).load(|group, _| {
                    let ends = [group.rows.first(), group.rows.last()];
                    ends.into_iter().flatten().map(load_row).sum::<usize>()
                        ^ group.current().prefetch()
                });
                some.keys().copied()
            })
    }

    /// Loads the labels of the groups `keys`, and their values in the range. For an instant selector, only the `latest` ones are needed.
    pub(super) fn prefetch_samples(&self, keys: &[GroupKey], latest: Option<Timestamp>) {
        let heads = self.lock_heads(keys.iter().filter_map(|key| self.groups.get(key)));
        heads.load(|group, series| group.current().prefetch_pairs(first_ordinal(series)));
        heads.load(|group, _| group.rows.iter().map(load_row).sum());
        heads.load(|group, series| group.current().prefetch_texts(first_ordinal(series)));

        heads.load(|group, series| {
            let needs_one_row = latest.is_some() && series.len() == 1;
            let n_rows = if needs_one_row { 1 } else { usize::MAX };
            let (rows, first) = (group.rows.iter().rev(), first_ordinal(series) as usize);
            let rows = rows.filter(|row| self.range.contains(row.header.at));
            rows.take(n_rows)
                .map(|row| row.values.prefetch(first))
                .sum()
        });
    }

    /// Locks the heads of `groups`. It skips those that are locked, and so waits for none while it holds others.
    fn lock_heads<'p>(&self, groups: impl Iterator<Item = &'p PinnedGroup>) -> Heads<'p> {
        let pinned = groups.filter_map(|group| Some((group.head.as_deref()?, &group.series)));
        let pinned = SmallVec::<[_; GROUPS_AT_ONCE]>::from_iter(pinned);
        // Taking a lock waits for all earlier loads, and looking at it does not.
        black_box(pinned.iter().filter(|(head, _)| head.is_locked()).count());

        let locked =
            (pinned.into_iter()).filter_map(|(head, series)| Some((head.try_lock()?, series)));
        let heads = Heads(locked.collect());
        heads.load(|group, _| {
            let has_changed = self.view.is_overtaken_in(group) | !self.view.sees_all_of(group);
            group.rows.len() ^ group.dictionaries.len() ^ usize::from(has_changed)
        });
        heads
    }
}

/// Returns the first selected ordinal of the newest dictionary.
fn first_ordinal(series: &GroupSelection) -> u32 {
    let newest = series.values().last();
    newest.and_then(RoaringBitmap::min).unwrap_or(0)
}

fn load_row(row: &HeadRow) -> usize {
    usize::from(row.values.has_times())
        + row.values.len()
        + (row.header.at.as_millis() & 1) as usize
}
