//! A scraped group in memory: its dictionaries and its head, the rows that are not in a segment yet.
use std::{borrow::Cow, iter::successors, sync::Arc};

use model::{GroupKey, Labels, Millis, Outcome, RowHeader, Timestamp};

use crate::{
    activity::MAX_SILENCE,
    db::MAX_AHEAD,
    dictionary::Dictionary,
    error::TsdbError,
    recent_rows::{self, Origin, RecentRows},
    row::{DictionaryId, Ordinal, PackedRow},
};

/// A dictionary with fewer series is never replaced.
const SMALL_DICTIONARY: usize = 256;

/// A dictionary is replaced if fewer than this many of 96 series are in the head …
const MIN_PRESENT: u64 = 56;
/// … and up to this many more, depending on the group's key. Groups that churn together, as in a rollout, then do not
/// replace their dictionaries together, which would make memory rise and fall.
const MIN_PRESENT_SPREAD: u64 = 16;

/// A group is inactive if its newest row is older than this …
const MIN_INACTIVE: Millis = Millis::from_seconds(15 * 60);
/// … and older than this many times the interval between its last rows.
const INACTIVE_INTERVALS: i64 = 4;

/// The number of scraped rows that have entered the head since the database was opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct HeadVersion(pub(crate) u64);

/// A row of the head.
#[derive(Clone, Debug)]
pub(crate) struct HeadRow {
    pub(crate) header: RowHeader,
    /// The generation whose family contains the row's record.
    pub(crate) generation: i64,
    pub(crate) values: PackedRow,
    /// The first version of the head that has the row.
    pub(crate) version: HeadVersion,
    /// The row that earlier versions have in this slot, if a reader of one of them was open.
    pub(crate) replaced: Option<Arc<HeadRow>>,
}

impl HeadRow {
    /// Returns a row that every version of the head has.
    pub(crate) fn new(header: RowHeader, generation: i64, values: PackedRow) -> Self {
        Self {
            header,
            generation,
            values,
            version: HeadVersion::default(),
            replaced: None,
        }
    }

    /// Iterates over the row and those that it has replaced, from the newest to the oldest.
    fn with_replaced(&self) -> impl Iterator<Item = &Self> {
        successors(Some(self), |row| row.replaced.as_deref())
    }
}

/// A scraped group in memory.
#[derive(Debug)]
pub(crate) struct Group {
    pub(crate) key: GroupKey,
    /// Oldest first. New rows use the last; the others stay until their data is in blocks.
    pub(crate) dictionaries: Vec<Dictionary>,
    /// The head, ascending by slot.
    pub(crate) rows: Vec<HeadRow>,
    pub(crate) recent: RecentRows,
    /// The latest version of any row.
    version: HeadVersion,
    /// The latest version of any row that has left the head.
    pub(crate) flushed_version: HeadVersion,
    /// The newest slot that was ever appended.
    pub(crate) last_slot: Option<Timestamp>,
    /// The newest slot whose predecessor may be missing in this database.
    pub(crate) resumed_at: Option<Timestamp>,
    /// The time between the last two rows.
    interval: Option<Millis>,
    /// The number of rows at which the group is flushed.
    pub(crate) flush_threshold: usize,
    /// The number of series in the newest row.
    pub(crate) n_newest: usize,
    /// The slot and the number of series of the newest row that is no failed scrape, if memory has had one.
    pub(crate) last_page: Option<(Timestamp, usize)>,
    /// Whether the newest row ends the target.
    pub(crate) has_ended: bool,
    /// True once the group was removed from the table of groups. Whoever still has it must look it up again.
    pub(crate) evicted: bool,
}

/// What to do with a new row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Placement {
    /// Append it: it is newer than all others.
    Append,
    /// Replace the row at this index: the new row wins its slot.
    Replace(usize),
    /// Ignore it: the existing row of its slot is as good or better.
    Ignore,
}

