//! Selecting: finds the series of each group in the indexes.
use std::{borrow::Cow, sync::Arc, vec};

use model::{Changes, DataVersion, GroupKey, GroupSlice, Matcher, TimeRange, Timestamp, Windows};
use roaring::RoaringBitmap;

pub(crate) use super::group_selection::{GroupSelection, Matches};
use super::{
    isolation::{Isolation, OpenReader},
    store_reader::ReadPurpose,
};
use crate::{
    db::{
        Tsdb,
        state::{
            families::{
                Removals,
                day_lookups::{Periods, periods_in, text_of},
                found_series::{FoundSeries, OrdinalSets},
                slots_around,
                unsealed::FamilyList,
            },
            head::dictionary_ids::KnownDictionaries,
            tombstones::TombstoneSet,
            volumes::Shelf,
        },
    },
    error::{ErrorKind, TsdbError},
    group::{Group, HeadRow},
    index::{ActiveIndex, SeriesRef, matching},
    recent_rows::RecentRows,
    table::RowRange,
    volume::{IndexId, Volume},
};

/// The groups selected by [`Tsdb::select`]. They are read during the iteration.
#[derive(Debug)]
pub struct Selection {
    pub(crate) db: Tsdb,
    /// The matchers, as a key for caches.
    pub(crate) selector: String,
    pub(crate) groups: vec::IntoIter<(GroupKey, GroupSelection)>,
    /// The same series, as far as volumes have them.
    pub(crate) sealed: Vec<(Volume, Arc<FoundSeries>)>,
    pub(crate) range: TimeRange,
    pub(crate) view: ReadView,
    pub(crate) errors: Vec<TsdbError>,
}

impl Selection {
    /// Iterates over the groups that are not read yet. Some may have no sample in the range.
    pub fn group_keys(&self) -> impl Iterator<Item = GroupKey> {
        self.groups.as_slice().iter().map(|(key, _)| *key)
    }
}

/// What existed when a selection began, and which scraped rows its query sees.
#[derive(Debug)]
pub(crate) struct ReadView {
    pub(crate) removals: Removals,
    pub(crate) shelf: Shelf,
    /// Readers take these unless they have changed since.
    pub(crate) unsealed: FamilyList,
    pub(crate) tombstones: TombstoneSet,
    pub(crate) dictionaries: KnownDictionaries,
    reader: Arc<OpenReader>,
}

impl ReadView {
    /// Returns the time of an instant selector with `windows`, if no deletion and no volume keeps a row of the head from answering it.
    pub(crate) fn latest(&self, windows: Option<Windows>, range: TimeRange) -> Option<Timestamp> {
        windows?
            .instant()
            .filter(|_| self.tombstones.is_empty() && !self.is_sealed(range))
    }

    /// Returns true if a volume may have samples in `range`.
    pub(crate) fn is_sealed(&self, range: TimeRange) -> bool {
        (self.shelf.with_slots_in(slots_around(range)).next()).is_some()
    }

    /// Returns the rows in the head of `group` that the query sees.
    pub(crate) fn head_of<'g>(&self, group: &'g Group) -> Cow<'g, [HeadRow]> {
        group.rows_at(self.reader.version)
    }

    /// Returns the [`RecentRows`] of `group`, unless a restart, retention or damage has made them wrong for the slots from `since` on.
    pub(crate) fn recent_rows<'g>(
        &self,
        group: &'g Group,
        since: Timestamp,
    ) -> Option<&'g RecentRows> {
        (self.reader.first_kept_slot <= since).then_some(&group.recent)
    }

    /// Returns true if the query sees all rows of `group`.
    pub(crate) fn sees_all_of(&self, group: &Group) -> bool {
        group.is_unchanged_since(self.reader.version)
    }

    /// Returns true if the size limit has begun to drop a part of `range` since the query began.
    pub(crate) fn is_cut(&self, range: TimeRange) -> bool {
        self.reader.db.times.dropped_until() > self.reader.dropped_until.max(range.start())
    }

    /// Returns true if segments have rows of `group` that the query must not see.
    pub(crate) fn is_overtaken_in(&self, group: &Group) -> bool {
        group.flushed_version > self.reader.version
    }
}

impl Isolation {
    /// Like [`Tsdb::select`], among the scraped rows of this moment.
    ///
    /// # Errors
    /// An error of the store, or a damaged index.
    pub fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<Selection, TsdbError> {
        // Most pods of a day have no rows near a short range.
        let periods = |index| periods_in(index, range);
        self.reader
            .db
            .select_in(self.clone(), matchers, range, periods)
    }
}

impl Iterator for Selection {
    type Item = Result<GroupSlice, TsdbError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(error) = self.errors.pop() {
                return Some(Err(error));
            }
            let (group, selection) = self.groups.next()?;
            let reader = self.db.reader(ReadPurpose::Query);
            let read = reader.read_group(group, &selection, self.range, &self.view);
            self.errors.extend(reader.take_skipped_of(group));
            match read {
                Ok(Some(slice)) if !slice.series.is_empty() => return Some(Ok(slice)),
                Ok(_) => {}
                Err(error) => return Some(Err(error.for_group(group))),
            }
        }
    }
}

