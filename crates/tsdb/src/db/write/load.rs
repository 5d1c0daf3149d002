//! Restores the head, the dictionaries and the active index from the store when the database is opened.
mod pushed;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use model::{GroupKey, TimeRange, Timestamp};
use parking_lot::Mutex;
use rayon::prelude::*;

use self::pushed::LoadedPushedGroup;
use super::flush_marks::FlushMark;
use crate::{
    db::{
        MAX_SLOT_DISTANCE, Tsdb,
        state::damage::{TRUNCATED, unless_corrupt},
    },
    dictionary::Dictionary,
    error::TsdbError,
    group::{Group, HeadRow},
    keys::{DATA, FamilyKind, GroupKeyRange, KeyParts},
    recent_rows::{Origin, RecentRows},
    record,
    row::{DictionaryId, Ordinal, PackedRow, RowValues},
};

/// Loads all groups, on all cores: each thread loads those in one range of keys.
pub(crate) fn load_head(db: &Tsdb) -> Result<(), TsdbError> {
    db.times.load_range(&*db.store, &db.damage)?;
    db.damage.load_losses()?;
    let families = db.store.families()?;
    record_store_damage(db, &families)?;
    for period in FamilyKind::Segments.spans(&families) {
        db.times.note_active_row(FamilyKind::Segments.start(period));
    }
    for generation in FamilyKind::Rows.spans(&families) {
        db.head.generations.lock().load(generation, 0);
    }
    let ranges = Vec::from_iter(GroupKeyRange::split(rayon::current_num_threads()));
    ranges
        .into_par_iter()
        .try_for_each(|range| load_groups(db, &families, range))
}

/// Records the damage that the store repaired when it was opened: log records that were not flushed are lost.
fn record_store_damage(db: &Tsdb, families: &[String]) -> Result<(), TsdbError> {
    let first = FamilyKind::Rows.spans(families).first().copied();
    let first = first.unwrap_or_else(|| FamilyKind::Rows.span_at(db.times.now()));
    let range = FamilyKind::Rows
        .range(first)
        .union(TimeRange::at(db.times.now()));
    let mut damage = db.store.take_damage().into_iter().map(TsdbError::from);
    damage.try_for_each(|error| db.damage.record_loss(None, range, &error))
}

/// Loads the groups in `range`.
fn load_groups(db: &Tsdb, families: &[String], range: GroupKeyRange) -> Result<(), TsdbError> {
    let mut groups = LoadedGroups::default();
    for period in FamilyKind::Segments.spans(families) {
        groups.load_segment_marks(db, period, range)?;
    }
    let generations = FamilyKind::Rows.spans(families);
    // All marks come before the rows, since they tell which rows to skip.
    for generation in &generations {
        for mark in db.flush_marks(&FamilyKind::Rows.family(*generation), range)? {
            groups.add_mark(db, &mark, None);
        }
    }
    for generation in generations {
        groups.load_rows(db, generation, range)?;
    }
    for day in std::mem::take(&mut groups.days) {
        groups.load_dictionaries(db, day, range)?;
    }
    for (key, group) in groups.scraped {
        let group = Arc::new(Mutex::new(group.into_group(db, key)));
        db.head.groups.write().insert(key, group);
    }
    for (key, group) in groups.pushed {
        let group = group.into_group(db, key);
        // A group may have marks whose data was compacted.
        if !group.pages.is_empty() {
            let group = Arc::new(Mutex::new(group));
            db.head.pushed_groups.write().insert(key, group);
        }
    }
    Ok(())
}

/// The groups in one range of keys while they are loaded.
#[derive(Default)]
struct LoadedGroups {
    scraped: HashMap<GroupKey, LoadedGroup>,
    pushed: HashMap<GroupKey, LoadedPushedGroup>,
    /// The days whose families contain the dictionaries.
    days: BTreeSet<i64>,
}

impl LoadedGroups {
    /// Adds a mark of the segments of `period`, or without one, of the log.
    fn add_mark(&mut self, db: &Tsdb, mark: &FlushMark, period: Option<i64>) {
        if mark.group.is_pushed() {
            let group = self.pushed.entry(mark.group).or_default();
            group.add_mark(db, mark);
            match period {
                Some(period) if mark.is_evicted => {
                    (db.times).note_inactive_sample(FamilyKind::Segments.start(period + 1));
                }
                Some(period) => group.add_period(mark.dictionary, period),
                None => {}
            }
        } else {
            let group = self.scraped.entry(mark.group).or_default();
            group.add_mark(db, mark);
            if let Some(last_slot) = mark.newest.filter(|_| mark.is_evicted) {
                db.times.note_inactive_sample(last_slot + MAX_SLOT_DISTANCE);
            } else if period.is_some() {
                group.dictionary(mark.dictionary).last_period = period;
            }
        }
    }

