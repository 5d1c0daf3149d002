//! The head: the groups in memory, with their dictionaries, their unflushed rows and the index of their series.
pub(crate) mod backlog;
pub(crate) mod dictionary_ids;
pub(crate) mod generations;
mod readers;
mod running_digests;

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering::SeqCst},
    },
};

use foldhash::HashMap;
use model::{GroupKey, Timestamp};
use parking_lot::{Mutex, RwLock};

use self::{
    backlog::Backlog, dictionary_ids::DictionaryIds, generations::Generations, readers::Readers,
};
use crate::{
    dictionary::Dictionary,
    group::Group,
    index::ActiveIndex,
    keys::FamilyKind,
    pushed::{Hidden, Page, PushedGroup},
    recent_rows::RecentRows,
    row::DictionaryId,
};

/// The number of low bits of a batch's sequence number that count the batches of one run of the process. The bits above
/// are the first dictionary ID of the run, which is greater than those of earlier runs.
const SEQUENCE_BITS: u32 = 31;

/// Everything that a database has in memory of its samples and series.
#[derive(Debug)]
pub(crate) struct Head {
    pub(crate) groups: RwLock<HashMap<GroupKey, Arc<Mutex<Group>>>>,
    pub(crate) pushed_groups: RwLock<HashMap<GroupKey, Arc<Mutex<PushedGroup>>>>,
    pub(crate) index: RwLock<ActiveIndex>,
    pub(crate) generations: Mutex<Generations>,
    pub(crate) dictionary_ids: Mutex<DictionaryIds>,
    pub(crate) readers: Mutex<Readers>,
    /// The groups that have enough rows for a segment.
    pub(crate) flush_queue: Mutex<Vec<GroupKey>>,
    pub(crate) rows_per_segment: usize,
    /// Less than all sequence numbers of this run and greater than those of earlier runs.
    pub(crate) first_sequence: u64,
    /// An upper bound of the times of the pushed samples that are stored, but not part of a running digest.
    pub(crate) undigested_until: AtomicI64,
    /// An upper bound of the slots of the stored rows of scraped groups that are not in memory.
    pub(crate) unlisted_until: AtomicI64,
    pub(crate) hidden: Mutex<Hidden>,
    pub(crate) backlog: Mutex<Backlog>,
}

impl Head {
    /// Returns a head without groups.
    pub(crate) fn new(
        dictionary_ids: DictionaryIds,
        rows_per_segment: usize,
        now: Timestamp,
    ) -> Self {
        Self {
            groups: RwLock::default(),
            pushed_groups: RwLock::default(),
            index: RwLock::default(),
            generations: Mutex::new(Generations::new(now)),
            first_sequence: u64::from(dictionary_ids.next().0) << SEQUENCE_BITS,
            dictionary_ids: Mutex::new(dictionary_ids),
            readers: Mutex::default(),
            flush_queue: Mutex::default(),
            rows_per_segment,
            undigested_until: AtomicI64::new(i64::MIN),
            unlisted_until: AtomicI64::new(i64::MIN),
            hidden: Mutex::default(),
            backlog: Mutex::default(),
        }
    }

    /// Returns the scraped group `key` if it is in memory.
    pub(crate) fn group(&self, key: GroupKey) -> Option<Arc<Mutex<Group>>> {
        self.groups.read().get(&key).cloned()
    }

    /// Returns the scraped group `key`, which is created if it is not in memory.
    pub(crate) fn group_or_new(&self, key: GroupKey) -> Arc<Mutex<Group>> {
        if let Some(group) = self.group(key) {
            return group;
        }
        let new = || {
            let dictionary = self.dictionary_ids.lock().allocate();
            let mut group = Group::new(key, dictionary, self.rows_per_segment);
            let stored_until = self.unlisted_until.load(SeqCst);
            group.recent = RecentRows::after(Timestamp::from_millis(stored_until));
            Arc::new(Mutex::new(group))
        };
        self.groups.write().entry(key).or_insert_with(new).clone()
    }

    /// Returns the pushed group `key` if it is in memory.
    pub(crate) fn pushed_group(&self, key: GroupKey) -> Option<Arc<Mutex<PushedGroup>>> {
        if !key.is_pushed() {
            return None;
        }
        self.pushed_groups.read().get(&key).cloned()
    }

    pub(crate) fn pushed_group_or_new(&self, key: GroupKey) -> Arc<Mutex<PushedGroup>> {
        if let Some(group) = self.pushed_group(key) {
            return group;
        }
        let new = || {
            let group = PushedGroup::new(key, self.first_sequence, self.new_running_digest());
            Arc::new(Mutex::new(group))
        };
        let mut groups = self.pushed_groups.write();
        groups.entry(key).or_insert_with(new).clone()
    }

    pub(crate) fn all_groups(&self) -> Vec<Arc<Mutex<Group>>> {
        self.groups.read().values().cloned().collect()
    }

    pub(crate) fn all_pushed_groups(&self) -> Vec<Arc<Mutex<PushedGroup>>> {
        self.pushed_groups.read().values().cloned().collect()
    }