impl Tsdb {
    /// Selects the series that match all of `matchers` and returns their data in `range`, one group at a time.
    ///
    /// Groups come in the order of their keys; those without a selected sample in the range are left out. A row is in
    /// range if its own time is, or the explicit timestamp of a selected sample.
    ///
    /// The slice of a scraped group contains all its rows in range, also those without a selected series, so that the
    /// caller sees when a series is absent after it was present. A deleted sample is present with the value
    /// [`model::DELETED_NAN`]. The slice of a pushed group contains only rows with a selected sample.
    ///
    /// Scraped rows that are stored during the iteration are not returned, and pushed samples may be. An error of the iterator names damaged
    /// data; the intact data of the same group comes before it, and that of other groups follows.
    ///
    /// # Errors
    /// An error of the store, or a damaged index.
    pub fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<Selection, TsdbError> {
        self.isolate().select(matchers, range)
    }

    /// Like [`Self::select`], among all series of the days of `range`, also the deleted ones. It suits a caller that changes the index after each
    /// look-up, and so would read the periods each time.
    pub(crate) fn select_by_days(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<Selection, TsdbError> {
        self.select_in(self.isolate(), matchers, range, |_| None)
    }

    fn select_in(
        &self,
        isolation: Isolation,
        matchers: &[Matcher],
        range: TimeRange,
        periods: impl Fn(IndexId) -> Periods,
    ) -> Result<Selection, TsdbError> {
        let n_groups = self.head.groups.read().len();
        self.families.fit_caches_to(n_groups);

        // Read before the data: a tombstone is removed only after the data was rewritten without the deleted samples.
        let view = ReadView {
            removals: Removals {
                n_families: self.families.n_dropped(),
                last_deletion: self.tombstones.last_deletion(),
            },
            tombstones: self.tombstones.current(),
            shelf: self.families.volumes.shelf(),
            unsealed: self.families.unsealed.list(),
            dictionaries: isolation.dictionaries,
            reader: isolation.reader,
        };
        let mut matches = Matches::default();
        let indexes = self
            .indexes(&view.shelf, range)
            .map(|index| (index, periods(index)));
        self.find_active(|index| matching(index, matchers), &mut matches)?;
        let mut errors = self.find_stored(matchers, indexes, &mut matches)?;
        let sealed = std::mem::take(&mut matches.sealed);
        let groups = matches.into_groups();
        let is_selected = |group| groups.binary_search_by_key(&group, |(key, _)| *key).is_ok();
        errors.extend(self.damage.losses(range, is_selected));
        Ok(Selection {
            db: self.clone(),
            selector: text_of(matchers),
            groups: groups.into_iter(),
            sealed,
            range,
            view,
            errors,
        })
    }

    /// Returns what was appended, received or dropped since `version`. Deletions are not included.
    ///
    /// A later selection has all writes up to the version in the result.
    pub fn changes_since(&self, version: DataVersion) -> Changes {
        self.changes.lock().since(version)
    }

    /// Returns the indexes that may list series with samples in `range`. There are none if the range is newer than all blocks, as it is for
    /// most rules. They are listed when the iteration begins.
    pub(crate) fn indexes(&self, shelf: &Shelf, range: TimeRange) -> impl Iterator<Item = IndexId> {
        let list = move || {
            let has_any = self.times.has_inactive_data(range);
            has_any.then(|| self.families.indexes_in(shelf, range))
        };
        std::iter::once_with(list).flatten().flatten()
    }

    /// Adds the active series that `select` returns to `matches`.
    ///
    /// This must precede [`Self::find_stored`]: series move from the active index to that of a day, so that none is missed on its way.
    pub(crate) fn find_active(
        &self,
        select: impl FnOnce(&ActiveIndex) -> Result<RoaringBitmap, TsdbError>,
        matches: &mut Matches,
    ) -> Result<(), TsdbError> {
        let index = self.head.index.read();
        let series: Vec<SeriesRef> = index.series_refs(&select(&index)?).collect();
        drop(index);
        // The series of a dictionary mostly follow each other.
        let mut sets = OrdinalSets::default();
        for run in series.chunk_by(|a, b| a.dictionary == b.dictionary) {
            let ordinals = sets.get(run.iter().map(|series| series.ordinal.0));
            matches.add(run[0].group, run[0].dictionary, ordinals);
        }
        Ok(())
    }

    /// Adds the series in `indexes` that match all of `matchers` to `matches`. Skips damaged indexes and returns their errors.
    pub(crate) fn find_stored(
        &self,
        matchers: &[Matcher],
        indexes: impl Iterator<Item = (IndexId, Periods)>,
        matches: &mut Matches,
    ) -> Result<Vec<TsdbError>, TsdbError> {
        let mut errors = Vec::new();
        let _stable = self.families.index_replacement.read();
        let damaged = self.damage.damaged_indexes();
        for (index, periods) in indexes {
            if damaged.contains(&index) {
                errors.push(TsdbError::Lost {
                    range: index.range(),
                    what: "the index is being rebuilt".to_owned(),
                });
                continue;
            }
            match self.families.series_in(index, periods, matchers) {
                Ok(found) => matches.add_all(index, found),
                Err(error) if error.kind() == ErrorKind::Corrupt => {
                    self.damage.mark_index_damaged(index, &error);
                    errors.push(error);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(errors)
    }

    /// Returns false if no segment or block of `group` has data in `range`.
    pub(crate) fn has_stored(&self, group: GroupKey, range: TimeRange) -> Result<bool, TsdbError> {
        let reader = self.reader(ReadPurpose::Query);
        let first = reader
            .cursor(group, RowRange::Times(range))
            .unsealed()
            .next()
            .transpose()?;
        Ok(first.is_some() || reader.n_skipped() > 0)
    }
}