    /// Loads the marks of a family of segments, whose dictionaries must be in memory unless they were evicted.
    fn load_segment_marks(
        &mut self,
        db: &Tsdb,
        period: i64,
        range: GroupKeyRange,
    ) -> Result<(), TsdbError> {
        let start = FamilyKind::Segments.start(period);
        self.days.insert(FamilyKind::Series.span_at(start));
        for mark in db.flush_marks(&FamilyKind::Segments.family(period), range)? {
            self.add_mark(db, &mark, Some(period));
        }
        Ok(())
    }

    /// Loads the records of a generation, except for those that are flushed.
    fn load_rows(
        &mut self,
        db: &Tsdb,
        generation: i64,
        range: GroupKeyRange,
    ) -> Result<(), TsdbError> {
        let family = FamilyKind::Rows.family(generation);
        let mut damaged = Vec::new();
        for entry in db.store.scan_once(&family, range.keys(&[DATA]))? {
            let Ok((key, value)) = unless_corrupt(entry)?.map_err(|error| damaged.push(error))
            else {
                continue;
            };
            let mut parts = KeyParts(&key);
            let (tag, group) = (parts.tag(), parts.group());
            if let Some(group) = group.filter(|group| group.is_pushed()) {
                let group = self.pushed.entry(group).or_default();
                group.load_batch(db, generation, (&key, &value), &mut self.days)?;
                continue;
            }
            let (Some(_), Some(group), Some(slot)) = (tag, group, parts.time()) else {
                db.damage
                    .report(&TsdbError::corrupt(&family, "a row's key", TRUNCATED));
                continue;
            };
            let (header, values) = match record::decode(slot, &value) {
                Ok(row) => row,
                Err(source) => {
                    let what = format!("the row of group {group} at {slot}");
                    let error = TsdbError::corrupt(&family, what, source);
                    db.damage
                        .record_loss(Some(group), TimeRange::at(slot), &error)?;
                    continue;
                }
            };
            let row = HeadRow::new(header, generation, values);
            let group = self.scraped.entry(group).or_default();
            if group.add_row(db, row) {
                self.days.insert(FamilyKind::Series.span_at(slot));
            }
        }
        let range = FamilyKind::Rows.range(generation);
        damaged
            .iter()
            .try_for_each(|error| db.damage.record_loss(None, range, error))
    }

    /// Loads the label sets that the family of `day` contains for the dictionaries in memory.
    fn load_dictionaries(
        &mut self,
        db: &Tsdb,
        day: i64,
        range: GroupKeyRange,
    ) -> Result<(), TsdbError> {
        let family = FamilyKind::Series.family(day);
        let mut damaged = Vec::new();
        for entry in db.store.scan_once(&family, range.keys(&[]))? {
            let Ok((key, value)) = unless_corrupt(entry)?.map_err(|error| damaged.push(error))
            else {
                continue;
            };
            let mut parts = KeyParts(&key);
            let (Some(group), Some(id), Some(first)) =
                (parts.group(), parts.dictionary(), parts.u32())
            else {
                let error = TsdbError::corrupt(&family, "a dictionary's key", TRUNCATED);
                db.damage.report(&error);
                continue;
            };
            let dictionaries = match self.pushed.get_mut(&group) {
                Some(group) => Some(&mut group.dictionaries),
                None => self.scraped.get_mut(&group).map(|g| &mut g.dictionaries),
            };
            let Some(dictionary) = dictionaries.and_then(|d| d.get_mut(&id)) else {
                continue;
            };
            if let Err(source) = dictionary.load(day, first, &value) {
                dictionary.damaged = true;
                let what = format!("dictionary {} of group {group} from {first}", id.0);
                let error = TsdbError::corrupt(&family, what, source);
                db.damage
                    .record_loss(Some(group), FamilyKind::Series.range(day), &error)?;
            }
        }
        if !damaged.is_empty() {
            // Any dictionary may lack label sets, and no ordinal may be assigned twice.
            let scraped = self.scraped.values_mut();
            let scraped = scraped.flat_map(|group| group.dictionaries.values_mut());
            let pushed = self.pushed.values_mut();
            let pushed = pushed.flat_map(|group| group.dictionaries.values_mut());
            scraped
                .chain(pushed)
                .for_each(|dictionary| dictionary.damaged = true);
        }
        let range = FamilyKind::Series.range(day);
        damaged
            .iter()
            .try_for_each(|error| db.damage.record_loss(None, range, error))
    }
}