impl Group {
    /// Creates an empty group.
    ///
    /// Its first flush comes early, by a number derived from the key. Groups that begin together, as after a start, are
    /// then flushed evenly over time, and memory does not rise and fall with all of them.
    pub(crate) fn new(key: GroupKey, dictionary: DictionaryId, rows_per_segment: usize) -> Self {
        let first_threshold = key.0 % rows_per_segment.max(1) as u64 + 1;
        Self {
            key,
            dictionaries: vec![Dictionary::new(dictionary)],
            rows: Vec::new(),
            recent: RecentRows::after(Timestamp::MIN),
            version: HeadVersion::default(),
            flushed_version: HeadVersion::default(),
            last_slot: None,
            resumed_at: None,
            interval: None,
            flush_threshold: first_threshold as usize,
            n_newest: 0,
            last_page: None,
            has_ended: false,
            evicted: false,
        }
    }

    /// Returns the dictionary of new rows.
    pub(crate) fn current(&self) -> &Dictionary {
        self.dictionaries
            .last()
            .expect("a group always has a dictionary")
    }

    pub(crate) fn current_mut(&mut self) -> &mut Dictionary {
        self.dictionaries
            .last_mut()
            .expect("a group always has a dictionary")
    }

    pub(crate) fn dictionary(&self, id: DictionaryId) -> Option<&Dictionary> {
        self.dictionaries.iter().find(|d| d.id == id)
    }

    pub(crate) fn dictionary_mut(&mut self, id: DictionaryId) -> Option<&mut Dictionary> {
        self.dictionaries.iter_mut().find(|d| d.id == id)
    }