    /// Calls `visit` with each dictionary of a group that is in memory.
    pub(crate) fn for_each_dictionary(&self, key: GroupKey, mut visit: impl FnMut(&Dictionary)) {
        if let Some(group) = self.pushed_group(key) {
            let group = group.lock();
            group.pages.iter().for_each(|page| visit(&page.dictionary));
        } else if let Some(group) = self.group(key) {
            group.lock().dictionaries.iter().for_each(visit);
        }
    }

    pub(crate) fn is_in_memory(&self, group: GroupKey, id: DictionaryId) -> bool {
        let mut is_found = false;
        self.for_each_dictionary(group, |dictionary| is_found |= dictionary.id == id);
        is_found
    }

    /// Removes the dictionaries of a group from memory that have data only in blocks, now that `period` is compacted.
    ///
    /// The current dictionary is removed only together with all others.
    pub(crate) fn release_compacted(&self, key: GroupKey, period: i64) {
        self.release_pages(key, FamilyKind::Segments.start(period), |page| {
            page.periods.remove(&period);
        });
        self.remove_dictionaries(key, |group| {
            let has_segments = |last_period: Option<i64>| last_period.is_some_and(|p| p > period);
            let unused = group
                .dictionaries
                .iter()
                .filter(|d| !group.is_in_head(d.id) && !has_segments(d.last_period));
            let mut unused: BTreeSet<DictionaryId> = unused.map(|d| d.id).collect();
            if unused.len() < group.dictionaries.len() {
                unused.remove(&group.current().id);
            }
            unused
        });
    }

    /// Removes the pages of a group from memory that no head and no period needs after `release`, and the group if none is left.
    /// Closes those in which most series are silent `since`.
    pub(crate) fn release_pages(
        &self,
        key: GroupKey,
        since: Timestamp,
        release: impl FnMut(&mut Page),
    ) {
        let mut groups = self.pushed_groups.write();
        let Some(group) = groups.get(&key).cloned() else {
            return;
        };
        let mut group = group.lock();
        group.pages.iter_mut().for_each(release);
        let removed = group.remove_unused_pages(since);
        if !removed.is_empty() {
            self.hide_until(group.digest.evicted_until());
        }
        let mut index = self.index.write();
        for dictionary in removed {
            index.remove(&dictionary);
        }
        if group.pages.is_empty() {
            self.note_undigested(group.digest.evicted_until());
            group.evicted = true;
            groups.remove(&key);
        }
    }

    /// Removes those dictionaries of a group from memory that `choose` returns, and the group if none is left.
    pub(crate) fn remove_dictionaries(
        &self,
        key: GroupKey,
        choose: impl FnOnce(&Group) -> BTreeSet<DictionaryId>,
    ) {
        let mut groups = self.groups.write();
        let Some(group) = groups.get(&key).cloned() else {
            return;
        };
        let mut group = group.lock();
        let removed = choose(&group);
        let mut index = self.index.write();
        group.dictionaries.retain(|dictionary| {
            let is_removed = removed.contains(&dictionary.id);
            if is_removed {
                index.remove(dictionary);
            }
            !is_removed
        });
        group.dictionaries.shrink_to_fit();
        if group.dictionaries.is_empty() {
            (self.unlisted_until).fetch_max(group.recent.last_slot().as_millis(), SeqCst);
            group.evicted = true;
            groups.remove(&key);
        }
    }

    /// Tells the dictionaries in memory that `day` has no label sets. Transfers and late pushes may still write to that day.
    pub(crate) fn forget_labels_of(&self, day: i64) {
        for group in self.all_groups() {
            for dictionary in &mut group.lock().dictionaries {
                dictionary.forget_day(day);
            }
        }
        for group in self.all_pushed_groups() {
            for page in &mut group.lock().pages {
                page.dictionary.forget_day(day);
            }
        }
    }

    /// Records that rows of the scraped group `key` up to `slot` are about to be stored past the head.
    pub(super) fn forget_recent_rows(&self, key: GroupKey, slot: Timestamp) {
        // Under this lock, the group is neither created nor evicted.
        let groups = self.groups.read();
        if let Some(group) = groups.get(&key) {
            group.lock().recent.forget_until(slot);
        } else {
            self.unlisted_until.fetch_max(slot.as_millis(), SeqCst);
        }
    }

    /// Records that pushed samples up to `until` were stored which no page knows.
    pub(super) fn hide_until(&self, until: Timestamp) {
        let mut hidden = self.hidden.lock();
        *hidden = Hidden {
            version: hidden.version + 1,
            until: hidden.until.max(until),
        };
    }

    /// Adds the labels of series that do not pass through the active index.
    pub(crate) fn add_to_catalog<'a>(&self, labels: impl Iterator<Item = (&'a str, &'a str)>) {
        let catalog = &mut self.index.write().catalog;
        labels.for_each(|(name, value)| catalog.insert(name, value));
    }
}