/// A scraped group while it is loaded.
#[derive(Default)]
struct LoadedGroup {
    /// The last flushed slot of each dictionary.
    flushed: BTreeMap<DictionaryId, Timestamp>,
    rows: BTreeMap<Timestamp, HeadRow>,
    dictionaries: BTreeMap<DictionaryId, Dictionary>,
}

impl LoadedGroup {
    fn add_mark(&mut self, db: &Tsdb, mark: &FlushMark) {
        if let Some(newest) = mark.newest {
            db.times.extend(newest);
            let slot = Timestamp::from_millis(mark.position);
            let flushed = self.flushed.entry(mark.dictionary).or_insert(slot);
            *flushed = slot.max(*flushed);
        }
    }

    fn dictionary(&mut self, id: DictionaryId) -> &mut Dictionary {
        let new = || Dictionary::new(id);
        self.dictionaries.entry(id).or_insert_with(new)
    }

    /// Adds a row if it wins its slot. Returns false if the row is flushed.
    fn add_row(&mut self, db: &Tsdb, row: HeadRow) -> bool {
        let (slot, id) = (row.header.slot, row.values.dictionary());
        if self.flushed.get(&id).is_some_and(|last| slot <= *last) {
            return false;
        }
        self.dictionary(id);
        let existing = self.rows.get(&slot);
        if existing.is_none_or(|existing| row.header.stamp.supersedes(&existing.header.stamp)) {
            db.times.extend(row.header.at);
            db.times.note_active_row(slot);
            self.rows.insert(slot, row);
        }
        true
    }

    /// Returns the group and adds its series to the active index.
    fn into_group(self, db: &Tsdb, key: GroupKey) -> Group {
        let id = db.head.dictionary_ids.lock().allocate();
        let mut group = Group::new(key, id, db.head.rows_per_segment);
        if self.can_continue(db) {
            group.dictionaries.clear();
        }
        let loaded = self.dictionaries.into_values();
        group.dictionaries.splice(..0, loaded);
        group.dictionaries.iter_mut().for_each(Dictionary::sort);
        let mut index = db.head.index.write();
        for dictionary in &mut group.dictionaries {
            index.add(key, dictionary);
        }
        drop(index);
        group.last_slot = self.flushed.into_values().max();
        group.recent = RecentRows::after(group.last_slot.unwrap_or(Timestamp::MIN));
        for mut row in self.rows.into_values() {
            let id = row.values.dictionary();
            let n_series = group.dictionary(id).map_or(0, Dictionary::len);
            if row.values.n_ordinals() > n_series {
                // A damaged dictionary lacks the labels of the last series, which are dropped.
                row.values = truncated(&row.values, n_series);
            }
            db.head.generations.lock().load(row.generation, 1);
            group.push(row, Origin::Original);
        }
        if group.rows.len() >= group.flush_threshold {
            db.head.flush_queue.lock().push(key);
        }
        group
    }

    /// Returns true if new rows can use the newest dictionary that was loaded, and false if they need a new one.
    fn can_continue(&self, db: &Tsdb) -> bool {
        let mut rows = self.rows.values().map(|row| &row.values);
        let lacks_labels = rows.any(|values| {
            let dictionary = self.dictionaries.get(&values.dictionary());
            let n_series = dictionary.map_or(0, Dictionary::len);
            !values.is_empty() && n_series < values.n_ordinals()
        });
        let newest = self.dictionaries.last_key_value();
        let is_intact = newest.is_some_and(|(_, dictionary)| !dictionary.damaged);
        // A dictionary without rows may have been evicted before a deletion that selects one of its series.
        let is_undisputed = !self.rows.is_empty() || db.tombstones.current().is_empty();
        is_intact && !lacks_labels && is_undisputed
    }
}

/// Returns the values of the first `n_series` ordinals.
fn truncated(values: &PackedRow, n_series: usize) -> PackedRow {
    let (all, mut kept) = (values.to_values(), RowValues::new(values.dictionary()));
    for ordinal in 0..n_series {
        let ordinal = Ordinal(ordinal as u32);
        kept.copy_from(ordinal, &all, ordinal);
    }
    PackedRow::pack(&kept)
}