    /// Returns the rows that the head had at `version`.
    pub(crate) fn rows_at(&self, version: HeadVersion) -> Cow<'_, [HeadRow]> {
        let (seen, rest) = self.rows.split_at(self.n_rows_until(version));
        let versions = rest.iter().flat_map(HeadRow::with_replaced);
        let mut in_rest = versions.filter(|row| row.version <= version).peekable();
        if in_rest.peek().is_none() {
            return Cow::Borrowed(seen);
        }
        let mut rows = Vec::from_iter(seen.iter().chain(in_rest).cloned());
        rows.dedup_by_key(|row| row.header.slot);
        Cow::Owned(rows)
    }

    /// Returns true if no row has entered the head after `version`.
    pub(crate) fn is_unchanged_since(&self, version: HeadVersion) -> bool {
        self.version <= version
    }

    /// Returns the number of rows before the first one that is newer than `version`.
    pub(crate) fn n_rows_until(&self, version: HeadVersion) -> usize {
        if self.is_unchanged_since(version) {
            return self.rows.len();
        }
        let rows = self.rows.iter();
        rows.take_while(|row| row.version <= version).count()
    }

    /// Returns true if a row of the head uses the dictionary `id`, in any version.
    pub(crate) fn is_in_head(&self, id: DictionaryId) -> bool {
        let mut rows = self.rows.iter().flat_map(HeadRow::with_replaced);
        rows.any(|row| row.values.dictionary() == id)
    }

    /// Returns the ordinals of `labels` in the current dictionary, which gets the series that it lacks.
    ///
    /// If there are new series and the dictionary is mostly unused or `may_add` forbids one of them, a new dictionary
    /// with the ID `next_id` becomes the current one.
    pub(crate) fn define(
        &mut self,
        labels: &[Labels],
        may_add: &dyn Fn(&Labels, GroupKey, DictionaryId) -> bool,
        next_id: impl FnOnce() -> DictionaryId,
    ) -> Vec<Ordinal> {
        let (key, current) = (self.key, self.current());
        let mut new = labels
            .iter()
            .zip(current.find_all(labels))
            .filter_map(|(labels, found)| found.is_none().then_some(labels))
            .peekable();
        let has_new = new.peek().is_some();
        let may_add_all = new.all(|labels| may_add(labels, key, current.id));
        drop(new);
        if has_new && (!may_add_all || self.is_mostly_unused()) {
            self.dictionaries.push(Dictionary::new(next_id()));
        }
        self.current_mut().extend(labels)
    }

    /// Makes room for rows of any slot, with a new dictionary. The head must be empty.
    pub(crate) fn begin_anew(&mut self, id: DictionaryId) {
        self.dictionaries.push(Dictionary::new(id));
        (self.last_slot, self.interval) = (None, None);
        self.recent = RecentRows::after(self.recent.last_slot());
    }

    /// Returns true if no more rows are expected at the instant `now`.
    pub(crate) fn is_inactive(&self, now: Timestamp) -> bool {
        let interval = self.interval.unwrap_or(MIN_INACTIVE).as_millis();
        let wait = Millis::new(interval.saturating_mul(INACTIVE_INTERVALS)).max(MIN_INACTIVE);
        self.last_slot
            .is_some_and(|last| last + wait < now || last > now + MAX_AHEAD)
    }

    /// Returns the number of [active](crate::activity) series, unless only the disk knows it.
    pub(crate) fn n_active(&self, now: Timestamp) -> Option<u64> {
        if self.is_inactive(now) {
            return Some(0);
        }
        let (slot, n_series) = self.last_page?;
        let is_down_for_long = self.last_slot > Some(slot + MAX_SILENCE);
        Some(if is_down_for_long { 0 } else { n_series as u64 })
    }

    /// Returns the dictionaries that no row of the head uses. The current one counts only if the group `is_inactive`, since its next row needs it.
    pub(crate) fn idle_dictionaries(
        &self,
        is_inactive: bool,
    ) -> impl Iterator<Item = DictionaryId> {
        let current = self.current().id;
        let is_idle =
            move |id: &DictionaryId| (is_inactive || *id != current) && !self.is_in_head(*id);
        self.dictionaries.iter().map(|d| d.id).filter(is_idle)
    }

    /// Returns true if fewer than about two thirds of the current dictionary's series are in the head. Absent series
    /// take memory in every row.
    fn is_mostly_unused(&self) -> bool {
        let (n, id) = (self.current().len(), self.current().id);
        if n < SMALL_DICTIONARY {
            return false;
        }
        let rows = self.rows.iter().map(|row| &row.values);
        let rows = rows.filter(|values| values.dictionary() == id && !values.is_empty());
        // Without rows it is unknown which series are used.
        if rows.clone().next().is_none() {
            return false;
        }
        let is_present = |index: &usize| rows.clone().any(|values| values.has(*index));
        let min_present = MIN_PRESENT + self.key.0 % MIN_PRESENT_SPREAD;
        (0..n).filter(is_present).count() < n * min_present as usize / 96
    }

    /// Returns what to do with a row, or an error if it is older than the newest row and has no slot in the head.
    pub(crate) fn placement(&self, header: &RowHeader) -> Result<Placement, TsdbError> {
        let Some(last) = self.last_slot.filter(|last| header.slot <= *last) else {
            return Ok(Placement::Append);
        };
        match self
            .rows
            .binary_search_by_key(&header.slot, |r| r.header.slot)
        {
            Ok(i) if header.stamp.supersedes(&self.rows[i].header.stamp) => {
                Ok(Placement::Replace(i))
            }
            Ok(_) => Ok(Placement::Ignore),
            Err(_) => Err(TsdbError::OutOfOrder {
                group: self.key,
                slot: header.slot,
                last,
            }),
        }
    }

    /// Appends a row with a newer slot than all others.
    pub(crate) fn push(&mut self, row: HeadRow, origin: Origin) {
        self.recent.push(&row.header, origin);
        self.note_newest(&row);
        self.rows.push(row);
    }

    /// Replaces the row at `index` and returns it.
    pub(crate) fn replace(&mut self, index: usize, row: HeadRow) -> HeadRow {
        (self.recent).forget_until(recent_rows::reach(row.header.slot, row.header.at));
        self.note_newest(&row);
        std::mem::replace(&mut self.rows[index], row)
    }

    fn note_newest(&mut self, row: &HeadRow) {
        let slot = row.header.slot;
        self.version = self.version.max(row.version);
        if self.last_slot.is_none_or(|last| slot >= last) {
            self.n_newest = row.values.len();
            self.has_ended = row.header.stamp.outcome == Outcome::End;
            if row.header.stamp.outcome != Outcome::Failed {
                self.last_page = Some((slot, self.n_newest));
            }
            let previous = self.last_slot.filter(|last| *last < slot);
            let distance = previous.map(|last| slot - last);
            if self.last_slot.is_none() || distance > self.interval {
                self.resumed_at = Some(slot);
            }
            self.interval = distance.or(self.interval);
            self.last_slot = Some(slot);
        }
    }
}
