//! Loads the heads of several groups into the cache of the processor together.
//!
//! From a group to its values and labels leads a chain of pointers, each to memory that no query has read lately. One group after the other,
//! a query would mostly wait for these. Here each link is followed for all groups in one short loop, whose loads overlap.
use std::hint::black_box;

use model::{GroupKey, Timestamp};
use parking_lot::{Mutex, MutexGuard};
use roaring::RoaringBitmap;
use smallvec::SmallVec;

use super::{PinnedGroup, PinnedSelection};
use crate::{
    db::read::select::GroupSelection,
    group::{Group, HeadRow},
    pushed::{Page, PushedGroup},
};

/// What this many groups need fits into the second level of the cache.
pub(super) const GROUPS_AT_ONCE: usize = 16;

/// Some locked groups, each with its selected series.
struct Heads<'p, G>(SmallVec<[(MutexGuard<'p, G>, &'p GroupSelection); GROUPS_AT_ONCE]>);

impl<'p, G> Heads<'p, G> {
    /// Locks `heads`. It skips those that are locked, and so waits for none while it holds others.
    fn lock(heads: impl Iterator<Item = (&'p Mutex<G>, &'p GroupSelection)>) -> Self {
        let heads = SmallVec::<[_; GROUPS_AT_ONCE]>::from_iter(heads);
        // Taking a lock waits for all earlier loads, and looking at it does not.
        black_box(heads.iter().filter(|(head, _)| head.is_locked()).count());

        let locked =
            (heads.into_iter()).filter_map(|(head, series)| Some((head.try_lock()?, series)));
        Self(locked.collect())
    }

    /// Calls `load` for each group. Its result must depend on the memory that is to be loaded.
    fn load(&self, load: impl Fn(&G, &GroupSelection) -> usize) {
        let all = self.0.iter().map(|(group, series)| load(group, series));
        black_box(all.fold(0, |a, b| a ^ b));
    }
}

impl Heads<'_, PushedGroup> {
    /// Calls `load` for the last page of each group. That is the only one of a small group.
    fn load_page(&self, load: impl Fn(&Page, &GroupSelection) -> usize) {
        self.load(|group, series| group.pages.last().map_or(0, |page| load(page, series)));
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
                lock_pushed(some.values()).load_page(|page, _| {
                    page.dictionary.prefetch() ^ usize::from(page.head.oldest().is_some())
                });
                some.keys().copied()
            })
    }

    /// Loads the labels of the groups `keys`, and their values in the range. For an instant selector, only the `latest` ones are needed.
    pub(super) fn prefetch_samples(&self, keys: &[GroupKey], latest: Option<Timestamp>) {
        let groups = keys.iter().filter_map(|key| self.groups.get(key));
        let groups = SmallVec::<[_; GROUPS_AT_ONCE]>::from_iter(groups);
        let n_rows = |series: &GroupSelection| match latest {
            Some(_) if series.len() == 1 => 1,
            _ => usize::MAX,
        };

        let heads = self.lock_heads(groups.iter().copied());
        heads.load(|group, series| group.current().prefetch_pairs(first_ordinal(series)));
        heads.load(|group, _| group.rows.iter().map(load_row).sum());
        heads.load(|group, series| group.current().prefetch_texts(first_ordinal(series)));
        heads.load(|group, series| {
            let (rows, first) = (group.rows.iter().rev(), first_ordinal(series) as usize);
            let rows = rows.filter(|row| self.range.contains(row.header.at));
            rows.take(n_rows(series))
                .map(|row| row.values.prefetch(first))
                .sum()
        });
        drop(heads);

        let pushed = lock_pushed(groups.into_iter());
        pushed.load_page(|page, series| page.dictionary.prefetch_pairs(first_ordinal(series)));
        pushed.load_page(|page, _| page.head.prefetch_runs());
        pushed.load_page(|page, series| page.dictionary.prefetch_texts(first_ordinal(series)));
        pushed.load_page(|page, series| page.head.prefetch_values(self.range, n_rows(series)));
    }

    /// Locks the heads of the scraped ones among `groups`.
    fn lock_heads<'p>(&self, groups: impl Iterator<Item = &'p PinnedGroup>) -> Heads<'p, Group> {
        let heads =
            Heads::lock(groups.filter_map(|group| Some((group.head.as_deref()?, &group.series))));
        heads.load(|group, _| {
            let has_changed = self.view.is_overtaken_in(group) | !self.view.sees_all_of(group);
            group.rows.len() ^ group.dictionaries.len() ^ usize::from(has_changed)
        });
        heads
    }
}

/// Locks the heads of the pushed ones among `groups`.
fn lock_pushed<'p>(groups: impl Iterator<Item = &'p PinnedGroup>) -> Heads<'p, PushedGroup> {
    let groups = groups.filter(|group| !group.is_only_sealed);
    Heads::lock(groups.filter_map(|group| Some((group.pushed.as_deref()?, &group.series))))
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
